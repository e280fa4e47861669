/* SPDX-License-Identifier: Apache-2.0 */
/* Dead messages wait here until they are handed over (classic/dead_hand_over.h). */
#include "core/queue/lane/dead.h"

#include "base/mem.h"
#include "core/queue/lane/delivery_count.h"
#include "core/queue/lane/keys.h"

/* A queue pauses when so much waits for a retry. RabbitMQ stops at 32 messages. */
#define RETRIES_MAX 64U
#define RETRY_BYTES_MAX (4U << 20)

static struct dead_run *run_at(const struct dead_queue *dead, uint32_t i)
{
    return RING_AT(&dead->runs, struct dead_run, i);
}

static struct dead_queue *dead_of(struct queue *queue)
{
    if (queue->dead)
        return queue->dead;
    queue->dead = mem_alloc_zero(sizeof *queue->dead);
    queue->dead->queue = queue;
    list_init(&queue->dead->link);
    list_init(&queue->dead->behind);
    list_init(&queue->dead->retry_link);
    return queue->dead;
}

static void add_run(struct dead_queue *dead, uint64_t first, uint32_t count,
                    enum queue_death reason)
{
    struct dead_run *last = dead->runs.count > 0 ? run_at(dead, dead->runs.count - 1) : NULL;

    if (!last)
        dead->paid = dead->queue->stats.published;
    dead->waiting += count;
    if (last && last->reason == reason && last->first + last->count == first &&
        last->count <= UINT32_MAX - count) {
        last->count += count;
        return;
    }
    *RING_PUSH(&dead->runs, struct dead_run) = (struct dead_run){first, count, reason};
}

/* Those that nobody takes now do not hold up publishers: the queue counts them in its length. */
static void check_behind(struct dead_queue *dead)
{
    uint64_t came = dead->queue->stats.published - dead->paid;
    bool is_behind = !dead->is_put_off && MIN(came, dead->waiting) > DEAD_WAITING_MAX;

    if (is_behind == list_is_linked(&dead->behind))
        return;
    dead->queue->host->dead_behind_changes++;
    if (is_behind)
        list_push_back(&dead->queue->host->dead_behind, &dead->behind);
    else
        list_remove(&dead->behind);
}

const struct dead_run *dead_run_at(const struct queue *queue, uint32_t index)
{
    const struct dead_queue *dead = queue->dead;

    if (!dead || index >= dead->runs.count + dead->retries.count)
        return NULL;
    return index < dead->runs.count
               ? run_at(dead, index)
               : RING_AT(&dead->retries, struct dead_run, index - dead->runs.count);
}

void dead_drop_first(struct dead_queue *dead)
{
    struct dead_run *run = run_at(dead, 0);

    dead->waiting--;
    dead->handed_over++;
    dead->paid += dead->paid < dead->queue->stats.published;
    check_behind(dead);
    run->first++;
    if (--run->count > 0)
        return;
    ring_pop(&dead->runs);
}

void dead_queue_free(struct queue *queue)
{
    if (!queue->dead)
        return;
    list_remove(&queue->dead->link);
    list_remove(&queue->dead->retry_link);
    queue->dead->waiting = 0;
    check_behind(queue->dead);
    mem_free(queue->dead->runs.items);
    mem_free(queue->dead->retries.items);
    mem_free(queue->dead);
    queue->dead = NULL;
}

/* ---- giving up ---- */

/* Messages that expired need no mark: they expire again. */
static COLD void mark_dead(struct lane *lane, uint64_t first, uint64_t count,
                           enum queue_death reason)
{
    uint32_t mark = reason == DEATH_REJECTED ? RETURNS_REJECTED : RETURNS_TOO_MANY;

    if (reason != DEATH_REJECTED && reason != DEATH_DELIVERY_LIMIT)
        return;
    for (uint64_t position = first; position < first + count; position++)
        if (return_counts_get(lane->entries.returns, position) <= RETURNS_MAX &&
            entries_next_live(&lane->entries, position) == position)
            lane_set_returns(lane, position, lane_mark_of_dead(lane, position, mark));
}

/* A node that stops publishes no more dead letters. Without the mark, a message that is unacknowledged at each stop would
 * be delivered again at each start. */
static bool must_stay_dead(const struct lane *lane, enum queue_death reason)
{
    return lane->queue->settings.effective.dead_letter_strategy == DEAD_LETTERS_AT_LEAST_ONCE ||
           (lane->queue->copy && lane->queue->copy->holds_dead_letters) ||
           (reason == DEATH_DELIVERY_LIMIT &&
            atomic_load_explicit(&lane->host->shard->stop_requested, memory_order_relaxed));
}

void lane_note_dead(struct lane *lane, uint64_t first, uint64_t count, enum queue_death reason)
{
    struct dead_queue *dead = dead_of(lane->queue);

    lane->unacked += count;
    lane->dead += count;
    if (must_stay_dead(lane, reason))
        mark_dead(lane, first, count, reason);
    for (uint64_t done = 0; done < count;) {
        uint32_t part = (uint32_t)MIN(count - done, (uint64_t)UINT32_MAX);
        add_run(dead, position_with_lane(lane, first + done), part, reason);
        done += part;
    }
    for (uint64_t i = 0; UNLIKELY(lane->entries.keys) && i < count; i++)
        message_keys_forget(lane->entries.keys, first + i); /* the same message may come again */
    lane_set_values_dead(lane, first, count, true);
    check_behind(dead);
    if (!list_is_linked(&dead->link))
        list_push_back(&lane->host->dead, &dead->link);
}

bool lane_has_just_died(const struct lane *lane, uint64_t position)
{
    const struct dead_queue *dead = lane->queue->dead;
    const struct dead_run *last =
        dead && dead->runs.count > 0 ? run_at(dead, dead->runs.count - 1) : NULL;

    return last && position_with_lane(lane, position) - last->first < last->count;
}

void lane_give_up_in_page(struct lane *lane, struct entry_page *page, uint64_t number,
                          const struct entry_bits *entries, struct gone_run *gone,
                          enum queue_death reason)
{
    uint64_t base = number * ENTRIES_PER_CHUNK;
    uint64_t ready_bytes;

    for (uint32_t i = 0; lane_observer_of(lane) && i < ENTRIES_PER_CHUNK; i++)
        if (bits_has(entries, i))
            lane_observer_of(lane)->dies(lane, base + i, reason);
    lane->queue->stats.died[reason] += bits_count(entries);
    if (!has_dead_letters(lane)) {
        remove_from_page(lane, page, number, entries, gone);
        return;
    }
    ready_bytes = page_ready_bytes(page);
    page->unacked = bits_or(&page->unacked, entries);
    lane->ready_bytes += page_ready_bytes(page) - ready_bytes;
    for (uint32_t i = 0, end; bits_next_run(entries, &i, &end); i = end)
        lane_note_dead(lane, base + i, end - i, reason);
}

/* ---- reading back ---- */

uint32_t dead_next_in(const struct lane *lane, uint64_t number)
{
    const struct dead_queue *dead = lane->queue->dead;
    uint64_t chunk = position_with_lane(lane, number * ENTRIES_PER_CHUNK);
    uint64_t first;

    if (LIKELY(!dead) || dead->runs.count == 0 || dead->is_put_off)
        return ENTRIES_PER_CHUNK;
    first = run_at(dead, 0)->first;
    return first - chunk < ENTRIES_PER_CHUNK ? (uint32_t)(first - chunk) : ENTRIES_PER_CHUNK;
}

void dead_loaded(struct queue *queue)
{
    struct dead_queue *dead = queue->dead;

    if (dead && dead->runs.count > 0 && !list_is_linked(&dead->link))
        list_push_back(&queue->host->dead, &dead->link);
}

/* ---- a planned move of the leader ---- */

void dead_hold(struct queue *queue)
{
    const struct dead_run *run;

    queue->copy->holds_dead_letters = true;
    for (uint32_t i = 0; (run = dead_run_at(queue, i)); i++)
        mark_dead(queue_lane(queue, (uint32_t)(run->first >> LANE_SHIFT)), run->first & LANE_REST,
                  run->count, run->reason);
}

void dead_release(struct queue *queue)
{
    queue->copy->holds_dead_letters = false;
    dead_loaded(queue);
}

bool dead_letters_are_in_flight(const struct queue *queue)
{
    return queue->dead && queue_count(queue).dead > queue->dead->waiting;
}

/* ---- waiting for a target ---- */

void dead_put_off(struct queue *queue, uint64_t position, enum queue_death reason,
                  struct list *until)
{
    add_run(queue->dead, position, 1, reason);
    dead_pause(queue, until);
}

void dead_hand_back(struct queue *queue, uint64_t position, enum queue_death reason)
{
    add_run(queue->dead, position, 1, reason);
    if (!list_is_linked(&queue->dead->link))
        list_push_back(&queue->host->dead, &queue->dead->link);
}

void dead_pause(struct queue *queue, struct list *until)
{
    struct dead_queue *dead = queue->dead;

    if (dead->is_put_off)
        return;
    dead->is_put_off = true;
    check_behind(dead);
    list_remove(&dead->link);
    list_push_back(until, &dead->link);
}

void dead_resume_first(struct list *until)
{
    struct dead_queue *dead = CONTAINER_OF(list_pop_front(until), struct dead_queue, link);

    dead->is_put_off = false;
    list_push_back(&dead->queue->host->dead, &dead->link);
}

void dead_resume(struct list *until)
{
    while (!list_is_empty(until))
        dead_resume_first(until);
}

bool dead_retry_later(struct queue *queue, uint64_t position, enum queue_death reason,
                      uint64_t bytes, struct list *until)
{
    struct dead_queue *dead = queue->dead;

    *RING_PUSH(&dead->retries, struct dead_run) = (struct dead_run){position, 1, reason};
    dead->waiting++;
    dead->retry_bytes += bytes;
    if (!list_is_linked(&dead->retry_link))
        list_push_back(until, &dead->retry_link);
    return dead->retries.count < RETRIES_MAX && dead->retry_bytes < RETRY_BYTES_MAX;
}

void dead_retry_now(struct queue *queue)
{
    struct dead_queue *dead = queue->dead;

    if (!dead)
        return;
    for (; dead->retries.count > 0; ring_pop(&dead->retries)) {
        const struct dead_run *run = RING_AT(&dead->retries, struct dead_run, 0);

        dead->waiting--;
        dead_hand_back(queue, run->first, run->reason);
    }
    dead->retry_bytes = 0;
    list_remove(&dead->retry_link);
}

void dead_retry_all(struct list *until)
{
    while (!list_is_empty(until))
        dead_retry_now(CONTAINER_OF(until->next, struct dead_queue, retry_link)->queue);
}

bool dead_letters_are_stuck(const struct queue *queue)
{
    const struct dead_queue *dead = queue->dead;

    return dead && (dead->retries.count > 0 || (dead->waiting > 0 && dead->is_put_off));
}

bool dead_letters_are_ready(const struct queue *queue)
{
    return queue->dead && queue->dead->runs.count > 0 && !queue->dead->is_put_off;
}
