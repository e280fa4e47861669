/* SPDX-License-Identifier: Apache-2.0 */
/* Consumers read a stream from their own node's replica, so the leader asks for their number and their deliveries. */
#ifndef TOKKI_ADMIN_REPLICA_READERS_H
#define TOKKI_ADMIN_REPLICA_READERS_H

#include "admin/request/request.h"
#include "broker/stats/listing.h"

#define REPLICA_READERS_PATH "/api/cluster/replica-readers"

/* The readers of one stream on one other node. Owner: a listing. */
struct replica_readers {
    const struct replica_readers *next;
    struct str node;
    uint32_t consumers;
    const struct reading *deliveries; /* or NULL */
};

/* Handles REPLICA_READERS_PATH. */
void replica_readers_answer(struct request *request);

/* Asks the other nodes about the stream with this incarnation, or with 0 about all. The caller owns the answers. */
json_t *replica_readers_ask(const struct request *request, const struct sample_ranges *ranges,
                            uint64_t stream);
/* Returns what the answers say of one stream, or NULL. The result is kept in `listing`, which must have the ranges
 * that were asked for. */
const struct replica_readers *replica_readers_find(json_t *answers, uint64_t stream,
                                                   struct listing *listing);

#endif
