/* SPDX-License-Identifier: Apache-2.0 */
/* Turns records into JSON lines, counts repeated refusals, and keeps the newest lines. */
#include "base/logger/audit.h"

#include "base/clock.h"
#include "base/cursor.h"
#include "base/escape.h"
#include "base/log.h"
#include "base/logger/audit_memory.h"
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
#define REPEAT_WINDOW_MS 5000U
#define REPEATS_MAX 256U
/* Strangers choose names freely, so beyond this many refused logins of one address the names no longer tell them apart. */
#define REPEATS_OF_SOURCE_MAX 32U

/* Each kind has its own memory, so that neither strangers nor clients can push out what administrators did. */
enum recent_kind { RECENT_ADMINISTRATION, RECENT_CLIENTS, RECENT_REFUSALS, RECENT_KINDS };

/* Where a record is kept (audit_memory.h). */
struct place {
    enum recent_kind kind;
    uint64_t owner;
    uint64_t action;
};

/* A refusal that was written lately, and how often it has come since. */
struct repeat {
    struct str members; /* heap; NULL: the slot is free */
    struct place place;
    uint64_t source;
    uint64_t due_ms;
    uint64_t count;
};

/* Thread: any, under the mutex, which is taken before that of the logger's queue. */
static struct {
    pthread_mutex_t mutex;
    uint64_t sequence;
    struct audit_memory recent[RECENT_KINDS];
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

/* A client must not be able to choose its owner. Strangers choose names, and a request that fails may name any vhost. Links
 * and the broker itself have one name in all vhosts. */
static struct place place_of(const struct audit_record *record)
{
    uint64_t action = str_hash(str_from_c(record->action), 0);
    uint64_t user = str_hash(record->user, 0);

    if (strcmp(record->action, "login") == 0)
        return (struct place){RECENT_REFUSALS, str_hash(str_from_c(record->address), 1), action};
    if (record->outcome == AUDIT_REFUSED || record->outcome == AUDIT_FAILED)
        return (struct place){RECENT_REFUSALS, user, action};
    if (!record->is_of_client)
        return (struct place){RECENT_ADMINISTRATION, user, action};
    return (struct place){RECENT_CLIENTS, str_hash(record->vhost, user), action};
}

static void emit(struct str members, uint64_t count, struct place place)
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
    audit_memory_add(&audit.recent[place.kind], place.owner, place.action, str_from_c(line));
    log_to(LOG_AUDIT, place.kind == RECENT_REFUSALS ? LOG_WARN : LOG_INFO, "%s", line);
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
static void watch_for_repeats(struct str members, struct place place, uint64_t source)
{
    size_t i = 0;

    while (i < REPEATS_MAX && audit.repeats[i].members.data)
        i++;
    if (i == REPEATS_MAX)
        return;
    audit.repeats[i] =
        (struct repeat){str_dup(members), place, source, clock_mono_ms() + REPEAT_WINDOW_MS, 0};
    if (audit.repeat_count++ == 0)
        log_queue_wake();
}

static void write_refusal(const struct audit_record *record, struct str members, struct place place)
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
    watch_for_repeats(members, place, source);
    emit(members, 1, place);
}

/* ---- for others ---- */

void audit_write(const struct audit_record *record)
{
    char room[MEMBERS_MAX_BYTES];
    struct str members = format_members(record, room);
    struct place place = place_of(record);

    pthread_mutex_lock(&audit.mutex);
    if (place.kind == RECENT_REFUSALS)
        write_refusal(record, members, place);
    else
        emit(members, 1, place);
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
            emit(repeat->members, repeat->count, repeat->place);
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
    for (size_t kind = 0; kind < RECENT_KINDS; kind++)
        audit_memory_copy(&audit.recent[kind], &at);
    pthread_mutex_unlock(&audit.mutex);
    return str_of(text, bytes);
}
