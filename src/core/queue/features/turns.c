/* SPDX-License-Identifier: Apache-2.0 */
/* Whose turn it is: keys, and the consumers that own groups. */
#include "base/mem.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/features/turns_internal.h"
#include "core/queue/lane/dead.h"
#include "core/queue/paging/load_budget.h"

/* A few milliseconds. */
#define SCANS_PER_DISPATCH 32768U
/* So many noted messages may be gone, beside as many as are ready, before the scan begins anew. */
#define STALE_MAX 4096U
/* What a key takes with its smallest heap of ranks. */
#define KEY_BYTES (sizeof(struct turn_key) + 8 * sizeof(struct position_run))

/* ---- keys ---- */

static struct shard *shard_of(const struct turn_key *key)
{
    return key->turns->queue->host->shard;
}

static uint64_t key_full_ms(const struct turn_key *key)
{
    return bucket_due_ms(key->bucket, (struct bucket_rate){0});
}

static bool key_is_needed(const struct turn_key *key)
{
    return key->waiting.count > 0 || key->unsettled > 0 || key_full_ms(key) > shard_of(key)->now_ms;
}

static void key_free(struct turn_key *key)
{
    list_remove(&key->link);
    positions_fini(&key->waiting);
    timer_stop(&shard_of(key)->timers, &key->timer);
    mem_free(key);
}

/* Something about the key has changed: it gets a turn, or goes. */
static void key_update(struct turns *turns, struct turn_key *key)
{
    if (!key_is_needed(key))
        key_free(id_map_remove(&turns->keys, key->id));
    else if (key->waiting.count > 0 && !list_is_linked(&key->link))
        list_push_back(&turns->ready, &key->link);
    else if (key->waiting.count == 0 && key->unsettled == 0)
        timer_start(&shard_of(key)->timers, &key->timer, key_full_ms(key));
}

static void on_key_timer(struct timer *timer)
{
    struct turn_key *key = CONTAINER_OF(timer, struct turn_key, timer);

    queue_mark_dirty(key->turns->queue);
    key_update(key->turns, key);
}

/* False: the key has left turns.ready until it has a token. */
static bool key_has_token(struct turn_key *key)
{
    uint64_t due_ms = bucket_due_ms(key->bucket, key->turns->steering->rate);

    if (due_ms <= shard_of(key)->now_ms)
        return true;
    list_remove(&key->link);
    timer_start(&shard_of(key)->timers, &key->timer, due_ms);
    return false;
}

static struct turn_key *key_for(struct turns *turns, uint64_t id)
{
    struct turn_key *key = id_map_find(&turns->keys, id);

    if (!key) {
        key = mem_alloc(sizeof *key);
        *key = (struct turn_key){.id = id, .turns = turns};
        timer_init(&key->timer, on_key_timer);
        list_init(&key->link);
        id_map_add(&turns->keys, id, key);
    }
    return key;
}

void turns_note(struct turns *turns, uint64_t id, uint64_t rank)
{
    struct turn_key *key = key_for(turns, id);

    positions_add(&key->waiting, rank, 1);
    turns->noted++;
    key_update(turns, key);
    gauge_note(turns->queue->gauge, KEY_BYTES);
}

/* False: none of its messages is ready any more. */
static bool key_find_first(struct turns *turns, struct turn_key *key, struct candidate *next)
{
    for (; key->waiting.count > 0; positions_take_lowest(&key->waiting), turns->noted--) {
        uint64_t rank = positions_lowest(&key->waiting);
        next->lane = lane_of_rank(turns, rank);
        next->position = rank & LANE_REST;
        if (lane_is_ready(next->lane, next->position))
            return true;
    }
    return false;
}

/* ---- groups ---- */

static bool is_group(const struct turns *turns, const struct turn_key *key)
{
    return key->id != KEY_NONE && turns->queue->settings.effective.group_header.len > 0;
}

/* Without acknowledgements nobody knows when a group is free. So it goes to the consumer with the highest score for it, which
 * changes only when consumers come or go. */
static struct consumer *find_fixed_owner(const struct queue *queue, const struct turn_key *key)
{
    const struct list *lists[] = {&queue->consumers, &queue->blocked};
    struct consumer *best = NULL;
    uint64_t best_score = 0;

    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        LIST_FOR_EACH (link, lists[i]) {
            struct consumer *consumer = CONTAINER_OF(link, struct consumer, link);
            uint64_t score = str_hash(str_of(&consumer->ref, sizeof consumer->ref), key->id);
            if (!consumer->no_ack || score < best_score)
                continue;
            best = consumer;
            best_score = score;
        }
    return best;
}

/* QUEUE_GOT_NONE: the key has left turns.ready. The next settle of one of its messages brings it back. */
static enum queue_got choose_owner(struct turns *turns, struct turn_key *key,
                                   struct candidate *next)
{
    struct consumer *owner = consumer_find(turns->queue->host, key->owner);

    if (key->unsettled == 0) {
        if (!next->consumer || !next->consumer->no_ack)
            return QUEUE_GOT_MESSAGE;
        next->consumer = find_fixed_owner(turns->queue, key);
        return consumer_takes(next->consumer) ? QUEUE_GOT_MESSAGE : QUEUE_GOT_LATER;
    }
    if (!owner || !owner->queue || key->epoch != turns->epoch ||
        (owner->prefetch > 0 && owner->unacked >= owner->prefetch)) {
        list_remove(&key->link);
        return QUEUE_GOT_NONE;
    }
    if (!next->consumer || !consumer_takes(owner)) {
        list_remove(&key->link);
        list_push_back(&turns->stalled, &key->link);
        return QUEUE_GOT_NONE;
    }
    next->consumer = owner;
    return QUEUE_GOT_MESSAGE;
}

static void occupy(struct turns *turns, struct turn_key *key, const struct candidate *next)
{
    if (next->consumer ? next->consumer->no_ack : next->gets_without_ack)
        return;
    key->owner = next->consumer ? next->consumer->ref : (struct consumer_ref){0};
    key->epoch = turns->epoch;
    key->unsettled++;
    id_map_add(&turns->unsettled, rank_of(next->lane, next->position), key);
}

/* A message that waits for a delayed retry keeps its group, so that no later one passes it. */
void turns_settled(struct turns *turns, struct lane *lane, uint64_t first, uint64_t count)
{
    for (uint64_t p = first; p < first + count && turns->unsettled.count > 0; p++) {
        struct turn_key *key = id_map_find(&turns->unsettled, rank_of(lane, p));
        if (key && is_held(lane, p)) {
            key->owner = (struct consumer_ref){0};
        } else if (key) {
            (void)id_map_remove(&turns->unsettled, rank_of(lane, p));
            key->unsettled--;
            key_update(turns, key);
        }
    }
    queue_mark_dirty(turns->queue);
}

static void turns_came_back(struct queue_scheduler *scheduler, struct lane *lane, uint64_t first,
                            uint64_t count)
{
    struct turns *turns = CONTAINER_OF(scheduler, struct turns, scheduler);
    uint64_t scanned = turns->scans[lane->number].next;

    lane->next = MIN(lane->next, first);
    lane->has_gaps = true;
    if (first < scanned)
        positions_add(&turns->returned, rank_of(lane, first), MIN(count, scanned - first));
    turns_settled(turns, lane, first, count);
}

/* A consumer has come: busy groups pause until their messages are settled, and are then shared out anew. */
static void turns_rebalance(struct queue_scheduler *scheduler)
{
    CONTAINER_OF(scheduler, struct turns, scheduler)->epoch++;
}

static void lanes_added(struct queue_scheduler *scheduler, uint32_t first)
{
    struct turns *turns = CONTAINER_OF(scheduler, struct turns, scheduler);
    uint32_t count = turns->queue->lane_count + 1;

    turns->scans = mem_resize(turns->scans, count * sizeof *turns->scans);
    memset(turns->scans + first, 0, (count - first) * sizeof *turns->scans);
}

static const struct queue_scheduler_ops turns_ops = {
    .lanes_added = lanes_added,
    .consumer_added = turns_rebalance,
    .came_back = turns_came_back,
    .reads = turns_reads,
};

/* ---- groups of an earlier leader ---- */

struct claimed_message {
    uint64_t rank;
    struct consumer_ref owner;
};

void turns_claimed(struct turns *turns, struct lane *lane, uint64_t position,
                   const struct consumer *consumer)
{
    turns->scans[lane->number].end = MAX(turns->scans[lane->number].end, position + 1);
    if (turns->queue->settings.effective.group_header.len > 0)
        *RING_PUSH(&turns->claimed, struct claimed_message) = (struct claimed_message){
            rank_of(lane, position), consumer ? consumer->ref : (struct consumer_ref){0}};
}

/* Nothing is delivered while a claimed message has no key, so an unacknowledged one is still with its owner. */
static bool is_still_claimed(const struct turns *turns, uint64_t rank)
{
    const struct lane *lane = lane_of_rank(turns, rank);
    uint64_t p = rank & LANE_REST;

    return entries_next_live(&lane->entries, p) == p && !lane_is_ready(lane, p) &&
           !is_held(lane, p) && !lane_is_retired(lane, p) && !id_map_find(&turns->unsettled, rank);
}

/* False: a message is being read from the disk. */
static bool occupy_claimed(struct turns *turns)
{
    for (; turns->claimed.count > 0; ring_pop(&turns->claimed)) {
        const struct claimed_message *claimed = RING_AT(&turns->claimed, struct claimed_message, 0);
        const struct message *message;
        struct turn_key *key;
        if (!is_still_claimed(turns, claimed->rank))
            continue;
        if (!(message = turns_fetch(turns, claimed->rank)))
            return false;
        if (turns_key_of(turns, message) == KEY_NONE)
            continue;
        key = key_for(turns, turns_key_of(turns, message));
        key->owner = claimed->owner;
        key->epoch = turns->epoch;
        key->unsettled++;
        id_map_add(&turns->unsettled, claimed->rank, key);
    }
    return true;
}

/* ---- the next message ---- */

/* False: it has expired instead. */
static bool take_message(const struct candidate *next)
{
    struct gone_run gone = {.kind = RECORD_EXPIRE};
    struct lane *lane = next->lane;

    lane->ready_bytes -= next->message->body_bytes;
    leave_ready(lane, next->position, next->position + 1, 1);
    if (!is_expired(lane, next->message))
        return true;
    lane_give_up(lane, &gone, next->position, next->message, DEATH_EXPIRED);
    flush_gone(lane, &gone);
    return false;
}

static void end_turn(struct turns *turns, struct turn_key *key)
{
    list_remove(&key->link);
    key_update(turns, key);
}

/* QUEUE_GOT_NONE: try the key that is first now. */
static enum queue_got take_from(struct turns *turns, struct turn_key *key, struct candidate *next)
{
    enum queue_got got;

    if (!key_find_first(turns, key, next)) {
        end_turn(turns, key);
        return QUEUE_GOT_NONE;
    }
    if (!key_has_token(key))
        return QUEUE_GOT_NONE;
    if (is_group(turns, key) && (got = choose_owner(turns, key, next)) != QUEUE_GOT_MESSAGE)
        return got;
    if ((turns->queue->copy && must_wait_for_copies(next->lane, next->position)) ||
        load_waits_for_vhost(next->lane, entries_at(&next->lane->entries, next->position)) ||
        !(next->message = turns_fetch(turns, positions_lowest(&key->waiting))))
        return QUEUE_GOT_LATER;
    /* The scan for keys reads messages even during a pause, so the pause must hold back those in memory, too. */
    if (consumers_may_wait(turns->queue) &&
        load_waits_for_pause(next->lane, next->message->body_bytes))
        return QUEUE_GOT_LATER;
    if (!take_message(next))
        return QUEUE_GOT_NONE;
    positions_take_lowest(&key->waiting);
    turns->noted--;
    if (is_group(turns, key))
        occupy(turns, key, next);
    if (turns->steering->is_rate_per_key)
        bucket_take(&key->bucket, turns->steering->rate, shard_of(key)->now_ms);
    end_turn(turns, key);
    return QUEUE_GOT_MESSAGE;
}

/* The scan goes on only when no key can use its turn: so messages keep their order as far as possible. */
enum queue_got turns_take(struct turns *turns, struct candidate *next)
{
    struct consumer *in_turn = next->consumer;
    enum queue_got got;

    if (!occupy_claimed(turns) || !turns_scan_returned(turns))
        return QUEUE_GOT_LATER;
    do {
        while (list_is_empty(&turns->ready))
            if ((got = turns_scan(turns)) != QUEUE_GOT_MESSAGE)
                return got;
        next->consumer = in_turn;
        got = take_from(turns, CONTAINER_OF(turns->ready.next, struct turn_key, link), next);
    } while (got == QUEUE_GOT_NONE);
    return got;
}

/* ---- life ---- */

static bool empty_key(void *context, struct id_slot slot)
{
    struct turn_key *key = slot.value;

    (void)context;
    positions_fini(&key->waiting);
    if (key_is_needed(key))
        return true;
    key_free(key);
    return false;
}

/* Messages that expire or are purged behind a key that cannot move would fill the scan's limit. */
static void scan_anew(struct turns *turns)
{
    id_map_filter(&turns->keys, empty_key, NULL);
    positions_fini(&turns->returned);
    turns->noted = 0;
    for (uint32_t i = 0; i <= turns->queue->lane_count; i++)
        turns->scans[i].next = 0;
}

void turns_fill_buckets(struct turns *turns)
{
    for (uint32_t i = 0; i < turns->keys.capacity; i++) {
        struct turn_key *key = turns->keys.slots[i].value;
        if (key)
            key->bucket = 0;
    }
    scan_anew(turns);
}

static bool is_stale(const struct turns *turns)
{
    return turns->noted + turns->returned.count > 2 * queue_count(turns->queue).ready + STALE_MAX;
}

static struct turns *find_turns(const struct queue *queue)
{
    if (!queue->scheduler || queue->scheduler->ops != &turns_ops)
        return NULL;
    return CONTAINER_OF(queue->scheduler, struct turns, scheduler);
}

void turns_tidy(struct queue *queue)
{
    struct turns *turns = find_turns(queue);

    if (!turns || !is_stale(turns))
        return;
    scan_anew(turns);
    queue_mark_dirty(queue);
}

uint64_t turns_bytes(const struct queue *queue)
{
    const struct turns *turns = find_turns(queue);

    return turns ? turns->keys.count * KEY_BYTES + turns->noted * sizeof(struct position_run) : 0;
}

static void count_memory(struct turns *turns, uint64_t bytes)
{
    turns->queue->host->store.index_bytes += bytes - turns->counted_bytes;
    turns->counted_bytes = bytes;
    gauge_note(turns->queue->gauge, 0);
}

void turns_begin(struct turns *turns)
{
    struct list *link;

    turns->budget = SCANS_PER_DISPATCH;
    if (is_stale(turns))
        scan_anew(turns);
    while ((link = list_pop_front(&turns->stalled)))
        list_push_back(&turns->ready, link);
    /* For fair turns all keys must be known, not only those at the head. */
    if (turns->queue->settings.effective.fair_header.len > 0)
        while (turns_scan(turns) == QUEUE_GOT_MESSAGE)
            ;
    count_memory(turns, turns_bytes(turns->queue) +
                            ((uint64_t)turns->keys.capacity + turns->unsettled.capacity) *
                                sizeof(struct id_slot));
}

static void on_retry_timer(struct timer *timer)
{
    queue_mark_dirty(CONTAINER_OF(timer, struct turns, retry)->queue);
}

struct turns *turns_new(struct queue *queue, const struct steering *steering)
{
    struct turns *turns = mem_alloc_zero(sizeof *turns);
    struct lane *lane;

    turns->scans = mem_alloc_zero((queue->lane_count + 1) * sizeof *turns->scans);
    turns->scheduler.ops = &turns_ops;
    turns->queue = queue;
    turns->steering = steering;
    queue->scheduler = &turns->scheduler;
    timer_init(&turns->retry, on_retry_timer);
    list_init(&turns->ready);
    list_init(&turns->stalled);
    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        turns->scans[i].end = lane->next;
        requeued_restore_order(lane);
        if (lane->returned.count > 0)
            lane->next = MIN(lane->next, positions_lowest(&lane->returned));
        positions_fini(&lane->returned);
        lane->has_gaps = true;
        lane->ahead_to = 0;
    }
    return turns;
}

/* Messages that were passed over count as returned ones. */
static void restore_order(struct lane *lane, uint64_t end)
{
    for (uint64_t p = lane_next_ready(lane, lane->next); p < end; p = lane_next_ready(lane, p + 1))
        lane_add_returned(lane, p, 1);
    lane->next = MAX(lane->next, end);
    lane->has_gaps = true;
}

void turns_free(struct turns *turns)
{
    struct lane *lane;

    if (!turns)
        return;
    for (uint32_t i = 0; (lane = queue_lane(turns->queue, i)); i++)
        restore_order(lane, turns->scans[i].end);
    for (uint32_t i = 0; i < turns->keys.capacity; i++)
        if (turns->keys.slots[i].value)
            key_free(turns->keys.slots[i].value);
    timer_stop(&turns->queue->host->shard->timers, &turns->retry);
    count_memory(turns, 0);
    turns->queue->scheduler = NULL;
    positions_fini(&turns->returned);
    mem_free(turns->claimed.items);
    mem_free(turns->keys.slots);
    mem_free(turns->unsettled.slots);
    mem_free(turns->scans);
    mem_free(turns);
}
