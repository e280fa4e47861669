/* SPDX-License-Identifier: Apache-2.0 */
/* The annotation x-opt-deaths of a publisher, or of an entry from another broker's stream, becomes the header x-death. */
#include "core/amqp10/convert_internal.h"

#include <inttypes.h>
#include <stdio.h>

static void put_death_field(struct writer *w, struct str name, const struct amqp10_value *value)
{
    char text[24];

    if (str_equals(name, STR("last-time")))
        return;
    if (str_equals(name, STR("ttl")) && amqp10_is_unsigned(value)) {
        (void)snprintf(text, sizeof text, "%" PRIu64, value->number);
        table_put_longstr(w, STR("original-expiration"), str_from_c(text));
        return;
    }
    writer_shortstr(w, str_equals(name, STR("first-time")) ? STR("time") : name);
    amqp10_to_field(w, value);
}

void amqp10_deaths_to_header(struct writer *w, const struct amqp10_value *deaths)
{
    size_t mark = table_begin_nested(w, STR("x-death"), 'A');
    struct amqp10_items all = amqp10_items_of(deaths);
    struct amqp10_value death;

    while (amqp10_next(&all, &death) && death.type == AMQP10_MAP) {
        size_t entry_mark = array_begin_nested(w, 'F');
        struct amqp10_items fields = amqp10_items_of(&death);
        struct amqp10_value key;
        struct amqp10_value value;

        while (amqp10_next_pair(&fields, &key, &value))
            if (amqp10_is_short_text(&key))
                put_death_field(w, key.bytes, &value);
        table_end(w, entry_mark);
    }
    table_end(w, mark);
}
