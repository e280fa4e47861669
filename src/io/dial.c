/* SPDX-License-Identifier: Apache-2.0 */
/* The thread is never waited for: a name server that does not answer must not hold up the end of the node. */
#include "io/dial.h"

#include "base/connect_race.h"
#include "base/mem.h"
#include "base/thread.h"
#include "io/shard.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>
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
    uint16_t port;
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
    int fd = race_connect(dial->host, dial->port, dial->timeout_ms, dial->user);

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
    dial->port = port;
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
