/* SPDX-License-Identifier: Apache-2.0 */
/* One table lists the fields of each command. */
#include "proto/stream/codec.h"

#include "core/stream/client_chunk.h"

#define ENTRY_MIN_BYTES (RSP_ID_BYTES + 4U)
#define VERSION_BYTES 6U

enum field {
    END,
    CORRELATION,
    ID,
    CODE,
    CREDIT,
    TUNING,
    OFFSET,
    START,
    STREAM,
    NAME,
    SECRET,
    STREAMS,
    KEYS,
    PROPERTIES,
    VERSIONS,
    BATCH,
};

static const struct layout {
    uint8_t version_max;
    uint8_t fields[7];
} layouts[RSP_KEYS] = {
    [RSP_DECLARE_PUBLISHER] = {1, {CORRELATION, ID, NAME, STREAM}},
    [RSP_PUBLISH] = {2, {ID, BATCH}},
    [RSP_QUERY_SEQUENCE] = {1, {CORRELATION, NAME, STREAM}},
    [RSP_DELETE_PUBLISHER] = {1, {CORRELATION, ID}},
    [RSP_SUBSCRIBE] = {1, {CORRELATION, ID, STREAM, START, CREDIT, PROPERTIES}},
    [RSP_CREDIT] = {1, {ID, CREDIT}},
    [RSP_STORE_OFFSET] = {1, {NAME, STREAM, OFFSET}},
    [RSP_QUERY_OFFSET] = {1, {CORRELATION, NAME, STREAM}},
    [RSP_UNSUBSCRIBE] = {1, {CORRELATION, ID}},
    [RSP_CREATE] = {1, {CORRELATION, STREAM, PROPERTIES}},
    [RSP_DELETE] = {1, {CORRELATION, STREAM}},
    [RSP_METADATA] = {1, {CORRELATION, STREAMS}},
    [RSP_PEER_PROPERTIES] = {1, {CORRELATION, PROPERTIES}},
    [RSP_SASL_HANDSHAKE] = {1, {CORRELATION}},
    [RSP_SASL_AUTHENTICATE] = {1, {CORRELATION, NAME, SECRET}},
    [RSP_TUNE] = {1, {TUNING}},
    [RSP_OPEN] = {1, {CORRELATION, NAME}},
    [RSP_CLOSE] = {1, {CORRELATION, CODE, NAME}},
    [RSP_HEARTBEAT] = {1, {END}},
    [RSP_ROUTE] = {1, {CORRELATION, NAME, STREAM}},
    [RSP_PARTITIONS] = {1, {CORRELATION, STREAM}},
    [RSP_CONSUMER_UPDATE] = {1, {CORRELATION, CODE, START}},
    [RSP_COMMAND_VERSIONS] = {1, {CORRELATION, VERSIONS}},
    [RSP_STATS] = {1, {CORRELATION, STREAM}},
    [RSP_CREATE_SUPER_STREAM] = {1, {CORRELATION, STREAM, STREAMS, KEYS, PROPERTIES}},
    [RSP_DELETE_SUPER_STREAM] = {1, {CORRELATION, STREAM}},
    [RSP_RESOLVE_OFFSET] = {1, {CORRELATION, STREAM, START, PROPERTIES}},
};

uint16_t rsp_version_max(enum rsp_key key)
{
    return key < RSP_KEYS ? layouts[key].version_max : 0;
}

static struct rsp_list read_strings(struct cursor *in, uint64_t strings_per_item)
{
    uint32_t count = cursor_u32(in);
    const uint8_t *begin = in->pos;

    for (uint64_t i = 0; i < count * strings_per_item && !in->failed; i++)
        (void)rsp_string(in);
    return (struct rsp_list){count, str_of(begin, (size_t)(in->pos - begin))};
}

static struct rsp_start read_start(struct cursor *in)
{
    uint16_t from = cursor_u16(in);

    in->failed |= from > RSP_FROM_TIME;
    return (struct rsp_start){(enum rsp_from)from, from >= RSP_FROM_OFFSET ? cursor_u64(in) : 0};
}

static struct str read_bytes(struct cursor *in)
{
    uint32_t len = cursor_u32(in);

    return cursor_str(in, len == UINT32_MAX ? 0 : len);
}

static void read_field(struct cursor *in, enum field field, struct rsp_request *out)
{
    switch (field) {
    case END:
        break;
    case CORRELATION:
        out->correlation = cursor_u32(in);
        break;
    case ID:
        out->id = cursor_u8(in);
        break;
    case CODE:
        out->code = cursor_u16(in);
        break;
    case CREDIT:
        out->credit = cursor_u16(in);
        break;
    case TUNING:
        out->frame_max = cursor_u32(in);
        out->heartbeat_s = cursor_u32(in);
        break;
    case OFFSET:
        out->offset = cursor_u64(in);
        break;
    case START:
        out->start = read_start(in);
        break;
    case STREAM:
        out->stream = rsp_string(in);
        break;
    case NAME:
        out->name = rsp_string(in);
        break;
    case SECRET:
        out->secret = read_bytes(in);
        break;
    case STREAMS:
        out->streams = read_strings(in, 1);
        break;
    case KEYS:
        out->keys = read_strings(in, 1);
        break;
    case PROPERTIES: /* clients leave out an empty list */
        if (cursor_left(in) > 0)
            out->properties = read_strings(in, 2);
        break;
    case VERSIONS:
        out->versions.count = cursor_u32(in);
        out->versions.bytes = cursor_str(in, (size_t)out->versions.count * VERSION_BYTES);
        break;
    case BATCH:
        out->batch.count = cursor_u32(in);
        out->batch.bytes = cursor_str(in, cursor_left(in));
        in->failed |= out->batch.count > out->batch.bytes.len / ENTRY_MIN_BYTES;
        break;
    }
}

/* Bytes behind the last field are ignored: some clients send an offset whatever its type is. */
bool rsp_request_read(struct str frame, struct rsp_request *out)
{
    struct cursor in = cursor_of_str(frame);
    uint16_t key = cursor_u16(&in);

    *out = (struct rsp_request){.key = key & ~RSP_RESPONSE, .version = cursor_u16(&in)};
    if (out->version == 0 || out->version > rsp_version_max(out->key))
        return false;
    /* Clients differ in whether they mark their answers to these two. */
    if ((key & RSP_RESPONSE) && out->key != RSP_TUNE && out->key != RSP_CONSUMER_UPDATE)
        return false;
    for (const uint8_t *field = layouts[out->key].fields; *field != END; field++)
        read_field(&in, *field, out);
    return !in.failed;
}

HOT bool rsp_batch_read(const struct rsp_request *publish, uint8_t *ids,
                        struct rsp_batch_facts *out)
{
    struct cursor in = cursor_of_str(publish->batch.bytes);
    const bool has_filter_values = publish->version >= 2;
    struct rsp_batch_facts facts = {0};

    for (uint32_t left = publish->batch.count; left > 0 && !in.failed; left--) {
        struct chunk_entry entry;
        store_u64(ids, cursor_u64(&in));
        ids += RSP_ID_BYTES;
        if (has_filter_values)
            (void)rsp_string(&in);
        entry = chunk_entry_read(&in);
        facts.records += entry.records;
        facts.plain_bytes_max = MAX(facts.plain_bytes_max, entry.plain_bytes);
        if (UNLIKELY(client_entry_has_private_annotations(&entry)))
            facts.has_private_annotations = true;
    }
    *out = facts;
    return cursor_is_done(&in);
}

COLD void rsp_batch_write_public(struct writer *w, const struct rsp_request *publish)
{
    struct cursor in = cursor_of_str(publish->batch.bytes);

    for (uint32_t i = 0; i < publish->batch.count; i++) {
        const uint8_t *start = in.pos;

        (void)cursor_u64(&in);
        if (publish->version >= 2)
            (void)rsp_string(&in);
        writer_bytes(w, start, (size_t)(in.pos - start));
        client_entry_copy(w, &in);
    }
}

struct str rsp_property(struct rsp_list properties, struct str name)
{
    struct cursor in = cursor_of_str(properties.bytes);

    for (uint32_t i = 0; i < properties.count; i++) {
        bool is_wanted = str_equals(rsp_string(&in), name);
        struct str value = rsp_string(&in);
        if (is_wanted)
            return value;
    }
    return str_of(NULL, 0);
}
