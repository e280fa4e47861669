/* SPDX-License-Identifier: Apache-2.0 */
/* Entry: a connection of any protocol comes into a vhost, within the limits of vhost and user. */
#ifndef TOKKI_BROKER_ENTRY_H
#define TOKKI_BROKER_ENTRY_H

#include "broker/state/connection.h"
#include "broker/state/node.h"
#include "core/refusal.h"

/* The checks and limits of connection_enter (node/connections.h). */
MUST_CHECK int connection_admit(struct broker_shard *broker, struct connection *connection,
                                struct str name, struct refusal *refusal);
/* Do the limits of the vhost and the user allow one more connection? Thread: any, under a pin of the catalog. */
bool connection_would_fit(const struct node *node, const struct vhost *vhost, struct str user);
/* Does the user's limit allow one more channel? Thread: any, under a pin of the catalog. */
bool channel_would_fit(const struct node *node, struct str user);
/* The connection ends. */
void connection_leave(struct broker_shard *broker, struct connection *connection);

/* The vhost's limit of this name ("max-queues"); UINT64_MAX: none. */
uint64_t vhost_limit(const struct vhost_view *view, struct str name);

/* Which connections an administrator means: those in `vhost` (NULL: in all) of `user` (data NULL: of all); `id` not 0:
 * only this one. */
struct connection_filter {
    const struct vhost *vhost;
    struct str user;
    uint64_t id;
    const char *protocol; /* a static part of the name of the port's protocol: "stomp"; NULL: any */
    bool is_of_disabled_port;
    bool spares_departed; /* Their sockets have the only copy of their messages (departed.h). */
};
bool connection_is_meant(const struct connection *connection,
                         const struct connection_filter *filter);

/* Close those of this shard: their clients are told 320 and `reason`. */
void connections_close(struct broker_shard *broker, const struct connection_filter *filter,
                       const char *reason);
/* A connection has moved to this shard: while it was on its way nobody could close it. */
void connection_check_end(struct broker_shard *broker, struct connection *connection);

/* May it open another channel (or what is one in its protocol)? ERR_REFUSED (530): the user has too many, or the node. */
MUST_CHECK int connection_check_channels(const struct broker_shard *broker,
                                         const struct connection *connection,
                                         struct refusal *refusal);
/* Only the user's limit, which RabbitMQ also applies to the one channel of a STOMP connection. */
MUST_CHECK int connection_check_user_channels(const struct broker_shard *broker,
                                              const struct connection *connection,
                                              struct refusal *refusal);

#endif
