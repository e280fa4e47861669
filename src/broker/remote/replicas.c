/* SPDX-License-Identifier: Apache-2.0 */
/* The replicas of one shard: they are opened and founded, follow the catalog, and get their part of a turn. */
#include "base/mem.h"
#include "broker/limits/meter.h"
#include "broker/policy/alteration.h"
#include "broker/remote/failover.h"
#include "broker/session/far.h"
#include "broker/remote/holdings.h"
#include "broker/remote/replicas_internal.h"
#include "broker/remote/senders.h"
#include "broker/state/names.h"
#include "broker/state/peers.h"
#include "core/stream/stream.h"

/* Of a walk through all queues, in one turn. */
#define QUEUES_PER_TURN 256U
/* The nacks of a failover all come within this time: later publishes wait for the next leader. */
#define NACKS_MS 1000U

/* ---- following the catalog ---- */

const struct vhost_view *replicas_view(struct broker_shard *here, const struct queue *queue)
{
    const struct vhost *vhost = catalog_find_vhost(here->node->catalog, queue->vhost);
    return vhost ? broker_view(here, vhost) : NULL;
}

static void follow_group(struct broker_shard *here, const struct vhost_view *view,
                         struct queue *queue, const struct replica_group *group)
{
    struct replica_policy policy = replicas_policy(here, view, queue);
    struct replica *replica = replica_of(queue);

    if (!replica) {
        /* The host was made before recovery read the message store. */
        replicas_host(here)->has_lost_data =
            replicas_host(here)->was_damaged && log_has_dropped(here->node->log);
        replica = replica_open(replicas_host(here), queue, &policy, group);
    }
    if (group->revision > replica->group.revision)
        replica->place = atomic_load(&here->node->catalog_place);
    replica_set_policy(replica, &policy);
    replica_set_group(replica, group);
}

static struct replica *found(struct broker_shard *here, const struct vhost_view *view,
                             struct queue *queue, bool is_new)
{
    struct replica_policy policy = replicas_policy(here, view, queue);

    queue->state = QUEUE_LIVE;
    holdings_note_founding(here, queue);
    return replica_found(replicas_host(here), queue, &policy, is_new);
}

struct replica *replicas_found(struct broker_shard *here, struct queue *queue)
{
    const struct vhost_view *view = replicas_view(here, queue);

    if (queue->copy || !view || queue->state != QUEUE_LIVE || !replicas_may_begin(here->node))
        return replica_of(queue);
    return found(here, view, queue, false);
}

/* A new queue that is to get copies is made as a follower, so that it confirms nothing before it has a replica. If its node
 * crashes before it has a group, it comes back as a queue that was never used. */
static bool is_new(const struct replicas *replicas, const struct queue *queue)
{
    uint64_t end = stream_of(queue) ? stream_of(queue)->tape.end.position : 0;
    const struct lane *lane;

    for (uint32_t i = 0; (lane = queue_lane(queue, i)); i++)
        end += lane->entries.tail;
    return queue->state == QUEUE_FOLLOWING || (replicas->is_first_walk && end == 0);
}

/* A quorum queue or stream that is older than the cluster keeps its one member, unless it was declared to grow, or is
 * hidden. */
static void found_if_wanted(struct broker_shard *here, const struct vhost_view *view,
                            struct queue *queue)
{
    const struct queue_record *record = view_find_any_queue(view, queue->name);
    bool was_new = is_new(replicas_here(here), queue);

    if (!record || !queue_ref_equals(record->ref, queue->ref) ||
        (queue->ref.type != QUEUE_CLASSIC && !was_new && !record->is_born_short &&
         !record->is_hidden))
        return;
    if (queue->state == QUEUE_FOLLOWING || replicas_are_wanted(here, view, record))
        (void)found(here, view, queue, was_new);
}

void replicas_update(struct broker_shard *here, struct queue *queue)
{
    const struct vhost_view *view = replicas_view(here, queue);
    const struct replicated_queue *replicated;

    if (!view || queue->state == QUEUE_DELETING || here->shard->stopping)
        return;
    alteration_follow(&here->policies, view, queue); /* before a later group, for rule 50 */
    meter_follow(queue);                             /* a new follower is never attached */
    replicated = view_find_replicated(view, queue->ref.incarnation);
    if (replicated)
        follow_group(here, view, queue, &replicated->group);
    else if (!queue->copy)
        found_if_wanted(here, view, queue);
}

void replicas_walk_again(struct replicas *replicas)
{
    replicas->is_walking = true;
    replicas->walk_slot = 0;
}

static void walk(struct replicas *replicas)
{
    struct broker_shard *here = replicas->here;
    uint32_t slots = atomic_load(&here->node->slots[here->shard->id].used);

    for (uint32_t i = 0; i < QUEUES_PER_TURN && replicas->walk_slot < slots; i++) {
        struct queue *queue = queue_table_get(here->queues.table, replicas->walk_slot++);
        if (queue)
            replicas_update(here, queue);
    }
    replicas->is_walking = replicas->walk_slot < slots;
    replicas->is_first_walk &= replicas->is_walking;
}

/* ---- what replicas ask ---- */

static bool has_node(struct replica_host *host, uint32_t node)
{
    struct peer_facts facts;
    return peer_find(replicas_of(host)->here->node, node, &facts);
}

static bool is_drained(struct replica_host *host, uint32_t node)
{
    struct peer_facts facts;
    return peer_find(replicas_of(host)->here->node, node, &facts) && facts.is_drained;
}

static bool has_disk_alarm(struct replica_host *host, uint32_t node)
{
    return peer_has_disk_alarm(replicas_of(host)->here->node, node);
}

static bool has_older_nodes(struct replica_host *host)
{
    return peers_have_older(replicas_of(host)->here->node, PEER_VERSION_0_8);
}

static bool has_consumer_claims(struct replica_host *host)
{
    return !peers_have_older(replicas_of(host)->here->node, PEER_VERSION_0_12);
}

static bool is_known_everywhere(struct replica *replica)
{
    return peers_have_seen(replicas_of(replica->host)->here->node, replica->place);
}

static void on_joined_transaction(struct replica *replica, uint64_t round)
{
    replicas_join_transaction(replicas_of(replica->host)->here, replica->queue, round);
}

static void on_resumed(struct replica *replica)
{
    if (!replica->leader)
        replicas_of(replica->host)->lost_ms = replica->host->queues->shard->now_ms;
    failover_wake(replicas_of(replica->host)->here);
}

static void on_abandoned(struct replica *replica)
{
    replica->queue->host->events->idle(replica->queue);
}

static const struct replica_events events = {
    .send = replicas_send,
    .propose = replicas_propose,
    .plan = replicas_plan,
    .ask_proof = replicas_ask_proof,
    .has_node = has_node,
    .is_drained = is_drained,
    .has_disk_alarm = has_disk_alarm,
    .is_known_everywhere = is_known_everywhere,
    .joined_transaction = on_joined_transaction,
    .resumed = on_resumed,
    .abandoned = on_abandoned,
    .has_older_nodes = has_older_nodes,
    .has_consumer_claims = has_consumer_claims,
    .make_claims = holdings_make_claims,
    .may_rescue = replicas_may_rescue,
    .rescue = replicas_rescue,
    .rescued = replicas_rescued,
};

/* ---- the turn ---- */

void replicas_turn(struct broker_shard *here)
{
    struct replicas *replicas = replicas_here(here);
    uint64_t generation =
        settings_generation(catalog_settings(here->node->catalog), SETTING_CLUSTER_NODE);
    uint32_t version;

    if (LIKELY(generation == 0))
        return; /* there is no cluster */
    version = atomic_load_explicit(&here->node->peers.lowest_version, memory_order_relaxed);
    if (generation != replicas->nodes_generation || version != replicas->lowest_version) {
        replicas_walk_again(replicas);
        replicas_watch_founders(replicas);
    }
    replicas->nodes_generation = generation;
    replicas->lowest_version = version;
    if (replicas->is_walking)
        walk(replicas);
    replicas_pass_proofs(replicas);
    if (UNLIKELY(replicas->rescue != NULL))
        replicas_rescue_turn(replicas);
    replica_host_turn(&replicas->host);
    failover_turn(here);
    replicas_flush(replicas);
}

bool replicas_have_work(const struct broker_shard *here)
{
    const struct replicas *replicas = replicas_here(here);
    return replicas->nodes_generation != 0 &&
           (replica_host_has_work(&replicas->host) || replicas->has_notes || replicas->is_walking);
}

bool replicas_are_failing_over(const struct broker_shard *here)
{
    return replicas_here(here)->lost_ms != 0 &&
           here->shard->now_ms < replicas_here(here)->lost_ms + NACKS_MS;
}

/* ---- life ---- */

struct replica_host *replicas_host(const struct broker_shard *here)
{
    return &replicas_here(here)->host;
}

void replicas_init(struct broker_shard *here, rescue_queue_declare_fn declare_rescue_queue)
{
    struct replicas *replicas = shard_service_new(here, SERVICE_REPLICAS, sizeof *replicas);
    const struct node *node = here->node;

    replicas->here = here;
    replicas->declare_rescue_queue = declare_rescue_queue;
    replicas->settings = (struct replicas_settings)REPLICAS_SETTINGS_DEFAULT;
    replicas->is_first_walk = node->settings.agreed != NULL;
    replicas->host = (struct replica_host){.events = &events,
                                           .queues = &here->queues,
                                           .node = node->home,
                                           .run = node->run,
                                           .chance = token_generate(),
                                           .was_damaged = node->log && log_recovers(node->log)};
    replica_host_init(&replicas->host);
    list_init(&replicas->transactions);
    replicas_founding_init(replicas);
    replicas->senders = senders_new(here);
}

void replicas_configure(struct node *node, const struct replicas_settings *settings)
{
    for (uint16_t i = 0; i < node->settings.shards; i++)
        replicas_here(node->brokers[i])->settings = *settings;
}

void replicas_stop(struct broker_shard *here)
{
    replica_host_stop(replicas_host(here));
    senders_stop(here);
    failover_wake(here);
}

void replicas_free(struct broker_shard *here)
{
    struct replicas *replicas = replicas_here(here);

    timer_stop(&here->shard->timers, &replicas->founders);
    replicas_rescue_free(replicas);
    replica_host_fini(&replicas->host);
    mem_free(replicas->outboxes);
    mem_free(replicas->proofs.items);
}
