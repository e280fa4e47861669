/* SPDX-License-Identifier: Apache-2.0 */
/* How many logins there were, for administrators: by protocol and, if they want to know, by address and user. */
#ifndef TOKKI_AUTH_ATTEMPTS_H
#define TOKKI_AUTH_ATTEMPTS_H

#include "base/str.h"
#include "io/listener.h"

#include <pthread.h>

struct attempt_source {
    const char *protocol;           /* a constant text */
    char address[ADDRESS_TEXT_MAX]; /* without the port; "" in the sum of a protocol */
    char user[256];
    uint64_t succeeded;
    uint64_t failed;
};

/* Strangers choose names, so there is a limit; who comes later counts only in the sum. */
#define ATTEMPT_SOURCES_MAX 1000U
#define ATTEMPT_PROTOCOLS_MAX 16U
/* This protocol has a sum from the start, so that its metrics exist before the first login. */
#define ATTEMPT_FIRST_PROTOCOL "amqp091"

/* Owner: whoever embeds it. Thread: any, by the mutex. Freed by: attempts_fini. */
struct attempts {
    pthread_mutex_t mutex;
    struct attempt_source sums[ATTEMPT_PROTOCOLS_MAX];
    size_t sum_count;
    struct attempt_source *sources; /* NULL: they are not told apart */
    size_t source_count;
};

void attempts_init(struct attempts *attempts);
void attempts_fini(struct attempts *attempts);
void attempts_note(struct attempts *attempts, const char *protocol,
                   const struct sockaddr_storage *peer, struct str user, bool has_succeeded);
/* Begin at 0. */
void attempts_reset(struct attempts *attempts);
/* Tell sources apart from now on, or no more; what was counted for them goes. */
void attempts_track_sources(struct attempts *attempts, bool tracks);
/* Copies of all sources, or of the sums; mem_free them. `*count` may be 0. */
struct attempt_source *attempts_copy(struct attempts *attempts, bool by_source, size_t *count);

#endif
