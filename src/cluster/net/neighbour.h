/* SPDX-License-Identifier: Apache-2.0 */
/* Requests from this node's program to those of other nodes, with the cookie: the way of the tools. */
#ifndef TOKKI_CLUSTER_NEIGHBOUR_H
#define TOKKI_CLUSTER_NEIGHBOUR_H

#include "base/attr.h"
#include "cluster/net/cookie.h"

#include <jansson.h>
#include <stdint.h>

#define NEIGHBOUR_ERROR_MAX 300U
#define NEIGHBOUR_OTHER_COOKIE                                                                     \
    "the Erlang cookie does not match; give both nodes the same cookie, and restart the one "      \
    "whose cookie you change"

/* Keeps connections for the next request. Owner: the program. Thread: any. Freed by: neighbours_free. */
struct neighbours;

/* `cookie` stays as long. If libcurl is missing, each reply says so. */
struct neighbours *neighbours_new(const struct cookie *cookie);
void neighbours_free(struct neighbours *neighbours);

/* A node of this machine leaves a note of its name, and is asked by its own socket. */
struct neighbour {
    const char *name; /* rabbit@b */
    const char *host; /* of its door; NULL: that of its name */
    uint16_t port;    /* likewise; 0: port_mapper_find */
};

/* Borrowed for the call. */
struct neighbour_request {
    const char *method; /* "GET" */
    const char *path;
    const json_t *body; /* NULL: none */
    uint32_t timeout_ms;
};

struct neighbour_reply {
    long status;                     /* of HTTP; 0: no node of this name answers */
    json_t *body;                    /* the caller's, or NULL */
    char error[NEIGHBOUR_ERROR_MAX]; /* why there is no answer, or what is wrong with the request */
};

void neighbour_ask(struct neighbours *neighbours, const struct neighbour *neighbour,
                   const struct neighbour_request *request, struct neighbour_reply *reply);
/* The same, but a node of this machine is asked at its distribution port too, where links and etcd reach it. */
void neighbour_ask_at_door(struct neighbours *neighbours, const struct neighbour *neighbour,
                           const struct neighbour_request *request, struct neighbour_reply *reply);
/* Many at the same time; `replies` has one for each. */
void neighbours_ask(struct neighbours *neighbours, const struct neighbour *all, uint32_t count,
                    const struct neighbour_request *request, struct neighbour_reply *replies);
/* The same for a request that changes nothing. It gives up within 2 s on a node that hangs, while a node that only works
 * on a long answer has the whole timeout. */
void neighbours_read(struct neighbours *neighbours, const struct neighbour *all, uint32_t count,
                     const struct neighbour_request *request, struct neighbour_reply *replies);
/* This is neighbours_read for a node that is answering another node's request. It does not wait for other reads,
 * which may be waiting for it. The limit on the outer reads bounds the nested ones too. */
void neighbours_read_nested(struct neighbours *neighbours, const struct neighbour *all,
                            uint32_t count, const struct neighbour_request *request,
                            struct neighbour_reply *replies);
/* This is neighbours_ask, but such requests to one node take turns, as reads do. No other node may be waiting for the caller. */
void neighbours_ask_in_turn(struct neighbours *neighbours, const struct neighbour *all,
                            uint32_t count, const struct neighbour_request *request,
                            struct neighbour_reply *replies);

static inline bool neighbour_has_done(const struct neighbour_reply *reply)
{
    return reply->status >= 200 && reply->status <= 299;
}

#endif
