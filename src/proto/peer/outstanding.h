/* SPDX-License-Identifier: Apache-2.0 */
/* Outstanding: publishes to another node that it has not confirmed, in the order of the link. */
#ifndef TOKKI_PROTO_PEER_OUTSTANDING_H
#define TOKKI_PROTO_PEER_OUTSTANDING_H

#include "broker/session/confirms.h"
#include "broker/state/broker_shard.h"

struct far_transaction;

/* Whom to tell. {0}: it is answered. */
struct outstanding_publish {
    struct session_ref session;
    uint64_t seq;                        /* of the session; 0: it wants no confirm */
    struct far_transaction *transaction; /* or NULL */
    uint64_t queue;                      /* This is an incarnation, or 0 for a settlement. */
};

/* A ring. Publish n of the link, from 1 on, is at n. {0}: empty. */
struct outstanding {
    struct outstanding_publish *publishes;
    uint64_t first; /* that has no answer yet */
    uint64_t next;
    uint32_t capacity; /* power of two, or 0 */
};

/* Called for each publish that is answered. */
typedef void outstanding_tell(void *context, const struct outstanding_publish *publish,
                              bool is_refused);

void outstanding_add(struct outstanding *outstanding, const struct outstanding_publish *publish);
/* NULL: it is not in the ring. */
const struct outstanding_publish *outstanding_find(struct outstanding *outstanding,
                                                   uint64_t number);
/* False: there is no such publish. */
MUST_CHECK bool outstanding_answer(struct outstanding *outstanding, uint64_t number,
                                   enum confirm_answer answer, outstanding_tell tell,
                                   void *context);
/* All that have none are refused; the next publish is number 1 of a new link. */
void outstanding_refuse(struct outstanding *outstanding, outstanding_tell tell, void *context);
void outstanding_fini(struct outstanding *outstanding);

#endif
