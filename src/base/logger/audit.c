/* SPDX-License-Identifier: Apache-2.0 */
/* Turns records into JSON lines, counts repeated refusals, and keeps the newest lines. */
#include "base/logger/audit.h"

#include "base/clock.h"
#include "base/cursor.h"
#include "base/escape.h"
#include "base/log.h"
#include "base/logger/queue.h"
#include "base/mem.h"

#include <pthread.h>
#include <stdio.h>
#include <time.h>

/* The JSON form of one text is cut at this size. Any name of 255 printable bytes fits. */
#define TEXT_MAX_BYTES 520U
/* The room for the JSON fields that describe an audited action. The other 128 bytes of an audit entry
 * hold its time, sequence number and repeat count. */
#define MEMBERS_MAX_BYTES (LOG_TEXT_MAX - 128U)
#define RECENT_MAX_BYTES (1U << 20)
#define REPEAT_WINDOW_MS 5000U
#define REPEATS_MAX 256U
/* Strangers choose names freely, so beyond this many refused logins of one address the names no longer tell them apart. */
#define REPEATS_OF_SOURCE_MAX 32U

/* Each kind has its own memory, so that neither strangers nor clients can push out what administrators did. */
enum recent_kind { RECENT_ADMINISTRATION, RECENT_CLIENTS, RECENT_REFUSALS, RECENT_KINDS };

struct recent_line {
    struct recent_line *newer;
    size_t len;
    char text[];
};

struct recent {
    struct recent_line *oldest;
    struct recent_line *newest;
    size_t bytes;
};

/* A refusal that was written lately, and how often it has come since. */
struct repeat {
    struct str members; /* heap; NULL: the slot is free */
    uint64_t source;
    uint64_t due_ms;
    uint64_t count;
};

/* Thread: any, under the mutex, which is taken before that of the logger's queue. */
static struct {
    pthread_mutex_t mutex;
    uint64_t sequence;
    struct recent recent[RECENT_KINDS];
    struct repeat repeats[REPEATS_MAX];
    uint32_t repeat_count;
} audit = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* ---- JSON ---- */

static void put_character(struct writer *w, struct str character)
{
    char spelled[8];

    if (escape_is_needed(character)) {
        (void)snprintf(spelled, sizeof spelled, "\\u%04X", escape_code_point(character));
        writer_str(w, str_from_c(spelled));
        return;
    }
    if (character.data[0] == '"' || character.data[0] == '\\')
        writer_u8(w, '\\');
    writer_str(w, character);
}

static void put_member(struct writer *w, const char *name, struct str text)
{
    size_t begin;

    writer_u8(w, '"');
    writer_str(w, str_from_c(name));
    writer_str(w, STR("\":\""));
    begin = writer_len(w);
    while (text.len > 0 && !w->failed && writer_len(w) - begin < TEXT_MAX_BYTES) {
        size_t len = MAX(str_utf8_first(text), 1U);
        put_character(w, str_of(text.data, len));
        text = str_of(text.data + len, text.len - len);
    }
    writer_str(w, text.len > 0 ? STR("...\",") : STR("\","));
}

/* Only details that fit whole are written. */
static void put_details(struct writer *w, const struct audit_detail *details)
{
    const size_t largest = TEXT_MAX_BYTES + 64;
    size_t i = 0;

    writer_str(w, STR("\"details\":{"));
    for (; i < AUDIT_DETAILS_MAX && details[i].name; i++) {
        if (writer_len(w) + largest > MEMBERS_MAX_BYTES)
            break;
        put_member(w, details[i].name, details[i].value);
    }
    if (i > 0)
        w->pos--; /* the last comma */
    writer_u8(w, '}');
}

static struct str format_members(const struct audit_record *record, char room[MEMBERS_MAX_BYTES])
{
    static const char *const outcomes[] = {[AUDIT_DONE] = "done",
                                           [AUDIT_REFUSED] = "refused",
                                           [AUDIT_FAILED] = "failed",
                                           [AUDIT_UNKNOWN] = "unknown"};
    struct writer w = writer_of(room, MEMBERS_MAX_BYTES);

    put_member(&w, "node", record->node);
    put_member(&w, "user", record->user);
    put_member(&w, "address", str_from_c(record->address));
    put_member(&w, "via", str_from_c(record->via));
    put_member(&w, "action", str_from_c(record->action));
    put_member(&w, "vhost", record->vhost);
    put_member(&w, "object", record->object);
    put_member(&w, "outcome", str_from_c(outcomes[record->outcome]));
    put_details(&w, record->details);
    return writer_text(&w);
}

/* ---- writing, under the mutex ---- */

static void keep(struct recent *recent, struct str text)
{
    struct recent_line *line = mem_alloc(sizeof *line + text.len);

    *line = (struct recent_line){.len = text.len};
    memcpy(line->text, text.data, text.len);
    if (recent->oldest)
        recent->newest->newer = line;
    else
        recent->oldest = line;
    recent->newest = line;
    recent->bytes += text.len + 1;
    while (recent->bytes > RECENT_MAX_BYTES && recent->oldest != line) {
        struct recent_line *oldest = recent->oldest;
        recent->oldest = oldest->newer;
        recent->bytes -= oldest->len + 1;
        mem_free(oldest);
    }
}

static void emit(struct str members, uint64_t count, enum recent_kind kind)
{
    uint64_t now_us = clock_read_ns(CLOCK_REALTIME) / 1000U;
    time_t seconds = (time_t)(now_us / 1000000U);
    char line[LOG_TEXT_MAX];
    char date[24];
    struct tm tm;

    (void)strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &tm));
    (void)snprintf(line, sizeof line, "{\"time\":\"%s.%06uZ\",\"seq\":%llu,%.*s,\"count\":%llu}",
                   date, (unsigned)(now_us % 1000000U), (unsigned long long)++audit.sequence,
                   STR_ARG(members), (unsigned long long)count);
    keep(&audit.recent[kind], str_from_c(line));
    log_to(LOG_AUDIT, kind == RECENT_REFUSALS ? LOG_WARN : LOG_INFO, "%s", line);
}

/* ---- repeats, under the mutex ---- */

static uint64_t source_of(const struct audit_record *record)
{
    return str_hash(str_from_c(record->address), str_hash(str_from_c(record->action), 0));
}

/* Returns false if no recent refusal has these members. Then `*similar` is the number of those from the same source. */
static bool count_repeat(struct str members, uint64_t source, uint32_t *similar)
{
    *similar = 0;
    for (size_t i = 0; i < REPEATS_MAX; i++) {
        struct repeat *repeat = &audit.repeats[i];
        if (!repeat->members.data || repeat->source != source)
            continue;
        if (str_equals(repeat->members, members)) {
            repeat->count++;
            return true;
        }
        ++*similar;
    }
    return false;
}

/* Without a free slot, each repeat is written. */
static void watch_for_repeats(struct str members, uint64_t source)
{
    size_t i = 0;

    while (i < REPEATS_MAX && audit.repeats[i].members.data)
        i++;
    if (i == REPEATS_MAX)
        return;
    audit.repeats[i] =
        (struct repeat){str_dup(members), source, clock_mono_ms() + REPEAT_WINDOW_MS, 0};
    if (audit.repeat_count++ == 0)
        log_queue_wake();
}

static void write_refusal(const struct audit_record *record, struct str members)
{
    uint64_t source = source_of(record);
    char room[MEMBERS_MAX_BYTES];
    uint32_t similar;

    if (count_repeat(members, source, &similar))
        return;
    if (similar >= REPEATS_OF_SOURCE_MAX && strcmp(record->action, "login") == 0) {
        const struct audit_record nameless = {.node = record->node,
                                              .address = record->address,
                                              .via = record->via,
                                              .action = record->action,
                                              .details = {{"names", STR("various")}},
                                              .outcome = record->outcome};
        members = format_members(&nameless, room);
        if (count_repeat(members, source, &similar))
            return;
    }
    watch_for_repeats(members, source);
    emit(members, 1, RECENT_REFUSALS);
}

/* ---- for others ---- */

void audit_write(const struct audit_record *record)
{
    char room[MEMBERS_MAX_BYTES];
    struct str members = format_members(record, room);

    pthread_mutex_lock(&audit.mutex);
    if (record->outcome == AUDIT_REFUSED || record->outcome == AUDIT_FAILED)
        write_refusal(record, members);
    else
        emit(members, 1, record->is_of_client ? RECENT_CLIENTS : RECENT_ADMINISTRATION);
    pthread_mutex_unlock(&audit.mutex);
}

bool audit_write_counts(uint64_t now_ms)
{
    bool has_more;

    pthread_mutex_lock(&audit.mutex);
    for (size_t i = 0; i < REPEATS_MAX && audit.repeat_count > 0; i++) {
        struct repeat *repeat = &audit.repeats[i];
        if (!repeat->members.data || repeat->due_ms > now_ms)
            continue;
        if (repeat->count > 0)
            emit(repeat->members, repeat->count, RECENT_REFUSALS);
        str_free(repeat->members);
        *repeat = (struct repeat){0};
        audit.repeat_count--;
    }
    has_more = audit.repeat_count > 0;
    pthread_mutex_unlock(&audit.mutex);
    return has_more;
}

struct str audit_copy_recent(void)
{
    size_t bytes = 0;
    char *text;
    char *at;

    pthread_mutex_lock(&audit.mutex);
    for (size_t kind = 0; kind < RECENT_KINDS; kind++)
        bytes += audit.recent[kind].bytes;
    text = at = mem_alloc(bytes + 1);
    for (size_t kind = 0; kind < RECENT_KINDS; kind++) {
        for (const struct recent_line *line = audit.recent[kind].oldest; line; line = line->newer) {
            (void)str_place(str_of(line->text, line->len), &at);
            *at++ = '\n';
        }
    }
    pthread_mutex_unlock(&audit.mutex);
    return str_of(text, bytes);
}
