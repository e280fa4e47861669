/* SPDX-License-Identifier: Apache-2.0 */
/* Finds and checks the sections in the headers. */
#include "core/amqp10/plugin_headers.h"

#include "base/text.h"
#include "core/table.h"

static bool names_other_user(const struct amqp10_sections *found, struct str user)
{
    struct str named = amqp10_property(found, AMQP10_USER_ID).bytes;

    return named.len > 0 && !str_equals(named, user);
}

static void take(struct plugin_sections *out, struct str kind, struct str encoded, struct str user)
{
    struct amqp10_sections found;

    amqp10_sections_parse_head(encoded, &found);
    if (str_equals(kind, STR("message-annotations")))
        out->annotations = found.annotations;
    else if (str_equals(kind, STR("properties")) && !names_other_user(&found, user))
        out->properties = found.properties;
    else if (str_equals(kind, STR("app-properties")))
        out->application_properties = found.application_properties;
    else if (str_equals(kind, STR("footer")))
        out->footer = found.footer;
}

struct plugin_sections plugin_sections_find(const struct content_props *props)
{
    struct plugin_sections out = {0};
    struct table_value field;
    struct table_iter iter;
    struct str name;

    table_iter_init(&iter, props->headers);
    while (table_next(&iter, &name, &field))
        if (text_skip(&name, PLUGIN_HEADER_PREFIX) && (field.tag == 'S' || field.tag == 'x'))
            take(&out, name, field.bytes, props->user_id);
    return out;
}

static void put_section(struct writer *headers, struct str name, struct str section)
{
    if (section.len > 0 && !headers->failed &&
        !table_find(writer_text(headers), name, &(struct table_value){0}))
        table_put_longstr(headers, name, section);
}

void plugin_sections_write(struct writer *headers, const struct amqp10_sections *sections)
{
    put_section(headers, STR("x-amqp-1.0-message-annotations"), sections->annotations);
    put_section(headers, STR("x-amqp-1.0-properties"), sections->properties);
    put_section(headers, STR("x-amqp-1.0-app-properties"), sections->application_properties);
    put_section(headers, STR("x-amqp-1.0-footer"), sections->footer);
}
