/* SPDX-License-Identifier: Apache-2.0 */
/* Defaults: the vhost and the user that a blank node begins with, and the settings that a vhost does. */
#ifndef TOKKI_BROKER_DEFAULTS_H
#define TOKKI_BROKER_DEFAULTS_H

#include "auth/user/user.h"
#include "core/catalog/settings.h"

struct node;

/* A global parameter that RabbitMQ has, too. It is put last: where it is, the defaults were added. */
#define CLUSTER_ID "internal_cluster_id"

/* A setting that comes with a new vhost: an operator policy, its limits, a permission; or a SETTING_USER, who is of the
 * node. One that is there already stays. */
struct vhost_default {
    enum setting_kind kind;
    struct str name;
    struct str vhost_pattern; /* names of vhosts that get it, as a regular expression */
    struct str setting;
};

bool vhost_default_is_for(const struct vhost_default *setting, struct str vhost);
/* The command that makes it in this vhost. */
struct catalog_command;
void vhost_default_command(const struct vhost_default *setting, struct str vhost,
                           struct catalog_command *command);

/* Owner: node_settings. */
struct node_defaults {
    struct str vhost;
    struct str user;
    struct str password;
    struct str tags; /* the values of an array (user.h); data NULL: an administrator */
    enum password_hashing hashing;
    struct permission_patterns permissions; /* in the vhost */
    const struct vhost_default *of_vhosts;
    size_t of_vhost_count;
    /* An import that follows makes vhosts and users, so these are not added. */
    bool has_vhosts;
    bool has_users;
    bool has_import; /* RabbitMQ would add no user then, whatever the import has. */
};

/* RabbitMQ's. */
#define NODE_DEFAULTS                                                                              \
    ((struct node_defaults){                                                                       \
        .vhost = {"/", 1},                                                                         \
        .user = {"guest", 5},                                                                      \
        .password = {"guest", 5},                                                                  \
        .permissions = {{{".*", 2}, {".*", 2}, {".*", 2}}},                                        \
    })

/* Add them if the node never had any: who deletes the default user does not find it again after a restart. A node that
 * `has_lost` records cannot know what it had, so it gets none, now or at a later start. Before the shards run. */
void node_add_defaults(struct node *node, bool has_lost);

#endif
