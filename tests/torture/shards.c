/* SPDX-License-Identifier: Apache-2.0 */
/* Shards of the simulated node: what they stage, and the queues on them. */
#include "torture.h"

#include "base/mem.h"
#include "base/reclaim.h"
#include "storage/log/log_internal.h"

#include <stdio.h>
#include <string.h>
#include "core/catalog/stage_catalog.h"
#include "core/queue/features/classic_type.h"
#include "core/queue/features/remains.h"

/* ---- what was staged, and when it is handed over ---- */

static void note_in(struct sim *sim, uint16_t shard, struct event event, lsn_t part)
{
    event.stream = shard;
    event.part = part;
    events_add(&sim->shards[shard].staged, &event);
}

void shard_note(struct sim *sim, uint16_t shard, struct event event)
{
    note_in(sim, shard, event, sim->shards[shard].stage.stream->last);
}

/* The parts that are not open any more are in the log's hands: the order of these calls is its order. */
void shard_settled(struct sim *sim, uint16_t shard)
{
    struct events *staged = &sim->shards[shard].staged;
    struct log_stream *stream = sim->shards[shard].stage.stream;
    uint64_t open = log_staged(stream) > 0 ? record_id_part(log_next_id(stream)) : 0;
    size_t done = 0;

    while (done < staged->count && staged->all[done].part != open)
        events_add(&sim->model.events, &staged->all[done++]);
    staged->count -= done;
    if (staged->count > 0)
        memmove(staged->all, staged->all + done, staged->count * sizeof *staged->all);
    if (open == 0)
        for (int i = 0; i < SIM_TRANSACTIONS; i++)
            sim->transactions[i].touched &= ~(1ULL << shard);
}

/* Records of what one operation takes away: of at most 64 octets for each run of neighbours. */
#define ROOM_BYTES (20U * 1024U)

void shard_make_room(struct sim *sim, uint16_t shard)
{
    struct log_stream *stream = sim->shards[shard].stage.stream;

    if (stream->open && log_staged(stream) + ROOM_BYTES > stream->open->capacity)
        log_submit(stream);
    sim->shards[shard].began_in =
        stream->open ? stream->open->number : atomic_load(&stream->log->next_part);
    shard_settled(sim, shard);
}

void shard_hand_over(struct sim *sim, uint16_t shard, bool is_due)
{
    spill_hand_over(sim, shard);
    (void)stage_submit(&sim->shards[shard].stage, is_due);
    shard_settled(sim, shard);
}

/* ---- the catalog's journal ---- */

/* As node.c does. A command of this program has one durable effect at most. */
void journal(void *context, const struct catalog_command *command)
{
    struct sim *sim = context;

    (void)stage_catalog(&sim->shards[0].stage, command);
    CHECK(sim, sim->catalog_event, "a record without an effect");
    if (command->kind == CATALOG_QUEUE_DECLARE)
        sim->catalog_event->incarnation = command->queue_declare.incarnation;
    shard_note(sim, 0, *sim->catalog_event);
    sim->catalog_event = NULL;
}

/* ---- shards ---- */

static void ignore_idle(struct queue *queue)
{
    (void)queue;
}

void open_shards(struct sim *sim)
{
    static const struct queue_host_events events = {.idle = ignore_idle,
                                                    .loaded = on_loaded,
                                                    .set_aside = on_set_aside,
                                                    .dead_letter = on_dead_letter,
                                                    .undo_window_ms = on_undo_window,
                                                    .traced = on_traced};

    sim->set = still_shards_new(sim->shard_count, sim->now_ms);
    for (uint16_t i = 0; i < sim->shard_count; i++) {
        struct sim_shard *at = &sim->shards[i];
        at->sim = sim;
        at->shard = sim->set->shards[i];
        at->stage = (struct stage){.wall_offset_ms = clock_offset_ms(sim)};
        at->stage.stream = log_stream(sim->log, i);
        at->slots = 0;
        queue_host_init(&at->host, at->shard, &at->stage, &events);
        classic_type_add(&at->host);
    }
    sim->reclaim = reclaim_new(1);
    sim->catalog = catalog_new(sim->reclaim, 1);
}

struct live_message *queue_remember(struct sim_queue *queue, const struct live_message *message)
{
    size_t at;

    if (queue->count == queue->capacity) {
        queue->capacity = MAX(queue->capacity * 2, (size_t)16);
        queue->messages = mem_resize(queue->messages, queue->capacity * sizeof *queue->messages);
    }
    at = queue->count++;
    for (; at > 0 && place_of(queue->messages[at - 1].position) > place_of(message->position); at--)
        queue->messages[at] = queue->messages[at - 1];
    queue->messages[at] = *message;
    return &queue->messages[at];
}

/* What left, left by the operation that ended just now, and its record is in the part in which that began, since it
 * began with room (shard_make_room). The last part may be another: a full queue first gives consumers what waits, then
 * takes a message that is too large for the same part. A power cut may come between the two. */
void shard_note_change(struct sim *sim, const struct sim_queue *queue,
                       const struct live_message *live, enum event_kind kind)
{
    uint16_t shard = queue->queue->ref.shard;
    struct event event = {
        .kind = kind,
        .transaction = sim->shards[shard].stage.transaction,
        .incarnation = queue->queue->ref.incarnation,
        .position = live->position,
        .number = live->number,
        .name = queue->name,
    };

    if (live->is_kept)
        note_in(sim, shard, event, sim->shards[shard].began_in);
}

/* It left, or died, by itself: its time was over, or the queue too long. */
static void look_at_end(struct sim *sim, const struct sim_queue *queue, struct live_message *live,
                        bool is_gone, bool has_ready_before)
{
    bool is_late = live->expires_ms != 0 && live->expires_ms <= sim->now_ms;
    bool may_be_cut = rules_may_cut(queue) && !has_ready_before;

    CHECK(sim, !live->is_dead && (is_late || may_be_cut) && is_gone != rules_keep_letters(queue),
          "queue %u has lost message %u at %llu: %s, %s, %s before it", queue->name, live->number,
          (unsigned long long)live->position, is_late ? "late" : "in time",
          is_gone ? "gone" : "dead", has_ready_before ? "others" : "none");
    live->is_dead = !is_gone;
    if (live->is_dead)
        model_note_dead(&sim->model, queue->queue->ref.incarnation, live->position);
    live->deaths = (uint32_t)is_late << DEATH_EXPIRED | (uint32_t)may_be_cut << DEATH_MAXLEN;
    torture_counts.cut += !is_late;
    if (!is_late)
        return;
    torture_counts.expired++;
    torture_counts.expired_paged += live->is_paged;
    torture_counts.expired_returned += live->is_redelivered;
}

void queue_observe(struct sim *sim, struct sim_queue *queue)
{
    bool has_ready = false;
    size_t kept = 0;

    for (size_t i = 0; i < queue->count; i++) {
        struct live_message live = queue->messages[i];
        enum message_state state = queue_state_at(queue->queue, live.position);
        if (past_observe(sim, queue, &live)) {
            queue->messages[kept++] = live;
            continue;
        }
        CHECK(sim, state == MESSAGE_GONE || !live.must_go, "queue %u keeps message %u at %llu",
              queue->name, live.number, (unsigned long long)live.position);
        if (state != MESSAGE_READY && !live.must_go && !live.is_unacked && !live.is_dead &&
            !sim->is_unreadable)
            look_at_end(sim, queue, &live, state == MESSAGE_GONE, has_ready);
        if (state == MESSAGE_GONE) {
            CHECK(sim, live.must_go || !(live.is_unacked || live.is_dead),
                  "queue %u has lost message %u at %llu, which somebody has", queue->name,
                  live.number, (unsigned long long)live.position);
            shard_note_change(sim, queue, &live, EVENT_GONE);
            continue;
        }
        has_ready |= state == MESSAGE_READY;
        live.is_unacked = state == MESSAGE_UNACKED && !live.is_dead;
        live.is_leaving &= live.is_unacked;
        live.is_paged = false;
        queue->messages[kept++] = live;
    }
    queue->count = kept;
    queue_check(sim, queue);
    shard_settled(sim, queue->queue->ref.shard);
}

struct live_message *queue_message(struct sim_queue *queue, uint64_t position)
{
    size_t low = 0;
    size_t high = queue->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (place_of(queue->messages[middle].position) < place_of(position))
            low = middle + 1;
        else
            high = middle;
    }
    CHECK(queue->sim, low < queue->count && queue->messages[low].position == position,
          "queue %u gives a message at %llu that is not there", queue->name,
          (unsigned long long)position);
    return &queue->messages[low];
}

/* The right one: its octets, its flag, and nothing that is ready comes before it. */
struct live_message *queue_gives(struct sim_queue *queue, const struct message *message,
                                 uint64_t position)
{
    struct sim *sim = queue->sim;
    struct live_message *live = queue_message(queue, position);

    body_check(sim, message, live->number);
    CHECK(sim, !queue->queue->settings.effective.is_paused, "queue %u delivers in a pause",
          queue->name);
    CHECK(sim, !live->is_unacked && !live->must_go && !live->is_retired,
          "queue %u gives message %u twice", queue->name, live->number);
    CHECK(sim, ((message->flags & MESSAGE_REDELIVERED) != 0) == live->is_redelivered,
          "queue %u: message %u is %sflagged redelivered", queue->name, live->number,
          live->is_redelivered ? "not " : "");
    for (const struct live_message *before = queue->messages; before < live; before++)
        CHECK(sim,
              before->is_unacked || before->must_go || !steering_keeps_order(queue, before, live) ||
                  sim->is_unreadable ||
                  queue_state_at(queue->queue, before->position) != MESSAGE_READY ||
                  (before->expires_ms != 0 && before->expires_ms <= sim->now_ms),
              "queue %u gives %llu before %llu", queue->name, (unsigned long long)position,
              (unsigned long long)before->position);
    torture_counts.spilled_given += !live->is_kept && spill_has(queue->queue, position);
    return live;
}

struct sim_shard *shard_of(struct sim *sim, const struct sim_queue *queue)
{
    return &sim->shards[queue->queue->ref.shard];
}

void queue_begin(struct sim *sim, uint8_t name, struct queue *queue)
{
    struct sim_queue *at = &sim->queues[name];

    at->sim = sim;
    at->queue = queue;
    at->name = name;
    at->count = 0;
    at->consumer = NULL;
    at->getters = 0;
}

void queue_end(struct sim *sim, uint8_t name)
{
    struct sim_queue *at = &sim->queues[name];
    struct sim_shard *shard = shard_of(sim, at);

    shard_current = shard->shard;
    if (at->consumer)
        consumer_cancel(at->consumer);
    for (size_t i = 0; i < at->count; i++)
        if (at->messages[i].is_unacked && at->messages[i].consumer.generation != 0)
            consumer_settled(&shard->host, consumer_find(&shard->host, at->messages[i].consumer),
                             1);
    at->queue->getters = NULL; /* they find that it goes */
    if (remains_of(at->queue)) {
        remains_keep(at->queue);
        sim->remains = at->queue;
        if (at->queue->sends_last_letters)
            last_letters_begin(sim, at);
    } else {
        queue_table_set(shard->host.table, at->queue->ref.slot, NULL);
        queue_free(at->queue);
    }
    mem_free(at->messages);
    *at = (struct sim_queue){0};
}

void close_shards(struct sim *sim)
{
    for (uint8_t name = 0; name < SIM_QUEUES; name++)
        if (sim->queues[name].queue)
            queue_end(sim, name);
    past_end_remains(sim, true);
    catalog_free(sim->catalog);
    reclaim_free(sim->reclaim);
    for (uint16_t i = 0; i < sim->shard_count; i++) {
        still_host_fini(sim, &sim->shards[i].host);
        mem_free(sim->shards[i].staged.all);
        sim->shards[i].staged = (struct events){0};
    }
    still_shards_free(sim, sim->set);
    sim->set = NULL;
}
