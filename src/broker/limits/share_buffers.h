/* SPDX-License-Identifier: Apache-2.0 */
/* What the buffers of a connection take of its vhost's max-bytes. */
#ifndef TOKKI_BROKER_SHARE_BUFFERS_H
#define TOKKI_BROKER_SHARE_BUFFERS_H

#include <stdint.h>

struct vhost;

/* A connection that holds less input than this counts none, so that small messages touch no shared memory. */
#define SHARE_INCOMING_MIN (64U * 1024U)

/* Messages that have arrived in part can fill the limit, and no consumer can free them. If all their connections were
 * blocked, the vhost would never go on. So one of them at a time has the turn: it is read in spite of ALARM_SHARE, until it
 * holds less than when its turn began. Turns therefore never raise the sum, and the limit is exceeded by what one connection
 * may hold. Nobody gets a turn while complete messages fill the limit. Open transactions have a turn of their own, which
 * lasts even then, since their acknowledgements may be what makes room.
 *
 * Owner: the connection; {0} counts nothing. Thread: the connection's shard. Freed by: share_buffers_fini. */
struct share_buffers {
    struct share *share;
    uint64_t incoming_bytes;
    uint64_t outgoing_bytes;
    uint64_t unread_bytes;
    uint64_t
        turn_bytes[2]; /* incoming_bytes when the turn began, by is_transaction; 0: it has none */
};

/* The connection now holds so many bytes of input that no queue or transaction has taken. `vhost` may be NULL. */
void share_buffers_count_incoming(struct share_buffers *buffers, const struct vhost *vhost,
                                  uint64_t bytes);
/* The same for output that its client has not read. */
void share_buffers_count_outgoing(struct share_buffers *buffers, const struct vhost *vhost,
                                  uint64_t bytes);
/* The connection now holds `bytes` that are unsent or wait for credit. They count for share_output.h. */
void share_buffers_count_unread(struct share_buffers *buffers, const struct vhost *vhost,
                                uint64_t bytes);

/* May the connection be read although its vhost has ALARM_SHARE? This takes the turn if it is free. */
bool share_buffers_may_finish(struct share_buffers *buffers, bool is_transaction);
/* Does it hold more than its turn allows? A protocol that can begin many messages at once must close it then. */
bool share_buffers_are_excessive(const struct share_buffers *buffers);

void share_buffers_fini(struct share_buffers *buffers);

#endif
