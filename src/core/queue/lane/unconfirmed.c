/* SPDX-License-Identifier: Apache-2.0 */
/* The tickets of a lane stand in a ring, by position: first those of written messages, then those of deferred ones. */
#include "core/queue/lane/unconfirmed.h"

#include "base/bug.h"
#include "base/mem.h"
#include "core/queue/lane/deferral.h"
#include "core/queue/lane/delivery_count.h"

/* A message behind so many ready ones will not be acknowledged before it is durable. */
#define BACKLOG_MAX 4096U
/* Deferred bodies of one lane. They are written in one turn when the time is up. */
#define DEFERRED_BYTES_MAX (16U * 1024U * 1024U)
/* Items pile up behind one that waits for a hung disk. Beyond so many, messages are written, which stops publishers. */
#define ITEMS_MAX 65536U
/* A lane that took no ticket for so long frees what it has here. */
#define IDLE_MS 2000U

struct awaited {
    struct confirm_ticket ticket;
    uint64_t position;
    lsn_t lsn;           /* of its record, once it is written */
    uint64_t arrived_ns; /* 0: it is confirmed */
};

/* The oldest item is never a confirmed one, and neither is the oldest deferred one.
 * Owner: the lane. Thread: its shard. Freed by: its timer when it is idle, or lane_free_unconfirmed. */
struct unconfirmed {
    struct lane *lane;
    struct ring items; /* of struct awaited */
    uint32_t written;  /* so many items stand before the oldest deferred one */
    bool was_used;     /* since the timer last looked for idleness */
    uint64_t deferred_bytes;
    struct deferral deferral;
    struct timer timer;  /* for the oldest deferred message; without one, for idleness */
    struct list link;    /* on host->unconfirmed */
    struct list on_disk; /* on host->on_disk, while something waits for the log */
};

static struct awaited *item_at(const struct unconfirmed *all, uint32_t i)
{
    return RING_AT(&all->items, struct awaited, i);
}

static bool is_open(const struct awaited *item)
{
    return item->arrived_ns != 0;
}

/* `lsn` 0: the message is safe. */
static void answer(const struct unconfirmed *all, struct awaited *item, lsn_t lsn)
{
    struct queue_host *host = all->lane->host;

    item->arrived_ns = 0;
    if (item->ticket.seq != 0)
        host->events->confirmed(host, &item->ticket, lsn);
}

static void drop_confirmed(struct unconfirmed *all)
{
    while (all->written < all->items.count && !is_open(item_at(all, all->written)))
        all->written++;
    for (; all->written > 0 && !is_open(item_at(all, 0)); all->written--)
        ring_pop(&all->items);
}

/* ---- deferred messages ---- */

static uint64_t deadline_ns(const struct unconfirmed *all)
{
    return item_at(all, all->written)->arrived_ns + deferral_limit_ns(&all->deferral);
}

static void start_timer(struct unconfirmed *all)
{
    struct shard *shard = all->lane->host->shard;
    bool is_idle = all->lane->deferred_from == NOTHING_DEFERRED;

    timer_start(&shard->timers, &all->timer,
                is_idle ? shard->now_ms + IDLE_MS : deadline_ns(all) / 1000000U + 1);
}

/* The timer may come too early for the message that is the oldest now, and then starts again. */
static void note_oldest_deferred(struct unconfirmed *all)
{
    struct lane *lane = all->lane;
    bool had_some = lane->deferred_from != NOTHING_DEFERRED;
    bool has_some = all->written < all->items.count;

    lane->deferred_from = has_some ? item_at(all, all->written)->position : NOTHING_DEFERRED;
    if (has_some != had_some)
        start_timer(all);
}

static void wait_for_log(struct unconfirmed *all, lsn_t lsn)
{
    struct queue_host *host = all->lane->host;

    deferral_staged(&all->deferral, lsn, host->shard->now_ns);
    if (!list_is_linked(&all->on_disk))
        list_push_back(&host->on_disk, &all->on_disk);
}

static lsn_t write_item(struct lane *lane, struct awaited *item)
{
    const struct message *message = entries_at(&lane->entries, item->position);

    BUG_ON(!message, "deferred message %llu of queue %.*s is gone",
           (unsigned long long)item->position, STR_ARG(lane->queue->name));
    item->lsn = log_message(lane, item->position, message);
    if (message->state == MESSAGE_UNACKED)
        lane_count_delivery(lane, item->position, message);
    return item->lsn;
}

COLD void lane_write_all_deferred(struct lane *lane)
{
    struct unconfirmed *all = lane->unconfirmed;
    struct stage *stage = lane->host->stage;
    uint64_t transaction = stage->transaction;
    uint32_t first = all->written;
    lsn_t lsn = 0;

    all->written = all->items.count;
    all->deferred_bytes = 0;
    note_oldest_deferred(all);
    stage->transaction = 0;
    for (uint32_t i = first; i < all->items.count; i++)
        if (is_open(item_at(all, i)))
            lsn = write_item(lane, item_at(all, i));
    lane_flush_deliveries(lane);
    stage->transaction = transaction;
    wait_for_log(all, lsn);
}

static void on_timer(struct timer *timer)
{
    struct unconfirmed *all = CONTAINER_OF(timer, struct unconfirmed, timer);
    struct lane *lane = all->lane;
    uint64_t now_ns = lane->host->shard->now_ns;

    if (lane->deferred_from == NOTHING_DEFERRED) {
        if (!all->was_used && !list_is_linked(&all->on_disk)) {
            lane_free_unconfirmed(lane);
            return;
        }
        all->was_used = false;
    } else if (now_ns >= deadline_ns(all)) {
        deferral_missed(&all->deferral, now_ns);
        lane_write_all_deferred(lane);
    }
    start_timer(all);
}

/* ---- a message comes ---- */

static bool takes_tickets(const struct lane *lane)
{
    const struct queue *queue = lane->queue;
    const struct queue_host *host = lane->host;

    return (queue->consumer_count > 0 || queue->stats.got > 0 || queue->stats.got_nothing > 0) &&
           lane->ready <= BACKLOG_MAX && queue->forgets_acknowledged &&
           queue->commits == host->commits && host->stage->transaction == 0 &&
           !host->shard->stopping;
}

/* Invariant 1 holds within a lane, so a record of another lane could overtake a deferred message. */
static bool has_one_lane(const struct queue *queue)
{
    return queue->lane_count == 1 && !queue->delayed;
}

static COLD struct unconfirmed *unconfirmed_new(struct lane *lane)
{
    struct unconfirmed *all = mem_alloc_zero(sizeof *all);

    all->lane = lane;
    timer_init(&all->timer, on_timer);
    list_init(&all->on_disk);
    list_push_back(&lane->host->unconfirmed, &all->link);
    start_timer(all);
    lane->unconfirmed = all;
    return all;
}

bool lane_take_ticket(struct lane *lane, uint64_t position, const struct message *message)
{
    const struct confirm_ticket *ticket = lane->queue->ticket;
    uint64_t now_ns = MAX(lane->host->shard->now_ns, UINT64_C(1));
    struct unconfirmed *all;
    lsn_t lsn;

    if (!takes_tickets(lane))
        return false;
    all = LIKELY(lane->unconfirmed) ? lane->unconfirmed : unconfirmed_new(lane);
    all->was_used = true;
    lane->queue->ticket = NULL;
    if (deferral_arrives(&all->deferral, position, now_ns) && ticket->may_defer &&
        has_one_lane(lane->queue) && all->deferred_bytes < DEFERRED_BYTES_MAX &&
        all->items.count < ITEMS_MAX && !lane->host->is_disk_nearly_full) {
        *RING_PUSH(&all->items, struct awaited) = (struct awaited){*ticket, position, 0, now_ns};
        all->deferred_bytes += message->body_bytes;
        if (lane->deferred_from == NOTHING_DEFERRED)
            note_oldest_deferred(all);
        return true;
    }
    lsn = log_message(lane, position, message);
    *RING_PUSH(&all->items, struct awaited) = (struct awaited){*ticket, position, lsn, now_ns};
    all->written++;
    wait_for_log(all, lsn);
    return true;
}

/* ---- it is acknowledged ---- */

/* The first item at or behind `position`. */
static uint32_t find(const struct unconfirmed *all, uint64_t position)
{
    uint32_t low = 0;
    uint32_t high = all->items.count;

    if (high == 0 || item_at(all, 0)->position >= position)
        return 0;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (item_at(all, middle)->position < position)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* A deferred message becomes a transient one, so that the settle writes nothing about it. */
static void forget_deferred(struct unconfirmed *all, struct message *message)
{
    message->flags &= (uint8_t)~MESSAGE_PERSISTENT;
    all->deferred_bytes -= message->body_bytes;
}

HOT void queue_acknowledge(struct queue *queue, uint64_t first, uint64_t count)
{
    struct lane *lane = queue_lane(queue, (uint32_t)(first >> LANE_SHIFT));
    struct unconfirmed *all = lane ? lane->unconfirmed : NULL;
    uint64_t from = first & LANE_REST;

    if (!all)
        return;
    BUG_ON(lane->host->stage->transaction != 0, "an acknowledgement counts before its commit");
    deferral_acknowledged(&all->deferral, from, from + count, lane->host->shard->now_ns);
    for (uint32_t i = find(all, from); i < all->items.count; i++) {
        struct awaited *item = item_at(all, i);
        struct message *message;
        if (item->position >= from + count)
            break;
        message = is_open(item) ? entries_at(&lane->entries, item->position) : NULL;
        if (!message || message->state != MESSAGE_UNACKED)
            continue;
        if (i >= all->written)
            forget_deferred(all, message);
        answer(all, item, 0);
    }
    drop_confirmed(all);
    note_oldest_deferred(all);
}

void queue_write_deferred(struct queue *queue, uint64_t first, uint64_t count)
{
    struct lane *lane = queue_lane(queue, (uint32_t)(first >> LANE_SHIFT));

    if (lane)
        lane_write_deferred(lane, (first & LANE_REST) + count);
}

void queue_host_write_deferred(struct queue_host *host)
{
    LIST_FOR_EACH (link, &host->unconfirmed)
        lane_write_deferred(CONTAINER_OF(link, struct unconfirmed, link)->lane, UINT64_MAX);
}

/* ---- it is durable ---- */

static void confirm_durable(struct unconfirmed *all, lsn_t durable)
{
    deferral_durable(&all->deferral, durable, all->lane->host->shard->now_ns);
    while (all->written > 0 && item_at(all, 0)->lsn <= durable) {
        answer(all, item_at(all, 0), 0);
        drop_confirmed(all);
    }
    if (all->written == 0 && all->deferral.write_lsn == 0)
        list_remove(&all->on_disk);
}

/* Each lane on the list has a record in the batch that was synced, or in the next ones, so the walk is short. */
void queue_host_confirm_durable(struct queue_host *host)
{
    lsn_t durable;

    if (list_is_empty(&host->on_disk))
        return;
    durable = log_durable(host->stage->stream);
    if (durable == host->confirmed_lsn)
        return;
    host->confirmed_lsn = durable;
    LIST_FOR_EACH_SAFE (link, &host->on_disk)
        confirm_durable(CONTAINER_OF(link, struct unconfirmed, on_disk), durable);
}

/* ---- the end ---- */

void lane_free_unconfirmed(struct lane *lane)
{
    struct unconfirmed *all = lane->unconfirmed;

    if (!all)
        return;
    timer_stop(&lane->host->shard->timers, &all->timer);
    list_remove(&all->link);
    list_remove(&all->on_disk);
    mem_free(all->items.items);
    mem_free(all);
    lane->unconfirmed = NULL;
    lane->deferred_from = NOTHING_DEFERRED;
}

static void return_tickets(struct unconfirmed *all)
{
    lane_write_deferred(all->lane, UINT64_MAX);
    for (uint32_t i = 0; i < all->items.count; i++)
        if (is_open(item_at(all, i)))
            answer(all, item_at(all, i), stage_all(all->lane->host->stage));
    lane_free_unconfirmed(all->lane);
}

void queue_return_tickets(struct queue *queue)
{
    for (uint32_t i = 0; i < queue->lane_count; i++)
        if (queue->lane_table[i]->unconfirmed)
            return_tickets(queue->lane_table[i]->unconfirmed);
}

void queue_host_return_tickets(struct queue_host *host)
{
    LIST_FOR_EACH_SAFE (link, &host->unconfirmed)
        return_tickets(CONTAINER_OF(link, struct unconfirmed, link));
}
