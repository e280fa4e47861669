/* SPDX-License-Identifier: Apache-2.0 */
/* Two buffers that change places. */
#include "base/logger/queue.h"

#include "base/clock.h"
#include "base/mem.h"
#include "base/thread.h"

#include <pthread.h>
#include <stdatomic.h>

#define FLUSH_MS 1000
/* Waking the logger's thread costs more than a line does. So when more routine lines than this come in a second, each may wait
 * GATHER_MS for the next ones. */
#define ROUTINE_PER_SECOND 200U
#define GATHER_MS 10U

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t changed;

    /* Under the mutex. */
    bool is_open;
    bool is_woken;
    uint64_t second;        /* of the last routine line */
    uint32_t routine_lines; /* in that second */
    bool was_crowded;       /* the second before had more than ROUTINE_PER_SECOND */
    size_t filled;
    uint64_t lost;
    uint64_t taken; /* what `pushed` was at the last take */
    size_t filling_bytes;
    char *filling;
    char *writing; /* the logger's thread reads it without the mutex */

    /* For log_flush, which may take no mutex. */
    _Atomic uint64_t pushed; /* entries */
    _Atomic uint64_t written;
} queue = {.mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

/* This thread writes the log: it cannot wait for itself. */
static thread_local bool is_writer;

static size_t padded(size_t bytes)
{
    return (bytes + 7) / 8 * 8;
}

void log_queue_open(void)
{
    pthread_mutex_lock(&queue.mutex);
    if (!queue.filling) {
        queue.filling_bytes = LOG_QUEUE_BYTES;
        queue.filling = mem_alloc(LOG_QUEUE_BYTES);
        queue.writing = mem_alloc(LOG_QUEUE_BYTES);
    }
    queue.is_open = true;
    pthread_mutex_unlock(&queue.mutex);
}

void log_queue_close(void)
{
    pthread_mutex_lock(&queue.mutex);
    queue.is_open = false;
    pthread_cond_signal(&queue.changed);
    pthread_mutex_unlock(&queue.mutex);
}

void log_queue_wake(void)
{
    pthread_mutex_lock(&queue.mutex);
    queue.is_woken = true;
    pthread_cond_signal(&queue.changed);
    pthread_mutex_unlock(&queue.mutex);
}

/* Under the mutex. Returns false if the entry has to be dropped. */
static bool make_room(const struct log_entry *entry, size_t bytes)
{
    size_t needed = queue.filled + bytes;

    if (needed > (entry->category == LOG_AUDIT ? LOG_QUEUE_AUDIT_BYTES : LOG_QUEUE_BYTES))
        return false;
    if (needed > queue.filling_bytes) {
        queue.filling_bytes *= 2;
        queue.filling = mem_resize(queue.filling, queue.filling_bytes);
    }
    return true;
}

/* Under the mutex. Routine lines tell of connections that open and close in good order. */
static bool may_wait(const struct log_entry *entry)
{
    uint64_t second = entry->time_us / 1000000U;

    if (entry->category != LOG_CONNECTION || entry->level != LOG_INFO)
        return false;
    if (second != queue.second) {
        queue.was_crowded = second == queue.second + 1 && queue.routine_lines > ROUTINE_PER_SECOND;
        queue.second = second;
        queue.routine_lines = 0;
    }
    return (++queue.routine_lines > ROUTINE_PER_SECOND || queue.was_crowded) &&
           queue.filled < LOG_QUEUE_BYTES / 16;
}

bool log_queue_push(const struct log_entry *entry)
{
    size_t bytes = LOG_ENTRY_HEAD + entry->len;
    bool signals = false;
    bool is_open;

    pthread_mutex_lock(&queue.mutex);
    is_open = queue.is_open;
    if (is_open && make_room(entry, padded(bytes))) {
        queue.is_woken |= !may_wait(entry);
        signals = queue.is_woken || queue.filled == 0;
        memcpy(queue.filling + queue.filled, entry, bytes);
        queue.filled += padded(bytes);
        atomic_fetch_add(&queue.pushed, 1);
    } else if (is_open) {
        queue.lost++;
    }
    pthread_mutex_unlock(&queue.mutex);
    if (signals)
        pthread_cond_signal(&queue.changed);
    return is_open;
}

static void wait_for_entries(unsigned ms)
{
    uint64_t until_ns = clock_mono_ns() + ms * 1000000ULL;
    bool has_time = true;

    while (queue.is_open && !queue.is_woken && queue.filled == 0 && has_time) {
        if (ms > 0)
            has_time = thread_wait_until(&queue.changed, &queue.mutex, until_ns);
        else
            pthread_cond_wait(&queue.changed, &queue.mutex);
    }
}

static void gather_routine_lines(void)
{
    uint64_t until_ns = clock_mono_ns() + GATHER_MS * 1000000ULL;
    bool has_time = queue.filled > 0;

    while (queue.is_open && !queue.is_woken && has_time)
        has_time = thread_wait_until(&queue.changed, &queue.mutex, until_ns);
}

bool log_queue_take(struct log_batch *batch, unsigned ms)
{
    char *bytes;
    bool is_over;

    is_writer = true;
    pthread_mutex_lock(&queue.mutex);
    atomic_store(&queue.written, queue.taken);
    wait_for_entries(ms);
    gather_routine_lines();
    bytes = queue.filling;
    *batch = (struct log_batch){bytes, queue.filled, queue.lost};
    queue.filling = mem_resize(queue.writing, LOG_QUEUE_BYTES); /* it may have grown */
    queue.filling_bytes = LOG_QUEUE_BYTES;
    queue.writing = bytes;
    queue.filled = 0;
    queue.lost = 0;
    queue.is_woken = false;
    queue.taken = atomic_load(&queue.pushed);
    is_over = !queue.is_open && batch->len == 0;
    pthread_mutex_unlock(&queue.mutex);
    return !is_over;
}

bool log_batch_next(const struct log_batch *batch, size_t *at, struct log_entry *entry)
{
    if (*at >= batch->len)
        return false;
    memcpy(entry, batch->bytes + *at, LOG_ENTRY_HEAD);
    memcpy(entry->text, batch->bytes + *at + LOG_ENTRY_HEAD, entry->len);
    *at += padded(LOG_ENTRY_HEAD + entry->len);
    return true;
}

void log_flush(void)
{
    const struct timespec pause = {.tv_nsec = 1000000};
    uint64_t wanted = atomic_load(&queue.pushed);

    for (unsigned ms = 0; ms < FLUSH_MS && !is_writer && atomic_load(&queue.written) < wanted; ms++)
        nanosleep(&pause, NULL);
}
