/* SPDX-License-Identifier: Apache-2.0 */
/* A long outage of one machine, or of one link, while all else works. It checks when queues end (proto/peer/absence.h). */
#include "simulator.h"

#include "base/log.h"
#include "broker/ops/operation_queue.h"
#include "broker/state/peers.h"
#include "proto/peer/absence.h"

/* A link notices silence, a node dials again, and the others report within this time. */
#define SLACK_MS 8000U
/* A node was last heard up to a beat before the fault. */
#define EARLY_MS 2000U

enum outage_kind { OUTAGE_CRASH, OUTAGE_ISOLATION, OUTAGE_ONE_LINK, OUTAGE_KINDS };

static void pass_time(struct world *world, uint64_t until_ms)
{
    while (world->now_ms < until_ms)
        world_tick(world);
}

static uint32_t count_members(const struct machine *machine)
{
    struct peer_facts facts;
    uint32_t count = 0;

    for (uint32_t i = 0; i < MACHINES; i++)
        count += peer_find(machine->node, i, &facts);
    return count;
}

static bool is_listed(const struct machine *machine)
{
    struct peer_facts facts;

    return machine->node && peer_find(machine->node, machine->index, &facts);
}

static bool is_subscribed(const struct subscriber *self)
{
    return self->machine && !self->has_left && !self->is_leaving && is_listed(self->machine);
}

static bool has_queue(const struct machine *machine, const struct subscriber *self)
{
    return view_find_queue(catalog_view(client_vhost(machine)), str_from_c(self->name)) != NULL;
}

/* Bit i of both masks stands for subscriber i. The victim itself has heard nothing. */
static void check_queues(struct world *world, const struct machine *victim, uint32_t watched,
                         uint32_t ended)
{
    for (uint32_t k = 0; k < MACHINES; k++) {
        const struct machine *machine = &world->machines[k];

        for (uint32_t i = 0; i < SUBSCRIBERS && machine != victim && is_listed(machine); i++) {
            const struct subscriber *self = &world->model.subscribers[i];

            BUG_ON((watched >> i & 1) && has_queue(machine, self) == (ended >> i & 1),
                   "%s %s on %s", self->name,
                   ended >> i & 1 ? "has outlived its node" : "has ended too early", machine->name);
        }
    }
}

static void begin(struct machine *victim, const struct machine *other, enum outage_kind kind)
{
    struct network *network = &victim->world->network;

    log_info("simulator", "event='a long outage' kind=%d machine=%s", kind, victim->name);
    if (kind == OUTAGE_CRASH)
        machine_crash(victim);
    else if (kind == OUTAGE_ISOLATION)
        victim->is_isolated = true;
    else
        network->is_cut[victim->index][other->index] =
            network->is_cut[other->index][victim->index] = true;
}

static void on_answer(struct operation *operation, struct broker_shard *here)
{
    *(bool *)operation->context = client_take_answer(operation, here);
}

void outage_await_answer(const struct machine *machine)
{
    uint64_t until_ms = machine->world->now_ms + SLACK_MS;

    while (machine->unanswered > 0 && machine->world->now_ms < until_ms)
        world_tick(machine->world);
    BUG_ON(machine->unanswered > 0, "%s does not answer during an outage", machine->name);
}

/* Returns whether a client of `machine` could declare a queue of this name, which it then deletes. */
static bool takes_name(struct machine *machine, struct str name)
{
    struct queue_declare declare = {.vhost = client_vhost(machine), .name = name};
    struct queue_delete delete = {.vhost = declare.vhost, .name = name};
    bool has_worked = false;

    declare.operation = client_ask(machine, on_answer, &has_worked);
    queue_declare_start(client_enter(machine), &declare);
    outage_await_answer(machine);
    if (!has_worked)
        return false;
    delete.operation = client_ask(machine, on_answer, &has_worked);
    queue_delete_start(client_enter(machine), &delete);
    outage_await_answer(machine);
    return true;
}

/* A client of `other` asks for the name of one of the victim's queues. Returns `watched` without a queue that ends. */
static uint32_t check_name(const struct machine *victim, struct machine *other, uint32_t watched,
                           bool is_free)
{
    for (uint32_t i = 0; i < SUBSCRIBERS && other != victim && is_listed(other); i++) {
        const struct subscriber *self = &victim->world->model.subscribers[i];

        if (!(watched >> i & 1) || self->machine != victim)
            continue;
        BUG_ON(takes_name(other, str_from_c(self->name)) != is_free, "the name %s %s", self->name,
               is_free ? "is still taken" : "was given away");
        return watched & ~((uint32_t)is_free << i);
    }
    return watched;
}

void outage_play(struct world *world)
{
    struct machine *victim = &world->machines[world_roll(world, MACHINES)];
    struct machine *other = &world->machines[world_roll(world, MACHINES)];
    enum outage_kind kind = world_roll(world, OUTAGE_KINDS);
    bool has_mqtt = kind != OUTAGE_CRASH && other != victim && is_listed(other);
    uint64_t due_ms;
    uint32_t running = 0;
    uint32_t watched = 0;
    uint32_t ended = 0;
    bool has_majority;

    if (!is_listed(victim))
        return;
    if (has_mqtt)
        mqtt_outage_prepare(victim);
    due_ms = world->now_ms + (kind == OUTAGE_CRASH ? ABSENT_REFUSED_MS : ABSENT_SILENT_MS);
    for (uint32_t i = 0; i < MACHINES; i++)
        running += is_listed(&world->machines[i]);
    has_majority = 2 * (running - 1) > count_members(victim);
    for (uint32_t i = 0; i < SUBSCRIBERS; i++) {
        struct subscriber *self = &world->model.subscribers[i];

        watched |= (uint32_t)is_subscribed(self) << i;
        self->is_ended |= self->machine == victim && kind != OUTAGE_ONE_LINK && has_majority;
        ended |= (uint32_t)self->is_ended << i;
        world->totals->ended_in_absence += is_subscribed(self) && self->is_ended;
    }
    begin(victim, other, kind);
    if (has_mqtt)
        mqtt_outage_check(victim, other);
    pass_time(world, world->now_ms + SLACK_MS);
    watched = check_name(victim, other, watched, kind == OUTAGE_CRASH && has_majority);
    pass_time(world, due_ms - EARLY_MS);
    check_queues(world, victim, watched, 0);
    pass_time(world, due_ms + SLACK_MS);
    check_queues(world, victim, watched, ended);
    /* Some connections end before their node hears that their queues have. */
    for (uint32_t i = 0; i < SUBSCRIBERS; i++)
        world->model.subscribers[i].is_leaving |= (ended >> i & 1) && world_roll(world, 3) == 0;
    world_tick(world);
}
