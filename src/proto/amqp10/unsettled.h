/* SPDX-License-Identifier: Apache-2.0 */
/* The deliveries of a session that the client has not settled: from their delivery-ids to the broker's tags. */
#ifndef TOKKI_SRC_PROTO_AMQP10_UNSETTLED_H
#define TOKKI_SRC_PROTO_AMQP10_UNSETTLED_H

#include <stddef.h>
#include <stdint.h>

/* Ids and tags drift apart: a filter uses up tags, a response of the management node an id, and a held
 * message gets its id late. So up to 64 deliveries of one link whose ids and tags both follow each
 * other share a run of 32 bytes. Runs are sorted by id.
 *
 * Owner: the session. Thread: its shard's. Freed by: unsettled_fini. Zeroed but for `counted_bytes` at first. */
struct unsettled {
    struct unsettled_run *runs;
    uint32_t count;
    uint32_t capacity;
    uint32_t empty;          /* runs that are all settled: at most half */
    uint32_t found;          /* the run of the last unsettled_find */
    int64_t next_id;         /* its low 32 bits are the next delivery-id */
    uint64_t *counted_bytes; /* the memory of the runs is added here */
};

void unsettled_fini(struct unsettled *unsettled);

/* Returns the next delivery-id, for a delivery on the link `handle` ... */
uint32_t unsettled_add(struct unsettled *unsettled, uint32_t handle, uint64_t tag);

/* ... or for one that is sent settled. */
static inline uint32_t unsettled_skip(struct unsettled *unsettled)
{
    return (uint32_t)unsettled->next_id++;
}

/* Fills the delivery-id of `tag`. False: it is not unsettled. A search begins where the last one ended. */
bool unsettled_find(struct unsettled *unsettled, uint64_t tag, uint32_t *id);

/* Gets each delivery that is taken out, the oldest first. It must not add any. */
typedef void unsettled_fn(void *context, uint64_t tag);

/* Shortens a range of ids so that it covers at most one run. Returns the new count, at least 1. */
uint32_t unsettled_clip(const struct unsettled *unsettled, uint32_t first, uint32_t count);

/* Take out those of the `count` ids from `first` on that are there / all deliveries of a link.
 * Both return how many runs they have looked at. */
uint32_t unsettled_take(struct unsettled *unsettled, uint32_t first, uint32_t count,
                        unsettled_fn *taken, void *context);
uint32_t unsettled_take_link(struct unsettled *unsettled, uint32_t handle, unsettled_fn *taken,
                             void *context);

#endif
