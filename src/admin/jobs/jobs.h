/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs: messages of a queue are deleted, copied or moved in the background, while their queues work. */
#ifndef TOKKI_ADMIN_JOBS_H
#define TOKKI_ADMIN_JOBS_H

#include "admin/request/mandate.h"
#include "admin/request/request.h"
#include "broker/control/browse.h"
#include "broker/control/messages.h"

#include <pthread.h>

/* Running jobs of a node: in all, of all users who are no administrators, and of one such user or one vhost. */
#define JOBS_MAX 64U
#define JOBS_OF_TENANTS_MAX 48U
#define JOBS_SHARE_MAX 16U
/* The size of the "warning" that an order may have. */
#define JOB_WARNING_MAX 1000U
/* So that no few tenants can shut out the others, the first job of a user and vhost may exceed the first two limits, until
 * tenants have this many. Administrators lose no room by that. */
#define JOBS_WITH_FIRST_MAX 256U

/* A job has a thread, which browses the queue (broker/control/browse.h), chooses, and has the shard change what it chose
 * (broker/control/messages.h), some at a time. It looks at what was there when it began, once. A moved message leaves its queue when its
 * copy is safe, so whatever ends a job loses nothing. A job ends with its node, its mandate or a permission that it needs; those that have ended are remembered for a while.
 *
 * Owner: the server. Thread: any. Freed by: jobs_fini. */
struct jobs {
    pthread_mutex_t mutex;
    pthread_cond_t changed; /* a job is to stop, or has ended */
    struct job *newest;
    uint64_t last_id;
    uint32_t running;
    uint32_t sponsors; /* threads of sponsor.h */
    bool is_closed;    /* the node stops */
};

enum job_action {
    JOB_DELETE,
    JOB_COPY,
    JOB_MOVE,
    JOB_REQUEUE,             /* to the end of the same queue */
    JOB_RETURN_DEAD_LETTERS, /* to the queues in which they died first */
    JOB_UNDO,                /* purged messages, or those of a deleted queue */
    JOB_REWIND,              /* copies of acknowledged messages */
    JOB_FORK,                /* copies of all, which share their bytes on the disk */
    JOB_DELETE_DELAYED,
    JOB_DELIVER_NOW, /* delayed messages wait no longer */
};

static inline bool job_is_of_delayed(enum job_action action)
{
    return action == JOB_DELETE_DELAYED || action == JOB_DELIVER_NOW;
}

static inline bool job_publishes(enum job_action action)
{
    return action != JOB_DELETE && !job_is_of_delayed(action);
}

void jobs_init(struct jobs *jobs);
void jobs_fini(struct jobs *jobs);
/* Stop all, and wait until they have. None begins until jobs_open. */
void jobs_close(struct jobs *jobs);
void jobs_open(struct jobs *jobs);

/* `order` is an object with these, of which all but the first two may be missing:
 *     vhost queue               where the messages are
 *     exchange                  the delayed exchange that has them; `queue` is "" then
 *     filter                    which (message_filter.h)
 *     positions                 or these: an array of texts
 *     to_queue                  where to ...
 *     to_exchange routing_key   ... or how; without a key: each with its own
 *     from to                   of retired messages: between which seconds since 1970
 *     queue_id                  JOB_UNDO: the id of a row of undo_list
 *     rate                      messages in a second
 * Its values were checked. Returns the job's number; 0: there are too many, or the node stops. */
uint64_t jobs_start(const struct request *request, enum job_action action, const json_t *order);
/* Returns whether a job of this node is restoring the row of undo_list with this id. */
bool jobs_are_undoing(struct jobs *jobs, uint64_t queue_id);
/* An array of all, or of the one with this number, except those of deleted vhosts. One whose user was deleted has
 * "user_deleted". The caller's. */
json_t *jobs_describe(struct jobs *jobs, uint64_t id);
/* relayed_user_exchange for the job's user. NULL also if there is no such job, or its user has logged in here. */
json_t *jobs_exchange_verdict(struct jobs *jobs, uint64_t id, const json_t *verdict);
/* It stops soon; one that has ended is forgotten. */
void jobs_stop(struct jobs *jobs, uint64_t id);

/* ---- job_choice.c: which messages, and where to ---- */

struct job_choice {
    enum job_action action;
    const json_t *order;
    struct str queue; /* of the job */
};

/* Calls browse_begin or browse_begin_exchange for the messages that the order names. */
MUST_CHECK int job_begin_browsing(struct browsing *browsing, struct node *node,
                                  const struct identity *by, const json_t *order,
                                  struct refusal *refusal);
/* Fill `out` for one that is meant. False: it is not. */
bool job_chooses(const struct job_choice *choice, const struct browsed_message *message,
                 struct chosen_message *out);
/* Returns whether the message cannot be read, although the job may mean it. */
bool job_misses(const struct job_choice *choice, const struct browsed_message *message);
/* May the job go on? Returns 0 or ERR_REFUSED, like the next one. Both may wait for the user's backend. */
MUST_CHECK int job_check_rights(const struct job_choice *choice, const struct mandate *mandate,
                                struct refusal *refusal);
/* May the job's user send this message, with the exchange and routing key that its consumers will see? */
MUST_CHECK int job_check_message(const struct job_choice *choice, const struct mandate *mandate,
                                 const struct chosen_message *chosen, struct refusal *refusal);
/* How much of each body it needs. */
uint64_t job_body_max(const struct job_choice *choice);
/* Which messages of the queue it reads. */
struct queue_scope job_scope(const struct job_choice *choice);

/* ---- job_rewind.c ---- */

/* Writes why the rewind of `order` may lack messages and what to do, or "" if it is complete. It may wait for other nodes. */
void job_check_history(struct node *node, const struct program_access *program, const json_t *order,
                       char warning[JOB_WARNING_MAX]);
/* Answers the question that this asks of another node. The answer is the caller's.
 * NULL: this node has no such replica, or the question is malformed. */
json_t *job_compare_history(struct node *node, const json_t *question);

/* ---- job_undo.c. Errors: those of undo_list ---- */

/* Finds the messages, which may be in a deleted queue and not in the one that has its name now. ERR_NOT_FOUND: they are gone. */
MUST_CHECK int job_begin_undo(struct node *node, const json_t *order, struct queue_ref *queue);
/* If a deleted queue has no message left, all nodes forget it. */
MUST_CHECK int job_end_undo(struct node *node, const struct program_access *program,
                            const json_t *order);

#endif
