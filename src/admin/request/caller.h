/* SPDX-License-Identifier: Apache-2.0 */
/* Who sends a request: a tool on this machine, or a user whose tags say what he may do and see. */
#ifndef TOKKI_ADMIN_CALLER_H
#define TOKKI_ADMIN_CALLER_H

#include "auth/login/identity.h"

#include <jansson.h>
#include <sys/socket.h>

struct node;

/* The tags of users that management knows; each includes what stands above it, but for policymakers: they do not see
 * other users' connections. */
enum caller_tag {
    TAG_MANAGEMENT = USER_MANAGEMENT,
    TAG_POLICYMAKER = USER_POLICYMAKER,
    TAG_MONITORING = USER_MONITORING,
    TAG_ADMINISTRATOR = USER_ADMINISTRATOR,
};

/* Owner: the request. */
struct caller {
    bool
        is_local; /* it came by the socket in the data directory: it may do everything, and has no name */
    bool
        is_node; /* another node of the cluster, which looks after what its own caller may see (reach.h) */
    struct identity identity;
    unsigned tags; /* enum caller_tag, with those that they include */
};

enum login_result {
    LOGIN_DONE,
    LOGIN_REFUSED,
    LOGIN_REFUSED_BY_ADDRESS, /* such a user logs in from this machine only */
    LOGIN_IMPOSSIBLE,         /* the node stops, or takes too long */
};
/* Log in from `peer`; waits, after wrong passwords for seconds. Fills `out`, whose identity is the caller's, when it is done. Any thread that is no
 * shard. `vhost` is the one in the request's path, or "". */
enum login_result caller_log_in(struct node *node, struct str name, struct str password,
                                struct str vhost, const struct sockaddr_storage *peer,
                                struct caller *out);

/* Adds the tags that these include. */
unsigned caller_tags_with_included(unsigned tags);

/* Does he see what is not his? */
static inline bool caller_is_monitor(const struct caller *caller)
{
    return caller->is_local || (caller->tags & TAG_MONITORING);
}

static inline bool caller_is_administrator(const struct caller *caller)
{
    return caller->is_local || (caller->tags & TAG_ADMINISTRATOR);
}

/* As whom the broker does what he asks for: AMQP's permissions hold. NULL: as itself. */
const struct identity *caller_identity(const struct caller *caller);

/* May he see and change what is in this vhost? Under a pin of the catalog. Waits when another backend knows that. */
bool caller_may_enter(const struct caller *caller, const struct vhost *vhost);

/* Administrators also see the objects of vhosts that they may not enter. Under a pin of the catalog. */
static inline bool caller_sees_vhost(const struct caller *caller, const struct vhost *vhost)
{
    return caller_is_administrator(caller) || caller_may_enter(caller, vhost);
}

#endif
