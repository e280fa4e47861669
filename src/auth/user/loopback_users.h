/* SPDX-License-Identifier: Apache-2.0 */
/* The users who may connect from this machine only. */
#ifndef TOKKI_AUTH_LOOPBACK_USERS_H
#define TOKKI_AUTH_LOOPBACK_USERS_H

#include "base/arena.h"
#include "base/str.h"

#include <pthread.h>

/* The configuration names them, and an administrator may replace them while the node runs.
 * Owner: the login service. Thread: any. Freed by: loopback_users_fini. */
struct loopback_users {
    pthread_mutex_t mutex;
    struct arena arena; /* It holds the array and the names. */
    struct str *names;
    size_t count;
};

/* Both copy the names. */
void loopback_users_init(struct loopback_users *users, const struct str *names, size_t count);
void loopback_users_replace(struct loopback_users *users, const struct str *names, size_t count);
void loopback_users_fini(struct loopback_users *users);

bool loopback_users_has(struct loopback_users *users, struct str name);
/* `visit` runs under the mutex, and borrows each name. */
void loopback_users_each(struct loopback_users *users,
                         void (*visit)(void *context, struct str name), void *context);

#endif
