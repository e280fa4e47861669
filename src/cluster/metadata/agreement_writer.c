/* SPDX-License-Identifier: Apache-2.0 */
/* The thread that brings to etcd what was added: once, and in order, whatever answers are lost.
 *
 * Each transaction also changes the author's own key, and demands that this has the version that the transactions before
 * have given it. So a second copy of a transaction changes nothing, whether it is ours, sent again since no answer came,
 * or a late one from the network. When etcd says no, the version tells whether the first copy went in. */
#include "cluster/metadata/agreement_internal.h"

#include "base/clock.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

/* Below 128 operations and 1.5 MiB with keys, as etcd wants it. The largest entry has place for small ones beside it. */
#define BATCH_MAX 120U
#define BATCH_BYTES (1200U << 10)
#define ENTRY_COST 300U /* at most, of a key and what is around it */
#define LOOK_MS 1000U
#define ROOM_BYTES (32U << 20)
#define ERR_EMPTIED (-ENODATA)

/* ---- the queue ---- */

static bool has_work(const struct agreement_etcd *agreement)
{
    return !list_is_empty(&agreement->waiting) || agreement->next_saving;
}

/* Until there is work, or `ms` are over. With the mutex. */
static void wait_for(struct agreement_etcd *agreement, uint32_t ms, bool is_pause)
{
    uint64_t until = clock_mono_ns() + ms * UINT64_C(1000000);
    bool has_time = true;

    while (has_time && !atomic_load(&agreement->stops) && (is_pause || !has_work(agreement)))
        has_time = thread_wait_until(&agreement->changed, &agreement->mutex, until);
}

/* With the mutex. */
static void take_batch(struct agreement_etcd *agreement)
{
    size_t bytes = 0;

    for (uint32_t i = 0; i < BATCH_MAX && !list_is_empty(&agreement->waiting); i++) {
        struct list *link = agreement->waiting.next;
        bytes += CONTAINER_OF(link, struct added, link)->len + ENTRY_COST;
        if (i > 0 && bytes > BATCH_BYTES)
            return;
        list_remove(link);
        list_push_back(&agreement->batch, link);
    }
}

/* With the mutex. A transaction may differ from its earlier copies, since only one goes in and all have the same numbers. */
static void empty_withdrawn(struct agreement_etcd *agreement, struct list *entries)
{
    struct ring *numbers = &agreement->withdrawn;

    for (struct list *link = entries->next; link != entries && numbers->count > 0;
         link = link->next) {
        struct added *added = CONTAINER_OF(link, struct added, link);

        while (numbers->count > 0 && *RING_AT(numbers, uint64_t, 0) <= added->number) {
            if (*RING_AT(numbers, uint64_t, 0) == added->number) {
                agreement->waiting_bytes -= added->len;
                added->len = 0;
            }
            ring_pop(numbers);
        }
    }
}

static void take_work(struct agreement_etcd *agreement)
{
    pthread_mutex_lock(&agreement->mutex);
    empty_withdrawn(agreement, &agreement->batch);
    empty_withdrawn(agreement, &agreement->waiting);
    if (list_is_empty(&agreement->batch) && !agreement->saving)
        wait_for(agreement, LOOK_MS, false);
    if (list_is_empty(&agreement->batch))
        take_batch(agreement);
    if (!agreement->saving) {
        agreement->saving = agreement->next_saving;
        agreement->next_saving = NULL;
    }
    pthread_mutex_unlock(&agreement->mutex);
}

static void pause_writing(struct agreement_etcd *agreement)
{
    pthread_mutex_lock(&agreement->mutex);
    wait_for(agreement, RETRY_MS, true);
    pthread_mutex_unlock(&agreement->mutex);
}

static void drop_batch(struct agreement_etcd *agreement)
{
    uint64_t bytes = 0;
    struct list *link;

    while ((link = list_pop_front(&agreement->batch)) != NULL) {
        struct added *added = CONTAINER_OF(link, struct added, link);
        bytes += added->len;
        mem_free(added);
    }
    agreement->transactions++;
    pthread_mutex_lock(&agreement->mutex);
    agreement->waiting_bytes -= bytes;
    if (agreement->waiting_bytes < ROOM_BYTES)
        atomic_store(&agreement->is_full, false);
    pthread_mutex_unlock(&agreement->mutex);
}

/* ---- requests ---- */

static void put_entry(const struct agreement_etcd *agreement, const struct added *added,
                      uint32_t index, json_t *operations)
{
    struct key key =
        key_of_entry(agreement->settings.prefix, agreement->settings.author, added->number);
    char *value = mem_alloc(added->len + 1);

    value[0] = (char)index;
    memcpy(value + 1, added->bytes, added->len);
    json_array_append_new(
        operations,
        operation("request_put", request_put(key_str(&key), str_of(value, added->len + 1))));
    mem_free(value);
}

/* Three members of etcd spend 300 us on a key, almost whatever its size. */
static void put_packed(const struct agreement_etcd *agreement, json_t *operations)
{
    uint64_t first = CONTAINER_OF(agreement->batch.next, struct added, link)->number;
    struct key key = key_of_entry(agreement->settings.prefix, agreement->settings.author, first);
    size_t size = 1;
    struct writer w;

    LIST_FOR_EACH (link, &agreement->batch)
        size += 4 + CONTAINER_OF(link, struct added, link)->len;
    w = writer_of(mem_alloc(size), size);
    writer_u8(&w, INDEX_PACKED);
    LIST_FOR_EACH (link, &agreement->batch) {
        const struct added *added = CONTAINER_OF(link, struct added, link);
        writer_longstr(&w, str_of(added->bytes, added->len));
    }
    json_array_append_new(
        operations, operation("request_put", request_put(key_str(&key), str_of(w.start, size))));
    mem_free(w.start);
}

static json_t *put_all(const struct agreement_etcd *agreement, struct str author_key)
{
    struct key head = key_of(agreement->settings.prefix, "head");
    json_t *operations = json_array();
    uint32_t index = 0;

    if (atomic_load(&agreement->base.may_pack) && agreement->batch.next != agreement->batch.prev)
        put_packed(agreement, operations);
    else
        LIST_FOR_EACH (link, &agreement->batch)
            put_entry(agreement, CONTAINER_OF(link, struct added, link), index++, operations);
    json_array_append_new(
        operations,
        operation("request_put",
                  request_put(author_key,
                              str_from_c(agreement->has_lost ? AUTHOR_HAS_LOST : AUTHOR_WHOLE))));
    json_array_append_new(operations,
                          operation("request_put", request_put(key_str(&head), STR("1"))));
    return operations;
}

static struct key key_of_author(const struct agreement_etcd *agreement)
{
    return key_of(agreement->settings.prefix, "author/%016" PRIx64, agreement->settings.author);
}

static json_t *transaction(const struct agreement_etcd *agreement)
{
    struct key author = key_of_author(agreement);
    struct str key = key_str(&author);

    return json_pack("{s:[{s:o, s:s, s:s, s:o}], s:o, s:[o]}", "compare", "key", etcd_bytes(key),
                     "target", "VERSION", "result", "EQUAL", "version",
                     etcd_number(agreement->transactions), "success", put_all(agreement, key),
                     "failure", operation("request_range", request_get(key, 0)));
}

/* What was read from etcd is no longer its history, whatever its revision says: the reader begins again. */
static void note_past(struct agreement_etcd *agreement)
{
    pthread_mutex_lock(&agreement->mutex);
    agreement->trouble.has_gone_back = true;
    pthread_mutex_unlock(&agreement->mutex);
    atomic_store(&agreement->is_behind, true);
}

static int note_loss(struct agreement_etcd *agreement, uint64_t version)
{
    struct saved saved;
    uint64_t revision;
    int rc = saved_find(agreement->writes, agreement->settings.prefix, &saved, &revision);

    if (rc != 0)
        return rc;
    if (agreement_is_emptied(agreement, &saved))
        return ERR_EMPTIED;
    log_error("etcd has lost changes that this node made: its data was replaced by another copy; "
              "check that recently declared queues, exchanges and users still exist",
              "known=%" PRIu64 " there=%" PRIu64, agreement->transactions, version);
    agreement->transactions = version;
    agreement->has_lost = true;
    note_past(agreement);
    return 0;
}

/* What etcd has of us when it said no. One transaction more than we knew of: an earlier copy of this one went in. */
static int take_refusal(struct agreement_etcd *agreement, const json_t *answer)
{
    const json_t *response = json_array_get(json_object_get(answer, "responses"), 0);
    uint64_t version =
        etcd_read_number(first_kv(json_object_get(response, "response_range")), "version");

    if (version != agreement->transactions + 1)
        return note_loss(agreement, version);
    drop_batch(agreement);
    return 0;
}

/* The reader has to come as far as `revision`. */
static void set_head(struct agreement_etcd *agreement, uint64_t revision)
{
    if (atomic_load(&agreement->seen) < atomic_load(&agreement->head) ||
        revision <= atomic_load(&agreement->head))
        return; /* it is behind already, and the time since then is what counts */
    atomic_store(&agreement->head_ms, clock_mono_ms());
    atomic_store(&agreement->head, revision);
}

static int write_batch(struct agreement_etcd *agreement)
{
    json_t *answer;
    int rc = etcd_ask(agreement->writes, "kv/txn", transaction(agreement), &answer);

    if (rc != 0)
        return rc;
    if (json_is_true(json_object_get(answer, "succeeded"))) {
        set_head(agreement, etcd_revision(answer));
        drop_batch(agreement);
    } else {
        rc = take_refusal(agreement, answer);
    }
    json_decref(answer);
    return rc;
}

/* Nothing to write: does etcd answer, and is there something that the reader should have seen? */
static int look(struct agreement_etcd *agreement)
{
    struct key head = key_of(agreement->settings.prefix, "head");
    uint64_t seen = atomic_load(&agreement->seen);
    json_t *answer;
    int rc = etcd_ask(agreement->writes, "kv/range", request_get(key_str(&head), 0), &answer);

    if (rc != 0)
        return rc;
    set_head(agreement, etcd_read_number(first_kv(answer), "mod_revision"));
    if (etcd_revision(answer) < seen)
        note_past(agreement);
    json_decref(answer);
    return 0;
}

static int look_for_loss(struct agreement_etcd *agreement)
{
    struct key author = key_of_author(agreement);
    json_t *answer;
    int rc = etcd_ask(agreement->writes, "kv/range", request_get(key_str(&author), 0), &answer);
    uint64_t version = etcd_read_number(first_kv(answer), "version");

    if (rc == 0 && version < agreement->transactions)
        rc = note_loss(agreement, version);
    json_decref(answer);
    return rc;
}

static int work(struct agreement_etcd *agreement)
{
    bool has_batch = !list_is_empty(&agreement->batch);
    int rc = has_batch ? write_batch(agreement) : 0;

    if (rc == 0 && agreement->saving)
        rc = agreement_save_step(agreement);
    else if (rc == 0 && !has_batch && (rc = look_for_loss(agreement)) == 0)
        rc = look(agreement);
    return rc;
}

static void note_trouble(struct agreement_etcd *agreement, int rc)
{
    const char *refusal =
        rc == ERR_EMPTIED ? "it has no data of this cluster" : etcd_refusal(agreement->writes);
    struct agreement_trouble now = {.is_refusal = rc != 0 && refusal[0] != '\0',
                                    .is_emptied = rc == ERR_EMPTIED};

    if (rc != 0)
        snprintf(now.text, sizeof now.text, "%s",
                 now.is_refusal ? refusal : etcd_error(agreement->writes));
    if (now.is_emptied)
        log_warn_rarely("etcd has no data of this cluster, so nothing can be declared or deleted. "
                        "Bring its data back; if that is lost, stop all nodes, start them all, and "
                        "only then use force_boot on one",
                        "prefix='%s'", agreement->settings.prefix);
    else if (now.is_refusal)
        log_warn_rarely("etcd refuses this node's requests: nothing can be declared or deleted; "
                        "this is retried. Remove the cause that etcd names",
                        "error='%s'", now.text);
    pthread_mutex_lock(&agreement->mutex);
    now.has_gone_back = agreement->trouble.has_gone_back;
    agreement->trouble = now;
    pthread_mutex_unlock(&agreement->mutex);
}

void *agreement_write(void *context)
{
    struct agreement_etcd *agreement = context;

    while (!atomic_load(&agreement->stops)) {
        int rc;

        take_work(agreement);
        rc = work(agreement);
        note_trouble(agreement, rc);
        if (rc == 0)
            atomic_store(&agreement->answered_ms, clock_mono_ms());
        else
            pause_writing(agreement);
    }
    return NULL;
}
