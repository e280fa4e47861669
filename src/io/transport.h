/* SPDX-License-Identifier: Apache-2.0 */
/* Transport: what changes a stream's bytes on their way to and from its socket (TLS, WebSocket). */
#ifndef TOKKI_IO_TRANSPORT_H
#define TOKKI_IO_TRANSPORT_H

#include "base/list.h"

#include <stddef.h>
#include <sys/types.h>
#include <sys/uio.h>

struct stream;
struct transport;

/* All set; called on the stream's shard. None may block. */
struct transport_ops {
    /* As stream_receive, for decoded bytes. */
    long (*receive)(struct transport *transport, int fd, void *buffer, size_t capacity);
    /* Take bytes of these runs. How many, 0 when none can be taken now, or -errno. What was taken and the
     * socket did not is kept here. */
    ssize_t (*send)(struct transport *transport, int fd, const struct iovec *runs, size_t count);
    /* Are there decoded bytes? No event of the socket will tell of them. */
    bool (*holds_input)(const struct transport *transport);
    /* Are there encoded bytes that the socket has not taken? */
    bool (*holds_output)(const struct transport *transport);
    /* Why receive or send has failed, for the log; NULL: nothing more is known than the error. */
    const char *(*why)(const struct transport *transport);
    /* Nothing more will be sent: say goodbye as the encoding wants it. The socket's end follows. */
    void (*shutdown)(struct transport *transport, int fd);
    void (*free)(struct transport *transport);
};

/* First member of every transport. A plain stream has none. It holds nothing of its shard, so that it can
 * move to another with its stream.
 *
 * Owner: the stream. Thread: its shard's. Freed by: stream_close. */
struct transport {
    const struct transport_ops *ops;
    struct stream *stream;
    struct transport *lower; /* between this one and the socket, owned by this one; or NULL */
    struct list unread;      /* on shard->unread_transports while it holds input that may be read */
};

/* The transport of this kind among `top` (may be NULL) and those below it; NULL: none. */
static inline struct transport *transport_find(struct transport *top,
                                               const struct transport_ops *ops)
{
    while (top && top->ops != ops)
        top = top->lower;
    return top;
}

/* `receive` and `send` of the lower transport, or of the socket when there is none. */
long transport_receive_below(struct transport *transport, int fd, void *buffer, size_t capacity);
ssize_t transport_send_below(struct transport *transport, int fd, void *data, size_t len);

#endif
