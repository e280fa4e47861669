/* SPDX-License-Identifier: Apache-2.0 */
/* The API has no routes for these: they read policies, and write them back one by one. */
#include "tools/rabbitmqadmin/v2_policies.h"

#include "admin/json/json.h"
#include "auth/user/pattern.h"
#include "base/text.h"
#include "tools/rabbitmqadmin/v2_request.h"
#include "tools/rabbitmqadmin/v2_table.h"

#define KINDS "all queues classic_queues quorum_queues streams exchanges"
#define OVERRIDE_PREFIX "overrides."
#define OVERRIDE_PRIORITY_STEP 100
#define BLANKET_PRIORITY_MAX (-20)

static json_int_t priority_of(const json_t *policy)
{
    return json_integer_value(json_object_get(policy, "priority"));
}

/* ---- lists ---- */

static bool applies_to(struct str target, struct str kind)
{
    return str_equals(target, kind) || str_equals(target, STR("all")) ||
           str_equals(kind, STR("all")) ||
           (str_equals(target, STR("queues")) && !str_equals(kind, STR("exchanges")));
}

bool v2_policy_matches(const json_t *policy, struct str name, struct str kind)
{
    struct str source = json_text(json_object_get(policy, "pattern"));
    struct pattern pattern;
    char error[200];
    bool matches;

    if (!applies_to(json_text(json_object_get(policy, "apply-to")), kind))
        return false;
    matches =
        pattern_init(&pattern, source.len > 0 ? source : STR(".*"), error, sizeof error) == 0 &&
        pattern_matches(&pattern, name);
    pattern_fini(&pattern);
    return matches;
}

typedef bool policy_choice(const struct v2_call *call, const json_t *policy, const json_t *all);

static int list_chosen(const struct v2_call *call, policy_choice *is_chosen)
{
    json_t *chosen = json_array();
    json_t *all;
    int code = v2_get_rows(call, call->command->path, &all);

    for (size_t i = 0; i < json_array_size(all); i++)
        if (is_chosen(call, json_array_get(all, i), all))
            json_array_append(chosen, json_array_get(all, i));
    if (code == 0)
        v2_table_print(call, chosen);
    json_decref(chosen);
    json_decref(all);
    return code;
}

static bool shares_its_priority(const struct v2_call *call, const json_t *policy, const json_t *all)
{
    (void)call;
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *other = json_array_get(all, i);
        if (other != policy && priority_of(other) == priority_of(policy) &&
            json_equal(json_object_get(other, "vhost"), json_object_get(policy, "vhost")))
            return true;
    }
    return false;
}

int v2_list_conflicting(struct v2_call *call)
{
    return list_chosen(call, shares_its_priority);
}

static bool matches_the_object(const struct v2_call *call, const json_t *policy, const json_t *all)
{
    (void)all;
    return v2_policy_matches(policy, str_from_c(v2_text(call, "name")),
                             str_from_c(v2_text(call, "type")));
}

int v2_list_matching(struct v2_call *call)
{
    if (!str_has_word(STR(KINDS), str_from_c(v2_text(call, "type"))))
        return v2_refuse(V2_EXIT_SYNTAX, "error: --type must be one of: " KINDS);
    return list_chosen(call, matches_the_object);
}

/* ---- changes ---- */

/* Under the name and in the virtual host that `policy` has. */
static int put_policy(struct v2_call *call, const json_t *policy)
{
    const char *path = call->command->path;
    char one[100];

    (void)snprintf(one, sizeof one, "/%.*s/{vhost}/{name}", (int)strcspn(path + 1, "/"), path + 1);
    json_object_set(call->values, "vhost", json_object_get(policy, "vhost"));
    json_object_set(call->values, "name", json_object_get(policy, "name"));
    return v2_send(call, "PUT", one, policy, NULL);
}

static void edit_definition(const struct v2_call *call, json_t *definition)
{
    const char *key = v2_text(call, "definition_key");

    json_object_update(definition, json_object_get(call->values, "definition"));
    if (key)
        json_object_set(definition, key, json_object_get(call->values, "new_value"));
    for (struct str keys = str_from_c(v2_text(call, "definition_keys")); keys.len > 0;) {
        struct str name = text_trim(text_cut(&keys, ','));
        json_object_deln(definition, name.data, name.len);
    }
}

/* A policy needs a key. One among many that would lose its last one stays as it is. */
int v2_edit_policies(struct v2_call *call)
{
    bool is_named = v2_text(call, "name") != NULL;
    json_t *policies;
    int code = v2_get_rows(call, call->command->path, &policies);

    for (size_t i = 0; code == 0 && i < json_array_size(policies); i++) {
        json_t *policy = json_array_get(policies, i);
        json_t *definition = json_object_get(policy, "definition");
        edit_definition(call, definition);
        if (is_named || json_object_size(definition) > 0)
            code = put_policy(call, policy);
    }
    json_decref(policies);
    return code;
}

int v2_declare_override(struct v2_call *call)
{
    const char *name = v2_text(call, "override_name");
    json_t *policy;
    int code = v2_send(call, "GET", call->command->path, NULL, &policy);

    if (code == 0) {
        edit_definition(call, json_object_get(policy, "definition"));
        json_object_set_new(policy, "priority",
                            json_integer(priority_of(policy) + OVERRIDE_PRIORITY_STEP));
        json_object_set_new(policy, "name",
                            name ? json_string(name)
                                 : json_sprintf(OVERRIDE_PREFIX "%s", v2_text(call, "name")));
        code = put_policy(call, policy);
    }
    json_decref(policy);
    return code;
}

/* It matches everything, below all other policies. */
int v2_declare_blanket(struct v2_call *call)
{
    json_int_t priority = BLANKET_PRIORITY_MAX;
    json_t *others;
    json_t *policy;
    int code = v2_get_rows(call, call->command->path, &others);

    for (size_t i = 0; i < json_array_size(others); i++)
        priority = MIN(priority, priority_of(json_array_get(others, i)) - 1);
    policy =
        json_pack("{s:s, s:s, s:s, s:s, s:I, s:O}", "vhost", v2_text(call, "vhost"), "name",
                  v2_text(call, "name"), "pattern", ".*", "apply-to", v2_text(call, "apply_to"),
                  "priority", priority, "definition", json_object_get(call->values, "definition"));
    if (code == 0)
        code = put_policy(call, policy);
    json_decref(policy);
    json_decref(others);
    return code;
}
