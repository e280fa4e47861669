/* SPDX-License-Identifier: Apache-2.0 */
/* The link of a federated queue: it consumes upstream only while a consumer here waits for messages. */
#include "core/queue/model/consumer.h"
#include "core/routing/hops.h"
#include "links/run/component.h"
#include "links/run/federation.h"

#include <stdio.h>

/* The link looks at its queue by a timer, so queues pay nothing for federation. The period doubles while nothing changes. */
#define LOOK_FIRST_MS 2U
#define LOOK_MAX_MS 256U

struct queue_link {
    struct federation_link link;
    bool is_consuming;
    uint32_t look_ms;
    char tag[256];
};

static struct queue_link *queue_link_of(struct bridge *bridge)
{
    return CONTAINER_OF(bridge, struct queue_link, link.bridge);
}

/* ---- demand ---- */

/* Links consume with a priority below 0, so they never draw messages for each other. */
static bool has_free_consumer(const struct list *consumers)
{
    LIST_FOR_EACH (link, consumers) {
        const struct consumer *consumer = CONTAINER_OF(link, struct consumer, link);
        if (consumer->priority >= 0 && *consumer->gate == 0 &&
            (consumer->prefetch == 0 || consumer->unacked < consumer->prefetch))
            return true;
    }
    return false;
}

/* The ref is not kept: that of a replicated queue changes with its leader. NULL: the queue is not on this shard now. */
static const struct queue *find_queue(const struct queue_link *self)
{
    const struct bridge *bridge = &self->link.bridge;
    const struct broker_shard *broker = bridge_broker(bridge);
    const struct queue_record *record =
        view_find_queue(catalog_view(bridge->plan.vhost), bridge->plan.name);

    return record && record->ref.shard == broker->shard->id
               ? queue_find(&broker->queues, record->ref)
               : NULL;
}

static void set_consuming(struct queue_link *self, bool is_consuming)
{
    struct bridge *bridge = &self->link.bridge;
    char arguments[32];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct amqp_basic_consume consume = {.queue = self->link.upstream_name,
                                         .consumer_tag = str_from_c(self->tag),
                                         .no_ack = bridge->mover.mode == ACK_NEVER};

    if (self->is_consuming == is_consuming || bridge->mover.source->is_asking)
        return;
    self->is_consuming = is_consuming;
    self->look_ms = LOOK_FIRST_MS;
    bridge_tick_in(bridge, self->look_ms);
    table_put_i64(&w, STR("x-priority"), -1);
    consume.arguments = writer_text(&w);
    bridge->mover.source->follows_sharding = true;
    if (is_consuming)
        end_ask(bridge->mover.source, AMQP_BASIC_CONSUME, &consume, NULL);
    else
        end_ask(bridge->mover.source, AMQP_BASIC_CANCEL,
                &(struct amqp_basic_cancel){.consumer_tag = consume.consumer_tag}, NULL);
}

static void tick(struct bridge *bridge)
{
    struct queue_link *self = queue_link_of(bridge);
    const struct queue *queue = find_queue(self);
    bool has_demand =
        queue && (has_free_consumer(&queue->consumers) || has_free_consumer(&queue->blocked));

    self->look_ms = MIN(2 * self->look_ms, LOOK_MAX_MS);
    bridge_tick_in(bridge, self->look_ms);
    set_consuming(self, has_demand && (self->is_consuming || queue_count(queue).ready == 0));
}

/* ---- messages ---- */

static bool is_same_place(struct str hop, struct str other)
{
    return str_equals(definition_bytes(hop, "uri"), definition_bytes(other, "uri")) &&
           str_equals(definition_bytes(hop, "queue"), definition_bytes(other, "queue"));
}

/* A message may move back and forth for ever, so each place has one entry, with a count. */
static void put_hops(struct writer *headers, struct str earlier, struct writer *hop)
{
    size_t mark = table_begin_nested(headers, STR(HOPS_OF_MESSAGE), 'A');
    struct table_value other;
    struct table_iter iter;
    uint32_t visits = 0;

    for (table_iter_init(&iter, earlier); array_next(&iter, &other);)
        if (other.tag == 'F' && is_same_place(writer_text(hop), other.bytes))
            visits = (uint32_t)definition_number(other.bytes, "visit-count", 1);
    table_put_i64(hop, STR("visit-count"), (int64_t)visits + 1);
    array_put(headers, &(struct table_value){.tag = 'F', .bytes = writer_text(hop)});
    for (table_iter_init(&iter, earlier); array_next(&iter, &other);)
        if (other.tag != 'F' || !is_same_place(writer_text(hop), other.bytes))
            array_put(headers, &other);
    table_end(headers, mark);
}

static void add_headers(struct rewrite *rewrite, const struct parcel *parcel, struct writer *hop)
{
    struct table_value hops;

    if (table_find(rewrite->props.headers, STR(HOPS_OF_MESSAGE), &hops) && hops.tag == 'A') {
        put_hops(&rewrite->headers, hops.bytes, hop);
        return;
    }
    table_put_longstr(&rewrite->headers, STR("x-original-exchange"), parcel->message.exchange);
    table_put_longstr(&rewrite->headers, STR("x-original-routing-key"),
                      parcel->message.routing_key);
    put_hops(&rewrite->headers, STR(""), hop);
}

/* The keys were meant for the upstream's exchange. Here they would route the message's dead letter, or its retry. */
static void rename_cc(struct rewrite *rewrite)
{
    struct table_value keys;

    if (!table_find(rewrite->props.headers, STR("CC"), &keys))
        return;
    table_put(&rewrite->headers, STR("x-original-cc"), &keys);
    (void)rewrite_remove_headers(rewrite, STR("CC"));
}

static void forward(struct bridge *bridge, struct parcel *parcel, uint64_t tag)
{
    struct queue_link *self = queue_link_of(bridge);
    const struct queue *queue;
    char entry[BRIDGE_TABLE_MAX];
    struct writer hop = writer_of(entry, sizeof entry);

    if (!federation_begin_hop(&self->link, "queue", parcel, &hop))
        return;
    add_headers(&bridge->rewrite, parcel, &hop);
    rename_cc(&bridge->rewrite);
    parcel->message.properties = rewrite_finish(&bridge->rewrite);
    parcel->message.exchange = STR("");
    parcel->message.routing_key = parcel->queue = bridge->plan.name;
    parcel->is_mandatory = true;
    mover_forward(&bridge->mover, parcel, tag);
    /* Until the next look a whole backlog could come over. */
    queue = find_queue(self);
    if (!queue || queue->consumer_count == 0 ||
        queue_count(queue).ready > (self->link.prefetch ? self->link.prefetch : BRIDGE_PREFETCH))
        set_consuming(self, false);
}

/* ---- setting up ---- */

static void set_prefetch(struct bridge *bridge)
{
    bridge_set_prefetch(bridge, queue_link_of(bridge)->link.prefetch, bridge_activate);
}

static void on_declared(void *bridge, const struct end_reply *reply)
{
    (void)reply;
    redelivery_await_destination(bridge, queue_link_of(bridge)->link.upstream_name, set_prefetch);
}

static void prepare(struct bridge *bridge)
{
    struct queue_link *self = queue_link_of(bridge);
    const struct queue_record *record =
        view_find_queue(catalog_view(bridge->plan.vhost), bridge->plan.name);
    struct str tag = definition_bytes(bridge->plan.definition, "consumer-tag");
    struct amqp_queue_declare declare;

    if (!record) {
        end_fail(bridge->mover.destination, "the queue is gone");
        return;
    }
    federation_prepare(&self->link, "queue");
    snprintf(self->tag, sizeof self->tag, "%s%.*s", tag.len > 0 ? "" : "federation-link-",
             STR_ARG(tag.len > 0 ? tag : bridge->plan.upstream));
    bridge->mover.source->urgency = END_URGENT_CHANNEL_CLOSE;
    self->is_consuming = false;
    self->look_ms = LOOK_FIRST_MS;
    /* Never auto-delete: the link's first pause would delete the queue there. */
    declare = (struct amqp_queue_declare){.queue = self->link.upstream_name,
                                          .durable = record->durable,
                                          .arguments = record->arguments};
    end_ensure(bridge->mover.source, AMQP_QUEUE_DECLARE, &declare, NULL);
    end_then(bridge->mover.source, on_declared);
}

static void describe(const struct bridge *bridge, struct writer *row)
{
    federation_describe(bridge, "queue", row);
    table_put_longstr(row, STR("consumer_tag"),
                      str_from_c(CONTAINER_OF(bridge, const struct queue_link, link.bridge)->tag));
}

const struct bridge_kind queue_link_kind = {
    .title = "Federation link of queue",
    .log = LOG_FEDERATION,
    .size = sizeof(struct queue_link),
    .source_key = "uri",
    .check = upstream_check,
    .prepare = prepare,
    .forward = forward,
    .describe = describe,
    .tick = tick,
};
