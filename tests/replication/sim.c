/* SPDX-License-Identifier: Apache-2.0 */
/* The simulated cluster as a whole: its time, and what it prints. */
#include "sim.h"

#include "base/mem.h"
#include "storage/sim/disk_memory.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define STEP_MS 20U
#define CHECK_MS 1000U

void say(const struct sim *sim, const char *format, ...)
{
    va_list args;

    if (!sim->is_verbose)
        return;
    printf("%7llu ", U(sim->now_ms));
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
}

void say_group(const struct sim *sim, const char *what, uint32_t queue,
               const struct replica_group *group)
{
    char members[NODES_MAX * 3 + 1] = "";

    for (size_t i = 0; i < group->count; i++) {
        const struct group_member *member = &group->members[i];
        members[3 * i] = ' ';
        members[3 * i + 1] = (char)('0' + member->node);
        members[3 * i + 2] = member->copy ? '+' : member->is_joining ? '?' : '-';
    }
    say(sim, "q%u %s: revision %llu, epoch %u, leader %u, members%s%s%s%s", queue, what,
        U(group->revision), group->epoch, group->leader, members,
        group->allows_unsynced ? ", always" : "", group->is_moving ? ", moving" : "",
        group->claim.is_made ? ", claimed" : "");
}

void torture_fail(const struct sim *sim, const char *format, ...)
{
    char text[1024];
    va_list args;

    if (sim->scenario)
        printf("%s%s: ", sim->scenario, sim->broken_rule ? " without its rule" : "");
    else
        printf("replication --verbose --seed %llu: at %llu: ", U(sim->seed), U(sim->now_ms));
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    printf("%s\n%s", text, sim->broken_rule ? "" : "0 passed, 1 failed, 0 skipped\n");
    fflush(stdout);
    _exit(sim->expected_failure && strstr(text, sim->expected_failure) == text ? 0 : 1);
}

uint64_t sim_soon(struct sim *sim)
{
    if (sim->is_calm)
        return sim->now_ms + 1;
    return sim->now_ms + roll(sim, sim->slowness_ms * (one_in(sim, 100) ? 10 : 1));
}

void sim_step(struct sim *sim)
{
    uint64_t ms = sim->scenario ? STEP_MS / 2 : 1 + roll(sim, 2ULL * STEP_MS);

    sim->now_ms += ms;
    agreement_step(sim);
    for (uint32_t i = 0; i < sim->node_count; i++)
        node_turn(&sim->nodes[i]);
    holders_step(sim);
    for (uint32_t i = 0; (sim->scenario || sim->now_ms % CHECK_MS < ms) && i < sim->queue_count;
         i++)
        check_copies(sim, &sim->queues[i]);
}

void sim_wait(struct sim *sim, uint64_t ms)
{
    for (uint64_t end_ms = sim->now_ms + ms; sim->now_ms < end_ms;)
        sim_step(sim);
}

struct sim_queue *sim_add_queue(struct sim *sim, enum queue_mode mode)
{
    struct sim_queue *queue = &sim->queues[sim->queue_count];

    queue->id = sim->queue_count++;
    queue->mode = mode;
    queue->settings =
        (struct queue_settings){.durable = true, .effective = QUEUE_EFFECTIVE_DEFAULTS};
    queue->policy = (struct replica_policy){
        .syncs_by_itself = true, .promotes_on_failure = mode == MODE_ALWAYS, .sync_batch = 4096};
    queue->wanted = (1U << sim->node_count) - 1;
    return queue;
}

struct sim *sim_new(uint64_t seed, bool is_verbose)
{
    struct sim *sim = mem_alloc_zero(sizeof *sim);

    sim->seed = sim->chance.state = seed;
    sim->is_verbose = is_verbose;
    for (uint32_t i = 0; i < NODES_MAX; i++)
        sim->nodes[i] =
            (struct sim_node){.sim = sim, .id = i, .clock_percent = 100, .disk = disk_memory_new()};
    return sim;
}

void sim_free(struct sim *sim)
{
    totals.seconds += sim->now_ms / 1000;
    for (uint32_t i = 0; i < NODES_MAX; i++)
        node_end(&sim->nodes[i], END_KILL);
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        disk_free(sim->nodes[i].disk);
        if (sim->nodes[i].snapshot)
            disk_free(sim->nodes[i].snapshot);
        for (uint32_t k = 0; k < NODES_MAX; k++) {
            mem_free(sim->links[i][k].forth.packets.items);
            mem_free(sim->links[i][k].back.packets.items);
        }
    }
    for (uint32_t i = 0; i < sim->queue_count; i++)
        senders_free_all(&sim->queues[i]);
    mem_free(sim->proposals.items);
    for (uint32_t i = 0; i < sim->bodies.count; i++)
        mem_free(*RING_AT(&sim->bodies, void *, i));
    mem_free(sim->bodies.items);
    mem_free(sim->agreed.items);
    mem_free(sim);
}
