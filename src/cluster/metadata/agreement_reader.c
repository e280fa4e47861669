/* SPDX-License-Identifier: Apache-2.0 */
/* The thread that calls all events: first what is there at one revision, then the watch from the next one on.
 *
 * Reading at one revision gives state and entries that fit together, whatever is deleted meanwhile. When etcd has
 * compacted that revision, or the one that a broken watch should go on from, it begins again. */
#include "cluster/metadata/agreement_internal.h"

#include "base/clock.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

#include <inttypes.h>
#include <stdlib.h>

/* Transactions that are read at once: each has 1.5 MiB at most. */
#define RUNS_AT_ONCE 8U

/* What was there at one revision. */
struct beginning {
    uint64_t revision;
    struct saved saved;
    char *state; /* heap */
    size_t len;
    struct runs runs;
};

/* ---- contact ---- */

static void tell_contact(struct agreement_etcd *agreement)
{
    uint64_t now = clock_mono_ms();
    uint64_t answered = atomic_load(&agreement->answered_ms);
    bool has_contact = now < answered + CONTACT_MS && !atomic_load(&agreement->is_full);

    if (has_contact == agreement->has_contact)
        return;
    agreement->has_contact = has_contact;
    agreement->events.contact(agreement->events.context, has_contact);
}

/* Others have an answer from etcd, but this watch is silent although there are new entries: its endpoint may be cut off
 * from the rest. */
static bool is_stuck(const struct agreement_etcd *agreement)
{
    uint64_t since = MAX(atomic_load(&agreement->head_ms), agreement->heard_ms);

    return atomic_load(&agreement->seen) < atomic_load(&agreement->head) &&
           clock_mono_ms() > since + CONTACT_MS;
}

static void pause_reading(struct agreement_etcd *agreement)
{
    const struct timespec pause = {0, RETRY_MS * 1000000L};

    nanosleep(&pause, NULL);
    if (agreement->next > 0) /* nothing is said before the first state */
        tell_contact(agreement);
}

/* ---- entries ---- */

/* A watch goes on from the revision of the last entry, since a connection may break between two of one transaction. */
static void tell_entry(struct agreement_etcd *agreement, const struct agreed_entry *entry)
{
    if (entry->place <= agreement->place)
        return;
    agreement->place = entry->place;
    agreement->next = entry->place / INDEX_MAX;
    agreement->events.agreed(agreement->events.context, entry);
    atomic_store(&agreement->seen, agreement->next);
}

/* `entry` has what the key says, and the first place of its revision. */
static void tell_entries(struct agreement_etcd *agreement, struct agreed_entry entry,
                         struct str value)
{
    struct cursor in = cursor_of_str(value);
    uint8_t index = cursor_u8(&in);

    if (index != INDEX_PACKED) {
        entry.place += index;
        entry.bytes = cursor_str(&in, cursor_left(&in));
        tell_entry(agreement, &entry);
        return;
    }
    for (; cursor_left(&in) > 0 && !in.failed; entry.place++, entry.number++) {
        entry.bytes = cursor_longstr(&in);
        tell_entry(agreement, &entry);
    }
}

static void agree(struct agreement_etcd *agreement, const json_t *kv)
{
    struct str key = etcd_read_bytes(kv, "key");
    struct str value = etcd_read_bytes(kv, "value");
    struct agreed_entry entry = {.place = etcd_read_number(kv, "create_revision") * INDEX_MAX};

    if (value.len > 0 &&
        read_entry_key(agreement->settings.prefix, key, &entry.author, &entry.number))
        tell_entries(agreement, entry, value);
    mem_free((char *)key.data);
    mem_free((char *)value.data);
}

/* ---- the beginning ---- */

static int read_piece(struct agreement_etcd *agreement, struct beginning *beginning, uint32_t piece)
{
    struct key key = key_of_piece(agreement->settings.prefix, &beginning->saved, piece);
    json_t *answer;
    int rc = etcd_ask(agreement->reads, "kv/range", request_get(key_str(&key), beginning->revision),
                      &answer);
    struct str value;

    if (rc != 0)
        return rc;
    value = etcd_read_bytes(first_kv(answer), "value");
    beginning->state = mem_resize(beginning->state, beginning->len + value.len + 1);
    memcpy(beginning->state + beginning->len, value.data, value.len);
    beginning->len += value.len;
    mem_free((char *)value.data);
    json_decref(answer);
    return 0;
}

static int compare_runs(const void *a, const void *b)
{
    const struct run *left = a;
    const struct run *right = b;
    return left->revision < right->revision ? -1 : left->revision > right->revision;
}

static int find_beginning(struct agreement_etcd *agreement, struct beginning *beginning)
{
    const char *prefix = agreement->settings.prefix;
    struct runs *runs = &beginning->runs;
    int rc = saved_find(agreement->reads, prefix, &beginning->saved, &beginning->revision);

    for (uint32_t i = 0; i < beginning->saved.pieces && rc == 0; i++)
        rc = read_piece(agreement, beginning, i);
    if (rc == 0)
        rc = runs_find(agreement->reads, prefix, beginning->revision, runs);
    if (rc == 0 && runs->count > 0)
        qsort(runs->items, runs->count, sizeof *runs->items, compare_runs);
    return rc;
}

static json_t *reading(const struct agreement_etcd *agreement, const struct beginning *beginning,
                       size_t from, size_t to)
{
    const char *prefix = agreement->settings.prefix;
    json_t *operations = json_array();

    for (size_t i = from; i < to; i++) {
        const struct run *run = &beginning->runs.items[i];
        struct key first = key_of_entry(prefix, run->author, run->first);
        struct key end = key_of_entry(prefix, run->author, run->last + 1);
        json_array_append_new(
            operations, operation("request_range", request_range(key_str(&first), key_str(&end),
                                                                 beginning->revision)));
    }
    return json_pack("{s:o}", "success", operations);
}

static void agree_all(struct agreement_etcd *agreement, const json_t *answer)
{
    const json_t *response;
    const json_t *kv;
    size_t i;
    size_t k;

    json_array_foreach(json_object_get(answer, "responses"), i, response)
        json_array_foreach(json_object_get(json_object_get(response, "response_range"), "kvs"), k,
                           kv) agree(agreement, kv);
}

/* The entries behind the state. While etcd is away it waits, since what was told so far is right. */
static int read_entries(struct agreement_etcd *agreement, const struct beginning *beginning)
{
    const struct runs *runs = &beginning->runs;
    size_t i = 0;
    int rc = 0;

    while (i < runs->count && runs->items[i].revision < beginning->saved.place / INDEX_MAX)
        i++;
    while (i < runs->count && rc != ERR_NOT_FOUND && !atomic_load(&agreement->stops)) {
        size_t to = MIN(i + RUNS_AT_ONCE, runs->count);
        json_t *answer;
        rc = etcd_ask(agreement->reads, "kv/txn", reading(agreement, beginning, i, to), &answer);
        if (rc == 0)
            i = to;
        else
            pause_reading(agreement);
        agree_all(agreement, answer);
        json_decref(answer);
        tell_contact(agreement);
    }
    return rc;
}

static void restore(struct agreement_etcd *agreement, struct beginning *beginning)
{
    const struct agreement_events *events = &agreement->events;

    if (agreement->next == 0)
        agreement->has_contact = true;
    agreement->place = beginning->saved.place;
    agreement->next = beginning->revision;
    events->restored(events->context, beginning->saved.place,
                     str_of(beginning->state, beginning->len));
    mem_free(beginning->state);
    beginning->state = NULL;
}

/* A shared etcd compacts revisions while our keys rest. Nothing is missed as long as the saved state is not ahead of this reader. */
static bool can_go_on(const struct agreement_etcd *agreement, const struct beginning *beginning)
{
    return agreement->settings.is_shared && agreement->next > 0 &&
           !atomic_load(&agreement->is_behind) && beginning->saved.place > 0 &&
           beginning->saved.place <= agreement->place;
}

static int begin(struct agreement_etcd *agreement)
{
    struct beginning beginning = {0};
    int rc = find_beginning(agreement, &beginning);

    if (rc == 0 && agreement_is_emptied(agreement, &beginning.saved))
        rc = ERR_REFUSED;
    if (rc == 0) {
        if (beginning.saved.place > 0)
            atomic_store(&agreement->had_state, true);
        if (!can_go_on(agreement, &beginning))
            restore(agreement, &beginning);
        rc = read_entries(agreement, &beginning);
    }
    if (rc == 0) {
        agreement->next = beginning.revision + 1;
        atomic_store(&agreement->is_behind, false);
        atomic_store(&agreement->seen, beginning.revision);
    }
    mem_free(beginning.state);
    mem_free(beginning.runs.items);
    return rc;
}

/* ---- the watch ---- */

static void on_put(void *context, const json_t *kv)
{
    struct agreement_etcd *agreement = context;

    agree(agreement, kv);
    tell_contact(agreement);
    agreement->heard_ms = clock_mono_ms();
}

static bool goes_on(void *context)
{
    struct agreement_etcd *agreement = context;

    tell_contact(agreement);
    return !is_stuck(agreement) && !atomic_load(&agreement->is_behind);
}

static int watch(struct agreement_etcd *agreement)
{
    struct key first = key_of(agreement->settings.prefix, "log/");
    struct key end = key_of(agreement->settings.prefix, "log0");
    const struct etcd_watch watch = {
        .first = key_str(&first),
        .end = key_str(&end),
        .revision = agreement->next,
        .put = on_put,
        .goes_on = goes_on,
        .context = agreement,
    };

    agreement->heard_ms = clock_mono_ms();
    return etcd_watch(agreement->reads, &watch);
}

void *agreement_read(void *context)
{
    struct agreement_etcd *agreement = context;
    bool is_new = true;

    while (!atomic_load(&agreement->stops)) {
        int rc = is_new ? begin(agreement) : watch(agreement);
        is_new = rc == ERR_NOT_FOUND || (is_new && rc != 0) || atomic_load(&agreement->is_behind);
        if (rc != 0 && !atomic_load(&agreement->stops)) {
            log_debug("retrying to read from etcd", "reason=%s", etcd_error(agreement->reads));
            pause_reading(agreement);
        }
    }
    return NULL;
}
