/* SPDX-License-Identifier: Apache-2.0 */
/* What both directions of the conversion share. */
#ifndef TOKKI_SRC_CORE_AMQP10_CONVERT_INTERNAL_H
#define TOKKI_SRC_CORE_AMQP10_CONVERT_INTERNAL_H

#include "core/amqp10/convert.h"
#include "core/amqp10/fields.h"

/* Annotations that say what is no header. */
#define ANNOTATION_EXCHANGE STR("x-exchange")
#define ANNOTATION_ROUTING_KEY STR("x-routing-key")
#define ANNOTATION_RECEIVED_TIME STR("x-opt-rabbitmq-received-time")
#define ANNOTATION_DEATHS STR("x-opt-deaths")
/* Only in streams: the 0-9-1 properties as a binary, when the sections cannot say all of them. */
#define ANNOTATION_EXACT STR("x-opt-basic-properties")

#define QUEUE_ADDRESS STR("/queues/")
#define QUEUE_ADDRESS_V1 STR("/queue/")

/* Only the broker writes these; a publisher's are dropped. */
static inline bool is_broker_annotation(struct str name)
{
    return str_equals(name, ANNOTATION_EXCHANGE) || str_equals(name, ANNOTATION_ROUTING_KEY) ||
           str_equals(name, ANNOTATION_EXACT);
}

/* content_props.origin. It is part of the formats of the log and of links between nodes:
 *
 *     annotations longstr | before_body longstr | footer
 *
 * The layout of several data sections is at the end of the annotations (data_sections.h). */
struct origin {
    struct str annotations;
    struct str before_body;
    struct str footer;
};

static inline struct origin origin_read(struct str bytes)
{
    struct cursor in = cursor_of_str(bytes);
    struct origin origin;

    origin.annotations = cursor_longstr(&in);
    origin.before_body = cursor_longstr(&in);
    origin.footer = cursor_str(&in, cursor_left(&in));
    return origin;
}

static inline void origin_write(struct writer *w, const struct origin *origin)
{
    writer_longstr(w, origin->annotations);
    writer_longstr(w, origin->before_body);
    writer_str(w, origin->footer);
}

static inline bool is_annotation_header(struct str name)
{
    return str_starts_with(name, STR("x-")) || str_equals(name, STR("CC"));
}

/* Does this header hold what MQTT's correlation data or response topic says? Then it becomes a property.
 * A short text in x-correlation-id is an application's own header. */
static inline bool header_becomes_property(const struct content_props *props, struct str name,
                                           const struct table_value *field)
{
    if (field->tag != 'S')
        return false;
    if (str_equals(name, HEADER_REPLY_TOPIC))
        return !(props->flags & CONTENT_HAS_REPLY_TO);
    return str_equals(name, HEADER_CORRELATION_ID) &&
           !(props->flags & CONTENT_HAS_CORRELATION_ID) &&
           (field->bytes.len > UINT8_MAX || !str_is_utf8(field->bytes) ||
            memchr(field->bytes.data, 0, field->bytes.len));
}

static inline bool is_mqtt_request(const struct content_props *props)
{
    struct table_value ignored;

    return props->hidden.len > 0 && table_find(props->hidden, HIDDEN_MQTT_REQUEST, &ignored);
}

static inline bool is_for_address_v1(enum amqp10_purpose purpose)
{
    return purpose == AMQP10_TO_DELIVER_V1 || purpose == AMQP10_TO_DELIVER_V1_ENTRY;
}

/* Walks headers, and skips those whose name came before: MQTT may repeat a user property, but a map
 * has each key once. Only the first names are remembered, so that the work stays linear. */
struct unique_headers {
    struct table_iter iter;
    bool has_skipped;
    uint32_t count;
    struct str seen[64];
};

void unique_headers_init(struct unique_headers *headers, struct str table);
bool unique_headers_next(struct unique_headers *headers, struct str *name,
                         struct table_value *field);

/* The section of message annotations. `has_type`: with x-basic-type. `original`: the section that the publisher sent. */
void amqp10_write_annotations(struct writer *w, const struct amqp10_outgoing *outgoing,
                              const struct content_props *props, bool has_type,
                              struct str original);
/* Writes the table entry x-death for a valid list or array of maps. */
void amqp10_deaths_to_header(struct writer *w, const struct amqp10_value *deaths);

#endif
