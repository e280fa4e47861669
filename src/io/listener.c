/* SPDX-License-Identifier: Apache-2.0 */
/* Accepting connections; when descriptors run out, accepting rests instead of spinning. */
#include "io/listener.h"

#include "base/bug.h"
#include "base/descriptors.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/shortage.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

/* Connections accepted per turn and shard: others on the shard get their turn too. */
#define ACCEPTS_PER_TURN 64
/* How long accepting rests when clients may have no more descriptors. */
#define STARVED_PAUSE_MS 100
#define BACKLOG 4096

/* One shard's view of a listener. */
struct acceptor {
    struct io_handler handler;
    struct listener *listener;
    struct shard *shard;
    struct timer resume;
    bool is_watched;
};

/* Owner: main. Thread: each acceptor belongs to its shard, the rest is immutable once attached.
 * Freed by: listener_close. */
struct listener {
    int fd; /* -1: suspended; changed while no shard watches it */
    struct sockaddr_storage address;
    socklen_t address_len;
    struct socket_options options;
    accept_fn accept;
    void *context;
    _Atomic int starved; /* acceptors that rest for want of descriptors */
    uint16_t count;
    struct acceptor acceptors[SHARDS_MAX];
};

uint16_t address_host(const struct sockaddr_storage *address, char host[INET6_ADDRSTRLEN])
{
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)address;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)address;

    if (address->ss_family == AF_INET) {
        inet_ntop(AF_INET, &v4->sin_addr, host, INET6_ADDRSTRLEN);
        return ntohs(v4->sin_port);
    }
    if (address->ss_family != AF_INET6) {
        memcpy(host, "?", 2);
        return 0;
    }
    if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr))
        inet_ntop(AF_INET, &v6->sin6_addr.s6_addr[12], host, INET6_ADDRSTRLEN);
    else
        inet_ntop(AF_INET6, &v6->sin6_addr, host, INET6_ADDRSTRLEN);
    return ntohs(v6->sin6_port);
}

void address_format(const struct sockaddr_storage *address, char text[ADDRESS_TEXT_MAX])
{
    char host[INET6_ADDRSTRLEN];
    uint16_t port = address_host(address, host);

    (void)snprintf(text, ADDRESS_TEXT_MAX, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
}

bool address_is_loopback(const struct sockaddr_storage *address)
{
    if (address->ss_family == AF_INET)
        return ntohl(((const struct sockaddr_in *)address)->sin_addr.s_addr) >> 24 == 127;
    if (address->ss_family == AF_INET6) {
        const struct in6_addr *v6 = &((const struct sockaddr_in6 *)address)->sin6_addr;
        return IN6_IS_ADDR_LOOPBACK(v6) || (IN6_IS_ADDR_V4MAPPED(v6) && v6->s6_addr[12] == 127);
    }
    return false;
}

static void unwatch(struct acceptor *acceptor)
{
    if (acceptor->is_watched)
        shard_unwatch(acceptor->shard, acceptor->listener->fd);
    acceptor->is_watched = false;
}

static void rest(struct acceptor *acceptor)
{
    atomic_fetch_add(&acceptor->listener->starved, 1);
    unwatch(acceptor);
    timer_start(&acceptor->shard->timers, &acceptor->resume,
                acceptor->shard->now_ms + STARVED_PAUSE_MS);
}

static void watch(struct acceptor *acceptor)
{
    int rc;

    if (acceptor->is_watched || timer_is_running(&acceptor->resume))
        return;
    /* EPOLLEXCLUSIVE: one new connection wakes one shard, not all. */
    rc = shard_watch(acceptor->shard, acceptor->listener->fd, &acceptor->handler,
                     EPOLLIN | EPOLLEXCLUSIVE);
    /* ENOSPC is the kernel's limit of watches for one user. */
    BUG_ON(rc != 0 && rc != -ENOSPC && !err_is_shortage(rc), "watching the listener: %d", rc);
    acceptor->is_watched = rc == 0;
    if (rc != 0)
        rest(acceptor);
}

static void on_resume(struct timer *timer)
{
    struct acceptor *acceptor = CONTAINER_OF(timer, struct acceptor, resume);
    if (acceptor->shard->stopping)
        return;
    atomic_fetch_sub(&acceptor->listener->starved, 1);
    watch(acceptor);
}

/* An accept in vain costs four system calls, and the kernel makes a socket for it. */
static bool has_waiting_client(const struct listener *listener)
{
    return poll(&(struct pollfd){.fd = listener->fd, .events = POLLIN}, 1, 0) == 1;
}

static void on_acceptable(struct io_handler *handler, struct shard *shard, uint32_t events)
{
    struct acceptor *acceptor = CONTAINER_OF(handler, struct acceptor, handler);
    struct listener *listener = acceptor->listener;

    (void)events;
    for (int i = 0; i < ACCEPTS_PER_TURN && (i == 0 || has_waiting_client(listener)); i++) {
        struct sockaddr_storage peer;
        int fd = descriptor_accept(listener->fd, DESCRIPTOR_CLIENT, SOCK_NONBLOCK, &peer);
        if (fd < 0) {
            if (err_is_shortage(fd))
                rest(acceptor);
            return; /* Otherwise another shard was faster, or the peer has left. */
        }
        (void)socket_options_apply(fd,
                                   &listener->options); /* start_listening has told of refusals. */
        listener->accept(shard, fd, &peer, listener->context);
    }
}

/* Fill `out`; returns its length, or 0 when `address` is not numeric. */
static socklen_t make_address(const char *address, uint16_t port, struct sockaddr_storage *out)
{
    struct sockaddr_in *v4 = (struct sockaddr_in *)out;
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)out;

    memset(out, 0, sizeof *out);
    if (address && inet_pton(AF_INET, address, &v4->sin_addr) == 1) {
        v4->sin_family = AF_INET;
        v4->sin_port = htons(port);
        return sizeof *v4;
    }
    v6->sin6_family = AF_INET6;
    v6->sin6_port = htons(port);
    v6->sin6_addr = in6addr_any;
    if (address && inet_pton(AF_INET6, address, &v6->sin6_addr) != 1)
        return 0;
    return sizeof *v6;
}

static int take_address(int fd, const struct sockaddr_storage *address, socklen_t len)
{
    int one = 1;
    int zero = 0;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) == -1)
        return -errno;
    /* One socket for both families unless an address was named. */
    if (address->ss_family == AF_INET6 &&
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof zero) == -1)
        return -errno;
    return bind(fd, (const struct sockaddr *)address, len) == -1 ? -errno : 0;
}

/* A socket that has taken the address; -errno. */
static int bind_socket(const char *address, uint16_t port, const struct socket_place *place)
{
    struct sockaddr_storage where;
    socklen_t len = make_address(address, port, &where);
    int fd;
    int rc;

    if (len == 0)
        return -EINVAL;
    fd = socket_place_open(place, where.ss_family);
    if (fd == -EAFNOSUPPORT && !address) {
        /* A host without IPv6. */
        len = make_address("0.0.0.0", port, &where);
        fd = socket_place_open(place, AF_INET);
    }
    if (fd < 0)
        return fd;
    rc = take_address(fd, &where, len);
    if (rc == 0)
        return fd;
    close(fd);
    return rc;
}

static uint16_t port_of(const struct sockaddr_storage *address)
{
    if (address->ss_family == AF_INET)
        return ntohs(((const struct sockaddr_in *)address)->sin_port);
    return ntohs(((const struct sockaddr_in6 *)address)->sin6_port);
}

int listener_open_socket(const char *address, uint16_t port, const struct socket_place *place,
                         int *fd, uint16_t *taken)
{
    struct sockaddr_storage where;
    socklen_t len = sizeof where;

    *fd = bind_socket(address, port, place);
    if (*fd < 0)
        return *fd;
    BUG_ON(getsockname(*fd, (struct sockaddr *)&where, &len) != 0, "getsockname: %d", errno);
    *taken = port_of(&where);
    return 0;
}

int listener_open(const char *address, uint16_t port, const struct socket_options *options,
                  accept_fn accept, void *context, struct listener **out)
{
    int fd = bind_socket(address, port, &options->place);

    *out = NULL;
    if (fd < 0)
        return fd;
    *out = mem_alloc_zero(sizeof **out);
    (*out)->fd = fd;
    (*out)->address_len = sizeof(*out)->address;
    BUG_ON(getsockname(fd, (struct sockaddr *)&(*out)->address, &(*out)->address_len) != 0,
           "getsockname: %d", errno);
    (*out)->options = *options;
    (*out)->accept = accept;
    (*out)->context = context;
    return 0;
}

uint16_t listener_port(const struct listener *listener)
{
    return port_of(&listener->address);
}

const struct sockaddr_storage *listener_where(const struct listener *listener)
{
    return &listener->address;
}

/* The listening socket needs the options, too: its receive buffer decides the window that TCP's handshake agrees on. */
static int start_listening(const struct listener *listener, int fd)
{
    const struct socket_options *options = &listener->options;
    const char *refused = socket_options_apply(fd, options);

    if (refused)
        log_warn("the kernel refuses an option of a listener, which has no effect. Change it in "
                 "tcp_listen_options",
                 "port=%u option=%s error='%s'", listener_port(listener), refused, strerror(errno));
    return listen(fd, options->backlog > 0 ? (int)options->backlog : BACKLOG);
}

int listener_attach(struct listener *listener, struct shard_set *set, uint16_t count)
{
    if (start_listening(listener, listener->fd) == -1)
        return -errno;
    listener->count = count;
    for (uint16_t i = 0; i < count; i++) {
        struct acceptor *acceptor = &listener->acceptors[i];
        int rc;
        acceptor->handler.ready = on_acceptable;
        acceptor->listener = listener;
        acceptor->shard = set->shards[i];
        acceptor->is_watched = true;
        timer_init(&acceptor->resume, on_resume);
        /* Complete before: its shard may run, and a client wait. */
        rc =
            shard_watch(set->shards[i], listener->fd, &acceptor->handler, EPOLLIN | EPOLLEXCLUSIVE);
        if (rc != 0)
            return rc;
    }
    return 0;
}

bool listener_is_attached(const struct listener *listener)
{
    return listener->count > 0;
}

void listener_stop(struct listener *listener, struct shard *shard)
{
    struct acceptor *acceptor = &listener->acceptors[shard->id];

    if (shard->id >= listener->count)
        return; /* it never accepted anything */
    if (timer_is_running(&acceptor->resume))
        atomic_fetch_sub(&listener->starved, 1);
    timer_stop(&shard->timers, &acceptor->resume);
    unwatch(acceptor);
}

bool listener_is_starved(const struct listener *listener)
{
    return atomic_load(&listener->starved) > 0;
}

void listener_suspend(struct listener *listener)
{
    if (listener->fd < 0)
        return;
    close(listener->fd);
    listener->fd = -1;
}

int listener_resume(struct listener *listener)
{
    int fd;
    int rc;

    if (listener->fd >= 0)
        return 0;
    fd = socket_place_open(&listener->options.place, listener->address.ss_family);
    if (fd < 0)
        return fd;
    rc = take_address(fd, &listener->address, listener->address_len);
    if (rc == 0 && start_listening(listener, fd) == -1)
        rc = -errno;
    if (rc != 0) {
        close(fd);
        return rc;
    }
    listener->fd = fd;
    return 0;
}

void listener_watch(struct listener *listener, struct shard *shard)
{
    watch(&listener->acceptors[shard->id]);
}

void listener_close(struct listener *listener)
{
    if (!listener)
        return;
    if (listener->fd >= 0)
        close(listener->fd);
    mem_free(listener);
}
