/* SPDX-License-Identifier: Apache-2.0 */
/* A classic queue becomes a quorum queue. A start that finds the new type must find all transient messages and ids. An
 * earlier one may find some of them, but no id without its message. */
#include "torture.h"

#include "core/queue/features/store_transient.h"
#include "core/queue/lane/keys.h"

#define STEPS_MAX 20000U
#define STEPS_WITH_CLIENTS 40U

/* ---- converting ---- */

static struct event event_at(const struct sim_queue *queue, uint64_t position)
{
    return (struct event){.incarnation = queue->queue->ref.incarnation,
                          .position = position,
                          .sure_from = queue->queue->settings.alterations.count + 1,
                          .name = queue->name};
}

static void note_transient_ids(struct sim *sim, const struct sim_queue *queue)
{
    const struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue->queue, i)); i++)
        for (const struct lane_key *id = lane_next_id(lane, 0); id;
             id = lane_next_id(lane, id->position + 1)) {
            const struct event event = event_at(queue, position_with_lane(lane, id->position));

            if (id->flags & LANE_KEY_PERSISTENT)
                continue;
            events_add(&sim->model.converted_ids, &event);
            torture_counts.converted_ids++;
        }
}

static bool has_record(const struct queue *queue, uint64_t position)
{
    const struct lane *lane = queue_lane(queue, lane_number(position));

    return entry_at(queue, position) &&
           body_is_in_log(entries_body(&lane->entries, position & LANE_REST));
}

static void note_stored(struct sim *sim, const struct sim_queue *queue, struct live_message *live)
{
    const uint16_t shard = queue->queue->ref.shard;
    struct event event = event_at(queue, live->position);

    say(sim, "queue %u stores message %u", queue->name, live->number);
    torture_counts.converted_messages++;
    live->is_kept = true;
    event.number = live->number;
    event.returns = live->returns;
    event.expires_ms = live->expires_ms ? live->expires_ms + clock_offset_ms(sim) : 0;
    event.steps_before = sim->model.clock.steps;
    event.kind = EVENT_ADD;
    shard_note(sim, shard, event);
    event.kind = EVENT_OUTDATE;
    if (live->is_outdated)
        shard_note(sim, shard, event);
    event.kind = live->is_retired ? EVENT_RETIRE : EVENT_RETURN;
    shard_note(sim, shard, event);
}

/* Returns true when the queue is ready for its new type. */
static bool store_some(struct sim *sim, struct sim_queue *queue)
{
    bool is_ready;

    shard_current = shard_of(sim, queue)->shard;
    is_ready = queue_store_transient(queue->queue);
    for (size_t i = 0; i < queue->count; i++) {
        struct live_message *live = &queue->messages[i];

        if (!live->is_kept && has_record(queue->queue, live->position))
            note_stored(sim, queue, live);
        CHECK(sim, live->is_kept || live->has_stored_key || !is_ready,
              "queue %u has not stored message %u", queue->name, live->number);
    }
    shard_settled(sim, queue->queue->ref.shard);
    return is_ready;
}

/* No time passes, because the model could not tell in which order timers store messages and let them expire. */
static void act_as_client(struct sim *sim, struct sim_queue *queue)
{
    const uint16_t shard = (uint16_t)roll(sim, sim->shard_count);

    if (hits(sim, 1, 4))
        operation_get(sim, queue);
    else if (hits(sim, 1, 3))
        publish_random(sim, shard, 0);
    else if (hits(sim, 2, 3))
        settle_random(sim, shard, 0);
    else
        page_out_random(sim);
    operation_end_turns(sim);
}

static bool let_node_work(struct sim *sim)
{
    mail_deliver_some(sim);
    transactions_go_on(sim);
    for (uint16_t i = 0; i < sim->shard_count; i++)
        shard_hand_over(sim, i, true);
    checkpoint_go_on(sim);
    spill_wake(sim);
    if (!write_some(sim))
        return false;
    fetched(sim);
    return !sim->is_unreadable && !sim->spill.has_failed;
}

bool conversion_live_through(struct sim *sim)
{
    struct sim_queue *queue = &sim->queues[roll(sim, SIM_QUEUES)];

    if (!queue->queue || !queue->queue->settings.durable || sim->is_unreadable)
        return true;
    say(sim, "queue %u is to become a quorum queue", queue->name);
    torture_counts.conversions++;
    note_transient_ids(sim, queue);
    for (uint32_t step = 0; !store_some(sim, queue); step++) {
        CHECK(sim, step < STEPS_MAX, "the conversion of queue %u does not end", queue->name);
        if (step < STEPS_WITH_CLIENTS)
            act_as_client(sim, queue);
        if (!let_node_work(sim) || hits(sim, 1, 200)) {
            torture_counts.cut_conversions++;
            return false;
        }
    }
    alter_queue(sim, queue->name, QUEUE_QUORUM);
    return true;
}

/* ---- after a start ---- */

static bool has_id(const struct found_queue *found, uint64_t position)
{
    const struct lane *lane = queue_lane(found->queue, lane_number(position));
    const struct lane_key *id = lane ? lane_next_id(lane, position & LANE_REST) : NULL;

    return id && id->position == (position & LANE_REST);
}

static bool had_transient_id(const struct model *model, const struct model_queue *queue,
                             uint64_t position)
{
    for (size_t i = 0; i < model->converted_ids.count; i++)
        if (model->converted_ids.all[i].incarnation == queue->incarnation &&
            model->converted_ids.all[i].position == position)
            return true;
    return false;
}

bool conversion_excuses(const struct model *model, const struct model_queue *queue,
                        const struct model_message *message, const struct found_queue *found,
                        size_t at)
{
    return queue->alterations < message->sure_from &&
           (at == found->count || found->messages[at].position != message->position) &&
           !(has_id(found, message->position) && had_transient_id(model, queue, message->position));
}

uint64_t conversion_digest(const struct model *model, const struct model_queue *queue,
                           const struct found_queue *found)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < model->converted_ids.count; i++) {
        const struct event *id = &model->converted_ids.all[i];

        if (id->incarnation == queue->incarnation &&
            (queue->alterations >= id->sure_from || has_id(found, id->position)))
            sum += keys_digest(id->position);
    }
    return sum;
}

void conversion_settle(struct sim *sim)
{
    for (uint8_t name = 0; name < SIM_QUEUES; name++)
        for (size_t i = 0; i < sim->queues[name].count; i++)
            sim->queues[name].messages[i].may_lack_id =
                sim->model.queues[name]->messages[i].may_lack_id;
}
