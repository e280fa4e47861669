/* SPDX-License-Identifier: Apache-2.0 */
/* A thread that asks the file system how much is free. It also measures the memory. */
#include "broker/node/disk_watch.h"

#include "base/bug.h"
#include "base/chore.h"
#include "base/clock.h"
#include "base/descriptors.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/open_files.h"
#include "broker/limits/alarm.h"
#include "broker/limits/disk_budget.h"
#include "broker/stats/forecast.h"
#include "storage/log/room.h"

#include "broker/ops/undo.h"
#include "broker/state/memory_use.h"
#include "storage/stream/archive.h"

/* RabbitMQ looks every 10 s, oftener when little is left. A disk takes gigabytes in that time. */
#define LOOK_MS 500
/* Between two looks the free space is checked so often that a disk of this speed cannot pass the limit unnoticed. */
#define FAST_BYTES_PER_MS (2U * 1024U * 1024U)
/* Two such glances are at least this far apart. */
#define GLANCE_MIN_MS 10U
/* This thread also counts open files, so often, but for a hundredth of its time at most. */
#define COUNT_MS 5000U
/* After this time the leaders of replicated queues give up on the disk, too. */
#define HUNG_MS 3000U
/* One write of streams can cover many files, so it gets more time. */
#define STREAMS_HUNG_MS 10000U

struct disk_watch {
    struct node *node;
    struct volume_paths paths;
    struct chore chore;
    bool has_complained; /* that the file system does not answer */
    bool was_hung;
    bool were_streams_hung;
    uint64_t count_at_ms;
    uint64_t look_at_ms;
    /* The data directory had so much at the last look or glance. UINT64_MAX means unknown. */
    uint64_t free_bytes;
    struct forecast forecast;
    struct memory_meter memory;
};

/* RabbitMQ's line does not say which volume is meant. */
static void tell_lack(const struct disk_watch *watch, const struct volume_state *volume)
{
    if (volume->lack == VOLUME_LACKS_BYTES && strcmp(volume->path, watch->paths.data) == 0)
        return;
    log_text(LOG_DEFAULT, LOG_WARN,
             "the disk of %s is %s: publishers are blocked until files are deleted there path=%s "
             "free_bytes=%llu",
             volume->what,
             volume->lack == VOLUME_LACKS_INODES  ? "out of inodes"
             : volume->lack == VOLUME_LACKS_BYTES ? "below disk_free_limit"
                                                  : "full",
             volume->path, (unsigned long long)volume->free_bytes);
}

static void set_alarm(struct disk_watch *watch, const struct volume_state *volume)
{
    uint64_t limit_bytes = node_limits(watch->node)->disk_free_bytes;
    bool on = volume->lack != VOLUME_LACKS_NOTHING;

    if (!alarm_change(watch->node, ALARM_DISK_FREE, on))
        return;
    if (on)
        tell_lack(watch, volume);
    if (volume->is_counted && (!on || volume->free_bytes < limit_bytes))
        log_text(LOG_DEFAULT, LOG_INFO, "Free disk space is %s. Free bytes: %llu. Limit: %llu",
                 on ? "insufficient" : "sufficient", (unsigned long long)volume->free_bytes,
                 (unsigned long long)limit_bytes);
}

/* During an alarm, tools and metrics show the free space of the volume that has raised it. */
static void look(struct disk_watch *watch)
{
    struct volume_state volume;
    int rc = volumes_look(watch->node, &watch->paths, &volume);
    bool is_watched = !atomic_load(&watch->node->ignores_disk);

    if (rc != 0) {
        if (!watch->has_complained)
            log_warn("cannot read the free disk space; the disk alarm keeps its state. Check the "
                     "disk",
                     "path=%s error='%s'", watch->paths.data, err_text(rc));
        watch->has_complained = true;
        watch->free_bytes = UINT64_MAX;
        disk_budget_renew(watch->node, DISK_BUDGET_UNLIMITED);
        return;
    }
    atomic_store_explicit(&watch->node->disk_free_bytes, volume.free_bytes, memory_order_relaxed);
    watch->free_bytes = is_watched && volume.is_counted ? volume.free_bytes : UINT64_MAX;
    if (is_watched)
        set_alarm(watch, &volume);
    disk_budget_renew(watch->node,
                      is_watched && volume.is_counted ? volume.free_bytes : DISK_BUDGET_UNLIMITED);
}

/* The two stores share a disk, so each gives back what it can when either lacks room. */
static void tell_stores(const struct node *node)
{
    bool is_short = (node_alarms(node) & ALARMS_OF_DISK) != 0;

    if (node->log)
        log_set_short_of_room(node->log, is_short);
    if (node->spill)
        log_set_short_of_room(node->spill, is_short);
}

static void look_at_memory(struct disk_watch *watch)
{
    memory_use_measure(&watch->memory, watch->node);
    alarm_check_memory(watch->node);
}

bool disk_watch_is_hung(const struct node *node)
{
    return node->log && log_write_wait_ms(node->log) >= HUNG_MS &&
           !(node_alarms(node) & ALARM_DISK);
}

static void report_hang(struct disk_watch *watch)
{
    /* A store that waits for a descriptor says so itself, and its disk is not to blame. */
    bool is_hung = disk_watch_is_hung(watch->node) && descriptor_is_available(DESCRIPTOR_OWN);

    if (is_hung && !watch->was_hung)
        log_warn("the disk of the data directory has not finished a write for 3 s; confirms wait "
                 "for it and replicated queues move to other nodes; check the disk",
                 "path=%s", watch->paths.data);
    else if (!is_hung && watch->was_hung)
        log_info("the disk of the data directory answers again", "path=%s", watch->paths.data);
    watch->was_hung = is_hung;
}

static void report_hang_of_streams(struct disk_watch *watch)
{
    const struct archive *archive = watch->node->archive;
    const char *path = watch->paths.streams ? watch->paths.streams : watch->paths.data;
    bool is_hung = archive && archive_write_wait_ms(archive) >= STREAMS_HUNG_MS &&
                   descriptor_is_available(DESCRIPTOR_OWN);

    if (is_hung && !watch->were_streams_hung)
        log_warn(
            "the disk of streams has not finished a write for 10 s; publishers may wait for it, "
            "also those of other queues; check the disk",
            "path=%s", path);
    else if (!is_hung && watch->were_streams_hung)
        log_info("the disk of streams answers again", "path=%s", path);
    watch->were_streams_hung = is_hung;
}

static void count_files(struct disk_watch *watch)
{
    uint64_t began_ms = clock_mono_ms();

    if (began_ms < watch->count_at_ms)
        return;
    atomic_store_explicit(&watch->node->open_files, open_files_count(), memory_order_relaxed);
    watch->count_at_ms = began_ms + MAX(COUNT_MS, 100 * (clock_mono_ms() - began_ms));
}

static void look_at_all(struct disk_watch *watch)
{
    watch->look_at_ms = clock_mono_ms() + LOOK_MS;
    report_hang(watch);
    report_hang_of_streams(watch);
    look(watch);
    tell_stores(watch->node);
    look_at_memory(watch);
    count_files(watch);
    if (watch->node->archive)
        archive_retry_threads(watch->node->archive);
    undo_adapt_window(watch->node);
    forecast_sample(&watch->forecast, watch->node);
}

/* A glance only raises the alarm and updates the room. Grants and forecasts count in looks, so those keep their interval. */
static void glance(struct disk_watch *watch)
{
    struct volume_state volume;

    if (atomic_load(&watch->node->ignores_disk) ||
        volumes_look(watch->node, &watch->paths, &volume) != 0)
        return;
    watch->free_bytes = volume.is_counted ? volume.free_bytes : UINT64_MAX;
    atomic_store_explicit(&watch->node->disk_free_bytes, volume.free_bytes, memory_order_relaxed);
    if (volume.is_counted)
        disk_budget_measure(watch->node, volume.free_bytes);
    if (volume.lack == VOLUME_LACKS_NOTHING)
        return;
    set_alarm(watch, &volume);
    tell_stores(watch->node);
}

static uint64_t time_to_limit_ms(const struct disk_watch *watch)
{
    uint64_t limit_bytes = node_limits(watch->node)->disk_free_bytes;
    uint64_t headroom_bytes = watch->free_bytes - MIN(watch->free_bytes, limit_bytes);

    if (node_alarms(watch->node) & ALARMS_OF_DISK)
        return UINT64_MAX;
    return MAX(headroom_bytes / FAST_BYTES_PER_MS, (uint64_t)GLANCE_MIN_MS);
}

static uint32_t watch_once(void *arg)
{
    struct disk_watch *watch = arg;
    uint64_t now_ms;

    if (clock_mono_ms() >= watch->look_at_ms)
        look_at_all(watch);
    else
        glance(watch);
    now_ms = clock_mono_ms();
    return (uint32_t)MIN(watch->look_at_ms - MIN(watch->look_at_ms, now_ms),
                         time_to_limit_ms(watch));
}

int disk_watch_start(struct node *node, struct volume_paths paths, struct disk_watch **out)
{
    struct disk_watch *watch = mem_alloc_zero(sizeof *watch);
    int rc;

    *watch = (struct disk_watch){.node = node, .paths = paths};
    look(watch); /* before the first publisher */
    look_at_memory(watch);
    watch->chore = (struct chore){.name = "disk-watch", .run = watch_once, .context = watch};
    rc = chore_start(&watch->chore);
    if (rc != 0) {
        mem_free(watch);
        watch = NULL;
    }
    *out = watch;
    return rc;
}

void disk_watch_stop(struct disk_watch *watch)
{
    if (!watch)
        return;
    chore_stop(&watch->chore);
    mem_free(watch);
}
