/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and reads the header that makes a message a record of an exchange's memory. */
#include "core/memory_record.h"

#include "base/bug.h"
#include "base/mem.h"
#include "core/image.h"
#include "core/table.h"
#include "io/shard.h"

#define HEADER_NAME STR("x-memory")
/* This is enough for the header of any record together with a key, and for the properties around both. */
#define HEADERS_MAX 128U

static void write_header(struct writer *headers, const struct memory_record *record,
                         bool had_headers)
{
    uint8_t bytes[HEADERS_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);

    writer_u8(&w, (uint8_t)record->kind);
    writer_u32(&w, record->node);
    writer_u64(&w, record->limit);
    if (memory_kind_has_message(record->kind)) {
        writer_u64(&w, record->routed_by.era);
        writer_u64(&w, record->routed_by.number);
        writer_u64(&w, record->ttl_ms);
        writer_u8(&w, record->flags);
        writer_u8(&w, had_headers);
        if (record->ttl_ms != 0)
            writer_u64(&w, record->arrived_ms);
    }
    table_put_longstr(headers, HEADER_NAME, writer_text(&w));
}

/* Fills `original` with the properties without the record's header. */
static bool read_header(const struct message *message, struct memory_record *out,
                        struct content_props *original)
{
    struct table_value value;
    struct table_iter iter;
    struct cursor in;
    struct str name;
    size_t header_bytes;

    if (content_props_parse(message_properties(message), original) != 0)
        return false;
    table_iter_init(&iter, original->headers);
    if (!table_next(&iter, &name, &value) || !str_equals(name, HEADER_NAME) || value.tag != 'S')
        return false;
    header_bytes = (size_t)(value.bytes.data + value.bytes.len - original->headers.data);
    original->headers =
        str_of(original->headers.data + header_bytes, original->headers.len - header_bytes);
    in = cursor_of_str(value.bytes);
    *out = (struct memory_record){.kind = (enum memory_record_kind)cursor_u8(&in)};
    out->node = cursor_u32(&in);
    out->limit = cursor_u64(&in);
    if (memory_kind_has_message(out->kind)) {
        out->routed_by.era = cursor_u64(&in);
        out->routed_by.number = cursor_u64(&in);
        out->ttl_ms = cursor_u64(&in);
        out->flags = cursor_u8(&in) & (MESSAGE_PERSISTENT | MESSAGE_DELAYED);
        if (cursor_u8(&in) == 0)
            original->flags &= (uint16_t)~CONTENT_HAS_HEADERS;
        if (cursor_left(&in) > 0)
            out->arrived_ms = cursor_u64(&in);
    }
    return !in.failed && out->kind >= MEMORY_CLAIM && out->kind <= MEMORY_VALUE;
}

bool memory_record_read(const struct message *message, struct memory_record *out)
{
    struct content_props original;

    return read_header(message, out, &original);
}

struct message_key memory_value_key(struct str routing_key)
{
    return message_key_of(&(struct table_value){.tag = 'S', .bytes = routing_key}, STR(""));
}

/* The key stands where publishers put theirs, so every replica indexes it as any deduplicating queue would. */
struct message memory_record_new(struct shard *shard, struct pool *descriptors,
                                 const struct memory_record *record, const struct message_key *key)
{
    uint8_t header_bytes[HEADERS_MAX];
    uint8_t property_bytes[HEADERS_MAX];
    uint8_t key_bytes[sizeof key->word];
    struct writer headers = writer_of(header_bytes, sizeof header_bytes);
    struct writer properties = writer_of(property_bytes, sizeof property_bytes);
    struct writer words = writer_of(key_bytes, sizeof key_bytes);

    write_header(&headers, record, false);
    if (key) {
        writer_u64(&words, key->word[0]);
        writer_u64(&words, key->word[1]);
        table_put_longstr(&headers, STR("x-deduplication-header"), writer_text(&words));
    }
    content_props_write(&properties, &(struct content_props){.flags = CONTENT_HAS_HEADERS,
                                                             .headers = writer_text(&headers)});
    BUG_ON(headers.failed || properties.failed, "no room for a record of kind %u", record->kind);
    return image_new(shard, descriptors,
                     &(struct message_draft){.properties = writer_text(&properties)});
}

static void replace_properties(struct shard *shard, struct pool *descriptors,
                               struct message *message, struct str routing_key,
                               const struct content_props *props)
{
    uint32_t own_deaths = image_own_deaths(message);

    image_readdress(shard, descriptors, message, message_exchange(message), routing_key, props);
    if (own_deaths > 0)
        image_set_own_deaths(message, own_deaths);
}

void memory_record_wrap(struct shard *shard, struct pool *descriptors,
                        const struct memory_record *record, struct str routing_key,
                        struct message *message)
{
    struct content_props props;
    struct writer headers;

    BUG_ON(content_props_parse(message_properties(message), &props) != 0,
           "a message on its way has broken properties");
    headers =
        writer_of(mem_alloc(props.headers.len + HEADERS_MAX), props.headers.len + HEADERS_MAX);
    write_header(&headers, record, (props.flags & CONTENT_HAS_HEADERS) != 0);
    writer_str(&headers, props.headers);
    props.flags |= CONTENT_HAS_HEADERS;
    props.headers = writer_text(&headers);
    replace_properties(shard, descriptors, message, routing_key, &props);
    mem_free(headers.start);
    message->flags &= (uint8_t)~MESSAGE_DELAYED;
    message->expires_ms = 0;
}

void memory_record_unwrap(struct shard *shard, struct pool *descriptors, struct message *message)
{
    struct content_props original;
    struct memory_record record;

    BUG_ON(!read_header(message, &record, &original), "a message to unwrap is no record");
    replace_properties(shard, descriptors, message, message_routing_key(message), &original);
    message->state = MESSAGE_READY;
    message->flags &= (uint8_t) ~(MESSAGE_PERSISTENT | MESSAGE_REDELIVERED);
    message->flags |= record.flags;
    message->expires_ms = record.ttl_ms != 0 ? shard->now_ms + record.ttl_ms : 0;
}
