/* SPDX-License-Identifier: Apache-2.0 */
/* The origin of a message still has the application property or annotation that a header was made of. */
#include "core/amqp10/exact_time.h"

#include "core/amqp10/convert_internal.h"

static struct amqp10_value find_in(struct str section, struct str name)
{
    struct amqp10_value map = amqp10_decode(section);

    return amqp10_find(&map, name);
}

void amqp10_restore_exact_time(struct str origin_bytes, struct str name, struct table_value *value)
{
    struct amqp10_sections sections;
    struct amqp10_value exact;
    struct origin origin;

    if (value->tag != 'T' || origin_bytes.len == 0)
        return;
    origin = origin_read(origin_bytes);
    amqp10_sections_parse_head(origin.before_body, &sections);
    exact = find_in(sections.application_properties, name);
    if (exact.type != AMQP10_TIMESTAMP)
        exact = find_in(origin.annotations, name);
    if (exact.type == AMQP10_TIMESTAMP && exact.integer % 1000 != 0)
        *value = (struct table_value){.tag = 'l', .integer = exact.integer};
}
