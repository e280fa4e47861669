/* SPDX-License-Identifier: Apache-2.0 */
/* What callers see: adding and saving only queue, the threads do the rest. */
#include "cluster/metadata/agreement_internal.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/thread.h"

#include <stdio.h>

/* A request of the writer is small, and it has another endpoint to ask before contact is lost. What the reader asks for
 * may take longer. */
#define WRITE_MS 2000U
#define READ_MS 15000U
#define FULL_BYTES (64U << 20)

static struct agreement_etcd *agreement_of(struct agreement *base)
{
    return CONTAINER_OF(base, struct agreement_etcd, base);
}

static uint64_t add(struct agreement *base, struct str bytes)
{
    struct agreement_etcd *agreement = agreement_of(base);
    struct added *added = mem_alloc(sizeof *added + bytes.len);
    uint64_t number;

    BUG_ON(bytes.len > AGREED_ENTRY_MAX, "an entry of %zu bytes", bytes.len);
    added->len = bytes.len;
    if (bytes.len > 0)
        memcpy(added->bytes, bytes.data, bytes.len);
    pthread_mutex_lock(&agreement->mutex);
    number = added->number = ++agreement->last_number;
    list_push_back(&agreement->waiting, &added->link);
    agreement->waiting_bytes += bytes.len;
    if (agreement->waiting_bytes > FULL_BYTES)
        atomic_store(&agreement->is_full, true);
    pthread_cond_signal(&agreement->changed);
    pthread_mutex_unlock(&agreement->mutex);
    return number;
}

static void withdraw(struct agreement *base, uint64_t number)
{
    struct agreement_etcd *agreement = agreement_of(base);

    pthread_mutex_lock(&agreement->mutex);
    *RING_PUSH(&agreement->withdrawn, uint64_t) = number;
    pthread_mutex_unlock(&agreement->mutex);
}

static void save(struct agreement *base, uint64_t place, struct str state)
{
    struct agreement_etcd *agreement = agreement_of(base);
    struct saving *saving = mem_alloc_zero(sizeof *saving + state.len);
    struct saving *old;

    saving->saved.place = place;
    saving->saved.author = agreement->settings.author;
    saving->len = state.len;
    if (state.len > 0)
        memcpy(saving->bytes, state.data, state.len);
    pthread_mutex_lock(&agreement->mutex);
    old = agreement->next_saving;
    agreement->next_saving = saving;
    pthread_cond_signal(&agreement->changed);
    pthread_mutex_unlock(&agreement->mutex);
    mem_free(old);
}

static void trouble(struct agreement *base, struct agreement_trouble *out)
{
    struct agreement_etcd *agreement = agreement_of(base);

    pthread_mutex_lock(&agreement->mutex);
    *out = agreement->trouble;
    pthread_mutex_unlock(&agreement->mutex);
}

/* ---- life ---- */

static void free_entries(struct list *entries)
{
    struct list *link;

    while ((link = list_pop_front(entries)) != NULL)
        mem_free(CONTAINER_OF(link, struct added, link));
}

static void free_all(struct agreement_etcd *agreement)
{
    free_entries(&agreement->waiting);
    free_entries(&agreement->batch);
    mem_free(agreement->withdrawn.items);
    mem_free(agreement->next_saving);
    mem_free(agreement->saving);
    etcd_free(agreement->writes);
    etcd_free(agreement->reads);
    pthread_cond_destroy(&agreement->changed);
    pthread_mutex_destroy(&agreement->mutex);
    mem_free(agreement);
}

static void stop(struct agreement_etcd *agreement)
{
    pthread_mutex_lock(&agreement->mutex);
    atomic_store(&agreement->stops, true);
    pthread_cond_broadcast(&agreement->changed);
    pthread_mutex_unlock(&agreement->mutex);
}

static void close_agreement(struct agreement *base)
{
    struct agreement_etcd *agreement = agreement_of(base);

    stop(agreement);
    pthread_join(agreement->reader, NULL);
    pthread_join(agreement->writer, NULL);
    free_all(agreement);
}

static const struct agreement_ops ops = {
    .add = add, .save = save, .close = close_agreement, .trouble = trouble, .withdraw = withdraw};

static bool start(struct agreement_etcd *agreement)
{
    if (thread_start(&agreement->reader, "agree-read", agreement_read, agreement) != 0)
        return false;
    if (thread_start(&agreement->writer, "agree-write", agreement_write, agreement) == 0)
        return true;
    stop(agreement);
    pthread_join(agreement->reader, NULL);
    return false;
}

static void init(struct agreement_etcd *agreement)
{
    agreement->base.ops = &ops;
    pthread_mutex_init(&agreement->mutex, NULL);
    pthread_cond_init(&agreement->changed, NULL);
    list_init(&agreement->waiting);
    list_init(&agreement->batch);
    atomic_store(&agreement->answered_ms, clock_mono_ms());
}

static int check_prefix(const char *prefix, char *error)
{
    if (strlen(prefix) <= AGREEMENT_PREFIX_MAX)
        return 0;
    snprintf(error, ETCD_ERROR_MAX, "the etcd key prefix is longer than %u characters",
             AGREEMENT_PREFIX_MAX);
    return ERR_USAGE;
}

int agreement_etcd_open(const struct agreement_etcd_settings *settings,
                        const struct agreement_events *events, struct agreement **out,
                        char error[ETCD_ERROR_MAX])
{
    struct agreement_etcd *agreement = mem_alloc_zero(sizeof *agreement);
    struct etcd_settings etcd = {
        .endpoints = settings->endpoints,
        .endpoint_count = settings->endpoint_count,
        .total_ms = WRITE_MS,
        .resends = true,
        .tls = settings->tls,
        .login = settings->login,
        .is_behind_door = settings->is_behind_door,
        .stops = &agreement->stops,
    };
    int rc;

    *out = &agreement->base; /* before the threads start, since events may use it */
    init(agreement);
    agreement->settings = *settings;
    agreement->events = *events;
    rc = check_prefix(settings->prefix, error);
    if (rc == 0)
        rc = etcd_new(&etcd, &agreement->writes, error);
    etcd.total_ms = READ_MS;
    etcd.resends = false;
    if (rc == 0)
        rc = etcd_new(&etcd, &agreement->reads, error);
    if (rc == 0 && !start(agreement)) {
        snprintf(error, ETCD_ERROR_MAX, "cannot start a thread");
        rc = ERR_USAGE;
    }
    if (rc != 0) {
        free_all(agreement);
        *out = NULL;
    }
    return rc;
}
