/* SPDX-License-Identifier: Apache-2.0 */
/* Most bytes go through a buffer that all share. Only what the other side does not take at once is kept, and until it has gone
 * nothing more is read there. */
#include "cluster/net/passage.h"

#include "base/mem.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define PIECE_BYTES 65536U

/* Who has spoken so far, in turn: in TLS the server's second answer comes when it has seen the client's certificate. */
#define SETTLED_TURNS 4U

/* A server that wants another key first says so with this in place of its random number (RFC 8446, 4.1.3): then client and server
 * have one more turn each. */
#define RANDOM_AT 11U
static const unsigned char wants_retry[] = {
    0xCF, 0x21, 0xAD, 0x74, 0xE5, 0x9A, 0x61, 0x11, 0xBE, 0x1D, 0x8C, 0x02, 0x1E, 0x65, 0xB8, 0x91,
    0xC2, 0xA2, 0x11, 0x16, 0x7A, 0xBB, 0x8C, 0x5E, 0x07, 0x9E, 0x09, 0xE2, 0xC8, 0xA8, 0x33, 0x9C};

/* One side, and what it has sent. */
struct end {
    int fd;
    uint32_t watched; /* epoll's events; 0: it is not watched */
    bool has_ended;   /* it sends no more */
    char *rest;       /* heap; what the other side has not taken; NULL: nothing */
    size_t start;
    size_t len;
};

struct passage {
    int epoll;
    void *owner;
    struct end ends[2]; /* client, server */
    unsigned turns;     /* odd: the client spoke last */
    bool was_retried;   /* two turns more are needed */
};

/* ---- what is waited for ---- */

static bool watch(const struct passage *passage, struct end *end, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = passage->owner};
    int change = end->watched == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;

    if (events == end->watched)
        return true;
    /* With no events the end of a connection would still be told, again and again. */
    if (epoll_ctl(passage->epoll, events == 0 ? EPOLL_CTL_DEL : change, end->fd, &event) != 0)
        return false;
    end->watched = events;
    return true;
}

static bool watch_both(struct passage *passage)
{
    bool is_good = true;

    for (unsigned i = 0; i < 2; i++) {
        struct end *end = &passage->ends[i];
        bool reads = !end->has_ended && !end->rest;
        bool writes = passage->ends[1 - i].rest != NULL;
        is_good &= watch(passage, end, (reads ? EPOLLIN : 0) | (writes ? EPOLLOUT : 0));
    }
    return is_good;
}

/* ---- one direction ---- */

static bool may_go_on(void)
{
    return errno == EAGAIN || errno == EINTR;
}

/* How many bytes `to` takes; -1: it has failed. */
static ssize_t offer(const struct end *to, const char *data, size_t len)
{
    ssize_t n = send(to->fd, data, len, MSG_DONTWAIT | MSG_NOSIGNAL);
    return n < 0 && may_go_on() ? 0 : n;
}

static bool send_rest(struct end *from, const struct end *to)
{
    ssize_t n = offer(to, from->rest + from->start, from->len - from->start);

    if (n < 0)
        return false;
    from->start += (size_t)n;
    if (from->start == from->len) {
        mem_free(from->rest);
        from->rest = NULL;
    }
    return true;
}

static bool pass_on(struct end *from, const struct end *to, const char *data, size_t len)
{
    ssize_t n = offer(to, data, len);

    if (n < 0)
        return false;
    if ((size_t)n == len)
        return true;
    from->start = 0;
    from->len = len - (size_t)n;
    from->rest = mem_alloc(from->len);
    memcpy(from->rest, data + n, from->len);
    return true;
}

static bool carry_from(struct passage *passage, unsigned side)
{
    static thread_local char piece[PIECE_BYTES];
    struct end *from = &passage->ends[side];
    const struct end *to = &passage->ends[1 - side];
    ssize_t n;

    if (from->rest && !send_rest(from, to))
        return false;
    if (from->rest || from->has_ended)
        return true;
    n = recv(from->fd, piece, sizeof piece, MSG_DONTWAIT);
    if (n < 0)
        return may_go_on();
    if (n == 0) {
        from->has_ended = true;
        return shutdown(to->fd, SHUT_WR) == 0;
    }
    passage->turns += passage->turns % 2 == side;
    if (side == 1 && passage->turns == 2 && (size_t)n >= RANDOM_AT + sizeof wants_retry)
        passage->was_retried |= memcmp(piece + RANDOM_AT, wants_retry, sizeof wants_retry) == 0;
    return pass_on(from, to, piece, (size_t)n);
}

/* ---- both ---- */

struct passage *passage_new(int epoll, int client, int server, void *owner)
{
    struct passage *passage = mem_alloc_zero(sizeof *passage);

    *passage =
        (struct passage){.epoll = epoll, .owner = owner, .ends = {{.fd = client}, {.fd = server}}};
    return passage;
}

bool passage_carry(struct passage *passage)
{
    if (!carry_from(passage, 0) || !carry_from(passage, 1))
        return false;
    if (passage->ends[0].has_ended && passage->ends[1].has_ended)
        return false;
    return watch_both(passage);
}

bool passage_is_settled(const struct passage *passage)
{
    return passage->turns >= SETTLED_TURNS + (passage->was_retried ? 2U : 0U);
}

void passage_free(struct passage *passage)
{
    if (!passage)
        return;
    for (unsigned i = 0; i < 2; i++) {
        struct end *end = &passage->ends[i];
        /* A program that is just being started may have the socket, too: then closing it would not end its events. */
        (void)watch(passage, end, 0);
        close(end->fd);
        mem_free(end->rest);
    }
    mem_free(passage);
}
