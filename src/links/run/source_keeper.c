/* SPDX-License-Identifier: Apache-2.0 */
/* The keeper looks at its link by a timer, so messages pay nothing for it. Its failures never fail the link. */
#include "links/run/source_keeper.h"

#include "links/run/bridge_ends.h"

#define LOOK_MS 5000U
/* A destination that is back within this time has had no outage. A link without a source has longer, as at a busy start. */
#define OUTAGE_MS 500U
#define OUTAGE_WITHOUT_SOURCE_MS 3000U
/* The link waits at most this long for the keeper. */
#define SETUP_MS 5000U
/* RabbitMQ may close a stalled link after 30 s, and its spool may give way to a disk alarm after about 20 s. */
#define STALL_MS 10000U
/* After this time a placeholder is replaced, or a failed attempt is repeated. */
#define RENEW_MS 14000U
#define SOURCE_FAILURES_MAX 5U

static uint64_t now_ms(const struct bridge *bridge)
{
    return bridge_broker(bridge)->shard->now_ms;
}

static void look_at(struct bridge *bridge, uint64_t ms)
{
    timer_start(&bridge_broker(bridge)->shard->timers, &bridge->keeper.timer, ms);
}

static bool speaks_amqp10(const struct bridge *bridge)
{
    return definition_says(bridge->plan.definition, "src-protocol", "amqp10");
}

/* Another kind of server might give a placeholder messages, or make a durable subscription for it. */
static bool can_help(const struct end *source)
{
    return !source->owns_queue && (source->is_rabbitmq || source->is_local);
}

static void close_end(struct end **end)
{
    if (*end)
        end_close(*end);
    *end = NULL;
}

static void give_up(struct bridge *bridge)
{
    source_keeper_release(bridge);
    bridge->keeper.method = KEEPER_CANNOT_HELP;
}

/* ---- placeholders ---- */

static void on_consuming(void *context, const struct end_reply *reply)
{
    struct source_keeper *self = &((struct bridge *)context)->keeper;

    (void)reply;
    close_end(&self->placeholder);
    if (self->method == KEEPER_STAYS) {
        self->placeholder = self->opening;
        self->opening = NULL;
    } else {
        close_end(&self->opening);
        self->next_open_ms = 0;
    }
}

/* An AMQP 1.0 end gives no credit unless it has a prefetch. RabbitMQ 3 has the argument x-credit for the same purpose. */
static void start_placeholder(struct bridge *bridge)
{
    const struct source_keeper *self = &bridge->keeper;
    struct end *end = self->opening;
    char arguments[64];
    struct writer w = writer_of(arguments, sizeof arguments);

    end->gives_no_credit = true;
    if (!speaks_amqp10(bridge) && self->amqp10_definition.len == 0) {
        size_t mark = table_begin_nested(&w, STR("x-credit"), 'F');

        table_put_i64(&w, STR("credit"), 0);
        table_put_bool(&w, STR("drain"), false);
        table_end(&w, mark);
        end_ask(end, AMQP_BASIC_QOS, &(struct amqp_basic_qos){.prefetch_count = 1}, NULL);
    }
    end_ask(end, AMQP_BASIC_CONSUME,
            &(struct amqp_basic_consume){.queue = self->queue, .arguments = writer_text(&w)},
            on_consuming);
}

/* ---- choosing the method ---- */

/* The next look opens the end for the first placeholder. */
static void decide(struct bridge *bridge, enum keeper_method method)
{
    struct source_keeper *self = &bridge->keeper;

    self->method = method;
    if (self->opening->stores_amqp10)
        self->amqp10_definition = end_amqp10_definition(self->queue, true, self->definition_room);
    close_end(&self->opening);
    self->next_open_ms = 0;
    look_at(bridge, now_ms(bridge));
}

/* A server names only the first difference, and compares the arguments last. Any other refusal leaves the question open. */
static void on_compared(void *bridge, const struct end_reply *reply)
{
    bool is_permanent =
        reply->code == 0 ||
        str_starts_with(reply->text, STR("PRECONDITION_FAILED - inequivalent arg 'x-"));

    decide(bridge, is_permanent ? KEEPER_VISITS : KEEPER_STAYS);
}

static bool is_ascii(struct str text)
{
    for (size_t i = 0; i < text.len; i++)
        if ((uint8_t)text.data[i] >= 0x80)
            return false;
    return true;
}

/* RabbitMQ's connection may crash on a refusal with a name that is not ASCII. */
static bool can_refuse(const struct end *end, struct str queue)
{
    return end->is_local || end->is_tokkimq ||
           (is_ascii(queue) && is_ascii(str_from_c(end->vhost)));
}

/* AMQP 0-9-1 shows that a queue is auto-delete only by refusing another declaration of it. The queues of a sharded or
 * federated exchange never are. */
static void on_found(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    const struct amqp_queue_declare permanent = {
        .queue = bridge->keeper.queue,
        .durable = true,
        .arguments = definition_bytes(bridge->plan.definition, "src-queue-args")};

    if (reply->is_sharded || !str_equals(reply->queue, permanent.queue))
        give_up(bridge);
    else if (bridge->plan.kind == &exchange_link_kind)
        decide(bridge, KEEPER_VISITS);
    else if (!can_refuse(bridge->keeper.opening, permanent.queue))
        decide(bridge, KEEPER_STAYS);
    else
        end_try(bridge->keeper.opening, AMQP_QUEUE_DECLARE, &permanent, on_compared);
}

/* ---- the keeper's ends ---- */

static void on_open(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    struct source_keeper *self = &bridge->keeper;

    (void)reply;
    if (speaks_amqp10(bridge)) /* AMQP 1.0 does not show whether a queue is auto-delete. */
        self->method = KEEPER_STAYS;
    if (!can_help(self->opening))
        give_up(bridge);
    else if (self->method == KEEPER_UNDECIDED)
        end_count(self->opening, self->queue, on_found);
    else
        start_placeholder(bridge);
}

/* With a server that ignores the credit, further placeholders would use up the message's delivery limit. */
static void on_delivered(void *bridge, struct parcel *parcel, uint64_t tag)
{
    (void)parcel;
    (void)tag;
    give_up(bridge);
}

static void on_stuck(void *bridge, const char *reason)
{
    (void)reason;
    give_up(bridge);
}

static void on_flow(void *bridge)
{
    (void)bridge;
}

/* While nothing of the link is connected, the queue may be replaced, or its server upgraded. */
static void on_failed(void *context, struct end *end, const char *reason)
{
    struct bridge *bridge = context;
    struct source_keeper *self = &bridge->keeper;
    char title[BRIDGE_TITLE_MAX];

    log_to(bridge->plan.kind->log, LOG_DEBUG, "%s cannot keep its source queue in use: %s",
           bridge_title(bridge, title).data, reason);
    close_end(end == self->placeholder ? &self->placeholder : &self->opening);
    if (self->placeholder || self->opening || bridge->mover.has_source)
        return;
    self->method = KEEPER_UNDECIDED;
    bridge->turns[true]++;
}

static void open_end(struct bridge *bridge)
{
    static const struct end_events events = {
        .delivered = on_delivered, .stuck = on_stuck, .flow = on_flow, .failed = on_failed};
    const struct end_owner owner = bridge_end_owner(bridge, &events);
    struct source_keeper *self = &bridge->keeper;
    char title[BRIDGE_TITLE_MAX];
    char why[END_ERROR_MAX];
    struct address address;

    close_end(&self->opening);
    self->next_open_ms = now_ms(bridge) + RENEW_MS;
    if (self->method == KEEPER_UNDECIDED)
        self->amqp10_definition = STR("");
    if (address_parse(bridge_uri(bridge, true), &address, why) != 0)
        return;
    if (self->amqp10_definition.len > 0)
        self->opening = bridge_open_as_amqp10(&owner, &address, bridge_title(bridge, title),
                                              self->amqp10_definition, why);
    else
        self->opening = bridge_open_address(bridge, &owner, &address, true, why);
    if (self->opening)
        end_then(self->opening, on_open);
}

/* ---- watching the link ---- */

static bool is_useful(const struct bridge *bridge)
{
    return bridge->keeper.method != KEEPER_CANNOT_HELP && !bridge->redelivery.reads_stream &&
           (bridge->keeper.queue.len > 0 || speaks_amqp10(bridge));
}

/* A stalled link notices the loss of its consumer early enough to prevent an expiry, except behind the small spool that it
 * keeps for TokkiMQ (client_reader.h). A local source ignores the timeout of an auto-delete queue. */
static bool is_stall_risky(const struct bridge *bridge)
{
    struct end *source = bridge->mover.source;

    if (source->is_local || bridge->plan.kind == &exchange_link_kind)
        return false;
    return bridge->keeper.method != KEEPER_VISITS ||
           (source->is_tokkimq && end_spooled_bytes(source) > END_BUFFER_BYTES);
}

/* An idle AMQP 1.0 source is a placeholder itself. */
static bool is_needed(const struct bridge *bridge)
{
    const struct source_keeper *self = &bridge->keeper;

    if (self->outage_ms != 0)
        return now_ms(bridge) >= self->outage_ms;
    if (redelivery_is_waiting(bridge))
        return !speaks_amqp10(bridge);
    return bridge->state == BRIDGE_RUNNING && now_ms(bridge) >= self->progress_ms + STALL_MS &&
           is_stall_risky(bridge);
}

static bool keeps_up(const struct bridge *bridge)
{
    const struct mover *mover = &bridge->mover;

    return bridge->state == BRIDGE_RUNNING && !mover->is_source_idle &&
           end_spooled_bytes(mover->source) == 0 &&
           (mover->forwarded != bridge->keeper.forwarded ||
            (mover->pending == 0 && !mover->source->is_paused));
}

static void on_consumer_alive(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;

    (void)reply;
    bridge->keeper.checks_consumer = false;
    if (bridge->keeper.outage_ms == 0)
        source_keeper_release(bridge);
}

/* A consumer timeout may wait behind the deliveries that the link is moving. Only a reply shows that none does. */
static void release_if_safe(struct bridge *bridge)
{
    struct source_keeper *self = &bridge->keeper;

    if (!self->placeholder || speaks_amqp10(bridge)) {
        source_keeper_release(bridge);
    } else if (!self->checks_consumer) {
        self->checks_consumer = true;
        end_count(bridge->mover.source, self->queue, on_consumer_alive);
    }
}

static void on_timer(struct timer *timer)
{
    struct bridge *bridge = CONTAINER_OF(timer, struct bridge, keeper.timer);
    struct source_keeper *self = &bridge->keeper;

    /* The keepers of healthy links wake the shard together, but others should not all connect at once. */
    look_at(bridge, now_ms(bridge) + LOOK_MS -
                        (now_ms(bridge) + (is_needed(bridge) ? bridge->id : 0)) % LOOK_MS);
    if (keeps_up(bridge))
        release_if_safe(bridge);
    self->forwarded = bridge->mover.forwarded;
    if ((self->placeholder || is_needed(bridge)) && is_useful(bridge) &&
        now_ms(bridge) >= self->next_open_ms)
        open_end(bridge);
}

/* ---- events of the link ---- */

/* The links of a migration, which share their connections, have no keeper. */
void source_keeper_await_destination(struct bridge *bridge)
{
    struct source_keeper *self = &bridge->keeper;

    if (bridge->plan.kind->shared_title || self->outage_ms != 0)
        return;
    self->outage_ms =
        now_ms(bridge) + (bridge->mover.has_source ? OUTAGE_MS : OUTAGE_WITHOUT_SOURCE_MS);
    if (!timer_is_running(&self->timer)) {
        self->queue = definition_bytes(bridge->plan.definition, "src-queue");
        timer_init(&self->timer, on_timer);
    } else if (self->placeholder) {
        return;
    }
    look_at(bridge, self->outage_ms);
}

/* A connection limit at the source must not keep the link out, so a placeholder makes room after several failures. */
void source_keeper_note_destination(struct bridge *bridge)
{
    struct source_keeper *self = &bridge->keeper;

    self->outage_ms = 0;
    if (!bridge->mover.has_source && self->source_failures >= SOURCE_FAILURES_MAX)
        source_keeper_release(bridge);
}

void source_keeper_note_source(struct bridge *bridge, struct str queue)
{
    struct source_keeper *self = &bridge->keeper;

    self->queue = queue;
    self->checks_consumer = false;
    self->source_failures = 0;
    if (!can_help(bridge->mover.source)) {
        give_up(bridge);
    } else if (!self->placeholder) {
        source_keeper_release(bridge);
        self->method = KEEPER_UNDECIDED;
    }
}

void source_keeper_note_source_failure(struct bridge *bridge)
{
    bridge->keeper.source_failures++;
}

bool source_keeper_needs_time(const struct bridge *bridge)
{
    const struct source_keeper *self = &bridge->keeper;

    return self->outage_ms != 0 && !self->placeholder && self->method != KEEPER_VISITS &&
           is_useful(bridge) && now_ms(bridge) < self->outage_ms + SETUP_MS;
}

void source_keeper_release(struct bridge *bridge)
{
    struct source_keeper *self = &bridge->keeper;

    close_end(&self->opening);
    close_end(&self->placeholder);
    self->next_open_ms = 0;
    self->source_failures = 0;
    self->progress_ms = now_ms(bridge);
}

void source_keeper_stop(struct bridge *bridge)
{
    struct source_keeper *self = &bridge->keeper;

    source_keeper_release(bridge);
    self->outage_ms = 0;
    self->method = KEEPER_UNDECIDED;
    if (timer_is_running(&self->timer))
        timer_stop(&bridge_broker(bridge)->shard->timers, &self->timer);
}
