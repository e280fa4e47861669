/* SPDX-License-Identifier: Apache-2.0 */
/* A forwarding works in rounds: it reads the other broker's topology, binds, and counts its queues. */
#include "links/run/forwarding.h"

#include "base/mem.h"
#include "base/text.h"
#include "broker/session/deliver.h"
#include "links/run/forwarding_requests.h"
#include "links/run/host.h"
#include "links/run/own_policies.h"
#include "links/run/tap_sieve.h"
#include "links/run/topology_fetch.h"

#include <stdio.h>

#define ROUND_MS 500U
#define ENDING_ROUND_MS 100U
/* After a slow listing, the other broker may rest this many times as long. */
#define REST_FACTOR 4U
#define REST_MAX_MS 30000U
/* These two replace them while messages wait for a snapshot. */
#define SHORT_REST_FACTOR 2U
#define SHORT_REST_MIN_MS 50U
/* A backlog of old requests may name a million reply queues that are long gone. */
#define NEW_CALLERS_MAX 1000U
#define PROXY_EXPIRES_MS (30 * 60 * 1000)
/* A message may wait long for a full queue, and a redelivery would repeat it in the others. */
#define ACK_TIMEOUT_MS INT32_MAX
#define ARGUMENTS_BYTES 256U

static const char *const name_lists[] = {OUTBOX_REMOTE_QUEUES, OUTBOX_COMMON_EXCHANGES,
                                         OUTBOX_HISTORY};

static struct forwarding *find_in_any_state(const struct bridge_host *host,
                                            const struct vhost *vhost)
{
    struct bridge *bridge = host_find(host, shovel_id(vhost->name, STR(MIGRATION_NAME)));

    return bridge && bridge->plan.kind == &forwarding_kind ? forwarding_of(bridge) : NULL;
}

struct forwarding *forwarding_find(const struct bridge_host *host, const struct vhost *vhost)
{
    struct forwarding *self = find_in_any_state(host, vhost);

    if (!self || self->bridge.state != BRIDGE_RUNNING)
        return NULL;
    return self->stage > FORWARDING_STARTS && self->stage < FORWARDING_DELETES_QUEUES ? self : NULL;
}

const struct topology *forwarding_last_snapshot(const struct bridge *carrier)
{
    const struct forwarding *self = find_in_any_state(carrier->host, carrier->plan.vhost);

    return self && self->remote.ended_ms != 0 ? &self->remote : NULL;
}

static void set_stage(struct forwarding *self, enum forwarding_stage stage)
{
    self->stage = stage;
    host_wake(self->bridge.host);
}

static void set_trouble(struct forwarding *self, const char *what, struct str detail)
{
    if (!self->trouble[0])
        log_warn("subscribers may miss messages of the other broker; check the migration's "
                 "management URL and permissions",
                 "vhost='%.*s' error='%s: %.*s'", STR_ARG(self->bridge.plan.vhost->name), what,
                 STR_ARG(detail));
    snprintf(self->trouble, sizeof self->trouble, "%s: %.*s", what, STR_ARG(detail));
    self->trouble_round = self->rounds;
}

/* An application may delete an exchange at any time. */
void forwarding_note_reply(void *context, const struct end_reply *reply)
{
    forwarding_of(context)->bindings_changed += reply->code == 0;
    if (reply->code != 0 && reply->code != AMQP_NOT_FOUND)
        set_trouble(forwarding_of(context), "a request was refused", reply->text);
}

/* ---- bridges that wait for a request ---- */

static void release_first(struct forwarding *self, struct ring *awaiting)
{
    struct bridge *carrier = host_find(self->bridge.host, *RING_AT(awaiting, uint64_t, 0));

    ring_pop(awaiting);
    if (carrier && carrier->mover.holds > 0 && --carrier->mover.holds == 0 &&
        carrier->state != BRIDGE_STARTING)
        mover_update_flow(&carrier->mover);
}

static void on_local_done(void *context, const struct end_reply *reply)
{
    (void)reply;
    release_first(forwarding_of(context), &forwarding_of(context)->awaiting_local);
}

static void on_remote_done(void *context, const struct end_reply *reply)
{
    (void)reply;
    release_first(forwarding_of(context), &forwarding_of(context)->awaiting_remote);
}

static void hold_until_answered(struct forwarding *self, struct bridge *carrier, struct end *end)
{
    bool is_remote = end == self->bridge.mover.source;

    if (end->is_closed)
        return;
    *RING_PUSH(is_remote ? &self->awaiting_remote : &self->awaiting_local, uint64_t) = carrier->id;
    carrier->mover.holds++;
    end_then(end, is_remote ? on_remote_done : on_local_done);
}

void forwarding_await_bindings(struct forwarding *self, struct bridge *carrier)
{
    forwarding_mirror_changes(self);
    if (self->remote_binds > 0)
        hold_until_answered(self, carrier, self->bridge.mover.source);
}

/* ---- callers ---- */

bool forwarding_knows_caller(const struct forwarding *self, struct str queue)
{
    uint64_t hash = str_hash(queue, 0);
    const struct recent_caller *caller = &self->callers[hash % FORWARDING_RECENT_CALLERS];

    return caller->hash == hash && self->rounds <= caller->round + 1;
}

/* Returns false if the caller was known. */
static bool note_caller(struct forwarding *self, struct str queue)
{
    uint64_t hash = str_hash(queue, 0);

    if (forwarding_knows_caller(self, queue))
        return false;
    self->callers[hash % FORWARDING_RECENT_CALLERS] = (struct recent_caller){hash, self->rounds};
    self->new_callers++;
    return true;
}

void forwarding_expect_remote_caller(struct forwarding *self, struct bridge *carrier,
                                     struct str queue)
{
    const struct amqp_queue_bind bind = {
        .queue = STR(OUTBOX_QUEUE), .exchange = STR(OUTBOX_REMOTE_QUEUES), .routing_key = queue};
    struct end *here = self->bridge.mover.destination;

    if (self->new_callers < NEW_CALLERS_MAX && note_caller(self, queue))
        end_try(here, AMQP_QUEUE_BIND, &bind, forwarding_note_reply);
    else if (self->awaiting_local.count == 0)
        return;
    hold_until_answered(self, carrier, here);
}

static void declare_own_queue(struct end *end, struct str name, bool is_proxy)
{
    uint8_t arguments[ARGUMENTS_BYTES];
    struct writer w = writer_of(arguments, sizeof arguments);
    struct amqp_queue_declare declare = {.queue = name, .durable = true};

    table_put_longstr(&w, STR("x-internal-purpose"), STR("migration"));
    table_put_longstr(&w, STR("x-queue-type"), is_proxy ? STR("classic") : STR("quorum"));
    if (is_proxy) {
        table_put_i32(&w, STR("x-expires"), PROXY_EXPIRES_MS);
        table_put_i32(&w, STR("x-message-ttl"), 0);
        table_put_longstr(&w, STR("x-dead-letter-exchange"), STR(""));
        table_put_longstr(&w, STR("x-dead-letter-routing-key"), STR(FORWARDING_TAP));
    } else {
        table_put_i32(&w, STR("x-delivery-limit"), FORWARDING_DELIVERY_LIMIT);
        table_put_i32(&w, STR("x-consumer-timeout"), ACK_TIMEOUT_MS);
    }
    declare.arguments = writer_text(&w);
    if (is_proxy || str_equals(name, STR(FORWARDING_UNPROVEN)))
        end_try(end, AMQP_QUEUE_DECLARE, &declare, forwarding_note_reply);
    else
        end_ask(end, AMQP_QUEUE_DECLARE, &declare, NULL);
}

/* A proxy needs no consumer, since it dead-letters each reply into the tap at once. It outlives the connection, as its
 * request does. */
void forwarding_declare_proxy(struct forwarding *self, struct bridge *carrier, struct str proxy)
{
    if (note_caller(self, proxy))
        declare_own_queue(self->bridge.mover.source, proxy, true);
    else if (self->awaiting_remote.count == 0)
        return;
    hold_until_answered(self, carrier, self->bridge.mover.source);
}

/* A proxy for direct reply-to stays until it expires, or the forwarding ends. */
static void delete_unused_proxies(struct forwarding *self)
{
    const struct vhost_view *view = catalog_view(self->bridge.plan.vhost);

    for (size_t i = 0; i < self->remote.queues.count; i++) {
        const struct amqp_queue_delete request = {.queue = self->remote.queues.all[i].name};
        struct str caller = request.queue;
        if (text_skip(&caller, STR(FORWARDING_PROXY_PREFIX)) &&
            (self->stage == FORWARDING_DELETES_QUEUES ||
             (!forwarding_knows_caller(self, request.queue) && !view_find_queue(view, caller) &&
              !str_starts_with(caller, STR(REPLY_TO_PREFIX)))))
            end_try(self->bridge.mover.source, AMQP_QUEUE_DELETE, &request, NULL);
    }
}

/* ---- the orderly end ---- */

static void on_all_deleted(void *bridge, const struct end_reply *reply)
{
    (void)reply;
    bridge_stop(bridge, BRIDGE_FINISHES);
}

/* After an error, the whole end is repeated. A broker that refuses would refuse again. */
static void on_policies_deleted(void *context, const struct topology *topology, const char *error)
{
    struct forwarding *self = context;
    struct end *here = self->bridge.mover.destination;

    (void)topology;
    if (error) {
        end_fail(self->bridge.mover.source, "cannot delete the migration's policies: %s", error);
        return;
    }
    if (topology_fetch_refusal(self->fetch))
        log_warn("the other broker keeps policies of the migration; delete them there",
                 "vhost='%.*s' error='%s'", STR_ARG(self->bridge.plan.vhost->name),
                 topology_fetch_refusal(self->fetch));
    for (size_t i = 0; i < ARRAY_LEN(name_lists); i++)
        end_ask(here, AMQP_EXCHANGE_DELETE,
                &(struct amqp_exchange_delete){.exchange = str_from_c(name_lists[i])}, NULL);
    end_ask(here, AMQP_QUEUE_DELETE, &(struct amqp_queue_delete){.queue = STR(OUTBOX_QUEUE)},
            on_all_deleted);
}

static void on_tap_deleted(void *context, const struct end_reply *reply)
{
    (void)reply;
    topology_fetch_delete_policies(forwarding_of(context)->fetch, on_policies_deleted);
}

static const struct bridge *find_carrier(const struct forwarding *self, struct str name)
{
    return host_find(self->bridge.host, shovel_id(self->bridge.plan.vhost->name, name));
}

static bool is_drained(const struct end_reply *queue, const struct bridge *carrier)
{
    return queue->message_count == 0 && carrier && carrier->state == BRIDGE_RUNNING &&
           mover_unsettled(&carrier->mover) == 0 && !tap_sieve_is_on(carrier);
}

/* The outbox drains first, because its messages may come back through the tap. A count leaves out
 * unacknowledged messages, so only a queue without consumers is known to be empty.
 * Returns true when both queues may be deleted. */
static bool advance_ending(struct forwarding *self)
{
    if (self->stage == FORWARDING_DRAINS_OUTBOX) {
        if (is_drained(&self->outbox, find_carrier(self, STR(FORWARDING_OUTBOUND))))
            set_stage(self, FORWARDING_DRAINS_TAP);
    } else if (self->stage == FORWARDING_DRAINS_TAP) {
        if (is_drained(&self->tap, find_carrier(self, STR(FORWARDING_INBOUND))))
            set_stage(self, FORWARDING_DELETES_QUEUES);
    } else if (self->outbox.message_count > 0) {
        set_stage(self, FORWARDING_DRAINS_OUTBOX);
    } else if (self->tap.message_count > 0) {
        set_stage(self, FORWARDING_DRAINS_TAP);
    } else {
        return self->outbox.consumer_count == 0 && self->tap.consumer_count == 0;
    }
    return false;
}

/* The parameter was deleted without the orderly end. The queues keep their messages, but get no more. */
static void clean_up(struct bridge *bridge)
{
    struct forwarding *self = forwarding_of(bridge);

    if (self->stage == FORWARDING_STARTS)
        return;
    set_stage(self, FORWARDING_DELETES_QUEUES);
    forwarding_reconcile(self);
    delete_unused_proxies(self);
}

/* ---- a round ---- */

/* The bridge's timer runs only between two rounds. */
void forwarding_want_snapshot(struct forwarding *self, uint64_t from_ms)
{
    struct shard *shard = bridge_broker(&self->bridge)->shard;
    struct timer *timer = &self->bridge.timer;
    uint64_t due_ms = MAX(self->earliest_round_ms, shard->now_ms + 1);

    self->wanted_ms = MAX(self->wanted_ms, from_ms);
    if (self->bridge.state == BRIDGE_RUNNING && self->wanted_ms > self->round_began_ms &&
        timer_is_running(timer) && timer->due_ms > due_ms)
        timer_start(&shard->timers, timer, due_ms);
}

void forwarding_doubt_queue(const struct bridge *carrier, struct str queue)
{
    struct forwarding *self = forwarding_find(carrier->host, carrier->plan.vhost);

    if (self && forwarding_is_common_queue(self, queue))
        forwarding_want_snapshot(self, bridge_broker(carrier)->shard->now_ms + 1);
}

bool forwarding_want_unproven_queue(struct forwarding *self)
{
    if (view_find_queue(catalog_view(self->bridge.plan.vhost), STR(FORWARDING_UNPROVEN)))
        return true;
    self->needs_unproven_queue = true;
    forwarding_hurry(self);
    return false;
}

static void on_outbox_counted(void *context, const struct end_reply *reply)
{
    struct forwarding *self = forwarding_of(context);
    struct bridge *bridge = &self->bridge;

    self->outbox = *reply;
    self->new_callers = 0;
    if (self->rounds++ > self->trouble_round)
        self->trouble[0] = '\0';
    if (bridge->state != BRIDGE_RUNNING)
        return;
    if (self->stage == FORWARDING_RUNS)
        bridge_tick_in(bridge, self->rest_ms);
    else if (advance_ending(self))
        end_ask(bridge->mover.source, AMQP_QUEUE_DELETE,
                &(struct amqp_queue_delete){.queue = STR(FORWARDING_TAP)}, on_tap_deleted);
    else
        bridge_tick_in(bridge, ENDING_ROUND_MS);
    self->applied_ms = self->remote.began_ms;
    forwarding_want_snapshot(self, 0);
    requests_release(self);
}

static void on_tap_counted(void *context, const struct end_reply *reply)
{
    forwarding_of(context)->tap = *reply;
    end_count(forwarding_of(context)->bridge.mover.destination, STR(OUTBOX_QUEUE),
              on_outbox_counted);
}

static bool has_lost_queue(const struct topology *before, const struct topology *after)
{
    for (size_t i = 0; i < before->queues.count; i++) {
        const struct topology_object *queue = &before->queues.all[i];

        if (!topology_find(&after->queues, queue->name) && !topology_queue_may_refuse(queue) &&
            !str_starts_with(queue->name, STR(FORWARDING_PROXY_PREFIX)))
            return true;
    }
    return false;
}

static void add_snapshot(struct forwarding *self, const struct topology *topology)
{
    topology_clear(&self->earlier[ARRAY_LEN(self->earlier) - 1]);
    memmove(self->earlier + 1, self->earlier, sizeof self->earlier - sizeof *self->earlier);
    self->earlier[0] = self->remote;
    self->remote = *topology;
    self->remote.began_ms = self->round_began_ms;
    self->remote.ended_ms = bridge_broker(&self->bridge)->shard->now_ms;
    if (has_lost_queue(&self->earlier[0], &self->remote))
        self->departure_ms = self->remote.ended_ms;
}

/* Without a new snapshot, messages go on flowing by the last one, until a request must wait. */
static void on_fetched(void *context, const struct topology *topology, const char *error)
{
    struct forwarding *self = context;
    struct bridge *bridge = &self->bridge;
    uint64_t took_ms = bridge_broker(bridge)->shard->now_ms - self->round_began_ms;
    bool ends = definition_says(bridge->plan.definition, "migration", "forwarding-end");
    uint64_t short_rest_ms = MAX(SHORT_REST_FACTOR * took_ms, (uint64_t)SHORT_REST_MIN_MS);

    self->earliest_round_ms = self->round_began_ms + took_ms +
                              (error ? ROUND_MS : MIN(short_rest_ms, (uint64_t)ROUND_MS));
    if (error) {
        set_trouble(self, "cannot read the other broker's management API", str_from_c(error));
        bridge_tick_in(bridge, ROUND_MS);
        return;
    }
    if (topology_fetch_refusal(self->fetch) && !ends)
        set_trouble(
            self,
            "the other broker may drop forwarded messages, because a policy cannot be set there",
            str_from_c(topology_fetch_refusal(self->fetch)));
    add_snapshot(self, topology);
    self->rest_ms = (uint32_t)MIN(REST_FACTOR * took_ms, (uint64_t)REST_MAX_MS);
    self->rest_ms = MAX(self->rest_ms, ROUND_MS);
    if (bridge->state != BRIDGE_RUNNING)
        return;
    if (self->stage == FORWARDING_STARTS)
        set_stage(self, ends ? FORWARDING_DRAINS_OUTBOX : FORWARDING_RUNS);
    forwarding_reconcile(self);
    delete_unused_proxies(self);
    if (self->needs_unproven_queue)
        declare_own_queue(bridge->mover.destination, STR(FORWARDING_UNPROVEN), false);
    self->needs_unproven_queue = false;
    end_count(bridge->mover.source, STR(FORWARDING_TAP), on_tap_counted);
}

static void begin_round(struct bridge *bridge)
{
    forwarding_of(bridge)->round_began_ms = bridge_broker(bridge)->shard->now_ms;
    topology_fetch_start(forwarding_of(bridge)->fetch);
}

void forwarding_hurry(struct forwarding *self)
{
    if (self->rest_ms > ROUND_MS && timer_is_running(&self->bridge.timer)) {
        self->rest_ms = ROUND_MS;
        bridge_tick_in(&self->bridge, ROUND_MS);
        forwarding_want_snapshot(self, 0);
    }
}

/* ---- the bridge ---- */

/* A silent refusal (silent_refusal.h) would end the connection of all moves, and repeat their messages in transit. So
 * where one is likely, the forwarding has its own connection, unless a limit may have kept the last one out. */
static void choose_connection(struct bridge *bridge)
{
    struct forwarding *self = forwarding_of(bridge);

    self->expects_crashes |=
        bridge_has_remote_crashed(bridge) || !text_is_ascii(bridge->plan.vhost->name);
    bridge->reads_alone = self->expects_crashes && (!bridge->reads_alone || self->rounds > 0);
}

static void prepare_destination(struct bridge *bridge)
{
    struct amqp_exchange_declare declare = {
        .type = STR("direct"), .durable = true, .internal = true};

    choose_connection(bridge);
    declare_own_queue(bridge->mover.destination, STR(OUTBOX_QUEUE), false);
    for (size_t i = 0; i < ARRAY_LEN(name_lists); i++) {
        declare.exchange = str_from_c(name_lists[i]);
        end_ask(bridge->mover.destination, AMQP_EXCHANGE_DECLARE, &declare, NULL);
    }
}

static void prepare(struct bridge *bridge)
{
    struct forwarding *self = forwarding_of(bridge);
    struct str definition = bridge->plan.definition;
    struct str url = definition_bytes(definition_bytes(definition, "management"), "uri");
    char why[URI_ERROR_MAX] = "cannot start a thread";
    struct address address;

    binding_set_clear(&self->mirrored);
    witnesses_clear(&self->witnesses);
    memset(self->callers, 0, sizeof self->callers);
    self->rounds = self->trouble_round = self->remote_binds = 0;
    if (address_parse(definition_uri(definition, "src-uri", 0), &address, why) != 0 ||
        !(self->fetch = topology_fetch_new(&bridge->host->site, url, &address, on_fetched, self))) {
        end_fail(bridge->mover.source, "%s", why);
        return;
    }
    declare_own_queue(bridge->mover.source, STR(FORWARDING_TAP), false);
    end_then(bridge->mover.source, bridge_run);
}

static void refuse_delivery(struct bridge *bridge, struct parcel *parcel, uint64_t tag)
{
    (void)parcel;
    (void)tag;
    end_fail(bridge->mover.source, "unexpected basic.deliver");
}

static void on_catalog_changed(struct bridge *bridge)
{
    forwarding_mirror_changes(forwarding_of(bridge));
}

static void disconnect(struct bridge *bridge)
{
    struct forwarding *self = forwarding_of(bridge);

    topology_fetch_close(self->fetch);
    self->fetch = NULL;
    set_stage(self, FORWARDING_STARTS);
    while (self->awaiting_local.count > 0)
        release_first(self, &self->awaiting_local);
    while (self->awaiting_remote.count > 0)
        release_first(self, &self->awaiting_remote);
}

static void fini(struct bridge *bridge)
{
    struct forwarding *self = forwarding_of(bridge);

    topology_clear(&self->remote);
    for (size_t i = 0; i < ARRAY_LEN(self->earlier); i++)
        topology_clear(&self->earlier[i]);
    binding_set_clear(&self->mirrored);
    binding_set_clear(&self->history);
    binding_set_clear(&self->recorded);
    unbindings_clear(&self->unbindings);
    tap_strays_clear(&self->strays);
    witnesses_clear(&self->witnesses);
    mem_free(self->awaiting_local.items);
    mem_free(self->awaiting_remote.items);
}

static void describe(const struct bridge *bridge, struct writer *row)
{
    const struct forwarding *self = CONTAINER_OF(bridge, const struct forwarding, bridge);

    shovel_describe(bridge, row);
    if (bridge->state != BRIDGE_RUNNING)
        return;
    table_put_bool(row, STR("ready"), self->stage == FORWARDING_RUNS && self->rounds > 0);
    table_put_i64(row, STR("bindings_changed"), (int64_t)self->bindings_changed);
    table_put_i64(row, STR("src_messages"),
                  (int64_t)self->tap.message_count + self->outbox.message_count);
    if (self->trouble[0])
        table_put_longstr(row, STR("reason"), str_from_c(self->trouble));
}

const struct bridge_kind forwarding_kind = {
    MIGRATION_KIND,
    .size = sizeof(struct forwarding),
    .drops_copies = true,
    .prepare_destination = prepare_destination,
    .prepare = prepare,
    .forward = refuse_delivery,
    .describe = describe,
    .tick = begin_round,
    .catalog_changed = on_catalog_changed,
    .clean_up = clean_up,
    .stopping = disconnect,
    .failed = disconnect,
    .finished = shovel_delete_parameter,
    .fini = fini,
};
