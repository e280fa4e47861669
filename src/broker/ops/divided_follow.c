/* SPDX-License-Identifier: Apache-2.0 */
/* Queues and bindings of a divided exchange become what its policy asks for.
 *
 * It is looked at, changes are requested, and when they have ended it is looked at again, until nothing is missing. So
 * it does not matter what others change meanwhile, nor whether a crash has left half of it. */
#include "base/log.h"
#include "broker/exchange/divided_plan.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"

static void look(struct divided_follow *follow, struct broker_shard *here);

static void look_again(struct deferred *again, struct shard *shard)
{
    look(CONTAINER_OF(again, struct divided_follow, again), broker_of(shard));
}

/* One request, or the look. */
static void end_one(struct divided_follow *follow, struct broker_shard *here)
{
    if (--follow->under_way > 0)
        return;
    if (follow->has_changed && !follow->has_failed)
        shard_defer(here->shard, &follow->again, look_again);
    else
        operation_return(&follow->operation, here);
}

static bool warn_if_refused(const struct divided_follow *follow, const struct operation *operation)
{
    if (operation->refusal.code == 0)
        return false;
    log_warn("cannot declare or bind a queue of a sharded exchange; remove the cause and set "
             "the sharding policy again",
             "exchange='%.*s' vhost='%.*s' error='%s'", STR_ARG(follow->exchange),
             STR_ARG(follow->vhost->name), operation->refusal.text);
    return true;
}

static void on_bound(struct operation *operation, struct broker_shard *here)
{
    struct divided_follow *follow = operation->context;

    follow->has_failed |= warn_if_refused(follow, operation);
    end_one(follow, here);
}

/* After a refused declaration, as at max-queues, the other queues are still bound. Otherwise the exchange would route
 * nothing. */
static void on_declared(struct operation *operation, struct broker_shard *here)
{
    struct divided_follow *follow = operation->context;

    follow->progress.only_binds |= warn_if_refused(follow, operation);
    end_one(follow, here);
}

static struct operation begin_one(struct divided_follow *follow, operation_step done)
{
    follow->has_changed = true;
    follow->under_way++;
    return (struct operation){.done = done, .context = follow};
}

static void make_change(struct divided_follow *follow, struct broker_shard *here,
                        const struct divided_change *change, bool is_durable)
{
    if (change->action == DIVIDED_BIND || change->action == DIVIDED_UNBIND)
        bind_start(here, &(struct bind){.operation = begin_one(follow, on_bound),
                                        .vhost = follow->vhost,
                                        .source = follow->exchange,
                                        .destination = change->queue,
                                        .routing_key = change->routing_key,
                                        .is_unbind = change->action == DIVIDED_UNBIND});
    else
        queue_declare_start(
            here, &(struct queue_declare){.operation = begin_one(follow, on_declared),
                                          .vhost = follow->vhost,
                                          .name = change->queue,
                                          .durable = is_durable,
                                          .has_home = change->action == DIVIDED_DECLARE_AT_HOME,
                                          .home = change->home});
}

static void look(struct divided_follow *follow, struct broker_shard *here)
{
    struct divided_plan plan;

    follow->has_changed = false;
    follow->under_way = 1;
    divided_plan_make(here, follow->vhost, follow->exchange, &follow->progress, &plan);
    for (uint32_t i = 0; i < plan.count && !follow->has_failed; i++)
        make_change(follow, here, &plan.changes[i], plan.is_durable);
    divided_plan_fini(&plan);
    end_one(follow, here);
}

void divided_follow_start(struct broker_shard *here, const struct divided_follow *request)
{
    struct divided_follow *follow =
        operation_new(here, request, sizeof *request, request->exchange.len);

    operation_keep(&follow->operation, &follow->exchange);
    look(follow, here);
}
