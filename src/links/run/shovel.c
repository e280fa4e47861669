/* SPDX-License-Identifier: Apache-2.0 */
/* Shovel: a bridge from a queue or an exchange to a queue, an exchange or an HTTP server. */
#include "base/mem.h"
#include "broker/ops/operation_setting.h"
#include "links/run/component.h"
#include "links/run/host.h"
#include "links/run/stream_offset.h"
#include "links/run/stream_recheck.h"

#include <stdio.h>

#define UNLIMITED UINT64_MAX
#define WATCH_MS 200U

struct shovel {
    struct bridge bridge;
    struct stream_offset offset;
    struct stream_recheck recheck;
    char queue[256];  /* that it consumes */
    uint64_t limit;   /* of mover.forwarded, by src-delete-after */
    uint64_t ends_ms; /* by src-delete-after-duration; 0: never */
    int64_t length;   /* of the queue, by src-watch-length; -1: not known */
    bool has_skipped; /* it holds deliveries beyond the limit */
    /* What each message needs of the definition. `data` NULL: it is not set. */
    struct str to_queue;
    struct str to_exchange;
    struct str to_key;
    struct str properties;
    struct str signature; /* heap: its entry in x-shovelled */
    bool adds_timestamp;
    bool keeps_address;
};

/* The keys that say what a shovel connects, and their names in the status. */
static const char *const places[][2] = {
    {"src-queue", "src_queue"},
    {"src-exchange", "src_exchange"},
    {"src-exchange-key", "src_exchange_key"},
    {"dest-queue", "dest_queue"},
    {"dest-exchange", "dest_exchange"},
    {"dest-exchange-key", "dest_exchange_key"},
    {"src-address", "src_address"},
    {"dest-address", "dest_address"},
};

static struct shovel *shovel_of(struct bridge *bridge)
{
    return CONTAINER_OF(bridge, struct shovel, bridge);
}

static struct str type_of(const struct bridge *bridge)
{
    return bridge->plan.vhost ? STR("dynamic") : STR("static");
}

static void put_places(const struct bridge *bridge, bool is_status, struct writer *w)
{
    table_put_longstr(w, is_status ? STR("src_uri") : STR("src-uri"),
                      str_from_c(bridge->source_uri));
    table_put_longstr(w, is_status ? STR("dest_uri") : STR("dest-uri"),
                      str_from_c(bridge->destination_uri));
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        struct str name = definition_bytes(bridge->plan.definition, places[i][0]);
        if (name.data)
            table_put_longstr(w, str_from_c(places[i][is_status]), name);
    }
}

/* ---- messages ---- */

static bool change_properties(struct shovel *self, struct parcel *parcel)
{
    struct rewrite *rewrite = &self->bridge.rewrite;
    struct table_value value;
    struct table_iter iter;
    struct str name;

    if (!bridge_begin_rewrite(&self->bridge, parcel, self->properties.len))
        return false;
    table_iter_init(&iter, self->properties);
    while (table_next(&iter, &name, &value))
        rewrite_set_property(&rewrite->props, name, &value);
    if (self->signature.data)
        rewrite_prepend(&rewrite->headers, rewrite->props.headers, STR("x-shovelled"),
                        self->signature);
    if (self->adds_timestamp)
        table_put_i64(&rewrite->headers, STR("x-shovelled-timestamp"), (int64_t)clock_wall_s());
    parcel->message.properties = rewrite_finish(rewrite);
    return true;
}

static void change_address(const struct shovel *self, struct parcel *parcel)
{
    parcel->is_mandatory = self->to_queue.data != NULL;
    if (self->keeps_address) {
        parcel->queue = self->to_queue;
        return;
    }
    if (self->to_exchange.data)
        parcel->message.exchange = self->to_exchange;
    if (self->to_key.data)
        parcel->message.routing_key = self->to_key;
}

/* If a message was given up, the shovel needs a skipped delivery to reach its limit. Only a new connection gets that again. */
static void check_limit(struct bridge *bridge)
{
    if (bridge->mover.forwarded >= shovel_of(bridge)->limit)
        bridge_stop(bridge, BRIDGE_FINISHES);
    else if (shovel_of(bridge)->has_skipped && bridge->mover.pending == 0)
        bridge_stop(bridge, BRIDGE_RESTARTS);
}

static void on_progress(struct bridge *bridge)
{
    stream_offset_update(&shovel_of(bridge)->offset, bridge);
    check_limit(bridge);
}

static void forward(struct bridge *bridge, struct parcel *parcel, uint64_t tag)
{
    struct shovel *self = shovel_of(bridge);

    /* Nothing is forwarded behind a skipped delivery: its ack would include the skipped one. */
    self->has_skipped |= bridge->mover.forwarded + bridge->mover.pending >= self->limit;
    if (self->has_skipped || !stream_offset_note(&self->offset, bridge, parcel, tag))
        return;
    if ((self->properties.len > 0 || self->signature.data || self->adds_timestamp) &&
        !change_properties(self, parcel))
        return;
    self->length = self->length == 0 ? -1 : self->length;
    change_address(self, parcel);
    parcel->is_moved = self->limit != UNLIMITED;
    mover_forward(&bridge->mover, parcel, tag);
    on_progress(bridge);
}

/* ---- the source ---- */

static void ask_length(struct shovel *self, end_replied *then)
{
    end_count(self->bridge.mover.source, str_from_c(self->queue), then);
}

static void on_length(void *context, const struct end_reply *reply)
{
    shovel_of(context)->length = reply->message_count;
}

static void tick(struct bridge *bridge)
{
    struct shovel *self = shovel_of(bridge);
    bool watches = definition_flag(bridge->plan.definition, "src-watch-length");

    if (watches || self->ends_ms != 0)
        bridge_tick_in(bridge, WATCH_MS);
    stream_offset_update(&self->offset, bridge);
    if (self->ends_ms != 0 && bridge_broker(bridge)->shard->now_ms >= self->ends_ms)
        bridge_stop(bridge, BRIDGE_FINISHES);
    else if (watches && !bridge->mover.source->is_asking)
        ask_length(self, on_length);
}

static void consume(struct shovel *self);

/* A stream's start time is noted at once, because the connection may fail before the first tick. */
static void activate(struct bridge *bridge, const struct end_reply *reply)
{
    bridge_activate(bridge, reply);
    if (bridge->state == BRIDGE_RUNNING)
        stream_offset_update(&shovel_of(bridge)->offset, bridge);
}

static void on_consume_reply(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;

    if (stream_offset_note_reply(&shovel_of(bridge)->offset, bridge, reply))
        consume(shovel_of(bridge));
    else if (reply->code != 0)
        end_fail(bridge->mover.source, "%.*s", STR_ARG(reply->text));
    else if (!stream_offset_restart_if_late(&shovel_of(bridge)->offset, bridge))
        activate(bridge, reply);
}

static void consume(struct shovel *self)
{
    struct bridge *bridge = &self->bridge;
    struct str definition = bridge->plan.definition;
    uint64_t prefetch = (uint64_t)MIN(
        definition_number(definition, "src-prefetch-count", BRIDGE_PREFETCH), UINT16_MAX);
    const struct amqp_basic_consume request = {
        .queue = str_from_c(self->queue),
        .consumer_tag = definition_bytes(definition, "src-consumer-name"),
        .no_ack = bridge->mover.mode == ACK_NEVER,
        .arguments = stream_offset_begin(&self->offset, bridge),
    };

    bridge->redelivery.reads_stream = self->offset.arguments.data && !self->offset.is_presumed;
    check_limit(bridge);
    bridge_set_prefetch(bridge, (uint16_t)MIN(prefetch, self->limit - bridge->mover.forwarded),
                        NULL);
    end_try(bridge->mover.source, AMQP_BASIC_CONSUME, &request, on_consume_reply);
}

static void on_measured(void *context, const struct end_reply *reply)
{
    struct shovel *self = shovel_of(context);
    struct mover *mover = &self->bridge.mover;

    if (reply->is_sharded) {
        end_set_stuck(mover->source,
                      "'src-delete-after: queue-length' cannot move a sharded exchange; "
                      "define a shovel for each of its queues 'sharding: ...'");
        return;
    }
    self->limit = mover->forwarded + reply->message_count;
    if (mover->mode == ACK_NEVER) /* or what comes behind the last message would be lost */
        mover->mode = ACK_ON_PUBLISH;
    consume(self);
}

static void measure_and_consume(struct bridge *bridge)
{
    struct shovel *self = shovel_of(bridge);
    bool measures =
        definition_says(self->bridge.plan.definition, "src-delete-after", "queue-length");

    self->bridge.mover.source->follows_sharding = !measures;
    if (measures)
        ask_length(self, on_measured);
    else
        consume(self);
}

static void on_attached_idle(void *bridge, const struct end_reply *reply)
{
    (void)reply;
    stream_offset_restart_if_late(&shovel_of(bridge)->offset, bridge);
}

static void await_destination(struct bridge *bridge)
{
    redelivery_await_destination(
        bridge, bridge->mover.source->is_amqp10 ? STR("") : str_from_c(shovel_of(bridge)->queue),
        measure_and_consume);
}

static void on_attached_in_doubt(void *bridge, const struct end_reply *reply)
{
    (void)reply;
    stream_recheck_start(&shovel_of(bridge)->recheck, bridge, await_destination);
}

static void attach_without_credit(struct bridge *bridge, end_replied *then)
{
    end_ask(bridge->mover.source, AMQP_BASIC_CONSUME,
            &(struct amqp_basic_consume){
                .arguments = stream_offset_begin(&shovel_of(bridge)->offset, bridge)},
            then);
}

/* An idle source of AMQP 1.0 attaches without credit, so that its queue neither expires nor is deleted. */
static void on_source_ready(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;

    (void)reply;
    if (shovel_of(bridge)->offset.is_in_doubt) {
        attach_without_credit(bridge, on_attached_in_doubt);
        return;
    }
    if (bridge->mover.source->is_amqp10 && bridge->mover.is_source_idle)
        attach_without_credit(bridge, on_attached_idle);
    await_destination(bridge);
}

/* A shovel without the name of a queue consumes the one that it has declared last. */
static void on_source_declared(void *context, const struct end_reply *reply)
{
    struct shovel *self = shovel_of(context);

    if (reply->queue.len > 0 &&
        definition_bytes(self->bridge.plan.definition, "src-queue").len == 0)
        snprintf(self->queue, sizeof self->queue, "%.*s", STR_ARG(reply->queue));
}

/* If `queue` is empty, the last declaration counts. A server-named queue is never found again. */
static void note_declaration(struct end *source, struct str queue,
                             const struct amqp_queue_declare *declare)
{
    if (queue.len == 0)
        source->owns_queue = declare->queue.len == 0 || declare->exclusive || declare->auto_delete;
    else if (str_equals(declare->queue, queue))
        source->owns_queue |= declare->exclusive;
}

/* `methods` were encoded by static_shovels.c, each behind its length. A source consumes from `queue`. */
static void declare_all(struct end *end, struct str methods, struct str queue, end_replied *then)
{
    struct cursor all = cursor_of_str(methods);

    while (cursor_left(&all) > 0 && !end->is_closed) {
        struct cursor in = cursor_of_str(cursor_longstr(&all));
        const struct amqp_method *method = amqp_method_find(cursor_u32(&in));
        union amqp_args args;
        if (!method || amqp_method_decode(method, &in, &args) != 0) {
            end_fail(end, "a declaration is malformed");
            return;
        }
        if (method->id == AMQP_QUEUE_DECLARE && end->owner.events->delivered)
            note_declaration(end, queue, &args.queue_declare);
        end_ask(end, method->id, &args, then);
    }
}

static bool expects_queue(const struct bridge *bridge, const char *key)
{
    struct table_value value;

    return definition_find(bridge->plan.definition, key, &value)
               ? value.boolean
               : bridge->host->site.settings->is_predeclared;
}

static void declare_queue(struct end *end, struct str name, struct str arguments,
                          bool is_predeclared)
{
    const struct amqp_queue_declare declare = {
        .queue = name, .durable = true, .passive = is_predeclared, .arguments = arguments};

    if (name.len > 0 && is_predeclared)
        end_ask(end, AMQP_QUEUE_DECLARE, &declare, NULL);
    else if (name.len > 0)
        end_ensure(end, AMQP_QUEUE_DECLARE, &declare, NULL);
}

/* A stream without arguments in place of a missing one could keep the application from declaring its own again.
 * So a shovel that has asked for an offset waits for its source, unless it has arguments to declare it with. */
static bool awaits_stream(const struct bridge *bridge)
{
    struct str definition = bridge->plan.definition;

    return bridge->redelivery.reads_stream && stream_offset_is_given(definition) &&
           definition_bytes(definition, "src-queue-args").len == 0;
}

/* A missing stream is declared as a stream, so that it takes its publishers' messages, and the shovel can resume in it. */
static void declare_source(struct bridge *bridge)
{
    struct str definition = bridge->plan.definition;
    struct str arguments = definition_bytes(definition, "src-queue-args");
    char of_stream[32];
    struct writer w = writer_of(of_stream, sizeof of_stream);

    if (arguments.len == 0 && stream_offset_expects_stream(bridge)) {
        table_put_longstr(&w, STR("x-queue-type"), STR("stream"));
        arguments = writer_text(&w);
    }
    declare_queue(bridge->mover.source, definition_bytes(definition, "src-queue"), arguments,
                  expects_queue(bridge, "src-predeclared") || !bridge_may_declare_source(bridge) ||
                      awaits_stream(bridge));
}

static void on_own_queue_declared(void *context, const struct end_reply *reply)
{
    struct shovel *self = shovel_of(context);
    struct end *source = self->bridge.mover.source;
    struct str definition = self->bridge.plan.definition;
    const struct amqp_queue_bind bind = {.queue = reply->queue,
                                         .exchange = definition_bytes(definition, "src-exchange"),
                                         .routing_key =
                                             definition_bytes(definition, "src-exchange-key")};

    snprintf(self->queue, sizeof self->queue, "%.*s", STR_ARG(reply->queue));
    memcpy(source->own_queue, self->queue, sizeof source->own_queue);
    end_ask(source, AMQP_QUEUE_BIND, &bind, on_source_ready);
}

static void prepare_source(struct bridge *bridge)
{
    struct end *source = bridge->mover.source;
    struct str definition = bridge->plan.definition;

    source->owns_queue = definition_bytes(definition, "src-queue").len == 0 &&
                         !definition_bytes(definition, "src-address").data;
    declare_all(source, definition_bytes(definition, "src-declarations"),
                definition_bytes(definition, "src-queue"), on_source_declared);
    source->urgency = source->owns_queue ? END_URGENT_ALL : END_URGENT_CHANNEL_CLOSE;
    declare_source(bridge);
    if (!definition_bytes(definition, "src-exchange").data)
        end_then(source, on_source_ready);
    else if (source->own_queue[0] != '\0') /* It has the backlog of the former definition. */
        end_count(source, str_from_c(source->own_queue), on_own_queue_declared);
    else
        end_ask(source, AMQP_QUEUE_DECLARE, &(struct amqp_queue_declare){.exclusive = true},
                on_own_queue_declared);
}

/* ---- beginning and end ---- */

static void on_stopping(struct bridge *bridge)
{
    stream_recheck_end(&shovel_of(bridge)->recheck);
    stream_offset_stop(&shovel_of(bridge)->offset, bridge);
}

static bool expects_failure(struct bridge *bridge, const char *reason)
{
    return stream_offset_expects_failure(&shovel_of(bridge)->offset, bridge, reason);
}

static void on_failed(struct bridge *bridge)
{
    stream_recheck_end(&shovel_of(bridge)->recheck);
    stream_offset_note_failure(&shovel_of(bridge)->offset, bridge);
}

static void fini(struct bridge *bridge)
{
    str_free(shovel_of(bridge)->signature);
    stream_offset_fini(&shovel_of(bridge)->offset);
}

static void sign(struct bridge *bridge)
{
    char table[BRIDGE_TABLE_MAX];
    struct writer w = writer_of(table, sizeof table);

    table_put_longstr(&w, STR("shovelled-by"), node_cluster_name(bridge_broker(bridge)->node));
    table_put_longstr(&w, STR("shovel-type"), type_of(bridge));
    table_put_longstr(&w, STR("shovel-name"), bridge->plan.name);
    if (bridge->plan.vhost)
        table_put_longstr(&w, STR("shovel-vhost"), bridge->plan.vhost->name);
    put_places(bridge, false, &w);
    str_free(shovel_of(bridge)->signature);
    shovel_of(bridge)->signature = str_dup(writer_text(&w));
}

static void read_definition(struct shovel *self, struct str definition)
{
    uint64_t duration_s = (uint64_t)definition_number(definition, "src-delete-after-duration", 0);

    snprintf(self->queue, sizeof self->queue, "%.*s",
             STR_ARG(definition_bytes(definition, "src-queue")));
    self->limit = (uint64_t)definition_number(definition, "src-delete-after", (int64_t)UNLIMITED);
    if (duration_s > 0 && self->ends_ms == 0)
        self->ends_ms =
            bridge_broker(&self->bridge)->shard->now_ms +
            MAX(duration_s, (uint64_t)self->bridge.host->site.settings->least_duration_s) * 1000;
    self->to_queue = definition_bytes(definition, "dest-queue");
    self->to_exchange =
        self->to_queue.data ? STR("") : definition_bytes(definition, "dest-exchange");
    self->to_key =
        self->to_queue.data ? self->to_queue : definition_bytes(definition, "dest-exchange-key");
    self->properties = definition_bytes(definition, "dest-publish-properties");
    self->adds_timestamp = definition_flag(definition, "dest-add-timestamp-header");
    self->keeps_address = definition_flag(definition, "dest-keep-address");
}

static void prepare(struct bridge *bridge)
{
    struct shovel *self = shovel_of(bridge);
    struct str definition = bridge->plan.definition;

    read_definition(self, definition);
    self->length = -1;
    self->has_skipped = false;
    self->offset.detects_streams = true;
    if (definition_flag(definition, "dest-add-forward-headers"))
        sign(bridge);
    prepare_source(bridge);
}

static void prepare_destination(struct bridge *bridge)
{
    struct end *destination = bridge->mover.destination;
    struct str definition = bridge->plan.definition;

    declare_all(destination, definition_bytes(definition, "dest-declarations"), STR(""), NULL);
    declare_queue(destination, definition_bytes(definition, "dest-queue"),
                  definition_bytes(definition, "dest-queue-args"),
                  expects_queue(bridge, "dest-predeclared"));
}

/* The same parameter may be set again before the next scan, which would then see no change. */
static void on_deleted(struct operation *operation, struct broker_shard *here)
{
    const struct setting_change *change = CONTAINER_OF(operation, struct setting_change, operation);
    struct bridge *bridge =
        host_find(operation->context, shovel_id(change->vhost, change->setting.second));

    (void)here;
    if (bridge && bridge->state == BRIDGE_WAITING && operation->refusal.code == 0)
        bridge_stop(bridge, BRIDGE_LEAVES);
}

void shovel_delete_parameter(struct bridge *bridge)
{
    const struct vhost *vhost = bridge->plan.vhost;
    const struct setting_change change = {
        .operation = {.done = on_deleted, .context = bridge->host},
        .vhost = vhost ? vhost->name : STR(""),
        .setting = {.kind = SETTING_PARAMETER,
                    .name = STR(COMPONENT_SHOVEL),
                    .second = bridge->plan.name},
        .is_deletion = true,
    };

    if (vhost)
        setting_change_start(bridge_broker(bridge), &change);
}

static void put_remaining(const struct shovel *self, struct writer *row, struct str name,
                          uint64_t done)
{
    if (self->limit == UNLIMITED)
        table_put_longstr(row, name, STR("unlimited"));
    else
        table_put_i64(row, name, (int64_t)(self->limit - MIN(done, self->limit)));
}

static void describe_running(const struct shovel *self, struct writer *row)
{
    const struct mover *mover = &self->bridge.mover;

    put_remaining(self, row, STR("remaining"), mover->forwarded);
    put_remaining(self, row, STR("remaining_unacked"), mover->forwarded + mover_in_flight(mover));
    if (self->length >= 0)
        table_put_i64(row, STR("src_messages"), self->length);
}

void shovel_describe(const struct bridge *bridge, struct writer *row)
{
    struct str definition = bridge->plan.definition;

    table_put_longstr(row, STR("name"), bridge->plan.name);
    table_put_longstr(row, STR("type"), type_of(bridge));
    table_put_longstr(row, STR("src_protocol"),
                      definition_text(definition, "src-protocol", STR("amqp091")));
    table_put_longstr(row, STR("dest_protocol"),
                      definition_text(definition, "dest-protocol", STR("amqp091")));
    put_places(bridge, true, row);
    if (bridge->state == BRIDGE_RUNNING)
        table_put_longstr(row, STR("state"), STR("running"));
    else
        table_put_longstr(row, STR("state"),
                          bridge->error[0] || bridge->stop > BRIDGE_RESTARTS ? STR("terminated")
                                                                             : STR("starting"));
    if (bridge_trouble(bridge))
        table_put_longstr(row, STR("reason"), str_from_c(bridge_trouble(bridge)));
}

static void describe(const struct bridge *bridge, struct writer *row)
{
    shovel_describe(bridge, row);
    if (bridge->state == BRIDGE_RUNNING)
        describe_running(CONTAINER_OF(bridge, const struct shovel, bridge), row);
}

const struct bridge_kind shovel_kind = {
    .title = "Shovel",
    .log = LOG_DEFAULT,
    .size = sizeof(struct shovel),
    .source_key = "src-uri",
    .destination_key = "dest-uri",
    .check = shovel_check,
    .prepare = prepare,
    .forward = forward,
    .describe = describe,
    .prepare_destination = prepare_destination,
    .confirmed = on_progress,
    .stopping = on_stopping,
    .expects_failure = expects_failure,
    .failed = on_failed,
    .tick = tick,
    .finished = shovel_delete_parameter,
    .fini = fini,
};
