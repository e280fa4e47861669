/* SPDX-License-Identifier: Apache-2.0 */
/* Intake: the checks and rules for every message that enters the broker, whoever sends it. */
#ifndef TOKKI_BROKER_INTAKE_H
#define TOKKI_BROKER_INTAKE_H

#include "broker/session/session.h"

/* A publisher calls intake_check, and intake_publish if the message is admitted. It applies no rule itself:
 *
 *     intake_check      properties, interceptors, permissions, the route, pauses
 *     intake_publish    quotas and the firehose, then publication_send
 *
 * What the broker has already (a dead letter, a delayed message, an event) cannot be refused. It takes only the last step:
 * publication_route and publication_send (session/publication.h).
 *
 * One table in intake.c has all that depends on the origin. docs/publishing.md says the same to users. */
enum publish_origin {
    ORIGIN_CLIENT, /* any protocol with a socket */
    ORIGIN_COMMIT, /* a client's message that intake_defer has counted */
    ORIGIN_API,
    ORIGIN_LINK, /* a shovel or a federation link whose destination is this node */
    ORIGIN_WILL,
    ORIGIN_JOB, /* an operator moves, copies or restores it */
};

/* A router finds the queues for a message that another broker has admitted and routed in part. */
struct intake_router {
    void (*route)(const struct intake_router *router, const struct publication *publication,
                  struct route_result *out);
};

/* Owner: the caller, on its stack. */
struct intake {
    /* The caller sets these. */
    enum publish_origin origin;
    bool mandatory;
    struct str only_queue; /* with data: this queue gets the message, whatever its address says */
    const struct intake_router *router; /* intake_set_router */

    /* intake_check fills these. */
    struct publication publication;
    struct publish_result result;
    const struct exchange *without_queue; /* with INTAKE_NEEDS_QUEUE */
};

/* Set what the caller has to. The rest is large, and is not cleared. */
static inline void intake_init(struct intake *intake, enum publish_origin origin, bool mandatory)
{
    intake->origin = origin;
    intake->mandatory = mandatory;
    intake->only_queue.data = NULL;
}

/* No queue has the empty name. It stands for the router, so that other messages need no second test. */
static inline void intake_set_router(struct intake *intake, const struct intake_router *router)
{
    intake->only_queue = STR("");
    intake->router = router;
}

enum intake_verdict {
    INTAKE_ADMITTED,
    INTAKE_REFUSED, /* the refusal says why; REFUSAL_LATER and REFUSAL_SYNTAX_ERROR are possible */
    /* Only ORIGIN_CLIENT gets these two. The client waits, and then checks the message again. */
    INTAKE_PAUSED,      /* one of its queues is paused, or it waits for room on the disk */
    INTAKE_NEEDS_QUEUE, /* call delayed_queue_declare (ops/internal_queues.h) */
};

/* The caller keeps its reference to `message`, which may get another image. The route stays in the session until its next check. */
MUST_CHECK enum intake_verdict intake_check(struct session *session, struct intake *intake,
                                            struct message *message, struct refusal *refusal);

/* Publish the message that was just admitted. This takes its reference, and one number of the session's confirms.
 * True: a quota is used up, so the caller should parse no more input for now. */
bool intake_publish(struct session *session, const struct intake *intake, struct message *message);

/* The admitted message waits in a transaction, and comes again as ORIGIN_COMMIT. The result is that of intake_publish. */
bool intake_defer(struct session *session, const struct intake *intake, struct message *message);

/* A shovel or a federated queue may bring a message back to a queue that remembers its id, and then drops the only
 * other copy. So their messages are never duplicates. The links of both brokers are known by their connection names. */
void intake_note_client_name(struct connection *connection, struct str name);

/* This is the condition of the fast path. If it is true after intake_publish, then both functions would do just three things
 * to a message with the same names and properties, for as long as session_route_is_current: set MESSAGE_PERSISTENT, set its
 * expiry, and call session_publish. Whatever else is due for each message (a quota, a trace, a delay, routing by headers)
 * leaves the session's route invalid. */
bool intake_is_repeatable(const struct session *session, const struct intake *intake);

#endif
