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
 * as a lock meanwhile.
 *
 * A binding that reaches the upstream late misses messages, so bindings never wait for the destination. A paused source
 * reads no replies, and therefore every request behind basic.consume has `nowait`. */
#include "core/routing/hops.h"
#include "links/run/binding_mirror.h"
#include "links/run/component.h"
#include "links/run/host.h"

#include <stdio.h>

/* Leaves room for the suffix of a collector. */
#define QUEUE_NAME_MAX 253
#define CHECK_MS 30000U

struct exchange_link {
    struct federation_link link;
    struct binding_mirror mirror;
    struct hop_target here;
    char cluster_name[CLUSTER_NAME_MAX + 1]; /* of `here` */
    bool uses_fanout;                        /* the upstream lacks the type x-federation-upstream */
    char queue[QUEUE_NAME_MAX + 1];
    char collector[256];
    char old_collector[256];
    char lock[256];
};

static struct exchange_link *exchange_link_of(struct bridge *bridge)
{
    return CONTAINER_OF(bridge, struct exchange_link, link.bridge);
}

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

static void consume(struct bridge *bridge)
{
    const struct amqp_basic_consume request = {.queue = str_from_c(exchange_link_of(bridge)->queue),
                                               .no_ack = bridge->mover.mode == ACK_NEVER};

    end_ask(bridge->mover.source, AMQP_BASIC_CONSUME, &request, bridge_activate);
}

/* ---- setting up, last step first ---- */

static void on_bound(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    bool is_idle = bridge->mover.is_source_idle;

    redelivery_await_destination(bridge, str_from_c(exchange_link_of(bridge)->queue), consume);
    if (is_idle)
        bridge_run(bridge, reply);
}

static void delete_collector(struct end *upstream, const char *name)
{
    end_ask(upstream, AMQP_EXCHANGE_DELETE,
            &(struct amqp_exchange_delete){.exchange = str_from_c(name)}, NULL);
}

static void bind_and_consume(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    struct exchange_link *self = exchange_link_of(bridge);
    struct end *upstream = bridge->mover.source;
    const struct amqp_queue_bind bind = {.queue = str_from_c(self->queue),
                                         .exchange = str_from_c(self->collector)};

    (void)reply;
    end_ask(upstream, AMQP_QUEUE_BIND, &bind, NULL);
    mirror_bindings(bridge);
    delete_collector(upstream, self->old_collector);
    end_ask(upstream, AMQP_QUEUE_DELETE,
            &(struct amqp_queue_delete){.queue = str_from_c(self->lock)}, NULL);
    bridge_set_prefetch(bridge, self->link.prefetch, on_bound);
}

static void declare_collector(void *context, const struct end_reply *probe)
{
    struct exchange_link *self = exchange_link_of(context);
    bool has_b = probe->code == 0;
    char arguments[BRIDGE_TABLE_MAX];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct amqp_exchange_declare declare = {.durable = true, .auto_delete = true, .internal = true};

    snprintf(self->collector, sizeof self->collector, "%s %c", self->queue, has_b ? 'A' : 'B');
    snprintf(self->old_collector, sizeof self->old_collector, "%s %c", self->queue,
             has_b ? 'B' : 'A');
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

static void on_queue_declared(void *context, const struct end_reply *reply)
{
    struct exchange_link *self = exchange_link_of(context);
    struct end *upstream = self->link.bridge.mover.source;
    struct amqp_exchange_declare probe = {.type = STR("fanout"), .passive = true};

    if (reply->code == AMQP_PRECONDITION_FAILED) /* to replace it would lose its messages */
        log_to(LOG_FEDERATION, LOG_WARN,
               "The upstream's queue keeps its old arguments until it is deleted: %.*s",
               STR_ARG(reply->text));
    else if (reply->code != 0)
        end_fail(upstream, "%.*s", STR_ARG(reply->text));
    snprintf(self->lock, sizeof self->lock, "%s L", self->queue);
    end_ask(upstream, AMQP_QUEUE_DECLARE,
            &(struct amqp_queue_declare){.queue = str_from_c(self->lock), .exclusive = true}, NULL);
    snprintf(self->collector, sizeof self->collector, "%s B", self->queue);
    probe.exchange = str_from_c(self->collector);
    end_try(upstream, AMQP_EXCHANGE_DECLARE, &probe, declare_collector);
}

static void declare_queue(struct exchange_link *self)
{
    static const char *const keys[][2] = {{"expires", "x-expires"},
                                          {"message-ttl", "x-message-ttl"},
                                          {"queue-type", "x-queue-type"},
                                          {"ha-policy", "x-ha-policy"}};
    struct amqp_queue_declare declare = {.queue = str_from_c(self->queue), .durable = true};
    char arguments[BRIDGE_TABLE_MAX];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct table_value value;

    table_put_longstr(&w, STR("x-internal-purpose"), STR("federation"));
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        if (definition_find(self->link.bridge.plan.definition, keys[i][0], &value))
            table_put(&w, str_from_c(keys[i][1]), &value);
    declare.arguments = writer_text(&w);
    end_try(self->link.bridge.mover.source, AMQP_QUEUE_DECLARE, &declare, on_queue_declared);
}

/* "federation: there -> cluster:vhost:exchange", without what is equal on both sides. False: it is too long. */
static bool name_queue(struct exchange_link *self)
{
    const struct bridge *bridge = &self->link.bridge;
    bool has_vhost = !str_equals(self->here.vhost, str_from_c(bridge->mover.source->vhost));
    bool has_name = has_vhost || !str_equals(bridge->plan.name, self->link.upstream_name);
    struct str vhost = has_vhost ? self->here.vhost : STR("");
    struct str name = has_name ? bridge->plan.name : STR("");

    return snprintf(self->queue, sizeof self->queue, "federation: %.*s -> %.*s%s%.*s%s%.*s",
                    STR_ARG(self->link.upstream_name), STR_ARG(self->here.cluster),
                    has_vhost ? ":" : "", STR_ARG(vhost), has_name ? ":" : "",
                    STR_ARG(name)) <= QUEUE_NAME_MAX;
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
    if (!exchange || !name_queue(self)) {
        end_fail(here, "%s",
                 exchange ? "the name of the upstream's queue would be too long"
                          : "the exchange is gone");
        return;
    }
    ensure_exchange(self, exchange);
    declare_queue(self);
}

/* ---- watching and leaving ---- */

/* Nothing tells a consumer that its queue gets no messages any more. A missing exchange fails the link, which then
 * builds everything anew. One that was declared again since the last check only lacks its bindings. */
static void tick(struct bridge *bridge)
{
    struct exchange_link *self = exchange_link_of(bridge);
    struct amqp_exchange_declare check = {.exchange = self->link.upstream_name,
                                          .type = STR("fanout"),
                                          .passive = true,
                                          .nowait = true};
    uint32_t check_ms = bridge->host->site.settings->exchange_check_ms;

    bridge_tick_in(bridge, check_ms != 0 ? check_ms : CHECK_MS);
    mirror_bindings(bridge); /* those that came while it was starting */
    end_ask(bridge->mover.source, AMQP_EXCHANGE_DECLARE, &check, NULL);
    check.exchange = str_from_c(self->collector);
    end_ask(bridge->mover.source, AMQP_EXCHANGE_DECLARE, &check, NULL);
    binding_mirror_renew(&self->mirror, &self->link, str_from_c(self->collector));
}

/* The collector is auto-delete, so it goes with the queue. */
static void clean_up(struct bridge *bridge)
{
    const struct amqp_queue_delete request = {.queue = str_from_c(exchange_link_of(bridge)->queue)};

    if (!definition_says(bridge->plan.definition, "resource-cleanup-mode", "never"))
        end_ask(bridge->mover.source, AMQP_QUEUE_DELETE, &request, NULL);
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
    .catalog_changed = mirror_bindings,
    .clean_up = clean_up,
    .fini = fini,
};
