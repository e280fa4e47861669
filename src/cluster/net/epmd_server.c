/* SPDX-License-Identifier: Apache-2.0 */
/* A fixed number of connections in one poll loop. Strangers can only displace each other, never a registration. */
#include "cluster/net/epmd_server.h"

#include "base/clock.h"
#include "base/cursor.h"
#include "base/descriptors.h"
#include "base/mem.h"
#include "io/listener.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CALLERS_MAX 64U
/* The other places stay free for lookups, whatever local users register. */
#define ENTRIES_MAX (CALLERS_MAX / 2)
#define REQUEST_MS 5000U
#define NO_DESCRIPTOR_US (100 * 1000)

struct epmd_caller {
    int fd; /* -1: none */
    bool is_local;
    uint64_t since_ms;
    struct str entry; /* that it has registered; empty: none */
    size_t len;
    uint8_t request[EPMD_MESSAGE_MAX];
};

struct epmd_server {
    uint16_t port;
    struct epmd_caller callers[CALLERS_MAX]; /* the first has the own entry and no connection */
};

/* Empty: it is no valid entry. */
static struct str name_in(struct str entry)
{
    struct cursor in = cursor_of_str(entry);
    struct str name;

    (void)cursor_u64(&in); /* from the port to the versions */
    name = cursor_str(&in, cursor_u16(&in));
    return in.failed ? STR("") : name;
}

static struct str find_entry(const struct epmd_server *server, struct str name)
{
    for (size_t i = 0; i < CALLERS_MAX; i++)
        if (server->callers[i].entry.len > 0 && str_equals(name_in(server->callers[i].entry), name))
            return server->callers[i].entry;
    return STR("");
}

static size_t count_entries(const struct epmd_server *server)
{
    size_t count = 0;

    for (size_t i = 0; i < CALLERS_MAX; i++)
        count += server->callers[i].entry.len > 0;
    return count;
}

static void hang_up(struct epmd_caller *caller)
{
    if (caller->fd >= 0)
        close(caller->fd);
    *caller = (struct epmd_caller){.fd = -1};
}

/* ---- requests ---- */

static void answer_register(const struct epmd_server *server, struct epmd_caller *caller,
                            struct str entry, struct writer *out)
{
    struct str name = name_in(entry);

    if (caller->is_local && name.len > 0 && find_entry(server, name).len == 0 &&
        count_entries(server) < ENTRIES_MAX)
        caller->entry = entry;
    writer_u8(out, EPMD_REGISTERED);
    writer_u8(out, caller->entry.len == 0);
    writer_u16(out, (uint16_t)(1 + caller->since_ms % 3)); /* Erlang tells restarts apart by it */
}

static void answer_find(const struct epmd_server *server, struct str name, struct writer *out)
{
    struct str entry = find_entry(server, name);

    writer_u8(out, EPMD_FOUND);
    writer_u8(out, entry.len == 0);
    writer_str(out, entry);
}

static void answer_names(const struct epmd_server *server, struct writer *out)
{
    char line[EPMD_MESSAGE_MAX + 32];

    writer_u32(out, server->port);
    for (size_t i = 0; i < CALLERS_MAX; i++) {
        struct str entry = server->callers[i].entry;
        if (entry.len == 0)
            continue;
        snprintf(line, sizeof line, "name %.*s at port %u\n", STR_ARG(name_in(entry)),
                 load_u16(entry.data));
        writer_str(out, str_from_c(line));
    }
}

static void answer(const struct epmd_server *server, struct epmd_caller *caller, struct str request)
{
    uint8_t bytes[8192]; /* an empty socket takes that at once */
    struct writer out = writer_of(bytes, sizeof bytes);
    struct cursor in = cursor_of_str(request);
    uint8_t type = cursor_u8(&in);
    struct str rest = cursor_str(&in, cursor_left(&in));

    if (type == EPMD_REGISTER)
        answer_register(server, caller, rest, &out);
    else if (type == EPMD_FIND)
        answer_find(server, rest, &out);
    else if (type == EPMD_NAMES)
        answer_names(server, &out);
    if (send(caller->fd, bytes, writer_len(&out), MSG_NOSIGNAL) < 0 || caller->entry.len == 0)
        hang_up(caller);
}

/* ---- connections ---- */

static void read_request(const struct epmd_server *server, struct epmd_caller *caller)
{
    ssize_t n =
        read(caller->fd, caller->request + caller->len, sizeof caller->request - caller->len);
    struct cursor in;
    struct str request;

    if (n < 0 && errno == EAGAIN)
        return;
    if (n <= 0 || caller->entry.len > 0) { /* also when the request is too long */
        hang_up(caller);
        return;
    }
    caller->len += (size_t)n;
    in = cursor_of(caller->request, caller->len);
    request = cursor_str(&in, cursor_u16(&in));
    if (!in.failed)
        answer(server, caller, request);
}

static bool is_local(int fd, const struct sockaddr_storage *peer)
{
    struct sockaddr_storage own = {0};
    socklen_t len = sizeof own;
    char own_host[INET6_ADDRSTRLEN];
    char peer_host[INET6_ADDRSTRLEN];

    (void)getsockname(fd, (struct sockaddr *)&own, &len);
    (void)address_host(&own, own_host);
    (void)address_host(peer, peer_host);
    return address_is_loopback(peer) || strcmp(own_host, peer_host) == 0;
}

/* A free place, or that of the oldest caller without a registration. NULL: there is none. */
static struct epmd_caller *find_place(struct epmd_server *server)
{
    struct epmd_caller *oldest = NULL;

    for (struct epmd_caller *each = server->callers; each < server->callers + CALLERS_MAX; each++)
        if (each->entry.len == 0 && (!oldest || each->since_ms < oldest->since_ms))
            oldest = each;
    return oldest;
}

static void accept_caller(struct epmd_server *server, int listener)
{
    struct epmd_caller *place = find_place(server);
    struct sockaddr_storage peer;
    int fd = descriptor_accept(listener, DESCRIPTOR_PEER, SOCK_NONBLOCK, &peer);

    if (fd < 0) {
        usleep(NO_DESCRIPTOR_US);
    } else if (!place) {
        close(fd);
    } else {
        hang_up(place);
        *place = (struct epmd_caller){
            .fd = fd, .is_local = is_local(fd, &peer), .since_ms = clock_mono_ms()};
    }
}

/* False: the server is to stop. */
static bool turn(struct epmd_server *server, int listener, int stopping)
{
    struct pollfd fds[2 + CALLERS_MAX] = {{stopping, POLLIN, 0}, {listener, POLLIN, 0}};

    for (size_t i = 0; i < CALLERS_MAX; i++)
        fds[2 + i] = (struct pollfd){server->callers[i].fd, POLLIN, 0};
    /* poll refuses more entries than the limit of open files allows. */
    if (poll(fds, ARRAY_LEN(fds), REQUEST_MS) == -1)
        (void)poll(fds, 1, NO_DESCRIPTOR_US / 1000);
    for (size_t i = 0; i < CALLERS_MAX; i++) {
        struct epmd_caller *caller = &server->callers[i];
        if (fds[2 + i].revents)
            read_request(server, caller);
        if (caller->fd >= 0 && caller->entry.len == 0 &&
            clock_mono_ms() > caller->since_ms + REQUEST_MS)
            hang_up(caller);
    }
    if (fds[1].revents)
        accept_caller(server, listener);
    return fds[0].revents == 0;
}

void epmd_serve(int listener, uint16_t port, struct str own_entry, int stopping)
{
    struct epmd_server *server = mem_alloc_zero(sizeof *server);

    server->port = port;
    for (size_t i = 0; i < CALLERS_MAX; i++)
        server->callers[i].fd = -1;
    server->callers[0].entry = own_entry;
    while (turn(server, listener, stopping))
        continue;
    for (size_t i = 0; i < CALLERS_MAX; i++)
        hang_up(&server->callers[i]);
    mem_free(server);
}
