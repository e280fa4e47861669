/* SPDX-License-Identifier: Apache-2.0 */
/* One thread for all. It looks at the first bytes without taking them (MSG_PEEK), so whoever gets the socket sees a new connection:
 *
 *     tokki-peer, tokki-tools    a function of the program
 *     tokki-etcd                 the member's port for clients, byte for byte
 *     h2, http/1.1               tools of earlier versions
 *     nothing                    the member's port for other members: etcd names no protocol
 *
 * Who has no certificate of the cookie gets no further than the handshake, wherever he goes. */
#include "cluster/net/door.h"

#include "base/clock.h"
#include "base/descriptors.h"
#include "base/err.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "cluster/net/client_hello.h"
#include "cluster/net/passage.h"
#include "io/listener.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* At a time; one address may have half of them. When all are taken, who is not settled makes way, the oldest first: else
 * strangers who say nothing kept all others out. */
#define VISITORS_MAX 1000U
/* Until he has shown a certificate, or at least his hello. */
#define PATIENCE_MS 10000U
/* Without descriptors accepting rests; nobody tells when one is free. */
#define REST_MS 100U
#define EVENTS_MAX 64
/* A machine that is gone without a word. */
#define SILENCE_S 30

struct taker {
    door_take *take;
    void *context;
};

struct door {
    int listener;
    int epoll;
    int stopping; /* an eventfd */
    uint16_t port;
    char refusal[50]; /* for the log, which counts equal lines */
    pthread_t thread;
    _Atomic uint16_t peer_port; /* the member's; 0: none */
    _Atomic uint16_t client_port;
    pthread_mutex_t mutex; /* held during a call */
    struct taker tools;    /* under the mutex */
    struct taker peers;    /* likewise */

    /* The thread's. */
    struct list unsettled; /* visitors, the oldest first */
    struct list settled;
    struct list gone; /* events that are still to be looked at may name them */
    uint32_t count;
    uint64_t rests_until_ms; /* 0: it accepts */
};

/* Owner: the door, on one of its lists. */
struct visitor {
    struct list link;
    int fd;                  /* -1: others have it */
    struct passage *passage; /* to the member; has the socket then */
    uint64_t until_ms;       /* when he has to be settled */
    struct sockaddr_storage peer;
    char host[INET6_ADDRSTRLEN];
    bool is_gone;
};

/* ---- the end of a visit ---- */

static void dismiss(struct door *door, struct visitor *visitor)
{
    passage_free(visitor->passage);
    if (visitor->fd >= 0) {
        (void)epoll_ctl(door->epoll, EPOLL_CTL_DEL, visitor->fd, NULL); /* see passage_free */
        close(visitor->fd);
    }
    visitor->passage = NULL;
    visitor->fd = -1;
    visitor->is_gone = true;
    list_remove(&visitor->link);
    list_push_back(&door->gone, &visitor->link);
    door->count--;
}

static void refuse(struct door *door, struct visitor *visitor, const char *reason)
{
    char peer[ADDRESS_TEXT_MAX];

    address_format(&visitor->peer, peer);
    log_warn_rarely(door->refusal, "peer=%s reason='%s'", peer, reason);
    dismiss(door, visitor);
}

static void forget_gone(struct door *door)
{
    struct list *link;

    while ((link = list_pop_front(&door->gone)))
        mem_free(CONTAINER_OF(link, struct visitor, link));
}

/* Frees a descriptor at the cost of the oldest unsettled visitor but `spared`, which may be NULL. Else silent strangers
 * would keep nodes and tools out while clients have all other descriptors. Returns false if there is no such visitor. */
static bool free_descriptor(struct door *door, const struct visitor *spared)
{
    struct list *link = door->unsettled.next;

    if (spared && link == &spared->link)
        link = link->next;
    if (link == &door->unsettled)
        return false;
    refuse(door, CONTAINER_OF(link, struct visitor, link),
           "too many open files; this pending TLS handshake was dropped");
    return true;
}

static void dismiss_all(struct door *door, const struct list *visitors)
{
    while (!list_is_empty(visitors))
        dismiss(door, CONTAINER_OF(visitors->next, struct visitor, link));
}

/* The first on the list has waited longest. */
static void dismiss_late(struct door *door, uint64_t now_ms)
{
    while (!list_is_empty(&door->unsettled)) {
        struct visitor *oldest = CONTAINER_OF(door->unsettled.next, struct visitor, link);
        if (oldest->until_ms > now_ms)
            return;
        refuse(door, oldest, "the peer presented no certificate in time");
    }
}

/* ---- where he goes ---- */

/* The others' now, who begin to read. */
static void give_away(struct door *door, struct visitor *visitor, const struct taker *taker)
{
    int fd = visitor->fd;

    pthread_mutex_lock(&door->mutex);
    if (!taker->take) {
        pthread_mutex_unlock(&door->mutex);
        dismiss(door, visitor); /* ours does not run, and other nodes call all the same */
        return;
    }
    (void)epoll_ctl(door->epoll, EPOLL_CTL_DEL, fd, NULL);
    visitor->fd = -1;
    taker->take(taker->context, fd, &visitor->peer);
    pthread_mutex_unlock(&door->mutex);
    dismiss(door, visitor);
}

/* Returns the socket, whose connection is on its way, or -errno. */
static int call_member(uint16_t port)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    int on = 1;
    int rc;

    fd = fd < 0 ? -errno : descriptor_assign(fd, DESCRIPTOR_PEER);
    if (fd < 0)
        return fd;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 || errno == EINPROGRESS)
        return fd;
    rc = -errno;
    close(fd);
    return rc;
}

static void carry(struct door *door, struct visitor *visitor)
{
    if (!passage_carry(visitor->passage)) {
        dismiss(door, visitor);
    } else if (visitor->until_ms != 0 && passage_is_settled(visitor->passage)) {
        visitor->until_ms = 0;
        list_remove(&visitor->link);
        list_push_back(&door->settled, &visitor->link);
    }
}

static void lead_to_member(struct door *door, struct visitor *visitor, uint16_t port)
{
    int server = port != 0 ? call_member(port) : -ECONNREFUSED;

    if (server == -EMFILE && free_descriptor(door, visitor))
        server = call_member(port);
    if (server < 0) { /* ours starts or has left, and the others still call */
        dismiss(door, visitor);
        return;
    }
    (void)epoll_ctl(door->epoll, EPOLL_CTL_DEL, visitor->fd, NULL);
    visitor->passage = passage_new(door->epoll, visitor->fd, server, visitor);
    visitor->fd = -1;
    carry(door, visitor);
}

static void look_at_hello(struct door *door, struct visitor *visitor)
{
    char bytes[CLIENT_HELLO_MAX];
    ssize_t n = recv(visitor->fd, bytes, sizeof bytes, MSG_PEEK | MSG_DONTWAIT);
    struct client_hello hello;
    int rc;

    if (n <= 0) {
        /* Who leaves without a byte has only checked the port, as probes and load balancers do. */
        if (n == 0 || (errno != EAGAIN && errno != EINTR))
            dismiss(door, visitor);
        return;
    }
    rc = client_hello_read(str_of(bytes, (size_t)n), &hello);
    if (rc == ERR_AGAIN)
        return;
    if (rc != 0)
        refuse(door, visitor, "the peer does not speak TLS");
    else if (client_hello_offers(&hello, STR(DOOR_PEERS)))
        give_away(door, visitor, &door->peers);
    else if (client_hello_offers(&hello, STR(DOOR_CLIENTS)))
        lead_to_member(door, visitor, atomic_load(&door->client_port));
    else if (hello.protocols.len > 0)
        give_away(door, visitor, &door->tools);
    else
        lead_to_member(door, visitor, atomic_load(&door->peer_port));
}

/* ---- who comes ---- */

/* Who can make way for one more of `host`; NULL: nobody. */
static struct visitor *find_unsettled(const struct door *door, const char *host)
{
    for (const struct list *link = door->unsettled.next; link != &door->unsettled;
         link = link->next) {
        struct visitor *visitor =
            CONTAINER_OF((struct list *)(uintptr_t)link, struct visitor, link);
        if (!host || strcmp(visitor->host, host) == 0)
            return visitor;
    }
    return NULL;
}

static uint32_t count_of(const struct list *visitors, const char *host)
{
    uint32_t count = 0;

    for (const struct list *link = visitors->next; link != visitors; link = link->next)
        count += strcmp(CONTAINER_OF(link, const struct visitor, link)->host, host) == 0;
    return count;
}

/* False: all places are taken by visitors that may stay. */
static bool make_room(struct door *door, const char *host)
{
    struct visitor *oldest;
    bool host_has_half =
        door->count >= VISITORS_MAX / 2 &&
        count_of(&door->unsettled, host) + count_of(&door->settled, host) >= VISITORS_MAX / 2;

    if (door->count < VISITORS_MAX && !host_has_half)
        return true;
    oldest = find_unsettled(door, host_has_half ? host : NULL);
    if (oldest)
        refuse(door, oldest, "too many pending TLS handshakes; this one was dropped");
    return oldest != NULL;
}

static void watch_silence(int fd)
{
    int on = 1;
    int seconds = SILENCE_S / 3;
    int tries = 2;

    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof seconds);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &tries, sizeof tries);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

static void let_in(struct door *door, int fd, const struct sockaddr_storage *peer)
{
    struct visitor *visitor = mem_alloc_zero(sizeof *visitor);
    /* Edges: a hello that comes in pieces is looked at once for each, since none is taken. */
    struct epoll_event event = {.events = EPOLLIN | EPOLLRDHUP | EPOLLET, .data.ptr = visitor};

    visitor->fd = fd;
    visitor->peer = *peer;
    visitor->until_ms = clock_mono_ms() + PATIENCE_MS;
    (void)address_host(peer, visitor->host);
    if (!make_room(door, visitor->host) || epoll_ctl(door->epoll, EPOLL_CTL_ADD, fd, &event) != 0) {
        close(fd);
        mem_free(visitor);
        return;
    }
    watch_silence(fd);
    list_push_back(&door->unsettled, &visitor->link);
    door->count++;
}

static void watch_listener(struct door *door, bool accepts)
{
    struct epoll_event event = {.events = accepts ? EPOLLIN : 0, .data.ptr = &door->listener};

    (void)epoll_ctl(door->epoll, EPOLL_CTL_MOD, door->listener, &event);
    door->rests_until_ms = accepts ? 0 : clock_mono_ms() + REST_MS;
}

static void accept_one(struct door *door)
{
    struct sockaddr_storage peer;
    int fd = descriptor_accept(door->listener, DESCRIPTOR_PEER, SOCK_NONBLOCK, &peer);

    if (fd >= 0)
        let_in(door, fd, &peer);
    else if (fd == -EMFILE && free_descriptor(door, NULL))
        return; /* The listener is still ready, so the caller is accepted in the next round. */
    else if (fd != ERR_AGAIN && fd != -EINTR && fd != -ECONNABORTED)
        watch_listener(door, false);
}

/* ---- the thread ---- */

/* Until something is due; -1: nothing is. */
static int next_due_ms(const struct door *door, uint64_t now_ms)
{
    uint64_t due_ms = door->rests_until_ms;

    if (!list_is_empty(&door->unsettled)) {
        uint64_t late_ms = CONTAINER_OF(door->unsettled.next, struct visitor, link)->until_ms;
        due_ms = due_ms != 0 ? MIN(due_ms, late_ms) : late_ms;
    }
    if (due_ms == 0)
        return -1;
    return due_ms > now_ms ? (int)(due_ms - now_ms) : 0;
}

/* False: the door closes. */
static bool serve_event(struct door *door, void *whose)
{
    struct visitor *visitor = whose;

    if (whose == &door->stopping)
        return false;
    if (whose == &door->listener)
        accept_one(door);
    else if (visitor->passage)
        carry(door, visitor);
    else if (!visitor->is_gone)
        look_at_hello(door, visitor);
    return true;
}

static void *door_main(void *arg)
{
    struct door *door = arg;
    struct epoll_event events[EVENTS_MAX];
    bool goes_on = true;

    while (goes_on) {
        int count = epoll_wait(door->epoll, events, EVENTS_MAX, next_due_ms(door, clock_mono_ms()));
        uint64_t now_ms = clock_mono_ms();
        for (int i = 0; i < count; i++)
            goes_on &= serve_event(door, events[i].data.ptr);
        dismiss_late(door, now_ms);
        if (door->rests_until_ms != 0 && now_ms >= door->rests_until_ms)
            watch_listener(door, true);
        forget_gone(door);
    }
    dismiss_all(door, &door->unsettled);
    dismiss_all(door, &door->settled);
    forget_gone(door);
    return NULL;
}

/* ---- open and close ---- */

static int watch_own(const struct door *door, int *fd)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = fd};
    return epoll_ctl(door->epoll, EPOLL_CTL_ADD, *fd, &event) == 0 ? 0 : -errno;
}

static int open_descriptors(struct door *door, const char *address, uint16_t port)
{
    int rc = listener_open_socket(address, port, NULL, &door->listener, &door->port);

    if (rc != 0)
        return rc;
    door->epoll = epoll_create1(EPOLL_CLOEXEC);
    door->stopping = eventfd(0, EFD_CLOEXEC);
    if (door->epoll < 0 || door->stopping < 0 || listen(door->listener, SOMAXCONN) != 0)
        return -errno;
    rc = watch_own(door, &door->listener);
    return rc == 0 ? watch_own(door, &door->stopping) : rc;
}

static void door_free(struct door *door)
{
    const int all[] = {door->listener, door->epoll, door->stopping};

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        if (all[i] >= 0)
            close(all[i]);
    pthread_mutex_destroy(&door->mutex);
    mem_free(door);
}

int door_open(const char *address, uint16_t port, struct door **out)
{
    struct door *door = mem_alloc_zero(sizeof *door);
    int rc;

    *out = NULL;
    door->listener = door->epoll = door->stopping = -1;
    list_init(&door->unsettled);
    list_init(&door->settled);
    list_init(&door->gone);
    pthread_mutex_init(&door->mutex, NULL);
    rc = open_descriptors(door, address, port);
    snprintf(door->refusal, sizeof door->refusal, "a client of port %u was refused", door->port);
    if (rc == 0)
        rc = thread_start(&door->thread, "door", door_main, door);
    if (rc == 0)
        *out = door;
    else
        door_free(door);
    return rc;
}

uint16_t door_port(const struct door *door)
{
    return door->port;
}

static void set_taker(struct door *door, struct taker *taker, door_take *take, void *context)
{
    pthread_mutex_lock(&door->mutex);
    *taker = (struct taker){take, context};
    pthread_mutex_unlock(&door->mutex);
}

void door_set_tools(struct door *door, door_take *take, void *context)
{
    if (door)
        set_taker(door, &door->tools, take, context);
}

void door_set_peers(struct door *door, door_take *take, void *context)
{
    if (door)
        set_taker(door, &door->peers, take, context);
}

void door_turn_away(void *context, int fd, const struct sockaddr_storage *peer)
{
    static const uint8_t alert[] = {21, 3, 3, 0, 2, 2, 120}; /* RFC 8446, sections 5.1 and 6 */
    char hello[CLIENT_HELLO_MAX];

    (void)context;
    (void)peer;
    /* With the hello unread, the close would be a reset. */
    if (recv(fd, hello, sizeof hello, 0) > 0)
        (void)send(fd, alert, sizeof alert, MSG_NOSIGNAL);
    close(fd);
}

void door_set_member(struct door *door, uint16_t peer_port, uint16_t client_port)
{
    if (!door)
        return;
    atomic_store(&door->peer_port, peer_port);
    atomic_store(&door->client_port, client_port);
}

void door_close(struct door *door)
{
    if (!door)
        return;
    (void)eventfd_write(door->stopping, 1);
    pthread_join(door->thread, NULL);
    door_free(door);
}
