/* SPDX-License-Identifier: Apache-2.0 */
/* x-message-deduplication: a queue does not take a message whose key one of its messages has. */
#include "core/queue/classic/classic_internal.h"

/* Delivered ones count until they are acknowledged. */
static bool is_there(const struct lane *lane, uint64_t position)
{
    const struct message *message = entries_at(&lane->entries, position);
    const struct entry_page *page = entries_page(&lane->entries, position);

    if (lane_is_retired(lane, position))
        return false;
    if (message)
        return message->state == MESSAGE_UNACKED || !is_expired(lane, message);
    return page && bits_has(&page->live, (uint32_t)(position % ENTRIES_PER_CHUNK));
}

bool lane_find_key(const struct lane *lane, const struct message_key *key, uint64_t *position)
{
    return message_keys_find(lane->entries.keys, key, position) && is_there(lane, *position);
}

static bool has_key(const struct classic_queue *classic, const struct message_key *key)
{
    uint64_t position;

    uint32_t lanes = classic->queue.lane_count + (classic->queue.delayed != NULL);

    for (uint32_t i = 0; i < lanes; i++)
        if (lane_find_key(queue_lane(&classic->queue, i), key, &position))
            return true;
    return false;
}

bool classic_has_duplicate(struct classic_queue *classic, const struct message_key *key)
{
    if (!has_key(classic, key))
        return false;
    /* Consumers may take that message, or it may be one too many. */
    classic->queue.ops->dispatch(&classic->queue);
    return has_key(classic, key);
}

lsn_t classic_note_key(struct lane *lane, uint64_t position, const struct message_key *key,
                       lsn_t lsn)
{
    entries_set_key(&lane->entries, &lane->host->store, position, key);
    return lsn == 0 ? 0 : stage_key(lane->host->stage, lane->incarnation, position, key);
}

void lane_restore_keys(struct lane *lane, const struct message_keys *keys)
{
    const struct keyed_chunk *chunk = message_keys_next(keys, 0);

    if (!lane->queue->settings.effective.deduplicates)
        return;
    for (; chunk; chunk = message_keys_next(keys, chunk->number + 1))
        for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++) {
            uint64_t position = chunk->number * ENTRIES_PER_CHUNK + i;
            if (chunk->keys[i].word[0] != 0 && is_there(lane, position))
                entries_set_key(&lane->entries, &lane->host->store, position, &chunk->keys[i]);
        }
}
