/* SPDX-License-Identifier: Apache-2.0 */
/* What stands in for the clock, for random numbers and for TLS, so that a seed decides everything. */
#include "simulator.h"

#include "base/err.h"
#include "base/mem.h"
#include "io/tls.h"
#include "io/transport.h"

#include <errno.h>
#include <sys/random.h>
#include <sys/socket.h>

STAND_IN(clock_gettime);
STAND_IN(getrandom);
STAND_IN(tls_is_ready);
STAND_IN(tls_transport_to_peer);

struct world *current_world;

int __wrap_clock_gettime(clockid_t clock, struct timespec *out)
{
    uint64_t now_ms = current_world ? current_world->now_ms : 1;

    (void)clock;
    *out = (struct timespec){(time_t)(now_ms / 1000), (long)(now_ms % 1000) * 1000000L};
    return 0;
}

ssize_t __wrap_getrandom(void *buffer, size_t size, unsigned flags)
{
    (void)flags;
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)buffer)[i] = (uint8_t)world_roll(current_world, 256);
    return (ssize_t)size;
}

/* ---- a transport that changes nothing ---- */

static long plain_receive(struct transport *transport, int fd, void *buffer, size_t capacity)
{
    ssize_t n = recv(fd, buffer, capacity, 0);

    (void)transport;
    if (n > 0)
        return n;
    return n == -1 && errno == EAGAIN ? ERR_AGAIN : -ECONNRESET;
}

static ssize_t plain_send(struct transport *transport, int fd, const struct iovec *runs,
                          size_t count)
{
    ssize_t n = writev(fd, runs, (int)count);

    (void)transport;
    if (n != -1)
        return n;
    return errno == EAGAIN ? 0 : -errno;
}

static bool holds_nothing(const struct transport *transport)
{
    (void)transport;
    return false;
}

static const char *plain_why(const struct transport *transport)
{
    (void)transport;
    return NULL;
}

static void plain_shutdown(struct transport *transport, int fd)
{
    (void)transport;
    (void)fd;
}

static void plain_free(struct transport *transport)
{
    mem_free(transport);
}

struct transport *__wrap_tls_transport_to_peer(struct tls_context *context, bool is_client)
{
    static const struct transport_ops ops = {.receive = plain_receive,
                                             .send = plain_send,
                                             .holds_input = holds_nothing,
                                             .holds_output = holds_nothing,
                                             .why = plain_why,
                                             .shutdown = plain_shutdown,
                                             .free = plain_free};
    struct transport *transport = mem_alloc_zero(sizeof *transport);

    (void)context;
    (void)is_client;
    transport->ops = &ops;
    return transport;
}

bool __wrap_tls_is_ready(const struct stream *stream)
{
    (void)stream;
    return true;
}
