/* SPDX-License-Identifier: Apache-2.0 */
/* Definitions of one virtual host have no member "vhost" and no users. The same functions serve them. */
#include "tools/rabbitmqadmin/v2_transformations.h"

#include "admin/json/json.h"
#include "base/escape.h"
#include "base/text.h"
#include "tools/rabbitmqadmin/v2_policies.h"

/* ---- from mirrored to quorum queues ---- */

static const char *const mirroring_keys[] = {
    "x-ha-mode",      "x-ha-params",          "x-ha-promote-on-shutdown", "x-ha-promote-on-failure",
    "x-ha-sync-mode", "x-ha-sync-batch-size",
};

/* `prefix` is "x-" for the arguments of a queue, and "" for the definition of a policy. */
static void drop_mirroring_keys(json_t *keys, const char *prefix)
{
    for (size_t i = 0; i < ARRAY_LEN(mirroring_keys); i++)
        json_object_del(keys, mirroring_keys[i] + strlen("x-") - strlen(prefix));
}

static bool has_text(const json_t *object, const char *name, struct str text)
{
    return str_equals(json_text(json_object_get(object, name)), text);
}

static bool has_policy(const json_t *queue, const json_t *policies)
{
    for (size_t i = 0; i < json_array_size(policies); i++) {
        const json_t *policy = json_array_get(policies, i);
        if (has_text(policy, "vhost", json_text(json_object_get(queue, "vhost"))) &&
            v2_policy_matches(policy, json_text(json_object_get(queue, "name")),
                              STR("classic_queues")))
            return true;
    }
    return false;
}

/* As in version 2, each classic queue that has a policy becomes a quorum queue, whether that mirrored it or not. */
static void strip_mirroring(json_t *definitions)
{
    const json_t *policies = json_object_get(definitions, "policies");
    const json_t *queues = json_object_get(definitions, "queues");

    for (size_t i = 0; i < json_array_size(policies); i++)
        drop_mirroring_keys(json_object_get(json_array_get(policies, i), "definition"), "");
    for (size_t i = 0; i < json_array_size(queues); i++) {
        json_t *queue = json_array_get(queues, i);
        json_t *arguments = json_object_get(queue, "arguments");
        if (has_text(arguments, "x-queue-type", STR("stream")) || !has_policy(queue, policies))
            continue;
        json_object_set_new(arguments, "x-queue-type", json_string("quorum"));
        if (json_object_get(queue, "type"))
            json_object_set_new(queue, "type", json_string("quorum"));
    }
}

static void reject_without_dead_letters(json_t *keys, const char *overflow)
{
    if (has_text(keys, overflow, STR("reject-publish-dlx")))
        json_object_set_new(keys, overflow, json_string("reject-publish"));
}

static void prepare_for_quorum_queues(json_t *definitions)
{
    const json_t *policies = json_object_get(definitions, "policies");
    const json_t *queues = json_object_get(definitions, "queues");

    strip_mirroring(definitions);
    for (size_t i = 0; i < json_array_size(policies); i++) {
        json_t *definition = json_object_get(json_array_get(policies, i), "definition");
        json_object_del(definition, "queue-mode");
        reject_without_dead_letters(definition, "overflow");
    }
    for (size_t i = 0; i < json_array_size(queues); i++) {
        json_t *arguments = json_object_get(json_array_get(queues, i), "arguments");
        drop_mirroring_keys(arguments, "x-");
        reject_without_dead_letters(arguments, "x-overflow");
    }
}

static void drop_empty_policies(json_t *definitions)
{
    json_t *policies = json_object_get(definitions, "policies");

    for (size_t i = json_array_size(policies); i-- > 0;)
        if (json_object_size(json_object_get(json_array_get(policies, i), "definition")) == 0)
            json_array_remove(policies, i);
}

/* ---- users ---- */

static void rename_users(const json_t *rows, const char *member, const json_t *new_names)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        struct str name = json_text(json_object_get(row, member));
        json_t *new_name = json_object_getn(new_names, name.data, name.len);
        if (new_name)
            json_object_set(row, member, new_name);
    }
}

/* Nobody can log in with the empty hash that they get. */
static void obfuscate_usernames(json_t *definitions)
{
    const json_t *users = json_object_get(definitions, "users");
    json_t *new_names = json_object();

    for (size_t i = 0; i < json_array_size(users); i++) {
        json_t *user = json_array_get(users, i);
        struct str name = json_text(json_object_get(user, "name"));
        json_object_setn_new(new_names, name.data, name.len,
                             json_sprintf("obfuscated-user-%zu", i + 1));
        json_object_set_new(user, "password_hash", json_string(""));
    }
    rename_users(users, "name", new_names);
    rename_users(json_object_get(definitions, "permissions"), "user", new_names);
    rename_users(json_object_get(definitions, "topic_permissions"), "user", new_names);
    json_decref(new_names);
}

/* ---- by name ---- */

static const struct transformation {
    const char *name;
    void (*change)(json_t *definitions); /* may be NULL */
    const char *emptied[2];              /* these lists lose their rows */
} transformations[] = {
    {"prepare_for_quorum_queue_migration", .change = prepare_for_quorum_queues},
    {"strip_cmq_keys_from_policies", .change = strip_mirroring},
    {"drop_empty_policies", .change = drop_empty_policies},
    {"obfuscate_usernames", .change = obfuscate_usernames},
    {"exclude_users", .emptied = {"users"}},
    {"exclude_permissions", .emptied = {"permissions", "topic_permissions"}},
    {"exclude_runtime_parameters", .emptied = {"parameters", "global_parameters"}},
    {"exclude_policies", .emptied = {"policies"}},
    {.name = "no_op"},
};

/* Version 2 ignores an unknown name. But a misspelt exclude_users would hand out the password hashes. */
static const struct transformation *find_transformation(struct str name)
{
    for (size_t i = 0; i < ARRAY_LEN(transformations); i++)
        if (str_equals(name, str_from_c(transformations[i].name)))
            return &transformations[i];
    escape_print_line(stderr, "There is no transformation '%.*s'. These exist:", STR_ARG(name));
    for (size_t i = 0; i < ARRAY_LEN(transformations); i++)
        (void)fprintf(stderr, "  %s\n", transformations[i].name);
    return NULL;
}

bool v2_transform(json_t *definitions, struct str names)
{
    while (names.len > 0) {
        const struct transformation *one = find_transformation(text_trim(text_cut(&names, ',')));
        if (!one)
            return false;
        if (one->change)
            one->change(definitions);
        for (size_t i = 0; i < ARRAY_LEN(one->emptied) && one->emptied[i]; i++)
            json_array_clear(json_object_get(definitions, one->emptied[i]));
    }
    return true;
}
