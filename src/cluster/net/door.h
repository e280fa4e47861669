/* SPDX-License-Identifier: Apache-2.0 */
/* The one port for all that nodes and tools say to each other. Who comes says in his TLS hello to whom (ALPN). */
#ifndef TOKKI_CLUSTER_DOOR_H
#define TOKKI_CLUSTER_DOOR_H

#include "base/attr.h"

#include <stdint.h>
#include <sys/socket.h>

#define DOOR_PEERS "tokki-peer" /* a link of another node */
#define DOOR_TOOLS "tokki-tools"
#define DOOR_CLIENTS "tokki-etcd" /* a node that has no member of its own, to ours */

/* Gets the socket, which does not block and of which nothing was read, to keep or close. On the door's thread: soon. */
typedef void door_take(void *context, int fd, const struct sockaddr_storage *peer);

/* Owner: the program. Thread: any. Freed by: door_close. */
struct door;

/* `address` NULL: all; `port` 0: any. Nobody is let in yet. Errors: -errno. */
MUST_CHECK int door_open(const char *address, uint16_t port, struct door **out);
uint16_t door_port(const struct door *door);

/* Who gets tools, and links; NULL: they are refused. Waits for a call under way, so not from one. A door NULL is fine. */
void door_set_tools(struct door *door, door_take *take, void *context);
void door_set_peers(struct door *door, door_take *take, void *context);
/* Takes the links of a node that is stopped while its program runs. It answers with the TLS alert no_application_protocol,
 * which other nodes take for a refused connection. A plain close could also come from a proxy or an overloaded node. */
door_take door_turn_away;
/* The ports of this node's member of etcd on 127.0.0.1; 0: it has none. */
void door_set_member(struct door *door, uint16_t peer_port, uint16_t client_port);

/* Ends all connections that it passes on, but not those that others have taken. NULL is fine. */
void door_close(struct door *door);

#endif
