/* SPDX-License-Identifier: Apache-2.0 */
/* The new entry is like one that a start has restored: its bytes are only on the disk. */
#include "core/queue/features/fork.h"
#include "core/queue/classic/classic_internal.h"

struct logged_message queue_logged_at(const struct queue *queue, struct queue_place place)
{
    const struct lane *lane = queue_lane(queue, place.lane);
    const struct message *message = entries_at(&lane->entries, place.position);
    uint64_t body =
        message && is_kept(lane, message) ? entries_body(&lane->entries, place.position) : 0;

    if (body == 0 || (body & SPILLED))
        return (struct logged_message){0};
    return (struct logged_message){.entry = {.body = body,
                                             .image_len = message->length,
                                             .body_bytes = message->body_bytes,
                                             .span = record_span(message, body)}};
}

/* Only then the record is sure to be there. A position alone does not say it: a new leader may use it again. */
static bool still_has(const struct queue *source, struct queue_place place,
                      const struct logged_message *logged)
{
    struct queue_place found = place;
    struct queue_sight sight;

    if (!queue_look_in(source, &(struct queue_scope){.has_delay_lane = true}, &found, &sight) ||
        found.lane != place.lane || found.position != place.position)
        return false;
    return sight.page ? sight.page->id == logged->page
                      : queue_logged_at(source, place).entry.body == logged->entry.body;
}

static bool takes_references(const struct queue *fork)
{
    const struct queue_effective *rules = &fork->settings.effective;

    return fork->state == QUEUE_LIVE && fork->settings.durable && fork->lane_count == 1 &&
           !fork->copy && !rules->deduplicates && !effective_has_keys(rules) &&
           rules->ttl_ms == QUEUE_NO_TTL && rules->max_length == QUEUE_NO_LIMIT &&
           rules->max_bytes == QUEUE_NO_LIMIT;
}

lsn_t queue_share(struct queue *fork, const struct queue *source, struct queue_place place,
                  const struct logged_message *logged)
{
    const struct record_page_entry *entry = &logged->entry;
    struct message message = {.flags = MESSAGE_OUT | MESSAGE_PERSISTENT,
                              .length = entry->image_len,
                              .offset = entry->span,
                              .body_bytes = entry->body_bytes};
    struct lane *lane = fork->lane_table[0];
    struct queue_identity identity;
    uint64_t position;

    if (!takes_references(fork) || !still_has(source, place, logged) ||
        queue_annotations_at(source, place).len > 0 || queue_due_at(source, place) != 0)
        return 0;
    lane_write_deferred(lane, UINT64_MAX);
    identity = identity_of(lane);
    position = lane->entries.tail;
    lane_restore(lane, position, entry->body, &message);
    fork->stats.published++;
    queue_mark_dirty(fork);
    return stage_reference(lane->host->stage, &identity, position, entry);
}
