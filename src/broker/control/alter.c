/* SPDX-License-Identifier: Apache-2.0 */
/* A plan is made from a pinned view. The catalog refuses its command if the queue has changed since. */
#include "broker/control/alter.h"

#include "base/mem.h"
#include "broker/limits/share.h"
#include "broker/metadata/slots.h"
#include "broker/ops/operation_alter.h"
#include "broker/state/broker_shard.h"
#include "broker/state/peer_versions.h"
#include "cluster/replica/replica.h"
#include "core/queue/features/store_transient.h"
#include "io/call.h"

#include <errno.h>

#define TIMEOUT_MS 30000U

/* ---- plan ---- */

/* Whoever alters a queue needs the rights that its declaration would need. */
static int check_dead_letters(const struct alter_order *order, const struct vhost *vhost,
                              struct str arguments, struct refusal *refusal)
{
    struct str exchange;

    if (!table_find_longstr(arguments, STR("x-dead-letter-exchange"), &exchange))
        return 0;
    return check_dead_letter_rights(order->by, vhost, order->name, exchange, refusal);
}

static int check_limits(const struct node *node, const struct vhost *vhost,
                        const struct alteration_request *request,
                        const struct catalog_queue_alter *command, struct refusal *refusal)
{
    const struct queue_record *queue = request->queue;
    enum queue_type type = queue_arguments_type(command->arguments);
    uint64_t old_bytes = queue_arguments_bytes(queue->arguments) + queue->former_arguments.len;
    uint64_t new_bytes = queue_arguments_bytes(command->arguments) + command->former_arguments.len;

    if (peers_have_older(node, PEER_VERSION_0_12))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "cannot alter a queue until all nodes run TokkiMQ 0.12.0 or later");
    if (type != queue->ref.type && !node_limits(node)->takes_queues[type])
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "queues of type '%s' are disabled",
                      queue_type_name(type));
    if (new_bytes <= old_bytes)
        return 0;
    return share_check_definition(vhost, request->view, new_bytes - old_bytes, refusal);
}

static int plan_in_vhost(const struct node *node, const struct vhost *vhost,
                         const struct alter_order *order, struct alteration *out,
                         struct refusal *refusal)
{
    const struct vhost_view *view = catalog_view(vhost);
    struct policy_cache policies = {0};
    const struct alteration_request request = {.policies = &policies,
                                               .vhost = vhost->name,
                                               .view = view,
                                               .queue = view_find_queue(view, order->name),
                                               .changes = order->changes,
                                               .ends_rollout = order->ends_rollout,
                                               .resumed_rollout = order->resumed_rollout,
                                               .level = node_limits(node)->level};
    int rc =
        check_permission(order->by, vhost, PERMISSION_CONFIGURE, "queue", order->name, refusal);

    if (rc != 0)
        return rc;
    if (!request.queue)
        return refuse_no_queue(refusal, order->name, vhost);
    rc = alteration_plan(&request, out, refusal);
    policy_cache_fini(&policies);
    if (rc != 0 || !out->changes_queue)
        return rc;
    rc = check_dead_letters(order, vhost, out->command.arguments, refusal);
    return rc != 0 ? rc : check_limits(node, vhost, &request, &out->command, refusal);
}

int alter_plan(struct node *node, const struct alter_order *order, struct alteration *out,
               struct refusal *refusal)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    int rc;

    *out = (struct alteration){0};
    reclaim_pin(node->reclaim, &pin);
    vhost = catalog_find_vhost(node->catalog, order->vhost);
    rc = vhost ? plan_in_vhost(node, vhost, order, out, refusal) : ERR_NOT_FOUND;
    reclaim_unpin(node->reclaim, &pin);
    return rc;
}

/* ---- prepare ---- */

struct prepare_call {
    struct call call;
    struct queue_ref queue;
};

static void prepare(struct call *call, struct shard *shard)
{
    struct queue *queue =
        queue_find(&broker_of(shard)->queues, CONTAINER_OF(call, struct prepare_call, call)->queue);
    bool is_ready = queue && queue->state != QUEUE_DELETING && queue_store_transient(queue) &&
                    !(queue->copy && replica_may_lack_transient(replica_of(queue)));

    call_end(call, is_ready ? 0 : ERR_AGAIN);
}

bool alter_prepare(struct node *node, struct str vhost_name, struct str name)
{
    struct prepare_call ask = {0};
    const struct queue_record *queue;
    const struct vhost_view *view;
    const struct vhost *vhost;
    struct reclaim_pin pin;
    bool is_here;

    reclaim_pin(node->reclaim, &pin);
    vhost = catalog_find_vhost(node->catalog, vhost_name);
    view = vhost ? catalog_view(vhost) : NULL;
    queue = view ? view_find_queue(view, name) : NULL;
    is_here = queue && queue->ref.type != QUEUE_STREAM && slot_find(node, view, queue, &ask.queue);
    reclaim_unpin(node->reclaim, &pin);
    return is_here && call_wait(&ask.call, node->shards->shards[ask.queue.shard], prepare,
                                CALL_WAITS_ALWAYS) == 0;
}

/* ---- commit ---- */

/* Owner: the caller, or the call after a timeout. */
struct commit_call {
    struct call call;
    struct catalog_command command;
    struct refusal refusal;
    char text[];
};

static void on_given_up(struct call *call)
{
    mem_free(CONTAINER_OF(call, struct commit_call, call));
}

static void on_altered(struct operation *operation, struct broker_shard *here)
{
    struct commit_call *ask = operation->context;

    (void)here;
    ask->refusal = operation->refusal;
    call_end(&ask->call, operation->refusal.code == 0 ? 0 : ERR_REFUSED);
}

static void commit(struct call *call, struct shard *shard)
{
    struct commit_call *ask = CONTAINER_OF(call, struct commit_call, call);

    queue_alter_start(broker_of(shard), &(struct operation){.done = on_altered, .context = ask},
                      &ask->command);
}

int alter_commit(struct node *node, struct str vhost, const struct alteration *alteration,
                 struct refusal *refusal)
{
    struct catalog_queue_alter alter = alteration->command;
    struct commit_call *ask = mem_alloc_zero(sizeof *ask + vhost.len + alter.queue.name.len +
                                             alter.arguments.len + alter.former_arguments.len);
    char *at = ask->text;
    int rc;

    alter.queue.name = str_place(alter.queue.name, &at);
    alter.arguments = str_place(alter.arguments, &at);
    alter.former_arguments = str_place(alter.former_arguments, &at);
    ask->command = (struct catalog_command){
        .kind = CATALOG_QUEUE_ALTER, .vhost = str_place(vhost, &at), .queue_alter = alter};
    ask->call.ended = on_given_up;
    rc = call_wait(&ask->call, node->shards->shards[CATALOG_SHARD], commit, TIMEOUT_MS);
    if (rc == -ETIMEDOUT)
        return rc;
    *refusal = ask->refusal;
    mem_free(ask);
    return rc;
}
