/* SPDX-License-Identifier: Apache-2.0 */
/* From the 0-9-1 form to sections. */
#include "core/amqp10/convert_internal.h"

#include "base/bug.h"
#include "base/percent.h"
#include "base/text.h"
#include "core/amqp10/annotate.h"
#include "core/amqp10/data_sections.h"
#include "core/amqp10/plugin_headers.h"

/* Descriptors, sizes, null fields and the keys of the broker's annotations. */
#define HEAD_FIXED_MAX 256U
/* Three times for a percent-encoded name or the times of a death, once more each for an annotation,
 * for a publisher's x-death and for ANNOTATION_EXACT. */
#define HEAD_GROWTH 6U

/* A list that ends with its last field that is set. */
struct field_list {
    struct writer *w;
    size_t mark;
    uint32_t count;
};

static struct field_list list_begin(struct writer *w, enum amqp10_section section)
{
    amqp10_put_descriptor(w, (uint8_t)section);
    return (struct field_list){w, amqp10_begin(w, AMQP10_LIST), 0};
}

/* The caller writes the value of `field` next. */
static struct writer *at_field(struct field_list *list, unsigned field)
{
    while (list->count++ < field)
        amqp10_put_null(list->w);
    return list->w;
}

/* What the headers say about a message. One walk finds all of it. */
struct header_facts {
    bool has_delivery_count;
    bool has_reply_topic;
    bool has_plugin_sections;
    struct str correlation_id; /* header_becomes_property */
};

static void read_facts(const struct content_props *props, struct header_facts *out)
{
    struct table_value field;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, props->headers);
    while (table_next(&iter, &name, &field)) {
        if (!str_starts_with(name, STR("x-")))
            continue;
        out->has_delivery_count |= str_equals(name, STR("x-delivery-count"));
        out->has_reply_topic |= str_equals(name, HEADER_REPLY_TOPIC);
        out->has_plugin_sections |= str_starts_with(name, PLUGIN_HEADER_PREFIX);
        if (str_equals(name, HEADER_CORRELATION_ID) && header_becomes_property(props, name, &field))
            out->correlation_id = field.bytes;
    }
}

static void write_header(struct writer *w, const struct amqp10_outgoing *outgoing,
                         const struct content_props *props, const struct header_facts *facts)
{
    struct field_list list = list_begin(w, AMQP10_HEADER);
    uint64_t ttl_ms;

    if (props->flags & CONTENT_HAS_DELIVERY_MODE)
        amqp10_put_boolean(at_field(&list, AMQP10_DURABLE), content_is_persistent(props));
    if (props->flags & CONTENT_HAS_PRIORITY)
        amqp10_put_number(at_field(&list, AMQP10_PRIORITY), AMQP10_UBYTE, props->priority);
    if (text_to_number(props->expiration, UINT32_MAX, &ttl_ms))
        amqp10_put_number(at_field(&list, AMQP10_TTL), AMQP10_UINT, ttl_ms);
    if (outgoing->purpose != AMQP10_TO_STORE) {
        uint32_t count = facts->has_delivery_count
                             ? (uint32_t)table_number(props->headers, STR("x-delivery-count"))
                             : 0;
        bool was_acquired = outgoing->is_dead_letter && outgoing->purpose == AMQP10_TO_DELIVER;
        int64_t failures;
        amqp10_put_boolean(at_field(&list, AMQP10_FIRST_ACQUIRER),
                           !outgoing->is_redelivered && !was_acquired);
        if (props->hidden.len > 0 &&
            table_find_integer(props->hidden, STR(AMQP10_FAILURES_HEADER), &failures))
            count = (uint32_t)failures;
        else if (count > 0)
            count -= (uint32_t)MIN(table_number(props->headers, STR(AMQP10_RELEASES_HEADER)),
                                   (uint64_t)count);
        if (count > 0)
            amqp10_put_number(at_field(&list, AMQP10_DELIVERY_COUNT), AMQP10_UINT, count);
    }
    amqp10_end(w, list.mark, list.count);
}

static void put_id(struct writer *w, struct str id, enum amqp10_purpose purpose, bool is_binary)
{
    uint8_t uuid[AMQP10_UUID_BYTES];

    if (!is_for_address_v1(purpose) && amqp10_uuid_from_urn(id, uuid))
        amqp10_put_uuid(w, uuid);
    else if (!is_for_address_v1(purpose) && is_binary)
        amqp10_put_binary(w, id);
    else
        amqp10_put_text(w, id);
}

/* A sender to /queue/Q declares Q if it is missing, which is refused for the names of the broker, such as direct reply-to. */
static bool has_address_v1(struct str queue)
{
    return !str_starts_with(queue, STR("amq.")) && !str_starts_with(queue, STR("/")) &&
           str_is_utf8(queue) && !memchr(queue.data, '%', queue.len);
}

static void put_queue_address(struct writer *w, struct str queue, enum amqp10_purpose purpose)
{
    if (is_for_address_v1(purpose) && has_address_v1(queue)) {
        amqp10_put_length(w, AMQP10_STRING, QUEUE_ADDRESS_V1.len + queue.len);
        writer_str(w, QUEUE_ADDRESS_V1);
        writer_str(w, queue);
        return;
    }
    amqp10_put_length(w, AMQP10_STRING, QUEUE_ADDRESS.len + percent_encoded_len(queue));
    writer_str(w, QUEUE_ADDRESS);
    percent_encode(w, queue);
}

/* MQTT's response topic is a key of the exchange that the request was published to. */
static void put_reply_topic(struct field_list *list, struct str exchange, struct str headers)
{
    const struct str prefix = STR("/exchanges/");
    struct str key;

    if (!table_find_longstr(headers, HEADER_REPLY_TOPIC, &key))
        return;
    table_find_longstr(headers, STR("x-first-death-exchange"), &exchange);
    if (exchange.len == 0)
        return;
    amqp10_put_length(at_field(list, AMQP10_REPLY_TO), AMQP10_STRING,
                      prefix.len + percent_encoded_len(exchange) + 1 + percent_encoded_len(key));
    writer_str(list->w, prefix);
    percent_encode(list->w, exchange);
    writer_u8(list->w, '/');
    percent_encode(list->w, key);
}

static bool takes_key_as_subject(const struct amqp10_outgoing *outgoing)
{
    if (outgoing->purpose == AMQP10_TO_DELIVER_LIKE_PLUGIN ||
        outgoing->purpose == AMQP10_TO_DELIVER_V1)
        return outgoing->draft.exchange.len > 0;
    return outgoing->purpose == AMQP10_TO_DELIVER_V1_ENTRY;
}

static void write_properties(struct writer *w, const struct amqp10_outgoing *outgoing,
                             const struct content_props *props, const struct header_facts *facts)
{
    enum amqp10_purpose purpose = outgoing->purpose;
    struct str exchange = outgoing->draft.exchange;
    uint8_t *start = w->pos;
    struct field_list list = list_begin(w, AMQP10_PROPERTIES);

    if (props->flags & CONTENT_HAS_MESSAGE_ID)
        put_id(at_field(&list, AMQP10_MESSAGE_ID), props->message_id, purpose, false);
    if (props->flags & CONTENT_HAS_USER_ID)
        amqp10_put_binary(at_field(&list, AMQP10_USER_ID), props->user_id);
    if (takes_key_as_subject(outgoing) && str_is_utf8(outgoing->draft.routing_key))
        amqp10_put_string(at_field(&list, AMQP10_SUBJECT), outgoing->draft.routing_key);
    if (props->flags & CONTENT_HAS_REPLY_TO)
        put_queue_address(at_field(&list, AMQP10_REPLY_TO), props->reply_to, purpose);
    else if (facts->has_reply_topic)
        put_reply_topic(&list, exchange, props->headers);
    if (props->flags & CONTENT_HAS_CORRELATION_ID)
        put_id(at_field(&list, AMQP10_CORRELATION_ID), props->correlation_id, purpose,
               is_mqtt_request(props));
    else if (facts->correlation_id.len > 0)
        amqp10_put_binary(at_field(&list, AMQP10_CORRELATION_ID), facts->correlation_id);
    if ((props->flags & CONTENT_HAS_CONTENT_TYPE) && str_is_utf8(props->content_type))
        amqp10_put_symbol(at_field(&list, AMQP10_CONTENT_TYPE), props->content_type);
    if ((props->flags & CONTENT_HAS_CONTENT_ENCODING) && str_is_utf8(props->content_encoding))
        amqp10_put_symbol(at_field(&list, AMQP10_CONTENT_ENCODING), props->content_encoding);
    if (props->flags & CONTENT_HAS_TIMESTAMP)
        amqp10_put_number(at_field(&list, AMQP10_CREATION_TIME), AMQP10_TIMESTAMP,
                          props->timestamp * 1000);
    if ((props->flags & CONTENT_HAS_APP_ID) && str_is_utf8(props->app_id))
        amqp10_put_string(at_field(&list, AMQP10_GROUP_ID), props->app_id);
    if (list.count > 0)
        amqp10_end(w, list.mark, list.count);
    else
        w->pos = start;
}

/* Their values must be simple (AMQP 1.0, 3.2.5). An empty table becomes an empty section. */
static void write_application_properties(struct writer *w, struct str headers)
{
    uint8_t *start = w->pos;
    struct table_value field;
    struct unique_headers iter;
    struct str name;
    uint32_t count = 0;
    size_t mark;

    amqp10_put_descriptor(w, AMQP10_APPLICATION_PROPERTIES);
    mark = amqp10_begin(w, AMQP10_MAP);
    unique_headers_init(&iter, headers);
    while (unique_headers_next(&iter, &name, &field)) {
        if (is_annotation_header(name) || field.tag == 'A' || field.tag == 'F' ||
            !str_is_utf8(name))
            continue;
        amqp10_put_string(w, name);
        amqp10_put_field(w, &field);
        count += 2;
    }
    if (count > 0 || headers.len == 0)
        amqp10_end(w, mark, count);
    else
        w->pos = start;
}

/* A 0-9-1 client may pass on a body of sections that it got, to which RabbitMQ 4 appends the footer. Nothing else may hide in there. */
static bool is_body_encoded(const struct amqp10_outgoing *outgoing,
                            const struct content_props *props, bool may_have_footer)
{
    struct amqp10_sections sections;

    return str_equals(props->type, AMQP10_TYPE_ENCODED) &&
           amqp10_sections_parse(outgoing->draft.body, &sections) == 0 &&
           sections.body.len + (may_have_footer ? sections.footer.len : 0) == outgoing->body_bytes;
}

/* Returns the footer. */
static struct str write_converted(struct writer *w, const struct amqp10_outgoing *outgoing,
                                  const struct content_props *props,
                                  const struct header_facts *facts)
{
    bool is_data = !is_body_encoded(outgoing, props, !facts->has_plugin_sections);
    bool has_type = props->flags & CONTENT_HAS_TYPE;
    struct plugin_sections kept = {0};

    if (UNLIKELY(facts->has_plugin_sections))
        kept = plugin_sections_find(props);
    amqp10_write_annotations(w, outgoing, props, has_type && kept.annotations.len == 0,
                             kept.annotations);
    if (kept.properties.len > 0)
        writer_str(w, kept.properties);
    else
        write_properties(w, outgoing, props, facts);
    if (kept.application_properties.len > 0)
        writer_str(w, kept.application_properties);
    else if (props->flags & CONTENT_HAS_HEADERS)
        write_application_properties(w, props->headers);
    if (is_data) {
        amqp10_put_descriptor(w, AMQP10_DATA);
        amqp10_put_length(w, AMQP10_BINARY, outgoing->body_bytes);
    }
    return kept.footer.len > 0 ? kept.footer : STR("");
}

/* Writes the start of a bare message. It gets this subject unless it has one. */
static void write_with_subject(struct writer *w, struct str before_body, struct str subject)
{
    struct amqp10_value fields[AMQP10_PROPERTY_FIELDS];
    struct amqp10_sections sections;
    struct amqp10_value properties;
    struct field_list list;

    amqp10_sections_parse_head(before_body, &sections);
    properties = amqp10_decode(sections.properties);
    amqp10_fields(&properties, fields, ARRAY_LEN(fields));
    if (fields[AMQP10_SUBJECT].type != AMQP10_NULL || !str_is_utf8(subject)) {
        writer_str(w, before_body);
        return;
    }
    list = list_begin(w, AMQP10_PROPERTIES);
    for (unsigned i = 0; i < ARRAY_LEN(fields); i++) {
        if (i == AMQP10_SUBJECT)
            amqp10_put_string(at_field(&list, i), subject);
        else if (fields[i].type != AMQP10_NULL)
            writer_str(at_field(&list, i), fields[i].encoded);
    }
    amqp10_end(w, list.mark, list.count);
    writer_bytes(w, before_body.data + sections.properties.len,
                 before_body.len - sections.properties.len);
}

/* Returns the message's origin. For a converted message only the footer may be set. */
static struct origin write_head(struct writer *w, const struct amqp10_outgoing *outgoing)
{
    const unsigned in_header =
        CONTENT_HAS_DELIVERY_MODE | CONTENT_HAS_PRIORITY | CONTENT_HAS_EXPIRATION;
    struct content_props props;
    struct header_facts facts = {0};
    struct origin origin;

    BUG_ON(content_props_parse(outgoing->draft.properties, &props) != 0,
           "a queued message has broken properties");
    if (props.headers.len > 0)
        read_facts(&props, &facts);
    if (outgoing->purpose != AMQP10_TO_STORE || (props.flags & in_header))
        write_header(w, outgoing, &props, &facts);
    if (props.origin.len == 0)
        return (struct origin){.footer = write_converted(w, outgoing, &props, &facts)};
    origin = origin_read(props.origin);
    amqp10_write_annotations(w, outgoing, &props, false, origin.annotations);
    if (UNLIKELY(outgoing->purpose == AMQP10_TO_DELIVER_V1_ENTRY))
        write_with_subject(w, origin.before_body, outgoing->draft.routing_key);
    else
        writer_str(w, origin.before_body);
    return origin;
}

struct str amqp10_write_head(struct writer *w, const struct amqp10_outgoing *outgoing)
{
    return write_head(w, outgoing).footer;
}

size_t amqp10_head_max(const struct message_draft *draft)
{
    return HEAD_FIXED_MAX +
           HEAD_GROWTH * (draft->exchange.len + draft->routing_key.len + draft->properties.len);
}

struct amqp10_outgoing amqp10_outgoing_of(const struct message *message,
                                          enum amqp10_purpose purpose)
{
    struct amqp10_outgoing outgoing = {
        .draft.exchange = message_exchange(message),
        .draft.routing_key = message_routing_key(message),
        .draft.properties = message_properties(message),
        .body_bytes = message->body_bytes,
        .purpose = purpose,
        .is_redelivered = message->flags & MESSAGE_REDELIVERED,
        .is_dead_letter = image_own_deaths(message) > 0,
    };

    body_next(&(struct body_reader){.message = message}, &outgoing.draft.body);
    return outgoing;
}

size_t amqp10_sections_max(const struct message *message)
{
    return HEAD_FIXED_MAX + HEAD_GROWTH * (message->names_len + message_properties(message).len) +
           message->body_bytes;
}

void amqp10_write_sections(struct writer *w, const struct message *message,
                           enum amqp10_purpose purpose)
{
    struct amqp10_outgoing outgoing = amqp10_outgoing_of(message, purpose);
    struct origin origin = write_head(w, &outgoing);
    struct body_reader reader = {.message = message};
    struct str part;

    while (body_next(&reader, &part))
        writer_str(w, part);
    if (origin.annotations.len > 0)
        amqp10_split_data(w, amqp10_layout_behind(origin.annotations), message->body_bytes);
    writer_str(w, origin.footer);
}
