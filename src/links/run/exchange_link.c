/* SPDX-License-Identifier: Apache-2.0 */
/* The link of a federated exchange: a queue at the upstream collects what the bindings here want. */
/*
 *     upstream:  exchange --mirrored bindings--> collector --> queue ==link==> exchange  :here
 *
 * AMQP cannot list bindings, so a link that connects does not know which old ones to remove. It builds a second
 * collector (their names end in " A" and " B") and then deletes the first. Both feed the same queue meanwhile, so no
 * message is missed or doubled. Names and arguments are RabbitMQ's.
 *
 * Two nodes that both believe to have the link could delete each other's collectors, so an exclusive queue (" L") is held
 * as a lock meanwhile. RabbitMQ's link has no lock, so a user without permission for that name goes without it.
 *
 * A binding that reaches the upstream late misses messages, so bindings never wait for the destination. A paused source
 * reads no replies, and therefore every request behind basic.consume has `nowait`. */
#include "links/run/exchange_link.h"

#include "links/run/component.h"
#include "links/run/former_queue.h"
#include "links/run/host.h"
#include "links/run/queue_cleanup.h"
#include "links/run/upstream_mark.h"

#include <stdio.h>

#define CHECK_MS 30000U
#define IDENTITY_POLL_MS 10U
#define IDENTITY_PATIENCE_MS 3000U

static const struct exchange *find_exchange(const struct bridge *bridge)
{
    return view_find_exchange(catalog_view(bridge->plan.vhost), bridge->plan.name);
}

static void forward(struct bridge *bridge, struct parcel *parcel, uint64_t tag)
{
    struct exchange_link *self = exchange_link_of(bridge);
    struct rewrite *rewrite = &bridge->rewrite;
    char entry[BRIDGE_TABLE_MAX];
    struct writer hop = writer_of(entry, sizeof entry);

    self->queue.delivered_ms = bridge_broker(bridge)->shard->now_ms;
    if (!federation_begin_hop(&self->link, "exchange", parcel, &hop))
        return;
    if (!hops_allow(rewrite->props.headers, STR(HOPS_OF_MESSAGE), &self->here)) {
        mover_discard(&bridge->mover, tag);
        return;
    }
    table_put_longstr(&hop, STR("cluster-name"), str_from_c(bridge->mover.source->cluster_name));
    table_put_longstr(&hop, STR("vhost"), str_from_c(bridge->mover.source->vhost));
    rewrite_prepend(&rewrite->headers, rewrite->props.headers, STR(HOPS_OF_MESSAGE),
                    writer_text(&hop));
    parcel->message.properties = rewrite_finish(rewrite);
    parcel->message.exchange = bridge->plan.name;
    mover_forward(&bridge->mover, parcel, tag);
}

static void mirror_bindings(struct bridge *bridge)
{
    struct exchange_link *self = exchange_link_of(bridge);
    const struct exchange *exchange = find_exchange(bridge);

    if (exchange)
        binding_mirror_update(&self->mirror, &self->link, exchange, str_from_c(self->collector));
}

static void on_consuming(void *bridge, const struct end_reply *reply)
{
    struct upstream_queue *queue = &exchange_link_of(bridge)->queue;

    queue->started_ms = bridge_broker(bridge)->shard->now_ms;
    queue->was_used = true;
    queue->is_recalled = false;
    queue->refused[0] = '\0';
    bridge_activate(bridge, reply);
}

static void consume(struct bridge *bridge)
{
    const struct amqp_basic_consume request = {
        .queue = upstream_queue_source(&exchange_link_of(bridge)->queue),
        .no_ack = bridge->mover.mode == ACK_NEVER};

    if (upstream_queue_awaits_rival(&exchange_link_of(bridge)->queue))
        end_then(bridge->mover.source, on_consuming);
    else
        end_ask(bridge->mover.source, AMQP_BASIC_CONSUME, &request, on_consuming);
}

/* ---- setting up, last step first ---- */

static void on_bound(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    bool is_idle = bridge->mover.is_source_idle;

    redelivery_await_destination(bridge, upstream_queue_source(&exchange_link_of(bridge)->queue),
                                 consume);
    if (is_idle)
        bridge_run(bridge, reply);
}

static void delete_collector(struct end *upstream, const char *name)
{
    end_ask(upstream, AMQP_EXCHANGE_DELETE,
            &(struct amqp_exchange_delete){.exchange = str_from_c(name)}, NULL);
}

static void delete_former_collectors(struct exchange_link *self)
{
    char name[sizeof self->queue.former + 2];

    for (const char *suffix = "AB"; *suffix; suffix++) {
        snprintf(name, sizeof name, "%s %c", self->queue.former, *suffix);
        delete_collector(self->link.bridge.mover.source, name);
    }
}

/* Beside a former queue the new one is bound last, because both get each message until the old collector is gone. */
static void bind_and_consume(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    struct exchange_link *self = exchange_link_of(bridge);
    struct end *upstream = bridge->mover.source;
    const struct amqp_queue_bind bind = {.queue = str_from_c(self->queue.bound),
                                         .exchange = str_from_c(self->collector)};

    (void)reply;
    upstream_mark_add(upstream, self->queue.bound);
    if (self->queue.is_renamed)
        upstream_mark_add(upstream, self->queue.former);
    if (self->queue.former[0] != '\0')
        mirror_bindings(bridge);
    end_ask(upstream, AMQP_QUEUE_BIND, &bind, NULL);
    mirror_bindings(bridge);
    if (self->queue.is_renamed && !upstream_queue_awaits_rival(&self->queue))
        delete_former_collectors(self);
    delete_collector(upstream, self->old_collector);
    if (!self->is_lock_forbidden)
        end_try(upstream, AMQP_QUEUE_DELETE,
                &(struct amqp_queue_delete){.queue = str_from_c(self->lock)}, NULL);
    bridge_set_prefetch(bridge, self->link.prefetch, on_bound);
}

static void name_collector(char out[256], const char *queue, char suffix)
{
    size_t len = strnlen(queue, UPSTREAM_QUEUE_NAME_MAX);

    memcpy(out, queue, len);
    memcpy(out + len, (const char[]){' ', suffix, '\0'}, 3);
}

static void declare_collector(void *context, const struct end_reply *probe)
{
    struct exchange_link *self = exchange_link_of(context);
    bool has_b = probe->code == 0;
    char arguments[BRIDGE_TABLE_MAX];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct amqp_exchange_declare declare = {.durable = true, .auto_delete = true, .internal = true};

    name_collector(self->collector, self->queue.name, has_b ? 'A' : 'B');
    name_collector(self->old_collector, self->queue.name, has_b ? 'B' : 'A');
    table_put_longstr(&w, STR("x-internal-purpose"), STR("federation"));
    table_put_i64(&w, STR("x-max-hops"), self->here.max_hops);
    table_put_longstr(&w, STR("x-downstream-name"), self->here.cluster);
    table_put_longstr(&w, STR("x-downstream-vhost"), self->here.vhost);
    declare.exchange = str_from_c(self->collector);
    declare.type = self->uses_fanout ? STR("fanout") : STR("x-federation-upstream");
    declare.arguments = writer_text(&w);
    /* After a crash in between both exist, and either may be the complete one: then this one is filled up. */
    end_ensure(self->link.bridge.mover.source, AMQP_EXCHANGE_DECLARE, &declare, bind_and_consume);
}

static void find_collector(void *context, const struct end_reply *reply)
{
    struct exchange_link *self = exchange_link_of(context);
    struct amqp_exchange_declare probe = {.type = STR("fanout"), .passive = true};

    (void)reply;
    name_collector(self->collector, self->queue.name, 'B');
    probe.exchange = str_from_c(self->collector);
    end_try(self->link.bridge.mover.source, AMQP_EXCHANGE_DECLARE, &probe, declare_collector);
}

/* A policy of RabbitMQ may have federated the lock of an earlier release, which has left an ordinary queue of that name.
 * Unlike a lock that is held, that queue can be counted. It is deleted in the lock's place.
 * At the upstream's limit of queues, the link goes on without a lock. */
static void on_locked(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    struct exchange_link *self = exchange_link_of(bridge);

    self->is_lock_forbidden = reply->code == AMQP_ACCESS_REFUSED;
    if (reply->code == AMQP_RESOURCE_LOCKED)
        end_count(bridge->mover.source, str_from_c(self->lock), NULL);
    else if (reply->code != 0 && reply->code != AMQP_PRECONDITION_FAILED &&
             !self->is_lock_forbidden)
        end_fail(bridge->mover.source, "%.*s", STR_ARG(reply->text));
    upstream_queue_declare(bridge, find_collector);
}

static void take_lock(void *context, const struct end_reply *reply)
{
    struct exchange_link *self = exchange_link_of(context);
    struct end *upstream = self->link.bridge.mover.source;
    struct amqp_queue_declare declare = {.exclusive = true};
    char arguments[64];
    struct writer w = writer_of(arguments, sizeof arguments);

    (void)reply;
    memcpy(self->upstream_cluster, upstream->cluster_name, sizeof self->upstream_cluster);
    snprintf(self->lock, sizeof self->lock, "%s L", self->queue.name);
    table_put_longstr(&w, STR("x-internal-purpose"), STR("federation"));
    declare.queue = str_from_c(self->lock);
    declare.arguments = writer_text(&w);
    if (self->queue.lacks_room)
        upstream_queue_declare(context, find_collector);
    else
        end_try(upstream, AMQP_QUEUE_DECLARE, &declare, on_locked);
}

static void ensure_exchange(struct exchange_link *self, const struct exchange *like)
{
    const struct amqp_exchange_declare declare = {
        .exchange = self->link.upstream_name,
        .type = str_from_c(exchange_type_name(like->type)),
        .durable = like->durable,
        .auto_delete = like->auto_delete,
        .arguments = like->arguments,
    };

    end_ensure(self->link.bridge.mover.source, AMQP_EXCHANGE_DECLARE, &declare, NULL);
}

/* A predecessor on this node may have been followed by a link on another one, so the claim is preferred. The link of a new
 * upstream may start before its predecessor ends, so a link asks at each connection until it has used a queue. */
static void recall_queue(struct exchange_link *self)
{
    struct bridge *bridge = &self->link.bridge;
    struct upstream_claim claim;

    if (upstream_claim_find(bridge_broker(bridge)->node, bridge->id, &claim))
        upstream_claim_recall(&claim, &self->queue);
    else
        queue_cleanup_hand_over(self);
    if (self->queue.was_used)
        former_queue_note_lost_connection(bridge);
    upstream_claim_store(self);
}

static void prepare(struct bridge *bridge)
{
    struct exchange_link *self = exchange_link_of(bridge);
    const struct exchange *exchange = find_exchange(bridge);
    struct end *here = bridge->mover.destination;

    federation_prepare(&self->link, "exchange");
    bridge->mover.source->urgency = END_URGENT_ALL;
    binding_mirror_clear(&self->mirror);
    memcpy(self->cluster_name, here->cluster_name, sizeof self->cluster_name);
    self->here = (struct hop_target){str_from_c(self->cluster_name), bridge->plan.vhost->name,
                                     definition_number(bridge->plan.definition, "max-hops", 1)};
    /* A RabbitMQ without the plugin has closed the last connection for it. */
    self->uses_fanout |= strstr(bridge->error, "exchange type 'x-federation-upstream'") != NULL;
    if (!exchange) {
        end_fail(here, "the exchange is gone");
        return;
    }
    self->next_check_ms = 0;
    if (!self->queue.was_used)
        recall_queue(self);
    ensure_exchange(self, exchange);
    upstream_queue_name(bridge, take_lock);
}

/* A link needs the cluster's identity for its mark. A cluster without a majority cannot store one, and its link then runs
 * without a mark until it reconnects. */
static uint32_t await_identity(struct bridge *bridge)
{
    struct exchange_link *self = exchange_link_of(bridge);
    const struct broker_shard *broker = bridge_broker(bridge);
    char text[UPSTREAM_CLAIM_ID_BYTES];

    if (self->identity_due_ms == 0 && upstream_claim_create_identity(bridge->host))
        self->identity_due_ms = broker->shard->now_ms + IDENTITY_PATIENCE_MS;
    if (broker->shard->now_ms < self->identity_due_ms &&
        upstream_claim_identity(broker->node, text).len == 0)
        return IDENTITY_POLL_MS;
    self->identity_due_ms = 0;
    return 0;
}

/* ---- watching and leaving ---- */

/* Nothing tells a consumer that its queue gets no messages any more. A missing exchange fails the link, which then
 * builds everything anew. One that was declared again since the last check only lacks its bindings. */
static void check_upstream(struct bridge *bridge)
{
    struct exchange_link *self = exchange_link_of(bridge);
    struct amqp_exchange_declare check = {.exchange = self->link.upstream_name,
                                          .type = STR("fanout"),
                                          .passive = true,
                                          .nowait = true};

    end_ask(bridge->mover.source, AMQP_EXCHANGE_DECLARE, &check, NULL);
    check.exchange = str_from_c(self->collector);
    end_ask(bridge->mover.source, AMQP_EXCHANGE_DECLARE, &check, NULL);
    binding_mirror_renew(&self->mirror, &self->link, str_from_c(self->collector));
}

static void tick(struct bridge *bridge)
{
    struct exchange_link *self = exchange_link_of(bridge);
    uint64_t now_ms = bridge_broker(bridge)->shard->now_ms;
    uint32_t set_ms = bridge->host->site.settings->exchange_check_ms;
    uint32_t check_ms = set_ms != 0 ? set_ms : CHECK_MS;
    bool is_changing = upstream_queue_is_changing(bridge);

    bridge_tick_in(bridge, is_changing ? UPSTREAM_QUEUE_TICK_MS : check_ms);
    mirror_bindings(bridge); /* those that came while it was starting */
    if (!is_changing || now_ms >= self->next_check_ms) {
        self->next_check_ms = now_ms + check_ms;
        upstream_claim_store(self);
        check_upstream(bridge);
    }
    if (is_changing && bridge->state == BRIDGE_RUNNING)
        upstream_queue_tick(bridge);
}

static void catalog_changed(struct bridge *bridge)
{
    mirror_bindings(bridge);
    if (upstream_queue_is_changing(bridge))
        bridge_tick_in(bridge, UPSTREAM_QUEUE_TICK_MS);
}

/* A link that leaves for another definition may get another upstream with it. */
static void stopping(struct bridge *bridge)
{
    if (bridge->stop >= BRIDGE_LEAVES && !bridge->host->is_stopping)
        queue_cleanup_start(exchange_link_of(bridge));
}

static void describe(const struct bridge *bridge, struct writer *row)
{
    federation_describe(bridge, "exchange", row);
}

static void fini(struct bridge *bridge)
{
    binding_mirror_clear(&exchange_link_of(bridge)->mirror);
}

const struct bridge_kind exchange_link_kind = {
    .title = "Federation link of exchange",
    .log = LOG_FEDERATION,
    .size = sizeof(struct exchange_link),
    .source_key = "uri",
    .runs_while_probing = true,
    .check = upstream_check,
    .prepare = prepare,
    .forward = forward,
    .describe = describe,
    .tick = tick,
    .catalog_changed = catalog_changed,
    .stopping = stopping,
    .failing = former_queue_note_failure,
    .wait_ms = await_identity,
    .fini = fini,
};
