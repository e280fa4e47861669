/* SPDX-License-Identifier: Apache-2.0 */
/* What must hold when all faults have ended. */
#include "simulator.h"

#include "cluster/metadata/proposal.h"

/* Longer than a silent link lives, plus the longest pause between two dials. */
#define HEAL_MS 9000U
#define TICKS_MAX 3000U

static bool is_busy(const struct world *world)
{
    for (uint32_t i = 0; i < MACHINES; i++) {
        const struct machine *machine = &world->machines[i];
        if (machine->node &&
            (machine->unanswered + machine->unconfirmed + machine->seat->unsent.count > 0 ||
             atomic_load(&machine->node->catalog_seen) < world->store.entries.count))
            return true;
    }
    return false;
}

static void settle(struct world *world, uint32_t least_ms)
{
    uint64_t until_ms = world->now_ms + least_ms;

    for (uint32_t ticks = 0; is_busy(world) || world->now_ms < until_ms; ticks++) {
        BUG_ON(ticks == TICKS_MAX, "a request or a publish is never answered");
        world_tick(world);
    }
}

/* A sum, because each node has its records in another order. */
static void add_record(void *sum, const struct catalog_command *record)
{
    uint8_t bytes[512];
    struct writer w = writer_of(bytes, sizeof bytes);

    proposal_encode(record, &w);
    BUG_ON(w.failed, "a record of kind %u is too long", record->kind);
    *(uint64_t *)sum += str_hash(str_of(bytes, writer_len(&w)), 0);
}

static uint64_t digest_of(const struct machine *machine)
{
    uint64_t sum = catalog_last_incarnation(machine->node->catalog);

    catalog_emit_all(machine->node->catalog, add_record, &sum);
    return sum;
}

static bool must_exist(const struct model *model, const struct queue_model *queue)
{
    return !queue->may_be_deleted && (queue->homes & model->forgotten) == 0;
}

static void verify_queue(struct machine *machine, struct queue_model *queue)
{
    const struct model *model = &machine->world->model;
    const struct queue_record *record = client_find(machine, queue);

    BUG_ON(record && queue->is_deleted && !queue->may_return &&
               (queue->homes & model->forgotten) == 0,
           "the deletion of %s is lost", queue->name);
    if (must_exist(model, queue)) {
        BUG_ON(queue->is_declared && !record, "%s is lost", queue->name);
        BUG_ON(queue->is_bound && (!record || record->bindings_to.count != 1),
               "the binding of %s is lost", queue->name);
    }
    if (record && !machine_is_forgotten(&machine->world->machines[queue_home(record)]))
        client_drain(machine, queue);
}

static void verify_messages(const struct model *model)
{
    for (uint32_t i = 0; i < model->message_count; i++) {
        const struct message_model *message = &model->messages[i];
        BUG_ON(message->is_confirmed && !message->is_received && must_exist(model, message->queue),
               "message %s.%u was confirmed, and is lost", message->queue->name, i);
    }
}

void world_verify(struct world *world)
{
    struct machine *running[MACHINES];
    uint32_t count = 0;

    settle(world, 0); /* joins may be under way */
    for (uint32_t i = 0; i < MACHINES; i++) {
        machine_start(&world->machines[i]);
        if (world->machines[i].node)
            running[count++] = &world->machines[i];
    }
    settle(world, HEAL_MS);
    for (uint32_t i = 1; i < count; i++)
        BUG_ON(digest_of(running[i]) != digest_of(running[0]), "the catalog of %s differs",
               running[i]->name);
    for (uint32_t i = 0; i < count; i++)
        subscribers_verify(running[i]);
    for (uint32_t i = 0; i < QUEUES; i++)
        verify_queue(running[world_roll(world, count)], &world->model.queues[i]);
    settle(world, 0);
    verify_messages(&world->model);
}
