/* SPDX-License-Identifier: Apache-2.0 */
/* The log's threads: the writer (batches), the helper (segments ahead, checkpoints);
 * the reader is in fetch.c. */
#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "storage/clean/clean.h"
#include "storage/fetch/fetch_internal.h"
#include "storage/log/checkpoint_copy.h"
#include "storage/log/newest_batch.h"

#include <errno.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

/* After this long without a batch an empty one follows, a seal. What stands before a
 * valid batch is known to have been whole, so later damage to it is not taken for a batch
 * that a power cut interrupted. */
#define SEAL_AFTER_MS 500
/* A checkpoint that could not be written is tried again after this part of the log between two. */
#define RETRY_PART 16U
/* The shortest that Linux gives; 1.4 to 2.8 ms are usual. */
#define WRITER_SLICE_NS 100000U

static uint64_t in_ms(uint64_t ms)
{
    return clock_mono_ns() + ms * 1000000U;
}

/* Sleep until something is submitted, the node stops, or the seal is due: then false. No
 * wake-up is missed: the writer sets the flag and then looks for work, a submitter adds work
 * and then looks at the flag. */
static bool sleep_until_submitted(struct log *log)
{
    uint64_t until = in_ms(SEAL_AFTER_MS);
    bool has_time = true;

    atomic_store(&log->is_idle, true);
    pthread_mutex_lock(&log->wake_mutex);
    atomic_store_explicit(&log->is_sleeping, true, memory_order_seq_cst);
    while (has_time && !atomic_load(&log->submitted) && !atomic_load(&log->is_stopping)) {
        if (log->is_sealed)
            pthread_cond_wait(&log->wake, &log->wake_mutex);
        else
            has_time = thread_wait_until(&log->wake, &log->wake_mutex, until);
    }
    atomic_store_explicit(&log->is_sleeping, false, memory_order_seq_cst);
    pthread_mutex_unlock(&log->wake_mutex);
    return has_time;
}

/* struct sched_attr of sched_setattr(2): libraries and kernel headers define
 * it in ways that do not fit. */
struct thread_attributes {
    uint32_t size;
    uint32_t policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t slice_ns; /* of an ordinary thread, from Linux 6.12 on */
    uint64_t deadline;
    uint64_t period;
};

/* The writer works for microseconds and then waits for the disk. Where other processes keep all
 * cores busy, it would wait for the end of their time slice each time it wakes; a thread that asks
 * for a shorter one comes first (bench/README.md). This needs no privilege. Older kernels
 * ignore it, some sandboxes refuse it: both are fine. */
static void ask_for_short_slices(void)
{
    struct thread_attributes attributes = {.size = sizeof attributes};

    if (syscall(SYS_sched_getattr, 0, &attributes, sizeof attributes, 0) != 0 ||
        attributes.policy != SCHED_OTHER)
        return;
    attributes.slice_ns = WRITER_SLICE_NS;
    if (syscall(SYS_sched_setattr, 0, &attributes, 0) != 0)
        log_debug("the log's writer has ordinary time slices", "error='%s'", err_text(-errno));
}

static void *writer_main(void *arg)
{
    struct log *log = arg;
    bool seals = false;

    ask_for_short_slices();
    for (;;) {
        atomic_store(&log->is_idle, false);
        if (log_take_submitted(log) || seals) {
            if (log_write_batch(log, seals) != 0)
                break;
            newest_batch_note(log);
            seals = false;
            continue;
        }
        if (atomic_load(&log->is_stopping))
            break;
        seals = !sleep_until_submitted(log);
    }
    /* A clean stop ends in a seal, too. */
    if (!log->is_sealed && atomic_load(&log->failure) == 0 && log_write_batch(log, true) == 0)
        newest_batch_note(log);
    atomic_store(&log->is_idle, true);
    return NULL;
}

/* ---- the helper ---- */

/* While the log ends, nothing is cleaned. Thread: under the mutex. */
static bool may_clean(const struct log *log)
{
    return !log->is_ending && !atomic_load(&log->is_stopping) && atomic_load(&log->failure) == 0;
}

static void write_checkpoint(struct log *log, struct log_checkpoint *checkpoint)
{
    bool does_next_wait;
    bool is_short;
    int rc;

    rc = checkpoint_write(checkpoint);
    if (rc == 0) {
        clean_take(log, checkpoint);
    } else {
        log_warn("cannot write a checkpoint; the previous one is kept. Check the disk",
                 "error='%s'", err_text(rc));
        checkpoint_free(checkpoint);
        room_note_change(log, false);
    }
    pthread_mutex_lock(&log->mutex);
    clean_note_end(log, rc);
    log->is_checkpointing = false;
    does_next_wait = log->does_checkpoint_wait;
    log->does_checkpoint_wait = false;
    if (rc != 0) /* the next is due after a small part of what else lies between two */
        log->since_checkpoint = MAX(log->since_checkpoint,
                                    log->settings.checkpoint_bytes / RETRY_PART * (RETRY_PART - 1));
    is_short = room_is_short(log);
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
    if (is_short)
        segments_drop_spares(log);
    if (does_next_wait)
        log_ask_for_room(log);
}

enum helper_job { HELPER_STOP, HELPER_PREPARE, HELPER_CHECKPOINT, HELPER_CLEAN, HELPER_ASK };

static void wait_for_change(struct log *log, uint64_t until)
{
    if (until == UINT64_MAX)
        pthread_cond_wait(&log->changed, &log->mutex);
    else
        thread_wait_until(&log->changed, &log->mutex, until);
}

/* Before it stops, the helper writes a checkpoint that is ready, unless the log has failed. It ends
 * after the writer, which may need another segment for what was submitted before the stop. */
static enum helper_job next_job(struct log *log, struct log_checkpoint **checkpoint)
{
    enum helper_job job = HELPER_STOP;
    bool found = false;

    pthread_mutex_lock(&log->mutex);
    while (!found) {
        bool has_failed = atomic_load(&log->failure) != 0;
        uint64_t until = UINT64_MAX;
        bool is_ready;
        found = true;
        *checkpoint = log->pending;
        is_ready = *checkpoint && (has_failed || checkpoint_is_durable(*checkpoint));
        /* On a full disk the checkpoint comes first: it may let go of what fills it. */
        if (!(log->is_space_low && is_ready) && room_is_due(log, &until)) {
            job = HELPER_PREPARE;
        } else if (is_ready) {
            log->pending = NULL;
            job = HELPER_CHECKPOINT;
        } else if (may_clean(log) && clean_is_ready(log, &until)) {
            job = HELPER_CLEAN;
        } else if (may_clean(log) && clean_wants_checkpoint(log, &until)) {
            job = HELPER_ASK;
        } else if (!log->has_writer_ended) {
            found = false;
            wait_for_change(log, until);
        }
    }
    pthread_mutex_unlock(&log->mutex);
    return job;
}

static void *helper_main(void *arg)
{
    struct log *log = arg;
    struct log_checkpoint *checkpoint;

    for (;;) {
        switch (next_job(log, &checkpoint)) {
        case HELPER_PREPARE:
            room_prepare(log);
            break;
        case HELPER_CHECKPOINT:
            write_checkpoint(log, checkpoint);
            break;
        case HELPER_CLEAN:
            clean_step(log);
            break;
        case HELPER_ASK:
            log_ask_for_room(log);
            break;
        case HELPER_STOP:
            return NULL;
        }
    }
}

/* ---- life ---- */

/* The writer is gone: its seal may have needed another segment. */
static void stop_helper(struct log *log)
{
    atomic_store(&log->is_stopping, true);
    pthread_mutex_lock(&log->mutex);
    log->has_writer_ended = true;
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
    pthread_join(log->helper, NULL);
}

static void stop_writer(struct log *log)
{
    atomic_store(&log->is_stopping, true);
    pthread_mutex_lock(&log->wake_mutex);
    pthread_cond_signal(&log->wake);
    pthread_mutex_unlock(&log->wake_mutex);
    pthread_mutex_lock(&log->mutex);
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
    pthread_join(log->writer, NULL);
}

static int start_threads(struct log *log)
{
    int rc = fetch_start(log);

    if (rc != 0)
        return rc;
    log->has_threads = true; /* the writer looks at it from its first batch on */
    rc = thread_start(&log->helper, "log-helper", helper_main, log);
    if (rc == 0) {
        rc = thread_start(&log->writer, "log-writer", writer_main, log);
        if (rc != 0)
            stop_helper(log);
    }
    if (rc != 0) {
        log->has_threads = false;
        fetch_end_thread(log);
        /* The spill is started again later. */
        atomic_store(&log->is_stopping, false);
        log->has_writer_ended = false;
    }
    return rc;
}

int log_start(struct log *log, struct log_error *error)
{
    int rc = log->settings.recovers ? atomic_load(&log->disk->shortage) : 0;

    /* What --recover could not read may be whole, and the next checkpoint would drop it for good. */
    if (rc != 0)
        return log_error_set(error, rc, "", 0, "cannot be read: %s", err_text(rc));
    rc = checkpoint_copy_start(log);
    if (rc != 0)
        return log_error_set(error, rc, "", 0,
                             "cannot rename or remove the copy of a checkpoint: %s", err_text(rc));
    if (!log->file) /* else an earlier try has failed at the threads */
        rc = log->position.segment == 0 ? segment_open_first(log) : segment_open_last(log);
    if (rc == 0)
        rc = newest_batch_open(log);
    if (rc != 0)
        return log_error_set(error, rc, "", 0, "cannot open a segment to write to: %s",
                             err_text(rc));
    /* What the replay needed is as large as a segment. */
    segment_reader_close(&log->reader);
    rc = log->settings.is_threaded ? start_threads(log) : 0;
    if (rc != 0)
        return log_error_set(error, rc, "", 0, "cannot start threads: %s", err_text(rc));
    disk_wait_out_shortages(log->disk);
    checkpoint_copy_request(log);
    return 0;
}

int log_start_reading(struct log *log)
{
    segment_reader_close(&log->reader);
    return fetch_start(log);
}

static int write_submitted(struct log *log)
{
    int rc = 0;

    while (rc == 0 && log_take_submitted(log))
        rc = log_write_batch(log, false);
    return rc;
}

/* A step of cleaning for each of the log. */
static void clean_unthreaded(struct log *log)
{
    uint64_t until = UINT64_MAX;

    if (!may_clean(log))
        return;
    if (clean_is_ready(log, &until))
        clean_step(log);
    else if (clean_wants_checkpoint(log, &until))
        log_ask_for_room(log);
}

int log_step(struct log *log)
{
    int rc;

    BUG_ON(log->has_threads, "the log has threads for this");
    rc = write_submitted(log);
    fetch_step(log);
    if (rc != 0)
        return rc;
    if (log->pending && checkpoint_is_durable(log->pending)) {
        struct log_checkpoint *checkpoint = log->pending;
        log->pending = NULL;
        write_checkpoint(log, checkpoint);
    }
    if (log->room.keeps_reserve && room_is_due(log, &(uint64_t){UINT64_MAX}))
        room_prepare(log);
    clean_unthreaded(log);
    return atomic_load(&log->failure);
}

int log_wait_idle(struct log *log)
{
    if (!log->has_threads)
        return log_step(log);
    pthread_mutex_lock(&log->mutex);
    log->is_ending = true;
    pthread_cond_broadcast(&log->changed);
    /* The writer tells nobody that it is idle, so look every millisecond. */
    while (atomic_load(&log->failure) == 0 &&
           (atomic_load(&log->submitted) || !atomic_load(&log->is_idle) || log->is_checkpointing))
        thread_wait_until(&log->changed, &log->mutex, in_ms(1));
    log->is_ending = false;
    pthread_mutex_unlock(&log->mutex);
    return atomic_load(&log->failure);
}

void log_stop(struct log *log)
{
    disk_limit_waiting(log->disk);
    if (log->has_threads) {
        stop_writer(log);
        stop_helper(log);
        log->has_threads = false;
    }
    fetch_stop(log);
}
