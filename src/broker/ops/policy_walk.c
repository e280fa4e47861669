/* SPDX-License-Identifier: Apache-2.0 */
/* The walk goes round the shard's queue table, a slice in each turn. A change is complete when the walk has come back
 * to the slot where the change joined it, so any number of changes at once costs at most two rounds. */
#include "broker/ops/policy_walk.h"

#include "base/id_map.h"
#include "base/mem.h"
#include "base/ring.h"
#include "broker/events/event.h"
#include "broker/limits/meter.h"
#include "broker/policy/alteration.h"
#include "broker/remote/replicas.h"
#include "broker/state/service.h"

/* A queue takes half a microsecond, but a millisecond with a pattern that backtracks without end. */
#define SLICE_NS 200000U
#define QUEUES_PER_LOOK 4U

struct place {
    uint64_t round;
    uint32_t slot;
};

struct waiter {
    struct operation *operation;
    operation_step step;
    uint64_t vhost; /* vhost_key */
    struct place end;
    bool only_loosens;
};

struct changed_vhost {
    uint32_t waiters;
    uint32_t loosening;                  /* So many waiters only raise limits. */
    const struct setting_change *latest; /* It is the last of them to be released. */
};

/* Owner: the shard. Thread: the shard's. Freed by: the slice that leaves no waiter. */
struct policy_walk {
    struct deferred next_slice;
    struct place at;
    struct ring waiters;  /* struct waiter, in the order of their ends */
    struct id_map vhosts; /* struct changed_vhost, by vhost_key */
};

/* Two vhosts with the same key only cause needless visits. */
static uint64_t vhost_key(const struct broker_shard *here, struct str name)
{
    return str_hash(name, here->node->token_secret);
}

/* Changes that share a walk also share the event, which names the user of the latest. */
static void announce_policy(struct broker_shard *here, const struct queue *queue,
                            const struct vhost_view *view, const struct setting_change *change)
{
    const struct setting *policy = NULL;
    struct policy_match match;

    if (!change->is_deletion &&
        policy_find(&here->policies, view, type_bit_of(queue->ref.type), queue->name, &match)) {
        bool is_of_operator =
            match.name.len == 0 ||
            (change->setting.kind == SETTING_OPERATOR_POLICY && match.operator_name.len > 0);
        policy = is_of_operator
                     ? settings_find(view->settings, SETTING_OPERATOR_POLICY, match.operator_name,
                                     STR(""))
                     : settings_find(view->settings, SETTING_POLICY, match.name, STR(""));
    }
    event_queue_policy(here, queue, policy, &change->operation.by);
}

/* A queue that the view does not have is being made or deleted. */
static void visit(struct broker_shard *here, struct queue *queue,
                  const struct setting_change *change)
{
    const struct vhost *vhost = catalog_find_vhost(here->node->catalog, queue->vhost);
    const struct vhost_view *view = vhost ? broker_view(here, vhost) : NULL;
    const struct queue_record *record = view ? view_find_queue(view, queue->name) : NULL;
    struct queue_effective effective;

    meter_follow(queue);
    if (view && queue->is_hidden && queue->state != QUEUE_DELETING) {
        effective = queue->settings.effective;
        policy_bound_hidden_queue(&here->policies, view, &effective);
        queue_set_effective(queue, &effective);
    }
    if (!record || record->ref.incarnation != queue->ref.incarnation ||
        queue->state == QUEUE_DELETING)
        return;
    alteration_follow(&here->policies, view, queue);
    effective = policy_queue_effective(&here->policies, view, queue->name, record->arguments);
    if (effective.policy_digest != queue->settings.effective.policy_digest &&
        queue->state == QUEUE_LIVE)
        announce_policy(here, queue, view, change);
    queue_set_effective(queue, &effective);
    if (here->node->agreed)
        replicas_update(here, queue);
}

static void loosen(struct broker_shard *here, struct queue *queue)
{
    const struct vhost *vhost = catalog_find_vhost(here->node->catalog, queue->vhost);
    const struct vhost_view *view = vhost ? broker_view(here, vhost) : NULL;
    const struct queue_record *record = view ? view_find_queue(view, queue->name) : NULL;
    struct queue_effective looser = queue->settings.effective;
    struct queue_effective next;

    if (!record || record->ref.incarnation != queue->ref.incarnation ||
        queue->state == QUEUE_DELETING)
        return;
    next = policy_queue_effective(&here->policies, view, queue->name, record->arguments);
    if (next.max_length <= looser.max_length && next.max_bytes <= looser.max_bytes &&
        next.ttl_ms <= looser.ttl_ms)
        return;
    looser.max_length = MAX(looser.max_length, next.max_length);
    looser.max_bytes = MAX(looser.max_bytes, next.max_bytes);
    looser.ttl_ms = MAX(looser.ttl_ms, next.ttl_ms);
    queue_set_effective(queue, &looser);
}

static void advance(struct policy_walk *walk, struct broker_shard *here)
{
    const struct changed_vhost *vhost;
    struct queue *queue;

    if (walk->at.slot >= atomic_load(&here->node->slots[here->shard->id].used)) {
        walk->at = (struct place){.round = walk->at.round + 1};
        return;
    }
    queue = queue_table_get(here->queues.table, walk->at.slot++);
    vhost = queue ? id_map_find(&walk->vhosts, vhost_key(here, queue->vhost)) : NULL;
    if (vhost && vhost->loosening == vhost->waiters)
        loosen(here, queue);
    else if (vhost)
        visit(here, queue, vhost->latest);
}

/* Returns false when the first waiter has to wait on. */
static bool release_first(struct policy_walk *walk, struct broker_shard *here)
{
    struct waiter first = *RING_AT(&walk->waiters, struct waiter, 0);
    struct changed_vhost *vhost;

    if (walk->at.round < first.end.round ||
        (walk->at.round == first.end.round && walk->at.slot < first.end.slot))
        return false;
    ring_pop(&walk->waiters);
    vhost = id_map_find(&walk->vhosts, first.vhost);
    vhost->loosening -= first.only_loosens;
    if (--vhost->waiters == 0)
        mem_free(id_map_remove(&walk->vhosts, first.vhost));
    first.step(first.operation, here);
    return true;
}

/* A shard that stops may take no further turn, so it finishes the walk at once. */
static void run_slice(struct deferred *work, struct shard *shard)
{
    struct policy_walk *walk = CONTAINER_OF(work, struct policy_walk, next_slice);
    struct broker_shard *here = broker_of(shard);
    uint64_t until_ns = clock_mono_ns() + SLICE_NS;

    for (uint32_t steps = 1; walk->waiters.count > 0; steps++) {
        if (steps % QUEUES_PER_LOOK == 0 && !shard->stopping && clock_mono_ns() >= until_ns) {
            shard_defer(shard, work, run_slice);
            return;
        }
        if (!release_first(walk, here))
            advance(walk, here);
    }
    here->services[SERVICE_POLICY_WALK] = NULL;
    id_map_free_values(&walk->vhosts);
    mem_free(walk->waiters.items);
    mem_free(walk);
}

void policy_walk_join(struct setting_change *change, struct broker_shard *here, operation_step step)
{
    struct policy_walk *walk = here->services[SERVICE_POLICY_WALK];
    uint64_t key = vhost_key(here, change->vhost);
    struct changed_vhost *vhost;

    if (!walk) {
        walk = here->services[SERVICE_POLICY_WALK] = mem_alloc_zero(sizeof *walk);
        shard_defer(here->shard, &walk->next_slice, run_slice);
    }
    vhost = id_map_find(&walk->vhosts, key);
    if (!vhost) {
        vhost = mem_alloc_zero(sizeof *vhost);
        id_map_add(&walk->vhosts, key, vhost);
    }
    vhost->waiters++;
    vhost->loosening += change->only_loosens;
    vhost->latest = change;
    *RING_PUSH(&walk->waiters, struct waiter) = (struct waiter){
        &change->operation, step, key, {walk->at.round + 1, walk->at.slot}, change->only_loosens};
}
