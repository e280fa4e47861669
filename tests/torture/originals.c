/* SPDX-License-Identifier: Apache-2.0 */
/* Both simulations ask a queue which message it would take for the original of a publish, and then check that answer. */
#include "shared.h"

#include "core/queue/features/keyed.h"
#include "core/queue/lane/keys.h"

/* The search does not use the queue's hash index, so a fault in that index shows. */
struct original original_find(const struct queue *queue, const struct message *message)
{
    const struct keyed_publish publish = keyed_read(queue, message);
    bool must_be_stored = ((message->flags & MESSAGE_PERSISTENT) && queue->settings.durable) ||
                          queue->ref.type == QUEUE_QUORUM;
    struct original found = {0};
    const struct lane *lane;

    for (uint32_t i = 0; publish.has_id && !found.is_found && (lane = queue_lane(queue, i)); i++)
        for (const struct lane_key *id = lane_next_id(lane, 0); id;
             id = key_table_after(&lane->keys->tables[LANE_KEY_ID], id)) {
            bool is_stored = (id->flags & LANE_KEY_PERSISTENT) && queue->settings.durable;

            if (id->word[1] == publish.id.word[1] && (is_stored || !must_be_stored) &&
                lane_id_age_ms(lane, id) <= queue->settings.effective.deduplication_window_ms)
                found = (struct original){position_with_lane(lane, id->position), true, is_stored};
        }
    return found;
}
