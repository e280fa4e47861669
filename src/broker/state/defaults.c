/* SPDX-License-Identifier: Apache-2.0 */
/* First settings of a node. */
#include "broker/state/defaults.h"

#include "auth/user/pattern.h"
#include "auth/user/user.h"
#include "base/bug.h"
#include "base/log.h"
#include "broker/state/names.h"
#include "broker/state/node.h"
#include "core/table.h"

static void add_vhost(struct node *node)
{
    struct catalog_command command = {.version = CATALOG_COMMAND_VERSION,
                                      .kind = CATALOG_VHOST_ADD,
                                      .vhost = node->settings.defaults.vhost};
    struct catalog_result result;

    catalog_apply(node->catalog, &command, &result);
}

static struct str written(const struct writer *w)
{
    BUG_ON(w->failed, "a default setting is too long");
    return str_of(w->start, writer_len(w));
}

static void put(struct node *node, struct str vhost, enum setting_kind kind, struct str name,
                struct str value)
{
    const struct vhost_default setting = {.kind = kind, .name = name, .setting = value};
    struct catalog_command command;
    struct catalog_result result;

    vhost_default_command(&setting, vhost, &command);
    catalog_apply(node->catalog, &command, &result);
}

bool vhost_default_is_for(const struct vhost_default *setting, struct str vhost)
{
    struct pattern pattern;
    char error[200];
    bool matches = pattern_init(&pattern, setting->vhost_pattern, error, sizeof error) == 0 &&
                   pattern_matches(&pattern, vhost);

    pattern_fini(&pattern);
    return matches;
}

void vhost_default_command(const struct vhost_default *setting, struct str vhost,
                           struct catalog_command *command)
{
    *command = (struct catalog_command){
        .version = CATALOG_COMMAND_VERSION,
        .kind = CATALOG_SETTING_PUT,
        .vhost = setting_kind_is_of_vhost(setting->kind) ? vhost : STR(""),
        .setting = {.kind = setting->kind,
                    .name = setting->name,
                    .value = setting->setting,
                    .condition = SETTING_MUST_BE_NEW},
    };
}

static void add_settings(struct node *node)
{
    const struct node_defaults *defaults = &node->settings.defaults;

    for (size_t i = 0; i < defaults->of_vhost_count; i++) {
        const struct vhost_default *setting = &defaults->of_vhosts[i];
        if (vhost_default_is_for(setting, defaults->vhost))
            put(node, defaults->vhost, setting->kind, setting->name, setting->setting);
    }
}

static void add_user(struct node *node)
{
    const struct node_defaults *defaults = &node->settings.defaults;
    char hash[PASSWORD_HASH_MAX];
    uint8_t tags[32];
    uint8_t table[4096];
    struct writer w = writer_of(tags, sizeof tags);
    struct user user = {.hashing = defaults->hashing, .tags = defaults->tags};

    array_put_longstr(&w, STR("administrator"));
    if (!user.tags.data)
        user.tags = str_of(tags, writer_len(&w));
    user.password_hash = password_hash(user.hashing, defaults->password, hash);
    w = writer_of(table, sizeof table);
    user_write(&user, &w);
    put(node, STR(""), SETTING_USER, defaults->user, written(&w));
    w = writer_of(table, sizeof table);
    permission_patterns_write(&defaults->permissions, &w);
    put(node, defaults->vhost, SETTING_PERMISSION, defaults->user, written(&w));
    if (defaults->has_import)
        log_warn("the definitions have no users, so the default user is added, although RabbitMQ "
                 "would add none. Delete it unless clients need it",
                 "user='%.*s'", STR_ARG(defaults->user));
    log_info("default user added", "user='%.*s' vhost='%.*s'", STR_ARG(defaults->user),
             STR_ARG(defaults->vhost));
}

static void add_cluster_id(struct node *node)
{
    char id[GENERATED_NAME_MAX];
    uint8_t table[128];
    struct writer w = writer_of(table, sizeof table);

    table_put_longstr(&w, STR("value"), name_generate(STR("rabbitmq-cluster-id-"), id));
    put(node, STR(""), SETTING_GLOBAL_PARAMETER, STR(CLUSTER_ID), written(&w));
}

/* A missing guest is not logged, because operators delete that user on purpose. */
static void note_unused_user(const struct node_defaults *defaults,
                             const struct setting_set *settings)
{
    if (!defaults->has_users && !str_equals(defaults->user, NODE_DEFAULTS.user) &&
        !settings_find(settings, SETTING_USER, defaults->user, STR("")))
        log_info(
            "the default user is added only to a new data directory; use 'rabbitmqctl add_user'",
            "user='%.*s'", STR_ARG(defaults->user));
}

void node_add_defaults(struct node *node, bool has_lost)
{
    const struct node_defaults *defaults = &node->settings.defaults;
    const struct setting_set *settings = catalog_working_settings(node->catalog);
    bool is_known =
        settings_find(settings, SETTING_GLOBAL_PARAMETER, STR(CLUSTER_ID), str_of(NULL, 0)) != NULL;
    bool has_users = settings->kinds[SETTING_USER].entries.count > 0;
    bool has_vhosts = catalog_working_vhosts(node->catalog)->count > 0;

    if (is_known) {
        note_unused_user(defaults, settings);
        return;
    }
    /* Without users, but with vhosts: from before there were users in the data directory. */
    if (!has_lost && (!has_users || !has_vhosts)) {
        if (!defaults->has_vhosts || !defaults->has_users) { /* the user needs it */
            add_vhost(node);
            add_settings(node);
        }
        if (!defaults->has_users)
            add_user(node);
    }
    /* Should the import fail, the next start adds what is missing. */
    if (has_lost || !defaults->has_users)
        add_cluster_id(node);
    catalog_commit(node->catalog);
}
