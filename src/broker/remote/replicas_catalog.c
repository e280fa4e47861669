/* SPDX-License-Identifier: Apache-2.0 */
/* Groups go into the cluster's agreement and come back; the catalog shard points each queue's ref at its leader. */
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/policy/arguments.h"
#include "broker/session/far.h"
#include "broker/remote/replicas_internal.h"
#include "broker/state/peers.h"
#include "broker/metadata/slots.h"
#include "broker/session/mail.h"

/* ---- where sessions find a queue ---- */

bool replicas_lead_here(const struct node *node, const struct replica_group *group)
{
    return group->leader == node->home && group->leader_run == node->run;
}

/* Nobody waits for a queue whose only member is down. */
static struct queue_ref find_leader(struct broker_shard *writer, const struct replica_group *group,
                                    struct queue_ref copy)
{
    struct node *node = writer->node;
    struct queue_ref far = copy;

    far.shard = node_link_shard(node);
    far.slot = LEADERLESS_SLOT;
    if (group->is_moving)
        return far;
    if (group->leader == node->home)
        return replicas_lead_here(node, group) ? copy : far;
    if (group->count == 1 || replicas_outbox(replicas_here(writer), group->leader)->is_up)
        far.slot = peer_of(node, group->leader);
    return far;
}

static void place(struct broker_shard *writer, struct vhost *vhost, struct queue_ref copy)
{
    const struct replicated_queue *queue =
        view_find_replicated(catalog_working_view(vhost), copy.incarnation);
    const struct replica_placement placement = {copy, find_leader(writer, &queue->group, copy),
                                                clock_mono_ms(), queue->placement.unsynced_epoch};

    if (queue_ref_equals(queue->placement.copy, copy) &&
        queue_ref_equals(queue->placement.leader, placement.leader))
        return;
    catalog_place_replicated(writer->node->catalog, vhost, copy.incarnation, &placement);
    writer->catalog_changed = true;
}

/* They are gathered first: placing one changes the map. */
static void place_in_vhost(struct broker_shard *writer, struct vhost *vhost, uint32_t node)
{
    const struct replicated_queue *queue;
    struct ring copies = {0};
    struct hamt_iter iter;

    hamt_iter_init(&iter, &catalog_working_view(vhost)->replicated);
    while ((queue = view_next_replicated(&iter)))
        if (queue->group.leader == node)
            *RING_PUSH(&copies, struct queue_ref) = queue->placement.copy;
    for (uint32_t i = 0; i < copies.count; i++)
        place(writer, vhost, *RING_AT(&copies, struct queue_ref, i));
    mem_free(copies.items);
}

void replicas_place_queues_of(struct broker_shard *writer, uint32_t node)
{
    struct hamt_iter iter;
    struct vhost *vhost;

    hamt_iter_init(&iter, catalog_working_vhosts(writer->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        place_in_vhost(writer, vhost, node);
}

/* ---- a group was agreed ---- */

static struct queue *make_copy(struct broker_shard *writer, const struct vhost *vhost,
                               const struct queue_record *record)
{
    struct node *node = writer->node;
    struct queue_settings settings = {.durable = record->durable,
                                      .auto_delete = record->auto_delete,
                                      .level = record->level,
                                      .alterations = record->alterations};
    struct queue_ref ref = record->ref;
    struct queue *queue;

    slot_take_any(node, record->name, &ref.shard, &ref.slot);
    arguments_apply(record->arguments, &settings);
    settings.effective = policy_queue_effective(&writer->policies, catalog_working_view(vhost),
                                                record->name, record->arguments);
    queue = queue_new(&node->brokers[ref.shard]->queues, ref, vhost->name, record->name, &settings);
    queue->state = QUEUE_FOLLOWING;
    queue_table_set(queue->host->table, ref.slot, queue);
    return queue;
}

struct update {
    struct operation operation;
    struct queue_ref copy;
};

static void update_there(struct operation *operation, struct broker_shard *here)
{
    struct queue *queue =
        queue_find(&here->queues, CONTAINER_OF(operation, struct update, operation)->copy);

    if (queue)
        replicas_update(here, queue);
    operation_return(operation, here);
}

static void update_committed(struct operation *operation, struct broker_shard *here)
{
    operation_send(operation, here, CONTAINER_OF(operation, struct update, operation)->copy.shard,
                   update_there);
}

void replicas_update_later(struct broker_shard *writer, struct queue_ref copy)
{
    const struct update request = {.copy = copy};

    operation_after_commit(operation_new(writer, &request, sizeof request, 0), writer,
                           update_committed);
}

/* After a start a copy must not serve until it has won an election. */
static void recover_as_follower(struct node *node, struct queue_ref copy)
{
    queue_find(&node->brokers[copy.shard]->queues, copy)->state = QUEUE_FOLLOWING;
}

struct queue *replicas_apply_group(struct broker_shard *writer,
                                   const struct catalog_command *command)
{
    struct node *node = writer->node;
    struct vhost *vhost = catalog_find_working_vhost(node->catalog, command->vhost);
    struct catalog_result result;
    struct queue *made = NULL;
    struct queue_ref copy;

    catalog_apply(node->catalog, command, &result);
    if (result.status != CATALOG_DONE)
        return NULL;
    if (!slot_find(node, catalog_working_view(vhost), result.queue, &copy)) {
        made = make_copy(writer, vhost, result.queue);
        copy = made->ref;
    }
    place(writer, vhost, copy);
    if (!writer->follows_others) {
        recover_as_follower(node, copy);
        return made;
    }
    far_home_changed(node, copy,
                     replicas_lead_here(node, command->queue_group.group) ? HOME_HERE
                                                                          : HOME_FOLLOWS);
    replicas_update_later(writer, copy);
    return made;
}

/* ---- asking the cluster ---- */

/* Without an etcd majority the proposal is dropped, so that none pile up. The caller proposes again later. */
void replicas_propose_group(struct broker_shard *here, struct str vhost,
                            struct catalog_queue_id queue, const struct replica_group *group)
{
    struct agreed *agreed = here->node->agreed;
    struct catalog_command command = {.kind = CATALOG_QUEUE_GROUP, .vhost = vhost};

    command.queue_group = (struct catalog_queue_group){queue, group};
    if (agreed && !agreed_is_alone(agreed))
        agreed_tell(agreed, &command);
}

void replicas_propose(struct replica *replica, const struct replica_group *group)
{
    const struct queue *queue = replica->queue;

    replicas_propose_group(replicas_of(replica->host)->here, queue->vhost,
                           (struct catalog_queue_id){queue->name, queue->ref.incarnation}, group);
}

/* A request for a proof (rule 26). The catalog shard answers it, so the asking shard has seen all earlier groups by then. */
struct proof {
    uint16_t shard;
    uint64_t asked_ms;
    uint64_t mark;
};

static void send_proof(struct broker_shard *here, uint16_t to, const struct proof *proof,
                       void (*step)(struct broker_shard *, void *))
{
    struct proof *moving = mem_alloc(sizeof *moving);

    *moving = *proof;
    if (to == here->shard->id)
        step(here, moving);
    else
        broker_move(here, to, moving, step);
}

static void await_proof(struct broker_shard *writer, void *moving)
{
    struct proof *proof = RING_PUSH(&replicas_here(writer)->proofs, struct proof);

    *proof = *(struct proof *)moving;
    proof->mark = agreed_mark(writer->node->agreed);
    mem_free(moving);
}

void replicas_ask_proof(struct replica_host *host)
{
    struct broker_shard *here = replicas_of(host)->here;

    if (here->node->agreed && !agreed_is_alone(here->node->agreed))
        send_proof(here, CATALOG_SHARD, &(struct proof){here->shard->id, host->proof_asked_ms, 0},
                   await_proof);
}

static void take_proof(struct broker_shard *here, void *moving)
{
    replica_host_proved(replicas_host(here), ((struct proof *)moving)->asked_ms);
    mem_free(moving);
}

void replicas_pass_proofs(struct replicas *replicas)
{
    struct broker_shard *here = replicas->here;

    while (replicas->proofs.count > 0) {
        const struct proof *proof = RING_AT(&replicas->proofs, struct proof, 0);
        if (!agreed_has_reached(here->node->agreed, proof->mark))
            return;
        send_proof(here, proof->shard, proof, take_proof);
        ring_pop(&replicas->proofs);
    }
}
