/* SPDX-License-Identifier: Apache-2.0 */
/* The thread waits in poll, which needs no descriptor, and is woken for its end by a shutdown of the socket. */
#include "io/accept_thread.h"

#include "base/descriptors.h"
#include "base/mem.h"
#include "base/shortage.h"
#include "base/thread.h"

#include <limits.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/* Nobody tells when a descriptor is free. */
#define REST_NS 100000000L

struct accept_thread {
    int listener;
    accept_thread_take *take;
    void *context;
    pthread_t thread;
    _Atomic bool is_stopping;
};

static void *accept_all(void *arg)
{
    struct accept_thread *self = arg;
    struct pollfd waiting = {.fd = self->listener, .events = POLLIN};

    for (;;) {
        bool is_ready = poll(&waiting, 1, -1) > 0;
        struct sockaddr_storage peer;
        int fd;

        if (atomic_load(&self->is_stopping))
            return NULL;
        fd = descriptor_accept(self->listener, DESCRIPTOR_CLIENT, 0, &peer);
        if (fd >= 0)
            self->take(self->context, fd, &peer);
        else if (!is_ready || err_is_shortage(fd))
            (void)nanosleep(&(struct timespec){.tv_nsec = REST_NS}, NULL);
    }
}

int accept_thread_start(int listener, const char *name, accept_thread_take *take, void *context,
                        struct accept_thread **out)
{
    struct accept_thread *self = mem_alloc(sizeof *self);
    int rc;

    *self = (struct accept_thread){.listener = listener, .take = take, .context = context};
    /* The kernel lowers the backlog to net.core.somaxconn, which may be above SOMAXCONN. */
    rc = listen(listener, INT_MAX) == 0 ? thread_start(&self->thread, name, accept_all, self)
                                        : -errno;
    if (rc != 0) {
        close(listener);
        mem_free(self);
        self = NULL;
    }
    *out = self;
    return rc;
}

void accept_thread_stop(struct accept_thread *self)
{
    if (!self)
        return;
    atomic_store(&self->is_stopping, true);
    (void)shutdown(self->listener, SHUT_RDWR);
    pthread_join(self->thread, NULL);
    close(self->listener);
    mem_free(self);
}
