/* SPDX-License-Identifier: Apache-2.0 */
/* One history: clients work while faults come and go; then all heals. */
#include "simulator.h"

#include "base/log.h"
#include "cluster/metadata/proposal.h"
#include "storage/sim/disk_memory.h"

#include <stdio.h>

#define TICKS 200U
/* Below what a shard takes for a freeze (broker/metadata/agreed_catch_up.c): it would wait for other threads. */
#define TICK_MS_MAX 500U
#define QUICK_TICK_MS_MAX 40U
/* Clients work on so many queues at a time, so that they meet. */
#define WINDOW 4U
/* One of so many histories ends with a long outage, which takes as many ticks as all the rest. */
#define OUTAGE_EVERY 6U

void world_tick(struct world *world)
{
    uint32_t most_ms = world->is_quick ? QUICK_TICK_MS_MAX : TICK_MS_MAX;

    world->now_ms += world->is_calm ? TICK_MS_MAX / 2 : 1 + world_roll(world, most_ms);
    world->is_quick ^= world_roll(world, 30) == 0;
    network_step(world);
    for (uint32_t i = 0; i < MACHINES; i++) {
        struct machine *machine = &world->machines[i];
        uint32_t sends = world->is_calm ? UINT32_MAX : world_roll(world, 4);
        uint32_t receives = world->is_calm ? UINT32_MAX : world_roll(world, 5);
        if (!machine->node)
            continue;
        seat_set_contact(machine->seat, machine_reaches_store(machine));
        seat_carry(machine->seat, sends, receives);
        machine_step(machine, world->is_calm || world_roll(world, 3) == 0);
        subscribers_check_starts(machine);
    }
}

static struct machine *any_machine(struct world *world)
{
    return &world->machines[world_roll(world, MACHINES)];
}

static void heal(struct world *world)
{
    world->store.is_away = false;
    memset(world->network.is_cut, 0, sizeof world->network.is_cut);
    for (uint32_t i = 0; i < MACHINES; i++)
        world->machines[i].is_isolated = false;
}

/* Returns what has happened; NULL: nothing. */
static const char *disturb(struct world *world, struct machine *machine)
{
    switch (world_roll(world, 120)) {
    case 0:
    case 1:
        world->totals->crashes += machine->node != NULL;
        machine_crash(machine);
        return "crash";
    case 2:
        network_reset(machine);
        return "connections break";
    case 3:
    case 4:
        world->network.is_cut[machine->index][any_machine(world)->index] = true;
        return "a link is cut in one direction";
    case 5:
        machine->is_isolated = true;
        return "isolated";
    case 6:
        world->store.is_away = true;
        return "etcd is away";
    case 7:
    case 8:
    case 9:
    case 10:
        heal(world);
        return "all heals";
    default:
        return NULL;
    }
}

static void administer(struct world *world, struct machine *machine)
{
    struct machine *other = any_machine(world);

    if (!machine->node)
        machine_start(machine);
    else if (!other->is_member)
        client_join(machine, other);
    else if ((!other->node || other->is_isolated) && other != machine &&
             !machine_is_forgotten(machine) && world_roll(world, 12) == 0)
        client_forget(machine, other);
    else if (machine_reaches_store(machine) && world_roll(world, 8) == 0)
        store_save(&world->store, atomic_load(&machine->node->catalog_seen),
                   catalog_state_write(machine->node->catalog));
}

static void work(struct world *world, struct machine *machine, uint32_t tick)
{
    struct queue_model *queue =
        &world->model.queues[tick * (QUEUES - WINDOW) / TICKS + world_roll(world, WINDOW)];
    uint32_t what = world_roll(world, 100);

    if (!machine->node)
        return;
    if (what < 10 || !client_find(machine, queue))
        client_declare(machine, queue);
    else if (what < 30)
        client_bind(machine, queue);
    else if (what < 32)
        client_delete(machine, queue);
    else
        for (uint32_t n = 1 + world_roll(world, 3); n > 0; n--)
            client_publish(machine, queue);
}

static void play(struct world *world, uint32_t tick)
{
    struct machine *victim = any_machine(world);
    const char *fault = disturb(world, victim);

    if (fault)
        log_info("simulator", "event='%s' machine=%s", fault, victim->name);
    if (tick < TICKS / 8 || world_roll(world, 3) == 0)
        administer(world, any_machine(world));
    for (uint32_t n = world_roll(world, 4); n > 0; n--)
        work(world, any_machine(world), tick);
    for (uint32_t n = world_roll(world, 3); n > 0; n--)
        subscribers_work(any_machine(world),
                         &world->model.subscribers[tick * (SUBSCRIBERS - WINDOW) / TICKS +
                                                   world_roll(world, WINDOW)]);
    world_tick(world);
    if (victim->is_displaced)
        machine_crash(victim);
}

static void world_init(struct world *world)
{
    list_init(&world->network.dials);
    list_init(&world->network.pipes);
    for (uint32_t i = 0; i < QUEUES; i++)
        (void)snprintf(world->model.queues[i].name, sizeof world->model.queues[i].name, "q%u", i);
    for (uint32_t i = 0; i < MACHINES; i++) {
        struct machine *machine = &world->machines[i];
        *machine = (struct machine){
            .world = world, .index = i, .is_member = i == 0, .disk = disk_memory_new()};
        (void)snprintf(machine->name, sizeof machine->name, "rabbit@%u", i);
    }
    store_init(&world->store, machine_first_state(&world->machines[0]));
    machine_start(&world->machines[0]);
}

static void world_fini(struct world *world)
{
    for (uint32_t i = 0; i < MACHINES; i++) {
        machine_crash(&world->machines[i]);
        disk_free(world->machines[i].disk);
    }
    store_fini(&world->store);
}

static void heal_and_verify(struct world *world)
{
    heal(world);
    world->is_calm = true;
    for (uint32_t i = 0; i < MACHINES; i++) {
        if (machine_is_forgotten(&world->machines[i]))
            machine_crash(&world->machines[i]);
        machine_start(&world->machines[i]);
    }
    world_verify(world);
}

void history_run(uint64_t seed, struct totals *totals)
{
    struct world world = {.chance = {seed}, .now_ms = 1000000, .totals = totals};

    current_world = &world;
    world_init(&world);
    for (uint32_t tick = 0; tick < TICKS; tick++)
        play(&world, tick);
    heal_and_verify(&world);
    if (world_roll(&world, OUTAGE_EVERY) == 0) {
        outage_play(&world);
        heal_and_verify(&world);
    }
    world_fini(&world);
    current_world = NULL;
}
