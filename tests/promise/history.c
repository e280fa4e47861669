/* SPDX-License-Identifier: Apache-2.0 */
/* One history: some lives of a node, in which a seed decides who takes the next step. */
#include "promise.h"

#include "base/mem.h"
#include "core/queue/lane/unconfirmed.h"
#include "storage/sim/disk_memory.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define LIVES 3U
#define STEPS 1500U
/* One in so many histories also has lives with streams, which take longer. */
#define STREAMS_EVERY 10U

struct promise_counts promise_counts;

void say(const struct sim *sim, const char *format, ...)
{
    va_list arguments;

    if (!sim->is_verbose)
        return;
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    (void)putchar('\n');
}

void torture_fail(const struct sim *sim, const char *format, ...)
{
    va_list arguments;

    printf("history %llu: ", U(sim->seed));
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    printf("\nagain: promise --seed %llu --verbose\n0 passed, 1 failed, 0 skipped\n", U(sim->seed));
    (void)fflush(stdout);
    _Exit(1);
}

/* ---- steps ---- */

static void take_turn(struct sim *sim)
{
    uint32_t shard = roll(sim, sim->machine.node->shards->count);

    say(sim, "turn of shard %u", shard);
    machine_turn(&sim->machine, shard);
    for (uint32_t i = 0; i < QUEUES; i++) {
        struct queue_ref ref = sim->machine.queues[i];
        const struct queue *queue = queue_find(&sim->machine.node->brokers[ref.shard]->queues, ref);
        promise_counts.deferred +=
            ref.shard == shard && queue->lane_table[0]->deferred_from != NOTHING_DEFERRED;
    }
}

/* The clients pause. Every confirm arrives, and the log learns of every purge. */
static void pause_clients(struct sim *sim)
{
    say(sim, "pause");
    machine_settle(sim, &sim->machine);
    for (uint32_t index = 1; index <= sim->count; index++)
        sim->known[index].gone |= sim->known[index].purged & (uint8_t)~sim->known[index].delivered;
    for (uint32_t i = 0; i < CLIENTS; i++)
        CHECK(sim, client_unconfirmed(&sim->clients[i]) == 0, "client %u waits for a confirm", i);
}

/* Consumers that keep up leave no deferred message ready for long. So they rest, while such messages are requeued or
 * purged. The power is cut before a delivery or a checkpoint can hide a missing record. */
static void make_lull(struct sim *sim)
{
    uint8_t found[MESSAGES_MAX];

    clients_rest(sim, true);
    if (roll(sim, 2) == 0) {
        for (uint32_t i = 0; i < CLIENTS; i++)
            client_requeue_all(&sim->clients[i]);
    } else {
        client_act(&sim->clients[0]);
        purge_queue(sim, (uint8_t)roll(sim, JOB_QUEUES));
    }
    pause_clients(sim);
    audit(sim, machine_crash_copy(sim, &sim->machine), found);
    clients_rest(sim, false);
}

static void disturb(struct sim *sim)
{
    uint32_t what = roll(sim, 10);

    if (what < 5)
        atomic_store(&sim->machine.node->wants_checkpoint, true);
    else if (what < 6)
        purge_queue(sim, (uint8_t)roll(sim, QUEUES));
    else if (what < 8)
        make_lull(sim);
    else
        pause_clients(sim);
}

static bool is_committing(const struct sim *sim)
{
    for (uint32_t i = 0; i < CLIENTS; i++)
        if (sim->clients[i].is_busy)
            return true;
    return false;
}

/* The disk gets a part of a transaction, confirms go out, and the power is cut before the commit is durable. */
static void cut_transaction(struct sim *sim)
{
    uint8_t found[MESSAGES_MAX];

    say(sim, "sync");
    machine_sync(&sim->machine);
    for (uint32_t i = 0; i < 2 * sim->machine.node->shards->count; i++)
        take_turn(sim);
    audit(sim, machine_crash_copy(sim, &sim->machine), found);
}

static void step(struct sim *sim)
{
    uint8_t found[MESSAGES_MAX];
    uint32_t what = roll(sim, 200);

    clock_advance(1000 + roll(sim, 30000));
    if (what < 100)
        take_turn(sim);
    else if (what < 199)
        client_act(&sim->clients[roll(sim, CLIENTS)]);
    else
        disturb(sim);
    if (what < 100 && is_committing(sim) && roll(sim, 40) == 0)
        cut_transaction(sim);
    if (roll(sim, sim->disk_slowness) != 0)
        return;
    say(sim, "sync");
    machine_sync(&sim->machine);
    if (roll(sim, 160) < sim->disk_slowness)
        audit(sim, machine_crash_copy(sim, &sim->machine), found);
}

/* ---- lives ---- */

/* What a start has found is promised from then on, and nothing else is. */
static void begin_anew(struct sim *sim, const uint8_t found[MESSAGES_MAX])
{
    for (uint32_t index = 1; index <= sim->count; index++) {
        struct known *known = &sim->known[index];
        *known = (struct known){.number = known->number,
                                .publisher = known->publisher,
                                .queues = found[index],
                                .arrived = found[index],
                                .is_promised = true};
    }
}

/* Returns the disk that the power cut at its end has left. */
static struct disk *live(struct sim *sim, struct disk *disk)
{
    uint32_t workers = roll(sim, 3);
    uint8_t found[MESSAGES_MAX];

    memset(sim->removers, 0, sizeof sim->removers);
    sim->disk_slowness = 10 + roll(sim, 120);
    machine_start(sim, &sim->machine, disk);
    for (uint32_t i = 0; i < CLIENTS; i++)
        client_open(sim, &sim->machine, &sim->clients[i],
                    i < 2             ? ROLE_PUBLISHER
                    : i < 2 + workers ? ROLE_WORKER
                                      : ROLE_CONSUMER);
    for (uint32_t i = 0; i < STEPS; i++)
        step(sim);
    disk = machine_crash_copy(sim, &sim->machine);
    audit(sim, disk_memory_clone(disk), found);
    pause_clients(sim);
    for (uint32_t i = 0; i < CLIENTS; i++)
        client_close(&sim->clients[i]);
    machine_free(sim, &sim->machine);
    begin_anew(sim, found);
    return disk;
}

void history_run(uint64_t seed, bool is_verbose)
{
    struct sim *sim = mem_alloc_zero(sizeof *sim);
    struct disk *disk = disk_memory_new();

    sim->seed = seed;
    sim->is_verbose = is_verbose;
    sim->chance = (struct chance){seed};
    clock_advance(UINT64_C(1000000000000));
    for (uint32_t life = 0; life < LIVES; life++)
        disk = live(sim, disk);
    if (seed % STREAMS_EVERY == 0)
        streams_live(sim);
    clock_release();
    disk_free(disk);
    mem_free(sim);
}

void history_tell_totals(void)
{
    const struct promise_counts *counts = &promise_counts;

    printf("%llu messages, %llu confirms, %llu of them before any sync; %llu turns ended with "
           "deferred writes; %llu crashes, after which %llu messages were found\n",
           U(counts->published), U(counts->confirmed), U(counts->confirmed_early),
           U(counts->deferred), U(counts->audits), U(counts->found));
    printf("%llu crashes came while a stream bypassed the log\n", U(counts->audits_of_bypass));
}

int main(int count, char **words)
{
    return seeds_run(count, words);
}
