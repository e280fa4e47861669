/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP library has a TLS of its own, which knows other names for ciphers and cannot check revocation lists. So all
 * ports have OpenSSL's, and the same options. */
#include "admin/http/tls_door.h"

#include "base/clock.h"
#include "base/descriptors.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "io/accept_thread.h"
#include "io/listener.h"
#include "io/tls.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Connections at a time, as many as the HTTP library takes; one address may have half of them. When all are taken, who
 * has not finished his handshake makes way for the next, the oldest first: else strangers who say nothing kept all others out. */
#define CONNECTIONS_MAX 1000U
#define HANDSHAKE_MS 10000U
/* A connection on which nothing moves ends: the HTTP library has given it up long before. */
#define IDLE_MS 120000
/* For answers that are on their way when the door closes. */
#define FLUSH_S 2
/* On its way in one direction. */
#define BUFFER_BYTES 16384U

struct tls_door {
    struct tls_context *tls;
    tls_door_take *take;
    void *context;
    struct accept_thread *acceptor; /* NULL: somebody else accepts */
    enum descriptor_user user;      /* of those who have passed the handshake */
    uint16_t port;
    int idle_ms;      /* as poll takes it */
    char refusal[50]; /* for the log, which counts equal lines: those of each port for themselves */
    pthread_mutex_t mutex;
    pthread_cond_t ended;
    struct visitor *visitors; /* under the mutex; the newest first */
    uint32_t count;           /* likewise */
};

/* Bytes that one side has sent and the other has not taken. */
struct way {
    size_t start;
    size_t end;
    uint8_t data[BUFFER_BYTES];
};

/* A connection. Owner: its thread. */
struct visitor {
    struct tls_door *door;
    struct visitor *next;
    struct visitor **link; /* what points to it */
    int client;
    int server; /* -1: none; set and closed under the door's mutex */
    SSL *ssl;
    struct sockaddr_storage peer;
    char host[INET6_ADDRSTRLEN];
    bool is_settled;   /* under the door's mutex: the handshake is over, the place is kept */
    bool is_sent_away; /* likewise: the place is for somebody else */
    struct way in;     /* decoded */
    struct way out;    /* to be encoded */
    bool has_client_ended;
};

/* ---- one connection ---- */

/* Returns what OpenSSL waits for: POLLIN, POLLOUT, or 0: it failed. */
static short wish_of(const struct visitor *self, int rc)
{
    switch (SSL_get_error(self->ssl, rc)) {
    case SSL_ERROR_WANT_READ:
        return POLLIN;
    case SSL_ERROR_WANT_WRITE:
        return POLLOUT;
    default:
        return 0;
    }
}

static bool shake_hands(struct visitor *self)
{
    struct pollfd client = {.fd = self->client};
    uint64_t until_ms = clock_mono_ms() + HANDSHAKE_MS;
    int rc;

    while ((rc = SSL_accept(self->ssl)) != 1) {
        uint64_t now_ms = clock_mono_ms();
        client.events = wish_of(self, rc);
        if (client.events == 0 || now_ms >= until_ms ||
            poll(&client, 1, (int)(until_ms - now_ms)) <= 0)
            break;
    }
    return rc == 1;
}

/* False: the visitor has no place. */
static bool settle(struct visitor *self)
{
    bool has_shaken_hands = shake_hands(self);
    char peer[ADDRESS_TEXT_MAX];
    char why[TLS_ERROR_MAX] = "too many pending TLS handshakes; this one was dropped";
    bool is_sent_away;

    pthread_mutex_lock(&self->door->mutex);
    is_sent_away = self->is_sent_away;
    self->is_settled = has_shaken_hands && !is_sent_away;
    pthread_mutex_unlock(&self->door->mutex);
    if (has_shaken_hands && !is_sent_away)
        return true;
    /* Who leaves without a byte has only checked the port, as probes and load balancers do. */
    if (!is_sent_away && BIO_number_read(SSL_get_rbio(self->ssl)) == 0)
        return false;
    address_format(&self->peer, peer);
    if (!is_sent_away)
        tls_tell_failure(self->ssl, why);
    log_warn_rarely(self->door->refusal, "peer=%s reason='%s'", peer, why);
    return false;
}

/* False: the connection is over. */
static bool read_client(struct visitor *self)
{
    size_t n = 0;
    int rc;

    if (self->in.end > self->in.start || self->has_client_ended)
        return true;
    rc = SSL_read_ex(self->ssl, self->in.data, sizeof self->in.data, &n);
    if (rc != 1 && wish_of(self, rc) != 0)
        return true;
    self->in.start = 0;
    self->in.end = n;
    if (rc == 1)
        return true;
    self->has_client_ended = true; /* its last request may still be answered */
    return shutdown(self->server, SHUT_WR) == 0;
}

static bool write_client(struct visitor *self)
{
    struct way *out = &self->out;
    size_t n = 0;
    int rc;

    if (out->start == out->end)
        return true;
    rc = SSL_write_ex(self->ssl, out->data + out->start, out->end - out->start, &n);
    out->start += n;
    return rc == 1 || wish_of(self, rc) != 0;
}

static bool read_server(struct visitor *self)
{
    ssize_t n;

    if (self->out.end > self->out.start)
        return true;
    n = recv(self->server, self->out.data, sizeof self->out.data, MSG_DONTWAIT);
    if (n <= 0)
        return n < 0 && (errno == EAGAIN || errno == EINTR);
    self->out.start = 0;
    self->out.end = (size_t)n;
    return true;
}

static bool write_server(struct visitor *self)
{
    struct way *in = &self->in;
    ssize_t n;

    if (in->start == in->end)
        return true;
    n = send(self->server, in->data + in->start, in->end - in->start, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (n < 0)
        return errno == EAGAIN || errno == EINTR;
    in->start += (size_t)n;
    return true;
}

static void carry(struct visitor *self)
{
    bool goes_on = true;

    while (goes_on) {
        bool is_in_full = self->in.end > self->in.start;
        bool is_out_full = self->out.end > self->out.start;
        struct pollfd ends[] = {
            {.fd = self->client,
             .events = (short)((is_in_full || self->has_client_ended ? 0 : POLLIN) |
                               (is_out_full ? POLLOUT : 0))},
            {.fd = self->server,
             .events = (short)((is_out_full ? 0 : POLLIN) | (is_in_full ? POLLOUT : 0))},
        };
        bool holds_input = !is_in_full && SSL_pending(self->ssl) > 0;
        int ready;
        for (size_t i = 0; i < ARRAY_LEN(ends); i++)
            if (ends[i].events == 0)
                ends[i].fd = -1; /* or its end would be told again and again */
        ready = poll(ends, 2, holds_input ? 0 : self->door->idle_ms);
        if ((ready == 0 && !holds_input) || (ready < 0 && errno != EINTR))
            return;
        goes_on =
            read_client(self) && write_server(self) && read_server(self) && write_client(self);
    }
}

static bool open_pair(const struct tls_door *door, int ends[2])
{
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        descriptor_log_alarm(door->user, -errno);
        return false;
    }
    for (int i = 0; i < 2; i++)
        ends[i] = descriptor_assign(ends[i], door->user);
    if (ends[0] >= 0 && ends[1] >= 0)
        return true;
    for (int i = 0; i < 2; i++)
        if (ends[i] >= 0)
            close(ends[i]);
    descriptor_log_alarm(door->user, MIN(ends[0], ends[1]));
    log_warn_rarely(door->refusal, "reason='%s'", "too many open files");
    return false;
}

static void serve(struct visitor *self)
{
    int ends[2];

    if (!settle(self) || !open_pair(self->door, ends))
        return;
    pthread_mutex_lock(&self->door->mutex);
    self->server = ends[0];
    pthread_mutex_unlock(&self->door->mutex);
    self->door->take(self->door->context, ends[1], &self->peer);
    /* A client that shuts down its sending side without close_notify still gets its answer. */
    SSL_set_options(self->ssl, SSL_OP_IGNORE_UNEXPECTED_EOF);
    carry(self);
    (void)SSL_shutdown(self->ssl);
}

static void end_visitor(struct visitor *self)
{
    struct tls_door *door = self->door;

    SSL_free(self->ssl);
    ERR_clear_error();
    pthread_mutex_lock(&door->mutex);
    close(self->client); /* under the mutex: tls_door_close may want to end it */
    if (self->server >= 0)
        close(self->server);
    *self->link = self->next;
    if (self->next)
        self->next->link = self->link;
    door->count--;
    pthread_cond_signal(&door->ended);
    pthread_mutex_unlock(&door->mutex);
    mem_free(self);
}

static void *run_visitor(void *arg)
{
    serve(arg);
    end_visitor(arg);
    return NULL;
}

/* ---- the door ---- */

static void let_in(struct tls_door *self, int fd, const struct sockaddr_storage *peer)
{
    SSL *ssl = tls_connection_new(self->tls);
    struct visitor *visitor;

    if (!ssl) {
        close(fd);
        return;
    }
    visitor = mem_alloc_zero(sizeof *visitor);
    *visitor =
        (struct visitor){.door = self, .client = fd, .server = -1, .peer = *peer, .ssl = ssl};
    (void)address_host(peer, visitor->host);
    (void)fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK);
    SSL_set_fd(visitor->ssl, fd);
    SSL_set_read_ahead(visitor->ssl, 0); /* then SSL_pending tells of all that was read */
    SSL_set_mode(visitor->ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    pthread_mutex_lock(&self->mutex);
    visitor->next = self->visitors;
    visitor->link = &self->visitors;
    if (visitor->next)
        visitor->next->link = &visitor->next;
    self->visitors = visitor;
    self->count++;
    pthread_mutex_unlock(&self->mutex);
    if (thread_start_detached("https-relay", run_visitor, visitor) != 0)
        end_visitor(visitor);
}

/* Is there no place for one more of `host`? Then `oldest` is who can make way; NULL: nobody. */
static bool is_full(const struct tls_door *self, const char *host, struct visitor **oldest)
{
    struct visitor *oldest_same = NULL;
    uint32_t same = 0;

    *oldest = NULL;
    for (struct visitor *visitor = self->visitors; visitor; visitor = visitor->next) {
        bool is_same = strcmp(host, visitor->host) == 0;
        same += is_same;
        if (!visitor->is_settled)
            *oldest = visitor;
        if (!visitor->is_settled && is_same)
            oldest_same = visitor;
    }
    if (same < CONNECTIONS_MAX / 2)
        return self->count >= CONNECTIONS_MAX;
    *oldest = oldest_same;
    return true;
}

/* False: all places are taken by visitors that may stay. */
static bool make_room(struct tls_door *self, const struct sockaddr_storage *peer)
{
    char host[INET6_ADDRSTRLEN];
    struct visitor *oldest;
    bool full;

    (void)address_host(peer, host);
    pthread_mutex_lock(&self->mutex);
    while ((full = is_full(self, host, &oldest)) && oldest) {
        oldest->is_sent_away = true;
        shutdown(oldest->client, SHUT_RDWR); /* wakes its thread, which ends at once */
        pthread_cond_wait(&self->ended, &self->mutex);
    }
    pthread_mutex_unlock(&self->mutex);
    return !full;
}

void tls_door_admit(struct tls_door *self, int fd, const struct sockaddr_storage *peer)
{
    if (make_room(self, peer))
        let_in(self, fd, peer);
    else
        close(fd);
}

static void on_accepted(void *door, int fd, const struct sockaddr_storage *peer)
{
    tls_door_admit(door, fd, peer);
}

struct tls_door *tls_door_new(uint16_t port, struct tls_context *tls, tls_door_take *take,
                              void *context)
{
    struct tls_door *self = mem_alloc_zero(sizeof *self);

    *self = (struct tls_door){.tls = tls,
                              .take = take,
                              .context = context,
                              .user = DESCRIPTOR_OWN,
                              .port = port,
                              .idle_ms = IDLE_MS};
    pthread_mutex_init(&self->mutex, NULL);
    pthread_cond_init(&self->ended, NULL);
    snprintf(self->refusal, sizeof self->refusal, "a client of port %u was refused", port);
    return self;
}

int tls_door_open(const char *address, uint16_t port, const struct socket_place *place,
                  struct tls_context *tls, uint64_t idle_ms, tls_door_take *take, void *context,
                  struct tls_door **out)
{
    struct tls_door *self;
    int listener;
    int rc = listener_open_socket(address, port, place, &listener, &port);

    *out = NULL;
    if (rc != 0) {
        tls_context_free(tls);
        return rc;
    }
    self = tls_door_new(port, tls, take, context);
    self->user = DESCRIPTOR_CLIENT;
    self->idle_ms = idle_ms > INT_MAX / 2 ? -1 : MAX(IDLE_MS, 2 * (int)idle_ms);
    rc = accept_thread_start(listener, "https-accept", on_accepted, self, &self->acceptor);
    if (rc == 0) {
        *out = self;
        return 0;
    }
    tls_door_close(self);
    return rc;
}

uint16_t tls_door_port(const struct tls_door *self)
{
    return self->port;
}

struct tls_context *tls_door_context(const struct tls_door *self)
{
    return self->tls;
}

void tls_door_refresh(const struct tls_door *self)
{
    tls_context_refresh(self->tls);
}

/* The answer to "rabbitmqctl stop" may still be in the socket pair. After SHUT_RD a visitor reads what is there, passes it on and
 * ends. The mutex is held. */
static void flush_answers(struct tls_door *self)
{
    uint64_t until_ns = clock_mono_ns() + FLUSH_S * 1000000000ULL;
    bool has_time = true;

    for (const struct visitor *visitor = self->visitors; visitor; visitor = visitor->next)
        shutdown(visitor->server >= 0 ? visitor->server : visitor->client, SHUT_RD);
    while (self->count > 0 && has_time)
        has_time = thread_wait_until(&self->ended, &self->mutex, until_ns);
}

void tls_door_close(struct tls_door *self)
{
    if (!self)
        return;
    accept_thread_stop(self->acceptor);
    pthread_mutex_lock(&self->mutex);
    flush_answers(self);
    for (const struct visitor *visitor = self->visitors; visitor; visitor = visitor->next)
        shutdown(visitor->client, SHUT_RDWR);
    while (self->count > 0)
        pthread_cond_wait(&self->ended, &self->mutex);
    pthread_mutex_unlock(&self->mutex);
    pthread_cond_destroy(&self->ended);
    pthread_mutex_destroy(&self->mutex);
    tls_context_free(self->tls);
    mem_free(self);
}
