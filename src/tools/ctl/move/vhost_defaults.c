/* SPDX-License-Identifier: Apache-2.0 */
/* What a vhost that the import has created has beyond the imported definitions can only come from the configuration. */
#include "tools/ctl/move/vhost_defaults.h"

#include "tools/ctl/move/checks.h"

static bool is_new_vhost(const struct move *move, const char *name)
{
    return move->survey.target_vhosts && !objects_first(move->survey.target_vhosts, "name", name) &&
           objects_first(move_defined(move, "vhosts"), "name", name);
}

static bool is_key_of_default(const json_t *setting)
{
    struct str name = json_text(json_object_get(setting, "name"));

    return str_starts_with(name, STR("default_users.")) ||
           str_starts_with(name, STR("default_policies.")) ||
           str_starts_with(name, STR("default_limits."));
}

void vhost_defaults_announce(struct move *move)
{
    bool has_defaults = false;

    FOR_EACH_OBJECT (setting, move->survey.target_settings)
        has_defaults |= is_key_of_default(setting);
    FOR_EACH_OBJECT (vhost,
                     has_defaults && move->options.is_dry_run ? move_defined(move, "vhosts") : NULL)
        if (is_new_vhost(move, json_string_in(vhost, "name")))
            report_note(&move->report, PART_CHANGES, vhost,
                        "These vhosts get the default users, policies and limits of the "
                        "configuration, even where the old broker has deleted them. The move "
                        "names those");
}

/* Returns whether the imported `list` has an object like this one. */
static bool is_imported(const struct move *move, const char *list, const json_t *object)
{
    FOR_EACH_OBJECT (other, json_object_get(move->survey.unfiltered, list))
        if (object_says(other, "vhost", json_string_in(object, "vhost")) &&
            object_says(other, "user", json_string_in(object, "user")) &&
            object_says(other, "component", json_string_in(object, "component")) &&
            object_says(other, "name", json_string_in(object, "name")))
            return true;
    return false;
}

static void name_if_added(struct move *move, struct move_report *report, const char *list,
                          const json_t *object, const char *what, const char *name)
{
    const char *vhost = json_string_in(object, "vhost");
    json_t *named;

    if (!is_new_vhost(move, vhost) || is_imported(move, list, object))
        return;
    named = json_pack("{s:s, s:s}", "name", name, "vhost", vhost);
    report_warn(report, PART_CHANGES, named,
                "The configuration of the new broker has added these %s, which the old one lacks. "
                "Delete them unless they are wanted",
                what);
    json_decref(named);
}

/* RabbitMQ gives the importing user all permissions in a new vhost. */
void vhost_defaults_name_added(struct move *move)
{
    json_t *target = move->options.vhost ? NULL : side_get_definitions(&move->target, NULL);
    struct move_report report = {0};

    FOR_EACH_OBJECT (row, json_object_get(target, "permissions"))
        if (!move->options.is_export || !object_says(row, "user", move->address.uri.user))
            name_if_added(move, &report, "permissions", row, "users' permissions",
                          json_string_in(row, "user"));
    FOR_EACH_OBJECT (row, json_object_get(target, "parameters"))
        if (object_says(row, "component", "operator_policy") ||
            object_says(row, "component", "vhost-limits"))
            name_if_added(move, &report, "parameters", row, "operator policies and limits",
                          json_string_in(row, "name"));
    report_print_brief(&report);
    move_report_fini(&report);
    json_decref(target);
}
