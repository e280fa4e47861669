/* SPDX-License-Identifier: Apache-2.0 */
/* A queue whose first message does not need AMQP 1.0 goes to full speed at once. */
#include "links/run/protocol_choice.h"

#include "core/amqp10/convert.h"
#include "core/table.h"
#include "links/run/redelivery.h"

#define LONG_RUN 100U
/* The messages of a quorum queue are searched after so many crashes at most. */
#define SEARCHES_MAX 3U
/* A search returns a message once, and the probe that follows may need three more returns. */
#define SEARCH_RETURNS 4U

enum message_kind { KIND_PLAIN, KIND_AMQP10, KIND_UNKNOWN };

static bool can_sample_queue(const struct protocol_choice *choice)
{
    return choice->is_classic && !choice->is_source_local && choice->may_switch &&
           (choice->samples_backlog || choice->has_seen_amqp10);
}

static bool is_known_to_hide_amqp10(const struct protocol_choice *choice)
{
    return choice->hides_amqp10 && choice->has_seen_amqp10 && !choice->is_run_amqp10;
}

static bool needs_care(const struct protocol_choice *choice)
{
    if (!choice->may_switch || choice->conversion != CONVERSION_TRUSTED)
        return false;
    if (choice->is_stream) /* AMQP 0-9-1 then only waits for the next message. */
        return !choice->wants_amqp10 &&
               (choice->has_seen_amqp10 || (choice->may_probe && !choice->is_head_plain));
    if (can_sample_queue(choice) &&
        (choice->plain_ahead > 0 ||
         (!choice->has_seen_amqp10 && (choice->wants_amqp10 || !choice->may_probe))))
        return false;
    if (!choice->is_classic && (choice->checks_each || is_known_to_hide_amqp10(choice)))
        return true;
    return choice->has_seen_amqp10 ? choice->run_length < LONG_RUN
                                   : choice->run_length == 0 && !choice->is_head_plain;
}

bool protocol_choice_begin(struct protocol_choice *choice)
{
    if (choice->wants_amqp10)
        choice->plain_ahead = 0;
    choice->searched = 0;
    choice->is_careful = needs_care(choice);
    choice->is_sampling = choice->is_stream && choice->wants_amqp10 && !choice->has_seen_amqp10;
    return choice->is_careful;
}

void protocol_choice_end_turn(struct protocol_choice *choice)
{
    if (choice->is_stream || choice->is_sampling)
        choice->wants_amqp10 = false;
    choice->is_sampling = false;
    if (choice->conversion == CONVERSION_TRUSTED)
        return;
    choice->wants_amqp10 = choice->conversion == CONVERSION_BROKEN;
    if (!choice->wants_amqp10)
        choice->conversion = CONVERSION_TRUSTED;
}

void protocol_choice_note_crash(struct protocol_choice *choice)
{
    if (choice->is_source_local || !choice->can_use_amqp10 ||
        choice->conversion != CONVERSION_TRUSTED)
        return;
    choice->wants_amqp10 = true;
    choice->is_head_plain = choice->has_returned_head = false;
    choice->crashes++;
    if (!choice->is_stream) /* A stream is sampled in any case. */
        choice->conversion = CONVERSION_DOUBTED;
}

/* A proxy or a connection limit may keep AMQP 1.0 out, which must not stop a queue that may not need it. After
 * repeated crashes the shovel waits for AMQP 1.0, since further ones could drop messages. */
void protocol_choice_fail_turn(struct protocol_choice *choice)
{
    if (choice->conversion == CONVERSION_DOUBTED && choice->crashes == 1 && choice->may_switch)
        choice->conversion = CONVERSION_TRUSTED;
    choice->may_probe = choice->checks_each;
    choice->wants_amqp10 =
        choice->has_seen_amqp10 || choice->checks_each || choice->conversion != CONVERSION_TRUSTED;
}

void protocol_choice_set_length(struct protocol_choice *choice, uint64_t length)
{
    if (!choice->has_length)
        choice->backlog = length;
    choice->has_length = true;
    choice->length = length;
}

/* A message of a higher priority may overtake the sampled ones, and another consumer may take them. */
static enum message_kind kind_of(const struct protocol_choice *choice, const struct parcel *parcel)
{
    bool may_be_sampled = !choice->is_stream && parcel->is_redelivered;
    struct content_props props;

    if (choice->is_source_local || choice->wants_amqp10)
        return parcel->needs_amqp10 ? KIND_AMQP10 : KIND_PLAIN;
    if ((choice->is_head_plain && may_be_sampled) ||
        content_props_parse(parcel->message.properties, &props) != 0 ||
        table_find(props.headers, STR("x-amqp-1.0-properties"), &(struct table_value){0}))
        return KIND_PLAIN;
    if (str_equals(props.type, AMQP10_TYPE_ENCODED))
        return KIND_AMQP10;
    return choice->plain_ahead > 0 && may_be_sampled ? KIND_PLAIN : KIND_UNKNOWN;
}

static void note_kind(struct protocol_choice *choice, bool is_amqp10)
{
    if (choice->is_run_amqp10 != is_amqp10)
        choice->run_length = 0;
    choice->is_run_amqp10 = is_amqp10;
    choice->has_seen_amqp10 |= is_amqp10;
}

/* The queue drops a message that goes back too often. A probe needs two returns, and one is kept for a failure. */
static bool is_near_delivery_limit(const struct protocol_choice *choice,
                                   const struct parcel *parcel)
{
    uint64_t returns = choice->wants_amqp10 ? 2 : 3;

    if (choice->is_classic || !choice->is_careful)
        return false;
    return redelivery_count(parcel) + returns > choice->delivery_limit;
}

/* Is a message of unknown kind worth reading again over AMQP 1.0? */
static bool wants_to_know(const struct protocol_choice *choice)
{
    if (!choice->may_probe && !choice->has_seen_amqp10)
        return false;
    if (choice->is_careful || !can_sample_queue(choice))
        return choice->is_careful;
    return choice->has_seen_amqp10 || choice->checks_each || choice->backlog > 0;
}

static bool accepts_from_queue(struct protocol_choice *choice, const struct parcel *parcel,
                               enum message_kind kind)
{
    bool is_wrong;

    if (kind == KIND_UNKNOWN && !wants_to_know(choice))
        kind = KIND_PLAIN;
    is_wrong = (kind != KIND_PLAIN) != choice->wants_amqp10;
    if (kind != KIND_UNKNOWN)
        note_kind(choice, kind == KIND_AMQP10);
    if (is_near_delivery_limit(choice, parcel)) {
        choice->has_returned_head = choice->is_head_plain = false;
        return true;
    }
    choice->has_returned_head =
        is_wrong ? choice->may_switch && (choice->is_careful || choice->is_classic)
                 : choice->is_careful && !needs_care(choice);
    choice->is_head_plain = choice->has_returned_head && kind == KIND_PLAIN;
    if (choice->has_returned_head) {
        choice->wants_amqp10 = kind != KIND_PLAIN;
        return false;
    }
    choice->run_length++;
    choice->plain_ahead -= choice->plain_ahead > 0;
    choice->backlog -= choice->backlog > 0;
    choice->length -= choice->length > 0;
    return true;
}

static bool can_afford_search(const struct protocol_choice *choice, const struct parcel *head)
{
    return choice->is_classic ||
           (choice->may_switch && !choice->forbids_search && choice->crashes <= SEARCHES_MAX &&
            (uint64_t)head->failed_deliveries + SEARCH_RETURNS <= choice->delivery_limit);
}

/* A turn that has ignored a message must move none, because a later ack would cover the ignored one. */
static enum sample search_after_crash(struct protocol_choice *choice, const struct parcel *parcel)
{
    if (choice->searched == 0)
        choice->is_sampling = choice->conversion == CONVERSION_DOUBTED && !parcel->is_exotic &&
                              can_afford_search(choice, parcel);
    if (parcel->is_exotic)
        choice->conversion = CONVERSION_BROKEN;
    else if (!choice->is_sampling && choice->conversion == CONVERSION_DOUBTED)
        choice->conversion = CONVERSION_AVOIDED;
    if (!choice->is_sampling)
        return SAMPLE_NONE;
    choice->searched++;
    return parcel->is_exotic || choice->searched >= SAMPLES_MAX ? SAMPLE_LAST : SAMPLE_MORE;
}

enum sample protocol_choice_sample(struct protocol_choice *choice, const struct parcel *parcel)
{
    if (choice->conversion != CONVERSION_TRUSTED)
        return search_after_crash(choice, parcel);
    choice->is_sampling |= can_sample_queue(choice) && choice->wants_amqp10 &&
                           !choice->is_careful && !parcel->needs_amqp10;
    if (!choice->is_sampling)
        return SAMPLE_NONE;
    choice->has_seen_amqp10 |= parcel->needs_amqp10;
    choice->is_head_plain = choice->is_stream && !choice->has_seen_amqp10;
    if (parcel->needs_amqp10) {
        choice->backlog = MAX(choice->backlog, choice->plain_ahead + 1);
        return SAMPLE_LAST;
    }
    choice->plain_ahead++;
    return choice->plain_ahead == SAMPLES_MAX ||
                   (!choice->is_stream && choice->plain_ahead >= choice->length)
               ? SAMPLE_LAST
               : SAMPLE_MORE;
}

static bool accepts_from_stream(struct protocol_choice *choice, enum message_kind kind)
{
    if (choice->wants_amqp10 || !choice->may_switch)
        return true;
    choice->has_seen_amqp10 |= kind == KIND_AMQP10;
    choice->wants_amqp10 = needs_care(choice);
    return !choice->wants_amqp10;
}

/* A stream stores all messages as AMQP 1.0. A message that leaves this broker over AMQP 0-9-1 takes its
 * sections along in headers. */
static void count(struct protocol_choice *choice, enum message_kind kind)
{
    if (choice->wants_amqp10) {
        choice->converted += kind == KIND_PLAIN && !choice->is_stream;
    } else if (choice->hides_amqp10) {
        choice->converted += kind == KIND_AMQP10;
        choice->unchecked += kind == KIND_UNKNOWN;
    }
}

bool protocol_choice_accepts(struct protocol_choice *choice, const struct parcel *parcel)
{
    enum message_kind kind = kind_of(choice, parcel);

    if (choice->conversion == CONVERSION_TRUSTED &&
        !(choice->is_stream ? accepts_from_stream(choice, kind)
                            : accepts_from_queue(choice, parcel, kind)))
        return false;
    count(choice, kind);
    return true;
}
