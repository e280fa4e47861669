/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ's streams refuse a consumer priority, even the default of 0. TokkiMQ's accept it, so they have another argument. */
#include "links/run/stream_probe.h"

#include "core/stream/requests.h"
#include "core/table.h"

#define PRIORITY "x-priority"
#define REFUSAL_OF(name) STR("PRECONDITION_FAILED - invalid arg '" name "'")

bool stream_probe_put(struct writer *arguments, const struct end *source, struct str given)
{
    struct str name = source->is_tokkimq ? STR(STREAM_PROBE) : STR(PRIORITY);

    if (!source->refuses_queue_offsets || table_find(given, name, &(struct table_value){0}))
        return false;
    if (source->is_tokkimq)
        table_put_bool(arguments, name, true);
    else
        table_put_i32(arguments, name, 0);
    return true;
}

bool stream_probe_is_refused(const struct end *source, const struct end_reply *reply)
{
    return str_starts_with(reply->text,
                           source->is_tokkimq ? REFUSAL_OF(STREAM_PROBE) : REFUSAL_OF(PRIORITY));
}
