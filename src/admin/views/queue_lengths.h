/* SPDX-License-Identifier: Apache-2.0 */
/* The current lengths of a vhost's queues on all nodes, for counting what a change would remove. */
#ifndef TOKKI_ADMIN_QUEUE_LENGTHS_H
#define TOKKI_ADMIN_QUEUE_LENGTHS_H

#include "admin/request/request.h"
#include "broker/stats/listing.h"

struct queue_length {
    struct str name;
    struct queue_counts counts;
    uint32_t consumers;
    uint64_t messages; /* queue_total */
};

/* Returns a listing of struct queue_length, which the caller frees. NULL: the request is refused. */
struct listing *queue_lengths_list(struct request *request, struct str vhost);
/* Returns NULL if no node has reported the queue, so that its length is unknown. */
const struct queue_length *queue_lengths_find(const struct listing *lengths, struct str name);

#endif
