/* SPDX-License-Identifier: Apache-2.0 */
/* How a queue ends, whoever wants that: a client, auto-delete, x-expires, or the end of its connection.
 *
 *   1. the queue's shard decides   QUEUE_DELETING: nothing gets in between a check like if-empty and the end
 *                                  (its dead letters leave before step 2: owed_letters.h)
 *   2. the catalog shard deletes   and clears the queue's slot once readers see that
 *   3. the queue's shard ends it   consumers are told, messages dropped, the struct freed
 *
 * A declare or delete that meets a queue in QUEUE_DELETING waits for step 3 (operation_after_queue). In a cluster
 * without a majority step 2 can take any time, so clients are detached from it (agreed_timeout.c). */
#include "base/log.h"
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/metadata/ephemeral.h"
#include "broker/exchange/divided.h"
#include "broker/commit/durable.h"
#include "broker/ops/letter_duties.h"
#include "broker/ops/operation_audit.h"
#include "broker/remote/failover.h"
#include "broker/session/far.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_queue.h"
#include "broker/ops/owed_letters.h"
#include "broker/state/closed_queues.h"
#include "broker/state/hidden_queue.h"
#include "broker/state/moved_queue.h"
#include "broker/state/peers.h"
#include "broker/metadata/propose.h"
#include "broker/metadata/slots.h"
#include "cluster/replica/replica.h"
#include "core/catalog/command_codec.h"
#include "core/catalog/replicated.h"
#include "core/mqtt_names.h"
#include "core/queue/features/last_letters.h"
#include "core/queue/features/remains.h"
#include "core/queue/features/stories.h"
#include "core/queue/lane/dead.h"
#include "core/queue/model/consumer.h"
#include "core/stream/stream.h"
#include "broker/ops/deleter.h"
#include "broker/ops/undo.h"
#include "broker/stats/sampler.h"
#include "core/queue/paging/set_aside.h"

/* So many queues end in one turn, which takes about a millisecond. */
#define BATCH_QUEUES 256U

/* A shard that stops may take no further turn. */
static uint32_t batch_size(const struct broker_shard *here)
{
    return here->shard->stopping ? UINT32_MAX : BATCH_QUEUES;
}

/* Its connection may end now, and those who wait for it look again. */
static void release_queue(struct broker_shard *here, struct queue *queue)
{
    struct operation *waiters = queue->waiters;

    list_remove(&queue->exclusive);
    queue->waiters = NULL;
    operation_run_all(waiters, here);
}

/* A copy of the request that answers nobody. */
static struct operation *copy_detached(const struct operation *operation, struct broker_shard *here,
                                       size_t size)
{
    struct operation *copy = operation_new(here, operation, size, 0);

    *copy = (struct operation){.origin = operation->origin};
    return copy;
}

/* Step 3. */
static void end_queue(struct broker_shard *here, struct queue *queue)
{
    struct operation *waiters;

    queue_get_again(queue); /* they find that it goes */
    consumer_cancel_all(queue);
    list_remove(&queue->exclusive);
    waiters = queue->waiters;
    queue->waiters = NULL;
    durable_end_queue(here, queue);
    sampler_end_queue(here, queue);
    if (stream_of(queue))
        stream_reset(stream_of(queue), 0); /* its record stands behind that of the deletion */
    if (remains_of(queue))
        undo_keep(queue);
    else
        queue_free(queue);
    operation_run_all(waiters, here);
}

/* ---- one queue ---- */

static void delete_end(struct operation *operation, struct broker_shard *here)
{
    struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);

    end_queue(here, delete->dying);
    operation_return(operation, here);
}

static void end_slot(struct node *node, const struct queue *queue)
{
    if (queue->is_retained)
        undo_keep_slot(node, queue->ref);
    else
        slot_give(node, queue->ref.shard, queue->ref.slot);
}

static void delete_committed(struct operation *operation, struct broker_shard *here)
{
    struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);

    end_slot(here->node, delete->dying);
    operation_send(operation, here, delete->queue.shard, delete_end);
}

static void delete_applied(struct operation *operation, struct broker_shard *here,
                           const struct catalog_result *result)
{
    const struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);
    const struct letter_duties duties = {
        here->node, delete->vhost, broker_view(here, delete->vhost), delete->queue.incarnation};

    (void)result;
    if (!delete->dying
             ->sends_last_letters) /* Another node may have begun to delete the queue, too. */
        letter_duty_end(&duties, here->node->home);
    operation_after_commit(operation, here, delete_committed);
}

static void delete_release(struct operation *operation, struct broker_shard *here)
{
    release_queue(here, CONTAINER_OF(operation, struct queue_delete, operation)->dying);
    agreed_refuse_pending(here->node, &operation->refusal);
    operation_return(operation, here);
}

/* Mail keeps its order, so the queue is released before the copy can end it. */
static struct operation *delete_detach(struct operation *operation, struct broker_shard *here)
{
    const struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);
    struct operation *copy = copy_detached(operation, here, sizeof *delete);

    operation_send(operation, here, delete->queue.shard, delete_release);
    return copy;
}

static void delete_propose(struct operation *operation, struct broker_shard *here)
{
    struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);
    struct catalog_queue_id id = {delete->name, delete->queue.incarnation};
    struct catalog_command command = {.kind = CATALOG_QUEUES_DELETE,
                                      .vhost = delete->vhost->name,
                                      .vhost_incarnation = delete->vhost->incarnation};

    command.queues_delete = (struct catalog_queues_delete){&id, 1};
    operation->detach = delete_detach;
    ephemeral_propose_deletion(operation, here, &command, delete_applied);
}

/* A follower may have left the set in sync without knowing it. */
static struct deletion_role role_of_decider(const struct node *node, const struct queue *queue)
{
    const struct replica *replica = replica_of(queue);

    return (struct deletion_role){
        .decides = true,
        .synced_copy = replica && replica->leader ? group_copy_of(&replica->group, node->home) : 0};
}

/* Step 1 is done: go on with 2. */
static void delete_decided(struct queue_delete *delete, struct broker_shard *here,
                           struct queue *queue)
{
    const struct vhost_view *view = broker_view(here, delete->vhost);
    const struct queue_record *record = view_find_queue(view, queue->name);

    stories_delete(queue);
    if (record && record->ref.incarnation == queue->ref.incarnation) {
        struct str description = undo_describe(here->node, delete->vhost, view, record);
        undo_prepare(queue, description, role_of_decider(here->node, queue));
        str_free(description);
    } else if (
        !view->deleted) { /* Another node was faster, and delete_follow will leave the queue to this request. */
        undo_prepare(queue, STR(""), (struct deletion_role){.leads = queue->state == QUEUE_LIVE});
    }
    delete->dying = queue;
    delete->queue = queue->ref;
    queue_begin_delete(queue);
    owed_letters_await(&delete->operation, here, delete->vhost, &delete->dying, 1, delete_propose);
}

static bool ends_by_group(struct queue *queue)
{
    return queue->copy && replica_end(replica_of(queue));
}

/* It is gone, but what somebody else did may not be durable yet. */
static void delete_none(struct operation *operation, struct broker_shard *here)
{
    operation_wait_for_catalog(operation, here);
    operation_return(operation, here);
}

/* NULL: nothing speaks against deleting it. The order is what RabbitMQ checks first. */
static const char *find_objection(const struct queue_delete *delete, const struct queue *queue)
{
    struct queue_counts counts = queue_count(queue);

    if (delete->if_empty && (counts.ready + counts.delayed + queue_count_set_aside(queue) > 0 ||
                             dead_letters_are_stuck(queue)))
        return "not empty";
    if (delete->if_unused && queue->consumer_count > 0)
        return "in use";
    return NULL;
}

/* The first count stays. A request may be repeated, also at the next leader, when the messages are dead letters or gone. */
static void note_count(struct queue_delete *delete, uint64_t ready)
{
    if (delete->message_count == 0)
        delete->message_count = (uint32_t)MIN(ready, (uint64_t)UINT32_MAX);
}

/* The home deletes such a queue by itself, so it needs no majority. */
static bool is_ephemeral(struct broker_shard *here, const struct queue_delete *delete)
{
    const struct queue_record *queue =
        view_find_queue(broker_view(here, delete->vhost), delete->name);

    return queue && queue->is_ephemeral && queue->ref.incarnation == delete->queue.incarnation;
}

static void delete_decide(struct operation *operation, struct broker_shard *here);

/* On the shard of this node's copy. */
static void delete_at_copy(struct operation *operation, struct broker_shard *here)
{
    struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);
    struct queue *queue = queue_find(&here->queues, delete->queue);

    if (!queue || queue->state != QUEUE_FOLLOWING) {
        delete_decide(operation, here);
    } else if (agreed_check(here->node, &operation->refusal) != 0) {
        operation_return(operation, here);
    } else {
        note_count(delete, queue_count(queue).ready);
        delete_decided(delete, here, queue);
    }
}

/* A replicated queue that finds no leader can still be deleted, but nobody can say whether it is empty or unused. */
static void delete_leaderless(struct operation *operation, struct broker_shard *here)
{
    struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);
    const struct replicated_queue *queue =
        view_find_replicated(broker_view(here, delete->vhost), delete->queue.incarnation);

    if (!queue || delete->if_empty || delete->if_unused || far_is_here(here) ||
        here->shard->stopping) {
        operation_return(operation, here);
        return;
    }
    operation->refusal.code = REFUSAL_NONE;
    delete->queue = queue->placement.copy;
    operation_send(operation, here, delete->queue.shard, delete_at_copy);
}

static struct queue_errand delete_errand(struct queue_delete *delete)
{
    return (struct queue_errand){.operation = &delete->operation,
                                 .vhost = delete->vhost,
                                 .name = delete->name,
                                 .queue = &delete->queue,
                                 .step = delete_decide,
                                 .give_up = delete_leaderless,
                                 .takes_any_leader = !delete->if_empty && !delete->if_unused};
}

static void deleted_far(struct operation *operation, struct broker_shard *here,
                        const struct far_answer *answer)
{
    struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);
    const struct queue_errand errand = delete_errand(delete);

    /* A leader that has lost the lead during the deletion answers "gone", with its count. */
    note_count(delete, answer->messages);
    if (!failover_retries_far(here, answer, &errand))
        operation_return(operation, here);
}

/* The name must fit into the tag of a question to another node. */
static struct str requester_name(const struct queue_delete *delete)
{
    const struct requester *by = &delete->operation.by;
    struct str name = by->identity ? identity_name(by->identity) : by->name;

    return str_of(name.data, MIN(name.len, (size_t)UINT8_MAX));
}

static void delete_far(struct queue_delete *delete, struct broker_shard *here)
{
    const struct far_question question = {
        .kind = FAR_DELETE,
        .queue = delete->queue,
        .vhost = delete->vhost->name,
        .name = delete->name,
        .tag = requester_name(delete),
        .if_unused = delete->if_unused,
        .if_empty = delete->if_empty,
    };
    far_ask(&delete->operation, here, &question, deleted_far);
}

/* On the queue's shard. */
static void delete_decide(struct operation *operation, struct broker_shard *here)
{
    struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);
    struct queue *queue = queue_find(&here->queues, delete->queue);
    const char *objection;
    struct queue_errand errand = delete_errand(delete);

    if (failover_defers(here, queue, &errand))
        return;
    if (!queue && far_is_here(here)) {
        delete_far(delete, here);
        return;
    }
    /* When somebody else deletes it, this is answered as if it had not been there. */
    if (!queue) {
        if (operation->patient_until_ms != 0) /* all nodes must know by the time of the answer */
            agreed_hold_answer(operation, atomic_load(&here->node->catalog_place));
        delete_none(operation, here);
        return;
    }
    if (!is_ephemeral(here, delete) && agreed_check(here->node, &operation->refusal) != 0) {
        operation_return(operation, here);
        return;
    }
    if (queue->state == QUEUE_DELETING) {
        operation_after_queue(operation, queue, delete_decide);
        return;
    }
    owed_letters_catch_up(queue);
    objection = find_objection(delete, queue);
    if (objection) {
        refuse(&operation->refusal, REFUSAL_PRECONDITION_FAILED, "queue '%.*s' in vhost '%.*s' %s",
               STR_ARG(delete->name), STR_ARG(delete->vhost->name), objection);
        operation_return(operation, here);
        return;
    }
    note_count(delete, queue_count(queue).ready);
    if (delete->if_empty)
        closed_queues_add(here->node, queue->ref.incarnation, CLOSED_TO_ALL);
    if (delete->if_unused && queue->settings.auto_delete && queue->copy &&
        replica_of(queue)->had_consumer)
        audit_unused_queue(here, queue); /* its last consumer left while the leader changed */
    if (queue->copy)
        deleter_note(queue, requester_name(delete));
    /* A leader that ends its queue does not serve, so this waits until the queue is gone. */
    errand.takes_any_leader = false;
    if (!ends_by_group(queue) || !failover_defers(here, queue, &errand))
        delete_decided(delete, here, queue);
}

static struct queue_delete *delete_new(struct broker_shard *here,
                                       const struct queue_delete *request)
{
    struct queue_delete *delete = operation_new(here, request, sizeof *request,
                                                request->name.len + request->operation.by.name.len);

    operation_keep(&delete->operation, &delete->name);
    operation_keep(&delete->operation, &delete->operation.by.name);
    return delete;
}

/* A quorum queue is deleted whatever it holds, or not at all, as in RabbitMQ. The queue of an MQTT shared subscription
 * is exempt, because its last member deletes it with if-unused. */
static int check_conditions(struct queue_delete *delete, const struct queue_record *queue)
{
    if (queue->ref.type != QUEUE_QUORUM || (!delete->if_unused && !delete->if_empty) ||
        mqtt_names_share_queue(queue->name))
        return 0;
    return refuse(&delete->operation.refusal, REFUSAL_NOT_IMPLEMENTED,
                  "cannot delete queue '%.*s' in vhost '%.*s'. queue.delete operations with %s "
                  "flag set are not supported by quorum queues",
                  STR_ARG(delete->name), STR_ARG(delete->vhost->name),
                  delete->if_unused ? "if-unused" : "if-empty");
}

void queue_delete_start(struct broker_shard *here, const struct queue_delete *request)
{
    struct queue_delete *delete = delete_new(here, request);
    struct operation *operation = &delete->operation;
    const struct queue_record *queue =
        view_find_queue(broker_view(here, delete->vhost), delete->name);

    operation->audit = audit_queue_delete;
    operation->is_audited = queue && queue->durable;
    if (check_undivided(here, operation->by, delete->vhost, delete->name, "delete",
                        &operation->refusal) != 0 ||
        check_permission(operation->by, delete->vhost, PERMISSION_CONFIGURE, "queue", delete->name,
                         &operation->refusal) != 0 ||
        (queue && ((!delete->ignores_owner &&
                    check_owner(queue, operation->by, delete->vhost, &operation->refusal) != 0) ||
                   check_conditions(delete, queue) != 0))) {
        operation_return(operation, here);
    } else if (!queue) {
        delete_none(operation, here);
    } else {
        delete->queue = queue->ref;
        failover_send(operation, here, queue->ref, delete_decide);
    }
}

/* A hidden queue lives as long as its exchange. */
static bool has_exchange(struct broker_shard *here, const struct queue *queue)
{
    const struct vhost *vhost = catalog_find_vhost(here->node->catalog, queue->vhost);
    const struct vhost_view *view = vhost ? broker_view(here, vhost) : NULL;
    const struct queue_record *record = view ? view_find_any_queue(view, queue->name) : NULL;

    return record && hidden_queue_exchange(view, record->name, record->arguments);
}

/* A node that stops has closed its clients, and publishes no dead letters. Its next start counts the time anew. */
static bool puts_off_expiry(struct broker_shard *here, const struct vhost *vhost,
                            struct queue *queue)
{
    if (atomic_load(&here->shard->stop_requested) ||
        moved_queue_find_shovel(broker_view(here, vhost), queue->name) ||
        (dead_letters_are_stuck(queue) && !last_letters_are_wanted(queue)))
        queue_touch(queue);
    else if (owed_letters_delay_expiry(queue))
        queue_delay_expiry(queue);
    else
        return false;
    return true;
}

/* A node that stops publishes no dead letters, so a durable auto-delete queue keeps such messages for the next start. */
static bool outlasts_stop(const struct broker_shard *here, const struct queue *queue)
{
    return atomic_load(&here->shard->stop_requested) && queue->settings.durable &&
           !last_letters_are_wanted(queue) && queue_count(queue).dead > 0;
}

void queue_delete_idle(struct queue *queue)
{
    struct broker_shard *here = broker_of(queue->host->shard);
    struct queue_delete request = {.operation.by.name = deleter_name(queue), .name = queue->name};
    bool is_ending;

    if (queue->is_hidden && has_exchange(here, queue)) {
        queue_touch(queue);
        return;
    }
    request.vhost = catalog_find_vhost(here->node->catalog, queue->vhost);
    if (!request.vhost || queue->state == QUEUE_DELETING)
        return;
    /* A leader comes here again when its replicas have agreed on the end, whoever asked for it. */
    is_ending = queue->copy && replica_of(queue)->group.is_ending;
    if (!is_ending || !replica_of(queue)->leader) {
        bool has_expired = queue->settings.effective.expires_ms != QUEUE_NO_TTL &&
                           !(queue->settings.auto_delete && queue->abandoned_ms != 0);

        owed_letters_catch_up(queue);
        if (!is_ending && (has_expired ? puts_off_expiry(here, request.vhost, queue)
                                       : outlasts_stop(here, queue)))
            return;
        audit_unused_queue(here, queue);
        queue->has_expired = has_expired;
    }
    if (!ends_by_group(queue))
        delete_decided(delete_new(here, &request), here, queue);
}

/* An ephemeral queue is not counted. It ends with its connection, which the deletion of the vhost closes. */
static bool is_in(const struct queue *queue, const struct vhost *vhost, uint64_t last)
{
    return queue->ref.incarnation > vhost->incarnation && queue->ref.incarnation <= last &&
           str_equals(queue->vhost, vhost->name);
}

bool queues_delete_of_vhost(struct broker_shard *here, struct vhost *vhost, uint64_t last,
                            uint32_t *slot)
{
    uint32_t slots = atomic_load(&here->node->slots[here->shard->id].used);

    for (uint32_t left = batch_size(here); left > 0 && *slot < slots; ++*slot) {
        struct queue *queue = queue_table_get(here->queues.table, *slot);
        struct queue_delete request = {.vhost = vhost};
        if (queue && queue_is_remains(queue) && queue->sends_last_letters)
            undo_look(queue);
        if (!queue || queue->state == QUEUE_DELETING || !is_in(queue, vhost, last))
            continue;
        request.name = queue->name;
        delete_decided(delete_new(here, &request), here, queue);
        left--;
    }
    return *slot >= slots;
}

/* ---- decided by another node: this one has a copy, or was lost for the cluster ---- */

/* Step 2 has been done. */
static void delete_follow(struct operation *operation, struct broker_shard *here)
{
    struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);
    struct queue *queue = queue_find(&here->queues, delete->queue);

    if (!queue || queue->state == QUEUE_DELETING) { /* by this node, too: that goes on */
        operation_return(operation, here);
        return;
    }
    stories_delete(queue);
    undo_prepare(queue, delete->description, delete->role);
    delete->dying = queue;
    queue_begin_delete(queue);
    operation_send(operation, here, CATALOG_SHARD, delete_committed);
}

/* The catalog decides, because this node's replica may not have seen the last group yet. */
static struct deletion_role role_of_follower(const struct node *node, const struct vhost_view *view,
                                             uint64_t incarnation)
{
    const struct replicated_queue *queue = view_find_replicated(view, incarnation);

    return (struct deletion_role){.leads = !queue || queue->group.leader == node->home,
                                  .synced_copy =
                                      queue ? group_copy_of(&queue->group, node->home) : 0};
}

void queues_delete_by_others(struct broker_shard *here, const struct catalog_command *command)
{
    const struct vhost *vhost = catalog_find_working_vhost(here->node->catalog, command->vhost);
    struct queue_ref own[CATALOG_RECORD_QUEUES_MAX];
    struct str descriptions[CATALOG_RECORD_QUEUES_MAX];
    struct deletion_role roles[CATALOG_RECORD_QUEUES_MAX];
    struct catalog_result result;
    size_t count = 0;

    for (size_t i = 0; vhost && i < command->queues_delete.count; i++) {
        const struct catalog_queue_id *id = &command->queues_delete.queues[i];
        const struct queue_record *queue =
            view_find_any_queue(catalog_working_view(vhost), id->name);
        if (queue && queue->ref.incarnation == id->incarnation &&
            slot_find(here->node, catalog_working_view(vhost), queue, &own[count])) {
            roles[count] =
                role_of_follower(here->node, catalog_working_view(vhost), id->incarnation);
            descriptions[count++] =
                undo_describe(here->node, vhost, catalog_working_view(vhost), queue);
        }
    }
    catalog_apply(here->node->catalog, command, &result);
    for (size_t i = 0; i < count; i++) {
        struct queue_delete request = {
            .queue = own[i], .description = descriptions[i], .role = roles[i]};
        struct queue_delete *delete =
            operation_new(here, &request, sizeof request, descriptions[i].len);
        operation_keep(&delete->operation, &delete->description);
        str_free(descriptions[i]);
        operation_send(&delete->operation, here, own[i].shard, delete_follow);
    }
}

/* ---- lost with the last start ---- */

struct lost_delete {
    struct operation operation;
    struct vhost *vhost;
    size_t count;
    struct catalog_queue_id
        ids[CATALOG_RECORD_QUEUES_MAX]; /* names are the catalog's, for this call */
};

static void lost_deleted(struct operation *operation, struct broker_shard *here,
                         const struct catalog_result *result)
{
    (void)result;
    operation_return(operation, here);
}

static void delete_lost(struct broker_shard *here, const struct lost_delete *lost)
{
    struct lost_delete *delete = operation_new(here, lost, sizeof *lost, 0);
    struct catalog_command command = {.kind = CATALOG_QUEUES_DELETE,
                                      .vhost = lost->vhost->name,
                                      .vhost_incarnation = lost->vhost->incarnation};

    command.queues_delete = (struct catalog_queues_delete){lost->ids, lost->count};
    catalog_propose(&delete->operation, here, &command, lost_deleted);
}

/* Sends the batch when it is full. The caller sends the rest. */
static void add_lost(struct broker_shard *here, struct lost_delete *lost,
                     const struct queue_record *queue)
{
    lost->ids[lost->count++] = (struct catalog_queue_id){queue->name, queue->ref.incarnation};
    if (lost->count < ARRAY_LEN(lost->ids))
        return;
    delete_lost(here, lost);
    lost->count = 0;
}

/* Nobody knows the name of a hidden queue, so its exchange is named. */
static void log_given_up(const struct vhost *vhost, struct str name)
{
    const struct vhost_view *view = catalog_working_view(vhost);
    const struct queue_record *queue = view_find_any_queue(view, name);
    const struct exchange *exchange = hidden_queue_exchange(view, name, queue->arguments);

    if (exchange)
        log_warn("what an exchange has stored is given up, because the last node that had it is "
                 "removed from the cluster; publish its delayed messages again if you can",
                 "vhost='%.*s' exchange='%.*s'", STR_ARG(vhost->name), STR_ARG(exchange->name));
    else
        log_warn("a queue is given up with its messages, because the last node that had it is "
                 "removed from the cluster; declare it again if you need it",
                 "vhost='%.*s' queue='%.*s'", STR_ARG(vhost->name), STR_ARG(name));
}

/* Of this node: the queue did not survive the restart. Of another `home`: all are lost. */
static bool is_lost(const struct node *node, const struct queue_record *queue, uint32_t home)
{
    return queue_home(queue) == home && (home != node->home || queue->ref.slot == LOST_SLOT);
}

/* Is `home` a member, and were all others forgotten before? It need not be the leader. */
static bool is_last_member(const struct node *node, const struct replica_group *group,
                           uint32_t home)
{
    struct peer_facts facts;

    for (uint32_t i = 0; i < group->count; i++)
        if (group->members[i].node != home && peer_find(node, group->members[i].node, &facts))
            return false;
    return group_find(group, home) != NULL;
}

/* The deletion comes back as if another node had proposed it, and so it frees this node's copy, too. */
static void forget_replicated(struct node *node, const struct vhost *vhost,
                              const struct replicated_queue *queue, uint32_t home)
{
    struct catalog_queue_id id = {queue->name, queue->incarnation};
    struct catalog_command command = {.kind = CATALOG_QUEUES_DELETE,
                                      .vhost = vhost->name,
                                      .vhost_incarnation = vhost->incarnation};

    command.queues_delete = (struct catalog_queues_delete){&id, 1};
    if (home == node->home || !is_last_member(node, &queue->group, home))
        return;
    log_given_up(vhost, queue->name);
    agreed_tell(node->agreed, &command);
}

static void forget_lost_of(struct broker_shard *here, struct vhost *vhost, uint32_t home)
{
    struct lost_delete lost = {.vhost = vhost};
    const struct queue_record *queue;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &catalog_working_view(vhost)->queues);
    while ((queue = (const struct queue_record *)hamt_iter_next(&iter))) {
        const struct replicated_queue *replicated =
            view_find_replicated(catalog_working_view(vhost), queue->ref.incarnation);
        if (replicated)
            forget_replicated(here->node, vhost, replicated, home);
        if (replicated || !is_lost(here->node, queue, home))
            continue;
        if (queue->durable)
            log_given_up(vhost, queue->name);
        add_lost(here, &lost, queue);
    }
    if (lost.count > 0)
        delete_lost(here, &lost);
    if (home != here->node->home)
        letter_duties_forget_node(here->node, vhost, home);
}

/* In a cluster a proposal changes nothing at once, so the walk goes on over the same view. */
void queues_forget_lost(struct broker_shard *here, uint32_t home)
{
    struct hamt_iter iter;
    struct vhost *vhost;

    hamt_iter_init(&iter, catalog_working_vhosts(here->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        forget_lost_of(here, vhost, home);
}

/* ---- of a node that is absent ---- */

struct absent_end {
    struct operation operation;
    uint32_t home;
    enum absent_scope scope;
};

/* A node that is only silent may come back with the messages of its other transient queues. */
bool queue_ends_with_node(const struct vhost_view *view, const struct queue_record *queue,
                          enum absent_scope scope)
{
    if (scope == ABSENT_MQTT &&
        !(queue->exclusive && str_starts_with(queue->name, STR(MQTT_QUEUE_PREFIX))))
        return false;
    return !queue->durable &&
           (scope != ABSENT_OF_CLIENTS || queue->exclusive || queue->auto_delete) &&
           !view_find_replicated(view, queue->ref.incarnation);
}

/* Returns how many queues end. */
static uint32_t end_of_absent_in(struct broker_shard *here, struct vhost *vhost,
                                 const struct absent_end *end)
{
    const struct vhost_view *view = catalog_working_view(vhost);
    struct lost_delete lost = {.vhost = vhost};
    const struct queue_record *queue;
    struct hamt_iter iter;
    uint32_t count = 0;

    hamt_iter_init(&iter, &view->queues);
    while ((queue = view_next_queue(&iter))) {
        if (queue_home(queue) != end->home || !queue_ends_with_node(view, queue, end->scope))
            continue;
        add_lost(here, &lost, queue);
        count++;
    }
    if (lost.count > 0)
        delete_lost(here, &lost);
    return count;
}

/* Without a majority the proposals would wait, and might end the queues of a node that is back by then. */
static void end_of_absent(struct operation *operation, struct broker_shard *here)
{
    const struct absent_end *end = CONTAINER_OF(operation, struct absent_end, operation);
    struct peer_facts facts;
    struct hamt_iter iter;
    struct vhost *vhost;
    uint32_t count = 0;

    if (here->shard->stopping || agreed_lacks_majority(here->node) ||
        !peer_find(here->node, end->home, &facts)) {
        operation_return(operation, here);
        return;
    }
    hamt_iter_init(&iter, catalog_working_vhosts(here->node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        count += end_of_absent_in(here, vhost, end);
    if (count > 0 && end->scope == ABSENT_STOPPED)
        log_info("deleting the transient queues of a node that was stopped",
                 "node='%.*s' queues=%u", STR_ARG(facts.name), count);
    else if (count > 0)
        log_warn("deleting transient queues of a node that a majority cannot "
                 "reach; check that node and the network",
                 "node='%.*s' queues=%u", STR_ARG(facts.name), count);
    operation_return(operation, here);
}

void queues_end_of_absent_start(struct broker_shard *here, uint32_t home, enum absent_scope scope)
{
    const struct absent_end request = {.home = home, .scope = scope};
    struct absent_end *end = operation_new(here, &request, sizeof request, 0);

    operation_send(&end->operation, here, CATALOG_SHARD, end_of_absent);
}

/* ---- all exclusive queues of a connection ---- */

static void delete_all_begin(struct operation *operation, struct broker_shard *here);

static void on_next_batch(struct deferred *work, struct shard *shard)
{
    delete_all_begin(&CONTAINER_OF(work, struct exclusive_queues_delete, next_batch)->operation,
                     broker_of(shard));
}

/* A detached copy has no connection. */
static void delete_all_go_on(struct exclusive_queues_delete *delete, struct broker_shard *here)
{
    if (delete->connection && !list_is_empty(&delete->connection->exclusive_queues))
        shard_defer(here->shard, &delete->next_batch, on_next_batch);
    else
        operation_return(&delete->operation, here);
}

static void delete_all_end(struct operation *operation, struct broker_shard *here)
{
    struct exclusive_queues_delete *delete =
        CONTAINER_OF(operation, struct exclusive_queues_delete, operation);

    for (uint32_t i = 0; i < delete->count; i++)
        end_queue(here, delete->dying[i]);
    mem_free(delete->dying);
    mem_free(delete->ids);
    delete_all_go_on(delete, here);
}

static void delete_all_committed(struct operation *operation, struct broker_shard *here)
{
    struct exclusive_queues_delete *delete =
        CONTAINER_OF(operation, struct exclusive_queues_delete, operation);

    for (uint32_t i = 0; i < delete->count; i++)
        end_slot(here->node, delete->dying[i]);
    operation_send(operation, here, operation->origin, delete_all_end);
}

static void delete_all_applied(struct operation *operation, struct broker_shard *here,
                               const struct catalog_result *result)
{
    (void)result;
    operation_after_commit(operation, here, delete_all_committed);
}

static void delete_all_release(struct operation *operation, struct broker_shard *here)
{
    struct exclusive_queues_delete *delete =
        CONTAINER_OF(operation, struct exclusive_queues_delete, operation);

    for (uint32_t i = 0; i < delete->count; i++)
        release_queue(here, delete->dying[i]);
    delete->takes_all = true; /* else each batch would wait for the timeout */
    delete_all_go_on(delete, here);
}

/* The copy takes the arrays. */
static struct operation *delete_all_detach(struct operation *operation, struct broker_shard *here)
{
    struct operation *copy = copy_detached(operation, here, sizeof(struct exclusive_queues_delete));

    CONTAINER_OF(copy, struct exclusive_queues_delete, operation)->connection = NULL;
    operation_send(operation, here, operation->origin, delete_all_release);
    return copy;
}

static void delete_all_propose(struct operation *operation, struct broker_shard *here)
{
    struct exclusive_queues_delete *delete =
        CONTAINER_OF(operation, struct exclusive_queues_delete, operation);
    struct catalog_command command = {.kind = CATALOG_QUEUES_DELETE,
                                      .vhost = delete->vhost->name,
                                      .vhost_incarnation = delete->vhost->incarnation};

    command.queues_delete = (struct catalog_queues_delete){delete->ids, delete->count};
    operation->detach = delete_all_detach;
    ephemeral_propose_deletion(operation, here, &command, delete_all_applied);
}

/* Step 1 for the first `count` of them. */
static void decide_batch(struct exclusive_queues_delete *delete, uint32_t count)
{
    struct list *link = delete->connection->exclusive_queues.next;

    delete->count = count;
    delete->dying = mem_alloc(count * sizeof(struct queue *));
    delete->ids = mem_alloc(count * sizeof *delete->ids);
    for (uint32_t i = 0; i < count; i++, link = link->next) {
        struct queue *queue = CONTAINER_OF(link, struct queue, exclusive);
        owed_letters_catch_up(queue);
        delete->dying[i] = queue;
        delete->ids[i] = (struct catalog_queue_id){queue->name, queue->ref.incarnation};
        undo_prepare(queue, STR(""),
                     (struct deletion_role){.decides = !catalog_view(delete->vhost)->deleted});
        queue_begin_delete(queue);
    }
}

/* Done when the list is empty: a queue on it points into the connection. */
static void delete_all_begin(struct operation *operation, struct broker_shard *here)
{
    struct exclusive_queues_delete *delete =
        CONTAINER_OF(operation, struct exclusive_queues_delete, operation);
    uint32_t most = delete->takes_all ? UINT32_MAX : batch_size(here);
    uint32_t count = 0;

    LIST_FOR_EACH (link, &delete->connection->exclusive_queues) {
        struct queue *queue = CONTAINER_OF(link, struct queue, exclusive);
        if (queue->state == QUEUE_DELETING) { /* by auto-delete or x-expires */
            operation_after_queue(operation, queue, delete_all_begin);
            return;
        }
        if (++count == most)
            break;
    }
    if (count == 0) {
        /* An automatic deletion waits for no other node, but the client may declare the name there next. */
        if (delete->connection->had_auto_delete && here->node->agreed && !here->shard->stopping)
            agreed_hold_answer(operation, atomic_load(&here->node->catalog_place));
        operation_return(operation, here);
        return;
    }
    decide_batch(delete, count);
    owed_letters_await(operation, here, delete->vhost, delete->dying, count, delete_all_propose);
}

void exclusive_queues_delete_start(struct broker_shard *here,
                                   const struct exclusive_queues_delete *request)
{
    struct exclusive_queues_delete *delete = operation_new(here, request, sizeof *request, 0);

    delete_all_begin(&delete->operation, here);
}
