/* SPDX-License-Identifier: Apache-2.0 */
/* A gate closes only while a step is unanswered, so an answer is always due that opens it again. */
#include "broker/session/byte_window.h"

#include "base/id_map.h"
#include "base/mem.h"
#include "broker/session/mail.h"
#include "broker/state/service.h"

#define STEPS_TO_SHARD 4U
/* An answer of another node waits behind its publishes. These steps fit a whole FAR_WINDOW of 1 KiB messages. */
#define STEPS_TO_NODE 16U
#define PIECES_PER_STEP (BYTE_WINDOW_STEP / BYTE_WINDOW_PIECE)

/* Owner: its members. Thread: the shard of their queues. Freed by: the last byte_window_leave. */
struct shared_window {
    struct broker_shard *here;
    uint64_t id;         /* This is the address of the connection. */
    struct list members; /* The member that has waited longest for a step comes first. */
    struct timer review; /* It runs after a member has left a closed window. */
    uint32_t pieces;     /* These do not make a step yet. */
    uint32_t unanswered_steps;
    bool is_closed;
};

/* Owner: its consumer. Freed by: byte_window_leave. */
struct window_member {
    struct list link;
    struct shared_window *window;
    struct consumer *consumer;
    uint32_t unanswered_steps; /* Its pings have carried this part of the window's steps. */
    bool is_held;
};

const uint8_t byte_window_open_gate = 0;
static const uint8_t closed_gate = GATE_IN_TRANSIT;

/* Returns the size of the consumer's byte window in steps. During a memory alarm on any node, or a pause of the vhost, it
 * shrinks to one step, which equals the output buffer of a local consumer. */
static uint32_t steps_allowed(const struct consumer *consumer)
{
    const struct node *node = broker_of(consumer->queue->host->shard)->node;

    if ((node_alarms(node) & (ALARM_MEMORY | ALARM_FAR_MEMORY)) ||
        gauge_pause(consumer->queue->gauge) != PAUSE_NONE)
        return 1;
    return consumer->owner.shard == node_link_shard(node) ? STEPS_TO_NODE : STEPS_TO_SHARD;
}

static void set_gate(struct consumer *consumer)
{
    bool is_closed = consumer->unanswered_steps >= steps_allowed(consumer) ||
                     (consumer->window_member && consumer->window_member->is_held);

    consumer->gate = is_closed ? &closed_gate : &byte_window_open_gate;
}

/* ---- shared windows ---- */

static struct id_map *windows_of(const struct broker_shard *here)
{
    return here->services[SERVICE_BYTE_WINDOWS];
}

static struct window_member *member_of(struct list *link)
{
    return CONTAINER_OF(link, struct window_member, link);
}

static bool is_full(const struct shared_window *window)
{
    return window->unanswered_steps >= steps_allowed(member_of(window->members.next)->consumer);
}

static bool loses_by_waiting(const struct queue *queue)
{
    const struct queue_effective *effective = &queue->settings.effective;

    return effective->ttl_ms < PAUSE_SAFE_TTL_MS || effective->max_length != QUEUE_NO_LIMIT ||
           effective->max_bytes != QUEUE_NO_LIMIT;
}

/* A consumer without a backlog is not held back, so its next message goes out at once. */
static void hold(struct window_member *member)
{
    const struct queue *queue = member->consumer->queue;

    if (member->is_held || loses_by_waiting(queue) || queue_count(queue).ready == 0)
        return;
    member->is_held = true;
    set_gate(member->consumer);
}

/* The queues are dispatched in the order of the members, even if they are dirty already. Otherwise a busy queue
 * could take every step. */
static void open_if_room(struct shared_window *window)
{
    if (!window->is_closed || is_full(window))
        return;
    window->is_closed = false;
    LIST_FOR_EACH (link, &window->members) {
        struct consumer *consumer = member_of(link)->consumer;

        if (!member_of(link)->is_held)
            continue;
        member_of(link)->is_held = false;
        set_gate(consumer);
        consumer_wake(consumer);
        if (list_is_linked(&consumer->queue->dirty)) {
            list_remove(&consumer->queue->dirty);
            queue_mark_dirty(consumer->queue);
        }
    }
}

static void on_review(struct timer *timer)
{
    open_if_room(CONTAINER_OF(timer, struct shared_window, review));
}

/* Returns the shared steps that these pieces complete. A queue that is never held back does not count, because it
 * could keep the window closed for the others. */
static uint32_t count_shared(struct window_member *member, uint32_t pieces)
{
    struct shared_window *window = member->window;
    uint32_t steps;

    if (window->members.next == window->members.prev || loses_by_waiting(member->consumer->queue))
        return 0;
    steps = (window->pieces + pieces) / PIECES_PER_STEP;
    window->pieces = (window->pieces + pieces) % PIECES_PER_STEP;
    window->unanswered_steps += steps;
    member->unanswered_steps += steps;
    list_remove(&member->link);
    list_push_back(&window->members, &member->link);
    if (window->is_closed) {
        hold(member);
    } else if (is_full(window)) {
        window->is_closed = true;
        LIST_FOR_EACH (link, &window->members)
            hold(member_of(link));
    }
    return steps;
}

static void uncount_shared(struct window_member *member, uint32_t steps)
{
    steps = MIN(steps, member->unanswered_steps);
    member->unanswered_steps -= steps;
    member->window->unanswered_steps -= steps;
}

void byte_window_join(struct consumer *consumer, const struct connection *connection)
{
    struct broker_shard *here = broker_of(consumer->queue->host->shard);
    struct shared_window *window = id_map_find(windows_of(here), (uintptr_t)connection);
    struct window_member *member = mem_alloc(sizeof *member);

    if (!window) {
        window = mem_alloc(sizeof *window);
        *window = (struct shared_window){.here = here, .id = (uintptr_t)connection};
        list_init(&window->members);
        timer_init(&window->review, on_review);
        id_map_add(windows_of(here), window->id, window);
    }
    *member = (struct window_member){.window = window, .consumer = consumer};
    list_push_back(&window->members, &member->link);
    consumer->window_member = member;
    if (window->is_closed)
        hold(member);
}

/* The member's steps get no answer any more. A timer wakes the others, because the queue may be walking its consumers. */
void byte_window_leave(struct consumer *consumer)
{
    struct window_member *member = consumer->window_member;
    struct shared_window *window;
    struct shard *shard;

    if (!member)
        return;
    window = member->window;
    shard = window->here->shard;
    uncount_shared(member, member->unanswered_steps);
    list_remove(&member->link);
    mem_free(member);
    consumer->window_member = NULL;
    if (list_is_empty(&window->members)) {
        timer_stop(&shard->timers, &window->review);
        mem_free(id_map_remove(windows_of(window->here), window->id));
    } else if (window->is_closed && !timer_is_running(&window->review)) {
        timer_start(&shard->timers, &window->review, shard->now_ms);
    }
}

void byte_windows_init(struct broker_shard *here)
{
    shard_service_new(here, SERVICE_BYTE_WINDOWS, sizeof(struct id_map));
}

void byte_windows_free(struct broker_shard *here)
{
    mem_free(windows_of(here)->slots);
}

/* ---- pings and their answers ---- */

void byte_ping_charge(struct byte_ping ping)
{
    if (ping.budget)
        ping.budget->count_transit(ping.budget, ping.bytes);
}

void byte_ping_release(struct byte_ping ping)
{
    if (ping.budget)
        ping.budget->count_transit(ping.budget, -(int64_t)ping.bytes);
}

void byte_window_ping(struct consumer *consumer, uint32_t pieces)
{
    const struct gauge *gauge = consumer->queue->gauge;
    struct byte_ping ping = {.steps = consumer->step_bytes / BYTE_WINDOW_STEP,
                             .bytes = pieces * BYTE_WINDOW_PIECE,
                             .budget = gauge ? gauge->budget : NULL};

    if (consumer->window_member)
        ping.shared_steps = count_shared(consumer->window_member, pieces);
    if (ping.steps == 0 && ping.shared_steps == 0 && !ping.budget)
        return;
    byte_ping_charge(ping);
    consumer->step_bytes %= BYTE_WINDOW_STEP;
    consumer->unanswered_steps += ping.steps;
    set_gate(consumer);
    mail_ping(broker_of(consumer->queue->host->shard), &consumer->owner, ping);
}

void byte_window_take_answer(struct consumer *consumer, uint32_t steps, uint32_t shared_steps)
{
    consumer->unanswered_steps -= MIN(steps, consumer->unanswered_steps);
    if (consumer->gate == &closed_gate && consumer->queue) {
        set_gate(consumer);
        consumer_wake(consumer);
    }
    if (consumer->window_member) {
        uncount_shared(consumer->window_member, shared_steps);
        open_if_room(consumer->window_member->window);
    }
}

static void answer(const struct subscription *subscription, uint32_t steps, uint32_t shared_steps)
{
    if (subscription->consumer.generation != 0 && !subscription->is_cancelling)
        mail_ping_answer(subscription->session->broker, subscription->queue.shard,
                         subscription->consumer, steps, shared_steps);
}

void byte_window_answer(const struct subscription *subscription, uint32_t steps)
{
    answer(subscription, steps, 0);
}

void byte_window_answer_shared(struct session *session)
{
    if (session->places.remote_count == 0)
        return;
    LIST_FOR_EACH (link, &session->subscriptions) {
        struct subscription *subscription = CONTAINER_OF(link, struct subscription, link);

        if (subscription->unanswered_shared_steps > 0)
            answer(subscription, 0, subscription->unanswered_shared_steps);
        subscription->unanswered_shared_steps = 0;
    }
}

void byte_window_answer_waiting(struct subscription *subscription)
{
    if (subscription->unanswered_steps > 0)
        byte_window_answer(subscription, subscription->unanswered_steps);
    subscription->unanswered_steps = 0;
}

void byte_window_take_ping(struct subscription *subscription, struct byte_ping ping)
{
    const struct session *session = subscription->session;

    if (session->gate & GATE_RELAYING) {
        session->events->pinged(subscription, ping);
        return;
    }
    byte_ping_release(ping);
    if (session->gate & ~(unsigned)GATE_SESSION_LIMIT) {
        subscription->unanswered_steps += ping.steps;
        ping.steps = 0;
    }
    if (session->gate & GATE_OUTPUT_FULL)
        subscription->unanswered_shared_steps += ping.shared_steps;
    else if (ping.steps > 0 || ping.shared_steps > 0)
        answer(subscription, ping.steps, ping.shared_steps);
}
