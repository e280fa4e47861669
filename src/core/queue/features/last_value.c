/* SPDX-License-Identifier: Apache-2.0 */
/* Finds and drops replaced messages by their keys alone, so a message that is paged out is never read. */
#include "core/queue/features/last_value.h"

#include "base/id_map.h"
#include "base/mem.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/features/stories.h"
#include "core/queue/lane/dead.h"
#include "core/queue/model/extension.h"

/* Consumers may hold any number of messages with one key. A publish passes at most so many that need no change. */
#define HELD_BY_CONSUMERS_MAX 256U

/* Replicas differ a little in due times, so an earlier leader may have delivered a message that is due this soon. */
#define DELAY_TOLERANCE_MS 10000U

/* A replacement is the pending removal of a key's old value. It waits until the new message is committed. */
struct replacement {
    uint64_t word[2];
    int64_t rank;
    uint64_t round;
    struct length_credit credit; /* for the message that it is going to replace */
};

/* Owner: the queue, while it leads. Thread: its shard. Freed by: last_values_reset. */
struct replacements {
    struct queue_extension extension;
    struct ring pending; /* of struct replacement, the oldest first */
    int64_t last_rank;
};

static struct replacements *find_replacements(const struct queue *queue)
{
    struct queue_extension *extension = queue_find_extension(queue, last_values_reset);

    return extension ? CONTAINER_OF(extension, struct replacements, extension) : NULL;
}

/* The messages with this key below `rank` go when the next round is committed. */
static void drop_at_commit(struct queue *queue, const uint64_t word[2], int64_t rank,
                           struct length_credit credit)
{
    struct replacements *replacements = find_replacements(queue);

    if (!replacements) {
        replacements = mem_alloc_zero(sizeof *replacements);
        queue_add_extension(queue, &replacements->extension, last_values_reset);
    }
    *RING_PUSH(&replacements->pending, struct replacement) = (struct replacement){
        {word[0], word[1]}, rank, queue->copy->events->next_round(queue), credit};
    replacements->last_rank = rank;
    classic_of(queue)->replaced.messages += credit.messages;
    classic_of(queue)->replaced.bytes += credit.bytes;
}

static struct key_table *table_of(const struct lane *lane)
{
    return &lane->keys->tables[LANE_KEY_LAST_VALUE];
}

/* ---- finding ---- */

/* Returns `key`, or the next older key with its value, whose message is still there. */
static struct lane_key *skip_unused(struct lane *lane, struct lane_key *key)
{
    while (key && !lane_has_message(lane, key->position)) {
        key_table_remove(table_of(lane), key);
        key = key_table_find_older(table_of(lane), key);
    }
    return key;
}

static struct lane_key *newest_in(struct lane *lane, const uint64_t word[2])
{
    return lane->keys ? skip_unused(lane, key_table_find(table_of(lane), word)) : NULL;
}

struct last_value last_value_find(const struct queue *queue, const uint64_t word[2])
{
    struct last_value newest = {0};
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        const struct lane_key *key = newest_in(lane, word);

        if (key && (!newest.key || key->order > newest.key->order))
            newest = (struct last_value){lane, key};
    }
    return newest;
}

/* A transient message that replaces others had no persistent one before it, so the search ends there. */
bool last_value_is_persistent(const struct queue *queue, const uint64_t word[2])
{
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        struct lane_key *key = newest_in(lane, word);

        while (key && !(key->flags & (LANE_KEY_PERSISTENT | LANE_KEY_REPLACES)))
            key = skip_unused(lane, key_table_find_older(table_of(lane), key));
        if (key && (key->flags & LANE_KEY_PERSISTENT))
            return true;
    }
    return false;
}

static bool awaits_claims(const struct queue *queue)
{
    return queue->copy && queue->copy->awaits_claims;
}

/* Until the claims are in, a new leader cannot tell whether a consumer holds a message below the mark. */
static bool may_be_claimed(const struct lane *lane, uint64_t position)
{
    if (!awaits_claims(lane->queue) || position >= lane->marked)
        return false;
    return !is_held(lane, position) || holds_until(entries_holds(&lane->entries, position),
                                                   (uint32_t)(position % ENTRIES_PER_CHUNK)) <
                                           lane->host->shard->now_ms + DELAY_TOLERANCE_MS;
}

static bool is_waiting(const struct lane *lane, uint64_t position)
{
    return (lane_is_ready(lane, position) || is_held(lane, position)) &&
           !may_be_claimed(lane, position);
}

/* ---- dropping ---- */

/* lane_drop would first make a delayed message ready, and leave its position in lane->returned until a consumer comes.
 * Only a scheduler needs that step, because a delayed retry occupies its message group. */
static void drop_waiting(struct lane *lane, struct lane_key *key)
{
    stories_leave(lane, key->position, "replaced");
    if (is_held(lane, key->position) && !lane->queue->scheduler) {
        const struct entry_bits one = bits_from(key->position, key->position + 1);

        lane_end_holds(lane, key->position / ENTRIES_PER_CHUNK, &one);
    }
    lane_drop(lane, key->position, key->position + 1);
    key_table_remove(table_of(lane), key);
    queue_mark_dirty(lane->queue);
}

static void drop_below_rank(struct queue *queue, const uint64_t word[2], int64_t rank)
{
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++) {
        uint32_t held = 0;

        for (struct lane_key *key = newest_in(lane, word); key && held < HELD_BY_CONSUMERS_MAX;
             key = skip_unused(lane, key_table_find_older(table_of(lane), key))) {
            if (is_waiting(lane, key->position)) {
                if (key->order < rank)
                    drop_waiting(lane, key);
            } else if (key->order < rank && !key->is_dead && !(key->flags & LANE_KEY_OUTDATED)) {
                lane_outdate_value(lane, key->position);
            } else {
                held++;
            }
        }
    }
}

void last_values_drop_outdated(struct lane *lane)
{
    for (struct lane_key *key = lane->keys ? key_table_from(table_of(lane), 0) : NULL; key;
         key = key_table_after(table_of(lane), key)) {
        if (!lane_is_outdated(lane, key->position))
            continue;
        lane_secure_successor(lane, key->position);
        lane_drop(lane, key->position, key->position + 1);
    }
}

/* ---- a new message ---- */

static int64_t next_rank(const struct queue *queue)
{
    const struct replacements *replacements = find_replacements(queue);
    int64_t rank = replacements ? replacements->last_rank : 0;
    const struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        if (lane->keys && key_table_last(table_of(lane)))
            rank = MAX(rank, key_table_last(table_of(lane))->order);
    return rank + 1;
}

/* Returns what the message counts for in the queue's length. Its page may be read before the commit, so an unknown
 * size must not be guessed too low where that would drop other messages. */
static struct length_credit credit_for(struct last_value old)
{
    const uint64_t position = old.key->position;
    const struct entry_page *page = entries_page(&old.lane->entries, position);
    const struct entry_bits one = bits_from(position, position + 1);
    const bool drops_head = old.lane->queue->settings.effective.overflow == OVERFLOW_DROP_HEAD;

    if (!lane_is_ready(old.lane, position) && (drops_head || !is_held(old.lane, position)))
        return (struct length_credit){0};
    if (!page)
        return (struct length_credit){1, entries_at(&old.lane->entries, position)->body_bytes};
    if (page->sizing != PAGE_SIZES_KNOWN && drops_head)
        return (struct length_credit){1, UINT32_MAX};
    return (struct length_credit){1, page_body_bytes(page, &one)};
}

/* A queue that is still too long dispatches before it refuses. A consumer may then take the old value, so it gives no credit. */
struct enqueue_result last_value_enqueue(struct queue *queue, const uint64_t word[2],
                                         const struct message *message)
{
    struct length_credit *replaced = &classic_of(queue)->replaced;
    const struct length_credit before = *replaced;
    struct last_value old = {0};
    struct enqueue_result result;

    if (queue->settings.effective.overflow != OVERFLOW_DROP_HEAD && !classic_fits(queue, message))
        old = last_value_find(queue, word);
    if (old.key) {
        const struct length_credit credit = credit_for(old);

        replaced->messages += credit.messages;
        replaced->bytes += credit.bytes;
        if (!classic_fits(queue, message))
            *replaced = before;
    }
    result = classic_enqueue(queue, message);
    *replaced = before;
    return result;
}

static void replace_at_commit(struct queue *queue, const struct lane_key *key)
{
    const struct last_value old = last_value_find(queue, key->word);

    if (old.key)
        drop_at_commit(queue, key->word, key->order, credit_for(old));
}

void last_value_add(struct lane *lane, const uint64_t word[2], uint8_t flags)
{
    struct queue *queue = lane->queue;
    const struct lane_key key = {.word = {word[0], word[1]},
                                 .position = lane->entries.tail - 1,
                                 .order = next_rank(queue),
                                 .kind = LANE_KEY_LAST_VALUE,
                                 .flags = flags,
                                 .is_dead = lane_has_just_died(lane, lane->entries.tail - 1)};

    if ((flags & LANE_KEY_REPLACES) && queue->copy)
        replace_at_commit(queue, &key);
    (void)lane_add_key(lane, &key);
    if ((flags & LANE_KEY_REPLACES) && !queue->copy)
        drop_below_rank(queue, word, key.order);
}

void last_value_remove(struct queue *queue, const uint64_t word[2])
{
    drop_below_rank(queue, word, INT64_MAX);
}

/* ---- commits ---- */

/* Only the newest message of each key acts. Otherwise a burst with one key would take quadratic time. */
void last_values_commit(struct queue *queue, uint64_t round)
{
    struct replacements *replacements = find_replacements(queue);
    struct ring *pending = replacements ? &replacements->pending : NULL;
    struct id_map done = {0};
    uint32_t count = 0;

    while (pending && count < pending->count &&
           RING_AT(pending, struct replacement, count)->round <= round)
        count++;
    if (count == 0)
        return;
    for (uint32_t i = count; i-- > 0;) {
        struct replacement *one = RING_AT(pending, struct replacement, i);

        classic_of(queue)->replaced.messages -= one->credit.messages;
        classic_of(queue)->replaced.bytes -= one->credit.bytes;
        if (id_map_find(&done, one->word[0]))
            continue;
        id_map_add(&done, one->word[0], one);
        drop_below_rank(queue, one->word, one->rank);
    }
    mem_free(done.slots);
    while (count-- > 0)
        ring_pop(pending);
    if (pending->count == 0)
        last_values_reset(queue);
    queue_mark_dirty(queue); /* The queue may be too long without the credit. */
}

/* Before its first commit, all of a leader's own replacements are pending. Its span cannot tell them from inherited
 * ones, because a founder's span also covers what the queue had before. */
static bool is_inherited(const struct queue *queue, const struct lane_key *key)
{
    const struct replacements *own = find_replacements(queue);

    return !own || key->order < RING_AT(&own->pending, struct replacement, 0)->rank;
}

/* A ready message below the mark may have been a dead letter when its successor came, so it goes only if the earlier
 * leader has called it outdated. */
static bool was_replaced(const struct lane *lane, const struct lane_key *key)
{
    struct last_value newest;

    if (!lane_has_message(lane, key->position) ||
        (has_dead_letters(lane) && key->position < lane->marked &&
         lane_is_ready(lane, key->position)))
        return false;
    newest = last_value_find(lane->queue, key->word);
    return newest.key && newest.key->order > key->order &&
           (newest.key->flags & LANE_KEY_REPLACES) && is_inherited(lane->queue, newest.key);
}

static void finish_replacement(struct lane *lane, struct lane_key *key)
{
    bool is_replaced =
        lane_is_outdated(lane, key->position) || (lane->queue->copy && was_replaced(lane, key));

    if (is_replaced && is_waiting(lane, key->position))
        drop_waiting(lane, key);
    else if (is_replaced)
        lane_outdate_value(lane, key->position);
}

void last_values_commit_inherited(struct queue *queue)
{
    struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        for (struct lane_key *key = lane->keys ? key_table_from(table_of(lane), 0) : NULL; key;
             key = key_table_after(table_of(lane), key))
            finish_replacement(lane, key);
}

void last_values_recover(struct queue *queue)
{
    if (!queue->copy)
        last_values_commit_inherited(queue);
}

void last_values_reset(struct queue *queue)
{
    struct replacements *replacements = find_replacements(queue);

    if (!replacements)
        return;
    classic_of(queue)->replaced = (struct length_credit){0};
    queue_remove_extension(queue, &replacements->extension);
    mem_free(replacements->pending.items);
    mem_free(replacements);
}
