/* SPDX-License-Identifier: Apache-2.0 */
/* A monitoring user cannot export definitions, so a dry run can also put them together from the listings. */
#include "tools/ctl/move/survey.h"

#include "admin/definitions/definitions.h"
#include "admin/definitions/definitions_reader.h"
#include "links/run/component.h"
#include "tools/ctl/move/batches.h"
#include "tools/ctl/move/forwarding.h"
#include "tools/ctl/move/shovels.h"
#include "tools/ctl/move/stream_copies.h"

#include <fnmatch.h>
#include <stdlib.h>

/* The search for messages of AMQP 1.0 reads a backlog twice, and only two queues at a time. */
#define AMQP10_SEARCH_QUEUES_MAX 100U
#define QUEUE_COLUMNS                                                                              \
    "vhost,name,type,state,durable,exclusive,auto_delete,arguments,effective_policy_definition,"   \
    "consumers,messages,messages_unacknowledged,message_bytes,delivery_paused,publishing_paused,"  \
    "max_publish_rate,former_arguments,message_stats.get,message_stats.get_no_ack,"                \
    "message_stats.get_empty,message_stats.publish_details,messages_delayed,policy,operator_"      \
    "policy"

/* ---- what belongs to the move itself ---- */

static bool is_not_of_the_move(void *context, json_t *object)
{
    const char *client =
        json_string_in(json_object_get(object, "client_properties"), "connection_name");

    (void)context;
    return !forwarding_owns(json_string_in(object, "name")) &&
           !forwarding_owns(json_string_in(object, "source")) &&
           !forwarding_owns(json_string_in(object, "destination")) &&
           !forwarding_owns(json_string_in(object, "consumer_tag")) &&
           !strstr(json_string_in(object, "name"), "mqtt-subscription-" MOVE_MARK) &&
           !strstr(client, "TokkiMQ migration") &&
           !strstr(json_string_in(object, "container_id"), "TokkiMQ migration");
}

static bool is_in_scope(void *context, json_t *object)
{
    const char *vhost = ((struct move *)context)->options.vhost;

    return !vhost || object_says(object, "vhost", vhost);
}

/* ---- reading ---- */

json_t *survey_queues(const struct move *move, struct side *side)
{
    json_t *queues = side_get(
        side, "queues", move->options.vhost,
        side_hides_statistics(side) ? QUEUE_COLUMNS "&enable_queue_totals=true" : QUEUE_COLUMNS);

    objects_filter(queues, is_not_of_the_move, NULL);
    FOR_EACH_OBJECT (queue, queues) {
        json_t *keys = json_object_get(queue, "effective_policy_definition");

        if (forwarding_owns(json_string_in(keys, "dead-letter-exchange")))
            json_object_del(keys, "dead-letter-exchange");
    }
    return queues;
}

static bool holds_delayed_messages(void *context, json_t *exchange)
{
    (void)context;
    return object_number(exchange, "messages_delayed") > 0;
}

json_t *survey_delaying_exchanges(struct move *move)
{
    const json_t *types = json_object_get(move->source.overview, "exchange_types");
    json_t *exchanges;

    if (!objects_first(types, "name", "x-delayed-message"))
        return json_array();
    exchanges =
        side_get(&move->source, "exchanges", move->options.vhost, "vhost,name,messages_delayed");
    objects_filter(exchanges, holds_delayed_messages, NULL);
    return exchanges;
}

json_t *survey_policies(const struct move *move, struct side *side)
{
    json_t *policies = side_get(side, "policies", move->options.vhost, NULL);

    objects_filter(policies, is_not_of_the_move, NULL);
    return policies;
}

/* Reads a list of the source that the move can do without. */
static json_t *look(struct move *move, const char *what, const char *vhost, const char *columns)
{
    json_t *list = side_get(&move->source, what, vhost, columns);

    if (!list)
        report_warn(&move->report, PART_UNSEEN, NULL,
                    "The %s of the old broker cannot be read, and are not checked: %s", what,
                    move->source.error);
    objects_filter(list, is_not_of_the_move, NULL);
    return list;
}

static json_t *definitions_from_listings(struct move *move)
{
    static const char *const kinds[] = {"exchanges", "policies", "parameters"};
    json_t *all = json_pack("{s:o*, s:o*}", "queues", json_deep_copy(move->survey.queues),
                            "bindings", json_deep_copy(move->survey.bindings));

    report_warn(&move->report, PART_UNSEEN, NULL,
                "Users, permissions and global parameters are not checked, because only an "
                "administrator can read them. The move itself needs an administrator");
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        json_object_set_new(all, kinds[i], look(move, kinds[i], move->options.vhost, NULL));
    if (!move->options.vhost)
        json_object_set_new(all, "vhosts", look(move, "vhosts", NULL, "name,default_queue_type"));
    FOR_EACH_OBJECT (vhost, json_object_get(all, "vhosts")) {
        json_t *list = side_get(&move->source, "exchanges", json_string_in(vhost, "name"), "name");
        if (json_array_size(list) == 0)
            report_warn(&move->report, PART_UNSEEN, vhost,
                        "The user has no permissions in these vhosts, so not all of their objects "
                        "are checked");
        json_decref(list);
    }
    return all;
}

/* Two brokers of one name would share the queues of federation. */
static bool is_no_identity(void *context, json_t *parameter)
{
    struct str name = json_text(json_object_get(parameter, "name"));

    (void)context;
    return !str_equals(name, STR("cluster_name")) && !definitions_parameter_is_internal(name);
}

static bool is_no_link(void *context, json_t *parameter)
{
    struct survey *survey = context;

    if (!object_says(parameter, "component", COMPONENT_SHOVEL) &&
        !object_says(parameter, "component", COMPONENT_UPSTREAM))
        return true;
    json_array_append(survey->links, parameter);
    return false;
}

/* RabbitMQ exports some tables as lists of pairs. */
static void make_object(json_t *parent, const char *key)
{
    json_t *object = json_object_of(json_object_get(parent, key));

    if (object)
        json_object_set_new(parent, key, object);
}

static void normalize_definitions(struct move *move)
{
    const char *kind;
    json_t *list;

    json_object_del(move->survey.definitions, "limits"); /* They are among the parameters too. */
    json_object_foreach(move->survey.definitions, kind, list)
    {
        objects_filter(list, is_not_of_the_move, NULL);
        FOR_EACH_OBJECT (object, move->options.vhost ? list : NULL)
            json_object_set_new(object, "vhost", json_string(move->options.vhost));
    }
    FOR_EACH_OBJECT (parameter, move_defined(move, "parameters")) {
        if (!object_says(parameter, "component", COMPONENT_UPSTREAM_SET))
            make_object(parameter, "value");
        make_object(json_object_get(parameter, "value"), "definition");
    }
    objects_filter(move_defined(move, "global_parameters"), is_no_identity, NULL);
    move->survey.links = json_array();
    objects_filter(move_defined(move, "parameters"), is_no_link, &move->survey);
}

/* Definitions may lack the type of a queue, and the listing may lack a queue that is new, or of a vhost that the user cannot enter. */
static void reconcile_queues(struct move *move)
{
    json_t *listed = objects_index(move->survey.queues);

    FOR_EACH_OBJECT (queue, move_defined(move, "queues")) {
        const json_t *row = objects_find(listed, queue, "name");
        json_t *type = row ? json_object_get(row, "type") : object_argument(queue, "x-queue-type");
        json_object_set(queue, "type", type);
        if (!row)
            json_array_append_new(move->survey.queues, json_deep_copy(queue));
    }
    json_decref(listed);
}

/* False: its queues are not known, so a stream could be copied twice. */
static bool read_target(struct move *move)
{
    json_t *queues = survey_queues(move, &move->target);

    if (!queues && move->target.status != 404 && !move->options.is_dry_run)
        return false;
    if (!queues)
        report_warn(&move->report, PART_LIMITS, NULL,
                    "The vhost must exist at the new broker, where its queues cannot be listed: %s",
                    move->target.error);
    move->survey.target_queues = objects_index(queues);
    move->survey.target_vhosts = side_get(&move->target, "vhosts", NULL, "name,default_queue_type");
    if (move->target.node)
        move->survey.target_settings = side_get(&move->target, "node/settings", NULL, NULL);
    json_decref(queues);
    return true;
}

static void choose_amqp10_search(struct survey *survey)
{
    size_t filled = 0;

    FOR_EACH_OBJECT (connection, survey->connections)
        survey->has_amqp10_client |= survey_is_amqp10(connection);
    FOR_EACH_OBJECT (queue, survey->queues)
        filled += object_number(queue, "messages") > 0;
    survey->samples_backlogs = survey->has_amqp10_client || filled <= AMQP10_SEARCH_QUEUES_MAX;
}

int survey_take(struct move *move)
{
    struct survey *survey = &move->survey;
    const char *vhost = move->options.vhost;

    survey_fini(survey);
    survey->definitions = side_get_definitions(&move->source, vhost);
    if (!survey->definitions && !(move->options.is_dry_run && move->source.status == 401))
        return side_complain(&move->source, "read the definitions of");
    survey->queues = survey_queues(move, &move->source);
    if (!survey->queues)
        return side_complain(&move->source, "read the queues of");
    survey->bindings = look(move, "bindings", vhost, NULL);
    survey->consumers = look(move, "consumers", vhost, NULL);
    survey->connections = look(move, "connections", NULL,
                               "name,vhost,user,protocol,ssl,client_properties,container_id");
    objects_filter(survey->connections, is_in_scope, move);
    if (!survey->definitions)
        survey->definitions = definitions_from_listings(move);
    if (!move->source.nodes)
        report_warn(&move->report, PART_UNSEEN, NULL,
                    "Plugins, listeners and the clients of other users are not checked: the user "
                    "needs the tag monitoring");
    if (side_hides_statistics(move_remote_side(move)))
        report_warn(
            &move->report, PART_UNSEEN, NULL,
            "RabbitMQ's statistics are off, so it shows no plugins, listeners or sizes. Its stored "
            "offsets cannot be read. Retained MQTT messages, compressed stream batches and "
            "exported offsets move only over its standard MQTT and stream ports. To move them all, "
            "unset management.disable_stats and management_agent.disable_metrics_collector");
    normalize_definitions(move);
    reconcile_queues(move);
    choose_amqp10_search(survey);
    if (move->target.overview && !read_target(move))
        return side_complain(&move->target, "read the queues of");
    if (move_own_side(move)->overview)
        survey->shovels = shovels_find(move, move->options.command);
    batches_try_stream_port(move);
    survey->user = side_get(move_remote_side(move), "users", move->address.uri.user, NULL);
    return stream_copies_survey(move);
}

void survey_fini(struct survey *survey)
{
    json_t *all[] = {survey->definitions,    survey->links,         survey->queues,
                     survey->bindings,       survey->connections,   survey->consumers,
                     survey->target_queues,  survey->target_vhosts, survey->target_settings,
                     survey->shovels,        survey->user,          survey->missing,
                     survey->deleted_queues, survey->unfiltered};

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        json_decref(all[i]);
    *survey = (struct survey){0};
}

/* ---- questions ---- */

bool survey_is_reserved(const json_t *object, const char *key)
{
    return definitions_name_is_reserved(json_text(json_object_get(object, key)));
}

const char *survey_mqtt_extension(const json_t *queue)
{
    if (fnmatch("mqtt-subscription-$share/*", json_string_in(queue, "name"), 0) == 0)
        return "shared subscriptions";
    return fnmatch("mqtt-subscription-*qos2", json_string_in(queue, "name"), 0) == 0 ? "QoS 2"
                                                                                     : NULL;
}

bool survey_would_repeat(const struct move *move, const json_t *queue)
{
    return object_says(queue, "type", "stream") && !object_flag(queue, STREAM_RESUMES) &&
           !objects_find(move->survey.shovels, queue, "name") &&
           object_number(objects_find(move->survey.target_queues, queue, "name"), "messages") > 0;
}

const char *survey_why_it_stays(const struct move *move, const json_t *queue)
{
    if (object_flag(queue, "exclusive"))
        return "it is exclusive";
    if (object_flag(queue, "auto_delete"))
        return "it is auto-delete, and would be deleted when the shovel disconnects";
    if (object_argument(queue, "x-internal-purpose"))
        return "it belongs to a federation link";
    if (survey_is_reserved(queue, "name"))
        return "the broker has chosen its name";
    if (move->options.is_export && survey_mqtt_extension(queue))
        return "it serves a feature of MQTT that RabbitMQ lacks";
    if (objects_find(move->survey.deleted_queues, queue, "name"))
        return "it was deleted at the new broker";
    if (survey_would_repeat(move, queue))
        return move->options.is_export ? "it is a stream that has messages there already"
                                       : "it is a stream that has messages here already";
    return NULL;
}

json_t *survey_policy_keys(const json_t *policy)
{
    bool is_parameter = object_says(policy, "component", "operator_policy");

    return json_object_get(is_parameter ? json_object_get(policy, "value") : policy, "definition");
}

const char *survey_setting(const struct move *move, const char *key)
{
    return json_string_in(objects_first(move->survey.target_settings, "name", key), "value");
}

const json_t *survey_queue_rule(const json_t *queue, const char *key)
{
    char argument[64];

    snprintf(argument, sizeof argument, "x-%s", key);
    if (object_argument(queue, argument))
        return object_argument(queue, argument);
    return json_object_get(json_object_get(queue, "effective_policy_definition"), key);
}

bool survey_grants_all(const json_t *permission)
{
    const struct str all = STR(".* ^.* ^.*$ .+");

    return str_has_word(all, json_text(json_object_get(permission, "configure"))) &&
           str_has_word(all, json_text(json_object_get(permission, "write"))) &&
           str_has_word(all, json_text(json_object_get(permission, "read")));
}

bool survey_is_amqp10(const json_t *connection)
{
    return strstr(json_string_in(connection, "protocol"), "AMQP 1") != NULL;
}
