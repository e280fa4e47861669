/* SPDX-License-Identifier: Apache-2.0 */
/* Clients use any node that believes it leads, and note all that they are told. */
#include "sim.h"

#include "base/mem.h"
#include "core/queue/classic/annotations.h"
#include "core/queue/classic/classic.h"
#include "core/queue/features/pick.h"

struct delivery {
    struct fate *fate;
    uint64_t position;
    struct consumer_ref consumer;
};

struct reply {
    struct fate *fate;
    uint64_t round;
    bool is_settle; /* else a publish */
};

static void say_of(const struct sim_copy *copy, const char *what, const struct fate *fate)
{
    say(copy->node->sim, "q%u n%u %s m%u", copy->of->id, copy->node->id, what,
        fate->number & ~NUMBER_BITS);
}

/* ---- replies ---- */

static void await(struct sim_copy *copy, struct fate *fate, uint64_t round, bool is_settle)
{
    *RING_PUSH(&copy->replies, struct reply) = (struct reply){fate, round, is_settle};
}

void client_await_confirm(struct sim_copy *copy, struct fate *fate, uint64_t round)
{
    await(copy, fate, round, false);
}

void client_await_settle(struct sim_copy *copy, struct fate *fate, uint64_t round)
{
    await(copy, fate, round, true);
}

static void on_committed(struct queue *queue, uint64_t round, bool has_failed)
{
    struct sim_copy *copy = copy_of(queue);

    if (!has_failed) {
        /* A leader that holds its confirms back tells of no round, but replaces last values (rule 54). */
        keys_check_commit(copy, replica_progress(replica_of(queue), copy->node->id).committed);
        check_commit(copy);
    }
    for (; copy->replies.count > 0; ring_pop(&copy->replies)) {
        const struct reply *reply = RING_AT(&copy->replies, struct reply, 0);
        if (reply->round > round)
            break;
        say_of(copy,
               has_failed         ? "refuses"
               : reply->is_settle ? "confirms the end of"
                                  : "confirms",
               reply->fate);
        if (!has_failed)
            check_confirm(copy, reply->fate, reply->is_settle);
    }
    if (one_in(copy->node->sim, 8))
        check_copies(copy->node->sim, copy->of);
}

/* ---- publishing ---- */

static void choose_times(struct sim *sim, struct fate *fate, struct message *message)
{
    uint64_t ms = one_in(sim, 8) ? 0 : roll(sim, 10000);
    uint64_t earliest_ms = sim->now_ms + ms * 4 / 5;

    message->expires_ms = shard_current->now_ms + ms;
    if (ms > 0 && one_in(sim, 2)) {
        message->flags |= MESSAGE_DELAYED;
        fate->due_ms = earliest_ms;
    } else {
        fate->expires_ms = earliest_ms;
    }
}

static const struct lane *lane_for(struct queue *queue, const struct message *message,
                                   uint32_t number)
{
    if ((message->flags & MESSAGE_DELAYED) && queue->lane_count == 1)
        return classic_delay_lane(classic_of(queue));
    return queue_lane(queue, (uint32_t)MIN(body_priority(number), queue->settings.max_priority));
}

static void enqueue(struct sim_copy *copy, struct fate *fate, const struct message *message)
{
    const struct lane *lane = lane_for(copy->queue, message, fate->number);
    uint64_t position = lane->entries.tail;
    struct fate *original = keys_find_original(copy, message);
    struct enqueue_result result = queue_enqueue(copy->queue, message);

    if (lane->entries.tail > position)
        check_name(copy, lane, position, fate);
    /* With a time to live of 0 it may be delivered at once. No log has it then, as in any queue. */
    fate->may_go |= fate->deliveries > 0;
    if (!result.is_refused)
        keys_accepted(copy, fate, original, result.lsn);
    if (!result.is_refused && copy->queue->copy)
        await(copy, fate, result.lsn, false);
}

static void append(struct sim_copy *copy, struct fate *fate)
{
    struct enqueue_result result = streams_publish(copy, fate);

    say_of(copy, "appends", fate);
    if (!result.is_refused)
        await(copy, fate, result.lsn, false);
}

void client_publish(struct sim_copy *copy, uint32_t size)
{
    struct sim *sim = copy->node->sim;
    struct sim_queue *of = copy->of;
    bool is_persistent = !of->sends_transient && (!of->has_transients || !one_in(sim, 3));
    struct fate *fate = &of->fates[++of->count];
    struct message message;

    while (!keys_fit_script(copy, of->count | size))
        fate = &of->fates[++of->count];
    BUG_ON(of->count >= MESSAGES_MAX, "too many messages");
    *fate = (struct fate){.number = of->count | size,
                          .published_ms = sim->now_ms,
                          .is_kept = (is_persistent || copy->queue->ref.type == QUEUE_QUORUM) &&
                                     of->settings.durable};
    if (of->is_stream) {
        append(copy, fate);
        return;
    }
    message = body_make(&copy->node->queues, fate->number, is_persistent);
    if (of->has_times && one_in(sim, 4))
        choose_times(sim, fate, &message);
    say_of(copy, fate->is_kept ? "takes" : "takes transient", fate);
    enqueue(copy, fate, &message);
}

/* ---- consuming ---- */

static void take(struct sim_copy *copy, const struct message *message, struct delivery delivery,
                 bool no_ack)
{
    delivery.fate = copy->of->is_stream ? streams_check_delivery(copy, message, delivery.position)
                                        : fate_of(copy, message);
    say_of(copy, no_ack ? "delivers and drops" : "delivers", delivery.fate);
    if (!copy->of->is_stream)
        check_delivery(copy, delivery.fate, message->flags & MESSAGE_REDELIVERED);
    if (no_ack)
        delivery.fate->may_go = true;
    else
        *RING_PUSH(&copy->deliveries, struct delivery) = delivery;
}

static void on_deliver(struct consumer *consumer, struct message *message, uint64_t position)
{
    take(consumer->owner.context, message,
         (struct delivery){.position = position, .consumer = consumer->ref}, consumer->no_ack);
}

static void on_cancelled(struct consumer *consumer)
{
    ((struct sim_copy *)consumer->owner.context)->consumer = NULL;
}

void client_consume(struct sim_copy *copy, uint32_t prefetch, bool no_ack)
{
    static const struct consumer_events events = {.deliver = on_deliver, .cancelled = on_cancelled};
    static const uint8_t gate = 0;
    const struct consumer_settings settings = {.events = &events,
                                               .owner.context = copy,
                                               .gate = &gate,
                                               .window = CONSUMER_NO_WINDOW,
                                               .prefetch = prefetch,
                                               .no_ack = no_ack && !copy->of->is_stream};

    if (copy->consumer || !(copy->of->is_stream ? copy_is_in_sync(copy) : copy_leads(copy)))
        return;
    CHECK(copy->node->sim, consumer_add(copy->queue, &settings, &copy->consumer) == 0,
          "a consumer is refused");
    if (copy->of->is_stream)
        streams_begin_reading(copy);
}

void client_cancel(struct sim_copy *copy)
{
    if (copy->consumer)
        consumer_cancel(copy->consumer);
    copy->consumer = NULL;
}

void client_get(struct sim_copy *copy, bool no_ack)
{
    struct delivery delivery = {0};
    struct message message;

    if (copy->of->is_stream || !queue_serves(copy->queue) ||
        queue_get(copy->queue, no_ack, &message, &delivery.position) != QUEUE_GOT_MESSAGE)
        return;
    take(copy, &message, delivery, no_ack);
    message_unref(shard_current, &copy->node->queues.descriptors, &message);
}

/* ---- settling ---- */

static struct delivery take_oldest(struct ring *deliveries)
{
    struct delivery delivery = *RING_AT(deliveries, struct delivery, 0);

    ring_pop(deliveries);
    return delivery;
}

bool client_ends_message(const struct queue_effective *rules, const struct fate *fate,
                         enum queue_settle_how how)
{
    if (how == QUEUE_SETTLE_ACK || how == QUEUE_SETTLE_DEAD)
        return true;
    return !rules->dead_letter_exchange.data &&
           (how == QUEUE_SETTLE_REJECT || fate->deliveries > rules->delivery_limit);
}

/* The map {x-n: ulong}. The last 8 bytes are the message's number and how often it was delivered. */
static void annotate(struct sim_copy *copy, const struct delivery *delivery)
{
    uint8_t bytes[32];
    struct writer w = writer_of(bytes, sizeof bytes);

    writer_str(&w, STR("\xC1\x0F\x02\xA3\x03x-n\x80"));
    writer_u32(&w, delivery->fate->number);
    writer_u32(&w, delivery->fate->deliveries);
    queue_annotate(copy->queue, delivery->position, writer_text(&w), false);
}

static void settle(struct sim_copy *copy, struct delivery delivery, enum queue_settle_how how)
{
    bool ends = !copy->of->is_stream && copy_leads(copy) &&
                client_ends_message(&copy->of->settings.effective, delivery.fate, how);
    uint64_t round = queue_settle(copy->queue, delivery.position, 1, how,
                                  consumer_find(&copy->node->queues, delivery.consumer));

    say_of(copy, ends ? "settles" : "gets back", delivery.fate);
    delivery.fate->may_go |= ends;
    delivery.fate->was_rejected |= how == QUEUE_SETTLE_REJECT;
    if (round != 0)
        await(copy, delivery.fate, round, true);
}

void client_settle(struct sim_copy *copy, uint64_t count, enum queue_settle_how how)
{
    while (count-- > 0 && copy->deliveries.count > 0) {
        struct delivery delivery = take_oldest(&copy->deliveries);
        if (how != QUEUE_SETTLE_ACK && !copy->node->sim->is_calm && delivery.fate->number % 2)
            annotate(copy, &delivery);
        settle(copy, delivery, how);
    }
}

void client_commit(struct sim_copy *copy, uint64_t count)
{
    struct stage *stage = &copy->node->stage;
    uint64_t transaction = ++copy->node->sim->last_transaction;

    stage->transaction = transaction;
    stage->in_transaction = false;
    client_settle(copy, count, QUEUE_SETTLE_ACK);
    stage->transaction = 0;
    if (!stage->in_transaction)
        return;
    (void)stage_submit(stage, true);
    (void)stage_commit(stage, transaction);
}

void client_put_off(struct sim_copy *copy)
{
    if (copy->deliveries.count > 0) {
        struct delivery delivery = take_oldest(&copy->deliveries);
        *RING_PUSH(&copy->deliveries, struct delivery) = delivery;
    }
}

void client_purge(struct sim_copy *copy)
{
    struct content before;
    struct content after;
    lsn_t round;

    if (copy->of->is_stream || !queue_serves(copy->queue))
        return;
    replica_prepare_purge(replica_of(copy->queue));
    if (!queue_serves(copy->queue))
        return;
    copy_read(copy, &before);
    (void)queue_purge(copy->queue, &round);
    copy_read(copy, &after);
    for (uint32_t i = 1; i <= copy->of->count; i++) {
        if (before.has[i] == after.has[i])
            continue;
        say_of(copy, "purges", &copy->of->fates[i]);
        copy->of->fates[i].may_go = true;
        await(copy, &copy->of->fates[i], round, true);
    }
}

void client_change_delayed(struct sim_copy *copy, bool deletes)
{
    const struct queue_scope scope = {.has_delay_lane = true, .delayed = DELAYED_ONLY};
    struct queue_place place = QUEUE_PLACE_FIRST;
    struct queue *queue = copy->queue;
    struct queue_sight sight;
    struct fate *fate;

    if (!queue->copy || !queue_serves(queue) || !queue_look_in(queue, &scope, &place, &sight))
        return;
    fate = fate_at(copy, position_with_lane(queue_lane(queue, place.lane), place.position));
    say_of(copy, deletes ? "deletes the delayed" : "releases", fate);
    CHECK(copy->node->sim,
          deletes ? queue_delete_delayed(queue, place) : queue_release_delayed(queue, place),
          "a message is shown as delayed, and is not");
    fate->may_go |= deletes;
    if (deletes)
        await(copy, fate, replica_commit_changes(replica_of(queue)), true);
    else
        fate->due_ms = 0;
}

/* ---- dead letters ---- */

static void on_dead_letter(struct queue *queue, struct message *message, uint64_t position,
                           enum queue_death reason)
{
    struct sim_copy *copy = copy_of(queue);
    struct fate *fate = fate_of(copy, message);

    (void)reason;
    totals.letters++;
    say_of(copy, "gives up", fate);
    *RING_PUSH(&copy->letters, struct delivery) =
        (struct delivery){.fate = fate, .position = position};
}

void client_bury_letters(struct sim_copy *copy)
{
    while (copy->letters.count > 0)
        settle(copy, take_oldest(&copy->letters), QUEUE_SETTLE_DEAD);
}

/* Invariant (a) sees to it that a message leaves only after its dead letter. So copies in sync keep stuck ones. */
void client_check_last_letters(struct sim_copy *copy)
{
    struct queue_counts counts = queue_count(copy->queue);

    check_copies(copy->node->sim, copy->of);
    CHECK(copy->node->sim,
          copy->queue->has_expired ||
              !copy->node->replicas.events->has_consumer_claims(&copy->node->replicas),
          "(i) q%u n%u does not know why its queue ends", copy->of->id, copy->node->id);
    CHECK(copy->node->sim,
          copy->of->has_stuck_letters || counts.ready + counts.delayed + counts.dead == 0,
          "(i) q%u n%u ends before its last dead letters are safe", copy->of->id, copy->node->id);
}

/* ---- the rest ---- */

static void on_set_aside(struct queue *queue, uint32_t count, uint64_t id, int rc)
{
    const struct sim_node *node = copy_of(queue)->node;

    CHECK(node->sim, node->had_read_errors,
          "q%u n%u cannot read %u messages: record %llx, error %d", queue->ref.slot, node->id,
          count, U(id), rc);
}

static uint64_t on_undo_window(const struct queue_host *host)
{
    (void)host;
    return 5000;
}

/* No queue is deleted when it is idle, and no get waits. */
const struct queue_host_events client_events = {.set_aside = on_set_aside,
                                                .dead_letter = on_dead_letter,
                                                .committed = on_committed,
                                                .undo_window_ms = on_undo_window};

void clients_vanish(struct sim_copy *copy)
{
    struct queue_host *host = &copy->node->queues;

    holders_vanish(copy);
    client_cancel(copy);
    while (copy->deliveries.count > 0) {
        struct consumer *consumer = consumer_find(host, take_oldest(&copy->deliveries).consumer);
        if (consumer)
            consumer_settled(host, consumer, 1);
    }
    mem_free(copy->deliveries.items);
    mem_free(copy->letters.items);
    mem_free(copy->replies.items);
}
