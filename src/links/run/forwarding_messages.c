/* SPDX-License-Identifier: Apache-2.0 */
/* The two bridges that carry a forwarding's messages: from the tap, and from the outbox. */
#include "base/mem.h"
#include "base/text.h"
#include "broker/exchange/intake.h"
#include "links/run/forwarding.h"
#include "links/run/migrated_message.h"

#include <stdlib.h>

#define DEATH_HEADERS                                                                              \
    "x-death x-first-death-queue x-first-death-reason x-first-death-exchange "                     \
    "x-last-death-queue x-last-death-reason x-last-death-exchange"

static const struct migration_changes usual_changes = {.unwanted_headers = STR("x-delivery-count")};
static const struct migration_changes reply_changes = {.unwanted_headers =
                                                           STR(DEATH_HEADERS " x-delivery-count")};

struct inbound {
    struct bridge bridge;
    struct intake_router router;
    uint64_t
        *subscribers; /* heap: the sorted incarnations of the queues that only this broker has */
    size_t subscriber_count;
    uint64_t version; /* of the view, and the forwarding's round, when these were collected */
    uint64_t round;
};

static void consume(struct bridge *bridge, struct str queue)
{
    const struct amqp_basic_consume request = {.queue = queue, .consumer_tag = STR(MIGRATION_NAME)};

    bridge_set_prefetch(bridge, BRIDGE_PREFETCH, NULL);
    end_ask(bridge->mover.source, AMQP_BASIC_CONSUME, &request, bridge_run);
}

/* Without its forwarding the bridge stops, and the delivery goes back to its queue. */
static struct forwarding *need_forwarding(struct bridge *bridge)
{
    struct forwarding *forwarding = forwarding_find(bridge->host, bridge->plan.vhost);

    if (!forwarding)
        bridge_stop(bridge, BRIDGE_RESTARTS);
    return forwarding;
}

/* ---- from the other broker ---- */

static int compare_incarnations(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) -
           (*(const uint64_t *)a < *(const uint64_t *)b);
}

static void collect_subscribers(struct inbound *self, const struct forwarding *forwarding)
{
    const struct vhost_view *view = catalog_view(self->bridge.plan.vhost);
    const struct queue_record *queue;
    struct hamt_iter iter;

    if (self->subscribers && self->version == view->version && self->round == forwarding->rounds)
        return;
    self->version = view->version;
    self->round = forwarding->rounds;
    self->subscribers =
        mem_resize(self->subscribers, (view->queues.count + 1) * sizeof *self->subscribers);
    self->subscriber_count = 0;
    hamt_iter_init(&iter, &view->queues);
    while ((queue = view_next_queue(&iter)))
        if (!forwarding_is_common_queue(forwarding, queue->name) &&
            !str_equals(queue->name, STR(OUTBOX_QUEUE)))
            self->subscribers[self->subscriber_count++] = queue->ref.incarnation;
    qsort(self->subscribers, self->subscriber_count, sizeof *self->subscribers,
          compare_incarnations);
}

/* The other broker has served the common queues, and has applied any delay or deduplication. */
static void route_to_subscribers(const struct intake_router *router,
                                 const struct publication *publication, struct route_result *out)
{
    const struct inbound *self = CONTAINER_OF(router, const struct inbound, router);
    const struct vhost_view *view =
        broker_route_view(bridge_broker(&self->bridge), self->bridge.plan.vhost);
    const struct exchange *exchange = view_find_exchange(view, publication->exchange);
    struct route_input input;
    struct refusal refusal;
    uint32_t kept = 0;

    out->count = 0;
    if (!exchange || publication_input(publication, &input, &refusal) != 0)
        return;
    input.has_delay = false;
    out->passes_memories = true;
    route(view, exchange, &input, out);
    out->passes_memories = false;
    mem_free((void *)(uintptr_t)input.more_keys);
    for (uint32_t i = 0; i < out->count; i++)
        if (bsearch(&out->queues[i].incarnation, self->subscribers, self->subscriber_count,
                    sizeof *self->subscribers, compare_incarnations))
            out->queues[kept++] = out->queues[i];
    out->count = kept;
}

/* A reply has died in its caller's proxy. This addresses it to that caller. */
static bool readdress_reply(struct message_draft *message)
{
    struct content_props props;
    struct table_value value;
    struct table_iter deaths;
    struct str queue;

    if (message->exchange.len > 0 || content_props_parse(message->properties, &props) != 0 ||
        !table_find(props.headers, STR("x-death"), &value) || value.tag != 'A')
        return false;
    table_iter_init(&deaths, value.bytes);
    if (!array_next(&deaths, &value) || value.tag != 'F' ||
        !table_find_longstr(value.bytes, STR("queue"), &queue) || queue.len > UINT8_MAX ||
        !text_skip(&queue, STR(FORWARDING_PROXY_PREFIX)))
        return false;
    message->routing_key = queue;
    return true;
}

static void forward_inbound(struct bridge *bridge, struct parcel *parcel, uint64_t tag)
{
    struct inbound *self = CONTAINER_OF(bridge, struct inbound, bridge);
    const struct forwarding *forwarding = need_forwarding(bridge);

    if (!forwarding)
        return;
    collect_subscribers(self, forwarding);
    parcel->router = &self->router;
    (void)migrated_message_forward(
        bridge, parcel, tag, readdress_reply(&parcel->message) ? &reply_changes : &usual_changes);
}

static void prepare_inbound(struct bridge *bridge)
{
    CONTAINER_OF(bridge, struct inbound, bridge)->router.route = route_to_subscribers;
    consume(bridge, STR(FORWARDING_TAP));
}

static void fini_inbound(struct bridge *bridge)
{
    mem_free(CONTAINER_OF(bridge, struct inbound, bridge)->subscribers);
}

const struct bridge_kind inbound_kind = {
    MIGRATION_KIND,
    .size = sizeof(struct inbound),
    .drops_copies = true,
    .prepare = prepare_inbound,
    .forward = forward_inbound,
    .describe = shovel_describe,
    .fini = fini_inbound,
};

/* ---- to the other broker ---- */

static void forward_outbound(struct bridge *bridge, struct parcel *parcel, uint64_t tag)
{
    struct forwarding *forwarding = need_forwarding(bridge);
    struct message_draft *message = &parcel->message;

    if (!forwarding)
        return;
    if (message->exchange.len == 0) {
        message->routing_key = migrated_message_remote_address(message->routing_key);
    } else if (topology_find(&forwarding->remote.exchanges, message->exchange)) {
        forwarding_await_bindings(forwarding, bridge);
    } else {
        log_warn(
            "a forwarded message is dropped because its exchange was deleted on the other broker; "
            "do not delete exchanges there during a migration",
            "vhost='%.*s' exchange='%.*s'", STR_ARG(bridge->plan.vhost->name),
            STR_ARG(message->exchange));
        mover_discard(&bridge->mover, tag);
        return;
    }
    (void)migrated_message_forward(bridge, parcel, tag, &usual_changes);
}

/* A nack does not say which queue has refused the message. Without a retry, a durable queue could lose it. */
static void warn_of_nack(struct bridge *bridge)
{
    if (bridge->mover.rest_ms > 0)
        log_warn_rarely("a forwarded message is sent again, so some queues may get it twice; "
                        "look for a queue of the other broker that is full, down or just deleted",
                        "vhost='%.*s'", STR_ARG(bridge->plan.vhost->name));
}

static void prepare_outbound(struct bridge *bridge)
{
    consume(bridge, STR(OUTBOX_QUEUE));
}

const struct bridge_kind outbound_kind = {
    MIGRATION_KIND,
    .size = sizeof(struct bridge),
    .starts_reversed = true,
    .drops_copies = true,
    .prepare = prepare_outbound,
    .forward = forward_outbound,
    .confirmed = warn_of_nack,
    .describe = shovel_describe,
};
