/* SPDX-License-Identifier: Apache-2.0 */
/* Reports what will move, what will change on the way, and what stays behind. */
#include "tools/ctl/move/checks.h"

#include "links/run/component.h"
#include "tools/ctl/move/batches.h"
#include "tools/ctl/move/offsets.h"
#include "tools/ctl/move/shovels.h"
#include "tools/ctl/move/survey.h"

/* An estimate for the properties and the index entry of a stored message. */
#define MESSAGE_OVERHEAD_BYTES 200
/* Until they are compacted, the files of a message store can be twice as large as their messages. */
#define STORE_FACTOR 2

static void check_definitions(struct move *move)
{
    const char *kind;
    json_t *list;

    json_object_foreach(move->survey.definitions, kind, list)
    {
        if (json_array_size(list) > 0 && move->options.with_definitions)
            report_note(&move->report, PART_MOVES, NULL, "Definitions of %s: %zu", kind,
                        json_array_size(list));
    }
    if (move->options.vhost && move->options.with_definitions)
        report_note(&move->report, PART_STAYS, NULL,
                    "With -p, users, permissions and topic permissions do not move");
}

static void check_static_shovels(struct move *move)
{
    json_t *shovels = side_get(&move->source, "shovels", NULL, NULL);

    FOR_EACH_OBJECT (shovel, shovels)
        if (object_says(shovel, "type", "static"))
            report_warn(&move->report, PART_STAYS, shovel,
                        "Static shovels do not move. Move their part of advanced.config");
    if (!shovels && side_has_plugin(&move->source, "shovel"))
        report_note(&move->report, PART_UNSEEN, NULL,
                    "Static shovels are listed only with rabbitmq_shovel_management");
    json_decref(shovels);
}

static void check_exchange(struct move *move, const json_t *exchange)
{
    struct str type = json_text(json_object_get(exchange, "type"));

    if (str_equals(type, STR("x-delayed-message")))
        report_warn(&move->report, PART_STAYS, exchange,
                    "Messages inside a delayed exchange cannot be read. Keep --follow on until "
                    "they are due");
    else if (str_has_word(STR("x-recent-history x-message-deduplication x-lvc"), type))
        report_warn(&move->report, PART_STAYS, exchange,
                    "What an exchange of the type %s remembers does not move", type.data);
    else if (str_has_word(STR("x-consistent-hash x-modulus-hash"), type))
        report_warn(&move->report, PART_CHANGES, exchange,
                    "A hashing exchange may choose another queue for a key. Where order matters, "
                    "let its queues run empty before its publishers move");
}

/* These come from a listing, because the definitions no longer have an exchange whose type the target lacks. */
static void check_delayed_messages(struct move *move)
{
    json_t *exchanges = survey_delaying_exchanges(move);

    if (!exchanges)
        report_warn(&move->report, PART_UNSEEN, NULL,
                    "The messages in delayed exchanges of the old broker cannot be counted: %s",
                    move->source.error);
    FOR_EACH_OBJECT (exchange, exchanges)
        report_warn(&move->report, PART_STAYS, exchange,
                    "%lld messages wait in a delayed exchange, and can move only when they are due",
                    object_number(exchange, "messages_delayed"));
    json_decref(exchanges);
}

static void check_stream_entries(struct move *move, const json_t *stream)
{
    struct move_report *report = &move->report;

    report_note(report, PART_STAYS, stream,
                "The publishing ids of stream publishers are not copied");
    if (json_object_get(stream, STREAM_PORT_OBSTACLE))
        report_warn(
            report, PART_STAYS, stream,
            "Compressed sub-entry batches are not copied, because they need the stream port: %s",
            json_string_in(stream, STREAM_PORT_OBSTACLE));
    else
        report_note(report, PART_CHANGES, stream,
                    "Sub-entry batches are copied as single messages, without compression");
    if (shovels_filter_properties(move, stream)[0])
        report_note(report, PART_MOVES, stream,
                    "Filter values, from the properties of --filter-by");
    else
        report_warn(report, PART_CHANGES, stream,
                    "If stream publishers give filter values, name the property that has them with "
                    "--filter-by. Otherwise %s",
                    move->options.is_export ? "filtering consumers miss the copied messages"
                                            : "the copied messages match every filter");
}

static void check_stream(struct move *move, const json_t *stream)
{
    struct move_report *report = &move->report;
    const char *obstacle = offsets_obstacle(move);
    json_t *offsets;

    report_note(report, PART_CHANGES, stream,
                "Messages of streams get new offsets and timestamps. A consumer that keeps its "
                "offset outside the broker must be told where to begin");
    if (!json_object_get(stream, "message_bytes"))
        report_note(report, PART_UNSEEN, stream,
                    "The old broker does not tell the size of its streams. Add their files to the "
                    "disk that is needed");
    if (!side_speaks(&move->source, "stream"))
        return;
    offsets = offsets_read(move, stream);
    if (obstacle && (!offsets || json_object_size(offsets) > 0))
        report_warn(report, PART_STAYS, stream, "Stored offsets do not move, because %s", obstacle);
    else if (!offsets)
        report_warn(report, PART_UNSEEN, stream, "Stored offsets cannot be read: %s",
                    move->source.error);
    else if (json_object_size(offsets) > 0)
        report_note(report, PART_MOVES, stream, "The stored offsets of these streams");
    check_stream_entries(move, stream);
    json_decref(offsets);
}

static void check_changes(struct move *move, const json_t *queue)
{
    struct move_report *report = &move->report;
    const json_t *present = objects_find(move->survey.target_queues, queue, "name");
    const bool can_convert = !move->options.is_export && !object_says(queue, "type", "stream") &&
                             !object_says(present, "type", "stream");

    if (present && json_string_in(queue, "type")[0] &&
        !object_says(present, "type", json_string_in(queue, "type")))
        report_warn(report, PART_CHANGES, queue,
                    "These %s queues exist at the new broker with the type %s. Delete them there "
                    "to keep their type%s",
                    json_string_in(queue, "type"), json_string_in(present, "type"),
                    can_convert ? ", or use alter_queue --type" : "");
    if (json_array_size(json_object_get(queue, "former_arguments")) > 0)
        report_warn(report, PART_CHANGES, queue,
                    "The new broker refuses the arguments that these queues had before "
                    "alter_queue. Update their applications first");
    if (survey_queue_rule(queue, "message-ttl"))
        report_note(report, PART_CHANGES, queue, "The TTL of each message starts again");
    if (!side_is_tokkimq(&move->source) && object_number(queue, "messages") > 0 &&
        survey_queue_rule(queue, "message-ttl") && !object_argument(queue, "x-message-ttl"))
        MOVE_ANNOUNCE(
            move, PART_CHANGES, queue,
            "If these queues have messages from before their TTL policy, those do not expire at "
            "RabbitMQ, but will at the new broker");
    if (side_is_tokkimq(&move->source) && survey_queue_rule(queue, "deduplication-window"))
        report_warn(
            report, PART_STAYS, queue,
            "The ids of consumed messages do not move, so a repeated message is delivered again");
    if (!side_is_tokkimq(&move->source) && (survey_queue_rule(queue, "deduplication-window") ||
                                            survey_queue_rule(queue, "last-value-key")))
        report_warn(report, PART_CHANGES, queue,
                    "RabbitMQ ignores x-deduplication-window and x-last-value-key. TokkiMQ obeys "
                    "them, and drops messages");
    if (survey_queue_rule(queue, "expires"))
        report_note(report, PART_CHANGES, queue,
                    "These queues also expire at the new broker, with their messages, while no "
                    "client uses them");
    if (object_says(queue, "type", "quorum"))
        report_note(report, PART_CHANGES, queue, "The count for the delivery limit starts again");
    if (move->options.is_export && side_is_at_least(&move->target, 4, 0) &&
        survey_queue_rule(queue, "dead-letter-exchange"))
        report_warn(report, PART_CHANGES, queue,
                    "RabbitMQ 4 restarts the counts in x-death of the messages that move");
    if (str_has_word(STR("down crashed stopped minority"),
                     json_text(json_object_get(queue, "state"))))
        report_warn(
            report, PART_STAYS, queue,
            "These queues are not running at the old broker, so their messages cannot be read");
}

/* Says which messages of AMQP 1.0 the queue's shovel will convert (links/run/protocol_choice.h), or returns NULL. */
static const char *converted_messages(const struct move *move, const json_t *queue)
{
    const json_t *limit = survey_queue_rule(queue, "delivery-limit");
    const json_t *ttl = survey_queue_rule(queue, "message-ttl");
    bool is_stream = object_says(queue, "type", "stream");

    if (move->options.is_export)
        return "if they have over 16 KiB of properties";
    if (json_object_get(queue, STREAM_PORT))
        return NULL;
    if (!side_stores_amqp10(&move->source))
        return is_stream ? "in a stream of RabbitMQ 3 that is read without the stream port" : NULL;
    if (is_stream)
        return "in a stream whose first messages have none of them, if it is read without the "
               "stream port";
    if ((limit && (uint64_t)json_integer_value(limit) < MIGRATION_SWITCH_DELIVERY_LIMIT) ||
        (ttl && json_integer_value(ttl) == 0))
        return "in a queue with a low delivery limit or a TTL of 0";
    if (str_starts_with(json_text(json_object_get(queue, "name")), STR("mqtt-subscription-")))
        return "in the queue of an MQTT session";
    if (shovels_check_each_message(move, queue))
        return NULL;
    if (object_says(queue, "type", "classic") && move->survey.samples_backlogs &&
        !(limit && side_is_tokkimq(&move->source)))
        return "in a classic queue whose backlog has none of them, or if the nodes cannot connect "
               "over AMQP 1.0, unless --mixed names it";
    return "in a queue that also has messages without them, or if the nodes cannot connect over "
           "AMQP 1.0, unless --mixed names it";
}

bool move_needs_mixed(const struct move *move, const json_t *queue)
{
    const char *which = survey_why_it_stays(move, queue) ? NULL : converted_messages(move, queue);

    return which && strstr(which, "--mixed");
}

/* A dry run asks for attention only where clients are likely to use such fields. */
static void check_conversion(struct move *move, const json_t *queue)
{
    const char *which = converted_messages(move, queue);
    bool moves_now = move->options.with_messages && !move->options.is_dry_run;
    bool is_likely = move->survey.has_amqp10_client ||
                     (!move->options.is_export && object_says(queue, "type", "stream") &&
                      side_speaks(&move->source, "stream"));

    if (which)
        (is_likely || moves_now ? report_warn : report_note)(
            &move->report, PART_CHANGES, queue,
            "Messages may lose the fields that only AMQP 1.0 has, such as subject, %s", which);
    if (move->options.with_messages && object_says(queue, "type", "quorum") &&
        side_stores_amqp10(&move->source))
        MOVE_ANNOUNCE(move, PART_CHANGES, queue,
                      "Redelivered messages of a quorum queue may be reordered among themselves. "
                      "They may be converted between AMQP 1.0 and 0-9-1 if they are of both "
                      "protocols, or near their delivery limit");
}

static void check_queue(struct move *move, const json_t *queue, struct move_totals *totals)
{
    const char *why = survey_why_it_stays(move, queue);

    if (survey_would_repeat(move, queue))
        report_warn(&move->report, PART_STAYS, queue,
                    "A queue is left alone if %s. Delete it at the new broker to get a whole copy",
                    why);
    else if (objects_find(move->survey.deleted_queues, queue, "name"))
        report_warn(&move->report, PART_STAYS, queue,
                    "A queue is left alone if %s. Declare it there to get its messages", why);
    else if (why && object_number(queue, "messages") > 0 && object_number(queue, "consumers") == 0)
        report_warn(&move->report, PART_STAYS, queue,
                    "These queues have messages and no consumer, but each is left alone because %s",
                    why);
    else if (why)
        report_note(&move->report, PART_STAYS, queue, "A queue is left alone if %s", why);
    if (why)
        return;
    totals->queues++;
    totals->messages += object_number(queue, "messages");
    totals->bytes += object_number(queue, "message_bytes");
    report_note(&move->report, PART_MOVES, queue, "Queues of the type %s",
                json_string_in(queue, "type")[0] ? json_string_in(queue, "type") : "classic");
    if (!json_object_get(queue, "messages"))
        report_note(&move->report, PART_UNSEEN, queue,
                    "The old broker has no statistics of these queues, so the totals lack them");
    check_changes(move, queue);
    check_conversion(move, queue);
    if (object_says(queue, "type", "stream"))
        check_stream(move, queue);
}

static void check_retained(struct move *move)
{
    if (!side_speaks(&move->source, "mqtt"))
        return;
    if (move->options.follows || move->options.is_dry_run)
        MOVE_ANNOUNCE(
            move, PART_STAYS, NULL,
            "If a message of --retained is changed or cleared at the old broker, the new broker "
            "keeps the earlier one until the last step. Its subscribers then get the change again");
    if (move->options.retained_file || !move->options.with_definitions)
        report_note(
            &move->report, PART_STAYS, NULL,
            "Retained MQTT messages stay behind, except those of the topics that --retained names");
    else
        report_warn(
            &move->report, PART_STAYS, NULL,
            "Retained MQTT messages stay behind unless you name their topics with --retained FILE");
}

/* With --follow, messages go to the remote broker in both directions. */
static void check_publishing_there(struct move *move)
{
    enum report_part part = move->options.is_export ? PART_STAYS : PART_CHANGES;

    if (!move->options.is_export && !move->options.follows && !move->options.is_dry_run)
        return;
    MOVE_ANNOUNCE(
        move, part, NULL,
        "A queued message that goes to RabbitMQ keeps its routing key, but not the name of "
        "its exchange");
    if (!shovels_keep_user_id(move))
        MOVE_ANNOUNCE(move, part, NULL,
                      "A message that goes to RabbitMQ loses the user_id of another user, unless "
                      "'%s' has the tag impersonator there",
                      move->address.uri.user);
}

struct move_totals move_check_messages(struct move *move)
{
    struct move_totals totals = {0};

    check_definitions(move);
    check_static_shovels(move);
    FOR_EACH_OBJECT (node, move->source.nodes)
        if (json_is_false(json_object_get(node, "running")))
            report_warn(&move->report, PART_STAYS, NULL,
                        "Start node '%s' first. Its queues cannot move, and may not be listed",
                        json_string_in(node, "name"));
    FOR_EACH_OBJECT (exchange, move_defined(move, "exchanges"))
        check_exchange(move, exchange);
    check_delayed_messages(move);
    FOR_EACH_OBJECT (queue, move->survey.queues)
        check_queue(move, queue, &totals);
    check_retained(move);
    check_publishing_there(move);
    totals.disk_bytes = STORE_FACTOR * (totals.bytes + totals.messages * MESSAGE_OVERHEAD_BYTES);
    report_note(&move->report, PART_MOVES, NULL,
                "In all, %lld queues with %lld messages of %lld bytes. They need about %lld MiB of "
                "disk on a node that has them all",
                totals.queues, totals.messages, totals.bytes, (totals.disk_bytes >> 20) + 1);
    return totals;
}
