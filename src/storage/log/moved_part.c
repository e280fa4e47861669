/* SPDX-License-Identifier: Apache-2.0 */
/* Moved parts: built from the records that survive, and a record found in one. */
#include "storage/log/moved_part.h"

#include "base/cursor.h"
#include "base/err.h"

#include <string.h>

/* ---- finding ---- */

static const uint8_t *entry_at(const uint8_t *bytes, uint32_t i)
{
    return bytes + MOVED_HEAD_BYTES + MOVED_ENTRY_BYTES * (size_t)i;
}

int moved_part_find(const uint8_t *bytes, uint32_t size, uint32_t offset,
                    struct record_header *header, const uint8_t **payload)
{
    uint32_t low = 0;
    uint32_t high;
    uint32_t at;

    if (size < MOVED_HEAD_BYTES || load_u32(bytes) > (size - MOVED_HEAD_BYTES) / MOVED_ENTRY_BYTES)
        return ERR_CORRUPT;
    high = load_u32(bytes);
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (load_u32(entry_at(bytes, middle)) < offset)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == load_u32(bytes) || load_u32(entry_at(bytes, low)) != offset)
        return ERR_CORRUPT;
    at = load_u32(entry_at(bytes, low) + 4);
    if (at > size || record_header_read(bytes + at, size - at, header) != 0)
        return ERR_CORRUPT;
    *payload = bytes + at + RECORD_HEADER_BYTES;
    return 0;
}

bool moved_part_is_ordered(const uint8_t *bytes, uint32_t size)
{
    uint32_t count = size < MOVED_HEAD_BYTES ? 0 : load_u32(bytes);

    if (count == 0 || count > (size - MOVED_HEAD_BYTES) / MOVED_ENTRY_BYTES)
        return false;
    for (uint32_t i = 1; i < count; i++)
        if (load_u32(entry_at(bytes, i)) <= load_u32(entry_at(bytes, i - 1)) ||
            load_u32(entry_at(bytes, i) + 4) <= load_u32(entry_at(bytes, i - 1) + 4))
            return false;
    return true;
}

/* ---- building ---- */

static uint32_t record_room(const struct log_fetched *record)
{
    return format_round_up(RECORD_HEADER_BYTES + record->header.bytes, RECORD_ALIGN);
}

static void put_record(uint8_t *at, const struct log_fetched *record)
{
    memset(at + record_room(record) - RECORD_ALIGN, 0, RECORD_ALIGN);
    record_header_write(&record->header, at);
    memcpy(at + RECORD_HEADER_BYTES, record->payload, record->header.bytes);
}

static void put_packed(struct log_part *part, const struct log_fetched *records, uint32_t count)
{
    uint32_t at = MOVED_HEAD_BYTES + MOVED_ENTRY_BYTES * count;

    store_u32(part->data, count);
    store_u32(part->data + 4, 0);
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *entry = part->data + MOVED_HEAD_BYTES + MOVED_ENTRY_BYTES * (size_t)i;
        store_u32(entry, record_id_offset(records[i].id));
        store_u32(entry + 4, at);
        put_record(part->data + at, &records[i]);
        at += record_room(&records[i]);
    }
}

static void put_in_place(struct log_part *part, const struct log_fetched *records, uint32_t count)
{
    memset(part->data, 0, part->used);
    for (uint32_t i = 0; i < count; i++)
        put_record(part->data + record_id_offset(records[i].id), &records[i]);
}

struct log_part *moved_part_new(const struct log_fetched *records, uint32_t count, uint32_t max)
{
    const struct log_fetched *last = &records[count - 1];
    uint32_t in_place = record_id_offset(last->id) + record_room(last);
    uint64_t packed = MOVED_HEAD_BYTES + MOVED_ENTRY_BYTES * (uint64_t)count;
    struct log_part *part;

    for (uint32_t i = 0; i < count; i++)
        packed += record_room(&records[i]);
    if (MIN((uint64_t)in_place, packed) > max)
        return NULL;
    part = part_new((uint32_t)MIN((uint64_t)in_place, packed));
    part->number = record_id_part(last->id);
    part->flags = PART_MOVED;
    if (packed < in_place) {
        part->used = (uint32_t)packed;
        part->flags |= PART_PACKED;
        put_packed(part, records, count);
    } else {
        part->used = in_place;
        put_in_place(part, records, count);
    }
    return part;
}
