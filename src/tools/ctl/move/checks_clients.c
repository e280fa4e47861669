/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the clients of the source, and those that forwarding cannot serve while they are on different brokers. */
#include "tools/ctl/move/checks.h"

#include "tools/ctl/move/shovels.h"
#include "tools/ctl/move/survey.h"

/* The first row whose text is part of a connection's protocol counts. */
static const struct {
    const char *protocol;
    const char *listener;
    const char *plugin;
} protocols[] = {
    {"Web MQTT", "web-mqtt", "rabbitmq_web_mqtt"},
    {"Web STOMP", "web-stomp", "rabbitmq_web_stomp"},
    {"MQTT", "mqtt", "rabbitmq_mqtt"},
    {"STOMP", "stomp", "rabbitmq_stomp"},
    {"stream", "stream", "rabbitmq_stream"},
};

static void check_listener(struct move *move, const json_t *connection)
{
    const struct side *target = &move->target;

    if (object_flag(connection, "ssl") && !side_speaks(target, "/ssl") &&
        !side_speaks(target, "https/"))
        report_warn(&move->report, PART_LACKING, NULL,
                    "Clients use TLS, but the new broker has no listener for it");
    if (survey_is_amqp10(connection) && !side_stores_amqp10(target))
        report_warn(&move->report, PART_LACKING, connection,
                    "RabbitMQ 3 serves AMQP 1.0 only with rabbitmq_amqp1_0, and lacks addresses "
                    "such as /queues/NAME");
    for (size_t i = 0; i < ARRAY_LEN(protocols); i++) {
        if (!strstr(json_string_in(connection, "protocol"), protocols[i].protocol))
            continue;
        if (!side_speaks(target, protocols[i].listener))
            report_warn(&move->report, PART_LACKING, NULL,
                        "Clients use %s, so enable %s at the new broker", protocols[i].protocol,
                        protocols[i].plugin);
        return;
    }
}

static void check_unconvertible_properties(struct move *move, const json_t *connection)
{
    const struct side *remote = move_remote_side(move);
    bool reads_there =
        !move->options.is_export || move->options.follows || move->options.is_dry_run;

    if (reads_there && survey_is_amqp10(connection) && !side_is_tokkimq(remote) &&
        side_stores_amqp10(remote))
        report_warn(&move->report, PART_CHANGES, connection,
                    "If these clients send a property of the type UUID or char, RabbitMQ crashes "
                    "the move's AMQP 0-9-1 connection once. The messages in flight, also of other "
                    "queues, then come twice, which counts for their delivery limit");
}

static void check_connection(struct move *move, const json_t *connection)
{
    const json_t *properties = json_object_get(connection, "client_properties");
    const char *protocol = json_string_in(connection, "protocol");
    const char *product = json_string_in(properties, "product");
    const char *version = json_string_in(properties, "version");
    const char *platform = json_string_in(properties, "platform");
    const char *user = json_string_in(connection, "user");

    report_note(&move->report, PART_CLIENTS, connection, "%s, %s%s%s%s%s",
                protocol[0] ? protocol : "An unknown protocol",
                product[0] ? product : "a library without a name", version[0] ? " " : "", version,
                platform[0] ? " on " : "", platform);
    if (move->target.nodes)
        check_listener(move, connection);
    check_unconvertible_properties(move, connection);
    if (strstr(protocol, "MQTT 5") && (move->options.follows || move->options.is_dry_run))
        MOVE_ANNOUNCE(move, PART_CHANGES, connection,
                      "A message of MQTT 5 reaches the subscribers of the other broker without its "
                      "payload format indicator");
    if ((move->options.follows || move->options.is_dry_run) && !shovels_keep_user_id(move) &&
        user[0] && strcmp(user, move->address.uri.user) != 0)
        MOVE_ANNOUNCE(move, PART_CHANGES, connection,
                      "If these clients of user '%s' set a user_id at TokkiMQ, RabbitMQ's clients "
                      "will not see it",
                      user);
    if (survey_is_amqp10(connection))
        report_warn(&move->report, PART_CLIENTS, connection,
                    "A client of AMQP 1.0 cannot send to a temporary queue of the other broker, so "
                    "move a caller together with its server.");
    if (survey_is_amqp10(connection) && side_stores_amqp10(move_remote_side(move)))
        report_warn(&move->report, PART_CHANGES, connection,
                    "A message that is published at RabbitMQ reaches a temporary queue of TokkiMQ "
                    "without the fields that only AMQP 1.0 has");
}

static bool is_temporary(const json_t *queue)
{
    return object_flag(queue, "exclusive") || object_flag(queue, "auto_delete");
}

static bool is_forwarded(const json_t *binding, const json_t *exchange)
{
    if (exchange)
        return str_has_word(STR("direct fanout topic headers"),
                            json_text(json_object_get(exchange, "type")));
    return str_has_word(STR("amq.direct amq.fanout amq.topic amq.headers amq.match"),
                        json_text(json_object_get(binding, "source")));
}

/* Names the queues that are likely to get a nacked message again. */
static void check_queues_beside_subscribers(struct move *move, const json_t *queues,
                                            const json_t *subscribed_exchanges)
{
    json_t *seen = json_object();

    FOR_EACH_OBJECT (binding, move->survey.bindings) {
        json_t *queue = objects_find(queues, binding, "destination");
        if (!object_says(binding, "destination_type", "queue") || !queue ||
            objects_find(seen, queue, "name") ||
            !objects_find(subscribed_exchanges, binding, "source"))
            continue;
        objects_put(seen, queue);
        report_warn(
            &move->report, PART_CLIENTS, queue,
            "When a subscriber leaves RabbitMQ, these queues may get the messages twice that are "
            "forwarded at that moment. To avoid that, move the subscribers %s the publishers",
            move->options.is_export ? "after" : "before");
    }
    json_decref(seen);
}

static void note_source(json_t *exchanges, const json_t *binding)
{
    json_t *exchange = json_pack("{s:s, s:s}", "vhost", json_string_in(binding, "vhost"), "name",
                                 json_string_in(binding, "source"));

    objects_put(exchanges, exchange);
    json_decref(exchange);
}

/* Any exchange may get a subscriber during the move. links/run/forwarding_retries.c has the rules. */
static void announce_forwarding(struct move *move, const json_t *exchange)
{
    const struct side *remote = move_remote_side(move);

    MOVE_ANNOUNCE(move, PART_CLIENTS, exchange,
                  "If both brokers have a queue or an MQTT session, unbinding or unsubscribing "
                  "counts at one broker only. The other goes on sending to it, and the binding may "
                  "return. Unbind at both, or at neither. Change policies at both too");
    MOVE_ANNOUNCE(move, PART_CLIENTS, exchange,
                  "If %s nacks a forwarded message because a queue is full, fails or is being "
                  "deleted, its other queues may get it twice. %sThis concerns exchanges with "
                  "bindings, including those that are declared later",
                  side_is_tokkimq(remote) ? "the other TokkiMQ" : "RabbitMQ",
                  side_stores_amqp10(remote) ? "What is published there reaches subscribers here "
                                               "without the fields that only AMQP 1.0 has. "
                                             : "");
    MOVE_ANNOUNCE(
        move, PART_CLIENTS, exchange,
        "A new binding gets the other broker's messages only when it has reached that broker: "
        "within a second, or when the brokers are connected again. Only requests with a reply "
        "address or a correlation id wait for it, so move other callers together with their "
        "servers");
    MOVE_ANNOUNCE(
        move, PART_CLIENTS, exchange,
        "After forwarding has stood still for 4 s, the messages that waited may come twice, "
        "or without their exchange's name");
    MOVE_ANNOUNCE(move, PART_CLIENTS, exchange,
                  "The keys in a BCC header that is published at RabbitMQ do not reach the "
                  "subscribers of TokkiMQ. In the other direction, the message loses its "
                  "exchange's name and its CC header, may be overtaken, and does not pass the "
                  "default exchange. Move such subscribers together with their publishers");
}

static void check_forwarded_exchanges(struct move *move, const json_t *exchanges)
{
    json_t *seen = json_object();

    announce_forwarding(move, NULL);
    FOR_EACH_OBJECT (binding, move->survey.bindings) {
        const json_t *exchange = objects_find(exchanges, binding, "source");
        if (!is_forwarded(binding, exchange) &&
            object_says(binding, "destination_type", "exchange"))
            report_warn(&move->report, PART_CLIENTS, exchange,
                        "The subscribers of exchange '%s' may miss what is published to '%s' at "
                        "the other broker. "
                        "Move them together with those publishers",
                        json_string_in(binding, "destination"), json_string_in(binding, "source"));
        if (objects_find(seen, binding, "source") || !is_forwarded(binding, exchange))
            continue;
        note_source(seen, binding);
        announce_forwarding(move, objects_find(seen, binding, "source"));
    }
    /* An exchange for replies may have no bindings between two calls. */
    FOR_EACH_OBJECT (exchange, move_defined(move, "exchanges"))
        if (json_string_in(exchange, "name")[0] && is_forwarded(NULL, exchange) &&
            !objects_find(seen, exchange, "name"))
            announce_forwarding(move, exchange);
    json_decref(seen);
}

/* No client sends by name to a queue that a broker has named. */
static bool has_fixed_name(const json_t *queue)
{
    struct str name = json_text(json_object_get(queue, "name"));

    return !str_starts_with(name, STR("amq.")) &&
           !str_starts_with(name, STR("mqtt-subscription-")) &&
           !str_starts_with(name, STR("stomp-subscription-"));
}

static void check_subscribers(struct move *move, const json_t *queues)
{
    json_t *exchanges = objects_index(move_defined(move, "exchanges"));
    json_t *subscribed = json_object();

    FOR_EACH_OBJECT (binding, move->survey.bindings) {
        json_t *queue = objects_find(queues, binding, "destination");
        if (!object_says(binding, "destination_type", "queue") || !is_temporary(queue) ||
            object_says(binding, "source", ""))
            continue;
        note_source(subscribed, binding);
        if (!is_forwarded(binding, objects_find(exchanges, binding, "source")))
            report_warn(&move->report, PART_CLIENTS, queue,
                        "The subscribers of exchange '%s' get only what is published at their own "
                        "broker. Move them together with its publishers",
                        json_string_in(binding, "source"));
    }
    FOR_EACH_OBJECT (queue, move->survey.queues)
        if (is_temporary(queue) && has_fixed_name(queue))
            report_warn(
                &move->report, PART_CLIENTS, queue,
                "A client of RabbitMQ reaches a temporary queue of TokkiMQ by name only if that is "
                "the reply_to of a request. Move other senders %s the owners of these queues",
                move->options.is_export ? "after" : "before");
    if (move->options.follows || move->options.is_dry_run) {
        check_forwarded_exchanges(move, exchanges);
        check_queues_beside_subscribers(move, queues, subscribed);
    }
    json_decref(subscribed);
    json_decref(exchanges);
}

/* A consumer of AMQP 1.0 has no tag that would mark it as the move's own, so its connection must tell. */
static bool is_of_application(const struct move *move, const json_t *consumer)
{
    const char *tag = json_string_in(consumer, "consumer_tag");
    const json_t *channel = json_object_get(consumer, "channel_details");

    if (strcmp(tag, "0") != 0 && !strstr(tag, "TokkiMQ migration"))
        return true;
    return !move->survey.connections || objects_first(move->survey.connections, "name",
                                                      json_string_in(channel, "connection_name"));
}

static void check_consumers(struct move *move, const json_t *queues)
{
    bool is_last_step =
        move->options.with_messages && !move->options.follows && !move->options.is_dry_run;
    json_t *seen = json_object();

    FOR_EACH_OBJECT (consumer, move->survey.consumers) {
        json_t *queue = objects_find(queues, json_object_get(consumer, "queue"), "name");
        if (!queue || objects_find(seen, queue, "name") || survey_why_it_stays(move, queue) ||
            object_says(queue, "type", "stream") || !is_of_application(move, consumer))
            continue;
        objects_put(seen, queue);
        if (object_flag(consumer, "exclusive") ||
            json_is_true(object_argument(queue, "x-single-active-consumer")))
            report_warn(&move->report, PART_CLIENTS, queue,
                        "Messages cannot move while an exclusive or single active consumer is at "
                        "the old broker. Move all consumers of such a queue at once");
        else if (is_last_step)
            report_warn(
                &move->report, PART_CLIENTS, queue,
                "These queues have consumers at the old broker, and what they hold does not move");
    }
    json_decref(seen);
}

/* An earlier run without --follow has imported such a queue. */
static void check_idle_copy(struct move *move, const json_t *queue)
{
    const json_t *copy = objects_find(move->survey.target_queues, queue, "name");

    if ((move->options.follows || move->options.is_dry_run) && object_flag(queue, "auto_delete") &&
        object_number(queue, "consumers") > 0 && copy && object_number(copy, "consumers") == 0)
        report_warn(&move->report, PART_CLIENTS, queue,
                    "The copies of these auto-delete queues collect duplicates at the new broker. "
                    "Delete the queues there, or move their consumers first");
}

/* Until the tap has the bindings of a deleted queue, the other broker keeps no message for it. */
static void check_shared_subscription(struct move *move, const json_t *queue)
{
    if ((move->options.follows || move->options.is_dry_run) && object_flag(queue, "auto_delete") &&
        !object_flag(queue, "exclusive") && has_fixed_name(queue))
        report_warn(&move->report, PART_CLIENTS, queue,
                    "While both brokers have one of these auto-delete queues, both copies get each "
                    "message of "
                    "its bindings, because either may go with its last consumer. Move its "
                    "consumers at once");
    else if ((move->options.follows || move->options.is_dry_run) &&
             !survey_why_it_stays(move, queue))
        MOVE_ANNOUNCE(move, PART_CLIENTS, queue,
                      "Delete these queues at RabbitMQ only when their publishers have left it, or "
                      "their copies may miss what is published there in the next second");
}

static void check_overflow(struct move *move, const json_t *queue)
{
    if ((move->options.follows || move->options.is_dry_run) &&
        (survey_queue_rule(queue, "max-length") || survey_queue_rule(queue, "max-length-bytes")) &&
        str_starts_with(json_text(survey_queue_rule(queue, "overflow")), STR("reject-publish")))
        report_warn(
            &move->report, PART_CLIENTS, queue,
            "While one of these queues is full, the other queues of a forwarded message may get it "
            "twice, because a nack does not say which queue refuses it. Keep them below their "
            "limits");
}

#define EXPIRY_RISK                                                                                \
    "do not expire while --follow connects the brokers. But if the connection is down for longer " \
    "than the expiry, RabbitMQ's copy can expire with its messages. If all consumers are at "      \
    "TokkiMQ, they still get what its bindings have matched meanwhile, some perhaps twice, "       \
    "unless the exchange has an alternate or a client declares the queue there again. Remove an "  \
    "expires policy at RabbitMQ first. With x-expires, stop the publishers, let the queue run "    \
    "empty, move its consumers, and start the publishers at the new broker"

/* A queue that is new, or has no statistics, does not show its policy. */
static void check_expiry_policies(struct move *move, const json_t *policies)
{
    if (!move->options.follows && !move->options.is_dry_run)
        return;
    FOR_EACH_OBJECT (policy, policies)
        if (json_object_get(survey_policy_keys(policy), "expires"))
            MOVE_ANNOUNCE(move, PART_CLIENTS, policy, "The queues of these policies " EXPIRY_RISK);
}

/* Names the queues whose clients will notice the shovel of --follow. */
static void check_followed_queue(struct move *move, const json_t *queue)
{
    const json_t *counts = json_object_get(queue, "message_stats");

    if (!(move->options.follows || move->options.is_dry_run) || survey_why_it_stays(move, queue))
        return;
    if (object_number(counts, "get") > 0 || object_number(counts, "get_no_ack") > 0 ||
        object_number(counts, "get_empty") > 0)
        report_warn(&move->report, PART_CLIENTS, queue,
                    "Clients have polled these queues. With --follow, the messages go to the new "
                    "broker, so move those clients first");
    if (survey_queue_rule(queue, "expires") ||
        survey_queue_rule(objects_find(move->survey.target_queues, queue, "name"), "expires"))
        report_warn(&move->report, PART_CLIENTS, queue, "These queues " EXPIRY_RISK);
    if (!str_equals(json_text(survey_queue_rule(queue, "overflow")), STR("reject-publish-dlx")))
        return;
    if (survey_queue_rule(queue, "max-length-bytes"))
        report_warn(&move->report, PART_CLIENTS, queue,
                    "While one of these queues is at its max-length-bytes, each attempt to move a "
                    "message into it dead-letters a copy");
    else
        MOVE_ANNOUNCE(move, PART_CLIENTS, queue,
                      "The move waits for room in these queues. They still dead-letter copies if a "
                      "publisher takes that room first, or if a message is forwarded for a "
                      "subscriber or goes to RabbitMQ over AMQP 1.0");
}

void move_check_clients(struct move *move)
{
    json_t *queues = objects_index(move->survey.queues);

    report_note(&move->report, PART_UNSEEN, NULL,
                "Clients that are not connected now, the configuration files, and whether the "
                "nodes reach the URI's port, are not checked");
    if (move->options.follows || move->options.is_dry_run)
        MOVE_ANNOUNCE(
            move, PART_CLIENTS, NULL,
            "With --follow, the move consumes from a queue whose consumers are at the other "
            "broker, "
            "and from an old one with messages but no consumer. Such a queue counts one consumer "
            "more, refuses if-unused deletes and exclusive consumers, and is empty for basic.get");
    if (move->options.is_export && (move->options.follows || move->options.is_dry_run))
        MOVE_ANNOUNCE(move, PART_CLIENTS, NULL,
                      "A queue that is declared during --follow may get the messages of about a "
                      "second twice when a later run exports it. Declare such queues beforehand, "
                      "or pause their publishers during that run");
    FOR_EACH_OBJECT (connection, move->survey.connections)
        check_connection(move, connection);
    FOR_EACH_OBJECT (queue, move->survey.queues) {
        check_idle_copy(move, queue);
        check_shared_subscription(move, queue);
        check_overflow(move, queue);
        check_followed_queue(move, queue);
    }
    check_expiry_policies(move, move_defined(move, "policies"));
    check_expiry_policies(move, move_defined(move, "parameters"));
    check_subscribers(move, queues);
    check_consumers(move, queues);
    json_decref(queues);
}
