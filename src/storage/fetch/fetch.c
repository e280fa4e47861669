/* SPDX-License-Identifier: Apache-2.0 */
/* Fetching: askers submit, the reader answers in rounds, the asker's stream takes.
 *
 *   asker         log_fetch_submit      pushes on fetcher->submitted, wakes the reader
 *   reader        take_submitted        the queue first..last, oldest first
 *                 fetch_resolve         ids to places, or the fetch waits for a part
 *                 fetch_read            places of a round sorted, merged, read, answered
 *   stream        log_fetch_take        takes the answers; not those of log_fetch_wait
 *
 * A segment is kept from being recycled by the number of the round that reads it: ending the round
 * lets go of all at once. */
#include "base/bug.h"
#include "base/descriptors.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/thread.h"
#include "storage/fetch/fetch_internal.h"

/* ---- the asker's side ---- */

static void wake_reader(struct fetcher *fetcher)
{
    pthread_mutex_lock(&fetcher->mutex);
    fetcher->has_news = true;
    pthread_cond_signal(&fetcher->wake);
    pthread_mutex_unlock(&fetcher->mutex);
}

static void answer_all(struct log *log);

/* The flags go up before the last look, the push comes before the look at the flags: one side sees
 * the other, when the reader goes to sleep and when the log stops. */
static void submit(struct log *log, struct log_fetch *fetch)
{
    struct fetcher *fetcher = log->fetcher;
    struct log_fetch *head = atomic_load_explicit(&fetcher->submitted, memory_order_relaxed);

    fetch->buffers = NULL;
    fetch->waits_for = 0;
    do {
        fetch->next = head;
    } while (!atomic_compare_exchange_weak_explicit(&fetcher->submitted, &head, fetch,
                                                    memory_order_seq_cst, memory_order_relaxed));
    if (UNLIKELY(atomic_load_explicit(&fetcher->is_closed, memory_order_seq_cst)))
        answer_all(log);
    else if (atomic_load_explicit(&fetcher->is_sleeping, memory_order_seq_cst))
        wake_reader(fetcher);
}

void log_fetch_submit(struct log *log, struct log_fetch *fetch)
{
    fetch->waiter = NULL;
    submit(log, fetch);
}

/* On the stack of who waits. */
struct fetch_waiter {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool is_answered;
};

void log_fetch_wait(struct log *log, struct log_fetch *fetch)
{
    struct fetch_waiter waiter = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, false};

    fetch->waiter = &waiter;
    submit(log, fetch);
    pthread_mutex_lock(&waiter.mutex);
    while (!waiter.is_answered)
        pthread_cond_wait(&waiter.changed, &waiter.mutex);
    pthread_mutex_unlock(&waiter.mutex);
    pthread_cond_destroy(&waiter.changed);
    pthread_mutex_destroy(&waiter.mutex);
}

/* Signal under the mutex: the waiter is gone as soon as it can look. */
static void tell_waiter(struct fetch_waiter *waiter)
{
    pthread_mutex_lock(&waiter->mutex);
    waiter->is_answered = true;
    pthread_cond_signal(&waiter->changed);
    pthread_mutex_unlock(&waiter->mutex);
}

static void tell_helper(struct log *log)
{
    pthread_mutex_lock(&log->mutex);
    log->fetcher->is_helper_answered = true;
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
}

void fetch_for_helper(struct log *log, struct log_fetch *fetch)
{
    struct fetcher *fetcher = log->fetcher;

    if (fetch->count == 0)
        return;
    fetch->stream = &fetcher->helper_stream;
    fetcher->is_helper_answered = false;
    log_fetch_submit(log, fetch);
    if (!log->has_threads)
        fetch_step(log);
    pthread_mutex_lock(&log->mutex);
    while (!fetcher->is_helper_answered)
        pthread_cond_wait(&log->changed, &log->mutex);
    pthread_mutex_unlock(&log->mutex);
}

static struct log_fetch *oldest_first(struct log_fetch *newest)
{
    struct log_fetch *oldest = NULL;

    while (newest) {
        struct log_fetch *next = newest->next;
        newest->next = oldest;
        oldest = newest;
        newest = next;
    }
    return oldest;
}

struct log_fetch *log_fetch_take(struct log_stream *stream)
{
    /* The look first: a shard asks in each turn. */
    if (!atomic_load_explicit(&stream->fetched, memory_order_relaxed))
        return NULL;
    /* Acquire: the answers. */
    return oldest_first(atomic_exchange_explicit(&stream->fetched, NULL, memory_order_acquire));
}

void log_fetch_counts(struct log *log, uint64_t *read, uint64_t *asked)
{
    *read = atomic_load_explicit(&log->fetcher->bytes_read, memory_order_relaxed);
    *asked = atomic_load_explicit(&log->fetcher->bytes_asked, memory_order_relaxed);
}

/* ---- the reader's side ---- */

static void push_answer(struct log_fetch *fetch)
{
    struct log_stream *stream = fetch->stream;
    struct log_fetch *head = atomic_load_explicit(&stream->fetched, memory_order_relaxed);

    /* Release: the answers. The fetch may be gone as soon as this is done. */
    do {
        fetch->next = head;
    } while (!atomic_compare_exchange_weak_explicit(&stream->fetched, &head, fetch,
                                                    memory_order_release, memory_order_relaxed));
}

static void tell_streams(struct log *log, uint64_t streams)
{
    const struct log_events *events = &log->settings.events;

    for (; streams != 0 && events->fetched; streams &= streams - 1)
        events->fetched(events->context, (uint16_t)__builtin_ctzll(streams));
}

void fetch_answer(struct log *log, struct log_fetch *fetch)
{
    if (fetch->stream == &log->fetcher->helper_stream) {
        tell_helper(log);
        return;
    }
    if (fetch->waiter) {
        tell_waiter(fetch->waiter);
        return;
    }
    log->fetcher->round.told |= 1ULL << fetch->stream->id;
    push_answer(fetch);
}

void fetch_tell(struct log *log)
{
    tell_streams(log, log->fetcher->round.told);
    log->fetcher->round.told = 0;
}

/* The log was stopped: nothing is read any more. Any thread. */
static void answer_all(struct log *log)
{
    struct log_fetch *fetch = oldest_first(
        atomic_exchange_explicit(&log->fetcher->submitted, NULL, memory_order_seq_cst));
    int failure = atomic_load(&log->failure);
    uint64_t told = 0;

    while (fetch) {
        struct log_fetch *next = fetch->next;
        for (uint32_t i = 0; i < fetch->count; i++) {
            fetch->records[i].payload = NULL;
            fetch->records[i].rc = failure ? failure : ERR_NOT_FOUND;
        }
        if (fetch->waiter) {
            tell_waiter(fetch->waiter);
        } else {
            told |= 1ULL << fetch->stream->id;
            push_answer(fetch);
        }
        fetch = next;
    }
    tell_streams(log, told);
}

static void take_submitted(struct fetcher *fetcher)
{
    /* Acquire: what is asked for. */
    struct log_fetch *newest =
        atomic_exchange_explicit(&fetcher->submitted, NULL, memory_order_seq_cst);
    struct log_fetch *oldest = oldest_first(newest);

    if (!oldest)
        return;
    if (fetcher->first)
        fetcher->last->next = oldest;
    else
        fetcher->first = oldest;
    fetcher->last = newest;
}

static void wait_for_part(struct fetcher *fetcher, struct log_fetch *fetch)
{
    fetch->next = fetcher->waiting;
    fetcher->waiting = fetch;
}

/* Fill the round; how many fetches were settled? `give_up`: what has no
 * place now is answered with it. */
static uint32_t fill_round(struct log *log, int give_up)
{
    struct fetcher *fetcher = log->fetcher;
    struct log_fetch *waiting = fetcher->waiting;
    uint32_t count = 0;

    fetcher->waiting = NULL;
    atomic_store_explicit(&fetcher->waits, false, memory_order_seq_cst);
    while (waiting) {
        struct log_fetch *fetch = waiting;
        waiting = fetch->next;
        if (fetch_resolve(log, fetch, give_up))
            count++;
        else
            wait_for_part(fetcher, fetch);
    }
    while (fetcher->first && count < FETCH_ROUND && fetcher->round.records < FETCH_ROUND_RECORDS) {
        struct log_fetch *fetch = fetcher->first;
        fetcher->first = fetch->next;
        if (fetch_resolve(log, fetch, give_up))
            count++;
        else
            wait_for_part(fetcher, fetch);
    }
    return count;
}

static void end_round(struct log *log)
{
    pthread_mutex_lock(&log->mutex);
    log->fetcher->round_number++;
    pthread_mutex_unlock(&log->mutex);
}

/* Rounds until nothing is left but what waits for a batch. */
static void answer_ready(struct log *log, int give_up)
{
    uint32_t count;

    do {
        take_submitted(log->fetcher);
        count = fill_round(log, give_up);
        fetch_read(log);
        fetch_tell(log);
        end_round(log);
    } while (count > 0 || log->fetcher->first);
}

static bool sleep_until_news(struct fetcher *fetcher)
{
    bool goes_on;

    pthread_mutex_lock(&fetcher->mutex);
    atomic_store_explicit(&fetcher->is_sleeping, true, memory_order_seq_cst);
    while (!fetcher->has_news && !fetcher->is_ending &&
           !atomic_load_explicit(&fetcher->submitted, memory_order_seq_cst))
        pthread_cond_wait(&fetcher->wake, &fetcher->mutex);
    atomic_store_explicit(&fetcher->is_sleeping, false, memory_order_seq_cst);
    fetcher->has_news = false;
    goes_on = !fetcher->is_ending;
    pthread_mutex_unlock(&fetcher->mutex);
    return goes_on;
}

static void *reader_main(void *arg)
{
    struct log *log = arg;

    while (sleep_until_news(log->fetcher))
        answer_ready(log, 0);
    return NULL;
}

void fetch_news(struct log *log)
{
    if (log->fetcher->has_thread)
        wake_reader(log->fetcher);
}

/* ---- life ---- */

struct fetcher *fetcher_new(struct log *log)
{
    struct fetcher *fetcher = mem_alloc_aligned(alignof(struct fetcher), sizeof *fetcher);

    *fetcher = (struct fetcher){.round_number = 1, .round.guess = FETCH_GUESS_MAX};
    fetcher->files_max = MIN(MAX(descriptor_share() / 4, 1U), FETCH_FILES);
    pthread_mutex_init(&fetcher->mutex, NULL);
    pthread_cond_init(&fetcher->wake, NULL);
    fetch_pool_init(&fetcher->pool);
    stream_init(&fetcher->helper_stream, log, 0);
    return fetcher;
}

void fetcher_free(struct fetcher *fetcher)
{
    stream_fini(&fetcher->helper_stream);
    fetch_pool_fini(&fetcher->pool);
    pthread_cond_destroy(&fetcher->wake);
    pthread_mutex_destroy(&fetcher->mutex);
    mem_free(fetcher->round.wants);
    mem_free(fetcher);
}

int fetch_start(struct log *log)
{
    int rc = thread_start(&log->fetcher->thread, "log-reader", reader_main, log);

    log->fetcher->has_thread = rc == 0;
    return rc;
}

void fetch_written(struct log *log)
{
    if (atomic_load_explicit(&log->fetcher->waits, memory_order_seq_cst))
        fetch_news(log);
}

void fetch_step(struct log *log)
{
    if (!atomic_load(&log->fetcher->is_closed))
        answer_ready(log, 0);
}

void fetch_end_thread(struct log *log)
{
    struct fetcher *fetcher = log->fetcher;

    if (!fetcher->has_thread)
        return;
    pthread_mutex_lock(&fetcher->mutex);
    fetcher->is_ending = true;
    pthread_cond_signal(&fetcher->wake);
    pthread_mutex_unlock(&fetcher->mutex);
    pthread_join(fetcher->thread, NULL);
    fetcher->has_thread = false;
    fetcher->is_ending = false;
}

void fetch_stop(struct log *log)
{
    struct fetcher *fetcher = log->fetcher;
    int failure = atomic_load(&log->failure);

    fetch_end_thread(log);
    answer_ready(log, failure ? failure : ERR_NOT_FOUND);
    atomic_store_explicit(&fetcher->is_closed, true, memory_order_seq_cst);
    answer_all(log);
}
