/* SPDX-License-Identifier: Apache-2.0 */
/* The filters of a source that is a stream. */
#ifndef TOKKI_SRC_PROTO_AMQP10_FILTER_H
#define TOKKI_SRC_PROTO_AMQP10_FILTER_H

#include "core/refusal.h"
#include "core/amqp10/sql.h"

/* Those that look into each message. Owner: the link. Freed by: filter_fini. */
struct filter {
    struct str properties; /* these two: heap, encoded maps */
    struct str application_properties;
    struct sql_program *sql;
    struct str in_effect; /* heap: all known filters of the set, as an encoded map; or empty */
};

/* Read a valid filter set. What the stream does itself is appended to the consumer's `arguments`.
 * Unknown filters are passed over. ERR_REFUSED: a known one is wrong; `out` still needs filter_fini. */
MUST_CHECK int filter_read(const struct amqp10_value *set, bool permits_undescribed,
                           struct filter *out, struct writer *arguments, struct refusal *refusal);
bool filter_matches(const struct filter *filter, const struct amqp10_sections *message,
                    uint64_t now_ms);
void filter_fini(struct filter *filter);

static inline bool filter_is_set(const struct filter *filter)
{
    return filter->sql || filter->properties.data || filter->application_properties.data;
}

#endif
