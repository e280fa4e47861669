/* SPDX-License-Identifier: Apache-2.0 */
/* The two bridges that carry a forwarding's messages: from the tap, and from the outbox. */
#include "base/compare.h"
#include "base/mem.h"
#include "base/text.h"
#include "broker/exchange/intake.h"
#include "links/run/forwarding_requests.h"
#include "links/run/forwarding_retries.h"
#include "links/run/host.h"
#include "links/run/migrated_message.h"
#include "links/run/tap_sieve.h"

#include <stdlib.h>

/* Each message of a backlog stays unacknowledged until the next snapshot. */
#define OUTBOX_PREFETCH 10000U
#define COUNT_MS 100U

#define DEATH_HEADERS                                                                              \
    "x-death x-first-death-queue x-first-death-reason x-first-death-exchange "                     \
    "x-last-death-queue x-last-death-reason x-last-death-exchange"

static const struct migration_changes usual_changes = {.is_from_tap = true};
static const struct migration_changes reply_changes = {.unwanted_headers = STR(DEATH_HEADERS),
                                                       .is_from_tap = true};
static const struct migration_changes retry_changes = {.unwanted_headers = STR(RETRY_HEADERS),
                                                       .is_from_tap = true};

/* A queue that only this broker has. */
struct subscriber {
    uint64_t incarnation; /* It comes first, because compare_u64 sorts by it. */
    struct str name;      /* valid only while the view keeps its version */
    bool may_refuse;
};

struct inbound {
    struct bridge bridge;
    struct tap_sieve sieve;
    struct intake_router router;
    struct intake_router unlimited_router; /* It leaves out the subscribers that may refuse. */
    struct intake_router whole_router;     /* It leaves out only the outbox. */
    struct intake_router fence_router; /* It notes a fence when all earlier messages are routed. */
    struct subscriber *subscribers;    /* heap, sorted by incarnation */
    size_t subscriber_count;
    bool has_limited; /* One of them may refuse. */
    uint64_t version; /* of the view, and the snapshot's time, when these were collected */
    uint64_t snapshot_ms;
    uint32_t fences; /* that were awaited then */
    uint64_t fenced; /* This many transfers of the mover came before the last fence. */
};

static void consume(struct bridge *bridge, struct str queue, uint16_t prefetch)
{
    const struct amqp_basic_consume request = {.queue = queue, .consumer_tag = STR(MIGRATION_NAME)};

    bridge_set_prefetch(bridge, prefetch, NULL);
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

static struct bridge *find_bridge(const struct forwarding *self, struct str name,
                                  const struct bridge_kind *kind)
{
    struct bridge *bridge =
        host_find(self->bridge.host, shovel_id(self->bridge.plan.vhost->name, name));

    return bridge && bridge->plan.kind == kind ? bridge : NULL;
}

/* ---- from the other broker ---- */

bool forwarding_has_fenced_messages(const struct forwarding *self)
{
    struct bridge *bridge = find_bridge(self, STR(FORWARDING_INBOUND), &inbound_kind);

    return bridge && bridge->mover.finished < CONTAINER_OF(bridge, struct inbound, bridge)->fenced;
}

static void add_subscriber(struct inbound *self, const struct vhost_view *view,
                           const struct queue_record *queue)
{
    const struct queue_effective effective = policy_queue_effective(
        &bridge_broker(&self->bridge)->policies, view, queue->name, queue->arguments);
    bool may_refuse = effective.overflow != OVERFLOW_DROP_HEAD || effective.deduplicates;

    self->subscribers[self->subscriber_count++] =
        (struct subscriber){queue->ref.incarnation, queue->name, may_refuse};
    self->has_limited |= may_refuse;
}

static void collect_subscribers(struct inbound *self, const struct forwarding *forwarding)
{
    const struct vhost_view *view = catalog_view(self->bridge.plan.vhost);
    const struct queue_record *queue;
    struct hamt_iter iter;

    if (self->subscribers && self->version == view->version &&
        self->snapshot_ms == forwarding->remote.began_ms &&
        self->fences == forwarding->unbindings.deleted.count)
        return;
    self->version = view->version;
    self->snapshot_ms = forwarding->remote.began_ms;
    self->fences = forwarding->unbindings.deleted.count;
    self->subscribers =
        mem_resize(self->subscribers, (view->queues.count + 1) * sizeof *self->subscribers);
    self->subscriber_count = 0;
    self->has_limited = false;
    hamt_iter_init(&iter, &view->queues);
    while ((queue = view_next_queue(&iter)))
        if ((!forwarding_is_common_queue(forwarding, queue->name) ||
             unbindings_lists_subscriber(&forwarding->unbindings.routes, queue->name)) &&
            !str_equals(queue->name, STR(OUTBOX_QUEUE)))
            add_subscriber(self, view, queue);
    qsort(self->subscribers, self->subscriber_count, sizeof *self->subscribers, compare_u64);
}

static struct subscriber *find_subscriber(const struct inbound *self, const struct queue_ref *queue)
{
    return bsearch(&queue->incarnation, self->subscribers, self->subscriber_count,
                   sizeof *self->subscribers, compare_u64);
}

bool forwarding_read_address(const struct message_draft *message, struct publication *out)
{
    *out = (struct publication){.exchange = message->exchange, .routing_key = message->routing_key};
    if (content_props_parse(message->properties, &out->props) != 0)
        return false;
    publication_read_address(out, true);
    return true;
}

void forwarding_route_here(const struct bridge *bridge, const struct publication *publication,
                           struct route_result *out)
{
    const struct vhost_view *view = broker_route_view(bridge_broker(bridge), bridge->plan.vhost);
    const struct exchange *exchange = view_find_exchange(view, publication->exchange);
    const struct queue_record *outbox = view_find_queue(view, STR(OUTBOX_QUEUE));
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
        if (!outbox || out->queues[i].incarnation != outbox->ref.incarnation)
            out->queues[kept++] = out->queues[i];
    out->count = kept;
}

bool forwarding_route_has(const struct route_result *route, const struct queue_record *queue)
{
    for (uint32_t i = 0; i < route->count; i++)
        if (route->queues[i].incarnation == queue->ref.incarnation)
            return true;
    return false;
}

static void route_fence(const struct intake_router *router, const struct publication *publication,
                        struct route_result *out)
{
    const struct bridge *bridge = &CONTAINER_OF(router, const struct inbound, fence_router)->bridge;
    struct forwarding *forwarding = forwarding_find(bridge->host, bridge->plan.vhost);

    out->count = 0;
    if (forwarding)
        unbindings_pass_fence(&forwarding->unbindings, &publication->props);
}

static void route_to_all(const struct intake_router *router, const struct publication *publication,
                         struct route_result *out)
{
    forwarding_route_here(&CONTAINER_OF(router, const struct inbound, whole_router)->bridge,
                          publication, out);
}

/* The other broker has served the common queues, and has applied any delay or deduplication. */
static void route_to_subscribers(const struct intake_router *router,
                                 const struct publication *publication, struct route_result *out)
{
    const struct inbound *self = CONTAINER_OF(router, const struct inbound, router);
    struct forwarding *forwarding = forwarding_find(self->bridge.host, self->bridge.plan.vhost);
    uint32_t kept = 0;

    forwarding_route_here(&self->bridge, publication, out);
    if (forwarding)
        unbindings_route(forwarding, publication, out);
    for (uint32_t i = 0; i < out->count; i++)
        if (find_subscriber(self, &out->queues[i]))
            out->queues[kept++] = out->queues[i];
    out->count = kept;
    if (kept == 0 && forwarding)
        tap_strays_check(forwarding, publication);
}

static void route_to_unlimited(const struct intake_router *router,
                               const struct publication *publication, struct route_result *out)
{
    const struct inbound *self = CONTAINER_OF(router, const struct inbound, unlimited_router);
    uint32_t kept = 0;

    route_to_subscribers(&self->router, publication, out);
    for (uint32_t i = 0; i < out->count; i++)
        if (!find_subscriber(self, &out->queues[i])->may_refuse)
            out->queues[kept++] = out->queues[i];
    out->count = kept;
}

/* Returns the names of the message's queues that may refuse it. They last until the turn ends. */
static struct ring find_limited(const struct inbound *self, const struct message_draft *message)
{
    struct publication publication;
    struct route_result *route = &bridge_broker(&self->bridge)->route;
    struct ring names = {0};

    if (!self->has_limited || !forwarding_read_address(message, &publication))
        return names;
    route_to_subscribers(&self->router, &publication, route);
    for (uint32_t i = 0; i < route->count; i++) {
        const struct subscriber *subscriber = find_subscriber(self, &route->queues[i]);
        if (subscriber->may_refuse)
            *RING_PUSH(&names, struct str) = subscriber->name;
    }
    return names;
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

/* A retry was sent to the tap alone. This gives it its own address back. */
static bool readdress_retry(struct message_draft *message)
{
    struct content_props props;
    struct str exchange;
    struct str key;

    if (message->exchange.len > 0 || content_props_parse(message->properties, &props) != 0 ||
        !table_find_longstr(props.headers, STR(RETRY_EXCHANGE_HEADER), &exchange) ||
        !table_find_longstr(props.headers, STR(RETRY_KEY_HEADER), &key) ||
        exchange.len > UINT8_MAX || key.len > UINT8_MAX)
        return false;
    message->exchange = exchange;
    message->routing_key = key;
    return true;
}

static bool is_marker(const struct message_draft *message)
{
    return message->exchange.len == 0 && str_equals(message->routing_key, STR(FORWARDING_TAP));
}

static bool find_header(const struct message_draft *message, struct str name,
                        struct table_value *out)
{
    struct content_props props;

    return content_props_parse(message->properties, &props) == 0 &&
           table_find(props.headers, name, out);
}

/* A queue that may refuse gets a message of its own, so that a retry repeats nothing in the others. */
static void forward_to_subscribers(struct inbound *self, const struct parcel *parcel, uint64_t tag,
                                   const struct migration_changes *changes)
{
    struct bridge *bridge = &self->bridge;
    struct ring limited = find_limited(self, &parcel->message);

    for (uint32_t i = 0; i <= limited.count && bridge->state == BRIDGE_RUNNING; i++) {
        struct parcel part = *parcel;
        if (i > 0)
            part.queue = *RING_AT(&limited, struct str, i - 1);
        else
            part.router = limited.count > 0 ? &self->unlimited_router : &self->router;
        (void)migrated_message_forward(bridge, &part, i == limited.count ? tag : MOVER_PART_TAG,
                                       changes);
    }
    mem_free(limited.items);
}

/* The properties are copied, because the message is rewritten once more. */
static void forward_retry(struct inbound *self, struct parcel parcel, uint64_t tag)
{
    struct bridge *bridge = &self->bridge;
    struct table_value value;
    struct str properties;

    if (!bridge_begin_rewrite(bridge, &parcel, parcel.message.properties.len))
        return;
    if (find_header(&parcel.message, STR(RETRY_COPIES_HEADER), &value) && value.tag == 'A')
        table_put(&bridge->rewrite.headers, STR("CC"), &value);
    if (find_header(&parcel.message, STR(RETRY_UNROUTED_HEADER), &value))
        parcel.router = &self->whole_router;
    else if (find_header(&parcel.message, STR(RETRY_QUEUE_HEADER), &value) && value.tag == 'S' &&
             value.bytes.len <= UINT8_MAX)
        parcel.queue = value.bytes;
    parcel.message.properties = properties = str_dup(rewrite_finish(&bridge->rewrite));
    if (parcel.router || parcel.queue.len > 0)
        (void)migrated_message_forward(bridge, &parcel, tag, &retry_changes);
    else
        forward_to_subscribers(self, &parcel, tag, &retry_changes);
    str_free(properties);
}

/* Only a fence has a timestamp. */
static void take_marker(struct inbound *self, struct parcel *parcel, uint64_t tag)
{
    struct content_props props;

    parcel->router = &self->fence_router;
    if (content_props_parse(parcel->message.properties, &props) == 0 && props.timestamp != 0) {
        self->fenced = self->bridge.mover.finished + self->bridge.mover.transfers.count;
        mover_forward(&self->bridge.mover, parcel, tag);
    } else {
        mover_discard(&self->bridge.mover, tag);
    }
}

static void forward_inbound(struct bridge *bridge, struct parcel *parcel, uint64_t tag)
{
    struct inbound *self = CONTAINER_OF(bridge, struct inbound, bridge);
    const struct forwarding *forwarding = need_forwarding(bridge);

    if (!forwarding || !tap_sieve_takes(&self->sieve, bridge, parcel))
        return;
    collect_subscribers(self, forwarding);
    if (readdress_reply(&parcel->message)) {
        forward_to_subscribers(self, parcel, tag, &reply_changes);
        return;
    }
    requests_set_gate(bridge, &(struct request_backlog){0}, parcel);
    if (readdress_retry(&parcel->message))
        forward_retry(self, *parcel, tag);
    else if (is_marker(&parcel->message))
        take_marker(self, parcel, tag);
    else
        forward_to_subscribers(self, parcel, tag, &usual_changes);
}

static void prepare_inbound(struct bridge *bridge)
{
    struct inbound *self = CONTAINER_OF(bridge, struct inbound, bridge);

    self->router.route = route_to_subscribers;
    self->whole_router.route = route_to_all;
    self->fence_router.route = route_fence;
    self->unlimited_router.route = route_to_unlimited;
    consume(bridge, STR(FORWARDING_TAP), tap_sieve_begin(&self->sieve, bridge));
}

static void tick_inbound(struct bridge *bridge)
{
    tap_sieve_tick(&CONTAINER_OF(bridge, struct inbound, bridge)->sieve, bridge);
}

static void on_inbound_failed(struct bridge *bridge)
{
    tap_sieve_note_failure(&CONTAINER_OF(bridge, struct inbound, bridge)->sieve, bridge);
}

static void fini_inbound(struct bridge *bridge)
{
    mem_free(CONTAINER_OF(bridge, struct inbound, bridge)->subscribers);
}

const struct bridge_kind inbound_kind = {
    MIGRATION_KIND,
    .size = sizeof(struct inbound),
    .drops_copies = true,
    .isolates_source = true,
    .prepare = prepare_inbound,
    .forward = forward_inbound,
    .describe = shovel_describe,
    .tick = tick_inbound,
    .stopping = tap_sieve_end,
    .failed = on_inbound_failed,
    .fini = fini_inbound,
};

/* ---- to the other broker ---- */

bool forwarding_has_old_messages(const struct forwarding *self)
{
    struct bridge *bridge = find_bridge(self, STR(FORWARDING_OUTBOUND), &outbound_kind);

    return !bridge || bridge->state != BRIDGE_RUNNING ||
           retries_are_behind(retries_of(bridge), self);
}

void forwarding_wake_retries(const struct forwarding *self)
{
    struct bridge *bridge = find_bridge(self, STR(FORWARDING_OUTBOUND), &outbound_kind);

    if (bridge && bridge->mover.handed_over > 0)
        retries_wake(retries_of(bridge));
}

static void forward_outbound(struct bridge *bridge, struct parcel *parcel, uint64_t tag)
{
    struct forwarding *forwarding = need_forwarding(bridge);
    struct message_draft *message = &parcel->message;

    if (!forwarding)
        return;
    if (message->exchange.len == 0) {
        message->routing_key = migrated_message_remote_address(message->routing_key);
        parcel->is_mandatory =
            topology_find(&forwarding->remote.queues, message->routing_key) != NULL;
    } else {
        parcel->is_mandatory = true;
        parcel->is_unroutable = !topology_find(&forwarding->remote.exchanges, message->exchange);
    }
    if (!retries_note_message(retries_of(bridge), forwarding, parcel, tag))
        return;
    (void)migrated_message_forward(bridge, parcel, tag, &(struct migration_changes){0});
}

static bool take_answer(struct mover *mover, const struct parcel *parcel, uint64_t tag,
                        enum mover_answer answer)
{
    return retries_take_answer(retries_of(CONTAINER_OF(mover, struct bridge, mover)), parcel, tag,
                               answer);
}

static void describe_outbound(const struct bridge *bridge, struct writer *row)
{
    shovel_describe(bridge, row);
    retries_describe(&CONTAINER_OF(bridge, const struct outbound, bridge)->retries, row);
}

static void clear_retries(struct bridge *bridge)
{
    retries_clear(retries_of(bridge));
}

static void send_fences(struct bridge *bridge)
{
    struct forwarding *forwarding = forwarding_find(bridge->host, bridge->plan.vhost);

    if (forwarding)
        (void)retries_send_fences(retries_of(bridge), forwarding);
}

static void tick_outbound(struct bridge *bridge)
{
    bridge_tick_in(bridge, COUNT_MS);
    retries_count_outbox(retries_of(bridge));
    if (bridge->state == BRIDGE_RUNNING)
        send_fences(bridge);
}

static void prepare_outbound(struct bridge *bridge)
{
    retries_start(retries_of(bridge), bridge);
    bridge->mover.take_answer = take_answer;
    bridge->mover.destination->reports_returns = true;
    retries_count_outbox(retries_of(bridge));
    consume(bridge, STR(OUTBOX_QUEUE), OUTBOX_PREFETCH);
}

const struct bridge_kind outbound_kind = {
    MIGRATION_KIND,
    .size = sizeof(struct outbound),
    .starts_reversed = true,
    .drops_copies = true,
    .prepare = prepare_outbound,
    .forward = forward_outbound,
    .catalog_changed = send_fences,
    .tick = tick_outbound,
    .stopping = clear_retries,
    .failed = clear_retries,
    .describe = describe_outbound,
};
