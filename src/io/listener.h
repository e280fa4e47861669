/* SPDX-License-Identifier: Apache-2.0 */
/* TCP listeners: one socket watched by every shard, accepting with back-pressure. */
#ifndef TOKKI_IO_LISTENER_H
#define TOKKI_IO_LISTENER_H

#include "io/shard.h"
#include "io/socket_options.h"

#include <netinet/in.h>
#include <sys/socket.h>

/* Text of a peer address: "[v6]:port" or "v4:port". */
#define ADDRESS_TEXT_MAX 64

struct listener;

/* A new connection on `shard`; takes `fd` (non-blocking, with the listener's options). Thread: the shard's. */
typedef void (*accept_fn)(struct shard *shard, int fd, const struct sockaddr_storage *peer,
                          void *context);

/* Take `address` (numeric IPv4 or IPv6; NULL = all addresses, both families on one socket) and
 * `port` (0 = any). Clients are refused until listener_attach. SO_REUSEADDR is set. Errors: -errno
 * (-EADDRINUSE: port taken). */
MUST_CHECK int listener_open(const char *address, uint16_t port,
                             const struct socket_options *options, accept_fn accept, void *context,
                             struct listener **out);
/* Only the socket, for who accepts by himself, and the port that it has taken. Likewise, without listening. */
MUST_CHECK int listener_open_socket(const char *address, uint16_t port,
                                    const struct socket_place *place, int *fd, uint16_t *taken);
/* The port it listens on. */
uint16_t listener_port(const struct listener *listener);
/* Listen, and watch it on the first `count` shards of `set`, which may run already. Errors: -errno (-EADDRINUSE:
 * another program that took the port at the same time was faster). */
MUST_CHECK int listener_attach(struct listener *listener, struct shard_set *set, uint16_t count);
bool listener_is_attached(const struct listener *listener);
/* `shard` accepts no more. Thread: the shard's. */
void listener_stop(struct listener *listener, struct shard *shard);
/* Close the socket, so that clients are refused and not left waiting; every shard has stopped to accept. Then open it
 * again on the same address and port (-errno: still closed), and have each shard watch it. */
void listener_suspend(struct listener *listener);
MUST_CHECK int listener_resume(struct listener *listener);
/* Thread: the shard's. */
void listener_watch(struct listener *listener, struct shard *shard);
/* Where it listens, also while it is suspended. Any thread. */
const struct sockaddr_storage *listener_where(const struct listener *listener);
/* After the shards have ended. NULL is fine. */
void listener_close(struct listener *listener);
/* Is some shard out of descriptors, and accepting paused? Any thread. */
bool listener_is_starved(const struct listener *listener);

/* Fill `host` with the address; returns the port. Of another family than IP: "?" and 0. */
uint16_t address_host(const struct sockaddr_storage *address, char host[INET6_ADDRSTRLEN]);
/* Fill `text` with `address` as ADDRESS:PORT. */
void address_format(const struct sockaddr_storage *address, char text[ADDRESS_TEXT_MAX]);
/* Is it 127.0.0.0/8, ::1 or v4-mapped loopback? */
bool address_is_loopback(const struct sockaddr_storage *address);

#endif
