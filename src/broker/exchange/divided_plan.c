/* SPDX-License-Identifier: Apache-2.0 */
/* A plan first corrects the bindings that exist. When they are right, it adds what is missing, number by number. */
#include "broker/exchange/divided_plan.h"

#include "base/array.h"
#include "base/mem.h"
#include "broker/policy/policy.h"
#include "broker/state/peers.h"

#include <stdlib.h>

/* A node that is to have queues of the exchange. */
struct member {
    struct str name;
    uint32_t home;
    bool is_reachable;
};

struct planner {
    const struct node *node;
    const struct vhost_view *view;
    const struct exchange *exchange;
    struct division division;
    struct divided_plan *plan;
    bool only_binds;
    uint32_t *bound; /* For each number, it counts the queues that are bound. */
    struct member *members;
    uint32_t member_count;
    bool has_older_member; /* Unlike peers_have_older, this never lags behind the catalog. */
};

static bool is_full(const struct divided_plan *plan)
{
    return plan->count == DIVIDED_PLAN_MAX;
}

/* A full plan ignores the change. The next plan finds it again, because it is made from the catalog. */
static void add(struct divided_plan *plan, struct divided_change change)
{
    if (is_full(plan))
        return;
    change.queue = arena_copy(&plan->arena, change.queue);
    change.routing_key = arena_copy(&plan->arena, change.routing_key);
    plan->changes[plan->count++] = change;
}

static void add_binding(const struct planner *planner, struct str queue)
{
    add(planner->plan, (struct divided_change){.action = DIVIDED_BIND,
                                               .queue = queue,
                                               .routing_key = planner->division.routing_key});
}

static bool is_bound(const struct planner *planner, const struct queue_record *queue)
{
    const struct binding *binding;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &queue->bindings_to);
    while ((binding = view_next_binding_to(planner->view, &iter)))
        if (binding->arguments.len == 0 && str_equals(binding->source, planner->exchange->name) &&
            str_equals(binding->routing_key, planner->division.routing_key))
            return true;
    return false;
}

/* ---- the bindings that exist ---- */

/* The new binding comes before the old one goes, because an auto-delete exchange would end in between. */
static void check_binding(struct planner *planner, const struct binding *binding, uint32_t number)
{
    bool is_needed = number < planner->division.queues;

    if (is_needed && str_equals(binding->routing_key, planner->division.routing_key))
        planner->bound[number]++;
    else if (is_needed && !is_bound(planner, view_find_queue(planner->view, binding->destination)))
        add_binding(planner, binding->destination);
    else
        add(planner->plan, (struct divided_change){.action = DIVIDED_UNBIND,
                                                   .queue = binding->destination,
                                                   .routing_key = binding->routing_key});
}

static void check_bindings(struct planner *planner)
{
    const struct binding *binding;
    struct hamt_iter iter;
    uint32_t number;

    hamt_iter_init(&iter, &planner->exchange->bindings_from);
    while (!is_full(planner->plan) && (binding = view_next_binding(&iter)))
        if (binding->arguments.len == 0 && divided_read_number(binding, &number))
            check_binding(planner, binding, number);
}

/* ---- the nodes ---- */

static int compare_members(const void *a, const void *b)
{
    return str_compare(((const struct member *)a)->name, ((const struct member *)b)->name);
}

/* The members are sorted, so that two nodes that plan at the same time ask for the same queues. */
static void list_members(struct planner *planner)
{
    const struct node *node = planner->node;
    struct peer_facts facts;
    struct hamt_iter iter;
    uint32_t capacity = 0;

    ARRAY_RESERVE(planner->members, capacity, 1, 8);
    peers_iter_init(&iter, node);
    while (node->agreed && peer_next(&iter, &facts)) {
        if (facts.is_witness)
            continue;
        planner->has_older_member |= facts.home != node->home && facts.version < PEER_VERSION_0_12;
        ARRAY_RESERVE(planner->members, capacity, planner->member_count + 1, 8);
        planner->members[planner->member_count++] = (struct member){
            facts.name, facts.home, facts.home == node->home || peer_is_heard(node, facts.home)};
    }
    if (planner->member_count == 0)
        planner->members[planner->member_count++] =
            (struct member){node->settings.name, node->home, true};
    qsort(planner->members, planner->member_count, sizeof *planner->members, compare_members);
}

/* Older nodes cannot spread their consumers over the queues of several nodes. */
static enum divided_layout choose_layout(const struct planner *planner, bool has_joined)
{
    uint32_t most = 0;

    for (uint32_t number = 0; number < planner->division.queues; number++)
        most = MAX(most, planner->bound[number]);
    if (planner->has_older_member || (most == 1 && !has_joined))
        return DIVIDED_ONE_SET;
    return DIVIDED_SET_PER_NODE;
}

/* ---- what is missing ---- */

static const struct queue_record *find_queue_of(const struct planner *planner,
                                                const struct member *member, uint32_t number)
{
    char text[DIVIDED_NAME_MAX];

    return view_find_queue(planner->view,
                           divided_name(member->name, planner->exchange->name, number, text));
}

static void add_queue(const struct planner *planner, enum divided_action action,
                      const struct member *member, uint32_t number)
{
    char text[DIVIDED_NAME_MAX];
    struct str name = divided_name(member->name, planner->exchange->name, number, text);

    if (name.len > 0 && !planner->only_binds)
        add(planner->plan, (struct divided_change){action, name, STR(""), member->home});
}

static void complete_one_set(const struct planner *planner, uint32_t number)
{
    const struct member own = {.name = planner->node->settings.name};
    const struct queue_record *queue = find_queue_of(planner, &own, number);

    if (planner->bound[number] > 0)
        return;
    for (uint32_t i = 0; i < planner->member_count && !queue; i++)
        queue = find_queue_of(planner, &planner->members[i], number);
    if (queue)
        add_binding(planner, queue->name);
    else
        add_queue(planner, DIVIDED_DECLARE, &own, number);
}

/* Every node needs one queue with this number. An imported queue has the name of a node that is not in the cluster, and
 * counts as the queue of a node that has none. So an import does not double the queues that need consumers. */
static void complete_all_sets(const struct planner *planner, uint32_t number)
{
    uint32_t stand_ins = planner->bound[number];

    for (uint32_t i = 0; i < planner->member_count; i++) {
        const struct queue_record *queue = find_queue_of(planner, &planner->members[i], number);

        if (queue && is_bound(planner, queue))
            stand_ins--;
        else if (queue)
            add_binding(planner, queue->name);
    }
    for (uint32_t i = 0; i < planner->member_count; i++) {
        const struct member *member = &planner->members[i];

        if (find_queue_of(planner, member, number))
            continue;
        if (stand_ins > 0)
            stand_ins--;
        else if (member->is_reachable)
            add_queue(planner, DIVIDED_DECLARE_AT_HOME, member, number);
    }
}

static void complete(struct planner *planner, struct divided_progress *progress)
{
    list_members(planner);
    if (progress->layout == DIVIDED_UNDECIDED)
        progress->layout = choose_layout(planner, progress->has_joined);
    for (uint32_t number = progress->next;
         number < planner->division.queues && !is_full(planner->plan); number++) {
        if (progress->layout == DIVIDED_ONE_SET)
            complete_one_set(planner, number);
        else
            complete_all_sets(planner, number);
        if (planner->plan->count == 0)
            progress->next = number + 1;
    }
    mem_free(planner->members);
}

void divided_plan_make(struct broker_shard *here, const struct vhost *vhost, struct str exchange,
                       struct divided_progress *progress, struct divided_plan *plan)
{
    struct planner planner = {.node = here->node,
                              .view = broker_view(here, vhost),
                              .plan = plan,
                              .only_binds = progress->only_binds};

    *plan = (struct divided_plan){0};
    planner.exchange = view_find_exchange(planner.view, exchange);
    if (!planner.exchange)
        return;
    plan->is_durable = planner.exchange->durable;
    (void)policy_divides(&here->policies, planner.view, exchange, &planner.division);
    planner.bound = mem_alloc_zero((planner.division.queues + 1) * sizeof *planner.bound);
    check_bindings(&planner);
    if (plan->count == 0)
        complete(&planner, progress);
    mem_free(planner.bound);
}

void divided_plan_fini(struct divided_plan *plan)
{
    arena_fini(&plan->arena);
}
