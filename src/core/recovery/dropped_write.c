/* SPDX-License-Identifier: Apache-2.0 */
/* A torn write was never confirmed, but damage can look the same. So the operator learns what the write held. */
#include "core/recovery/dropped_write.h"

#include "core/recovery/mend.h"
#include "core/stream/change.h"
#include "core/stream/state.h"
#include "storage/log/last_write.h"
#include "storage/stream/chunk.h"

struct search {
    struct recovery *recovery;
    bool has_found;
};

/* A file that is used again also has old records. Those are of commands that the replay knows, or of queues that were deleted.
 * `replayed` is the sequence of the last known command, or 0. */
static void add(struct search *search, uint64_t incarnation, uint64_t sequence, uint64_t replayed,
                uint64_t messages)
{
    struct recovery *recovery = search->recovery;
    uint64_t queue = incarnation & LANE_REST;
    struct recovered_queue *model = recovery_find(recovery, queue);

    if (sequence <= replayed)
        return;
    if (model)
        model->dropped += messages;
    search->has_found |= model || queue > MAX(recovery->last_incarnation,
                                              catalog_last_incarnation(recovery->catalog));
}

/* The lookup walks the records of all streams, so the model keeps its result. */
static uint64_t last_sequence_of_stream(const struct recovery *recovery, uint64_t incarnation)
{
    struct recovered_queue *model = recovery_find(recovery, incarnation);

    if (model && model->sequence == 0)
        model->sequence = stream_replay_last_sequence(recovery->streams, incarnation);
    return model ? model->sequence : 0;
}

static void count_change(struct search *search, const struct tape_change *change)
{
    uint64_t messages;

    if (change->kind == CHANGE_FILED)
        messages = change->numbers[FILED_MESSAGES];
    else if (change->kind == CHANGE_PIECE && change->numbers[2] == 0 &&
             change->bytes.len >= CHUNK_HEADER_BYTES)
        messages = chunk_header_read((const uint8_t *)change->bytes.data).records;
    else
        return;
    add(search, change->incarnation, change->sequence,
        last_sequence_of_stream(search->recovery, change->incarnation), messages);
}

static int count_record(void *context, uint64_t id, const struct record_header *header,
                        const uint8_t *payload)
{
    struct search *search = context;
    const struct recovery *recovery = search->recovery;
    struct cursor in = cursor_of(payload, header->bytes);
    struct tape_change change;

    (void)id;
    if (header->kind == RECORD_COMMIT) {
        search->has_found |= recovery->has_undone;
    } else if (header->kind == RECORD_ENQUEUE || header->kind == RECORD_ENQUEUE_REF) {
        const struct record_command command = record_command_read(&in);
        const struct recovered_queue *lane = recovery_find(recovery, command.incarnation);

        add(search, command.incarnation, command.sequence, lane ? lane->sequence : 0, 1);
    } else if (header->kind == RECORD_STREAM &&
               tape_change_read(str_of(payload, header->bytes), &change) == 0) {
        count_change(search, &change);
    }
    return 0;
}

static void add_model(void *recovery, const struct catalog_command *command)
{
    if (command->kind == CATALOG_QUEUE_DECLARE)
        (void)recovery_queue(recovery, command->queue_declare.incarnation);
}

void recovery_count_dropped(struct recovery *recovery, struct log *log)
{
    struct search search = {recovery, false};

    if (last_write_bytes(log) == 0)
        return;
    catalog_emit(recovery->catalog, add_model, recovery);
    last_write_walk(log, count_record, &search);
    if (search.has_found)
        last_write_note_found(log);
}
