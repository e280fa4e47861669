/* SPDX-License-Identifier: Apache-2.0 */
/* Operation: what all requests share that may need other shards, the catalog's writer or the log. */
#ifndef TOKKI_BROKER_OPERATION_H
#define TOKKI_BROKER_OPERATION_H

#include "broker/session/access.h"

/* Each request is a struct of its own that begins with a struct operation: queue_declare, queue_delete, bind,
 * consume ... (operation_queue.h, operation_exchange.h, operation_consume.h). To ask for one:
 *
 *     struct queue_purge purge = {.vhost = vhost, .queue = name};
 *     purge.operation = (struct operation){.by = who, .done = on_purged, .context = me};
 *     queue_purge_start(here, &purge);
 *
 * The start function copies the struct and its strings, so both may be on the stack. on_purged gets the copy:
 *
 *     struct queue_purge *purge = CONTAINER_OF(operation, struct queue_purge, operation);
 *
 * with `refusal`, and the results when its code is 0. */

struct operation;
struct pipeline;

/* A part of an operation that runs on one shard, `here`. */
typedef void (*operation_step)(struct operation *operation, struct broker_shard *here);

/* An operation travels: a step runs on one shard and sends it on to the next. In between it is in a mailbox or on a
 * waiting list, so two threads never touch it at once.
 *
 * Owner: whoever runs its step. Thread: that shard's. Freed by: its end, after `done` (operation.c). */
struct operation {
    /* The caller's. `done` runs on the shard that asked, perhaps before the start function returns. */
    struct requester by;
    operation_step done; /* it has ended, and is freed after this; NULL: nobody wants to know */
    void *context;       /* for `done` */
    bool nowait;         /* for `done`: the client wants no answer, unless it is refused */
    uint32_t number;     /* in its pipeline */
    struct pipeline *pipeline; /* NULL: it is in none */

    /* What came of it. */
    bool was_promised;
    struct refusal refusal; /* code 0: it has worked */

    /* Set by requests that the audit log knows (events/client_audit.h). `audit` runs before `done`. */
    operation_step audit;
    bool is_audited; /* it changes something durable, or destroys messages */

    /* On the way (operation.c). */
    /* Of its change in the cluster's agreement, or among this node's ephemeral changes; 0: nobody else need have it. */
    uint64_t place;
    operation_step
        await_place;    /* waits on the catalog shard until all nodes have reached `place` */
    uint16_t origin;    /* the shard that asked */
    uint16_t lsn_shard; /* the reply waits until this shard's stream ... */
    lsn_t lsn;          /* ... is durable up to here; 0: it waits for nothing */
    uint64_t
        patient_until_ms;   /* so long it waits for a leader (failover.h); 0: it has not had to */
    operation_step step;    /* what runs next */
    struct operation *next; /* on a waiting list */
    char *text;             /* where operation_keep puts the next string */
    /* Of a deletion that waits for a majority: end the operation now, and return a copy that waits in its place. */
    struct operation *(*detach)(struct operation *operation, struct broker_shard *here);
};

/* ---- for the files that implement requests ---- */

/* Begin: a heap copy of `request`, a struct of `size` bytes that begins with its operation, and room behind it for
 * `text_bytes` of strings. Whoever begins an operation sees to it that operation_return ends it. */
MUST_CHECK void *operation_new(struct broker_shard *here, const void *request, size_t size,
                               size_t text_bytes);
/* Move a string of the request to that room: what the caller gave is only lent. */
void operation_keep(struct operation *operation, struct str *string);

/* Go on with `step` on shard `to`: at once when it is this one, else by mail. */
void operation_send(struct operation *operation, struct broker_shard *here, uint16_t to,
                    operation_step step);
/* Run `step` on the shard behind this one; on the last shard the operation ends. */
void operation_next_shard(struct operation *operation, struct broker_shard *here,
                          operation_step step);
/* On the catalog shard: go on with `step` here, once readers see what was applied (propose.h). */
void operation_after_commit(struct operation *operation, struct broker_shard *here,
                            operation_step step);
/* Go on with `step` on this shard when the queue, which is being deleted, is gone. */
void operation_after_queue(struct operation *operation, struct queue *queue, operation_step step);

/* The reply waits for the log; a later call for the same operation counts instead. */
static inline void operation_wait_for(struct operation *operation, struct broker_shard *here,
                                      lsn_t lsn)
{
    operation->lsn = lsn;
    operation->lsn_shard = here->shard->id;
}
/* It waits for all catalog records so far: what the operation found there may not be durable yet. */
void operation_wait_for_catalog(struct operation *operation, struct broker_shard *here);
/* It has passed its checks and waits on this shard, from where it will also return: the next one of its pipeline may start. */
void operation_promise(struct operation *operation, struct broker_shard *here);
/* The end: back to the shard that asked when what the reply waits for is durable, then `done`. */
void operation_return(struct operation *operation, struct broker_shard *here);

/* Run the next step of all on the list, here. */
void operation_run_all(struct operation *list, struct broker_shard *here);

#endif
