/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL reads the socket itself. What it writes is gathered, so that many small messages become few records and one
 * call. */
#include "io/tls.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "io/shard.h"
#include "io/tls_internal.h"

#include <errno.h>
#include <openssl/err.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

/* Plain bytes in a record, and in one send: what a socket takes at once. */
#define RECORD_BYTES 16384U
#define SEND_BYTES (256U * 1024U)
/* A record is at most so much longer. */
#define RECORD_EXTRA 256U
/* Handshakes cost a signature each: a crowd of clients must not hold the others of a shard. */
#define HANDSHAKES_NS 1000000U

/* Before a client is known he may send so much, and after that so many records in a row without a byte for us: each costs
 * more than it cost him. */
#define GREETING_BYTES (64U * 1024U)
#define EMPTY_RECORDS 32U
/* A read of the socket fetches so much, which may be several records. */
#define READ_BYTES (64U * 1024U)

/* A connection that waits for revocation lists asks for them so often. */
#define LISTS_LOOK_MS 20U
#define IO_NAME "tokkimq"

/* ---- OpenSSL's side of the socket ---- */

static int io_read(BIO *bio, char *buffer, size_t capacity, size_t *taken)
{
    struct tls_transport *self = BIO_get_data(bio);
    ssize_t n;

    do {
        n = recv(self->fd, buffer, capacity, MSG_DONTWAIT);
    } while (n == -1 && errno == EINTR);
    BIO_clear_retry_flags(bio);
    self->is_dry = n == -1 && (errno == EAGAIN || errno == EWOULDBLOCK);
    if (self->is_dry)
        BIO_set_retry_read(bio);
    *taken = n > 0 ? (size_t)n : 0;
    self->was_short = *taken < capacity;
    self->greeting_bytes += *taken;
    return n > 0;
}

static void make_room(struct tls_output *out, size_t wanted)
{
    size_t len = out->end - out->start;
    size_t capacity = MAX(2 * len + wanted, (size_t)1024);
    uint8_t *data;

    if (out->capacity - out->end >= wanted)
        return;
    data = mem_alloc(capacity);
    if (len > 0)
        memcpy(data, out->data + out->start, len);
    if (!out->is_lent)
        mem_free(out->data);
    *out = (struct tls_output){.data = data, .end = len, .capacity = capacity};
}

static int io_write(BIO *bio, const char *data, size_t len, size_t *taken)
{
    struct tls_transport *self = BIO_get_data(bio);

    make_room(&self->out, len);
    memcpy(self->out.data + self->out.end, data, len);
    self->out.end += len;
    *taken = len;
    return 1;
}

static long io_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

BIO_METHOD *tls_io_new(void)
{
    BIO_METHOD *io = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, IO_NAME);

    BUG_ON(!io, "OpenSSL makes no BIO method");
    BIO_meth_set_read_ex(io, io_read);
    BIO_meth_set_write_ex(io, io_write);
    BIO_meth_set_ctrl(io, io_control);
    return io;
}

struct tls_transport *tls_transport_of_connection(const SSL *ssl)
{
    BIO *bio = SSL_get_rbio(ssl);
    return strcmp(BIO_method_name(bio), IO_NAME) == 0 ? BIO_get_data(bio) : NULL;
}

/* ---- to the socket ---- */

static bool carries_data(const struct tls_transport *self)
{
    return SSL_is_init_finished(self->ssl) && self->awaits_lists_since_ms == 0;
}

static bool has_output(const struct tls_transport *self)
{
    return self->out.end > self->out.start;
}

static void drop_output(struct tls_output *out)
{
    if (!out->is_lent)
        mem_free(out->data);
    *out = (struct tls_output){0};
}

/* Errors: -errno. What is left waits for the socket. */
static int flush(struct tls_transport *self, int fd)
{
    struct tls_output *out = &self->out;

    while (has_output(self)) {
        ssize_t n =
            send(fd, out->data + out->start, out->end - out->start, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (n == -1 && errno == EINTR)
            continue;
        if (n == -1)
            return errno == EAGAIN || errno == EWOULDBLOCK ? 0 : -errno;
        out->start += (size_t)n;
    }
    drop_output(out);
    return 0;
}

/* Keep what the socket did not take before the shard's buffer serves others. */
static void return_buffer(struct tls_transport *self)
{
    struct tls_output *out = &self->out;
    size_t len = out->end - out->start;
    uint8_t *own;

    if (!out->is_lent)
        return;
    own = len > 0 ? mem_alloc(len) : NULL;
    if (own)
        memcpy(own, out->data + out->start, len);
    *out = (struct tls_output){.data = own, .end = len, .capacity = len};
}

/* False: the connection has ended on the other side, or its encoding is broken. */
static bool encode(struct tls_transport *self, const uint8_t *data, size_t len)
{
    size_t taken;

    return SSL_write_ex(self->ssl, data, len, &taken) == 1;
}

/* Small runs share a record, large ones are encoded where they lie. Returns how much was taken, or -EPIPE. */
static ssize_t encode_runs(struct tls_transport *self, const struct iovec *runs, size_t count)
{
    uint8_t record[RECORD_BYTES];
    size_t used = 0;
    size_t total = 0;

    for (size_t i = 0; i < count && total < SEND_BYTES; i++) {
        const uint8_t *data = runs[i].iov_base;
        size_t left = MIN(runs[i].iov_len, SEND_BYTES - total);
        total += left;
        while (left > 0) {
            size_t part = MIN(left, RECORD_BYTES - used);
            if (part < RECORD_BYTES) {
                memcpy(record + used, data, part);
                used += part;
            } else if (!encode(self, data, part)) {
                return -EPIPE;
            }
            if (used == RECORD_BYTES && !encode(self, record, used))
                return -EPIPE;
            used %= RECORD_BYTES;
            data += part;
            left -= part;
        }
    }
    return used == 0 || encode(self, record, used) ? (ssize_t)total : -EPIPE;
}

static struct tls_output lend_buffer(struct shard *shard)
{
    size_t capacity = SEND_BYTES + (SEND_BYTES / RECORD_BYTES + 1) * RECORD_EXTRA;

    if (!shard->encoded)
        shard->encoded = mem_alloc(capacity);
    return (struct tls_output){.data = shard->encoded, .capacity = capacity, .is_lent = true};
}

static ssize_t tls_send(struct transport *transport, int fd, const struct iovec *runs, size_t count)
{
    struct tls_transport *self = CONTAINER_OF(transport, struct tls_transport, transport);
    ssize_t taken;
    int rc = flush(self, fd);

    if (rc != 0 || has_output(self) || count == 0 || !carries_data(self))
        return rc;
    self->out = lend_buffer(transport->stream->shard);
    ERR_clear_error();
    taken = encode_runs(self, runs, count);
    rc = flush(self, fd);
    return_buffer(self);
    return rc != 0 ? rc : taken;
}

/* ---- from the socket ---- */

/* Why a read or handshake got no further. */
static long explain(struct tls_transport *self, int rc)
{
    switch (SSL_get_error(self->ssl, rc)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
        return ERR_AGAIN;
    case SSL_ERROR_ZERO_RETURN:
        return ERR_EOF;
    case SSL_ERROR_SYSCALL:
        return ERR_EOF; /* the client has closed its socket without a word, as many do */
    default:
        break;
    }
    self->is_protocol_refused = ERR_GET_REASON(ERR_peek_last_error()) ==
                                SSL_AD_REASON_OFFSET + SSL_AD_NO_APPLICATION_PROTOCOL;
    tls_tell_failure(self->ssl, self->failure);
    return -EPROTO;
}

static long fail(struct tls_transport *self, const char *why)
{
    (void)snprintf(self->failure, sizeof self->failure, "TLS failed: %s", why);
    return -EPROTO;
}

static long shake_hands(struct tls_transport *self)
{
    struct shard *shard = self->transport.stream->shard;
    uint64_t begin_ns;
    int rc;

    /* The socket tells again of what it has, but nothing would remind a client of its hello. */
    if (shard->handshakes_ns > HANDSHAKES_NS && !(self->is_client && SSL_in_before(self->ssl)))
        return ERR_AGAIN;
    begin_ns = clock_mono_ns();
    rc = self->is_client ? SSL_connect(self->ssl) : SSL_accept(self->ssl);
    shard->handshakes_ns += clock_mono_ns() - begin_ns;
    if (rc == 1) {
        SSL_set_default_read_buffer_len(self->ssl, READ_BYTES);
        return 0;
    }
    return self->greeting_bytes > GREETING_BYTES ? fail(self, "the TLS hello is too long")
                                                 : explain(self, rc);
}

static void look_again(struct timer *timer)
{
    struct tls_transport *self = CONTAINER_OF(timer, struct tls_transport, next_look);

    self->may_hold_input = true;
    stream_resume(self->transport.stream);
}

/* The stream is paused meanwhile, or its unread input would keep the shard busy. */
static COLD long await_lists(struct tls_transport *self)
{
    struct shard *shard = self->transport.stream->shard;
    int result = tls_check_downloads(self->ssl, SSL_get0_verified_chain(self->ssl),
                                     self->awaits_lists_since_ms);

    timer_stop(&shard->timers, &self->next_look);
    if (result == ERR_AGAIN) {
        stream_pause(self->transport.stream);
        timer_start(&shard->timers, &self->next_look, shard->now_ms + LISTS_LOOK_MS);
        return ERR_AGAIN;
    }
    if (result != X509_V_OK) {
        SSL_set_verify_result(self->ssl, result);
        tls_tell_failure(self->ssl, self->failure);
        return -EPROTO;
    }
    self->awaits_lists_since_ms = 0;
    return 0;
}

/* OpenSSL returns after each record that has nothing for us. */
static long read_some(struct tls_transport *self, uint8_t *buffer, size_t capacity, size_t *taken)
{
    uint32_t empty = 0;
    long rc;
    int got;

    while ((got = SSL_read_ex(self->ssl, buffer, capacity, taken)) != 1) {
        rc = explain(self, got);
        if (rc != ERR_AGAIN || self->is_dry)
            return rc;
        if (++empty > EMPTY_RECORDS)
            return fail(self, "the peer sends nothing but TLS key updates");
    }
    return 0;
}

static long tls_receive(struct transport *transport, int fd, void *buffer, size_t capacity)
{
    struct tls_transport *self = CONTAINER_OF(transport, struct tls_transport, transport);
    size_t total = 0;
    long rc = 0;

    self->fd = fd;
    self->may_hold_input = false;
    ERR_clear_error();
    if (!SSL_is_init_finished(self->ssl))
        rc = shake_hands(self);
    if (UNLIKELY(self->awaits_lists_since_ms != 0) && rc == 0)
        rc = await_lists(self);
    while (rc == 0 && total < capacity) {
        size_t n = 0;
        self->is_dry = false;
        rc = read_some(self, (uint8_t *)buffer + total, capacity - total, &n);
        total += n;
        /* Another read would only find the socket empty, and its next event tells of what comes later. */
        if (rc == 0 && self->was_short && !SSL_has_pending(self->ssl))
            rc = ERR_AGAIN;
    }
    if (total == 0)
        return rc;
    /* What follows is told by the next read. */
    self->may_hold_input = rc != ERR_AGAIN;
    return (long)total;
}

static bool tls_holds_input(const struct transport *transport)
{
    return CONTAINER_OF(transport, const struct tls_transport, transport)->may_hold_input;
}

static bool tls_holds_output(const struct transport *transport)
{
    return has_output(CONTAINER_OF(transport, const struct tls_transport, transport));
}

/* ---- begin and end ---- */

static void tls_shutdown(struct transport *transport, int fd)
{
    struct tls_transport *self = CONTAINER_OF(transport, struct tls_transport, transport);

    self->fd = fd;
    ERR_clear_error();
    if (SSL_is_init_finished(self->ssl))
        (void)SSL_shutdown(self->ssl);
    ERR_clear_error();
    (void)flush(self,
                fd); /* the socket's end follows; a client that reads too slowly gets only that */
}

static void tls_free(struct transport *transport)
{
    struct tls_transport *self = CONTAINER_OF(transport, struct tls_transport, transport);

    if (self->awaits_lists_since_ms != 0)
        timer_stop(&transport->stream->shard->timers, &self->next_look);
    SSL_free(self->ssl);
    drop_output(&self->out);
    mem_free(self);
}

static const char *tls_why(const struct transport *transport)
{
    const struct tls_transport *self =
        CONTAINER_OF(transport, const struct tls_transport, transport);

    return self->failure[0] ? self->failure : NULL;
}

static const struct transport_ops tls_ops = {
    .receive = tls_receive,
    .send = tls_send,
    .holds_input = tls_holds_input,
    .holds_output = tls_holds_output,
    .why = tls_why,
    .shutdown = tls_shutdown,
    .free = tls_free,
};

static struct transport *transport_new(struct tls_context *context, SSL *ssl, bool is_client)
{
    struct tls_transport *self = mem_alloc_zero(sizeof *self);
    BIO *bio = BIO_new(tls_context_io(context));

    BUG_ON(!bio, "OpenSSL makes no BIO");
    self->transport.ops = &tls_ops;
    self->ssl = ssl;
    self->is_client = is_client;
    timer_init(&self->next_look, look_again);
    BIO_set_data(bio, self);
    BIO_set_init(bio, 1);
    SSL_set_bio(self->ssl, bio, bio);
    return &self->transport;
}

struct transport *tls_transport_new(struct tls_context *context)
{
    return transport_new(context, tls_connection_new(context), false);
}

struct transport *tls_transport_to_peer(struct tls_context *context, bool is_client)
{
    SSL *ssl = tls_connection_new(context);
    return ssl ? transport_new(context, ssl, is_client) : NULL;
}

struct transport *tls_transport_to_server(struct tls_context *context)
{
    return transport_new(context, tls_connection_new(context), true);
}

bool tls_is_ready(const struct stream *stream)
{
    const struct tls_transport *self = tls_transport_of(stream);
    return !self || carries_data(self);
}

bool tls_is_protocol_refused(const struct stream *stream)
{
    const struct tls_transport *self = tls_transport_of(stream);
    return self && self->is_protocol_refused;
}

const struct tls_transport *tls_transport_of(const struct stream *stream)
{
    const struct transport *transport = transport_find(stream->transport, &tls_ops);

    return transport ? CONTAINER_OF(transport, const struct tls_transport, transport) : NULL;
}
