/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ's streams refuse a consumer priority, even the default of 0. TokkiMQ's accept it, so they have another argument.
 * Over AMQP 1.0, RabbitMQ 4 does not check the priority, but only its streams check an offset. */
#include "links/run/stream_probe.h"

#include "core/stream/requests.h"
#include "core/table.h"

#define PRIORITY "x-priority"
/* RabbitMQ reads this as an age with an unknown unit. Without the digit, its session would crash. */
#define INVALID_OFFSET "0-tokkimq-stream-probe"
#define INTERNAL_ERROR "amqp:internal-error"
#define REFUSAL_OF(name) STR("PRECONDITION_FAILED - invalid arg '" name "'")

bool stream_probe_put(struct writer *arguments, const struct end *source, struct str given)
{
    struct str name = source->is_tokkimq ? STR(STREAM_PROBE) : STR(PRIORITY);

    if (source->ignores_queue_offsets) {
        table_put_longstr(arguments, STR("x-stream-offset"), STR(INVALID_OFFSET));
        return true;
    }
    if (source->is_amqp10 || !source->refuses_queue_offsets ||
        table_find(given, name, &(struct table_value){0}))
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

/* Long names cut off the end of the reason. */
bool stream_probe_has_ended_session(const char *reason)
{
    return strstr(reason, "invalid_max_age") ||
           str_starts_with(str_from_c(reason),
                           STR(INTERNAL_ERROR " - failed consuming from stream "));
}

bool stream_probe_may_have_crashed_session(const char *reason)
{
    return str_starts_with(str_from_c(reason), STR(INTERNAL_ERROR));
}
