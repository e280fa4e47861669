/* SPDX-License-Identifier: Apache-2.0 */
/* Both brokers take the same JSON at /api/definitions. */
#include "tools/ctl/move/topology.h"

#include "tools/ctl/client/ask.h"
#include "tools/ctl/move/default_type.h"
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
                         is_replicated_type(default_type_at_source(move)) ||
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

/* RabbitMQ exports a void value, which matches any value of a header, as a text. */
static void restore_voids(struct move *move, json_t *binding, const json_t *named)
{
    json_t *arguments = json_object_get(binding, "arguments");
    json_t *exact = json_copy(arguments);
    const char *key;
    json_t *value;

    json_object_foreach(arguments, key, value)
    {
        if (str_equals(json_text(value), STR("undefined")))
            json_object_set_new(exact, key, json_null());
    }
    if (exact && !json_equal(exact, arguments)) {
        json_object_set(binding, "arguments_with_nulls", exact);
        report_warn(&move->report, PART_CHANGES, named,
                    "RabbitMQ lists a void argument as the text 'undefined'. In the bindings to "
                    "these, it is taken for void, which matches any value of a header");
    }
    json_decref(exact);
}

/* Returns false for a binding whose void values RabbitMQ would import as texts. */
static bool keeps_voids(void *context, json_t *binding)
{
    struct move *move = context;
    bool is_kept = !move->options.is_export || !json_object_get(binding, "arguments_with_nulls");
    json_t *named = json_pack("{s:s, s:s}", "name", json_string_in(binding, "destination"), "vhost",
                              json_string_in(binding, "vhost"));

    if (!is_kept)
        report_warn(&move->report, PART_LACKING, named,
                    "RabbitMQ cannot import a binding with a void argument. Use --follow, which "
                    "binds over AMQP, or let a client bind these there");
    else if (!move->options.is_export && !side_is_tokkimq(&move->source))
        restore_voids(move, binding, named);
    json_decref(named);
    return is_kept;
}

/* What the target of an export has of a user with which the move logs in. */
struct own_login {
    struct move *move;
    const json_t *user;
    json_t *permissions;
};

static bool keeps_user(void *context, json_t *user)
{
    const struct own_login *login = context;
    const json_t *present = login->user;

    if (!object_says(user, "name", json_string_in(present, "name")) ||
        (object_says(user, "password_hash", json_string_in(present, "password_hash")) &&
         json_equal(json_object_get(user, "tags"), json_object_get(present, "tags")) &&
         json_object_size(json_object_get(user, "limits")) == 0))
        return true;
    report_note(&login->move->report, PART_STAYS, user,
                "A user of the URI or of --management keeps the password, tags and limits that it "
                "has at the new broker");
    return false;
}

/* A first permission in a vhost only adds rights, but a first topic permission takes some away. */
static bool keeps_permission(void *context, json_t *row)
{
    const struct own_login *login = context;
    const char *vhost = json_string_in(row, "vhost");
    const json_t *present = objects_first(login->permissions, "vhost", vhost);
    bool is_for_topics = json_object_get(row, "exchange") != NULL;

    if (!object_says(row, "user", json_string_in(login->user, "name")))
        return true;
    if (!is_for_topics &&
        (survey_grants_all(row) || json_equal(row, present) || (login->permissions && !present)))
        return true;
    report_note(&login->move->report, PART_STAYS, login->user,
                "The move logs in as these users, so their %spermissions in vhost '%s' stay as "
                "they are at the new broker. Set them after the move",
                is_for_topics ? "topic " : "", vhost);
    return false;
}

/* `user` is NULL if the target lacks it. */
static void spare_login(struct move *move, const json_t *user)
{
    struct side *target = &move->target;
    const char *name = json_string_in(user, "name");
    struct own_login login = {.move = move, .user = user};

    if (!name[0])
        return;
    login.permissions = side_get(target, side_path(target, "users", name), "permissions", NULL);
    objects_filter(move_defined(move, "users"), keeps_user, &login);
    objects_filter(move_defined(move, "permissions"), keeps_permission, &login);
    objects_filter(move_defined(move, "topic_permissions"), keeps_permission, &login);
    json_decref(login.permissions);
}

/* An export must not lock itself out. The URL of --management may have another user than the URI. */
static void spare_own_logins(struct move *move)
{
    json_t *identity = side_get(&move->target, "whoami", NULL, NULL);
    const char *name = json_string_in(identity, "name");
    json_t *manager = NULL;

    if (name[0] && strcmp(name, move->address.uri.user) != 0)
        manager = side_get(&move->target, "users", name, NULL);
    spare_login(move, move->survey.user);
    spare_login(move, manager);
    json_decref(manager);
    json_decref(identity);
}

/* The copies share their objects with the originals. */
static json_t *copy_lists(json_t *definitions)
{
    json_t *copy = json_object();
    const char *name;
    json_t *list;

    json_object_foreach(definitions, name, list) json_object_set_new(copy, name, json_copy(list));
    return copy;
}

void topology_prepare(struct move *move)
{
    struct queue_choice choice = {move, objects_index(move->survey.queues)};
    struct ends ends;

    move->survey.unfiltered = copy_lists(move->survey.definitions);
    objects_filter(move_defined(move, "queues"), is_lasting_queue, &choice);
    json_decref(choice.listed);
    objects_filter(move_defined(move, "exchanges"), is_of_applications, NULL);
    name_queue_types(move);
    if (move->options.is_export && !move->options.vhost)
        spare_own_logins(move);
    if (move->options.is_export)
        remove_what_rabbitmq_lacks(move);
    else
        remove_what_tokkimq_lacks(move);
    ends = (struct ends){objects_index(move_defined(move, "queues")),
                         objects_index(move_defined(move, "exchanges"))};
    objects_filter(move_defined(move, "bindings"), has_both_ends, &ends);
    objects_filter(move_defined(move, "bindings"), keeps_voids, move);
    json_decref(ends.queues);
    json_decref(ends.exchanges);
}

/* ---- importing ---- */

int topology_import(struct move *move, json_t *definitions)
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
    return topology_import(move, definitions);
}

int topology_import_all(struct move *move)
{
    static const char *const kinds[] = {"vhosts",    "users",  "policies",
                                        "exchanges", "queues", "bindings"};
    int code = topology_import(move, json_incref(move->survey.definitions));

    for (size_t i = 0; i < ARRAY_LEN(kinds) && code == EXIT_SUCCESS; i++)
        printf("%s%zu %s%s", i == 0 ? "Definitions: " : "",
               json_array_size(move_defined(move, kinds[i])), kinds[i],
               i + 1 < ARRAY_LEN(kinds) ? ", " : "\n");
    return code;
}
