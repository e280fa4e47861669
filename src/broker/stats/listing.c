/* SPDX-License-Identifier: Apache-2.0 */
/* The walk of a listing. Between two slices anything may come and go: queues, sessions and consumers are found again
 * by their slots, the place among the connections is kept by a bookmark in their list. */
#include "broker/stats/listing.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/stats/sampler.h"

#include <errno.h>
#include "core/queue/features/remains.h"

/* Objects between two looks at the clock. */
#define OBJECTS_PER_LOOK 16U
/* Strings are kept in pieces of this. */
#define TEXT_BYTES 16384U
/* What listing_reserve gives is for numbers and pointers. */
#define ALIGNMENT sizeof(uint64_t)

struct listing_text {
    struct listing_text *next; /* older */
    size_t used;
    size_t capacity;
    char bytes[];
};

/* ---- rows ---- */

void *listing_add(struct listing *listing)
{
    size_t bytes = listing->collector->row_bytes;
    uint8_t *row;

    if (listing->count == listing->capacity) {
        listing->capacity = MAX(listing->capacity * 2, (size_t)64);
        listing->rows = mem_resize(listing->rows, listing->capacity * bytes);
    }
    row = (uint8_t *)listing->rows + listing->count++ * bytes;
    memset(row, 0, bytes);
    return row;
}

/* `len` is at least 1. */
static char *take_text(struct listing *listing, size_t len)
{
    struct listing_text *piece = listing->text;

    if (!piece || piece->capacity - piece->used < len) {
        size_t capacity = MAX(len, (size_t)TEXT_BYTES);
        piece = mem_alloc(sizeof *piece + capacity);
        *piece = (struct listing_text){.next = listing->text, .capacity = capacity};
        listing->text = piece;
    }
    piece->used += len;
    return piece->bytes + piece->used - len;
}

struct str listing_keep(struct listing *listing, struct str text)
{
    char *copy;

    if (text.len == 0)
        return STR("");
    copy = take_text(listing, text.len);
    memcpy(copy, text.data, text.len);
    return str_of(copy, text.len);
}

void *listing_reserve(struct listing *listing, size_t bytes)
{
    char *memory = take_text(listing, bytes + ALIGNMENT - 1);

    memory += -(uintptr_t)memory & (ALIGNMENT - 1);
    memset(memory, 0, bytes);
    return memory;
}

/* ---- the next object of each kind; false: there is none left on this shard ---- */

static bool next_shard(struct listing *listing, struct broker_shard *here)
{
    if (!listing->collector->shard || listing->slot++ > 0)
        return false;
    listing->collector->shard(listing, here);
    return true;
}

static bool next_connection(struct listing *listing, struct broker_shard *here)
{
    struct list *bookmark = &listing->bookmark.link;
    struct list *next = list_is_linked(bookmark) ? bookmark->next : here->connections.next;
    struct connection *connection = CONTAINER_OF(next, struct connection, link);

    list_remove(bookmark);
    if (!listing->collector->connection || next == &here->connections)
        return false;
    list_insert_before(next->next, bookmark);
    if (connection->id != 0) /* else the bookmark of another listing */
        listing->collector->connection(listing, connection);
    return true;
}

static bool next_session(struct listing *listing, struct broker_shard *here)
{
    const struct session *session;

    if (!listing->collector->session || listing->slot >= here->session_slots.capacity)
        return false;
    session = slot_table_get(&here->session_slots, listing->slot++);
    if (session && session->connection) /* the broker's own have none */
        listing->collector->session(listing, session);
    else if (session && (session->gate & GATE_RELAYING) && listing->collector->relay)
        listing->collector->relay(listing, session);
    return true;
}

static bool next_consumer(struct listing *listing, struct broker_shard *here)
{
    struct consumer *consumer;

    if (!listing->collector->consumer || listing->slot >= here->queues.consumer_slots.capacity)
        return false;
    consumer = slot_table_get(&here->queues.consumer_slots, listing->slot++);
    if (consumer && consumer->queue)
        listing->collector->consumer(listing, consumer);
    return true;
}

/* The queue of the last call, if it has more to tell and is still there. */
static void go_on_with_queue(struct listing *listing, struct broker_shard *here)
{
    const struct queue *queue = queue_table_get(here->queues.table, listing->slot - 1);

    if (!queue || queue->ref.incarnation != listing->unfinished ||
        !listing->collector->queue_goes_on(listing, queue))
        listing->unfinished = 0;
}

static bool next_queue(struct listing *listing, struct broker_shard *here)
{
    const struct queue *queue;

    if (listing->unfinished != 0) {
        go_on_with_queue(listing, here);
        return true;
    }
    if (listing->only.incarnation != 0) {
        if (listing->only.shard != here->shard->id || listing->slot > 0)
            return false;
        listing->slot = listing->only.slot;
    }
    if (!listing->collector->queue ||
        listing->slot >= atomic_load(&here->node->slots[here->shard->id].used))
        return false;
    queue = queue_table_get(here->queues.table, listing->slot++);
    if (queue && queue_is_remains(queue) && listing->collector->deleted_queue)
        listing->collector->deleted_queue(listing, queue);
    if (queue && (queue->state == QUEUE_LIVE ||
                  (queue->state == QUEUE_FOLLOWING && listing->collector->takes_followers))) {
        listing->collector->queue(listing, queue);
        listing->unfinished = listing->collector->queue_goes_on ? queue->ref.incarnation : 0;
    }
    return true;
}

static bool next_tally(struct listing *listing, struct broker_shard *here)
{
    const struct tally_table *table = &sampler_of(here)->tallies;
    const struct tally *tally;

    if (!listing->collector->tally || listing->slot >= table->by_slot.capacity)
        return false;
    tally = slot_table_get(&table->by_slot, listing->slot++);
    if (tally)
        listing->collector->tally(listing, here, tally);
    return true;
}

typedef bool next_fn(struct listing *listing, struct broker_shard *here);

static next_fn *const kinds[] = {next_shard,    next_connection, next_session,
                                 next_consumer, next_queue,      next_tally};

/* ---- the walk ---- */

static void step(struct call *call, struct shard *shard)
{
    struct listing *listing = CONTAINER_OF(call, struct listing, call);
    struct broker_shard *here = broker_of(shard);
    uint32_t looked = 0;

    if (shard->stopping || call_is_given_up(call)) {
        list_remove(&listing->bookmark.link);
        call_end(call, ERR_STOPPED);
        return;
    }
    while (listing->kind < ARRAY_LEN(kinds)) {
        if (!kinds[listing->kind](listing, here)) {
            listing->kind++;
            listing->slot = 0;
        } else if (++looked % OBJECTS_PER_LOOK == 0 && !call_has_time(shard)) {
            call_go_on(call, shard, step);
            return;
        }
    }
    listing->kind = 0;
    if (shard->id + 1U < shard->count)
        call_go_on(call, shard->set->shards[shard->id + 1], step);
    else
        call_end(call, 0);
}

static void on_ended(struct call *call)
{
    listing_free(CONTAINER_OF(call, struct listing, call));
}

/* The node stops, and tells every connection of the list: a bookmark does not care. */
static void ignore(struct connection *bookmark)
{
    (void)bookmark;
}

static const struct connection_events bookmark_events = {.stop = ignore};

static struct listing *listing_new(const struct collector *collector, void *context)
{
    struct listing *listing = mem_alloc_zero(sizeof *listing);

    listing->call.ended = on_ended;
    listing->collector = collector;
    listing->context = context;
    listing->bookmark.events = &bookmark_events;
    list_init(&listing->bookmark.link);
    return listing;
}

int listing_collect_queue(struct node *node, const struct collector *collector, void *context,
                          const struct sample_ranges *ranges, struct queue_ref only,
                          uint32_t timeout_ms, struct listing **out)
{
    struct listing *listing = listing_new(collector, context);
    int rc;

    listing->ranges = *ranges;
    listing->only = only;
    rc = call_wait(&listing->call, node->shards->shards[0], step, timeout_ms);
    if (rc == 0 && listing->sample_count > LISTED_SAMPLES_MAX)
        rc = -E2BIG;
    *out = NULL;
    if (rc == 0)
        *out = listing;
    else if (rc != -ETIMEDOUT)
        listing_free(listing);
    return rc;
}

int listing_collect_samples(struct node *node, const struct collector *collector, void *context,
                            const struct sample_ranges *ranges, uint32_t timeout_ms,
                            struct listing **out)
{
    return listing_collect_queue(node, collector, context, ranges, (struct queue_ref){0},
                                 timeout_ms, out);
}

int listing_collect(struct node *node, const struct collector *collector, void *context,
                    uint32_t timeout_ms, struct listing **out)
{
    return listing_collect_samples(node, collector, context, &(struct sample_ranges){0}, timeout_ms,
                                   out);
}

void listing_free(struct listing *listing)
{
    if (!listing)
        return;
    while (listing->text) {
        struct listing_text *piece = listing->text;
        listing->text = piece->next;
        mem_free(piece);
    }
    mem_free(listing->rows);
    mem_free(listing->context);
    mem_free(listing);
}
