/* SPDX-License-Identifier: Apache-2.0 */
/* The logger's thread, and what others ask of it. */
#include "base/logger/logger.h"

#include "base/arena.h"
#include "base/clock.h"
#include "base/logger/audit.h"
#include "base/logger/queue.h"
#include "base/logger/repeats.h"
#include "base/mem.h"
#include "base/thread.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#define ROTATE_WAIT_S 30
#define STOP_WAIT_S 5
#define REPEATS_LOOK_MS 1000

struct output_set {
    uint32_t number;
    struct arena arena; /* texts of `setup` */
    struct logger_setup setup;
    struct log_output outputs[LOG_OUTPUTS_MAX];
};

/* The one object of the process besides the shard pointers that everybody reaches. */
static struct {
    pthread_t thread;
    bool is_running;
    pthread_mutex_t mutex;
    pthread_cond_t rotated;

    /* Under the mutex. */
    struct output_set *next; /* takes the place of `current` */
    uint64_t rotations_done;
    int rotation_error;

    _Atomic uint64_t rotations_wanted;
    _Atomic uint32_t setups;

    /* The thread's. */
    struct output_set *current;
    struct log_repeats repeats;
} logger = {.mutex = PTHREAD_MUTEX_INITIALIZER, .rotated = PTHREAD_COND_INITIALIZER};

/* ---- outputs ---- */

static const char *copy_text(struct arena *arena, const char *text)
{
    return text ? arena_copy(arena, str_from_c(text)).data : NULL;
}

static void copy_texts(struct arena *arena, struct log_output_setup *setup)
{
    struct log_format *format = &setup->format;

    if (format->colors) {
        const char **colors = arena_take(arena, LOG_NONE * sizeof *colors);
        for (size_t level = 0; level < LOG_NONE; level++)
            colors[level] = copy_text(arena, format->colors[level]);
        format->colors = colors;
    }
    format->pattern = copy_text(arena, format->pattern);
    format->field_map = copy_text(arena, format->field_map);
    format->verbosity_map = copy_text(arena, format->verbosity_map);
    setup->path = copy_text(arena, setup->path);
    setup->rotation.date = copy_text(arena, setup->rotation.date);
    setup->syslog.identity = copy_text(arena, setup->syslog.identity);
    setup->syslog.host = copy_text(arena, setup->syslog.host);
    setup->syslog.port = copy_text(arena, setup->syslog.port);
    setup->syslog.fields = copy_text(arena, setup->syslog.fields);
}

static void set_free(struct output_set *set)
{
    if (!set)
        return;
    for (size_t i = 0; i < set->setup.count; i++)
        log_output_close(&set->outputs[i]);
    arena_fini(&set->arena);
    mem_free(set);
}

static int set_new(const struct logger_setup *setup, const struct log_output_setup **wrong,
                   struct output_set **out)
{
    struct output_set *set = mem_alloc_zero(sizeof *set);

    *out = NULL;
    set->number = atomic_fetch_add(&logger.setups, 1) + 1;
    for (size_t i = 0; i < setup->count; i++) {
        int rc;
        set->setup.outputs[i] = setup->outputs[i];
        copy_texts(&set->arena, &set->setup.outputs[i]);
        rc = log_output_open(&set->outputs[i], &set->setup.outputs[i]);
        if (rc != 0) {
            *wrong = &setup->outputs[i];
            set_free(set);
            return rc;
        }
        set->setup.count++;
    }
    *out = set;
    return 0;
}

static void set_levels(const struct logger_setup *setup, uint32_t number)
{
    struct log_levels levels[LOG_OUTPUTS_MAX];

    for (size_t i = 0; i < setup->count; i++)
        levels[i] = setup->outputs[i].levels;
    log_levels_set(levels, setup->count, number);
}

/* ---- the thread ---- */

static void flush_all(struct output_set *set)
{
    for (size_t i = 0; i < set->setup.count; i++)
        log_output_flush(&set->outputs[i]);
}

/* The first entry that was judged by new levels goes to the new outputs. The mutex is held for a moment only: nobody
 * waits for a disk, but who asked for a rotation. */
static void take_change(void)
{
    struct output_set *next;

    pthread_mutex_lock(&logger.mutex);
    next = logger.next;
    logger.next = NULL;
    pthread_mutex_unlock(&logger.mutex);
    if (!next)
        return;
    flush_all(logger.current);
    set_free(logger.current);
    logger.current = next;
}

static void write_entry(const struct log_entry *entry)
{
    struct output_set *set = logger.current;

    for (size_t i = 0; i < set->setup.count; i++)
        if (entry->outputs >> i & 1)
            log_output_add(&set->outputs[i], entry);
}

/* Of seconds that were over at `now_us`. */
static void tell_repeats(uint64_t now_us)
{
    struct log_entry entry;

    while (log_repeats_next(&logger.repeats, now_us, &entry))
        write_entry(&entry);
}

static void write_batch(const struct log_batch *batch)
{
    struct log_entry entry;
    size_t at = 0;

    tell_repeats(clock_read_ns(CLOCK_REALTIME) / 1000U);
    while (log_batch_next(batch, &at, &entry)) {
        if (entry.setup > logger.current->number)
            take_change();
        if (log_repeats_pass(&logger.repeats, &entry))
            write_entry(&entry);
    }
    flush_all(logger.current);
    if (batch->lost > 0)
        log_warn("log lines were dropped because they arrived faster than they could be written; "
                 "log less, or use a faster log output",
                 "count=%llu", (unsigned long long)batch->lost);
}

static int rotate_all(void)
{
    struct output_set *set = logger.current;
    int error = 0;

    for (size_t i = 0; i < set->setup.count; i++) {
        int rc = log_output_rotate(&set->outputs[i]);
        if (rc != 0)
            error = rc;
    }
    return error;
}

static void rotate_if_wanted(uint64_t wanted)
{
    int error;

    if (wanted == logger.rotations_done)
        return;
    take_change();
    error = rotate_all();
    pthread_mutex_lock(&logger.mutex);
    logger.rotations_done = wanted;
    logger.rotation_error = error;
    pthread_cond_broadcast(&logger.rotated);
    pthread_mutex_unlock(&logger.mutex);
}

/* Writes the audit log's counts that are due. Returns how long the thread may sleep; 0: until there are entries. */
static unsigned prepare_sleep(void)
{
    bool has_counts = audit_write_counts(clock_mono_ms());

    return has_counts || log_repeats_wait(&logger.repeats) ? REPEATS_LOOK_MS : 0;
}

static void *logger_main(void *context)
{
    struct log_batch batch;

    (void)context;
    while (log_queue_take(&batch, prepare_sleep())) {
        write_batch(&batch);
        /* Behind what was said before somebody asked. */
        rotate_if_wanted(atomic_load(&logger.rotations_wanted));
    }
    tell_repeats(UINT64_MAX); /* nothing more comes */
    flush_all(logger.current);
    take_change();
    set_free(logger.current);
    logger.current = NULL;
    return NULL;
}

/* ---- what others ask ---- */

int logger_start(const struct logger_setup *setup, const struct log_output_setup **wrong)
{
    int rc = set_new(setup, wrong, &logger.current);

    if (rc != 0)
        return rc;
    set_levels(setup, logger.current->number);
    log_queue_open();
    rc = thread_start(&logger.thread, "logger", logger_main, NULL);
    logger.is_running = rc == 0;
    if (rc != 0) {
        log_queue_close();
        set_free(logger.current);
        logger.current = NULL;
    }
    return rc;
}

int logger_change(const struct logger_setup *setup, const struct log_output_setup **wrong)
{
    struct output_set *next;
    struct output_set *unused;
    uint32_t number;
    int rc = set_new(setup, wrong, &next);

    if (rc != 0)
        return rc;
    number = next->number;
    pthread_mutex_lock(&logger.mutex);
    unused = logger.next; /* of a change that was not taken up yet */
    logger.next = next;
    pthread_mutex_unlock(&logger.mutex);
    set_free(unused);
    set_levels(setup, number);
    return 0;
}

int logger_rotate(void)
{
    uint64_t until_ns = clock_mono_ns() + ROTATE_WAIT_S * 1000000000ULL;
    uint64_t mine;
    int rc = 0;

    pthread_mutex_lock(&logger.mutex);
    mine = atomic_fetch_add(&logger.rotations_wanted, 1) + 1;
    log_queue_wake();
    while (logger.rotations_done < mine && rc == 0)
        rc = thread_wait_until(&logger.rotated, &logger.mutex, until_ns) ? 0 : -ETIMEDOUT;
    if (rc == 0)
        rc = logger.rotation_error;
    pthread_mutex_unlock(&logger.mutex);
    return rc;
}

void logger_stop(void)
{
    if (!logger.is_running)
        return;
    (void)audit_write_counts(UINT64_MAX);
    log_queue_close();
    /* A write that hangs must not keep the process: it ends with the thread in it. */
    (void)thread_join_within(logger.thread, STOP_WAIT_S * 1000U);
    logger.is_running = false;
}
