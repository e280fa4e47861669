/* SPDX-License-Identifier: Apache-2.0 */
/* A torn write was never confirmed, but damage can look the same. So the operator learns what the write held. */
#include "core/recovery/dropped_write.h"

#include "core/recovery/mend.h"
#include "core/stream/change.h"
#include "storage/log/last_write.h"
#include "storage/stream/chunk.h"

static void add(struct recovery *recovery, uint64_t incarnation, uint64_t messages)
{
    if ((incarnation & LANE_REST) != 0)
        recovery_queue(recovery, incarnation & LANE_REST)->dropped += messages;
}

static int count_record(void *context, uint64_t id, const struct record_header *header,
                        const uint8_t *payload)
{
    struct cursor in = cursor_of(payload, header->bytes);
    struct tape_change change;

    (void)id;
    if (header->kind == RECORD_ENQUEUE || header->kind == RECORD_ENQUEUE_REF)
        add(context, record_command_read(&in).incarnation, 1);
    else if (header->kind == RECORD_STREAM &&
             tape_change_read(str_of(payload, header->bytes), &change) == 0 &&
             change.kind == CHANGE_PIECE && change.numbers[2] == 0 &&
             change.bytes.len >= CHUNK_HEADER_BYTES)
        add(context, change.incarnation,
            chunk_header_read((const uint8_t *)change.bytes.data).records);
    return 0;
}

void recovery_count_dropped(struct recovery *recovery, struct log *log)
{
    last_write_walk(log, count_record, recovery);
}
