/* SPDX-License-Identifier: Apache-2.0 */
/* Who may have which file descriptors: a reserve keeps clients from taking those that the node needs itself.
 *
 * The kernel does the counting. It always gives out the lowest free number, and refuses numbers from the limit on. So a
 * socket is moved into the range of numbers that its user may have, and is refused when that range is full:
 *
 *     0                                                              limit
 *     | own  own  own | peers |            clients            | peers | own |
 *
 * Each word at the ends is one share: 1/32 of the limit. Peers may also have the clients' numbers, and the node any. The
 * lower end is still there when the limit of the running process is lowered below the number of its clients. The upper end
 * is used last, so it is free however many descriptors the node has opened for good. Nothing has to be told of a close. */
#ifndef TOKKI_BASE_DESCRIPTORS_H
#define TOKKI_BASE_DESCRIPTORS_H

#include "base/attr.h"

#include <stdint.h>

struct sockaddr_storage;

enum descriptor_user {
    DESCRIPTOR_OWN, /* The stores, the text log, etcd, links that this node opens, and local tools. */
    DESCRIPTOR_PEER, /* Callers at the ports for nodes and tools, who may yet turn out to be strangers. */
    DESCRIPTOR_CLIENT, /* Clients of every protocol and of HTTP, shovels and federation links. */
};

/* All functions may be called on any thread, and follow the limit as it is at that moment. */

uint32_t descriptor_limit(void);

/* Returns the size of one share of the reserve. */
uint32_t descriptor_share(void);

/* Returns how many descriptors `user` must leave to others. */
uint32_t descriptor_reserve(enum descriptor_user user);

/* Takes `fd`, which nothing else refers to yet. Returns a descriptor of the same file that `user` may keep, or -errno. */
MUST_CHECK int descriptor_assign(int fd, enum descriptor_user user);

/* Could `user` have one more descriptor now? */
bool descriptor_is_available(enum descriptor_user user);

/* Could a client of any port be served now? One of HTTPS needs three descriptors. */
bool descriptor_suffices_for_client(void);

/* `user` was refused a descriptor with the error `rc`: log the alarm, in RabbitMQ's words. */
void descriptor_log_alarm(enum descriptor_user user, int rc);

/* Works like accept4, and returns the socket or -errno. When `user` may have no descriptor, the caller stays in the kernel's
 * backlog, the log says why, and the error is one of err_is_shortage. `listener` must not block: ERR_AGAIN
 * means that nobody waits. */
MUST_CHECK int descriptor_accept(int listener, enum descriptor_user user, int flags,
                                 struct sockaddr_storage *peer);

#endif
