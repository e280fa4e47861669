/* SPDX-License-Identifier: Apache-2.0 */
/* A lane removes messages, and reports each change to the message store and to its replicas. */
#ifndef TOKKI_CORE_QUEUE_LANE_RECORDS_H
#define TOKKI_CORE_QUEUE_LANE_RECORDS_H

#include "core/queue/lane/unconfirmed.h"
#include "core/queue/model/copy_events.h"

/* ---- records ---- */

static inline void lane_tell_edit(struct lane *lane, enum lane_edit_kind kind, uint64_t first,
                                  uint64_t count, uint64_t value)
{
    if (UNLIKELY(lane->queue->copy != NULL) && count > 0)
        lane->queue->copy->events->edited(lane,
                                          &(struct lane_edit){kind, first, first + count, value});
}

static inline bool is_kept(const struct lane *lane, const struct message *message)
{
    return UNLIKELY(lane->queue->settings.durable && (message->flags & MESSAGE_PERSISTENT)) &&
           stage_keeps(lane->host->stage);
}

static inline bool lane_has_log(const struct lane *lane)
{
    return lane->queue->settings.durable && stage_keeps(lane->host->stage);
}

static inline struct queue_identity identity_of(struct lane *lane)
{
    return (struct queue_identity){lane->incarnation, lane->epoch, &lane->sequence};
}

/* A crash must leave a copy all records of a message or none. A message without its receipt would be taken twice. A
 * delay without its message would look like an acknowledged message, which other copies drop, too. */
#define RECORDS_AFTER_MESSAGE 6U /* three keys, its receipt, and two messages that it replaces */
static inline void reserve_log(struct lane *lane, const struct message *message, bool has_delay)
{
    if (UNLIKELY(lane->queue->groups_records))
        stage_reserve(lane->host->stage, message, RECORDS_AFTER_MESSAGE + has_delay);
}

static inline lsn_t log_message(struct lane *lane, uint64_t position, const struct message *message)
{
    struct queue_identity identity = identity_of(lane);
    uint64_t body;
    lsn_t lsn;

    lane_write_deferred(lane, position);
    lane->queue->stats.disk_writes++;
    reserve_log(lane, message, false);
    lsn = stage_enqueue(lane->host->stage, &identity, position, message, &body);
    entries_set_body(&lane->entries, &lane->host->store, position, body);
    return lsn;
}

/* Positions of persistent messages that are gone; in a replicated queue of all messages. A run of them becomes one record. */
struct gone_run {
    enum record_kind kind;
    uint64_t first;
    uint64_t count;
    lsn_t lsn;
};

/* Write the record of the run. */
void flush_gone(struct lane *lane, struct gone_run *run);

/* The persistent messages [first, first + count) are gone. */
static inline void note_gone_run(struct lane *lane, struct gone_run *run, uint64_t first,
                                 uint64_t count)
{
    if (run->count > 0 && run->first + run->count == first) {
        run->count += count;
        return;
    }
    flush_gone(lane, run);
    run->first = first;
    run->count = count;
}

static inline void note_gone(struct lane *lane, struct gone_run *run, uint64_t position,
                             const struct message *message)
{
    if (UNLIKELY(is_kept(lane, message) || lane->queue->copy)) {
        lane_write_deferred(lane, position + 1);
        note_gone_run(lane, run, position, 1);
    }
}

/* Remove the entries `gone` from page `number`; lane->unacked and lane->ready are up to the
 * caller. An empty page is freed. */
void remove_from_page(struct lane *lane, struct entry_page *page, uint64_t number,
                      const struct entry_bits *gone, struct gone_run *run);

/* ---- messages that came back ---- */

/* Write the record of the run. */
void flush_returned(struct lane *lane, struct returned_run *run);

static inline void note_returned(struct lane *lane, struct returned_run *run, uint64_t position,
                                 uint32_t returns)
{
    if (run->count > 0 && run->count < RECORD_RETURN_MAX && run->first + run->count == position &&
        run->returns == returns) {
        run->count++;
        return;
    }
    flush_returned(lane, run);
    *run = (struct returned_run){position, 1, returns};
}

/* Set how often the live message at `position` came back, and write the record. */
void lane_set_returns(struct lane *lane, uint64_t position, uint32_t returns);

/* ---- entries ---- */

/* A message without bytes is dropped: correct the sums of its chunk. */
void note_out_gone(const struct lane *lane, uint64_t position, const struct message *message);

/* A message is dropped. If the spill has its body, tell the spill's cleaner. */
void note_spilled_gone(struct lane *lane, uint64_t position);

/* Remove an entry and release its bytes. */
static inline void drop_entry(struct lane *lane, uint64_t position, struct message *message)
{
    if (UNLIKELY(message->flags & MESSAGE_OUT))
        note_out_gone(lane, position, message);
    if (UNLIKELY(lane->host->spill != NULL) && !is_kept(lane, message))
        note_spilled_gone(lane, position);
    message_unref(lane->host->shard, &lane->host->descriptors, message);
    entries_drop(&lane->entries, &lane->host->store, position, message);
    lane->host->messages--;
}

#endif
