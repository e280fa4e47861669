/* SPDX-License-Identifier: Apache-2.0 */
/* A thread that accepts clients for a server that does not run on the shards. It leaves the node its reserve of descriptors. */
#ifndef TOKKI_IO_ACCEPT_THREAD_H
#define TOKKI_IO_ACCEPT_THREAD_H

#include "base/attr.h"

struct sockaddr_storage;
/* Owner: who started it. Freed by: accept_thread_stop. */
struct accept_thread;

/* Takes `fd`, a socket that blocks. It is called on the thread. */
typedef void accept_thread_take(void *context, int fd, const struct sockaddr_storage *peer);

/* Takes `listener`, a socket of listener_open_socket, also on failure. Errors: -errno. */
MUST_CHECK int accept_thread_start(int listener, const char *name, accept_thread_take *take,
                                   void *context, struct accept_thread **out);
/* Closes the socket; `take` is not called after this. NULL is fine. */
void accept_thread_stop(struct accept_thread *self);

#endif
