/* SPDX-License-Identifier: Apache-2.0 */
/* The service starts from what the catalog holds, and follows the catalog's changes. */
#include "proto/mqtt/conn/mqtt.h"

#include "base/mem.h"
#include "broker/ops/operation_exchange.h"
#include "broker/state/names.h"
#include "core/catalog/session_guard.h"
#include "io/call.h"
#include "proto/mqtt/conn/session.h"
#include "proto/mqtt/conn/shared.h"
#include "proto/mqtt/store/quota.h"
#include "proto/mqtt/store/retained.h"

/* ---- changes of the catalog ---- */

/* Another node has changed the record of a session, or an import has made it a member of a shared subscription. */
struct session_notice {
    struct operation operation;
    struct mqtt_service *service;
    struct vhost *vhost;
    struct str session_key;
    bool is_wanted;       /* session_record_ask */
    struct bind imported; /* the member's binding; all zero if there was no import */
};

static void deliver_notice(struct operation *operation, struct broker_shard *here)
{
    struct session_notice *notice = CONTAINER_OF(operation, struct session_notice, operation);
    struct mqtt_shard *shard = notice->service->shards[here->shard->id];

    if (notice->imported.destination.len > 0)
        mqtt_session_import_share(shard, &notice->imported);
    else
        mqtt_session_check(shard, notice->vhost, notice->session_key, notice->is_wanted);
    operation_return(operation, here);
    calls_release(here->shard);
}

static void send_notice(struct broker_shard *here, const struct session_notice *request)
{
    const struct bind *bind = &request->imported;
    struct session_notice *notice;

    if (!calls_try_hold(here->shard))
        return;
    notice = operation_new(here, request, sizeof *request,
                           request->session_key.len + bind->source.len + bind->destination.len +
                               bind->routing_key.len + bind->arguments.len);
    operation_keep(&notice->operation, &notice->session_key);
    operation_keep(&notice->operation, &notice->imported.source);
    operation_keep(&notice->operation, &notice->imported.destination);
    operation_keep(&notice->operation, &notice->imported.routing_key);
    operation_keep(&notice->operation, &notice->imported.arguments);
    operation_send(&notice->operation, here, mqtt_shard_for(notice->service, notice->session_key),
                   deliver_notice);
}

/* It visits all shards, one after the other. */
struct user_notice {
    struct operation operation;
    struct mqtt_service *service;
    struct str user;
};

static void on_all_visited(struct operation *operation, struct broker_shard *here)
{
    (void)operation;
    calls_release(here->shard);
}

static void end_user(struct operation *operation, struct broker_shard *here)
{
    struct user_notice *notice = CONTAINER_OF(operation, struct user_notice, operation);

    if (here->shard->id < notice->service->shard_count) /* The link shard has no sessions. */
        mqtt_sessions_end_user(notice->service->shards[here->shard->id], notice->user);
    operation_next_shard(operation, here, end_user);
}

static void send_user_notice(struct broker_shard *here, struct mqtt_service *service,
                             struct str user)
{
    const struct user_notice request = {
        .operation.done = on_all_visited, .service = service, .user = user};
    struct user_notice *notice;

    if (!calls_try_hold(here->shard))
        return;
    notice = operation_new(here, &request, sizeof request, user.len);
    operation_keep(&notice->operation, &notice->user);
    operation_send(&notice->operation, here, 0, end_user);
}

static void load_sessions(struct mqtt_shard *shard, struct vhost *vhost)
{
    const struct setting *setting;
    struct hamt_iter iter;

    settings_iter_init(&iter, catalog_view(vhost)->settings, SETTING_MQTT_SESSION);
    while ((setting = setting_next(&iter)))
        if (mqtt_shard_for(shard->service, setting->name) == shard->broker->shard->id)
            mqtt_session_check(shard, vhost, setting->name, false);
    settings_iter_init(&iter, catalog_view(vhost)->settings, SETTING_MQTT_PENDING_SESSION);
    while ((setting = setting_next(&iter)))
        if (mqtt_shard_for(shard->service, setting->name) == shard->broker->shard->id)
            mqtt_session_check_pending(shard, vhost, setting->name);
}

/* It visits all shards when a node has been removed from the cluster. */
struct removal_notice {
    struct operation operation;
    struct mqtt_service *service;
};

static void adopt_sessions(struct operation *operation, struct broker_shard *here)
{
    struct mqtt_service *service =
        CONTAINER_OF(operation, struct removal_notice, operation)->service;
    struct hamt_iter iter;
    struct vhost *vhost;

    hamt_iter_init(&iter, catalog_vhosts(here->node->catalog));
    while (here->shard->id < service->shard_count && (vhost = catalog_next_vhost(&iter)))
        load_sessions(service->shards[here->shard->id], vhost);
    operation_next_shard(operation, here, adopt_sessions);
}

/* Only the node that removes another one takes over its sessions, so that each will is published once. */
static void send_removal_notice(struct broker_shard *here, struct mqtt_service *service)
{
    const struct removal_notice request = {.operation.done = on_all_visited, .service = service};

    if (!here->follows_others && service->has_loaded && calls_try_hold(here->shard))
        operation_after_commit(operation_new(here, &request, sizeof request, 0), here,
                               adopt_sessions);
}

/* A request that precedes this node's own record was meant for the session's former home. If it closed the connection
 * here, while that record closes the asker's, neither client would stay. */
static bool asks_this_node(const struct broker_shard *here, const struct vhost *vhost,
                           const struct setting_change *change)
{
    struct session_record record;

    return str_equals(change->setting.second, STR(SESSION_WANTED)) && change->is_deletion &&
           session_record_read(catalog_working_view(vhost), change->setting.name, &record) &&
           record.home == here->node->home;
}

static void on_changed(struct settings_watcher *watcher, struct broker_shard *here,
                       const struct setting_change *change)
{
    struct mqtt_service *service = CONTAINER_OF(watcher, struct mqtt_service, watcher);
    struct vhost *vhost = catalog_find_working_vhost(here->node->catalog, change->vhost);
    const struct catalog_setting *setting = &change->setting;

    if ((setting->kind == SETTING_MQTT_RETAINED || setting->kind == SETTING_MQTT_PENDING_RETAINED ||
         setting->kind == SETTING_MQTT_DELETED) &&
        (setting->second.len == 0 || setting_has_guard(setting)))
        retained_follow(&service->retained, here, vhost, setting->name);
    else if (setting->kind == SETTING_USER && change->is_deletion)
        send_user_notice(here, service, setting->name);
    else if (setting->kind == SETTING_CLUSTER_NODE && change->is_deletion)
        send_removal_notice(here, service);
    else if (setting->kind == SETTING_MQTT_SESSION && here->follows_others)
        send_notice(here,
                    &(struct session_notice){.service = service,
                                             .vhost = vhost,
                                             .session_key = setting->name,
                                             .is_wanted = asks_this_node(here, vhost, change)});
}

/* Definitions have no session records. Without one, a member would neither consume nor ever leave. */
static void on_imported(struct settings_watcher *watcher, struct broker_shard *here,
                        const struct bind *bind)
{
    struct session_notice notice = {.service = CONTAINER_OF(watcher, struct mqtt_service, watcher),
                                    .vhost = bind->vhost,
                                    .imported = mqtt_share_copy_binding(bind)};
    struct str filter;

    if (!atomic_load(&here->node->peers.has_old_node) &&
        mqtt_share_read_member(bind, &notice.session_key, &filter))
        send_notice(here, &notice);
}

/* ---- start and end ---- */

struct loading {
    struct call call;
    struct mqtt_service *service;
};

static void load_shard(struct call *call, struct shard *here)
{
    struct mqtt_service *service = CONTAINER_OF(call, struct loading, call)->service;
    struct hamt_iter iter;
    struct vhost *vhost;

    hamt_iter_init(&iter, catalog_vhosts(service->node->catalog));
    while ((vhost = catalog_next_vhost(&iter))) {
        if (here->id == CATALOG_SHARD)
            retained_load(&service->retained, broker_of(here), vhost);
        load_sessions(service->shards[here->id], vhost);
    }
    if (here->id == CATALOG_SHARD)
        service->has_loaded = true;
    call_end(call, 0);
}

void mqtt_service_start(struct node *node)
{
    struct mqtt_service *service = mqtt_service_of(node);

    for (uint16_t i = 0; i < service->shard_count; i++) {
        struct loading loading = {.service = service};
        if (call_wait(&loading.call, service->shards[i]->broker->shard, load_shard,
                      CALL_WAITS_ALWAYS) != 0)
            return; /* the node stops */
    }
}

static void on_clock_step(struct clock_follower *follower, int64_t step_ms)
{
    struct broker_shard *here = CONTAINER_OF(follower, struct mqtt_shard, clock)->broker;

    mqtt_sessions_step_clock(follower, step_ms);
    if (here->shard->id == CATALOG_SHARD && !here->shard->stopping)
        retained_step_clock(here);
}

void mqtt_service_init(struct node *node, const struct mqtt_settings *settings)
{
    struct mqtt_service *service = mem_alloc_zero(sizeof *service);

    service->node = node;
    service->shard_count = node->settings.shards;
    retained_index_init(&service->retained, node->token_secret);
    for (uint16_t i = 0; i < service->shard_count; i++) {
        service->shards[i] = mem_alloc(sizeof *service->shards[i]);
        *service->shards[i] = (struct mqtt_shard){
            .service = service,
            .broker = node->brokers[i],
            .settings = settings,
            .exchange = str_from_c(settings->exchange),
            .edit = {reclaim_new(1), 1},
            .last_token = token_generate() >> 1,
            .clock.stepped = on_clock_step,
        };
        clock_watch_follow(node->brokers[i], &service->shards[i]->clock);
    }
    service->watcher.changed = on_changed;
    service->watcher.imported = on_imported;
    node->settings_watcher = &service->watcher;
}

void mqtt_service_fini(struct node *node)
{
    struct mqtt_service *service = node && node->settings_watcher ? mqtt_service_of(node) : NULL;

    if (!service)
        return;
    retained_stop_timers(&service->retained, service->shards[CATALOG_SHARD]->broker);
    for (uint16_t i = 0; i < service->shard_count; i++) {
        mqtt_sessions_free(service->shards[i]);
        reclaim_free(service->shards[i]->edit.reclaim);
        mem_free(service->shards[i]);
    }
    retained_index_fini(&service->retained);
    mqtt_usages_free(service);
    mem_free(service);
}
