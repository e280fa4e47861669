/* SPDX-License-Identifier: Apache-2.0 */
/* The contents of a data directory: what a start would find there, without a node. */
#ifndef TOKKI_BACKUP_CONTENTS_H
#define TOKKI_BACKUP_CONTENTS_H

#include "backup/failure.h"
#include "base/arena.h"
#include "core/recovery/recovery.h"
#include "core/stream/tape.h"

#include <jansson.h>

/* A durable queue of the catalog. */
struct stored_queue {
    struct str vhost;
    struct str name;
    struct str arguments;
    struct str exchange; /* with data: this is the hidden queue of that delayed exchange */
    uint64_t incarnation;
    enum queue_type type;
    bool auto_delete;
    struct tape *tape; /* of a stream; else NULL */
    uint64_t copy_id;  /* of a stream that is replicated */
    uint64_t
        backed_up; /* in a damaged backup: the messages that its manifest promises; 0: unknown */
};

/* What people call it. */
static inline struct str stored_queue_name(const struct stored_queue *queue)
{
    return queue->exchange.data ? queue->exchange : queue->name;
}

static inline const char *stored_queue_kind(const struct stored_queue *queue)
{
    return queue->exchange.data ? "exchange" : "queue";
}

/* What an exchange remembers is no message that could be published again, and neither is what a deleted exchange had delayed. */
static inline bool stored_queue_has_messages(const struct stored_queue *queue)
{
    return !queue_name_is_memory(queue->name) &&
           (!queue_name_is_hidden(queue->name) || queue->exchange.data);
}

/* Its kind, name and vhost, as a JSON string, which is the caller's. */
json_t *stored_queue_title(const struct stored_queue *queue);

/* Owner: who opened it. Thread: one. Freed by: contents_free. */
struct contents {
    struct log *log;
    struct recovery recovery;
    struct stored_queue *queues; /* by vhost and name */
    size_t count;
    size_t capacity;
    struct log_gather stream_parts; /* those that a start reads for streams */
    struct tape_totals totals;
    struct arena texts;
    bool lacks_records; /* it was opened with contents_recover, and some are lost */
    bool skips_damage;  /* reading.h: what is damaged is left out ... */
    uint64_t skipped;   /* ... so often */
    /* reading.h: a walk ends with ERR_STOPPED when this is set. Borrowed; or NULL. */
    const _Atomic bool *must_stop;
};

/* Replays the directory, and writes nothing. Takes `disk`, also on an error. Errors: those of log_open. */
MUST_CHECK int contents_open(struct disk *disk, struct contents **out,
                             struct backup_failure *failure);
/* The same, but it goes on after damage, as --recover does. */
MUST_CHECK int contents_recover(struct disk *disk, struct contents **out,
                                struct backup_failure *failure);
/* As contents_recover, and an incomplete last write is taken for a damaged one. */
MUST_CHECK int contents_salvage_last_write(struct disk *disk, struct contents **out,
                                           struct backup_failure *failure);
/* NULL is fine. */
void contents_free(struct contents *contents);

/* Settings for a log that is only replayed, or gets a few records. */
struct log_settings contents_log_settings(uint64_t segment_bytes);

/* A start would give it so many, if none had expired. */
uint64_t contents_messages(const struct contents *contents, const struct stored_queue *queue);

/* Returns false for a message that is only kept for an undo or a rewind, and for an outdated last value. */
bool lane_model_is_current(const struct recovered_queue *lane, uint64_t position);

#endif
