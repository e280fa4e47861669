/* SPDX-License-Identifier: Apache-2.0 */
/* Who asks for something, and the checks that every protocol needs: permission, owner, is it there. */
#ifndef TOKKI_BROKER_ACCESS_H
#define TOKKI_BROKER_ACCESS_H

#include "broker/session/session.h"

/* Who asks. A client has an identity and a connection, a request of the HTTP API an identity only, an administrator's tool
 * and the broker itself neither.
 * What it points to stays as long as the operation that it asks for. */
struct requester {
    const struct identity *identity; /* whose permissions hold; NULL: everything is allowed */
    struct connection *connection;   /* may use its own exclusive queues; NULL: may use none */
    struct str name; /* without an identity: whom events name; "": the broker itself */
};

/* What RabbitMQ's events call an administrator's tool. */
#define TOOL_NAME STR("rmq-cli")

static inline struct requester session_requester(const struct session *session)
{
    return (struct requester){.identity = session->identity, .connection = session->connection};
}

/* 403 unless the requester may do `what` to `name`. `kind` is "queue" or "exchange". REFUSAL_LATER, here and below: another
 * backend has to be asked. Nothing has happened yet; whoever the refusal reaches waits for the answer (auth/login/rights.h) and begins
 * again. */
MUST_CHECK int check_permission(struct requester by, const struct vhost *vhost,
                                enum permission what, const char *kind, struct str name,
                                struct refusal *refusal);
/* The same for messages (write) and bindings (read) with `key` of an exchange: only topic exchanges have such
 * permissions. */
MUST_CHECK int check_topic(struct requester by, const struct vhost *vhost, enum permission what,
                           const struct exchange *exchange, struct str key,
                           struct refusal *refusal);
/* Is the queue shared, or does it belong to the requester's connection? */
bool queue_is_open_to(const struct queue_record *queue, struct requester by);
/* 405 unless it is. */
MUST_CHECK int check_owner(const struct queue_record *queue, struct requester by,
                           const struct vhost *vhost, struct refusal *refusal);
/* Returns the queue if the requester may read it, even another connection's exclusive one. Else it refuses with 403 or 404. */
const struct queue_record *find_permitted_queue(struct broker_shard *here, struct requester by,
                                                const struct vhost *vhost, struct str name,
                                                struct refusal *refusal);
/* Find a queue that the requester wants to read (consume, get, purge). Fills `*out`, or refuses with 403, 404
 * or 405. */
MUST_CHECK int find_readable_queue(struct broker_shard *here, struct requester by,
                                   const struct vhost *vhost, struct str name,
                                   struct queue_ref *out, struct refusal *refusal);

/* 404 */
int refuse_no_queue(struct refusal *refusal, struct str name, const struct vhost *vhost);
int refuse_no_exchange(struct refusal *refusal, struct str name, const struct vhost *vhost);
/* 320: the vhost was deleted while the request was on its way. */
int refuse_deleted_vhost(struct refusal *refusal, const struct vhost *vhost);
/* 405 */
int refuse_locked_queue(struct refusal *refusal, struct str name, const struct vhost *vhost);

/* Whoever gives a queue a dead-letter exchange must be allowed to read the one and to write to the other. */
MUST_CHECK int check_dead_letter_rights(struct requester by, const struct vhost *vhost,
                                        struct str queue, struct str exchange,
                                        struct refusal *refusal);

/* Refuses if the session's user may no longer read the queue of one of its consumers. */
MUST_CHECK int check_consumers(const struct session *session, struct refusal *refusal);

#endif
