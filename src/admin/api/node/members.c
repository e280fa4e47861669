/* SPDX-License-Identifier: Apache-2.0 */
/* Members of replicated queues: how far they are, adding and deleting them, synchronising, choosing the leader. */
#include "admin/api/routes.h"
#include "admin/jobs/orders.h"
#include "admin/views/stream_copies.h"
#include "broker/remote/zones.h"
#include "broker/state/peers.h"

static struct str body_text(const struct request *request, const char *name)
{
    return json_text(json_object_get(request->body, name));
}

/* The queue of the path. `if_classic`: the refusal of a classic queue, or NULL. False: the request is refused. */
static bool find_queue(struct request *request, const char *if_classic, struct copies *out)
{
    if (!copies_find(request->node, request->names[0], request->names[1], out))
        request_refuse(request, REQUEST_NOT_FOUND, "not_found");
    else if (if_classic && out->kind != COPIES_QUORUM)
        request_refuse(request, REQUEST_BAD, "%s", if_classic);
    else
        return true;
    return false;
}

/* A member that is deleted may be down. False: the request is refused. */
static bool find_node(struct request *request, struct str name, enum order_kind kind, uint32_t *out)
{
    if (!home_find(request->node, name, out))
        request_refuse(request, REQUEST_BAD, "Node '%.*s' is not in the cluster, or is a witness",
                       STR_ARG(name));
    else if (kind != ORDER_DELETE_MEMBER && !home_is_online(request->node, *out))
        request_refuse(request, REQUEST_BAD, "node_not_running");
    else
        return true;
    return false;
}

/* Each new member becomes a voter when it has caught up; "voter" waits for that. False: the request is refused. */
static bool read_membership(struct request *request, struct orders *orders)
{
    struct str word = body_text(request, "membership");

    orders->awaits_sync = str_equals(word, STR("voter"));
    if (word.len == 0 || orders->awaits_sync || str_equals(word, STR("promotable")))
        return true;
    request_refuse(request, REQUEST_BAD, "'membership' must be promotable or voter");
    return false;
}

/* ---- status ---- */

struct status {
    struct copies copies;
    struct zones zones;
    bool has_progress;
    struct member_progress progress[GROUP_MEMBERS_MAX];
};

static bool leads(const struct copies *copies, uint32_t i)
{
    return copies->has_leader && copies->group.members[i].node == copies->group.leader;
}

static json_t *describe_member(const struct status *status, uint32_t i, struct str name)
{
    const struct copies *copies = &status->copies;
    bool is_in_sync = copies->group.members[i].copy != 0;

    return json_pack("{s:o, s:b, s:b, s:b, s:b}", "node", json_of_text(name), "leader",
                     leads(copies, i), "online", copies->is_online[i], "synchronised", is_in_sync,
                     "syncing",
                     !is_in_sync && copies->is_online[i] && status->progress[i].is_syncing);
}

static json_t *position(bool is_known, uint64_t value)
{
    return is_known ? json_integer((json_int_t)value) : json_string("undefined");
}

/* Rounds stand for Raft's indexes, and the epoch for its term. */
static json_t *describe_as_raft(const struct status *status, uint32_t i, struct str name)
{
    const struct copies *copies = &status->copies;
    bool is_known = status->has_progress && copies->is_online[i];
    json_t *row = json_pack("{s:o}", "Node Name", json_of_text(name));

    if (status->zones.tag.len > 0)
        json_object_set_new(
            row, "AZ", json_of_text(zones_name(&status->zones, copies->group.members[i].node)));
    json_object_set_new(row, "Raft State",
                        json_string(leads(copies, i)       ? "leader"
                                    : copies->is_online[i] ? "follower"
                                                           : "noproc"));
    if (copies->group.revision != 0)
        json_object_set_new(
            row, "Membership",
            json_string(copies->group.members[i].is_joining ? "promotable" : "voter"));
    json_object_set_new(row, "Log Index", position(is_known, status->progress[i].sent));
    json_object_set_new(row, "Commit Index", position(is_known, status->progress[i].committed));
    json_object_set_new(row, "Snapshot Index", position(false, 0));
    json_object_set_new(row, "Term", position(is_known, copies->group.epoch));
    json_object_set_new(row, "Machine Version", position(false, 0));
    return row;
}

/* The tool's table keeps its columns, which scripts count. */
static json_t *describe_for_api(const struct status *status, uint32_t i, struct str name)
{
    const struct member_progress *progress = &status->progress[i];
    bool is_known = status->has_progress && status->copies.is_online[i];
    json_t *row = describe_as_raft(status, i, name);

    if (!json_object_get(row, "Membership"))
        json_object_set_new(row, "Membership", json_string("voter"));
    json_object_set_new(row, "Last Log Index", position(is_known, progress->sent));
    json_object_set_new(row, "Last Written", position(is_known, progress->synced));
    json_object_set_new(row, "Last Applied", position(is_known, progress->committed));
    return row;
}

/* Under a pin. `out` stays as it is if the queue is gone. */
static void read_zones(const struct request *request, struct zones *out)
{
    const struct vhost *vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    const struct vhost_view *view = vhost ? catalog_view(vhost) : NULL;
    const struct queue_record *record = view ? view_find_queue(view, request->names[1]) : NULL;
    struct policy_cache policies = {0};

    if (record)
        zones_read(request->node, &policies, view, record, out);
    policy_cache_fini(&policies);
}

static void answer_status(struct request *request, const char *if_classic,
                          json_t *(*describe)(const struct status *, uint32_t, struct str))
{
    struct status status = {0};
    const struct replica_group *group = &status.copies.group;
    struct reclaim_pin pin;

    if (!find_queue(request, if_classic, &status.copies))
        return;
    status.has_progress = replicas_read_progress(request->node, request->names[0],
                                                 request->names[1], group, status.progress);
    request_answer(request, json_array());
    reclaim_pin(request->node->reclaim, &pin);
    read_zones(request, &status.zones);
    for (uint32_t i = 0; i < group->count; i++) {
        struct str name = home_name(request->node, group->members[i].node);
        if (name.data)
            json_array_append_new(request->answer, describe(&status, i, name));
    }
    reclaim_unpin(request->node->reclaim, &pin);
}

static void get_queue_members(struct request *request)
{
    answer_status(request, NULL, describe_member);
}

static void get_quorum_status(struct request *request)
{
    answer_status(request, "Cannot get quorum status of a classic queue",
                  request->caller.is_local ? describe_as_raft : describe_for_api);
}

/* ---- one queue ---- */

static void finish_one(struct request *request, struct orders *orders)
{
    if (orders_run(orders, request) == 0)
        request_end(request, 0);
    else
        request_refuse(request, orders->all->is_over ? REQUEST_BAD : REQUEST_UNAVAILABLE, "%s",
                       orders->all->error);
    orders_fini(orders);
}

static void order_one(struct request *request, enum order_kind kind, const char *if_classic)
{
    struct replica_order order = {kind, request->names[0], request->names[1], 0};
    bool needs_node = kind != ORDER_SYNC && kind != ORDER_CANCEL_SYNC;
    struct orders orders = {0};
    struct copies copies;
    struct str node;

    if (!find_queue(request, if_classic, &copies) || !read_membership(request, &orders) ||
        (needs_node &&
         !(request_text(request, "node", &node) && find_node(request, node, kind, &order.node))))
        return;
    if (!needs_node && copies.kind == COPIES_QUORUM) {
        request_refuse(request, REQUEST_BAD, "quorum_queue_not_supported");
        return;
    }
    orders_add(&orders, &order, &copies);
    finish_one(request, &orders);
}

static void add_queue_member(struct request *request)
{
    order_one(request, ORDER_ADD_MEMBER, "Cannot add members to a classic queue");
}

static void delete_queue_member(struct request *request)
{
    order_one(request, ORDER_DELETE_MEMBER, "Cannot delete members from a classic queue");
}

static void put_queue_leader(struct request *request)
{
    order_one(request, ORDER_HAND_OVER, NULL);
}

/* A stream has no process to restart; what is left of a restart is the change of its leader, if another member can lead. */
static void restart_stream(struct request *request)
{
    struct replica_order order = {ORDER_HAND_OVER, request->names[0], request->names[1], 0};
    struct str preferred = body_text(request, "node");
    struct orders orders = {0};
    struct copies copies;

    if (!stream_of_path(request) || !find_queue(request, NULL, &copies))
        return;
    order.node = copies.group.leader;
    for (uint32_t i = 0; i < copies.group.count; i++)
        if (copies_can_lead(&copies, i) && !leads(&copies, i))
            order.node = copies.group.members[i].node;
    if (preferred.len > 0 && !find_node(request, preferred, order.kind, &order.node))
        return;
    orders_add(&orders, &order, &copies);
    finish_one(request, &orders);
}

static void post_queue_action(struct request *request)
{
    struct str action = body_text(request, "action");

    if (str_equals(action, STR("sync")))
        order_one(request, ORDER_SYNC, NULL);
    else if (str_equals(action, STR("cancel_sync")))
        order_one(request, ORDER_CANCEL_SYNC, NULL);
    else
        request_refuse(request, REQUEST_BAD, "'action' must be sync or cancel_sync");
}

/* ---- grow and shrink ---- */

struct resizing {
    struct orders orders;
    enum order_kind kind;
    const struct node *here;
    uint32_t node; /* of grow and shrink */
    uint64_t size; /* of grow_to_count */
    enum queue_type type;
    bool only_even;
};

static void choose(const struct visited_queue *queue, void *context)
{
    struct resizing *all = context;
    const struct replica_group *group = &queue->copies.group;
    const struct replica_order order = {all->kind, queue->vhost->name, queue->record->name,
                                        all->node};
    bool is_member = group_find(group, all->node) != NULL;

    if (queue->copies.type == all->type && is_member == (all->kind == ORDER_DELETE_MEMBER) &&
        (!all->only_even || group->count % 2 == 0))
        orders_add(&all->orders, &order, &queue->copies);
}

/* Finds a node that is no member, in the zone with the fewest members. Each queue begins at another node, so that copies
 * spread. False: all `count` nodes are members. */
static bool choose_node(const uint32_t *nodes, uint32_t count, uint64_t start,
                        const struct zones *zones, const struct replica_group *group, uint32_t *out)
{
    uint32_t fewest = UINT32_MAX;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t node = nodes[(start + i) % count];
        uint32_t members = zones_count_members(zones, group, node);

        if (members < fewest && !group_find(group, node)) {
            fewest = members;
            *out = node;
        }
    }
    return fewest != UINT32_MAX;
}

static void choose_up_to_size(const struct visited_queue *queue, void *context)
{
    struct resizing *all = context;
    struct replica_group group = queue->copies.group;
    struct replica_order order = {ORDER_ADD_MEMBER, queue->vhost->name, queue->record->name, 0};
    uint32_t nodes[PEERS_MAX + 1];
    uint32_t count = 0;
    struct peer_facts facts;
    struct hamt_iter iter;
    struct zones zones;

    if (queue->record->ref.type != QUEUE_QUORUM || (all->only_even && group.count % 2 != 0))
        return;
    zones_read(all->here, queue->policies, queue->view, queue->record, &zones);
    peers_iter_init(&iter, all->here);
    while (peer_next(&iter, &facts) && count < ARRAY_LEN(nodes))
        if (!facts.is_witness && home_is_online(all->here, facts.home) &&
            !group_find(&group, facts.home))
            nodes[count++] = facts.home;
    while (group.count < all->size &&
           choose_node(nodes, count, queue->record->ref.incarnation, &zones, &group, &order.node)) {
        orders_add(&all->orders, &order, &queue->copies);
        if (!group_add(&group, order.node, true))
            return; /* the order fails, and tells the operator that the group is full */
    }
}

static json_t *describe_outcomes(const struct orders *orders, bool only_errors)
{
    json_t *rows = json_array();

    for (size_t i = 0; i < orders->count; i++) {
        const struct order *order = &orders->all[i];
        if (order->error || !only_errors)
            json_array_append_new(
                rows, json_pack("{s:o, s:o, s:i, s:o}", "vhost", json_of_text(order->vhost), "name",
                                json_of_text(order->name), "size", (int)order->copies.group.count,
                                "result",
                                order->error ? json_sprintf("error: %s", order->error)
                                             : json_string("ok")));
    }
    return rows;
}

static bool visit_matching(struct request *request, copies_visitor *visit, void *context)
{
    return copies_visit(request, body_text(request, "vhost_pattern"),
                        body_text(request, "queue_pattern"), visit, context);
}

/* The tools get a row for each queue. */
static void resize(struct request *request, struct resizing all, copies_visitor *choose_orders)
{
    size_t failed;

    all.type = request_has_flag(request, "streams") ? QUEUE_STREAM : QUEUE_QUORUM;
    if (!read_membership(request, &all.orders) || !visit_matching(request, choose_orders, &all))
        return;
    failed = orders_run(&all.orders, request);
    if (request->caller.is_local)
        request_answer(request, describe_outcomes(&all.orders, json_is_true(json_object_get(
                                                                   request->body, "errors_only"))));
    else if (failed > 0)
        request_refuse(request, REQUEST_UNAVAILABLE, "%zu of %zu queues were not changed", failed,
                       all.orders.count);
    else
        request_end(request, 0);
    orders_fini(&all.orders);
}

/* False: the request is refused. */
static bool read_strategy(struct request *request, struct resizing *all)
{
    struct str strategy = body_text(request, "strategy");

    all->only_even = str_equals(strategy, STR("even"));
    if (all->only_even || str_equals(strategy, STR("all")))
        return true;
    request_refuse(request, REQUEST_BAD, "'strategy' must be all or even");
    return false;
}

static void grow_queues(struct request *request)
{
    struct resizing all = {.kind = ORDER_ADD_MEMBER};

    if (read_strategy(request, &all) && find_node(request, request->names[0], all.kind, &all.node))
        resize(request, all, choose);
}

static void grow_queues_to_count(struct request *request)
{
    struct resizing all = {.here = request->node, .size = json_count(request->body, "count")};

    if (all.size == 0)
        request_refuse(request, REQUEST_BAD, "the node count must be a number greater than 0");
    else if (read_strategy(request, &all))
        resize(request, all, choose_up_to_size);
}

static void shrink_queues(struct request *request)
{
    struct resizing all = {.kind = ORDER_DELETE_MEMBER};

    if (find_node(request, request->names[0], all.kind, &all.node))
        resize(request, all, choose);
}

/* ---- force_checkpoint ---- */

static void start_checkpoint(struct request *request)
{
    atomic_store(&request->node->wants_checkpoint, true);
    shard_poke(request->node->shards->shards[CATALOG_SHARD]);
    request_end(request, 0);
}

static void add_state(const struct visited_queue *queue, void *context)
{
    struct request *request = context;
    bool serves = copies_serve(&queue->copies);

    if (queue->record->ref.type == QUEUE_QUORUM &&
        !(serves && json_is_true(json_object_get(request->body, "errors_only"))))
        json_array_append_new(
            request->answer, json_pack("{s:o, s:o, s:s}", "vhost", json_of_text(queue->vhost->name),
                                       "name", json_of_text(queue->record->name), "result",
                                       serves ? "ok" : "error: the queue is down"));
}

/* A node's checkpoint covers all its queues, so the patterns only choose the rows. */
static void force_checkpoints(struct request *request)
{
    json_decref(request->program->send_on(request->program->program, NULL, "POST",
                                          "/api/node/checkpoint", request->body));
    start_checkpoint(request);
    request_answer(request, json_array());
    (void)visit_matching(request, add_state, request);
}

/* ---- routes ---- */

static const struct admin_operation replica_operations[] = {
    ROUTE("GET", "/api/queues/*/*/replicas", get_queue_members, FOR_MANAGEMENT,
          .help = "list the replicas of a queue", .vhost = 1, .reach = REACH_HOME_OR_HERE),
    ROUTE("POST", "/api/queues/*/*/actions", post_queue_action, FOR_ADMINISTRATORS,
          .help = "synchronise mirrors: {\"action\": \"sync\"} or cancel_sync", .vhost = 1,
          .is_parallel = true),
    ROUTE("PUT", "/api/queues/*/*/leader", put_queue_leader, FOR_ADMINISTRATORS,
          .help = "transfer leadership: {\"node\": \"rabbit@b\"}", .vhost = 1, .is_parallel = true),
    ROUTE("GET", "/api/queues/quorum/*/*/status", get_quorum_status, FOR_MANAGEMENT,
          .help = "status of each member of a quorum queue", .vhost = 1,
          .reach = REACH_HOME_OR_HERE),
    ROUTE("POST", "/api/queues/quorum/*/*/replicas/add", add_queue_member, FOR_ADMINISTRATORS,
          .restriction = RESTRICT_REPLICAS, .help = "add a member: {\"node\": \"rabbit@b\"}",
          .vhost = 1, .is_parallel = true),
    ROUTE("DELETE", "/api/queues/quorum/*/*/replicas/delete", delete_queue_member,
          FOR_ADMINISTRATORS, .restriction = RESTRICT_REPLICAS,
          .help = "delete a member: {\"node\": \"rabbit@b\"}", .vhost = 1, .is_parallel = true),
    ROUTE("POST", "/api/queues/quorum/replicas/on/*/grow", grow_queues, FOR_ADMINISTRATORS,
          .restriction = RESTRICT_REPLICAS,
          .help = "add a node to quorum queues: {\"strategy\": \"all\"}", .is_parallel = true),
    ROUTE("DELETE", "/api/queues/quorum/replicas/on/*/shrink", shrink_queues, FOR_ADMINISTRATORS,
          .restriction = RESTRICT_REPLICAS, .help = "remove a node from all quorum queues",
          .is_parallel = true),
    ROUTE("POST", "/api/cluster/grow-queues", grow_queues_to_count, FOR_TOOLS, .is_parallel = true),
    ROUTE("POST", "/api/cluster/checkpoint", force_checkpoints, FOR_TOOLS, .is_parallel = true),
    ROUTE("POST", "/api/node/checkpoint", start_checkpoint, FOR_TOOLS, .is_parallel = true),
    ROUTE("POST", "/api/node/replica-orders", take_replica_orders, FOR_TOOLS, .is_parallel = true),
};
const struct route_table replica_routes = ROUTE_TABLE(replica_operations);

static const struct admin_operation stream_restart_operations[] = {
    ROUTE("POST", "/api/stream/*/*/restart", restart_stream, FOR_TOOLS, .is_parallel = true),
};
const struct route_table stream_restart_routes = ROUTE_TABLE(stream_restart_operations);
