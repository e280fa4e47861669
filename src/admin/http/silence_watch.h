/* SPDX-License-Identifier: Apache-2.0 */
/* Ends HTTP connections whose time is up. libmicrohttpd 1.0 needs that: with a thread for each connection, it ignores a
 * connection's own timeout. */
#ifndef TOKKI_ADMIN_SILENCE_WATCH_H
#define TOKKI_ADMIN_SILENCE_WATCH_H

#include "base/list.h"

#include <pthread.h>
#include <stdint.h>

/* Its thread starts with the first deadline. Owner: a port. Thread: any. Freed by: silence_watch_fini. */
struct silence_watch {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct list sockets;
    uint64_t next_ns; /* the thread sleeps until then */
    pthread_t thread;
    bool has_thread;
    bool stops;
};

/* `link` must be initialised. Owner: its connection. Thread: under the watch's mutex. */
struct watched_socket {
    struct list link;
    uint64_t until_ns;
    int fd;
};

void silence_watch_init(struct silence_watch *self);
void silence_watch_fini(struct silence_watch *self);

/* Shut `fd` down in so many seconds, unless this is called again before. 0: never. The last call, before `fd` is closed,
 * must have 0. */
void silence_watch_set(struct silence_watch *self, struct watched_socket *socket, int fd,
                       unsigned seconds);

#endif
