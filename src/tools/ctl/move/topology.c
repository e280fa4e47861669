/* SPDX-License-Identifier: Apache-2.0 */
/* Both brokers take the same JSON at /api/definitions. */
#include "tools/ctl/move/topology.h"

#include "base/escape.h"
#include "base/text.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/move/forwarding.h"
#include "tools/ctl/move/lacking.h"
#include "tools/ctl/move/survey.h"

#include <stdlib.h>

/* ---- what moves ---- */

/* What a federation link has made would fill up at the target, with nobody to read it. */
static bool is_of_applications(void *context, json_t *object)
{
    (void)context;
    return !survey_is_reserved(object, "name") && !object_argument(object, "x-internal-purpose");
}

/* With --follow, a copy of an auto-delete queue would take the messages of its consumer at the source. That consumer
 * declares the queue anyway, because it is gone after each disconnect. A queue without statistics may have one. */
static bool is_declared_by_consumer(const struct move *move, const json_t *queue)
{
    const json_t *consumers = json_object_get(queue, "consumers");

    return object_flag(queue, "auto_delete") &&
           (!move->options.with_definitions ||
            (move->options.follows && (!consumers || json_integer_value(consumers) > 0)));
}

struct queue_choice {
    const struct move *move;
    json_t *listed; /* an index (objects.h) of the source's queues */
};

static bool is_lasting_queue(void *context, json_t *queue)
{
    const struct queue_choice *choice = context;
    const struct move *move = choice->move;

    return is_of_applications(NULL, queue) && !object_flag(queue, "exclusive") &&
           !is_declared_by_consumer(move, objects_find(choice->listed, queue, "name")) &&
           !(move->options.is_export && survey_mqtt_extension(queue));
}

/* The queues and exchanges are indexed by vhost and name (objects.h). */
struct ends {
    json_t *queues;
    json_t *exchanges;
};

static bool has_exchange(const struct ends *ends, const json_t *binding, const char *key)
{
    return json_string_in(binding, key)[0] &&
           (survey_is_reserved(binding, key) || objects_find(ends->exchanges, binding, key));
}

static bool has_both_ends(void *context, json_t *binding)
{
    const struct ends *ends = context;

    return has_exchange(ends, binding, "source") &&
           (object_says(binding, "destination_type", "queue")
                ? objects_find(ends->queues, binding, "destination") != NULL
                : has_exchange(ends, binding, "destination"));
}

static bool is_replicated_type(const char *type)
{
    return strstr(type, "quorum") || strstr(type, "stream");
}

static bool has_other_default(const json_t *vhosts)
{
    FOR_EACH_OBJECT (vhost, vhosts)
        if (is_replicated_type(json_string_in(vhost, "default_queue_type")) ||
            is_replicated_type(
                json_string_in(json_object_get(vhost, "metadata"), "default_queue_type")))
            return true;
    return false;
}

/* An import gives the default type to a queue without x-queue-type. A classic queue gets the argument only where that matters. */
static void name_queue_types(struct move *move)
{
    bool names_classic = has_other_default(move_defined(move, "vhosts")) ||
                         has_other_default(move->survey.target_vhosts) ||
                         is_replicated_type(survey_setting(move, "default_queue_type"));

    FOR_EACH_OBJECT (queue, move_defined(move, "queues")) {
        json_t *type = json_object_get(queue, "type");
        if (is_replicated_type(json_string_in(queue, "type")) ||
            (names_classic && object_says(queue, "type", "classic"))) {
            json_object_set(json_object_get(queue, "arguments"), "x-queue-type", type);
            json_object_set(json_object_get(queue, "arguments_with_nulls"), "x-queue-type", type);
        }
    }
}

void topology_prepare(struct move *move)
{
    struct queue_choice choice = {move, objects_index(move->survey.queues)};
    struct ends ends;

    objects_filter(move_defined(move, "queues"), is_lasting_queue, &choice);
    json_decref(choice.listed);
    objects_filter(move_defined(move, "exchanges"), is_of_applications, NULL);
    name_queue_types(move);
    if (move->options.is_export)
        remove_what_rabbitmq_lacks(move);
    else
        remove_what_tokkimq_lacks(move);
    ends = (struct ends){objects_index(move_defined(move, "queues")),
                         objects_index(move_defined(move, "exchanges"))};
    objects_filter(move_defined(move, "bindings"), has_both_ends, &ends);
    json_decref(ends.queues);
    json_decref(ends.exchanges);
}

/* ---- importing ---- */

/* Takes `definitions`. */
static int import(struct move *move, json_t *definitions)
{
    struct side *target = &move->target;
    json_t *answer = side_call(
        target, "POST", side_path(target, "/api/definitions", move->options.vhost), definitions);

    json_decref(definitions);
    if (!answer)
        return side_complain(target, "import the definitions at");
    if (json_string_in(answer, "notes")[0])
        print_notes(json_string_in(answer, "notes"));
    json_decref(answer);
    return EXIT_SUCCESS;
}

int topology_import_access(struct move *move)
{
    static const char *const later[] = {"queues", "bindings", "policies", "parameters"};
    json_t *definitions = json_copy(move->survey.definitions);

    for (size_t i = 0; i < ARRAY_LEN(later); i++)
        json_object_del(definitions, later[i]);
    return import(move, definitions);
}

int topology_import_all(struct move *move)
{
    static const char *const kinds[] = {"vhosts",    "users",  "policies",
                                        "exchanges", "queues", "bindings"};
    int code = import(move, json_incref(move->survey.definitions));

    for (size_t i = 0; i < ARRAY_LEN(kinds) && code == EXIT_SUCCESS; i++)
        printf("%s%zu %s%s", i == 0 ? "Definitions: " : "",
               json_array_size(move_defined(move, kinds[i])), kinds[i],
               i + 1 < ARRAY_LEN(kinds) ? ", " : "\n");
    return code;
}

int topology_import_links(struct move *move)
{
    int code = import(move, json_pack("{s:O}", "parameters", move->survey.links));

    if (code == EXIT_SUCCESS)
        printf("%zu shovels and upstreams imported. Delete them at the old broker, or both will "
               "take messages\n",
               json_array_size(move->survey.links));
    return code;
}

/* ---- what the target lacks ---- */

/* Returns a text that is equal for objects that agree in these members, which have spaces between them. It lasts as
 * long as the move. The definitions of a single vhost do not name it. */
static const char *fingerprint(struct move *move, const json_t *object, struct str members)
{
    json_t *values = json_pack("[s]", move->options.vhost ? "" : json_string_in(object, "vhost"));
    const char *copy;
    char *text;

    while (members.len > 0) {
        struct str member = text_cut(&members, ' ');
        json_array_append(values, json_object_getn(object, member.data, member.len));
    }
    text = json_dumps(values, JSON_COMPACT | JSON_SORT_KEYS);
    copy = arena_copy(&move->target.arena, str_from_c(text)).data;
    free(text);
    json_decref(values);
    return copy;
}

static void report_left_out(struct move *move, const json_t *present, const char *kind,
                            struct str members)
{
    json_t *known = json_object();

    FOR_EACH_OBJECT (object, json_object_get(present, kind))
        json_object_set_new(known, fingerprint(move, object, members), json_true());
    FOR_EACH_OBJECT (object, move_defined(move, kind)) {
        json_t *named;
        if (json_object_get(known, fingerprint(move, object, members)))
            continue;
        named = json_copy(object);
        json_object_set(named, "name", json_object_get(object, "user"));
        report_warn(&move->report, PART_STAYS, named,
                    "These %s are missing or different at the new broker. Set them there, or "
                    "import all definitions again with --no-messages",
                    kind);
        json_decref(named);
    }
    json_decref(known);
}

/* They are not imported, because that could restore a right that was taken away at the target. */
void topology_report_left_out(struct move *move)
{
    json_t *present;

    if (move->options.with_definitions || !move->target.overview)
        return;
    present = side_get(&move->target, "definitions", move->options.vhost, NULL);
    if (!present) {
        report_warn(&move->report, PART_UNSEEN, NULL,
                    "The definitions of the new broker cannot be read, and are not compared: %s",
                    move->target.error);
        return;
    }
    report_left_out(move, present, "users", STR("name password_hash tags"));
    report_left_out(move, present, "permissions", STR("user configure write read"));
    report_left_out(move, present, "topic_permissions", STR("user exchange write read"));
    report_left_out(move, present, "policies", STR("name pattern apply-to priority definition"));
    report_left_out(move, present, "parameters", STR("component name"));
    report_left_out(move, present, "global_parameters", STR("name"));
    json_decref(present);
}

static bool has_source_of_type(const struct ends *target, const json_t *binding, struct str types)
{
    const json_t *exchange = objects_find(target->exchanges, binding, "source");

    return exchange && str_has_word(types, json_text(json_object_get(exchange, "type")));
}

/* A forwarding copies a binding without the arguments by which its exchange does not route. */
static const char *binding_fingerprint(struct move *move, const struct ends *target,
                                       const json_t *binding)
{
    return fingerprint(move, binding,
                       has_source_of_type(target, binding, STR("direct fanout topic"))
                           ? STR("source destination destination_type routing_key")
                           : STR("source destination destination_type routing_key arguments"));
}

static bool is_forwarding(void *context, json_t *parameter)
{
    (void)context;
    return forwarding_owns(json_string_in(parameter, "name"));
}

/* A forwarding passes our own bindings on by itself. So if an export misses one of those, it was unbound there. */
static void add_missing_bindings(struct move *move, const struct ends *target, const json_t *listed,
                                 json_t *missing)
{
    json_t *forwardings = move->options.is_export ? side_get(&move->source, "parameters/shovel",
                                                             move->options.vhost, NULL)
                                                  : NULL;
    json_t *known = json_object();

    objects_filter(forwardings, is_forwarding, NULL);
    FOR_EACH_OBJECT (binding, listed)
        json_object_set_new(known, binding_fingerprint(move, target, binding), json_true());
    FOR_EACH_OBJECT (binding, move_defined(move, "bindings")) {
        bool is_to_queue = object_says(binding, "destination_type", "queue");
        bool was_passed_on =
            objects_first(forwardings, "vhost", json_string_in(binding, "vhost")) &&
            has_source_of_type(target, binding, STR("direct fanout topic headers")) &&
            objects_find(is_to_queue ? target->queues : target->exchanges, binding, "destination");
        if (!was_passed_on && !json_object_get(known, binding_fingerprint(move, target, binding)))
            json_array_append(missing, binding);
    }
    json_decref(known);
    json_decref(forwardings);
}

static int add_missing_routes(struct move *move, json_t *missing)
{
    json_t *exchanges =
        side_get(&move->target, "exchanges", move->options.vhost, "vhost,name,type");
    json_t *bindings =
        exchanges ? side_get(&move->target, "bindings", move->options.vhost, NULL) : NULL;
    struct ends target = {move->survey.target_queues, objects_index(exchanges)};
    int code = bindings ? EXIT_SUCCESS
                        : side_complain(&move->target, "read the exchanges and bindings of");

    FOR_EACH_OBJECT (exchange, move_defined(move, "exchanges"))
        if (!objects_find(target.exchanges, exchange, "name"))
            json_array_append(json_object_get(missing, "exchanges"), exchange);
    add_missing_bindings(move, &target, bindings, json_object_get(missing, "bindings"));
    json_decref(target.exchanges);
    json_decref(exchanges);
    json_decref(bindings);
    return code;
}

/* Nothing tells a binding that is new at the source from one that was removed at the target. */
static void print_routes(const struct move *move, const json_t *missing)
{
    FOR_EACH_OBJECT (exchange, json_object_get(missing, "exchanges"))
        escape_print_line(
            stdout, "Exchange '%s' in vhost '%s' was missing at the new broker, and is declared",
            json_string_in(exchange, "name"), json_string_in(exchange, "vhost"));
    FOR_EACH_OBJECT (binding, json_object_get(missing, "bindings"))
        if (!object_says(binding, "destination_type", "queue") ||
            objects_find(move->survey.target_queues, binding, "destination"))
            escape_print_line(
                stderr,
                "Warning: the binding '%s' from '%s' to '%s' in vhost '%s' was missing at the "
                "new broker, and is added. If it was removed on purpose, remove it at both brokers",
                json_string_in(binding, "routing_key"), json_string_in(binding, "source"),
                json_string_in(binding, "destination"), json_string_in(binding, "vhost"));
}

int topology_import_missing(struct move *move)
{
    json_t *queues = json_array();
    json_t *vhosts = json_array();
    json_t *missing = json_pack("{s:o, s:o, s:[], s:[]}", "vhosts", vhosts, "queues", queues,
                                "exchanges", "bindings");
    int code = add_missing_routes(move, missing);
    size_t routes = json_array_size(json_object_get(missing, "exchanges")) +
                    json_array_size(json_object_get(missing, "bindings"));

    FOR_EACH_OBJECT (vhost, move_defined(move, "vhosts"))
        if (!objects_first(move->survey.target_vhosts, "name", json_string_in(vhost, "name")))
            json_array_append(vhosts, vhost);
    FOR_EACH_OBJECT (queue, move_defined(move, "queues"))
        if (!objects_find(move->survey.target_queues, queue, "name"))
            json_array_append(queues, queue);
    if (code == EXIT_SUCCESS && routes + json_array_size(queues) + json_array_size(vhosts) > 0)
        code = import(move, json_incref(missing));
    FOR_EACH_OBJECT (vhost, code == EXIT_SUCCESS ? vhosts : NULL)
        escape_print_line(stderr,
                          "Warning: vhost '%s' is new. Run the command without --no-definitions "
                          "for its permissions and policies",
                          json_string_in(vhost, "name"));
    FOR_EACH_OBJECT (queue, code == EXIT_SUCCESS ? queues : NULL)
        escape_print_line(stdout,
                          "Queue '%s' in vhost '%s' was missing at the new broker, and is declared",
                          json_string_in(queue, "name"), json_string_in(queue, "vhost"));
    if (code == EXIT_SUCCESS)
        print_routes(move, missing);
    json_decref(missing);
    return code;
}
