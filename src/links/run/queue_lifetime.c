/* SPDX-License-Identifier: Apache-2.0 */
/* A server compares `durable` first, then `auto_delete` and `x-expires`, and names only the first difference. */
#include "links/run/queue_lifetime.h"

#include "base/text.h"
#include "links/run/bridge.h"

#define INEQUIVALENT "PRECONDITION_FAILED - inequivalent arg '"
#define DIFFERS_IN(name) STR(INEQUIVALENT name "'")
/* A reply text has at most 255 bytes, so long names can cut off the value of x-expires. This one is then assumed. */
#define ASSUMED_EXPIRY_MS 60000U
/* The keeper's polls and visits are too rare for a queue that expires sooner than this. */
#define SHORT_EXPIRY_MS 6000U

/* A federated queue's link consumes only now and then, so it cannot keep a queue that needs a consumer anyway. */
static void finish(struct bridge *bridge, bool may_be_auto_delete, uint64_t expires_ms)
{
    struct queue_lifetime *self = &bridge->keeper.lifetime;
    bool expires_soon = expires_ms != 0 && expires_ms < SHORT_EXPIRY_MS;

    self->is_known = true;
    self->needs_consumer = (may_be_auto_delete ? self->has_consumer : expires_soon) &&
                           bridge->plan.kind != &queue_link_kind;
    self->expires_ms = may_be_auto_delete ? 0 : expires_ms;
    self->then(bridge, NULL);
}

static void finish_without_auto_delete(struct bridge *bridge, uint64_t expires_ms,
                                       bool may_be_quorum)
{
    bridge->keeper.lifetime.may_expire_by_policy = may_be_quorum && expires_ms == 0;
    finish(bridge, false, expires_ms);
}

/* The current value is the last quoted number. */
static uint64_t expiry_in(struct str refusal)
{
    uint64_t expires_ms = ASSUMED_EXPIRY_MS;
    uint64_t number;

    while (refusal.len > 0)
        if (text_to_number(text_cut(&refusal, '\''), INT64_MAX, &number))
            expires_ms = number;
    return expires_ms;
}

static struct str defined_arguments(const struct bridge *bridge)
{
    return definition_bytes(bridge->plan.definition, "src-queue-args");
}

/* A declaration without a type would fit a quorum queue too, if that is the vhost's default type. */
static void compare(struct bridge *bridge, bool is_durable, end_replied *then)
{
    char classic[32];
    struct writer w = writer_of(classic, sizeof classic);
    struct amqp_queue_declare declare = {.queue = bridge->keeper.queue,
                                         .durable = is_durable,
                                         .arguments = defined_arguments(bridge)};

    if (declare.arguments.len == 0) {
        table_put_longstr(&w, STR("x-queue-type"), STR("classic"));
        declare.arguments = writer_text(&w);
    }
    end_try(bridge->keeper.watcher, AMQP_QUEUE_DECLARE, &declare, then);
}

/* Without a comparison, only the definition of a quorum queue or stream shows that the queue is not auto-delete. Any other
 * queue is treated as if it were, because a needless placeholder costs less than a lost queue. */
static void trust_definition(struct bridge *bridge)
{
    struct str arguments = defined_arguments(bridge);

    if (definition_says(arguments, "x-queue-type", "quorum"))
        finish_without_auto_delete(bridge, table_number(arguments, STR("x-expires")), true);
    else
        finish(bridge, !definition_says(arguments, "x-queue-type", "stream"), 0);
}

static bool may_be_quorum(const struct bridge *bridge, const struct end_reply *reply)
{
    struct str arguments = defined_arguments(bridge);
    const struct str stream = STR("current is 'stream'");

    if (reply->code != 0)
        return str_starts_with(reply->text, STR(INEQUIVALENT "x-")) &&
               !memmem(reply->text.data, reply->text.len, stream.data, stream.len);
    return arguments.len > 0 &&
           str_equals(definition_text(arguments, "x-queue-type", STR("quorum")), STR("quorum"));
}

static void on_compared(void *bridge, const struct end_reply *reply)
{
    if (reply->code != 0 && reply->code != AMQP_PRECONDITION_FAILED)
        trust_definition(bridge);
    else if (str_starts_with(reply->text, DIFFERS_IN("auto_delete")))
        finish(bridge, true, 0);
    else if (str_starts_with(reply->text, DIFFERS_IN("x-expires")))
        finish(bridge, false, expiry_in(reply->text));
    else
        finish_without_auto_delete(bridge,
                                   table_number(defined_arguments(bridge), STR("x-expires")),
                                   may_be_quorum(bridge, reply));
}

static void on_compared_with_durable(void *bridge, const struct end_reply *reply)
{
    if (str_starts_with(reply->text, DIFFERS_IN("durable")))
        compare(bridge, false, on_compared);
    else
        on_compared(bridge, reply);
}

static void read_catalog(struct bridge *bridge)
{
    const struct vhost_view *view = end_local_view(bridge->keeper.watcher);
    const struct queue_record *queue = view ? view_find_queue(view, bridge->keeper.queue) : NULL;
    uint64_t expires_ms = QUEUE_NO_TTL;

    if (queue)
        expires_ms = policy_queue_effective(&bridge_broker(bridge)->policies, view, queue->name,
                                            queue->arguments)
                         .expires_ms;
    finish(bridge, queue && queue->auto_delete, expires_ms == QUEUE_NO_TTL ? 0 : expires_ms);
}

/* A federated exchange has declared its queue itself. A server-named queue cannot be declared, but is mostly auto-delete.
 * The reply has another name if the source is a sharded exchange. */
static void on_found(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    struct source_keeper *keeper = &bridge->keeper;

    keeper->lifetime.has_consumer = reply->consumer_count > 0;
    if (keeper->watcher->is_local)
        read_catalog(bridge);
    else if (bridge->plan.kind == &exchange_link_kind)
        finish_without_auto_delete(
            bridge, (uint64_t)definition_number(bridge->plan.definition, "expires", 0),
            !definition_says(bridge->plan.definition, "queue-type", "classic"));
    else if (str_starts_with(keeper->queue, STR("amq.gen-")))
        finish(bridge, true, 0);
    else if (!str_equals(reply->queue, keeper->queue))
        finish(bridge, false, 0);
    else if (end_can_refuse(keeper->watcher, keeper->queue))
        compare(bridge, true, on_compared_with_durable);
    else
        trust_definition(bridge);
}

void queue_lifetime_find(struct bridge *bridge, end_replied *then)
{
    bridge->keeper.lifetime = (struct queue_lifetime){.then = then};
    end_count(bridge->keeper.watcher, bridge->keeper.queue, on_found);
}
