/* SPDX-License-Identifier: Apache-2.0 */
/* Stories by position. Those of messages that have left are swept out now and then. */
#include "core/queue/features/stories.h"
#include "base/id_map.h"
#include "base/mem.h"
#include "core/queue/lane/dead.h"
#include "core/queue/features/past.h"
#include "core/queue/features/steering.h"
#include "core/queue/lane/keys.h"

#define SWEEP_LEAST 16U
/* Stories count as index bytes of their shard. Above this no queue remembers more, however many queues there are. */
#define INDEX_BYTES_MAX (4U << 20)

/* Owner: the queue's steering. Freed by: stories_free. */
struct stories {
    struct queue *queue;
    struct id_map by_position;
    uint32_t until_sweep; /* marked messages */
};

/* NULL is fine. */
static void forget(const struct queue *queue, struct story *story)
{
    if (story)
        queue->host->store.index_bytes -= story->len;
    mem_free(story);
}

void stories_free(struct stories *stories)
{
    if (!stories)
        return;
    for (uint32_t i = 0; i < stories->by_position.capacity; i++)
        forget(stories->queue, stories->by_position.slots[i].value);
    mem_free(stories->by_position.slots);
    mem_free(stories);
}

static struct stories *stories_of(struct queue *queue)
{
    struct steering *steering = steering_of(queue);

    if (!steering->stories)
        steering->stories = mem_alloc_zero(sizeof *steering->stories);
    steering->stories->queue = queue;
    return steering->stories;
}

static enum message_state state_of(const struct queue *queue, uint64_t position_and_lane)
{
    const struct lane *lane = queue_lane(queue, (uint32_t)(position_and_lane >> LANE_SHIFT));
    uint64_t position = position_and_lane & LANE_REST;
    const struct message *message = entries_at(&lane->entries, position);
    const struct entry_page *page = entries_page(&lane->entries, position);

    if (lane_is_retired(lane, position))
        return MESSAGE_GONE;
    if (message)
        return message->state;
    if (!page || !bits_has(&page->live, position % ENTRIES_PER_CHUNK))
        return MESSAGE_GONE;
    return bits_has(&page->unacked, position % ENTRIES_PER_CHUNK) ? MESSAGE_UNACKED : MESSAGE_READY;
}

static bool is_there(void *queue, struct id_slot slot)
{
    if (state_of(queue, slot.id) != MESSAGE_GONE)
        return true;
    forget(queue, slot.value);
    return false;
}

static void tell(struct queue *queue, struct story_event event)
{
    if (event.story && queue_serves(queue))
        queue->host->events->traced(queue, &event);
}

static void tell_at(struct lane *lane, uint64_t position, const char *what, bool is_dead_letter)
{
    uint64_t id = position_with_lane(lane, position);
    const struct story *known = id_map_find(&stories_of(lane->queue)->by_position, id);
    const struct message *message = entries_at(&lane->entries, position);
    struct story *read = !known && message ? story_of(message) : NULL;

    tell(lane->queue, (struct story_event){known ? known : read, what, id, is_dead_letter});
    mem_free(read);
}

/* Takes `story`. */
static void remember(struct lane *lane, uint64_t id, struct story *story)
{
    struct stories *stories = stories_of(lane->queue);

    if (stories->until_sweep-- == 0) {
        id_map_filter(&stories->by_position, is_there, lane->queue);
        stories->until_sweep = stories->by_position.count / 2 + SWEEP_LEAST;
    }
    lane->host->store.index_bytes += story->len;
    if (stories->by_position.count < STORIES_MAX && lane->host->store.index_bytes < INDEX_BYTES_MAX)
        id_map_add(&stories->by_position, id, story);
    else
        forget(lane->queue, story);
}

static void stories_arrive(struct lane *lane, const struct message *message)
{
    struct story *story = story_of(message);
    uint64_t id = position_with_lane(lane, lane->entries.tail);

    if (!story)
        return;
    tell(lane->queue, (struct story_event){story, "enqueued", id, false});
    remember(lane, id, story);
}

void stories_deliver(struct lane *lane, uint64_t position, const struct message *message)
{
    uint64_t id = position_with_lane(lane, position);
    struct story *story;

    if (is_traced(lane) && !id_map_find(&stories_of(lane->queue)->by_position, id) &&
        (story = story_of(message)))
        remember(lane, id, story);
}

static void stories_turn_away(struct lane *lane, const struct message *message, const char *what)
{
    struct story *story = story_of(message);

    if (!story)
        return;
    /* With a TTL of 0 it has arrived, but the next message gets its position. */
    forget(lane->queue, id_map_remove(&stories_of(lane->queue)->by_position,
                                      position_with_lane(lane, lane->entries.tail)));
    tell(lane->queue, (struct story_event){story, what, STORY_NO_POSITION, false});
    mem_free(story);
}

/* A reject is told as a death, unless it drops an outdated value. */
void stories_settle(struct lane *lane, uint64_t first, uint64_t count, enum queue_settle_how how)
{
    if (!is_traced(lane) || how == QUEUE_SETTLE_RETURN || how == QUEUE_SETTLE_OVERTAKEN ||
        how == QUEUE_SETTLE_DEAD)
        return;
    for (uint64_t position = first; position < first + count; position++) {
        const char *returned = lane_is_outdated(lane, position) ? "replaced" : "requeued";

        if (settle_plain_kind(how) == QUEUE_SETTLE_REJECT && !lane_is_outdated(lane, position))
            continue;
        if (state_of(lane->queue, position_with_lane(lane, position)) == MESSAGE_UNACKED)
            tell_at(lane, position, how == QUEUE_SETTLE_ACK ? "acknowledged" : returned, false);
    }
}

static void stories_die(struct lane *lane, uint64_t position, enum queue_death reason)
{
    static const char *const words[QUEUE_DEATHS] = {[DEATH_REJECTED] = "rejected",
                                                    [DEATH_EXPIRED] = "expired",
                                                    [DEATH_MAXLEN] = "maxlen",
                                                    [DEATH_DELIVERY_LIMIT] = "delivery_limit",
                                                    [DEATH_DUE] = "due",
                                                    [DEATH_QUEUE_DELETED] = "queue_deleted",
                                                    [DEATH_QUEUE_EXPIRED] = "queue_expired"};

    tell_at(lane, position, words[reason], has_dead_letters(lane));
}

const struct lane_observer stories_observer = {
    .arrives = stories_arrive,
    .turned_away = stories_turn_away,
    .dies = stories_die,
};

void stories_leave(struct lane *lane, uint64_t position, const char *what)
{
    if (is_traced(lane))
        tell_at(lane, position, what, false);
}

void stories_purge(struct queue *queue)
{
    const struct id_map *map =
        is_traced(queue->lane_table[0]) ? &stories_of(queue)->by_position : NULL;

    for (uint32_t i = 0; map && i < map->capacity; i++)
        if (map->slots[i].value && state_of(queue, map->slots[i].id) == MESSAGE_READY)
            tell(queue,
                 (struct story_event){map->slots[i].value, "purged", map->slots[i].id, false});
}

/* A leader has stopped serving by now, so this does not use tell(). */
void stories_delete(struct queue *queue)
{
    const struct lane *lane = queue->state == QUEUE_LIVE ? queue_lane(queue, 0) : NULL;
    const struct id_map *map = lane && is_traced(lane) ? &stories_of(queue)->by_position : NULL;

    for (uint32_t i = 0; map && i < map->capacity; i++)
        if (map->slots[i].value && state_of(queue, map->slots[i].id) != MESSAGE_GONE)
            queue->host->events->traced(queue,
                                        &(struct story_event){map->slots[i].value, "queue_deleted",
                                                              map->slots[i].id, false});
}
