/* SPDX-License-Identifier: Apache-2.0 */
/* Plugins, arguments, policy keys and objects of a RabbitMQ that this broker does not have. */
#include "tools/ctl/move/lacking.h"

#include "admin/definitions/definitions.h"
#include "base/config/plugins.h"
#include "broker/policy/argument_rules.h"
#include "tools/ctl/move/survey.h"

#define EXCHANGE_ARGUMENTS                                                                         \
    "x-delayed-type x-recent-history-length x-cache-size x-cache-ttl x-cache-persistence"

static void check_plugins(struct move *move)
{
    FOR_EACH_OBJECT (node, move->source.nodes)
        FOR_EACH_OBJECT (plugin, json_object_get(node, "enabled_plugins"))
            if (plugin_is_lacking(json_text(plugin)))
                report_warn(&move->report, PART_LACKING, NULL, "TokkiMQ lacks the plugin %s",
                            json_string_value(plugin));
}

static bool is_ignored_by(const struct side *source, struct str argument)
{
    const struct argument_rule *rule = rule_of_argument(argument);

    if (!rule || side_is_tokkimq(source))
        return false;
    if (str_equals(argument, STR("x-message-deduplication")))
        return source->nodes && !side_has_plugin(source, "deduplication");
    return rule->extended_types == TYPE_ALL;
}

/* An argument without "x-" is an application's own note. */
static void check_arguments(struct move *move, const json_t *object, bool is_queue)
{
    const char *key;
    json_t *value;

    json_object_foreach(json_object_get(object, "arguments"), key, value)
    {
        struct str name = str_from_c(key);
        bool is_known = is_queue ? rule_of_argument(name) ||
                                       str_has_word(STR("x-ha-policy x-internal-purpose"), name)
                                 : str_has_word(STR(EXCHANGE_ARGUMENTS " x-super-stream"), name);
        if (!is_known && str_starts_with(name, STR("x-")))
            report_warn(&move->report, PART_LACKING, object,
                        "The %s argument %s has no effect in TokkiMQ",
                        is_queue ? "queue" : "exchange", key);
        if (is_queue && !json_is_false(value) && is_ignored_by(&move->source, name))
            report_warn(&move->report, PART_CHANGES, object,
                        "The old broker ignores the queue argument %s. TokkiMQ obeys it", key);
    }
}

static bool keeps_policy(void *context, json_t *policy)
{
    struct move *move = context;
    json_t *keys = survey_policy_keys(policy);
    const char *key;
    json_t *value;
    void *next;

    json_object_foreach_safe(keys, next, key, value)
    {
        if (rule_of_key(str_from_c(key)))
            continue;
        report_warn(&move->report, PART_LACKING, policy,
                    "TokkiMQ lacks the policy key %s, which is left out", key);
        json_object_del(keys, key);
    }
    return !json_is_object(keys) || json_object_size(keys) > 0;
}

struct trial {
    struct move *move;
    const char *kind; /* the list of the definitions that is tried */
};

/* Takes `list`. */
static void read_list(const struct trial *trial, json_t *list, struct definitions *out)
{
    json_t *document = json_pack("{s:o*}", trial->kind, list);

    definitions_read((const json_t *[]){document}, 1, NULL, &(struct node_settings){0}, NULL, out);
    json_decref(document);
}

static bool is_accepted(void *context, json_t *object)
{
    const struct trial *trial = context;
    struct definitions read;
    bool is_good;

    read_list(trial, json_pack("[O]", object), &read);
    is_good = read.errors.count == 0;
    if (!is_good)
        report_warn(&trial->move->report, PART_LACKING, NULL, "TokkiMQ cannot import the %s",
                    lines_end(&read.errors).data);
    definitions_fini(&read);
    return is_good;
}

/* Objects are tried one by one only if their list has an error, because that is slow. */
static void remove_refused(struct move *move, const char *kind, json_t *list)
{
    struct trial trial = {move, kind};
    struct definitions read;

    read_list(&trial, json_incref(list), &read);
    if (read.errors.count > 0)
        objects_filter(list, is_accepted, &trial);
    definitions_fini(&read);
}

void remove_what_tokkimq_lacks(struct move *move)
{
    const char *kind;
    json_t *list;

    check_plugins(move);
    FOR_EACH_OBJECT (queue, move->survey.queues)
        check_arguments(move, queue, true);
    FOR_EACH_OBJECT (exchange, move_defined(move, "exchanges"))
        check_arguments(move, exchange, false);
    objects_filter(move_defined(move, "policies"), keeps_policy, move);
    objects_filter(move_defined(move, "parameters"), keeps_policy, move);
    json_object_foreach(move->survey.definitions, kind, list)
    {
        if (json_is_array(list))
            remove_refused(move, kind, list);
    }
    remove_refused(move, "parameters", move->survey.links);
}
