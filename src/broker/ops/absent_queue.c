/* SPDX-License-Identifier: Apache-2.0 */
/* The wait polls on the link shard, which knows what the other nodes have reported. */
#include "broker/ops/absent_queue.h"

#include "base/log.h"
#include "broker/metadata/agreed.h"
#include "broker/session/far.h"
#include "core/catalog/replicated.h"

#define LOOK_MS 20U
/* Each node dials an absent one within this time, and reports the result. */
#define REPORTS_MS 3000U
/* etcd may have lost its leader with the node. */
#define DELETION_MS 10000U

struct name_wait {
    struct operation operation;
    struct operation *request; /* It waits, and lends its vhost and name. */
    const struct vhost *vhost;
    struct str name;
    operation_step next;
    struct queue_ref queue;
    uint64_t until_ms;
    bool is_proposed;
    struct timer timer;
};

static void propose_deletion(struct name_wait *wait, struct broker_shard *here)
{
    const struct vhost *vhost = wait->vhost;
    struct catalog_queue_id id = {wait->name, wait->queue.incarnation};
    struct catalog_command command = {.kind = CATALOG_QUEUES_DELETE,
                                      .vhost = vhost->name,
                                      .vhost_incarnation = vhost->incarnation,
                                      .queues_delete = {&id, 1}};

    log_warn_rarely("a client replaces a queue of a node that a majority cannot reach; "
                    "check that node and the network",
                    "vhost='%.*s' queue='%.*s'", STR_ARG(vhost->name), STR_ARG(id.name));
    agreed_tell(here->node->agreed, &command);
    wait->is_proposed = true;
    wait->until_ms = here->shard->now_ms + DELETION_MS;
}

static bool is_over(const struct name_wait *wait, struct broker_shard *here)
{
    const struct queue_record *queue = view_find_queue(broker_view(here, wait->vhost), wait->name);

    return !queue || queue->ref.incarnation != wait->queue.incarnation || !far_is_here(here) ||
           here->shard->now_ms >= wait->until_ms || atomic_load(&here->shard->stop_requested);
}

static void look(struct operation *operation, struct broker_shard *here)
{
    struct name_wait *wait = CONTAINER_OF(operation, struct name_wait, operation);
    enum far_absence absence = is_over(wait, here) ? FAR_MAY_RUN : FAR_UNDECIDED;

    if (absence == FAR_UNDECIDED && !wait->is_proposed)
        absence = here->far->ops->absence(here, wait->queue.slot);
    if (absence == FAR_MAY_RUN) {
        operation_return(operation, here);
        return;
    }
    if (absence == FAR_LOST && !agreed_is_alone(here->node->agreed))
        propose_deletion(wait, here);
    timer_start(&here->shard->timers, &wait->timer, here->shard->now_ms + LOOK_MS);
}

static void on_timer(struct timer *timer)
{
    look(&CONTAINER_OF(timer, struct name_wait, timer)->operation, broker_of(shard_current));
}

static void on_done(struct operation *operation, struct broker_shard *here)
{
    const struct name_wait *wait = CONTAINER_OF(operation, struct name_wait, operation);

    wait->next(wait->request, here);
}

static const struct queue_record *find_absent(struct broker_shard *here, const struct vhost *vhost,
                                              struct str name)
{
    const struct vhost_view *view = broker_view(here, vhost);
    const struct queue_record *queue = view_find_queue(view, name);

    if (!queue || view_find_replicated(view, queue->ref.incarnation))
        return NULL;
    return far_is_unlinked(here->node, queue->ref) ? queue : NULL;
}

static void start_wait(struct broker_shard *here, const struct name_wait *wanted)
{
    struct name_wait *wait = operation_new(here, wanted, sizeof *wait, 0);

    wait->operation.done = on_done;
    wait->until_ms = here->shard->now_ms + REPORTS_MS;
    timer_init(&wait->timer, on_timer);
    operation_send(&wait->operation, here, node_link_shard(here->node), look);
}

bool absent_queue_holds_declare(struct queue_declare *declare, struct broker_shard *here,
                                operation_step next)
{
    const struct queue_record *queue = here->node->agreed && !declare->passive
                                           ? find_absent(here, declare->vhost, declare->name)
                                           : NULL;

    if (LIKELY(!queue) || queue->durable)
        return false;
    start_wait(here, &(struct name_wait){.request = &declare->operation,
                                         .vhost = declare->vhost,
                                         .name = declare->name,
                                         .next = next,
                                         .queue = queue->ref});
    return true;
}

static void finish_discard(struct operation *operation, struct broker_shard *here)
{
    const struct queue_delete *delete = CONTAINER_OF(operation, struct queue_delete, operation);
    const struct queue_record *queue =
        view_find_queue(broker_view(here, delete->vhost), delete->name);

    if (queue && queue->ref.incarnation == delete->queue.incarnation)
        refuse(&operation->refusal, REFUSAL_NOT_FOUND,
               "the node of queue '%.*s' in vhost '%.*s' is down or inaccessible",
               STR_ARG(delete->name), STR_ARG(delete->vhost->name));
    operation_return(operation, here);
}

void absent_queue_discard_start(struct broker_shard *here, const struct queue_delete *request)
{
    const struct queue_record *queue = find_absent(here, request->vhost, request->name);
    struct queue_delete *delete;

    if (!queue) {
        queue_delete_start(here, request);
        return;
    }
    delete = operation_new(here, request, sizeof *request, request->name.len);
    operation_keep(&delete->operation, &delete->name);
    delete->queue = queue->ref;
    start_wait(here, &(struct name_wait){.request = &delete->operation,
                                         .vhost = delete->vhost,
                                         .name = delete->name,
                                         .next = finish_discard,
                                         .queue = queue->ref});
}
