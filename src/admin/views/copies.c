/* SPDX-License-Identifier: Apache-2.0 */
/* Groups of the catalog, and RabbitMQ's columns for them. */
#include "admin/views/copies.h"

#include "admin/request/row.h"
#include "auth/user/pattern.h"
#include "broker/remote/replicas.h"
#include "broker/state/hidden_queue.h"
#include "broker/state/peers.h"
#include "broker/state/pid.h"

/* ---- nodes ---- */

bool home_is_online(const struct node *node, uint32_t home)
{
    return home == node->home || peer_is_heard(node, home);
}

struct str home_name(const struct node *node, uint32_t home)
{
    struct peer_facts facts;

    if (home == node->home)
        return node->settings.name;
    return peer_find(node, home, &facts) ? facts.name : str_of(NULL, 0);
}

bool home_find(const struct node *node, struct str name, uint32_t *out)
{
    struct peer_facts facts = {.home = node->home};
    struct reclaim_pin pin;
    bool is_found;

    reclaim_pin(node->reclaim, &pin);
    is_found = peer_find_named(node, name, &facts) || str_equals(name, node->settings.name);
    reclaim_unpin(node->reclaim, &pin);
    *out = facts.home;
    return is_found && !facts.is_witness;
}

/* ---- one queue ---- */

/* A queue keeps a group of one when its policy is cleared. */
static bool is_mirrored(struct policy_cache *policies, const struct vhost_view *view,
                        const struct replicated_queue *queue)
{
    struct policy_match match;
    struct str mode;

    return queue->group.count > 1 ||
           (policy_find(policies, view, TYPE_CLASSIC, queue->name, &match) &&
            (table_find_longstr(match.definition, STR("ha-mode"), &mode) ||
             table_find_longstr(match.operator_definition, STR("ha-mode"), &mode)));
}

void copies_read(const struct node *node, struct policy_cache *policies,
                 const struct vhost_view *view, const struct queue_record *record,
                 struct copies *out)
{
    const struct replicated_queue *queue = view_find_replicated(view, record->ref.incarnation);
    uint32_t home = queue_home(record);

    *out = (struct copies){
        .type = record->ref.type,
        .group = {.leader = home, .count = 1, .members = {{.node = home, .copy = 1}}}};
    if (queue)
        out->group = queue->group;
    if (record->ref.type != QUEUE_CLASSIC)
        out->kind = COPIES_QUORUM;
    else if (queue && is_mirrored(policies, view, queue))
        out->kind = COPIES_MIRRORED;
    for (uint32_t i = 0; i < out->group.count; i++) {
        struct peer_facts facts;

        out->is_online[i] = home_is_online(node, out->group.members[i].node);
        out->is_drained[i] =
            queue && peer_find(node, out->group.members[i].node, &facts) && facts.is_drained;
    }
    out->majority = group_majority_with(&out->group, replicas_count_witnesses(node, record->name));
    out->missing = replicas_count_missing(node, policies, view, record, &out->group);
    out->has_leader = home_is_online(node, home) && group_copy_of(&out->group, home) != 0 &&
                      (!queue || home != node->home || queue->group.leader_run == node->run);
}

bool copies_find(const struct node *node, struct str vhost, struct str name, struct copies *out)
{
    struct policy_cache policies = {0};
    const struct queue_record *record;
    const struct vhost_view *view;
    const struct vhost *found;
    struct reclaim_pin pin;

    reclaim_pin(node->reclaim, &pin);
    found = catalog_find_vhost(node->catalog, vhost);
    view = found ? catalog_view(found) : NULL;
    record = view && !queue_name_is_hidden(name) ? view_find_queue(view, name) : NULL;
    if (record)
        copies_read(node, &policies, view, record, out);
    reclaim_unpin(node->reclaim, &pin);
    policy_cache_fini(&policies);
    return record != NULL;
}

static bool is_in_minority(const struct copies *copies)
{
    uint32_t voters = 0;

    for (uint32_t i = 0; i < copies->group.count; i++)
        voters += copies->is_online[i] && !copies->group.members[i].is_joining;
    return copies->kind == COPIES_QUORUM && voters > 0 && voters < copies->majority;
}

bool copies_serve(const struct copies *copies)
{
    return copies->has_leader && !is_in_minority(copies);
}

bool copies_are_whole(const struct copies *copies)
{
    for (uint32_t i = 0; i < copies->group.count; i++)
        if (!copies_can_lead(copies, i))
            return false;
    return copies->missing == 0;
}

/* ---- columns ---- */

static const struct member_column {
    const char *name;
    enum copies_kind kind;
    bool only_online;
    bool only_in_sync;
    bool has_pids; /* and only the tools show it */
} columns[] = {
    {"members", COPIES_QUORUM, false, false, false},
    {"online", COPIES_QUORUM, true, false, false},
    {"recoverable_slaves", COPIES_MIRRORED, false, false, false},
    {"slave_nodes", COPIES_MIRRORED, true, false, false},
    {"synchronised_slave_nodes", COPIES_MIRRORED, true, true, false},
    {"slave_pids", COPIES_MIRRORED, true, false, true},
    {"synchronised_slave_pids", COPIES_MIRRORED, true, true, true},
    {"mirror_pids", COPIES_MIRRORED, true, false, true},
    {"synchronised_mirror_pids", COPIES_MIRRORED, true, true, true},
};

static json_t *list_members(const struct node *node, const struct copies *copies,
                            const struct member_column *column, uint64_t incarnation)
{
    json_t *list = json_array();
    char pid[PID_TEXT_MAX];

    for (uint32_t i = 0; i < copies->group.count; i++) {
        const struct group_member *member = &copies->group.members[i];
        struct str name = home_name(node, member->node);
        if (!name.data || (column->only_online && !copies->is_online[i]) ||
            (column->only_in_sync && member->copy == 0) ||
            (copies->kind == COPIES_MIRRORED && member->node == copies->group.leader))
            continue;
        json_array_append_new(
            list, json_of_text(column->has_pids ? copy_pid(name, incarnation, pid) : name));
    }
    return list;
}

void row_add_copies(const struct request *request, json_t *row, const struct copies *copies,
                    uint64_t incarnation)
{
    struct str leader = home_name(request->node, copies->group.leader);
    bool is_quorum = copies->kind == COPIES_QUORUM;

    row_add_word(request, row, "type", queue_type_name(copies->type));
    row_add_text(request, row, "node", leader);
    row_add_word(request, row, "state",
                 is_in_minority(copies) ? "minority"
                 : copies->has_leader   ? "running"
                                        : "down");
    row_add_text(request, row, "leader",
                 is_quorum && copies->has_leader ? leader : str_of(NULL, 0));
    if (copies->missing > 0)
        row_add_number(request, row, "missing_replicas", copies->missing);
    for (const struct member_column *column = columns; column < columns + ARRAY_LEN(columns);
         column++)
        if (column->kind != copies->kind) {
            if (column->kind == COPIES_QUORUM)
                row_add(request, row, column->name, json_null());
        } else if ((request->caller.is_local || !column->has_pids) &&
                   request_wants(request, column->name)) {
            row_add(request, row, column->name,
                    list_members(request->node, copies, column, incarnation));
        }
}

/* ---- many queues ---- */

static void visit_vhost(const struct node *node, const struct vhost *vhost,
                        const struct pattern *names, copies_visitor *visit, void *context)
{
    const struct vhost_view *view = catalog_view(vhost);
    struct policy_cache policies = {0};
    struct visited_queue queue = {.vhost = vhost, .view = view, .policies = &policies};
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->queues);
    while ((queue.record = view_next_queue(&iter)))
        if (!queue.record->is_hidden && pattern_matches(names, queue.record->name)) {
            copies_read(node, &policies, view, queue.record, &queue.copies);
            visit(&queue, context);
        }
    policy_cache_fini(&policies);
}

static void visit_hidden(const struct node *node, const struct vhost *vhost,
                         const struct pattern *names, copies_visitor *visit, void *context)
{
    const struct vhost_view *view = catalog_view(vhost);
    struct policy_cache policies = {0};
    struct visited_queue queue = {.vhost = vhost, .view = view, .policies = &policies};
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->queues);
    while (view->hidden_queues > 0 &&
           (queue.record = (const struct queue_record *)hamt_iter_next(&iter))) {
        if (!queue.record->is_hidden)
            continue;
        queue.exchange = hidden_queue_exchange(view, queue.record->name, queue.record->arguments);
        if (queue.exchange && pattern_matches(names, queue.exchange->name)) {
            copies_read(node, &policies, view, queue.record, &queue.copies);
            visit(&queue, context);
        }
    }
    policy_cache_fini(&policies);
}

typedef void vhost_visitor(const struct node *node, const struct vhost *vhost,
                           const struct pattern *names, copies_visitor *visit, void *context);

static bool read_pattern(struct request *request, struct str text, struct pattern *out)
{
    char error[200];

    if (pattern_init(out, text.len > 0 ? text : STR(".*"), error, sizeof error) == 0)
        return true;
    request_refuse(request, REQUEST_BAD, "'%.*s' is not a valid regular expression: %s",
                   STR_ARG(text), error);
    return false;
}

static bool visit_vhosts(struct request *request, struct str vhost_pattern,
                         struct str queue_pattern, vhost_visitor *in_vhost, copies_visitor *visit,
                         void *context)
{
    struct pattern vhosts = {0};
    struct pattern names = {0};
    bool are_valid = read_pattern(request, vhost_pattern, &vhosts) &&
                     read_pattern(request, queue_pattern, &names);
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    reclaim_pin(request->node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    while (are_valid && (vhost = catalog_next_vhost(&iter)))
        if (caller_sees_vhost(&request->caller, vhost) && pattern_matches(&vhosts, vhost->name))
            in_vhost(request->node, vhost, &names, visit, context);
    reclaim_unpin(request->node->reclaim, &pin);
    pattern_fini(&vhosts);
    pattern_fini(&names);
    return are_valid;
}

bool copies_visit(struct request *request, struct str vhost_pattern, struct str queue_pattern,
                  copies_visitor *visit, void *context)
{
    return visit_vhosts(request, vhost_pattern, queue_pattern, visit_vhost, visit, context);
}

bool copies_visit_hidden(struct request *request, struct str exchange_pattern,
                         copies_visitor *visit, void *context)
{
    return visit_vhosts(request, STR(""), exchange_pattern, visit_hidden, visit, context);
}

struct trouble_count {
    uint32_t here;
    struct copies_trouble found;
};

static void count_trouble(const struct visited_queue *queue, void *context)
{
    const struct copies *copies = &queue->copies;
    struct trouble_count *count = context;

    count->found.unavailable += copies->kind != COPIES_PLAIN && !copies_serve(copies);
    /* An operator cannot change the replicas of an exchange, so it counts only when it does not serve. */
    if (queue->exchange || copies->group.leader != count->here)
        return;
    for (uint32_t i = 0; i < copies->group.count; i++)
        count->found.unsynced += !copies_can_lead(copies, i);
    count->found.degraded += !copies_are_whole(copies);
}

struct copies_trouble copies_count_trouble(const struct node *node)
{
    const struct pattern all = {.kind = PATTERN_ALL};
    struct trouble_count count = {.here = node->home};
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    reclaim_pin(node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while ((node->agreed || replicas_expect_nodes(node)) && (vhost = catalog_next_vhost(&iter))) {
        visit_vhost(node, vhost, &all, count_trouble, &count);
        visit_hidden(node, vhost, &all, count_trouble, &count);
    }
    reclaim_unpin(node->reclaim, &pin);
    return count.found;
}
