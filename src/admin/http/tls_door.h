/* SPDX-License-Identifier: Apache-2.0 */
/* A TLS port for a server that speaks plain text: each connection is decoded by a thread of its own. */
#ifndef TOKKI_ADMIN_TLS_DOOR_H
#define TOKKI_ADMIN_TLS_DOOR_H

#include "base/attr.h"
#include "io/socket_place.h"

#include <stdint.h>
#include <sys/socket.h>

struct tls_context;
/* Owner: who opened it. Freed by: tls_door_close. */
struct tls_door;

/* Gets the plain end of each connection, to keep or close. On a thread of the door. */
typedef void tls_door_take(void *context, int fd, const struct sockaddr_storage *peer);

/* `address` NULL: all; `port` 0: any. `tls` is taken. The server ends a connection that is silent for
 * `idle_ms`, and the door waits longer than that. Errors: -errno. */
MUST_CHECK int tls_door_open(const char *address, uint16_t port, const struct socket_place *place,
                             struct tls_context *tls, uint64_t idle_ms, tls_door_take *take,
                             void *context, struct tls_door **out);
/* One without a port of its own: somebody else accepts at `port`. `tls` is taken. It is for tools, which may use the
 * node's reserve of descriptors once they have shown their certificate. */
struct tls_door *tls_door_new(uint16_t port, struct tls_context *tls, tls_door_take *take,
                              void *context);
/* Serve him, too. Takes `fd`. Thread: any. */
void tls_door_admit(struct tls_door *self, int fd, const struct sockaddr_storage *peer);
uint16_t tls_door_port(const struct tls_door *self);
struct tls_context *tls_door_context(const struct tls_door *self);
/* Read certificates again whose files have changed. */
void tls_door_refresh(const struct tls_door *self);
/* Ends all connections. NULL is fine. */
void tls_door_close(struct tls_door *self);

#endif
