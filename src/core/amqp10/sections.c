/* SPDX-License-Identifier: Apache-2.0 */
/* Finding the sections of a message. */
#include "core/amqp10/sections.h"

#include "base/err.h"

/* In the order of their codes, from AMQP10_HEADER on. */
static const struct {
    struct str name;
    enum amqp10_type type;
} kinds[] = {
    {STR("amqp:header:list"), AMQP10_LIST},
    {STR("amqp:delivery-annotations:map"), AMQP10_MAP},
    {STR("amqp:message-annotations:map"), AMQP10_MAP},
    {STR("amqp:properties:list"), AMQP10_LIST},
    {STR("amqp:application-properties:map"), AMQP10_MAP},
    {STR("amqp:data:binary"), AMQP10_BINARY},
    {STR("amqp:amqp-sequence:list"), AMQP10_LIST},
    {STR("amqp:amqp-value:*"), AMQP10_NULL},
    {STR("amqp:footer:map"), AMQP10_MAP},
};

/* 0: it is no section. */
static unsigned section_of(const struct amqp10_value *value)
{
    struct amqp10_value descriptor = amqp10_decode(value->descriptor);

    if (descriptor.type == AMQP10_ULONG && descriptor.number - AMQP10_HEADER < ARRAY_LEN(kinds))
        return (unsigned)descriptor.number;
    for (unsigned i = 0; i < ARRAY_LEN(kinds); i++)
        if (str_equals(amqp10_text(&descriptor), kinds[i].name))
            return AMQP10_HEADER + i;
    return 0;
}

static bool is_body(unsigned section)
{
    return section >= AMQP10_DATA && section <= AMQP10_VALUE;
}

static bool may_follow(unsigned last, unsigned section)
{
    if (is_body(last) && is_body(section))
        return section == last && section != AMQP10_VALUE;
    return section > last;
}

/* Some clients send null for a section that is empty. */
static bool has_valid_content(unsigned section, const struct amqp10_value *value)
{
    if (section == AMQP10_VALUE || value->type == AMQP10_NULL)
        return true;
    return value->type == kinds[section - AMQP10_HEADER].type &&
           (is_body(section) || amqp10_is_valid(value));
}

static void note(struct amqp10_sections *out, unsigned section, struct str encoded)
{
    if (section == AMQP10_HEADER)
        out->header = encoded;
    else if (section == AMQP10_MESSAGE_ANNOTATIONS)
        out->annotations = encoded;
    else if (section == AMQP10_PROPERTIES)
        out->properties = encoded;
    else if (section == AMQP10_APPLICATION_PROPERTIES)
        out->application_properties = encoded;
    else if (section == AMQP10_FOOTER)
        out->footer = encoded;
}

/* `bare`: the bare message so far, which ends with the body section `value`. */
static void note_body(struct amqp10_sections *out, struct str bare, unsigned section,
                      const struct amqp10_value *value)
{
    size_t all_len = bare.len - out->properties.len - out->application_properties.len;
    size_t len;

    out->is_body_encoded = section != AMQP10_DATA || all_len != value->encoded.len;
    len = out->is_body_encoded ? all_len : value->bytes.len;
    out->before_body = str_of(bare.data, bare.len - len);
    out->body = str_of(bare.data + bare.len - len, len);
}

static bool find_sections(struct str encoded, struct amqp10_sections *out)
{
    struct cursor in = cursor_of_str(encoded);
    const uint8_t *bare = in.pos;
    struct amqp10_value value;
    unsigned last = 0;

    *out = (struct amqp10_sections){0};
    while (cursor_left(&in) > 0) {
        unsigned section = amqp10_read(&in, &value) ? section_of(&value) : 0;
        if (!may_follow(last, section) || !has_valid_content(section, &value))
            return false;
        if (section < AMQP10_PROPERTIES)
            bare = in.pos;
        if (is_body(section))
            note_body(out, str_of(bare, (size_t)(in.pos - bare)), section, &value);
        else
            note(out, section, value.encoded);
        last = section;
    }
    return out->body.data != NULL;
}

int amqp10_sections_parse(struct str encoded, struct amqp10_sections *out)
{
    return find_sections(encoded, out) ? 0 : ERR_CORRUPT;
}

void amqp10_sections_parse_head(struct str head, struct amqp10_sections *out)
{
    find_sections(head, out);
}

enum amqp10_property amqp10_property_named(struct str name)
{
    static const struct str names[] = {
        STR("message-id message_id"),
        STR("user-id user_id"),
        STR("to"),
        STR("subject"),
        STR("reply-to reply_to"),
        STR("correlation-id correlation_id"),
        STR("content-type content_type"),
        STR("content-encoding content_encoding"),
        STR("absolute-expiry-time absolute_expiry_time"),
        STR("creation-time creation_time"),
        STR("group-id group_id"),
        STR("group-sequence group_sequence"),
        STR("reply-to-group-id reply_to_group_id"),
    };
    enum amqp10_property field = 0;

    while (field < AMQP10_PROPERTY_FIELDS && !str_has_word(names[field], name))
        field++;
    return field;
}

struct amqp10_value amqp10_property(const struct amqp10_sections *sections,
                                    enum amqp10_property field)
{
    struct amqp10_value value = amqp10_decode(sections->properties);
    struct amqp10_items items = amqp10_items_of(&value);

    for (unsigned i = 0; i <= field; i++)
        amqp10_next(&items, &value);
    return value;
}
