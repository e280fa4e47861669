/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes what is stored inside of records and stream files. The first byte chooses the parser, which gets the rest. */
#include "base/bug.h"
#include "base/mem.h"
#include "checks.h"
#include "core/lane_key.h"
#include "core/stream/client_chunk.h"
#include "storage/format/one_bit.h"
#include "core/stream/change.h"
#include "core/stream/tracking.h"
#include "proto/mqtt/codec/id_set.h"
#include "proto/mqtt/store/flights.h"
#include "proto/mqtt/store/message.h"
#include "proto/mqtt/store/repeats.h"
#include "storage/log/moved_part.h"
#include "storage/stream/chunk.h"

#include <string.h>

static void apply_trailer(void *tracking, struct str trailer)
{
    tracking_apply(tracking, trailer);
}

static void check_trailer(struct str trailer)
{
    uint64_t bytes[2] = {0};
    struct tracking first;
    struct tracking second;

    tracking_init(&first, &bytes[0]);
    tracking_init(&second, &bytes[1]);
    tracking_apply(&first, trailer);
    tracking_emit(&first, apply_trailer, &second);
    BUG_ON(bytes[0] != bytes[1], "names are lost when they are written and read");
    tracking_clear(&second);
    tracking_clear(&first);
}

static void check_client_chunk(const uint8_t *chunk, const struct chunk_header *header)
{
    struct writer w = writer_of(mem_alloc(chunk_bytes(header)), chunk_bytes(header));
    struct chunk_header sent;
    struct cursor entries;

    client_chunk_write(&w, chunk, header);
    sent = chunk_header_read(w.start);
    BUG_ON(w.failed || chunk_bytes(&sent) != writer_len(&w), "a client gets a wrong size");
    entries = cursor_of_str(chunk_entries(w.start, &sent));
    while (!entries.failed && cursor_left(&entries) > 0) {
        struct chunk_entry entry = chunk_entry_read(&entries);
        BUG_ON(client_entry_has_private_annotations(&entry), "a client gets a private annotation");
    }
    mem_free(w.start);
}

/* The time of the chunk chooses the bit. */
static void check_flipped_bit(const uint8_t *chunk, const struct chunk_header *header)
{
    uint8_t *copy = memcpy(mem_alloc(chunk_bytes(header)), chunk, chunk_bytes(header));
    uint64_t bit = 8ULL * CHUNK_HEADER_BYTES + header->time_ms % (8ULL * header->entry_bytes);

    chunk_seal(copy, header, 0);
    bit_flip(copy, bit);
    BUG_ON(chunk_locate_bit(copy) != bit, "a flipped bit is not found");
    mem_free(copy);
}

/* The parts are read whether or not the checksums match, since a search cannot find those. */
static void check_chunk(struct str bytes)
{
    const uint8_t *chunk = (const uint8_t *)bytes.data;
    size_t size = chunk_claimed_bytes(bytes);
    struct chunk_header header;
    struct cursor entries;

    if (!chunk_is_whole(bytes, 0) && (size == 0 || size > bytes.len))
        return;
    header = chunk_header_read(chunk);
    entries = cursor_of_str(chunk_entries(chunk, &header));
    while (!entries.failed && cursor_left(&entries) > 0)
        (void)chunk_entry_read(&entries);
    (void)chunk_filter_may_have(chunk_filter(chunk, &header), header.term);
    check_trailer(chunk_trailer(chunk, &header));
    check_client_chunk(chunk, &header);
    if (header.entry_bytes > 0)
        check_flipped_bit(chunk, &header);
}

static void check_stream_record(struct str bytes)
{
    struct tape_change change;
    uint8_t *again;

    if (tape_change_read(bytes, &change) != 0)
        return;
    again = mem_alloc(tape_change_size(&change));
    tape_change_write(again, &change);
    BUG_ON(!str_equals(str_of(again, tape_change_size(&change)), bytes),
           "a record changes when it is written again");
    mem_free(again);
}

static void check_moved_part(struct str bytes)
{
    const uint8_t *part = (const uint8_t *)bytes.data;
    struct record_header header;
    bool is_ordered = moved_part_is_ordered(part, (uint32_t)bytes.len);
    const uint8_t *previous = part;
    const uint8_t *payload;

    for (uint32_t offset = 0; offset < 8 * RECORD_ALIGN; offset += RECORD_ALIGN) {
        if (moved_part_find(part, (uint32_t)bytes.len, offset, &header, &payload) != 0)
            continue;
        BUG_ON((size_t)(payload - part) + header.bytes > bytes.len, "a record leaves its part");
        BUG_ON(is_ordered && payload <= previous, "a record passes for another");
        previous = payload;
    }
}

static void check_lane_key(struct str bytes)
{
    uint8_t again[LANE_KEY_BYTES];
    struct writer w = writer_of(again, sizeof again);
    struct cursor in = cursor_of_str(bytes);
    struct lane_key key = lane_key_read(&in);

    lane_key_write(&w, &key, 0);
    BUG_ON(!in.failed && !str_starts_with(bytes, writer_text(&w)),
           "a key changes when it is written again");
}

static void check_mqtt_session(struct str bytes)
{
    struct cursor in = cursor_of_str(bytes);
    struct flights flights = {0};
    struct repeats repeats = {0};
    struct id_set ids = {0};

    id_set_read(&ids, &in);
    repeats_read(&repeats, &in);
    flights_read(&flights, &in);
    if (!in.failed)
        BUG_ON(flights_add(&flights, (struct flight){0}) == 0, "no packet identifier is free");
    mem_free(flights.ring.items);
    mem_free(repeats.all);
    id_set_fini(&ids);
}

static void check_mqtt_message(struct str bytes)
{
    struct mqtt_message message = {0};
    struct str again;

    if (!mqtt_message_unpack(bytes, &message))
        return;
    again = mqtt_message_pack(&message);
    BUG_ON(again.len != bytes.len, "%zu bytes are written again as %zu", bytes.len, again.len);
    str_free(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const checks[])(struct str) = {
        check_trailer,      check_chunk,        check_stream_record,     check_moved_part,
        check_mqtt_session, check_mqtt_message, check_lane_key,          check_damaged_part,
        check_summed_json,  check_newest_batch, check_stored_properties, check_stream_entry,
        check_annotations,  check_peer_values,  check_stream_file,       check_lost_header};

    if (size > 0 && data[0] < ARRAY_LEN(checks))
        checks[data[0]](str_of(data + 1, size - 1));
    return 0;
}
