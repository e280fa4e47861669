/* SPDX-License-Identifier: Apache-2.0 */
/* The keeper looks at its link by a timer, so messages pay nothing for it. Its failures never fail the link. */
#include "links/run/source_keeper.h"

#include "links/run/bridge_ends.h"
#include "proto/amqp10/address.h"

#define LOOK_MS 5000U
#define POLL_MS 2000U
#define RETRY_DOUBLINGS_MAX 7U
/* A destination that is back within this time has had no outage. A link without a source has longer, as at a busy start. */
#define OUTAGE_MS 500U
#define OUTAGE_WITHOUT_SOURCE_MS 3000U
/* In an outage, the link keeps its source this long, whether it waits for the keeper or for a connection. */
#define SETUP_MS 5000U
/* It waits this long if the keeper is still talking to a slow server. */
#define SLOW_SETUP_MS 60000U
/* RabbitMQ may close a stalled link after 30 s, and its spool may give way to a disk alarm after about 20 s. */
#define STALL_MS 10000U
/* A placeholder that stays is replaced this often, which passes the place of the single active consumer on. */
#define RENEW_MS 15000U
#define VISITS_PER_EXPIRY 3U
/* A queue whose expiry cannot be known is visited this often. A new link visits it at once, because it may have been
 * unused for long. */
#define BLIND_VISIT_MS 20000U
/* A federated queue fetches nothing from its upstream for a consumer with a negative priority. */
#define PLACEHOLDER_PRIORITY (-1000000)

static uint64_t now_ms(const struct bridge *bridge)
{
    return bridge_broker(bridge)->shard->now_ms;
}

static void look_at(struct bridge *bridge, uint64_t ms)
{
    timer_start(&bridge_broker(bridge)->shard->timers, &bridge->keeper.timer, ms);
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
    bridge->keeper.queue = STR("");
}

static bool reads_amqp10(const struct bridge *bridge)
{
    return definition_says(bridge->plan.definition, "src-protocol", "amqp10");
}

/* Any kind of server may have a bare name as an address, so such a name counts only if the server is known to be RabbitMQ. */
static struct str queue_in_address(struct bridge *bridge, bool is_rabbitmq)
{
    struct str text = definition_bytes(bridge->plan.definition, "src-address");
    char *room = bridge->keeper.queue_room;
    struct amqp10_address address;

    if ((!is_rabbitmq && !str_starts_with(text, STR("/"))) ||
        !amqp10_address_parse(text, &address) || !address.is_queue)
        return STR("");
    return str_place(address.key, &room);
}

/* ---- the keeper's ends ---- */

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

/* While the link has no source, the queue may be replaced, or its server upgraded. */
static void on_watcher_failed(struct bridge *bridge)
{
    struct source_keeper *self = &bridge->keeper;

    close_end(&self->watcher);
    self->next_watcher_ms = now_ms(bridge) + (POLL_MS << self->failures) - POLL_MS;
    self->failures += self->failures < RETRY_DOUBLINGS_MAX;
    if (bridge->mover.has_source)
        return;
    self->lifetime.is_known = false;
    bridge->turns[true]++;
}

static void on_failed(void *context, struct end *end, const char *reason)
{
    struct bridge *bridge = context;
    struct source_keeper *self = &bridge->keeper;
    char title[BRIDGE_TITLE_MAX];

    if (end == self->watcher) {
        on_watcher_failed(bridge);
        return;
    }
    log_warn_rarely("a waiting link cannot protect its source queue from auto-delete or expiry",
                    "link=\"%s\" reason=\"%s\"", bridge_title(bridge, title).data, reason);
    close_end(end == self->placeholder ? &self->placeholder : &self->next_placeholder);
    self->next_placeholder_ms = MIN(self->next_placeholder_ms, now_ms(bridge) + RENEW_MS);
}

/* Returns NULL on an error, which the link reports itself when it opens its source. */
static struct end *open_end(struct bridge *bridge, struct str amqp10_definition)
{
    static const struct end_events events = {
        .delivered = on_delivered, .stuck = on_stuck, .flow = on_flow, .failed = on_failed};
    const struct end_owner owner = bridge_end_owner(bridge, &events);
    char title[BRIDGE_TITLE_MAX];
    char why[END_ERROR_MAX];
    struct address address;

    if (address_parse(bridge_uri(bridge, true), &address, why) != 0)
        return NULL;
    if (reads_amqp10(bridge))
        return bridge_open_beside_amqp10(&owner, &address, bridge_title(bridge, title),
                                         amqp10_definition, why);
    if (amqp10_definition.len == 0 || address_is_local(&address))
        return bridge_open_address(bridge, &owner, &address, true, why);
    return bridge_open_as_amqp10(&owner, &address, bridge_title(bridge, title), amqp10_definition,
                                 why);
}

/* ---- placeholders ---- */

static void on_consuming(void *context, const struct end_reply *reply)
{
    struct source_keeper *self = &((struct bridge *)context)->keeper;

    (void)reply;
    close_end(&self->placeholder);
    self->placeholder = self->next_placeholder;
    self->next_placeholder = NULL;
    if (!self->lifetime.needs_consumer)
        close_end(&self->placeholder);
}

/* An AMQP 1.0 end gives no credit unless it has a prefetch. RabbitMQ 3 has the argument x-credit for the same purpose. */
static void start_placeholder(const struct source_keeper *self, struct end *end)
{
    char arguments[96];
    struct writer w = writer_of(arguments, sizeof arguments);

    end->gives_no_credit = true;
    table_put_i32(&w, STR("x-priority"), PLACEHOLDER_PRIORITY);
    if (self->amqp10_definition.len == 0) {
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

static void renew_placeholder(struct bridge *bridge, uint64_t period_ms)
{
    struct source_keeper *self = &bridge->keeper;

    if (now_ms(bridge) < self->next_placeholder_ms)
        return;
    close_end(&self->next_placeholder);
    self->next_placeholder_ms = now_ms(bridge) + period_ms;
    self->next_placeholder = open_end(bridge, self->amqp10_definition);
    if (self->next_placeholder)
        start_placeholder(self, self->next_placeholder);
}

/* ---- the watcher ---- */

/* Another kind of server might give a placeholder messages. */
static void on_lifetime_found(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    struct source_keeper *self = &bridge->keeper;

    (void)reply;
    if (!self->watcher->is_rabbitmq && !self->watcher->is_local)
        self->lifetime = (struct queue_lifetime){.is_known = true};
    self->amqp10_definition = STR("");
    if (self->watcher->stores_amqp10)
        self->amqp10_definition = end_amqp10_definition(self->queue, true, self->definition_room);
    look_at(bridge, now_ms(bridge));
}

static void on_polled(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    struct source_keeper *self = &bridge->keeper;

    self->failures = 0;
    if (self->lifetime.expires_ms != 0)
        renew_placeholder(bridge, self->lifetime.expires_ms / VISITS_PER_EXPIRY);
    else if (self->lifetime.may_expire_by_policy && reply->consumer_count == 0 &&
             now_ms(bridge) >= self->progress_ms + BLIND_VISIT_MS)
        renew_placeholder(bridge, BLIND_VISIT_MS);
}

static void watch(struct bridge *bridge)
{
    struct source_keeper *self = &bridge->keeper;

    if (!self->watcher && now_ms(bridge) >= self->next_watcher_ms)
        self->watcher = open_end(bridge, STR(""));
    if (!self->watcher || !list_is_empty(&self->watcher->requests))
        return;
    if (self->lifetime.is_known)
        end_count(self->watcher, self->queue, on_polled);
    else
        queue_lifetime_find(bridge, on_lifetime_found);
}

/* ---- following the link ---- */

static bool is_useful(const struct bridge *bridge)
{
    return bridge->keeper.queue.len > 0 && !bridge->redelivery.reads_stream;
}

static bool may_be_auto_delete(const struct source_keeper *self)
{
    return !self->lifetime.is_known || self->lifetime.needs_consumer;
}

/* A stalled link notices the loss of its consumer early enough to prevent an expiry, except over AMQP 1.0, and behind the
 * small spool that it keeps for TokkiMQ (client_reader.h). A local source ignores the timeout of an auto-delete queue. */
static bool is_stall_risky(const struct bridge *bridge)
{
    struct end *source = bridge->mover.source;

    if (source->is_local || bridge->plan.kind == &exchange_link_kind)
        return false;
    return may_be_auto_delete(&bridge->keeper) || source->is_amqp10 ||
           (source->is_tokkimq && end_spooled_bytes(source) > END_BUFFER_BYTES);
}

/* An idle link declares its queue itself, so it only needs the visits. */
static bool is_needed(const struct bridge *bridge)
{
    const struct source_keeper *self = &bridge->keeper;

    if (!is_useful(bridge))
        return false;
    if (self->outage_ms != 0)
        return now_ms(bridge) >= self->outage_ms;
    if (redelivery_is_waiting(bridge))
        return !self->lifetime.is_known || self->lifetime.expires_ms != 0 ||
               self->lifetime.may_expire_by_policy;
    return bridge->state == BRIDGE_RUNNING && now_ms(bridge) >= self->progress_ms + STALL_MS &&
           is_stall_risky(bridge);
}

/* A placeholder stays only where it takes over from the link's own consumer. */
static bool keeps_placeholder(const struct bridge *bridge)
{
    const struct source_keeper *self = &bridge->keeper;

    return self->placeholder || (self->lifetime.needs_consumer && is_needed(bridge) &&
                                 mover_has_active_source(&bridge->mover));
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

    if (!self->placeholder) {
        source_keeper_release(bridge);
    } else if (!self->checks_consumer) {
        self->checks_consumer = true;
        end_ping(bridge->mover.source, self->queue, on_consumer_alive);
    }
}

static bool needs_time(const struct bridge *bridge)
{
    const struct source_keeper *self = &bridge->keeper;
    uint64_t patience_ms = self->watcher || self->next_placeholder ? SLOW_SETUP_MS : SETUP_MS;

    return self->outage_ms != 0 && !self->placeholder && may_be_auto_delete(self) &&
           is_useful(bridge) && now_ms(bridge) < self->outage_ms + patience_ms;
}

/* A link gives up its source when its first attempt to reconnect fails, but a firewall can make that attempt hang. */
static bool is_close_due(const struct bridge *bridge)
{
    const struct source_keeper *self = &bridge->keeper;

    if (self->outage_ms == 0 || !bridge->mover.has_source || bridge->mover.source->owns_queue)
        return false;
    return (self->owes_close || now_ms(bridge) >= self->outage_ms + SETUP_MS) &&
           !needs_time(bridge);
}

/* A probe is sent only without a source, so the destination of a link that has one is not started during an outage. */
static void close_source_if_due(struct bridge *bridge)
{
    if (!is_close_due(bridge))
        return;
    mover_close_source(&bridge->mover);
    redelivery_end_wait(bridge);
}

static void on_timer(struct timer *timer)
{
    struct bridge *bridge = CONTAINER_OF(timer, struct bridge, keeper.timer);
    struct source_keeper *self = &bridge->keeper;
    uint64_t period_ms = is_needed(bridge) ? POLL_MS : LOOK_MS;

    /* All keepers wake the shard together. */
    look_at(bridge, now_ms(bridge) + period_ms - now_ms(bridge) % period_ms);
    if (keeps_up(bridge))
        release_if_safe(bridge);
    self->forwarded = bridge->mover.forwarded;
    close_source_if_due(bridge);
    if (is_needed(bridge) && !keeps_placeholder(bridge))
        watch(bridge);
    else
        close_end(&self->watcher);
    /* A connection limit may have refused the first placeholder only because the watcher had not gone yet. */
    if (needs_time(bridge) && !self->next_placeholder)
        self->next_placeholder_ms = 0;
    if (keeps_placeholder(bridge))
        renew_placeholder(bridge, RENEW_MS);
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
        self->queue = reads_amqp10(bridge) ? queue_in_address(bridge, false)
                                           : definition_bytes(bridge->plan.definition, "src-queue");
        timer_init(&self->timer, on_timer);
    } else if (self->placeholder) {
        return;
    }
    look_at(bridge, self->outage_ms);
}

/* The keeper's polling connection is closed first, so that max-connections at the source cannot refuse the link's own. */
void source_keeper_note_destination(struct bridge *bridge)
{
    bridge->keeper.outage_ms = 0;
    bridge->keeper.owes_close = false;
    close_end(&bridge->keeper.watcher);
}

void source_keeper_note_source(struct bridge *bridge, struct str queue)
{
    struct source_keeper *self = &bridge->keeper;

    if (reads_amqp10(bridge) && bridge->mover.source->is_rabbitmq)
        queue = queue_in_address(bridge, true);
    self->queue = bridge->mover.source->owns_queue ? STR("") : queue;
    self->checks_consumer = false;
    if (self->placeholder)
        return;
    source_keeper_release(bridge);
    self->lifetime = (struct queue_lifetime){0};
}

bool source_keeper_delay_close(struct bridge *bridge)
{
    bridge->keeper.owes_close = needs_time(bridge);
    return bridge->keeper.owes_close;
}

void source_keeper_release(struct bridge *bridge)
{
    struct source_keeper *self = &bridge->keeper;

    close_end(&self->watcher);
    close_end(&self->next_placeholder);
    close_end(&self->placeholder);
    self->next_watcher_ms = self->next_placeholder_ms = 0;
    self->failures = 0;
    self->progress_ms = now_ms(bridge);
}

void source_keeper_stop(struct bridge *bridge)
{
    struct source_keeper *self = &bridge->keeper;

    source_keeper_release(bridge);
    self->outage_ms = 0;
    self->lifetime = (struct queue_lifetime){0};
    if (timer_is_running(&self->timer))
        timer_stop(&bridge_broker(bridge)->shard->timers, &self->timer);
}
