/* SPDX-License-Identifier: Apache-2.0 */
/* The node: the history makes the turns of its shards and the steps of its log, and moves its clock. */
#include "promise.h"

#include "broker/node/life.h"
#include "broker/node/recover.h"
#include "broker/ops/operation_queue.h"
#include "broker/ops/streams.h"
#include "core/recovery/marks.h"
#include "core/table.h"
#include "storage/sim/disk_memory.h"
#include "storage/stream/archive_internal.h"

#include <sys/types.h>
#include <time.h>

/* Enough for the longest chain of mail, timers and syncs. */
#define SETTLE_ROUNDS 12U

static uint64_t now_ns;

/* The linker gives these their names. */
ssize_t __wrap_getrandom(void *buffer, size_t size, unsigned flags); /* NOLINT */
int __real_clock_gettime(clockid_t clock, struct timespec *out);     /* NOLINT */
int __wrap_clock_gettime(clockid_t clock, struct timespec *out);     /* NOLINT */

int __wrap_clock_gettime(clockid_t clock, struct timespec *out) /* NOLINT */
{
    if (now_ns == 0)
        return __real_clock_gettime(clock, out);
    *out = (struct timespec){(time_t)(now_ns / 1000000000U), (long)(now_ns % 1000000000U)};
    return 0;
}

/* Hashes and placements follow from the clock, so that a history repeats. */
ssize_t __wrap_getrandom(void *buffer, size_t size, unsigned flags) /* NOLINT */
{
    struct chance chance = {now_ns};

    (void)flags;
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)buffer)[i] = (uint8_t)chance_next(&chance);
    return (ssize_t)size;
}

void clock_advance(uint64_t ns)
{
    now_ns += ns;
}

void clock_release(void)
{
    now_ns = 0;
}

/* ---- steps ---- */

struct broker_shard *machine_enter(const struct machine *machine, uint32_t shard)
{
    shard_current = machine->node->shards->shards[shard];
    shard_read_clock(shard_current);
    return broker_of(shard_current);
}

void machine_turn(const struct machine *machine, uint32_t shard)
{
    shard_step(machine->node->shards->shards[shard]);
}

void machine_sync(const struct machine *machine)
{
    BUG_ON(log_step(machine->node->log) != 0, "the log has failed");
    for (uint32_t i = 0; i < machine->node->shards->count; i++)
        if (machine->node->brokers[i]->queues.spill)
            BUG_ON(log_step(machine->node->spill) != 0, "the spill has failed");
}

void machine_settle(struct sim *sim, struct machine *machine)
{
    for (uint32_t round = 0; round < SETTLE_ROUNDS || machine->operations > 0; round++) {
        CHECK(sim, round < 100 * SETTLE_ROUNDS, "%u requests never end", machine->operations);
        clock_advance(4000000);
        for (uint32_t i = 0; i < machine->node->shards->count; i++)
            machine_turn(machine, i);
        machine_sync(machine);
        for (enum archive_job_kind kind = 0; kind < ARCHIVE_JOB_KINDS; kind++)
            (void)archive_step(machine->node->archive, kind);
    }
}

/* ---- queues ---- */

struct vhost *machine_vhost(const struct machine *machine)
{
    return catalog_find_vhost(machine->node->catalog, STR("/"));
}

struct str queue_name_of(uint32_t queue)
{
    static const char *const names[QUEUES] = {"plain", "priorities", "quorum", "expiring"};

    return str_from_c(names[queue]);
}

void machine_operation_done(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    BUG_ON(operation->refusal.code != REFUSAL_NONE, "refused: %s", operation->refusal.text);
    ((struct machine *)operation->context)->operations--;
}

static void declare(struct sim *sim, struct machine *machine, uint32_t queue)
{
    uint8_t arguments[64];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct queue_declare request = {
        .operation = {.done = machine_operation_done, .context = machine},
        .vhost = machine_vhost(machine),
        .name = queue_name_of(queue),
        .durable = true,
        .place_here = queue != 2 /* a quorum queue cannot ask for a place */};

    if (queue == 1)
        table_put_i32(&w, STR("x-max-priority"), SIM_LANES - 1);
    if (queue == 2)
        table_put_longstr(&w, STR("x-queue-type"), STR("quorum"));
    if (queue == 3)
        table_put_i32(&w, STR("x-message-ttl"), 100000000);
    request.arguments = str_of(arguments, writer_len(&w));
    machine->operations++;
    queue_declare_start(machine_enter(machine, roll(sim, machine->node->shards->count)), &request);
}

/* ---- life ---- */

static struct log *open_log(struct sim *sim, struct disk *disk, uint16_t streams)
{
    const struct log_settings settings = {.segment_bytes = 4 * LOG_SEGMENT_MIN,
                                          .checkpoint_bytes = 8 * LOG_SEGMENT_MIN,
                                          .streams = streams,
                                          .seed = chance_next(&sim->chance),
                                          .mark = marks_of_record};
    struct log_error error = {0};
    struct log *log;

    CHECK(sim, log_open(disk, &settings, &log, &error) == 0, "no log: %s", error.reason);
    return log;
}

/* With an undo window a purge keeps its messages, and writes another kind of record. */
static void open_undo_window(struct node *node)
{
    struct limits limits = *node_limits(node);

    limits.undo_window_ms = 3600000;
    node_set_limits(node, &limits);
}

void machine_start(struct sim *sim, struct machine *machine, struct disk *disk)
{
    struct node_settings settings = {
        .shards = (uint16_t)(1 + roll(sim, 3)),
        .limits = {.memory_bytes = 1 << 30, .queue_memory_bytes = 1 << 30}};
    struct log_error error = {0};
    struct log_events events;

    *machine = (struct machine){.disk = disk};
    if (machine == &sim->machine && roll(sim, 4) == 0)
        settings.limits.queue_memory_bytes = 20000 + roll(sim, 60000); /* messages are paged out */
    settings.log = open_log(sim, disk, settings.shards);
    settings.spill = open_log(sim, disk_memory_new(), settings.shards);
    BUG_ON(node_new(&settings, &machine->node) != 0, "no descriptors");
    machine->node->archive->settings.is_threaded = false;
    if (roll(sim, 4) != 0)
        open_undo_window(machine->node);
    CHECK(sim, node_recover(machine->node, &error) == 0, "no start: %s", error.reason);
    node_log_events(machine->node, &events);
    log_set_events(machine->node->log, &events);
    CHECK(sim, log_start(machine->node->log, &error) == 0, "no start: %s", error.reason);
    streams_start(machine->node);
    for (uint32_t queue = 0; queue < QUEUES; queue++)
        declare(sim, machine, queue);
    machine_settle(sim, machine);
    for (uint32_t queue = 0; queue < QUEUES; queue++)
        machine->queues[queue] =
            view_find_queue(catalog_view(machine_vhost(machine)), queue_name_of(queue))->ref;
}

struct disk *machine_crash_copy(struct sim *sim, const struct machine *machine)
{
    struct disk *copy = disk_memory_clone(machine->disk);

    disk_memory_crash(copy, chance_next(&sim->chance));
    return copy;
}

void machine_free(struct sim *sim, struct machine *machine)
{
    machine_settle(sim, machine);
    for (uint32_t i = 0; i < machine->node->shards->count; i++)
        atomic_store(&machine->node->shards->shards[i]->stop_requested, true);
    machine_settle(sim, machine);
    node_free(machine->node);
    machine->node = NULL;
}
