/* SPDX-License-Identifier: Apache-2.0 */
/* The sections of an AMQP 1.0 message (part 3.2 of the standard), found and checked in place. */
#ifndef TOKKI_SRC_CORE_AMQP10_SECTIONS_H
#define TOKKI_SRC_CORE_AMQP10_SECTIONS_H

#include "core/amqp10/types.h"

enum amqp10_section {
    AMQP10_HEADER = 0x70,
    AMQP10_DELIVERY_ANNOTATIONS,
    AMQP10_MESSAGE_ANNOTATIONS,
    AMQP10_PROPERTIES,
    AMQP10_APPLICATION_PROPERTIES,
    AMQP10_DATA,
    AMQP10_SEQUENCE,
    AMQP10_VALUE,
    AMQP10_FOOTER,
};

enum amqp10_header_field {
    AMQP10_DURABLE,
    AMQP10_PRIORITY,
    AMQP10_TTL,
    AMQP10_FIRST_ACQUIRER,
    AMQP10_DELIVERY_COUNT,
    AMQP10_HEADER_FIELDS,
};

enum amqp10_property {
    AMQP10_MESSAGE_ID,
    AMQP10_USER_ID,
    AMQP10_TO,
    AMQP10_SUBJECT,
    AMQP10_REPLY_TO,
    AMQP10_CORRELATION_ID,
    AMQP10_CONTENT_TYPE,
    AMQP10_CONTENT_ENCODING,
    AMQP10_ABSOLUTE_EXPIRY_TIME,
    AMQP10_CREATION_TIME,
    AMQP10_GROUP_ID,
    AMQP10_GROUP_SEQUENCE,
    AMQP10_REPLY_TO_GROUP_ID,
    AMQP10_PROPERTY_FIELDS,
};

/* Owner: the caller, on its stack. All is borrowed. A missing section is empty; amqp10_decode
 * gives the list or map of one that is there.
 *
 *     header | delivery annotations | annotations | properties | application properties | body | footer
 *                                                 '---------------- the bare message ----------'  */
struct amqp10_sections {
    struct str header;
    struct str annotations;
    struct str properties;
    struct str application_properties;
    struct str before_body; /* the bare message up to `body` */
    struct str body;        /* the content of the only data section, else all body sections */
    struct str footer;
    bool is_body_encoded; /* `body` is sections */
    bool is_joined;       /* by amqp10_join_data */
};

/* ERR_CORRUPT: bad values, unknown sections, a wrong order, or no body. The items of a body are
 * not looked at. */
MUST_CHECK int amqp10_sections_parse(struct str encoded, struct amqp10_sections *out);
/* Only the sections before the body, of which `head` may lack all or a part. */
void amqp10_sections_parse_head(struct str head, struct amqp10_sections *out);

/* By "message-id" or "message_id". AMQP10_PROPERTY_FIELDS: there is none. */
enum amqp10_property amqp10_property_named(struct str name);
/* One field of the properties; null when it is not set. */
struct amqp10_value amqp10_property(const struct amqp10_sections *sections,
                                    enum amqp10_property field);

#endif
