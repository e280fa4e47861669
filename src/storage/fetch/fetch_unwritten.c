/* SPDX-License-Identifier: Apache-2.0 */
/* Records that a full disk has no room for are read from memory, so that their consumers can free room. */
#include "base/err.h"
#include "storage/fetch/fetch_internal.h"

#include <string.h>

/* Small records share a buffer of this size. */
#define COPIES_BYTES (128U * 1024U)

static const struct log_part *find_from(const struct log_part *part, uint64_t number)
{
    while (part && part->number != number)
        part = part->next;
    return part;
}

/* Shards go on submitting, but only in front of the parts that are there. */
static const struct log_part *find_part(struct log *log, uint64_t number)
{
    const struct log_part *part = find_from(log->first, number);

    return part ? part : find_from(atomic_load(&log->submitted), number);
}

static uint8_t *room_for_copy(struct fetch_pool *pool, struct unwritten_cursor *cursor,
                              struct log_fetch *fetch, uint32_t payload_bytes)
{
    uint32_t whole = format_round_up(payload_bytes, RECORD_ALIGN);

    if (!cursor->next_copy || cursor->room < whole) {
        struct fetch_bytes *bytes;

        cursor->room = MAX(whole, COPIES_BYTES);
        bytes = fetch_bytes_new(pool, cursor->room);
        cursor->next_copy = bytes->data;
        fetch_hold(fetch, bytes);
        fetch_bytes_unref(pool, bytes);
    }
    cursor->room -= whole;
    cursor->next_copy += whole;
    return cursor->next_copy - whole;
}

int fetch_copy_unwritten(struct log *log, struct unwritten_cursor *cursor, struct log_fetch *fetch,
                         uint32_t i)
{
    struct log_fetched *record = &fetch->records[i];
    uint32_t offset = record_id_offset(record->id);
    const struct log_part *part = cursor->part;
    uint8_t *copy;

    if (!part || part->number != record_id_part(record->id))
        part = cursor->part = find_part(log, record_id_part(record->id));
    if (!part)
        return ERR_AGAIN;
    if (offset >= part->used ||
        record_header_read(part->data + offset, part->used - offset, &record->header) != 0)
        return ERR_CORRUPT;
    copy = room_for_copy(&log->fetcher->pool, cursor, fetch, record->header.bytes);
    memcpy(copy, part->data + offset + RECORD_HEADER_BYTES, record->header.bytes);
    record->payload = copy;
    record->is_checked = true;
    return 0;
}

void fetch_take_unwritten(struct log_fetch *fetch)
{
    if (!fetch->buffers || !fetch->take)
        return;
    for (uint32_t i = 0; i < fetch->count; i++) {
        if (fetch->records[i].payload)
            fetch->take(fetch, i);
        fetch->records[i].payload = NULL;
    }
    log_fetch_release(fetch);
}
