/* SPDX-License-Identifier: Apache-2.0 */
/* Two sockets: what comes at one goes out at the other, as it is. */
#ifndef TOKKI_CLUSTER_PASSAGE_H
#define TOKKI_CLUSTER_PASSAGE_H

#include "base/attr.h"

/* Owner: the door. Thread: the one that waits for its epoll. Freed by: passage_free. */
struct passage;

/* Takes both sockets, which do not block. Their events come at `epoll` with `owner`. */
struct passage *passage_new(int epoll, int client, int server, void *owner);
/* Pass on what is there, up to 64 KiB in each direction. False: both have ended, or one has failed. */
MUST_CHECK bool passage_carry(struct passage *passage);
/* Has the server answered more than the client's first words? In TLS that means that it has let him in. */
bool passage_is_settled(const struct passage *passage);
/* Closes both sockets. NULL is fine. */
void passage_free(struct passage *passage);

#endif
