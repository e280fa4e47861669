/* SPDX-License-Identifier: Apache-2.0 */
/* A node sets the policies of a forwarding (links/run/own_policies.h). Whoever can list policies may set them, but a
 * broker may refuse operator policies. */
#include "tools/ctl/move/checks.h"

#include "links/run/own_policies.h"

#include <stdlib.h>

static bool may_set_operator_policies(struct side *remote)
{
    json_t *identity = side_get(remote, "whoami", NULL, NULL);
    const json_t *tags = json_object_get(identity, "tags");
    bool is_allowed = !json_is_array(tags);

    FOR_EACH_OBJECT (tag, tags)
        is_allowed |= str_equals(json_text(tag), STR("administrator"));
    json_decref(identity);
    return is_allowed &&
           !json_is_false(json_object_get(remote->overview, "is_op_policy_updating_enabled"));
}

/* Returns the text as one word of a shell. */
static const char *quoted(struct arena *arena, const char *text)
{
    const struct str quote = STR("'\"'\"'");
    size_t room = quote.len * strlen(text) + 1;
    struct writer w = writer_of(arena_take(arena, room), room);

    for (; *text; text++)
        writer_str(&w, *text == '\'' ? quote : str_of(text, 1));
    return arena_print(arena, "'%.*s'", STR_ARG(writer_text(&w))).data;
}

static void check_queue(struct move *move, const char *vhost, const json_t *policies,
                        struct str queue)
{
    struct arena *arena = &move_remote_side(move)->arena;
    json_t *policy = own_policy_needed(policies, queue);
    const char *name = json_string_in(policy, "name");
    char *keys = json_dumps(json_object_get(policy, "definition"), JSON_COMPACT);

    if (keys)
        report_warn(
            &move->report, PART_LIMITS, NULL,
            "An operator policy of the remote broker could drop what --follow forwards through "
            "'%s', and this user may not override it. "
            "Before any application moves, an administrator must run `rabbitmqctl "
            "set_operator_policy -p %s --apply-to queues --priority %lld %s '%s' %s` there. "
            "After the last step, run `rabbitmqctl clear_operator_policy -p %s %s`",
            name, quoted(arena, vhost), json_integer_value(json_object_get(policy, "priority")),
            name, json_string_in(policy, "pattern"), quoted(arena, keys), quoted(arena, vhost),
            name);
    free(keys);
    json_decref(policy);
}

static void check_vhost(struct move *move, const char *vhost, json_t *by_name)
{
    json_t *policies = json_array();
    const char *name;
    json_t *row;

    json_object_foreach(by_name, name, row)
    {
        json_t *of_parameter = json_object_get(row, "value");

        json_array_append(policies, of_parameter ? of_parameter : row);
    }
    check_queue(move, vhost, policies, STR(FORWARDING_TAP));
    check_queue(move, vhost, policies, STR(FORWARDING_TYPICAL_PROXY));
    json_decref(policies);
}

void move_check_own_policies(struct move *move, json_t *operator_policies)
{
    const char *vhost;
    json_t *by_name;

    if (json_object_size(operator_policies) == 0 ||
        may_set_operator_policies(move_remote_side(move)))
        return;
    json_object_foreach(operator_policies, vhost, by_name)
    {
        check_vhost(move, vhost, by_name);
    }
}
