/* SPDX-License-Identifier: Apache-2.0 */
/* A listening socket in a directory, which only its owner and root can open, and the thread that accepts there. */
#ifndef TOKKI_ADMIN_LOCAL_SOCKET_H
#define TOKKI_ADMIN_LOCAL_SOCKET_H

#include "base/attr.h"
#include "base/str.h"

/* Owner: who opened it. Freed by: local_socket_close. */
struct local_socket;

/* Gets each connection, to keep or close. On the socket's thread. */
typedef void local_socket_take(void *context, int fd);

/* One of this name that is there already is replaced. Errors: -errno. */
MUST_CHECK int local_socket_open(const char *directory, const char *name, local_socket_take *take,
                                 void *context, struct local_socket **out);
/* Nothing is taken any more after this. NULL is fine. */
void local_socket_close(struct local_socket *self);

/* Returns the name of the account at the other end of `fd`, or else its number, in `room`. */
struct str local_socket_account(int fd, char *room, size_t room_bytes);

#endif
