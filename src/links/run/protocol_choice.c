/* SPDX-License-Identifier: Apache-2.0 */
/* A queue whose first message does not need AMQP 1.0 goes to full speed at once. */
#include "links/run/protocol_choice.h"

#include "core/amqp10/convert.h"
#include "core/table.h"

#define LONG_RUN 100U

enum message_kind { KIND_PLAIN, KIND_AMQP10, KIND_UNKNOWN };

static bool needs_care(const struct protocol_choice *choice)
{
    if (!choice->may_switch)
        return false;
    return choice->has_seen_amqp10 ? choice->run_length < LONG_RUN
                                   : choice->run_length == 0 && !choice->is_head_plain;
}

bool protocol_choice_begin(struct protocol_choice *choice)
{
    choice->is_careful = needs_care(choice);
    return choice->is_careful;
}

static enum message_kind kind_of(const struct protocol_choice *choice, const struct parcel *parcel)
{
    struct content_props props;

    if (choice->is_source_local || choice->wants_amqp10)
        return parcel->needs_amqp10 ? KIND_AMQP10 : KIND_PLAIN;
    if (choice->is_head_plain || content_props_parse(parcel->message.properties, &props) != 0 ||
        table_find(props.headers, STR("x-amqp-1.0-properties"), &(struct table_value){0}))
        return KIND_PLAIN;
    if (str_equals(props.type, AMQP10_TYPE_ENCODED))
        return KIND_AMQP10;
    return choice->is_careful && (choice->may_probe || choice->has_seen_amqp10) ? KIND_UNKNOWN
                                                                                : KIND_PLAIN;
}

static void note_kind(struct protocol_choice *choice, bool is_amqp10)
{
    if (choice->is_run_amqp10 != is_amqp10)
        choice->run_length = 0;
    choice->is_run_amqp10 = is_amqp10;
    choice->has_seen_amqp10 |= is_amqp10;
}

/* Other returned messages may wait behind this one, and RabbitMQ would put it behind them. */
static bool return_would_reorder(const struct protocol_choice *choice, const struct parcel *parcel)
{
    return !choice->is_classic && parcel->is_redelivered && !choice->has_returned_head &&
           !choice->has_seen_amqp10 && !choice->expects_amqp10;
}

bool protocol_choice_accepts(struct protocol_choice *choice, const struct parcel *parcel)
{
    enum message_kind kind = kind_of(choice, parcel);
    bool is_wrong = (kind != KIND_PLAIN) != choice->wants_amqp10;

    if (kind != KIND_UNKNOWN)
        note_kind(choice, kind == KIND_AMQP10);
    if (return_would_reorder(choice, parcel))
        return true;
    choice->has_returned_head =
        is_wrong ? choice->may_switch && (choice->is_careful || choice->is_classic)
                 : choice->is_careful && !needs_care(choice);
    choice->is_head_plain = choice->has_returned_head && kind == KIND_PLAIN;
    if (choice->has_returned_head) {
        choice->wants_amqp10 = kind != KIND_PLAIN;
        return false;
    }
    /* A message that leaves this broker over AMQP 0-9-1 takes its sections along in headers. */
    choice->converted += is_wrong && (choice->wants_amqp10 || !choice->is_source_local);
    choice->run_length++;
    return true;
}
