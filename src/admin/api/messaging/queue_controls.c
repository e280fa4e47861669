/* SPDX-License-Identifier: Apache-2.0 */
/* Changes what is set for one queue (broker/policy/queue_controls.h). */
#include "admin/api/routes.h"
#include "broker/policy/queue_controls.h"
#include "admin/jobs/queue_request.h"
#include "admin/request/object_answer.h"
#include "base/err.h"
#include "base/log.h"
#include "broker/limits/lease.h"
#include "broker/session/access.h"

static json_t *read_controls(const struct request *request, uint64_t incarnation)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    json_t *controls;

    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    controls =
        json_of_table(vhost ? queue_controls_table(catalog_view(vhost), incarnation) : STR(""));
    reclaim_unpin(request->node->reclaim, &pin);
    return controls;
}

/* An empty setting is deleted: publishers of a vhost without any skip the look-up. */
static int store(const struct request *request, uint64_t incarnation, const json_t *controls)
{
    const struct identity *by = caller_identity(&request->caller);
    uint8_t name[8];
    uint8_t table[200];
    struct writer w = writer_of(table, sizeof table);
    struct catalog_setting setting = {.kind = SETTING_QUEUE,
                                      .name = queue_setting_name(incarnation, name)};
    int rc = json_write_table(controls, &w);

    setting.value = str_of(table, writer_len(&w));
    if (rc != 0)
        return rc;
    if (setting.value.len > 0)
        return setting_put(request->node, by, request->names[0], &setting, NULL);
    rc = setting_delete(request->node, by, request->names[0], SETTING_QUEUE, setting.name, STR(""));
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* `value` is borrowed; NULL clears the entry. */
static void change(struct request *request, const char *entry, json_t *value)
{
    struct queue_ref queue;
    json_t *controls;
    bool was_set;
    int rc;

    if (!request_finds_queue(request, PERMISSION_CONFIGURE, &queue) ||
        !request_finds_no_old_node(request))
        return;
    controls = read_controls(request, queue.incarnation);
    was_set = json_object_get(controls, entry) != NULL;
    if (value)
        json_object_set(controls, entry, value);
    else
        json_object_del(controls, entry);
    rc = value && was_set && request->must_be_new ? ERR_EXISTS
                                                  : store(request, queue.incarnation, controls);
    json_decref(controls);
    if (rc == 0)
        log_text(LOG_QUEUE, LOG_INFO, "%s is %s for queue '%.*s' in vhost '%.*s'", entry,
                 value ? "set" : "cleared", STR_ARG(request->names[1]), STR_ARG(request->names[0]));
    request_end(request, rc);
}

static void change_pause(struct request *request, json_t *value)
{
    if (str_equals(request->names[2], STR("delivery")))
        change(request, CONTROL_DELIVERY_PAUSED, value);
    else if (str_equals(request->names[2], STR("publishing")))
        change(request, CONTROL_PUBLISHING_PAUSED, value);
    else
        request_refuse(request, REQUEST_BAD, "Only 'delivery' and 'publishing' can be paused");
}

/* Only its own user and administrators may pause an exclusive queue. False: the request is refused. */
static bool may_pause(struct request *request)
{
    const struct queue_record *queue;
    const struct vhost *vhost;
    struct reclaim_pin pin;
    bool is_foreign;

    if (caller_is_administrator(&request->caller))
        return true;
    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    queue = vhost ? view_find_queue(catalog_view(vhost), request->names[1]) : NULL;
    is_foreign = queue && queue->exclusive &&
                 !str_equals(queue->declarer, identity_name(&request->caller.identity));
    reclaim_unpin(request->node->reclaim, &pin);
    if (is_foreign)
        request_refuse(request, REQUEST_NOT_AUTHORISED,
                       "Only an administrator may pause the exclusive queue of another user");
    return !is_foreign;
}

/* Adds the names of the exchanges that are bound to this destination to the keys of `names`. */
static void add_sources(const struct vhost_view *view, const struct hamt *bindings_to,
                        json_t *names)
{
    const struct binding *binding;
    struct hamt_iter iter;

    hamt_iter_init(&iter, bindings_to);
    while ((binding = view_next_binding_to(view, &iter)))
        if (!json_object_getn(names, binding->source.data, binding->source.len))
            json_object_setn_new_nocheck(names, binding->source.data, binding->source.len,
                                         json_null());
}

/* Under a pin. The walk also reaches the names that it adds, because an object keeps their order. */
static int check_sources(const struct request *request, const struct vhost *vhost,
                         struct refusal *refusal)
{
    struct requester by = {.identity = caller_identity(&request->caller)};
    const struct vhost_view *view = catalog_view(vhost);
    const struct queue_record *queue = view_find_queue(view, request->names[1]);
    json_t *names = json_object();
    int rc = 0;

    if (queue)
        add_sources(view, &queue->bindings_to, names);
    for (void *at = json_object_iter(names); at && rc == 0; at = json_object_iter_next(names, at)) {
        struct str name = str_of(json_object_iter_key(at), json_object_iter_key_len(at));
        const struct exchange *exchange = view_find_exchange(view, name);

        rc = check_permission(by, vhost, PERMISSION_CONFIGURE, "exchange", name, refusal);
        if (exchange)
            add_sources(view, &exchange->bindings_to, names);
    }
    json_decref(names);
    return rc;
}

/* The publishers that wait also serve the other queues of their exchanges. So a mere subscriber must not stop them, but only a
 * policymaker, or a user who could delete those exchanges. False: the request is refused. */
static bool may_stop_publishers(struct request *request)
{
    const struct vhost *vhost;
    struct refusal refusal;
    struct reclaim_pin pin;
    int rc;

    if (caller_is_administrator(&request->caller) || (request->caller.tags & TAG_POLICYMAKER))
        return true;
    if (!request_may_use_queue(request, PERMISSION_CONFIGURE))
        return false;
    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    rc = vhost ? check_sources(request, vhost, &refusal) : ERR_NOT_FOUND;
    reclaim_unpin(request->node->reclaim, &pin);
    if (rc != 0)
        object_refuse(request, rc, &refusal);
    return rc == 0;
}

static void put_queue_pause(struct request *request)
{
    bool is_of_publishers = str_equals(request->names[2], STR("publishing"));

    if (may_pause(request) && (!is_of_publishers || may_stop_publishers(request)))
        change_pause(request, json_true());
}

static void delete_queue_pause(struct request *request)
{
    change_pause(request, NULL);
}

static void put_queue_limits(struct request *request)
{
    static const char *const names[] = {LIMIT_PUBLISH_RATE, NULL};
    json_t *rate = json_object_get(request->body, LIMIT_PUBLISH_RATE);
    char reason[300];

    if (json_are_limits(request->body, names, reason, sizeof reason))
        change(request, LIMIT_PUBLISH_RATE, json_integer_value(rate) > 0 ? rate : NULL);
    else
        request_refuse(request, REQUEST_BAD, "%s", reason);
}

static void put_queue_lease(struct request *request)
{
    const json_t *seconds = json_object_get(request->body, "seconds");
    struct queue_ref queue;

    if (!request_finds_queue(request, PERMISSION_CONFIGURE, &queue))
        return;
    if (!json_is_integer(seconds) || (uint64_t)json_integer_value(seconds) > LEASE_MAX_MS / 1000)
        request_refuse(request, REQUEST_BAD, "'seconds' must be a number from 0 to %llu",
                       LEASE_MAX_MS / 1000);
    else
        request_end(request, lease_queue(request->node, queue.incarnation,
                                         (uint64_t)json_integer_value(seconds) * 1000));
}

/* ---- routes ---- */

static const struct admin_operation pause_operations[] = {
    ROUTE("PUT", "/api/queues/*/*/pause/*", put_queue_pause, FOR_MANAGEMENT,
          .help = "pause a queue's 'delivery' or 'publishing'", .vhost = 1,
          .reach = REACH_HOME_OR_HERE),
    ROUTE("DELETE", "/api/queues/*/*/pause/*", delete_queue_pause, FOR_MANAGEMENT,
          .help = "resume a queue's 'delivery' or 'publishing'", .vhost = 1,
          .reach = REACH_HOME_OR_HERE),
};
const struct route_table pause_routes = ROUTE_TABLE(pause_operations);

static const struct admin_operation queue_limit_operations[] = {
    ROUTE("PUT", "/api/queues/*/*/limits", put_queue_limits, FOR_POLICYMAKERS,
          .outsiders = OUTSIDERS_NONE, .help = "{\"max-publish-rate\": 100}, or {} for no limit",
          .vhost = 1, .reach = REACH_HOME_OR_HERE),
    ROUTE("PUT", "/api/queues/*/*/lease", put_queue_lease, FOR_MANAGEMENT,
          .help = "extend the consumer timeout of unacknowledged deliveries: {\"seconds\": 3600}",
          .vhost = 1, .is_parallel = true, .reach = REACH_ALL),
};
const struct route_table queue_limit_routes = ROUTE_TABLE(queue_limit_operations);
