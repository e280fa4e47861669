/* SPDX-License-Identifier: Apache-2.0 */
/* A login costs a digest, so a search through the sources is nothing beside it. */
#include "auth/user/attempts.h"

#include "base/attr.h"
#include "base/bug.h"
#include "base/mem.h"

#include <stdio.h>

void attempts_init(struct attempts *attempts)
{
    *attempts = (struct attempts){.sums[0].protocol = ATTEMPT_FIRST_PROTOCOL, .sum_count = 1};
    pthread_mutex_init(&attempts->mutex, NULL);
}

void attempts_fini(struct attempts *attempts)
{
    mem_free(attempts->sources);
    pthread_mutex_destroy(&attempts->mutex);
}

/* NULL: there is no room for one more. */
static struct attempt_source *find_source(struct attempts *attempts, const char *protocol,
                                          const struct sockaddr_storage *peer, struct str user)
{
    struct attempt_source wanted = {.protocol = protocol};
    struct attempt_source *source = attempts->sources;

    address_format(peer, wanted.address);
    *strrchr(wanted.address, ':') = '\0'; /* the port */
    snprintf(wanted.user, sizeof wanted.user, "%.*s", STR_ARG(user));
    for (; source < attempts->sources + attempts->source_count; source++)
        if (strcmp(source->address, wanted.address) == 0 &&
            strcmp(source->user, wanted.user) == 0 && strcmp(source->protocol, protocol) == 0)
            return source;
    if (attempts->source_count == ATTEMPT_SOURCES_MAX)
        return NULL;
    attempts->source_count++;
    *source = wanted;
    return source;
}

static struct attempt_source *find_sum(struct attempts *attempts, const char *protocol)
{
    for (size_t i = 0; i < attempts->sum_count; i++)
        if (strcmp(attempts->sums[i].protocol, protocol) == 0)
            return &attempts->sums[i];
    BUG_ON(attempts->sum_count == ATTEMPT_PROTOCOLS_MAX, "logins name too many protocols");
    attempts->sums[attempts->sum_count].protocol = protocol;
    return &attempts->sums[attempts->sum_count++];
}

static void count(struct attempt_source *source, bool has_succeeded)
{
    source->succeeded += has_succeeded;
    source->failed += !has_succeeded;
}

void attempts_note(struct attempts *attempts, const char *protocol,
                   const struct sockaddr_storage *peer, struct str user, bool has_succeeded)
{
    struct attempt_source *source;

    pthread_mutex_lock(&attempts->mutex);
    count(find_sum(attempts, protocol), has_succeeded);
    source = attempts->sources ? find_source(attempts, protocol, peer, user) : NULL;
    if (source)
        count(source, has_succeeded);
    pthread_mutex_unlock(&attempts->mutex);
}

void attempts_reset(struct attempts *attempts)
{
    pthread_mutex_lock(&attempts->mutex);
    for (size_t i = 0; i < attempts->sum_count; i++)
        attempts->sums[i].succeeded = attempts->sums[i].failed = 0;
    attempts->source_count = 0;
    pthread_mutex_unlock(&attempts->mutex);
}

void attempts_track_sources(struct attempts *attempts, bool tracks)
{
    pthread_mutex_lock(&attempts->mutex);
    if (tracks != (attempts->sources != NULL)) {
        mem_free(attempts->sources);
        attempts->sources =
            tracks ? mem_alloc(ATTEMPT_SOURCES_MAX * sizeof *attempts->sources) : NULL;
        attempts->source_count = 0;
    }
    pthread_mutex_unlock(&attempts->mutex);
}

struct attempt_source *attempts_copy(struct attempts *attempts, bool by_source, size_t *count)
{
    const struct attempt_source *from = attempts->sums;
    struct attempt_source *copy;

    pthread_mutex_lock(&attempts->mutex);
    *count = attempts->sum_count;
    if (by_source) {
        from = attempts->sources;
        *count = attempts->source_count;
    }
    copy = mem_alloc((*count + 1) * sizeof *copy);
    if (*count > 0)
        memcpy(copy, from, *count * sizeof *copy);
    pthread_mutex_unlock(&attempts->mutex);
    return copy;
}
