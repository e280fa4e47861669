/* SPDX-License-Identifier: Apache-2.0 */
/* From sections to the 0-9-1 form. */
#include "core/amqp10/convert_internal.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/percent.h"
#include "base/text.h"
#include "core/amqp10/data_sections.h"
#include "core/amqp10/original.h"
#include "core/amqp10/plugin_headers.h"
#include "core/amqp10/private.h"
#include "core/mqtt_names.h"

#include <inttypes.h>
#include <stdio.h>

/* Flags, lengths, numbers as text, the names of headers for long ids. */
#define PROPERTIES_FIXED_MAX 256U
#define ON_STACK_BYTES 8192U

/* Owner: the stack of one conversion. `props` borrows from the sections and from the texts here. */
struct conversion {
    const struct amqp10_sections *sections;
    struct amqp10_incoming incoming;
    bool is_stored;
    bool has_annotations; /* others than the broker's, or the layout of data sections */
    struct str exact;     /* ANNOTATION_EXACT */
    struct content_props props;
    struct writer headers;
    bool has_received_time; /* from an annotation; a property of the same name is left out */
    bool has_deaths;        /* the header x-death is written */
    bool has_stored_key;
    char expiration[AMQP10_URN_BYTES];
    char message_id[AMQP10_URN_BYTES];
    char correlation_id[AMQP10_URN_BYTES];
    char reply_to[UINT8_MAX];
};

/* ---- headers ---- */

static bool is_replaced(const struct conversion *c, struct str name)
{
    struct table_value ignored;

    return table_find(c->incoming.more_headers, name, &ignored);
}

static bool has_header(const struct conversion *c, struct str name)
{
    struct table_value ignored;

    return !c->headers.failed && table_find(writer_text(&c->headers), name, &ignored);
}

static void add_header(struct conversion *c, struct str name, const struct amqp10_value *value)
{
    if (is_replaced(c, name))
        return;
    writer_shortstr(&c->headers, name);
    amqp10_to_field(&c->headers, value);
}

/* Returns `flag` if it was set, like the functions below. */
static unsigned set_text(struct str *property, const struct amqp10_value *value, unsigned flag)
{
    if (!amqp10_is_short_text(value))
        return 0;
    *property = value->bytes;
    return flag;
}

static bool is_written_by_broker(const struct conversion *c)
{
    return c->is_stored && !c->incoming.is_of_batch &&
           amqp10_annotations_are_ours(c->sections->annotations);
}

/* A binary becomes a long string, as in RabbitMQ. In an entry that the broker has written it may have been a byte array. */
static void convert_binary(const struct conversion *c, struct amqp10_value *value)
{
    if (value->type == AMQP10_BINARY && !is_written_by_broker(c))
        value->type = AMQP10_STRING;
}

static void read_stored_annotation(struct conversion *c, struct str name, struct str bytes)
{
    if (str_equals(name, ANNOTATION_EXACT))
        c->exact = is_written_by_broker(c) ? bytes : STR("");
    else if (bytes.len <= UINT8_MAX && str_equals(name, ANNOTATION_EXCHANGE))
        c->incoming.exchange = bytes;
    else if (bytes.len <= UINT8_MAX)
        c->incoming.routing_key = bytes;
    c->has_stored_key |= str_equals(name, ANNOTATION_ROUTING_KEY);
}

/* As in RabbitMQ, an entry without a routing key takes the first of its further keys. */
static void read_further_keys(struct conversion *c, const struct amqp10_value *keys)
{
    struct amqp10_value first;

    add_header(c, STR("CC"), keys);
    amqp10_fields(keys, &first, 1);
    if (c->is_stored && !c->has_stored_key && keys->type == AMQP10_LIST)
        (void)set_text(&c->incoming.routing_key, &first, 0);
}

/* Both x-opt-deaths and x-death become the header x-death. The former counts, because the broker updates it. */
static void read_deaths(struct conversion *c, const struct amqp10_value *first_found)
{
    struct amqp10_value annotations = amqp10_decode(c->sections->annotations);
    struct amqp10_value deaths;

    if (c->has_deaths)
        return;
    c->has_deaths = true;
    deaths = amqp10_find(&annotations, ANNOTATION_DEATHS);
    if (deaths.type >= AMQP10_LIST)
        amqp10_deaths_to_header(&c->headers, &deaths);
    else
        add_header(c, STR("x-death"), first_found);
}

static void read_annotation(struct conversion *c, struct str name, struct amqp10_value *value)
{
    if (amqp10_is_private_annotation(name, amqp10_is_text(value)))
        return;
    convert_binary(c, value);
    /* Queues want it in ms, and a timestamp in a table has seconds. */
    if (value->type == AMQP10_TIMESTAMP && str_equals(name, STR("x-opt-delivery-time")))
        value->type = AMQP10_LONG;
    if (value->type == AMQP10_TIMESTAMP && str_equals(name, ANNOTATION_RECEIVED_TIME)) {
        value->type = AMQP10_LONG;
        add_header(c, HEADER_RECEIVED_TIME, value);
        c->has_received_time = true;
        return;
    }
    if (str_equals(name, ANNOTATION_TYPE))
        c->props.flags |= (uint16_t)set_text(&c->props.type, value, CONTENT_HAS_TYPE);
    else if (value->type >= AMQP10_LIST && str_has_word(STR("x-death x-opt-deaths"), name))
        read_deaths(c, value);
    else if (str_equals(name, STR("x-cc")))
        read_further_keys(c, value);
    else if (str_starts_with(name, STR("x-")))
        add_header(c, name, value);
}

static void read_annotations(struct conversion *c)
{
    struct amqp10_value value = amqp10_decode(c->sections->annotations);
    struct amqp10_items items = amqp10_items_of(&value);
    struct amqp10_value key;

    while (amqp10_next_pair(&items, &key, &value)) {
        if (!is_broker_annotation(amqp10_text(&key))) {
            c->has_annotations = true;
            if (amqp10_is_short_text(&key))
                read_annotation(c, key.bytes, &value);
        } else if (c->is_stored) {
            read_stored_annotation(c, key.bytes, value.bytes);
        }
    }
}

/* As headers, CC and BCC would be taken for routing keys. */
static void read_application_properties(struct conversion *c)
{
    struct amqp10_value value = amqp10_decode(c->sections->application_properties);
    struct amqp10_items items = amqp10_items_of(&value);
    struct amqp10_value key;

    c->props.flags |= CONTENT_HAS_HEADERS;
    while (amqp10_next_pair(&items, &key, &value)) {
        if (c->has_received_time && str_equals(amqp10_text(&key), HEADER_RECEIVED_TIME))
            continue;
        convert_binary(c, &value);
        if (amqp10_is_short_text(&key) && (c->is_stored || !str_has_word(STR("CC BCC"), key.bytes)))
            add_header(c, key.bytes, &value);
    }
}

/* ---- properties ---- */

static struct str number_text(uint64_t number, char text[AMQP10_URN_BYTES])
{
    return str_of(text, (size_t)snprintf(text, AMQP10_URN_BYTES, "%" PRIu64, number));
}

static void read_header(struct conversion *c)
{
    struct amqp10_value list = amqp10_decode(c->sections->header);
    struct amqp10_value fields[AMQP10_TTL + 1];

    amqp10_fields(&list, fields, ARRAY_LEN(fields));
    if (fields[AMQP10_DURABLE].type == AMQP10_BOOLEAN || !c->is_stored) {
        c->props.flags |= CONTENT_HAS_DELIVERY_MODE;
        c->props.delivery_mode =
            fields[AMQP10_DURABLE].number ? CONTENT_PERSISTENT : CONTENT_TRANSIENT;
    }
    if (fields[AMQP10_PRIORITY].type == AMQP10_UBYTE) {
        c->props.flags |= CONTENT_HAS_PRIORITY;
        c->props.priority = (uint8_t)fields[AMQP10_PRIORITY].number;
    }
    if (fields[AMQP10_TTL].type == AMQP10_UINT) {
        c->props.flags |= CONTENT_HAS_EXPIRATION;
        c->props.expiration = number_text(fields[AMQP10_TTL].number, c->expiration);
    }
}

/* An id that is no short text goes into `header`, and the result has no data. */
static struct str read_id(struct conversion *c, const struct amqp10_value *id, struct str header,
                          char text[AMQP10_URN_BYTES])
{
    if (id->type == AMQP10_UUID)
        return amqp10_uuid_to_urn(id->bytes, text);
    if (amqp10_is_unsigned(id))
        return number_text(id->number, text);
    if (amqp10_is_short_text(id))
        return id->bytes;
    if (id->type != AMQP10_NULL && !has_header(c, header))
        add_header(c, header, id);
    return (struct str){0};
}

static unsigned set_reply_to(struct conversion *c, const struct amqp10_value *address)
{
    struct writer w = writer_of(c->reply_to, sizeof c->reply_to);
    struct str queue = amqp10_text(address);

    if (text_skip(&queue, QUEUE_ADDRESS)) {
        c->props.reply_to = percent_decode(&w, queue);
        if (!w.failed)
            return CONTENT_HAS_REPLY_TO;
    }
    if (c->incoming.has_v1_reply_to && amqp10_is_short_text(address) &&
        text_skip(&queue, QUEUE_ADDRESS_V1)) {
        c->props.reply_to = queue;
        return CONTENT_HAS_REPLY_TO;
    }
    return set_text(&c->props.reply_to, address, CONTENT_HAS_REPLY_TO);
}

struct amqp10_value amqp10_original_property(struct str origin, enum amqp10_property field)
{
    struct amqp10_sections sections;

    amqp10_sections_parse_head(origin_read(origin).before_body, &sections);
    return amqp10_property(&sections, field);
}

struct amqp10_value amqp10_original_annotation(struct str origin, struct str name)
{
    struct amqp10_value annotations = amqp10_decode(origin_read(origin).annotations);

    return amqp10_find(&annotations, name);
}

/* Whatever a consumer could read as a user-id must become one, so that it is checked. */
static unsigned set_user(struct conversion *c, const struct amqp10_value *user)
{
    c->props.user_id = str_of(user->bytes.data, MIN(user->bytes.len, (size_t)UINT8_MAX));
    return user->bytes.len > 0 || (c->is_stored && user->type == AMQP10_BINARY)
               ? CONTENT_HAS_USER_ID
               : 0;
}

static void read_properties(struct conversion *c)
{
    struct amqp10_value list = amqp10_decode(c->sections->properties);
    struct amqp10_value fields[AMQP10_GROUP_ID + 1];
    const struct amqp10_value *created = &fields[AMQP10_CREATION_TIME];
    struct content_props *props = &c->props;
    unsigned flags = props->flags;

    amqp10_fields(&list, fields, ARRAY_LEN(fields));
    props->message_id = read_id(c, &fields[AMQP10_MESSAGE_ID], STR("x-message-id"), c->message_id);
    props->correlation_id =
        read_id(c, &fields[AMQP10_CORRELATION_ID], HEADER_CORRELATION_ID, c->correlation_id);
    props->timestamp = created->number / 1000;
    flags |= props->message_id.data ? CONTENT_HAS_MESSAGE_ID : 0;
    flags |= props->correlation_id.data ? CONTENT_HAS_CORRELATION_ID : 0;
    flags |= created->type == AMQP10_TIMESTAMP && created->integer >= 0 ? CONTENT_HAS_TIMESTAMP : 0;
    flags |= set_user(c, &fields[AMQP10_USER_ID]);
    flags |= set_reply_to(c, &fields[AMQP10_REPLY_TO]);
    flags |= set_text(&props->content_type, &fields[AMQP10_CONTENT_TYPE], CONTENT_HAS_CONTENT_TYPE);
    flags |= set_text(&props->content_encoding, &fields[AMQP10_CONTENT_ENCODING],
                      CONTENT_HAS_CONTENT_ENCODING);
    flags |= set_text(&props->app_id, &fields[AMQP10_GROUP_ID], CONTENT_HAS_APP_ID);
    props->flags = (uint16_t)flags;
}

/* A response topic of MQTT is stored as an address, without an annotation. As in RabbitMQ, readers get that address. */
static void add_response_address(struct conversion *c)
{
    struct amqp10_value address;
    struct str key;

    if ((c->props.flags & CONTENT_HAS_REPLY_TO) || has_header(c, HEADER_REPLY_TOPIC) ||
        !table_find_longstr(c->props.headers, HEADER_REPLY_TOPIC, &key))
        return;
    address = amqp10_property(c->sections, AMQP10_REPLY_TO);
    c->props.flags |= (uint16_t)set_reply_to(c, &address);
}

/* Take the properties of ANNOTATION_EXACT in place of the annotations that were read so far. What RabbitMQ would make
 * of the sections is added: a type, a reply address, and a header for a binary correlation id. */
static bool read_exact(struct conversion *c)
{
    struct amqp10_value id = amqp10_property(c->sections, AMQP10_CORRELATION_ID);
    bool adds_id = id.type == AMQP10_BINARY && !has_header(c, HEADER_CORRELATION_ID);
    struct content_props props;
    struct table_value field;
    struct table_iter iter;
    struct str name;

    if (content_props_parse(c->exact, &props) != 0 || content_has_private_parts(&props))
        return false;
    if (!(props.flags & CONTENT_HAS_TYPE)) {
        props.flags |= c->props.flags & CONTENT_HAS_TYPE;
        props.type = c->props.type;
    }
    c->props = props;
    add_response_address(c);
    c->headers.pos = c->headers.start;
    adds_id &= str_is_utf8(props.correlation_id); /* Other bytes have come over AMQP 0-9-1. */
    if (adds_id)
        add_header(c, HEADER_CORRELATION_ID, &id);
    table_iter_init(&iter, props.headers);
    while (table_next(&iter, &name, &field))
        if (!is_replaced(c, name) && (field.tag == 'S' || !mqtt_names_private_header(name)) &&
            !(adds_id && str_equals(name, HEADER_CORRELATION_ID)))
            table_put(&c->headers, name, &field);
    return true;
}

static COLD void pack_sections(struct conversion *c)
{
    plugin_sections_write(&c->headers, c->sections);
    if (!(c->props.flags & CONTENT_HAS_TYPE))
        c->props.type = STR("binary");
    c->props.flags |= CONTENT_HAS_TYPE;
}

static void read_sections(struct conversion *c)
{
    if (c->sections->annotations.len > 0)
        read_annotations(c);
    if (c->exact.len > 0 && read_exact(c))
        return;
    read_header(c);
    if (c->sections->properties.len > 0)
        read_properties(c);
    if (UNLIKELY(c->incoming.packs_sections))
        pack_sections(c);
    else if (c->sections->application_properties.len > 0)
        read_application_properties(c);
    if (c->sections->is_body_encoded) {
        c->props.flags |= CONTENT_HAS_TYPE;
        c->props.type = AMQP10_TYPE_ENCODED;
    }
}

/* ---- the message ---- */

/* Nothing but a data section, encoded as we would do it, can be made again from the body. */
static bool needs_origin(const struct conversion *c)
{
    uint8_t bytes[8];
    struct writer w = writer_of(bytes, sizeof bytes);

    amqp10_put_descriptor(&w, AMQP10_DATA);
    amqp10_put_length(&w, AMQP10_BINARY, c->sections->body.len);
    return c->has_annotations || c->sections->footer.len > 0 ||
           !str_equals(c->sections->before_body, writer_text(&w));
}

/* The second half of the room in `w` holds the headers until they are written. */
static void convert(struct writer *w, struct conversion *c)
{
    const struct amqp10_sections *sections = c->sections;
    size_t half = MIN((size_t)(w->end - w->pos) / 2, (size_t)AMQP10_PROPERTIES_MAX);
    struct writer out = writer_of(w->pos, half);

    c->headers = writer_of(out.end, half);
    read_sections(c);
    if (UNLIKELY(sections->is_joined) && str_equals(c->props.type, AMQP10_TYPE_ENCODED))
        c->props.flags &= (uint16_t)~CONTENT_HAS_TYPE;
    writer_str(&c->headers, c->incoming.more_headers);
    c->props.headers = writer_text(&c->headers);
    if (c->props.headers.len > 0)
        c->props.flags |= CONTENT_HAS_HEADERS;
    content_props_write(&out, &c->props);
    if (needs_origin(c) && !out.failed) {
        store_u16(out.start, c->props.flags | CONTENT_HAS_ORIGIN);
        origin_write(&out, &(struct origin){c->has_annotations ? sections->annotations : STR(""),
                                            sections->before_body, sections->footer});
    }
    w->pos = out.pos;
    w->failed |= out.failed || c->headers.failed;
}

/* The texts are not cleared: that would cost more than converting a small message. */
static void conversion_init(struct conversion *c, const struct amqp10_sections *sections,
                            const struct amqp10_incoming *incoming, bool is_stored)
{
    c->sections = sections;
    c->incoming = *incoming;
    c->is_stored = is_stored;
    c->has_annotations = sections->is_joined;
    c->has_received_time = false;
    c->has_deaths = false;
    c->has_stored_key = false;
    c->exact = (struct str){0};
    c->props = (struct content_props){0};
}

size_t amqp10_properties_max(const struct amqp10_sections *sections, struct str more_headers)
{
    size_t converted = sections->annotations.len + sections->before_body.len;
    size_t most = PROPERTIES_FIXED_MAX + (AMQP10_TO_FIELD_GROWTH + 1) * converted +
                  sections->footer.len + more_headers.len;

    return 2 * MIN(most, (size_t)AMQP10_PROPERTIES_MAX);
}

void amqp10_write_properties(struct writer *w, const struct amqp10_sections *sections,
                             struct str more_headers)
{
    struct conversion c;

    conversion_init(&c, sections, &(struct amqp10_incoming){.more_headers = more_headers}, false);
    convert(w, &c);
}

static int make_message(struct shard *shard, struct pool *descriptors, struct conversion *c,
                        struct message *out)
{
    uint8_t on_stack[ON_STACK_BYTES];
    size_t room = amqp10_properties_max(c->sections, c->incoming.more_headers) *
                  (c->incoming.packs_sections ? 2 : 1);
    uint8_t *on_heap = room > sizeof on_stack ? mem_alloc(room) : NULL;
    struct writer w = writer_of(on_heap ? on_heap : on_stack, room);

    convert(&w, c);
    if (!w.failed) {
        struct message_draft draft = {c->incoming.exchange, c->incoming.routing_key,
                                      writer_text(&w), c->sections->body};
        if (!c->incoming.block || !image_around(c->incoming.block, &draft, out))
            *out = image_new(shard, descriptors, &draft);
    }
    mem_free(on_heap);
    return w.failed ? ERR_TOO_BIG : 0;
}

/* The body is not one data section, but it may be several. Any other body includes the footer, as in RabbitMQ 4. */
static int make_of_encoded(struct shard *shard, struct pool *descriptors,
                           const struct conversion *given, struct message *out)
{
    struct amqp10_sections sections = *given->sections;
    void *joined = amqp10_join_data(&sections);
    struct conversion c;
    int rc;

    if (!joined) {
        sections.body.len += sections.footer.len;
        sections.footer.len = 0;
    }
    conversion_init(&c, &sections, &given->incoming, given->is_stored);
    if (joined)
        c.incoming.block = NULL;
    rc = make_message(shard, descriptors, &c, out);
    mem_free(joined);
    return rc;
}

int amqp10_message_new(struct shard *shard, struct pool *descriptors,
                       const struct amqp10_sections *sections,
                       const struct amqp10_incoming *incoming, struct message *out)
{
    struct conversion c;

    conversion_init(&c, sections, incoming, false);
    return sections->is_body_encoded && incoming->joins_data
               ? make_of_encoded(shard, descriptors, &c, out)
               : make_message(shard, descriptors, &c, out);
}

int amqp10_message_from_stored(struct shard *shard, struct pool *descriptors, struct str encoded,
                               const struct amqp10_incoming *incoming, struct message *out)
{
    struct amqp10_sections sections;
    struct conversion c;

    if (amqp10_sections_parse(encoded, &sections) != 0)
        return ERR_CORRUPT;
    conversion_init(&c, &sections, incoming, true);
    return sections.is_body_encoded && incoming->joins_data
               ? make_of_encoded(shard, descriptors, &c, out)
               : make_message(shard, descriptors, &c, out);
}
