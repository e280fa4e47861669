/* SPDX-License-Identifier: Apache-2.0 */
/* Which nodes should have a copy of a queue: RabbitMQ's ha-* policies, and the size of a quorum queue's group. */
#include "base/log.h"
#include "base/mem.h"
#include "broker/session/far.h"
#include "broker/remote/replicas_internal.h"
#include "broker/remote/zones.h"
#include "broker/state/peers.h"
#include "core/mqtt_names.h"
#include "core/table.h"

/* A stream that names no size grows until it can lose a node. Further nodes do not get all of its data unasked. */
#define STREAM_GROWTH_SIZE 3U
/* The queue of an MQTT shared subscription has this many replicas, unless a policy has ha-mode. */
#define SHARE_REPLICAS 3U
#define DEFAULT_MIRRORING_ROOM 128U

/* ---- what policies say ---- */

/* An MQTT shared subscription belongs to no node, so its queue must outlive each of them. Mirrors, unlike the type quorum, can
 * be added to an existing queue, and change neither its policies nor its delivery limit. Two nodes cannot fail over, and there
 * a mirror would make the queue depend on both. */
static bool is_mirrored_by_default(const struct node *node, struct str name, enum queue_type type)
{
    return type == QUEUE_CLASSIC && mqtt_names_share_queue(name) &&
           catalog_settings(node->catalog)->kinds[SETTING_CLUSTER_NODE].entries.count > 2;
}

/* A mirror that lacks confirmed messages never takes over. */
static void write_default_mirroring(struct writer *w)
{
    table_put_longstr(w, STR("ha-mode"), STR("exactly"));
    table_put_i32(w, STR("ha-params"), SHARE_REPLICAS);
    table_put_longstr(w, STR("ha-sync-mode"), STR("automatic"));
    table_put_longstr(w, STR("ha-promote-on-failure"), STR("when-synced"));
}

/* Policy, operator policy and default mirroring together, as a table. Freed by: free_definition. */
static struct str find_definition(const struct node *node, struct policy_cache *policies,
                                  const struct vhost_view *view, struct str name,
                                  enum queue_type type)
{
    bool has_default = is_mirrored_by_default(node, name, type);
    struct policy_match match;
    struct writer w;
    struct str mode;
    size_t size;

    if (!policy_find(policies, view, type_bit_of(type), name, &match) && !has_default)
        return (struct str){0};
    size = match.definition.len + match.operator_definition.len + DEFAULT_MIRRORING_ROOM;
    w = writer_of(mem_alloc(size), size);
    policy_write_effective(&match, &w);
    if (has_default && !table_find_longstr(writer_text(&w), STR("ha-mode"), &mode))
        write_default_mirroring(&w);
    return str_of(w.start, writer_len(&w));
}

static void free_definition(struct str definition)
{
    mem_free((void *)(uintptr_t)definition.data);
}

static bool says(struct str definition, struct str key, struct str word)
{
    struct str value;
    return table_find_longstr(definition, key, &value) && str_equals(value, word);
}

static uint32_t number_or(struct str table, struct str key, uint32_t otherwise)
{
    int64_t number;
    return table_find_integer(table, key, &number) && number > 0
               ? (uint32_t)MIN(number, (int64_t)UINT32_MAX)
               : otherwise;
}

/* A witness stores no messages, so a majority that includes one may have a single disk. That is acceptable only for deduplication
 * keys and recent histories. For all other queues, also that of a delayed exchange, this returns 0. */
uint32_t replicas_count_witnesses(const struct node *node, struct str queue)
{
    struct peer_facts facts;
    struct hamt_iter iter;
    uint32_t witnesses = 0;

    if (!queue_name_is_memory(queue))
        return 0;
    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts))
        witnesses += facts.is_witness;
    return witnesses;
}

struct replica_policy replicas_policy(struct broker_shard *here, const struct vhost_view *view,
                                      const struct queue *queue)
{
    struct replica_policy policy = {.syncs_by_itself = true,
                                    .sync_batch = replicas_here(here)->settings.sync_batch,
                                    .witnesses = replicas_count_witnesses(here->node, queue->name)};
    struct str definition;

    if (queue->ref.type != QUEUE_CLASSIC)
        return policy;
    definition = find_definition(here->node, &here->policies, view, queue->name, QUEUE_CLASSIC);
    policy.syncs_by_itself = says(definition, STR("ha-sync-mode"), STR("automatic"));
    policy.promotes_on_failure =
        !says(definition, STR("ha-promote-on-failure"), STR("when-synced"));
    policy.promotes_on_shutdown = says(definition, STR("ha-promote-on-shutdown"), STR("always"));
    policy.sync_bytes_per_s = replicas_here(here)->settings.sync_bytes_per_s;
    policy.sync_batch = number_or(definition, STR("ha-sync-batch-size"), policy.sync_batch);
    free_definition(definition);
    return policy;
}

/* ---- nodes ---- */

struct candidates {
    uint32_t count;
    uint32_t nodes[PEERS_MAX + 1];
};

/* The nodes that can have a copy, beside the leader. */
static void find_candidates(const struct node *node, uint32_t leader, struct candidates *out)
{
    struct peer_facts facts;
    struct hamt_iter iter;

    out->count = 0;
    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts) && out->count < ARRAY_LEN(out->nodes))
        if (facts.home != leader && !facts.is_witness)
            out->nodes[out->count++] = facts.home;
}

bool replicas_may_begin(const struct node *node)
{
    struct candidates candidates;

    find_candidates(node, node->home, &candidates);
    return candidates.count + !node->settings.is_witness > 1 &&
           !atomic_load(&node->peers.has_old_node);
}

/* An older node would neither plan the group of a hidden queue nor know a memory queue. */
bool replicas_serve_exchanges(const struct node *node)
{
    return node->agreed && !peers_have_older(node, PEER_VERSION_0_12) && replicas_may_begin(node);
}

/* An older node could not read such a declaration. */
bool replicas_will_form_group(const struct node *node, struct str arguments)
{
    return node->agreed && queue_arguments_type(arguments) != QUEUE_CLASSIC &&
           !peers_have_older(node, PEER_VERSION_0_12) && replicas_may_begin(node);
}

bool replicas_hear_majority(const struct node *node, const struct replicated_queue *queue)
{
    const struct replica_group *group = &queue->group;
    uint32_t voters = 0;

    for (uint32_t i = 0; i < group->count; i++)
        voters += !group->members[i].is_joining && (group->members[i].node == node->home ||
                                                    peer_is_heard(node, group->members[i].node));
    return voters >= group_majority(group) ||
           voters >= group_majority_with(group, replicas_count_witnesses(node, queue->name));
}

bool replicas_are_wanted(struct broker_shard *here, const struct vhost_view *view,
                         const struct queue_record *queue)
{
    struct str definition;
    struct str mode;
    bool is_mirrored;

    if (!here->node->agreed || queue->exclusive)
        return false;
    if (queue->awaits_group)
        return true;
    if (queue->is_hidden)
        return queue->durable && replicas_serve_exchanges(here->node);
    if (queue->ref.type != QUEUE_CLASSIC)
        return replicas_may_begin(here->node);
    definition = find_definition(here->node, &here->policies, view, queue->name, QUEUE_CLASSIC);
    is_mirrored = table_find_longstr(definition, STR("ha-mode"), &mode);
    free_definition(definition);
    return is_mirrored && replicas_may_begin(here->node);
}

/* ---- queues that are born with too few members ---- */

/* The size that a stream names; or `otherwise`. */
static uint32_t stream_size(struct str arguments, struct str definition, uint32_t otherwise)
{
    return number_or(definition, STR("initial-cluster-size"),
                     number_or(arguments, STR("x-initial-cluster-size"), otherwise));
}

/* How many members a quorum queue or stream has asked for. */
static uint32_t wanted_size(const struct node *node, struct str arguments, struct str definition)
{
    const struct replicas_settings *settings = replicas_settings_of(node);
    uint32_t size =
        queue_arguments_type(arguments) == QUEUE_STREAM
            ? stream_size(arguments, definition, MAX(settings->size_hint, STREAM_GROWTH_SIZE))
            : number_or(arguments, STR("x-quorum-initial-group-size"),
                        settings->initial_group_size);

    return MIN(size, GROUP_PLANNED_MAX);
}

static uint32_t find_wanted_size(const struct node *node, struct policy_cache *policies,
                                 const struct vhost_view *view, struct str name,
                                 struct str arguments)
{
    struct str definition =
        find_definition(node, policies, view, name, queue_arguments_type(arguments));
    uint32_t size = wanted_size(node, arguments, definition);

    free_definition(definition);
    return size;
}

/* How many nodes can have a member, if the cluster has at least `size` nodes. Witnesses cannot. */
static uint32_t count_places(const struct node *node, uint32_t size)
{
    struct peer_facts facts;
    struct hamt_iter iter;
    uint32_t witnesses = 0;
    uint32_t nodes = 0;

    peers_iter_init(&iter, node);
    for (; peer_next(&iter, &facts); nodes++)
        witnesses += facts.is_witness;
    return MAX(nodes, MAX(size, 1U)) - witnesses;
}

/* An older node could read neither the declaration nor the group of such a queue. */
bool replicas_would_be_short(struct broker_shard *here, const struct vhost_view *view,
                             struct str name, struct str arguments)
{
    const struct node *node = here->node;

    return queue_arguments_type(arguments) != QUEUE_CLASSIC &&
           !peers_have_older(node, PEER_VERSION_0_8) &&
           count_places(node, 0) < find_wanted_size(node, &here->policies, view, name, arguments);
}

/* The first group takes this over from the declaration. */
static bool is_growing(const struct queue_record *queue, const struct replica_group *group)
{
    return queue->ref.type != QUEUE_CLASSIC &&
           (group->revision == 0 ? queue->is_born_short : group->is_growing);
}

uint32_t replicas_size_hint(const struct node *node)
{
    return replicas_settings_of(node)->size_hint;
}

bool replicas_expect_nodes(const struct node *node)
{
    return replicas_settings_of(node)->size_hint > 1;
}

/* ---- queues that have too few members ---- */

/* The size to which a quorum queue grows by its policy or arguments; else `otherwise`. */
static uint32_t target_size(struct str arguments, struct str definition, uint32_t otherwise)
{
    return MAX(number_or(definition, STR("target-group-size"), otherwise),
               number_or(arguments, STR("x-quorum-target-group-size"), 1));
}

static uint32_t configured_target_size(const struct node *node)
{
    const struct replicas_settings *settings = replicas_settings_of(node);

    return settings->reconciles ? settings->target_group_size : 1;
}

static bool has_name(struct str names, struct str name)
{
    struct table_value value;
    struct table_iter iter;

    table_iter_init(&iter, names);
    while (array_next(&iter, &value))
        if (value.tag == 'S' && str_equals(value.bytes, name))
            return true;
    return false;
}

static uint32_t wanted_mirrors(const struct node *node, struct str definition)
{
    struct table_value names;
    struct peer_facts facts;
    struct hamt_iter iter;
    uint32_t listed = 0;

    if (says(definition, STR("ha-mode"), STR("all")))
        return GROUP_PLANNED_MAX;
    if (!table_find(definition, STR("ha-params"), &names) || names.tag != 'A')
        return number_or(definition, STR("ha-params"), 1);
    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts))
        listed += !facts.is_witness && has_name(names.bytes, facts.name);
    return listed;
}

/* The policy key target-group-size replaces the initial size, so that an operator can make a smaller size the right one. */
static uint32_t asked_size(const struct node *node, const struct queue_record *queue,
                           struct str definition, bool grows)
{
    uint32_t initial;

    if (queue->is_hidden)
        return GROUP_PLANNED_MAX;
    if (queue->ref.type == QUEUE_CLASSIC)
        return wanted_mirrors(node, definition);
    initial = wanted_size(node, queue->arguments, definition);
    if (queue->ref.type == QUEUE_STREAM)
        return initial;
    return MAX(grows ? initial : 1, target_size(queue->arguments, definition,
                                                MAX(initial, configured_target_size(node))));
}

uint32_t replicas_count_missing(const struct node *node, struct policy_cache *policies,
                                const struct vhost_view *view, const struct queue_record *queue,
                                const struct replica_group *group)
{
    bool grows = is_growing(queue, group);
    struct str definition;
    uint32_t size;

    if (queue->ref.type == QUEUE_CLASSIC && group->revision == 0)
        return 0; /* no policy has mirrored it */
    size = MIN(count_places(node, grows ? replicas_size_hint(node) : 0), GROUP_PLANNED_MAX);
    if (group->count >= size)
        return 0;
    definition = find_definition(node, policies, view, queue->name, queue->ref.type);
    size = MIN(size, asked_size(node, queue, definition, grows));
    free_definition(definition);
    return size - MIN(size, group->count);
}

/* ---- plans ---- */

struct plan {
    struct replica *replica; /* the leader; NULL for a first group that another node plans */
    struct replica_host *host;
    const struct queue_record *queue;
    struct replica_group *next;
    bool is_first; /* of a new queue, which has committed nothing */
    const struct node *node;
    struct candidates candidates;
    struct zones zones;
};

enum node_fitness { NODE_IS_READY, NODE_IS_DRAINED, NODE_IS_DOWN };

static enum node_fitness fitness(const struct plan *plan, uint32_t node)
{
    struct replica_host *host = plan->host;

    if (replica_host_misses(host, node))
        return NODE_IS_DOWN;
    return host->events->is_drained(host, node) ? NODE_IS_DRAINED : NODE_IS_READY;
}

/* The members that count for a zone. A mirror that is down does not, because it is being replaced. */
static struct replica_group lasting_members(const struct plan *plan)
{
    struct replica_group lasting = *plan->next;

    for (uint32_t i = 0; i < plan->next->count; i++)
        if (plan->queue->ref.type == QUEUE_CLASSIC &&
            fitness(plan, plan->next->members[i].node) == NODE_IS_DOWN)
            group_remove(&lasting, plan->next->members[i].node);
    return lasting;
}

/* Finds a node in the zone with the fewest members, and there the fittest. Each queue begins at another node, so that copies
 * spread. False: no node is fit enough. */
static bool choose_node(const struct plan *plan, enum node_fitness worst, uint32_t *out)
{
    const struct replica_group lasting = lasting_members(plan);
    const struct candidates *candidates = &plan->candidates;
    uint64_t start = plan->queue->ref.incarnation;
    uint32_t best = UINT32_MAX;

    for (uint32_t i = 0; i < candidates->count; i++) {
        uint32_t node = candidates->nodes[(start + i) % candidates->count];
        uint32_t rank;

        if (group_find(plan->next, node) || fitness(plan, node) > worst)
            continue;
        rank = zones_count_members(&plan->zones, &lasting, node) * (NODE_IS_DOWN + 1U) +
               fitness(plan, node);
        if (rank < best) {
            best = rank;
            *out = node;
        }
    }
    return best != UINT32_MAX;
}

static uint32_t count_down(const struct plan *plan)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < plan->next->count; i++)
        count += fitness(plan, plan->next->members[i].node) == NODE_IS_DOWN;
    return count;
}

static void warn_of_unknown_tag(const struct plan *plan)
{
    if (plan->zones.tag.len > 0 && plan->zones.count == 0)
        log_warn_rarely("no node has the tag that member-placement-tag names, so replicas are not "
                        "spread over zones. Set node_tags.NAME on each node",
                        "queue='%.*s' tag='%.*s'", STR_ARG(plan->queue->name),
                        STR_ARG(plan->zones.tag));
}

/* A node that is down is preferred for its zone only while the other members still make a majority. */
static void grow_to(struct plan *plan, uint32_t size, enum node_fitness worst, bool is_joining)
{
    uint32_t node;

    size = MIN(size, MIN(plan->candidates.count + 1, GROUP_PLANNED_MAX));
    while (plan->next->count < size) {
        bool needs_running = worst == NODE_IS_DOWN && 2 * (count_down(plan) + 1) >= size;

        if (!(needs_running && choose_node(plan, NODE_IS_DRAINED, &node)) &&
            !choose_node(plan, worst, &node))
            return;
        (void)group_add(plan->next, node, is_joining);
        warn_of_unknown_tag(plan);
    }
}

enum member_state { MEMBER_IS_DOWN, MEMBER_IS_BEHIND, MEMBER_IS_IN_SYNC };

static enum member_state state_of(const struct plan *plan, const struct group_member *member)
{
    if (fitness(plan, member->node) == NODE_IS_DOWN)
        return MEMBER_IS_DOWN;
    return member->copy != 0 ? MEMBER_IS_IN_SYNC : MEMBER_IS_BEHIND;
}

/* Finds the mirror that is missed least: one in the zone with the most members, there one that is behind, and then the
 * youngest. Mirrors that are down are left out. Returns NULL if there is no other. */
static const struct group_member *choose_spare(const struct plan *plan)
{
    const struct replica_group lasting = lasting_members(plan);
    const struct group_member *spare = NULL;
    uint32_t best = 0;

    for (uint32_t i = 0; i < plan->next->count; i++) {
        const struct group_member *member = &plan->next->members[i];
        enum member_state state = state_of(plan, member);
        uint32_t rank = 2 * zones_count_members(&plan->zones, &lasting, member->node) +
                        (state == MEMBER_IS_BEHIND);

        if (member->node != plan->next->leader && state != MEMBER_IS_DOWN && rank >= best) {
            best = rank;
            spare = member;
        }
    }
    return spare;
}

static bool add_mirror(struct plan *plan, uint32_t node)
{
    return plan->next->count < GROUP_PLANNED_MAX && group_add(plan->next, node, false);
}

/* Restarts make mirrors move, so a zone that has lost its mirror in this way must get one again. */
static void add_in_emptier_zone(struct plan *plan)
{
    const struct replica_group lasting = lasting_members(plan);
    const struct group_member *spare = choose_spare(plan);
    uint32_t node;

    if (spare && choose_node(plan, NODE_IS_READY, &node) &&
        zones_count_members(&plan->zones, &lasting, node) + 1 <
            zones_count_members(&plan->zones, &lasting, spare->node))
        (void)add_mirror(plan, node);
}

static uint32_t count_in_state(const struct plan *plan, enum member_state state)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < plan->next->count; i++)
        count += state_of(plan, &plan->next->members[i]) == state;
    return count;
}

/* A mirror in sync stays until `size` others are in sync. */
static void remove_spares(struct plan *plan, uint32_t size)
{
    const struct group_member *spare;

    while (plan->next->count > size + count_down(plan) && (spare = choose_spare(plan)) &&
           (spare->copy == 0 || count_in_state(plan, MEMBER_IS_IN_SYNC) > size))
        group_remove(plan->next, spare->node);
}

/* The youngest first. */
static void remove_down(struct plan *plan, uint32_t size)
{
    struct replica_group *next = plan->next;

    for (uint32_t i = next->count; i-- > 0 && next->count > size;)
        if (next->members[i].node != next->leader &&
            state_of(plan, &next->members[i]) == MEMBER_IS_DOWN)
            group_remove(next, next->members[i].node);
}

/* Another node takes the place of one that is down. That one keeps its copy until the new one is in sync. */
static void plan_exactly(struct plan *plan, uint32_t size)
{
    size = MIN(size, GROUP_PLANNED_MAX);
    grow_to(plan, size + count_down(plan), NODE_IS_DRAINED, false);
    if (plan->zones.count > 0 && plan->next->count == size + count_down(plan))
        add_in_emptier_zone(plan);
    remove_spares(plan, size);
    if (group_in_sync_count(plan->next) >= size)
        remove_down(plan, size);
}

static bool is_listed(const struct plan *plan, struct str names, uint32_t node)
{
    struct peer_facts facts;

    return peer_find(plan->node, node, &facts) && has_name(names, facts.name);
}

/* A leader that is not listed stays until a listed node is in sync. */
static void plan_nodes(struct plan *plan, struct str names)
{
    bool must_move = !is_listed(plan, names, plan->next->leader);

    for (uint32_t i = 0; i < plan->candidates.count; i++) {
        uint32_t node = plan->candidates.nodes[i];
        if (!is_listed(plan, names, node))
            group_remove(plan->next, node);
        else if (fitness(plan, node) != NODE_IS_DOWN && !add_mirror(plan, node) && must_move)
            must_move = replica_hand_over(plan->replica, node) != REPLICA_BEGUN;
    }
}

static void plan_mirrors(struct plan *plan, struct str definition)
{
    struct table_value names;

    if (says(definition, STR("ha-mode"), STR("all")))
        grow_to(plan, GROUP_PLANNED_MAX, NODE_IS_DRAINED, false);
    else if (says(definition, STR("ha-mode"), STR("nodes")) &&
             table_find(definition, STR("ha-params"), &names) && names.tag == 'A')
        plan_nodes(plan, names.bytes);
    else
        plan_exactly(plan, number_or(definition, STR("ha-params"), 1));
}

/* The first members count for the majority at once, also those that are down. Those of a queue that may have messages must
 * be joining instead, or they could replace their founder (rule 48 of cluster/replica). */
static void plan_quorum(struct plan *plan, struct str arguments, struct str definition)
{
    if (plan->is_first)
        grow_to(plan, wanted_size(plan->node, arguments, definition), NODE_IS_DOWN, false);
    grow_to(plan, target_size(arguments, definition, configured_target_size(plan->node)),
            NODE_IS_READY, true);
}

/* As in RabbitMQ, a new stream has a copy on every node unless it says otherwise. */
static void plan_stream(struct plan *plan, struct str arguments, struct str definition)
{
    if (plan->is_first)
        grow_to(plan, stream_size(arguments, definition, GROUP_PLANNED_MAX), NODE_IS_DOWN, false);
}

/* Nobody can choose the members of a hidden queue, so it has one on each node, and serves whenever a majority of them runs. */
static void plan_hidden(struct plan *plan)
{
    if (plan->is_first)
        grow_to(plan, GROUP_PLANNED_MAX, NODE_IS_DOWN, false);
    grow_to(plan, GROUP_PLANNED_MAX, NODE_IS_DRAINED, true);
}

/* It grows only once: a member that is lost later is the operator's to replace. */
static void plan_growth(struct plan *plan, uint32_t size)
{
    grow_to(plan, size, NODE_IS_READY, true);
    plan->next->is_growing = plan->next->count < size;
}

static void plan_members(struct plan *plan, struct broker_shard *here,
                         const struct vhost_view *view)
{
    const struct queue_record *queue = plan->queue;
    struct str definition;

    zones_read(here->node, &here->policies, view, queue, &plan->zones);
    if (queue->is_hidden) {
        plan_hidden(plan);
        return;
    }
    definition = find_definition(here->node, &here->policies, view, queue->name, queue->ref.type);
    if (queue->ref.type == QUEUE_STREAM)
        plan_stream(plan, queue->arguments, definition);
    else if (queue->ref.type == QUEUE_QUORUM)
        plan_quorum(plan, queue->arguments, definition);
    else
        plan_mirrors(plan, definition);
    if (is_growing(queue, plan->next))
        plan_growth(plan, wanted_size(here->node, queue->arguments, definition));
    free_definition(definition);
}

void replicas_plan(struct replica *replica, struct replica_group *next)
{
    struct broker_shard *here = replicas_of(replica->host)->here;
    const struct vhost_view *view = replicas_view(here, replica->queue);
    struct plan plan = {.replica = replica,
                        .host = replica->host,
                        .queue = view ? view_find_any_queue(view, replica->queue->name) : NULL,
                        .next = next,
                        .is_first = next->revision == 0 && replica_is_new(replica),
                        .node = here->node};

    if (!plan.queue)
        return;
    find_candidates(here->node, replica->host->node, &plan.candidates);
    plan_members(&plan, here, view);
}

void replicas_plan_without_founder(struct broker_shard *here, const struct vhost_view *view,
                                   const struct queue_record *queue, struct replica_group *out)
{
    struct plan plan = {.host = replicas_host(here),
                        .queue = queue,
                        .next = out,
                        .is_first = true,
                        .node = here->node};

    *out = (struct replica_group){.epoch = 1, .leader = queue_home(queue), .is_new = true};
    (void)group_add(out, out->leader, false);
    find_candidates(here->node, out->leader, &plan.candidates);
    plan_members(&plan, here, view);
    out->revision = 1;
}
