/* SPDX-License-Identifier: Apache-2.0 */
/* One side of a move: our node or the remote broker. Both have the same management API, so most code need not know which it asks. */
#ifndef TOKKI_TOOLS_CTL_MOVE_SIDE_H
#define TOKKI_TOOLS_CTL_MOVE_SIDE_H

#include "base/arena.h"
#include "io/http_client.h"
#include "links/client/address.h"
#include "tools/ctl/cli/invocation.h"
#include "tools/ctl/move/objects.h"

/* Owner: the command. Freed by: side_close, also when side_open_remote has failed. */
struct side {
    const struct invocation *node; /* It finds our node, and is NULL for the remote broker. */
    struct http_client *http;
    const char *management;        /* the remote broker's URL, with user and password */
    char shown[ADDRESS_SHOWN_MAX]; /* its name in messages */
    long status;                   /* of the last request; 0 if there was no answer */
    const char *error;             /* why the last request has failed */
    json_t *overview;              /* These two are NULL unless side_describe could read them. */
    json_t *nodes;
    struct arena arena;
};

void side_open_node(struct side *side, const struct invocation *invocation);
/* `address` gives the TLS options, and the login if the URL has none. It outlives the side. False: stderr says why. */
MUST_CHECK bool side_open_remote(struct side *side, const char *url, const struct address *address);
void side_close(struct side *side);

/* Appends `name` to a path as one segment; NULL appends nothing. The result lasts as long as the side. */
const char *side_path(struct side *side, const char *path, const char *name);
/* The caller owns the answer, which is JSON's null if it has no body. NULL: `error` says why the request has failed. */
json_t *side_call(struct side *side, const char *method, const char *path, const json_t *body);
/* Reads /api/WHAT, of one vhost unless that is NULL. `columns` may be NULL for all. The result is that of side_call. */
json_t *side_get(struct side *side, const char *what, const char *vhost, const char *columns);
/* Reads the definitions, of one vhost unless that is NULL. The result is that of side_call. */
json_t *side_get_definitions(struct side *side, const char *vhost);
/* Prints the last error as "cannot ACTION BROKER: ...", and returns the exit code. */
int side_complain(const struct side *side, const char *action);

/* Reads what the functions below need. False: the broker does not answer, or refuses the user. */
MUST_CHECK bool side_describe(struct side *side);
/* Returns the version of RabbitMQ that it reports, or "". */
const char *side_version(const struct side *side);
bool side_is_at_least(const struct side *side, unsigned major, unsigned minor);
bool side_is_tokkimq(const struct side *side);
/* Such a broker lists no plugins or listeners, and the lengths of queues only on request. */
bool side_hides_statistics(const struct side *side);
/* Does it keep AMQP 1.0 in that protocol's format? RabbitMQ 3 uses headers instead, which move in any protocol. */
bool side_stores_amqp10(const struct side *side);
/* Does the name of an enabled plugin contain this text? */
bool side_has_plugin(const struct side *side, const char *part);
/* Finds a listener of the node that answers, for a protocol such as "mqtt" or "mqtt/ssl". It is borrowed, or NULL. */
const json_t *side_listener(const struct side *side, const char *protocol);
/* Does any node listen for this protocol, with or without TLS? */
bool side_speaks(const struct side *side, const char *protocol);

#endif
