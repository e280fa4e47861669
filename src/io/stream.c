/* SPDX-License-Identifier: Apache-2.0 */
/* Output queue of copied and referenced runs, sent with one sendmsg per turn. */
#include "io/stream.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/mem.h"
#include "io/shard.h"
#include "io/transport.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

/* A piece ring starts at this; 16 runs are what a closed-loop client ever has queued. */
#define RING_SMALL 16U
/* One sendmsg: 64 chunks of 32 KiB are more than a socket buffer takes at once. */
#define IOV_PER_SEND 64

static_assert(sizeof(struct stream_chunk) == STREAM_CHUNK_BYTES, "chunk size");

void stream_pools_init(struct stream_pools *pools)
{
    pool_init(&pools->chunks, sizeof(struct stream_chunk), 16);
    pool_init(&pools->rings, RING_SMALL * sizeof(struct stream_piece), 32);
}

void stream_pools_fini(struct stream_pools *pools)
{
    pool_fini(&pools->chunks);
    pool_fini(&pools->rings);
}

/* ---- epoll interest ---- */

static void update_watch(struct stream *stream, uint32_t wanted)
{
    if (stream->fd == -1 || wanted == stream->watched)
        return;
    shard_rewatch(stream->shard, stream->fd, &stream->handler, wanted);
    stream->watched = wanted;
}

/* ---- transports ---- */

/* The socket tells of bytes that it has, not of those that the transport has decoded already. */
void stream_read_later(struct stream *stream)
{
    struct transport *transport = stream->transport;

    if (LIKELY(!transport) || stream->fd == -1 || stream->is_paused ||
        list_is_linked(&transport->unread) || !transport->ops->holds_input(transport))
        return;
    list_push_back(&stream->shard->unread_transports, &transport->unread);
}

void stream_set_transport(struct stream *stream, struct transport *transport)
{
    for (struct transport *layer = transport; layer; layer = layer->lower)
        layer->stream = stream;
    list_init(&transport->unread);
    stream->transport = transport;
    stream_read_later(stream); /* of the shard that it comes from */
}

void stream_read_held(struct shard *shard)
{
    struct list unread;
    struct list *link;

    list_take_all(&unread, &shard->unread_transports);
    while ((link = list_pop_front(&unread))) {
        struct stream *stream = CONTAINER_OF(link, struct transport, unread)->stream;
        if (!stream->is_paused)
            stream->events->readable(stream);
    }
}

static struct transport *take_transport(struct stream *stream)
{
    struct transport *transport = stream->transport;

    if (transport)
        list_remove(&transport->unread);
    stream->transport = NULL;
    return transport;
}

/* ---- flow control ---- */

/* Most pauses end before the client sends more, so epoll is told only when input does come (on_ready). */
void stream_pause(struct stream *stream)
{
    stream->is_paused = true;
    update_watch(stream, stream->watched & ~(uint32_t)EPOLLRDHUP);
}

void stream_watch_end(struct stream *stream)
{
    if (!stream->peer_has_left)
        update_watch(stream, stream->watched | EPOLLRDHUP);
}

void stream_resume(struct stream *stream)
{
    stream->is_paused = false;
    update_watch(stream, (stream->watched | EPOLLIN) & ~(uint32_t)(EPOLLRDHUP | EPOLLONESHOT));
    stream_read_later(stream);
}

void stream_outlive_peer(struct stream *stream)
{
    stream->peer_has_left = true;
    update_watch(stream, stream->watched & ~(uint32_t)EPOLLRDHUP);
}

uint64_t stream_unread_bytes(const struct stream *stream)
{
    int bytes = 0;

    return ioctl(stream->fd, FIONREAD, &bytes) == 0 ? (uint64_t)bytes : 0;
}

uint32_t stream_send_pause_ms(const struct stream *stream)
{
    struct tcp_info info;
    socklen_t size = sizeof info;

    return getsockopt(stream->fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0
               ? info.tcpi_last_data_sent
               : 0;
}

/* Epoll reports a reset whatever it is asked for. With EPOLLONESHOT it does so only once more, until stream_resume. */
static void ignore_reset(struct stream *stream)
{
    stream->has_failed = true;
    update_watch(stream, EPOLLONESHOT);
    if (!list_is_linked(&stream->dirty))
        list_push_back(&stream->shard->dirty_streams, &stream->dirty);
}

static void on_ready(struct io_handler *handler, struct shard *shard, uint32_t events)
{
    struct stream *stream = CONTAINER_OF(handler, struct stream, handler);

    (void)shard;
    if (stream->fd == -1)
        return; /* closed earlier in this turn */
    /* Sent when the turn ends: before that, what replies promise may not be committed. */
    if ((events & EPOLLOUT) && !list_is_linked(&stream->dirty))
        list_push_back(&stream->shard->dirty_streams, &stream->dirty);
    if (!(events & (EPOLLIN | EPOLLHUP | EPOLLERR | EPOLLRDHUP)))
        return;
    if (stream->fd == -1)
        return;
    if (UNLIKELY(stream->is_paused))
        update_watch(stream, stream->watched & ~(uint32_t)EPOLLIN);
    if (!stream->is_paused || (events & EPOLLRDHUP))
        stream->events->readable(stream);
    else if (stream->peer_has_left && (events & (EPOLLHUP | EPOLLERR)))
        ignore_reset(stream);
    else if (events & (EPOLLHUP | EPOLLERR))
        stream->events->failed(stream, -ECONNRESET); /* epoll would tell it again and again */
}

int stream_open(struct stream *stream, struct shard *shard, int fd,
                const struct stream_events *events)
{
    int rc;
    memset(stream, 0, sizeof *stream);
    stream->handler.ready = on_ready;
    stream->shard = shard;
    stream->events = events;
    stream->fd = fd;
    stream->watched = EPOLLIN;
    stream->last_sent_ms = shard->now_ms;
    stream->last_received_ms = shard->now_ms;
    list_init(&stream->dirty);
    rc = shard_watch(shard, fd, &stream->handler, EPOLLIN);
    if (rc != 0) {
        close(fd);
        stream->fd = -1;
    }
    return rc;
}

/* ---- the queue of pieces ---- */

static struct stream_piece *piece_at(const struct stream *stream, uint32_t i)
{
    return &stream->pieces[(stream->first + i) & (stream->capacity - 1)];
}

static void free_ring(struct stream *stream)
{
    if (stream->capacity == RING_SMALL)
        pool_give(&stream->shard->stream_pools.rings, stream->pieces);
    else if (stream->capacity > 0)
        mem_free(stream->pieces);
    stream->pieces = NULL;
    stream->capacity = 0;
    stream->first = 0;
}

static COLD void grow_ring(struct stream *stream)
{
    uint32_t capacity = stream->capacity ? stream->capacity * 2 : RING_SMALL;
    struct stream_piece *pieces = capacity == RING_SMALL
                                      ? pool_take(&stream->shard->stream_pools.rings)
                                      : mem_alloc(capacity * sizeof *pieces);
    for (uint32_t i = 0; i < stream->count; i++)
        pieces[i] = *piece_at(stream, i);
    free_ring(stream);
    stream->pieces = pieces;
    stream->capacity = capacity;
}

static struct stream_piece *push_piece(struct stream *stream)
{
    if (stream->count == stream->capacity)
        grow_ring(stream);
    return piece_at(stream, stream->count++);
}

static void drop_chunk(struct stream *stream, struct stream_chunk *chunk)
{
    if (chunk->pieces == 0 && chunk != stream->tail)
        pool_give(&stream->shard->stream_pools.chunks, chunk);
}

static void pop_piece(struct stream *stream)
{
    struct stream_piece *piece = piece_at(stream, 0);
    if (piece->chunk) {
        piece->chunk->pieces--;
        drop_chunk(stream, piece->chunk);
    } else if (piece->block) {
        block_unref(stream->shard, piece->block, 1);
    }
    stream->first++;
    stream->count--;
}

/* Nothing queued: an idle stream owns no buffer. */
static void release_buffers(struct stream *stream)
{
    struct stream_chunk *tail = stream->tail;
    stream->tail = NULL;
    if (tail)
        drop_chunk(stream, tail);
    free_ring(stream);
}

static void drop_output(struct stream *stream);

static void mark_dirty(struct stream *stream)
{
    if (UNLIKELY(stream->fd == -1)) {
        drop_output(stream); /* written after the end: nobody will read it */
        return;
    }
    if (!list_is_linked(&stream->dirty) && !(stream->watched & EPOLLOUT))
        list_push_back(&stream->shard->dirty_streams, &stream->dirty);
}

COLD void stream_new_chunk(struct stream *stream)
{
    struct stream_chunk *old = stream->tail;
    stream->tail = pool_take(&stream->shard->stream_pools.chunks);
    stream->tail->used = 0;
    stream->tail->pieces = 0;
    if (old)
        drop_chunk(stream, old);
}

void stream_add_piece(struct stream *stream, const uint8_t *start, size_t n)
{
    if (UNLIKELY(n == 0))
        return; /* an empty run would never be consumed */
    *push_piece(stream) = (struct stream_piece){.data = start, .len = n, .chunk = stream->tail};
    stream->tail->pieces++;
    mark_dirty(stream);
}

void stream_write(struct stream *stream, const void *data, size_t n)
{
    const uint8_t *from = data;
    while (n > 0) {
        size_t part = MIN(n, (size_t)STREAM_RESERVE_MAX);
        size_t room = stream->tail ? sizeof stream->tail->data - stream->tail->used : 0;

        if (room > 0) /* Each chunk is filled, or long output would take twice its size. */
            part = MIN(part, room);
        memcpy(stream_reserve(stream, part), from, part);
        stream_commit(stream, part);
        from += part;
        n -= part;
    }
}

void stream_write_block(struct stream *stream, struct block *block, const uint8_t *data, size_t n)
{
    if (UNLIKELY(n == 0)) {
        block_unref(stream->shard, block, 1);
        return;
    }
    *push_piece(stream) = (struct stream_piece){.data = data, .len = n, .block = block};
    stream->out_bytes += n;
    mark_dirty(stream);
}

void stream_write_borrowed(struct stream *stream, const void *data, size_t n)
{
    stream_write_block(stream, NULL, data, n);
}

/* Pieces leave in order, so the last one holds the reference for all. */
void stream_unref_when_sent(struct stream *stream, struct block *block)
{
    for (uint32_t i = stream->count; i-- > 0;) {
        struct stream_piece *piece = piece_at(stream, i);
        if (!piece->block && (uintptr_t)piece->data - (uintptr_t)block->data < block->capacity) {
            piece->block = block;
            return;
        }
    }
    block_unref(stream->shard, block, 1);
}

/* Receive blocks are left out, because many connections share them. */
uint64_t stream_pinned_bytes(const struct stream *stream)
{
    const struct block *block = NULL;

    for (uint32_t i = 0; i < stream->count && !block; i++)
        block = piece_at(stream, i)->block;
    for (uint32_t i = 0; block && !block->is_receive && i < stream->count; i++) {
        uintptr_t offset = (uintptr_t)piece_at(stream, i)->data - (uintptr_t)block->data;
        if (offset < block->capacity)
            return stream->out_bytes + offset;
    }
    return stream->out_bytes;
}

/* ---- sending ---- */

/* Returns the number of runs; `*bytes` is filled with their sum. */
static size_t gather(struct stream *stream, struct iovec *iov, size_t *bytes)
{
    uint32_t n = MIN(stream->count, (uint32_t)IOV_PER_SEND);
    *bytes = 0;
    for (uint32_t i = 0; i < n; i++) {
        struct stream_piece *piece = piece_at(stream, i);
        iov[i].iov_base = (void *)(uintptr_t)piece->data;
        iov[i].iov_len = piece->len;
        *bytes += piece->len;
    }
    return n;
}

static void consume(struct stream *stream, size_t sent)
{
    stream->out_bytes -= sent;
    stream->sent_total += sent;
    stream->sends++;
    while (sent > 0) {
        struct stream_piece *piece = piece_at(stream, 0);
        if (sent < piece->len) {
            piece->data += sent;
            piece->len -= sent;
            return;
        }
        sent -= piece->len;
        pop_piece(stream);
    }
}

/* Returns the bytes sent, 0 when the kernel takes no more, or -errno. */
static inline ssize_t send_plain(int fd, struct iovec *iov, size_t count)
{
    struct msghdr message = {.msg_iov = iov, .msg_iovlen = count};
    ssize_t n;

    /* A reply of one piece is the most frequent: without the message header to copy and check, the closed loop of
     * the bench takes a tenth less of the broker's time. */
    do {
        n = message.msg_iovlen == 1
                ? send(fd, iov[0].iov_base, iov[0].iov_len, MSG_NOSIGNAL | MSG_DONTWAIT)
                : sendmsg(fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
    } while (n == -1 && errno == EINTR);
    if (n == -1)
        return errno == EAGAIN || errno == EWOULDBLOCK ? 0 : -errno;
    return n;
}

/* The same for the first runs of the output, which have `*asked` bytes. */
static ssize_t send_once(struct stream *stream, size_t *asked)
{
    struct iovec iov[IOV_PER_SEND];
    size_t count = gather(stream, iov, asked);

    if (UNLIKELY(stream->transport != NULL))
        return stream->transport->ops->send(stream->transport, stream->fd, iov, count);
    return send_plain(stream->fd, iov, count);
}

static void drop_output(struct stream *stream)
{
    while (stream->count > 0)
        pop_piece(stream);
    stream->out_bytes = 0;
    release_buffers(stream);
}

bool stream_holds_output(const struct stream *stream)
{
    const struct transport *transport = stream->transport;
    return stream->count > 0 || (UNLIKELY(transport != NULL) && !stream->has_failed &&
                                 transport->ops->holds_output(transport));
}

/* The protocol learns that its output is gone, so that it does not wait for room. */
static COLD void discard_output(struct stream *stream)
{
    drop_output(stream);
    update_watch(stream, stream->watched & ~(uint32_t)EPOLLOUT);
    stream->events->sent(stream);
}

void stream_send(struct stream *stream)
{
    ssize_t n = 1;
    uint64_t before = stream->out_bytes;

    if (stream->fd == -1)
        return;
    if (UNLIKELY(stream->has_failed)) {
        if (stream->peer_has_left)
            discard_output(stream);
        return;
    }
    while (stream_holds_output(stream) && n > 0) {
        size_t asked;
        n = send_once(stream, &asked);
        if (n > 0)
            consume(stream, (size_t)n);
        if (n > 0 && (size_t)n < asked)
            n = 0; /* a short write: the buffer is full, asking again would only cost a call */
    }
    if (n < 0) {
        stream->has_failed = true;
        drop_output(stream);
        if (!stream->peer_has_left)
            stream->events->failed(stream, (int)n);
        if (stream->peer_has_left && stream->fd != -1)
            discard_output(stream);
        return;
    }
    if (stream->count == 0)
        release_buffers(stream);
    update_watch(stream, stream_holds_output(stream) ? stream->watched | EPOLLOUT
                                                     : stream->watched & ~(uint32_t)EPOLLOUT);
    if (stream->out_bytes != before) {
        stream->last_sent_ms = stream->shard->now_ms;
        stream->events->sent(stream);
    }
}

/* As stream_receive, without counting. */
static long receive_plain(int fd, void *buffer, size_t capacity)
{
    ssize_t n;
    do {
        n = recv(fd, buffer, capacity, MSG_DONTWAIT);
    } while (n == -1 && errno == EINTR);
    if (n > 0)
        return n;
    if (n == 0)
        return ERR_EOF;
    return errno == EAGAIN || errno == EWOULDBLOCK ? ERR_AGAIN : -errno;
}

long transport_receive_below(struct transport *transport, int fd, void *buffer, size_t capacity)
{
    struct transport *lower = transport->lower;

    return lower ? lower->ops->receive(lower, fd, buffer, capacity)
                 : receive_plain(fd, buffer, capacity);
}

ssize_t transport_send_below(struct transport *transport, int fd, void *data, size_t len)
{
    struct iovec run = {data, len};

    if (transport->lower)
        return transport->lower->ops->send(transport->lower, fd, &run, len > 0);
    return len > 0 ? send_plain(fd, &run, 1) : 0;
}

void stream_send_later(struct stream *stream)
{
    if (stream_holds_output(stream) && !list_is_linked(&stream->dirty))
        list_push_back(&stream->shard->dirty_streams, &stream->dirty);
}

static long receive_decoded(struct stream *stream, void *buffer, size_t capacity)
{
    long n = stream->transport->ops->receive(stream->transport, stream->fd, buffer, capacity);

    stream_read_later(stream);
    /* Reading may have made an answer, as a handshake does. */
    stream_send_later(stream);
    return n;
}

long stream_receive(struct stream *stream, void *buffer, size_t capacity)
{
    long n = LIKELY(!stream->transport) ? receive_plain(stream->fd, buffer, capacity)
                                        : receive_decoded(stream, buffer, capacity);
    if (n > 0) {
        stream->last_received_ms = stream->shard->now_ms;
        stream->received_total += (uint64_t)n;
        stream->receives++;
        stream->shard->turn_input += (uint64_t)n;
    }
    return n;
}

void stream_shutdown(struct stream *stream)
{
    if (stream->fd == -1)
        return;
    if (stream->transport)
        stream->transport->ops->shutdown(stream->transport, stream->fd);
    /* ENOTCONN: the peer was faster; the next receive says so. */
    if (shutdown(stream->fd, SHUT_WR) == -1)
        BUG_ON(errno == EBADF, "shutdown of fd %d", stream->fd);
}

int stream_detach(struct stream *stream, struct transport **transport)
{
    int fd = stream->fd;
    BUG_ON(stream_holds_output(stream), "stream moves with %u queued runs", stream->count);
    shard_unwatch(stream->shard, fd);
    list_remove(&stream->dirty);
    release_buffers(stream);
    *transport = take_transport(stream);
    stream->fd = -1;
    return fd;
}

int stream_attach(struct stream *stream, struct shard *shard, int fd, struct transport *transport)
{
    const struct stream old = *stream;
    int rc = stream_open(stream, shard, fd, old.events);

    if (transport && rc == 0)
        stream_set_transport(stream, transport);
    else if (transport)
        transport->ops->free(transport);
    stream->received_total = old.received_total;
    stream->sent_total = old.sent_total;
    stream->receives = old.receives;
    stream->sends = old.sends;
    stream->proxied = old.proxied;
    return rc;
}

void stream_close(struct stream *stream)
{
    struct transport *transport;

    if (stream->fd == -1)
        return;
    drop_output(stream);
    list_remove(&stream->dirty);
    shard_unwatch(stream->shard, stream->fd);
    transport = take_transport(stream);
    if (transport)
        transport->ops->free(transport);
    close(stream->fd);
    stream->fd = -1;
}
