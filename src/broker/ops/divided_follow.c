/* SPDX-License-Identifier: Apache-2.0 */
/* Queues and bindings of a divided exchange become what its policy asks for.
 *
 * It is looked at, changes are requested, and when they have ended it is looked at again, until nothing is missing. So
 * it does not matter what others change meanwhile, nor whether a crash has left half of it. */
#include "base/log.h"
#include "broker/exchange/divided.h"
#include "broker/ops/operation_exchange.h"
#include "broker/ops/operation_queue.h"
#include "broker/policy/policy.h"

/* Changes that are requested at a time. */
#define AT_ONCE 64U

/* ---- requests ---- */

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

static void on_changed(struct operation *operation, struct broker_shard *here)
{
    struct divided_follow *follow = operation->context;

    if (operation->refusal.code != 0) {
        follow->has_failed = true;
        log_warn("cannot declare or bind a queue of a sharded exchange; remove the cause and set "
                 "the sharding policy again",
                 "exchange='%.*s' vhost='%.*s' error='%s'", STR_ARG(follow->exchange),
                 STR_ARG(follow->vhost->name), operation->refusal.text);
    }
    end_one(follow, here);
}

static struct operation begin_one(struct divided_follow *follow)
{
    follow->has_changed = true;
    follow->under_way++;
    return (struct operation){.done = on_changed, .context = follow};
}

static void change_binding(struct divided_follow *follow, struct broker_shard *here,
                           struct str queue, struct str routing_key, bool is_unbind)
{
    bind_start(here, &(struct bind){.operation = begin_one(follow),
                                    .vhost = follow->vhost,
                                    .source = follow->exchange,
                                    .destination = queue,
                                    .routing_key = routing_key,
                                    .is_unbind = is_unbind});
}

/* ---- what is missing ---- */

/* A binding from the exchange with this key, or with another one. */
static const struct binding *find_binding(const struct vhost_view *view,
                                          const struct queue_record *queue, struct str exchange,
                                          struct str routing_key, bool with_key)
{
    const struct binding *binding;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &queue->bindings_to);
    while ((binding = view_next_binding_to(view, &iter)))
        if (binding->arguments.len == 0 && str_equals(binding->source, exchange) &&
            str_equals(binding->routing_key, routing_key) == with_key)
            return binding;
    return NULL;
}

/* The new binding comes before the old one goes: an auto-delete exchange would end in between. */
static void change_queue(struct divided_follow *follow, struct broker_shard *here,
                         const struct division *division, uint32_t number,
                         const struct queue_record *queue)
{
    const struct vhost_view *view = broker_view(here, follow->vhost);
    struct str key = division->routing_key;
    const struct binding *binding = find_binding(view, queue, follow->exchange, key, true);
    bool is_needed = number < division->queues;

    if (is_needed && !binding) {
        change_binding(follow, here, queue->name, key, false);
        return;
    }
    if (is_needed || !binding)
        binding = find_binding(view, queue, follow->exchange, key, false);
    if (binding)
        change_binding(follow, here, queue->name, binding->routing_key, true);
}

/* False: neither this queue nor a later one is there or needed. */
static bool look_at_queue(struct divided_follow *follow, struct broker_shard *here,
                          const struct division *division, uint32_t number)
{
    const struct vhost_view *view = broker_view(here, follow->vhost);
    const struct exchange *exchange = view_find_exchange(view, follow->exchange);
    char text[DIVIDED_NAME_MAX];
    struct str name = divided_name(here->node, follow->exchange, number, text);
    const struct queue_record *queue =
        exchange ? divided_find(here->node, view, exchange, number) : NULL;

    if (!exchange || name.len == 0 || (!queue && number >= division->queues))
        return false;
    if (queue)
        change_queue(follow, here, division, number, queue);
    else
        queue_declare_start(here, &(struct queue_declare){.operation = begin_one(follow),
                                                          .vhost = follow->vhost,
                                                          .name = name,
                                                          .durable = exchange->durable});
    return true;
}

/* The catalog changes with each request, so nothing found there is kept; the policy stays as it is for this turn. */
static void look(struct divided_follow *follow, struct broker_shard *here)
{
    struct division division;
    uint32_t number = follow->next;
    uint32_t changing = 0;

    follow->has_changed = false;
    follow->under_way = 1;
    (void)policy_divides(&here->policies, broker_view(here, follow->vhost), follow->exchange,
                         &division);
    /* A request may end at once, so `under_way` does not tell how many this turn has made. */
    while (changing < AT_ONCE && !follow->has_failed &&
           look_at_queue(follow, here, &division, number)) {
        number++;
        changing += follow->has_changed;
        if (!follow->has_changed)
            follow->next = number;
    }
    end_one(follow, here);
}

void divided_follow_start(struct broker_shard *here, const struct divided_follow *request)
{
    struct divided_follow *follow =
        operation_new(here, request, sizeof *request, request->exchange.len);

    operation_keep(&follow->operation, &follow->exchange);
    look(follow, here);
}
