/* SPDX-License-Identifier: Apache-2.0 */
/* A timestamp of AMQP 1.0 counts with its milliseconds, which its header lacks. */
#include "core/queue/index/header_key.h"

#include "core/amqp10/exact_time.h"
#include "core/content.h"

bool message_key_read(const struct message *message, struct message_key *out)
{
    const struct str name = STR("x-deduplication-header");
    struct content_props props;
    struct table_value value;

    *out = (struct message_key){{0, 0}, 0};
    if (content_props_parse(message_properties(message), &props) != 0 ||
        !table_find(props.headers, name, &value))
        return false;
    amqp10_restore_exact_time(props.origin, name, &value);
    *out = message_key_of(&value, STR(""));
    return true;
}
