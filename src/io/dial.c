/* SPDX-License-Identifier: Apache-2.0 */
/* The thread is never waited for: a name server that does not answer must not hold up the end of the node. */
#include "io/dial.h"

#include "base/mem.h"
#include "base/thread.h"
#include "io/shard.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define HOST_MAX 256U

/* Owner: the thread, its call and who has dialled together. Freed by: the last of them that lets go. */
struct dial {
    struct call call;
    pthread_mutex_t mutex;
    struct shard *shard; /* under the mutex; NULL: given up */
    _Atomic uint32_t holders;
    dial_done *done;
    void *context;
    int fd;
    uint32_t timeout_ms;
    enum descriptor_user user;
    char host[HOST_MAX];
    char port[8];
};

static void let_go(struct dial *dial)
{
    if (atomic_fetch_sub(&dial->holders, 1) > 1)
        return;
    if (dial->fd >= 0)
        close(dial->fd);
    pthread_mutex_destroy(&dial->mutex);
    mem_free(dial);
}

/* ---- the thread ---- */

static int connect_to(const struct addrinfo *address, uint32_t timeout_ms,
                      enum descriptor_user user)
{
    const struct timeval limit = {.tv_sec = timeout_ms / 1000,
                                  .tv_usec = timeout_ms % 1000 * 1000L};
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int rc;

    fd = fd == -1 ? -errno : descriptor_assign(fd, user);
    if (fd < 0)
        return fd;
    /* It limits connect, too. */
    if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0 &&
        connect(fd, address->ai_addr, address->ai_addrlen) == 0 &&
        fcntl(fd, F_SETFL, O_NONBLOCK) == 0)
        return fd;
    rc = errno == EINPROGRESS ? -ETIMEDOUT : -errno;
    close(fd);
    return rc;
}

static int find_and_connect(const struct dial *dial)
{
    const struct addrinfo wanted = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *all;
    int fd = -EHOSTUNREACH;

    if (!descriptor_is_available(dial->user)) /* The lookup opens files and sockets, too. */
        return -EMFILE;
    if (getaddrinfo(dial->host, dial->port, &wanted, &all) != 0)
        return fd;
    for (const struct addrinfo *one = all; one && fd < 0; one = one->ai_next)
        fd = connect_to(one, dial->timeout_ms, dial->user);
    freeaddrinfo(all);
    return fd;
}

static void on_ended(struct call *call)
{
    let_go(CONTAINER_OF(call, struct dial, call));
}

/* On the shard, where nobody gives it up meanwhile. The mutex makes it wait until the thread has finished waking the shard,
 * which may be freed once this call has ended. */
static void answer(struct call *call, struct shard *here)
{
    struct dial *dial = CONTAINER_OF(call, struct dial, call);
    int fd = dial->fd;
    bool is_wanted;

    (void)here;
    pthread_mutex_lock(&dial->mutex);
    is_wanted = dial->shard != NULL;
    dial->shard = NULL;
    pthread_mutex_unlock(&dial->mutex);
    if (is_wanted) {
        dial->fd = -1;
        dial->done(dial->context, fd);
        let_go(dial); /* for who has dialled */
    }
    call_end(call, 0);
}

static void *run(void *context)
{
    struct dial *dial = context;
    int fd = find_and_connect(dial);

    pthread_mutex_lock(&dial->mutex);
    dial->fd = fd;
    if (dial->shard) {
        atomic_fetch_add(&dial->holders, 1); /* the call */
        call_start(&dial->call, dial->shard, answer);
    }
    pthread_mutex_unlock(&dial->mutex);
    let_go(dial);
    return NULL;
}

/* ---- who dials ---- */

struct dial *dial_start(struct shard *here, struct str host, uint16_t port, uint32_t timeout_ms,
                        enum descriptor_user user, dial_done *done, void *context)
{
    struct dial *dial = mem_alloc_zero(sizeof *dial);
    int rc;

    *dial = (struct dial){.shard = here, .holders = 2, .done = done, .context = context, .fd = -1};
    dial->timeout_ms = timeout_ms;
    dial->user = user;
    dial->call.ended = on_ended;
    pthread_mutex_init(&dial->mutex, NULL);
    (void)snprintf(dial->host, sizeof dial->host, "%.*s", STR_ARG(host));
    (void)snprintf(dial->port, sizeof dial->port, "%u", port);
    rc = thread_start_detached("dial", run, dial);
    if (rc == 0)
        return dial;
    dial->holders = 1;
    let_go(dial);
    return NULL;
}

void dial_give_up(struct dial *dial)
{
    pthread_mutex_lock(&dial->mutex);
    dial->shard = NULL;
    pthread_mutex_unlock(&dial->mutex);
    let_go(dial);
}
