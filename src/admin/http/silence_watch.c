/* SPDX-License-Identifier: Apache-2.0 */
/* A port has about a thousand connections at most, so the thread simply looks at all of them. */
#include "admin/http/silence_watch.h"

#include "base/clock.h"
#include "base/thread.h"

#include <sys/socket.h>

void silence_watch_init(struct silence_watch *self)
{
    *self = (struct silence_watch){.mutex = PTHREAD_MUTEX_INITIALIZER,
                                   .changed = PTHREAD_COND_INITIALIZER};
    list_init(&self->sockets);
}

void silence_watch_fini(struct silence_watch *self)
{
    pthread_mutex_lock(&self->mutex);
    self->stops = true;
    pthread_cond_signal(&self->changed);
    pthread_mutex_unlock(&self->mutex);
    if (self->has_thread)
        pthread_join(self->thread, NULL);
    pthread_cond_destroy(&self->changed);
    pthread_mutex_destroy(&self->mutex);
}

/* Returns the next deadline. The connection's own thread sees the end of its socket, and closes it. */
static uint64_t end_overdue(struct silence_watch *self)
{
    uint64_t now_ns = clock_mono_ns();
    uint64_t next_ns = UINT64_MAX;

    LIST_FOR_EACH_SAFE (link, &self->sockets) {
        const struct watched_socket *socket = CONTAINER_OF(link, struct watched_socket, link);

        if (socket->until_ns > now_ns) {
            next_ns = MIN(next_ns, socket->until_ns);
            continue;
        }
        (void)shutdown(socket->fd, SHUT_RDWR);
        list_remove(link);
    }
    return next_ns;
}

static void *watch_main(void *context)
{
    struct silence_watch *self = context;

    pthread_mutex_lock(&self->mutex);
    while (!self->stops) {
        self->next_ns = end_overdue(self);
        if (self->next_ns == UINT64_MAX)
            pthread_cond_wait(&self->changed, &self->mutex);
        else
            (void)thread_wait_until(&self->changed, &self->mutex, self->next_ns);
    }
    pthread_mutex_unlock(&self->mutex);
    return NULL;
}

/* Without a thread the library's own timeout holds, and the next call tries again. */
void silence_watch_set(struct silence_watch *self, struct watched_socket *socket, int fd,
                       unsigned seconds)
{
    pthread_mutex_lock(&self->mutex);
    list_remove(&socket->link);
    if (seconds > 0) {
        socket->fd = fd;
        socket->until_ns = clock_mono_ns() + seconds * UINT64_C(1000000000);
        list_push_back(&self->sockets, &socket->link);
        if (!self->has_thread)
            self->has_thread = thread_start(&self->thread, "http-timeouts", watch_main, self) == 0;
        else if (socket->until_ns < self->next_ns)
            pthread_cond_signal(&self->changed);
    }
    pthread_mutex_unlock(&self->mutex);
}
