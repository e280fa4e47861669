/* SPDX-License-Identifier: Apache-2.0 */
/* Limits are settings of RabbitMQ's names; below 0 is without limit. */
#include "broker/limits/entry.h"

#include "base/err.h"
#include "broker/state/broker_shard.h"
#include "broker/limits/departed.h"
#include "broker/limits/rights_watch.h"
#include "broker/state/port.h"
#include "broker/state/usage.h"
#include "core/table.h"

static uint64_t limit_of(const struct setting_set *settings, enum setting_kind kind,
                         struct str name, struct str limit)
{
    const struct setting *setting = settings_find(settings, kind, name, str_of(NULL, 0));
    int64_t value;

    if (!setting || !table_find_integer(setting->value, limit, &value) || value < 0)
        return UINT64_MAX;
    return (uint64_t)value;
}

uint64_t vhost_limit(const struct vhost_view *view, struct str name)
{
    return limit_of(view->settings, SETTING_VHOST_LIMITS, str_of(NULL, 0), name);
}

/* 0: it may stay, and is counted. */
static int count_in(struct node *node, struct connection *connection, const struct vhost *vhost,
                    struct refusal *refusal)
{
    struct str user = identity_name(&connection->identity);
    uint64_t of_vhost = vhost_limit(catalog_view(vhost), STR("max-connections"));
    uint64_t of_user = limit_of(catalog_settings(node->catalog), SETTING_USER_LIMITS, user,
                                STR("max-connections"));

    connection->vhost_usage = usage_take(node->usage, USAGE_OF_VHOST, vhost->name, of_vhost);
    if (!connection->vhost_usage)
        return refuse(refusal, REFUSAL_NOT_ALLOWED,
                      "access to vhost '%.*s' refused for user '%.*s': connection limit (%llu) is "
                      "reached",
                      STR_ARG(vhost->name), STR_ARG(user), (unsigned long long)of_vhost);
    connection->user_usage = usage_take(node->usage, USAGE_OF_USER, user, of_user);
    if (!connection->user_usage)
        return refuse(refusal, REFUSAL_NOT_ALLOWED,
                      "connection refused for user '%.*s': user connection limit (%llu) is reached",
                      STR_ARG(user), (unsigned long long)of_user);
    return 0;
}

bool connection_would_fit(const struct node *node, const struct vhost *vhost, struct str user)
{
    return usage_connections(node->usage, USAGE_OF_VHOST, vhost->name) <
               vhost_limit(catalog_view(vhost), STR("max-connections")) &&
           usage_connections(node->usage, USAGE_OF_USER, user) <
               limit_of(catalog_settings(node->catalog), SETTING_USER_LIMITS, user,
                        STR("max-connections"));
}

static uint64_t channel_limit_of(const struct node *node, struct str user)
{
    return limit_of(catalog_settings(node->catalog), SETTING_USER_LIMITS, user,
                    STR("max-channels"));
}

bool channel_would_fit(const struct node *node, struct str user)
{
    return usage_channels(node->usage, user) < channel_limit_of(node, user);
}

static int check_access(const struct connection *connection, const struct vhost *vhost,
                        struct refusal *refusal)
{
    int rc = auth_may_enter(&connection->identity, vhost);

    if (rc == 0)
        return 0;
    if (rc == ERR_AGAIN)
        return refuse(refusal, REFUSAL_LATER, "%s", "");
    return refuse(refusal, REFUSAL_NOT_ALLOWED, "access to vhost '%.*s' refused for user '%s'%s",
                  STR_ARG(vhost->name), identity_text(&connection->identity),
                  rights_disclosure(connection->identity.rights, (char[ANSWER_TEXT_MAX]){0}));
}

int connection_admit(struct broker_shard *broker, struct connection *connection, struct str name,
                     struct refusal *refusal)
{
    struct vhost *vhost = catalog_find_vhost(broker->node->catalog, name);
    uint64_t limit = node_limits(broker->node)->connections_max;
    uint64_t open = atomic_load(&broker->node->open_connections);
    uint64_t departed = atomic_load(&broker->node->departed_connections);

    if (open - MIN(open, departed) > limit) /* this one is counted */
        return refuse(refusal, REFUSAL_NOT_ALLOWED,
                      "connection refused: node connection limit (%llu) is reached",
                      (unsigned long long)limit);
    if (!vhost)
        return refuse(refusal, REFUSAL_NOT_ALLOWED, "vhost %.*s not found", STR_ARG(name));
    if (count_in(broker->node, connection, vhost, refusal) != 0 ||
        check_access(connection, vhost, refusal) != 0) {
        connection_leave(broker, connection); /* the refused one does not keep others out */
        return ERR_REFUSED;
    }
    connection->vhost = vhost;
    identity_enter(&connection->identity, &broker->grants, vhost);
    rights_watch_start(broker, connection);
    return 0;
}

void connection_leave(struct broker_shard *broker, struct connection *connection)
{
    identity_leave(&connection->identity, &broker->grants);
    rights_watch_stop(broker, connection);
    departed_remove(broker, connection);
    if (connection->vhost_usage)
        usage_give(broker->node->usage, connection->vhost_usage);
    if (connection->user_usage)
        usage_give(broker->node->usage, connection->user_usage);
    connection->vhost_usage = NULL;
    connection->user_usage = NULL;
}

bool connection_is_meant(const struct connection *connection,
                         const struct connection_filter *filter)
{
    return (filter->id == 0 || connection->id == filter->id) &&
           (!filter->protocol ||
            (connection->port && strstr(connection->port->protocol->name, filter->protocol))) &&
           (!filter->is_of_disabled_port || (connection->port && connection->port->is_disabled)) &&
           !(filter->spares_departed && connection->has_departed) &&
           (!filter->vhost || connection->vhost == filter->vhost) &&
           (!filter->user.data || str_equals(filter->user, identity_name(&connection->identity)));
}

void connections_close(struct broker_shard *broker, const struct connection_filter *filter,
                       const char *reason)
{
    LIST_FOR_EACH_SAFE (link, &broker->connections) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);
        if (connection->id != 0 && /* else the bookmark of a listing */
            connection_is_meant(connection, filter))
            connection->events->close(connection, reason);
    }
}

void connection_check_end(struct broker_shard *broker, struct connection *connection)
{
    struct str user = identity_name(&connection->identity);

    if (catalog_view(connection->vhost)->deleted)
        connection->events->close(connection, "its vhost was deleted");
    else if (!connection->identity.rights && /* else he need not be in the catalog */
             !settings_find(catalog_settings(broker->node->catalog), SETTING_USER, user,
                            str_of(NULL, 0)))
        connection->events->close(connection, "its user was deleted");
}

int connection_check_user_channels(const struct broker_shard *broker,
                                   const struct connection *connection, struct refusal *refusal)
{
    const struct identity *identity = &connection->identity;
    uint64_t limit = channel_limit_of(broker->node, identity_name(identity));

    if (atomic_load_explicit(&connection->user_usage->all_channels, memory_order_relaxed) >= limit)
        return refuse(refusal, REFUSAL_NOT_ALLOWED,
                      "number of channels opened for user '%s' has reached the maximum allowed "
                      "user limit of (%llu)",
                      identity_text(identity), (unsigned long long)limit);
    return 0;
}

int connection_check_channels(const struct broker_shard *broker,
                              const struct connection *connection, struct refusal *refusal)
{
    uint64_t of_node = node_limits(broker->node)->channels_max;

    if (connection_check_user_channels(broker, connection, refusal) != 0)
        return ERR_REFUSED;
    if (atomic_load_explicit(&broker->node->open_channels, memory_order_relaxed) >= of_node)
        return refuse(refusal, REFUSAL_NOT_ALLOWED,
                      "number of channels opened on node '%.*s' has reached the maximum allowed "
                      "limit of %llu",
                      STR_ARG(broker->node->settings.name), (unsigned long long)of_node);
    return 0;
}
