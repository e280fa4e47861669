/* SPDX-License-Identifier: Apache-2.0 */
/* The life of a bridge: connect, run, retry with back-off, drain. */
#include "links/run/bridge.h"

#include "base/mem.h"
#include "broker/events/event.h"
#include "broker/session/far.h"
#include "broker/state/names.h"
#include "links/run/bridge_ends.h"
#include "links/run/host.h"
#include "links/run/kept_backlog.h"

#include <stdio.h>
#include <time.h>

/* The pause doubles from this up to reconnect-delay. */
#define RETRY_FIRST_MS 100U
#define RECONNECT_DELAY_S 5
/* A bridge that ran so long begins with the shortest pause again. */
#define STEADY_S 5U
#define DRAIN_MS 5000U
#define PATIENT_DRAIN_MS 60000U
/* An end may take one connection_timeout each to connect, to log in and to answer. */
#define SETUP_TIMEOUTS 3ULL

struct broker_shard *bridge_broker(const struct bridge *bridge)
{
    return bridge->host->site.broker;
}

static void tell(const struct bridge *bridge, enum log_level level, const char *what,
                 const char *detail)
{
    char title[BRIDGE_TITLE_MAX];

    log_to(bridge->plan.kind->log, level, "%s %s%s", bridge_title(bridge, title).data, what,
           detail);
}

/* Sends the events shovel.worker.* for the state that a shovel has just entered. */
static void announce_shovel(const struct bridge *bridge)
{
    static const char *const words[BRIDGE_GONE + 1] = {[BRIDGE_WAITING] = "terminated",
                                                       [BRIDGE_OPENING] = "starting",
                                                       [BRIDGE_RUNNING] = "running"};
    const char *status = words[bridge->state];
    uint8_t table[BRIDGE_TABLE_MAX];
    struct writer headers = writer_of(table, sizeof table);

    if (!status && bridge->state != BRIDGE_GONE)
        return;
    if (status) {
        table_put_longstr(&headers, STR("status"), str_from_c(status));
        shovel_describe(bridge, &headers);
    } else {
        table_put_longstr(&headers, STR("name"), bridge->plan.name);
    }
    if (bridge->plan.vhost)
        table_put_longstr(&headers, STR("vhost"), bridge->plan.vhost->name);
    if (!headers.failed)
        event_post(bridge_broker(bridge)->node,
                   status ? "shovel.worker.status" : "shovel.worker.removed",
                   writer_text(&headers));
}

static void set_state(struct bridge *bridge, enum bridge_state state)
{
    BUG_ON(bridge->state == BRIDGE_GONE, "a bridge that is gone gets state %d", state);
    timer_stop(&bridge_broker(bridge)->shard->timers, &bridge->timer);
    bridge->state = state;
    bridge->since_ms = bridge_broker(bridge)->shard->now_ms;
    bridge->since_s = clock_wall_s();
    if (bridge->plan.kind == &shovel_kind && !bridge->host->is_stopping)
        announce_shovel(bridge);
}

static void start_timer(struct bridge *bridge, uint64_t ms)
{
    struct shard *shard = bridge_broker(bridge)->shard;

    timer_start(&shard->timers, &bridge->timer, shard->now_ms + ms);
}

void bridge_tick_in(struct bridge *bridge, uint32_t ms)
{
    if (bridge->state == BRIDGE_RUNNING)
        start_timer(bridge, ms - bridge_broker(bridge)->shard->now_ms % ms);
}

/* ---- stopping ---- */

static void free_bridge(struct deferred *work, struct shard *shard)
{
    struct bridge *bridge = CONTAINER_OF(work, struct bridge, end);

    (void)shard;
    host_forget(bridge->host, bridge);
    if (bridge->plan.kind->fini)
        bridge->plan.kind->fini(bridge);
    rewrite_fini(&bridge->rewrite);
    mem_free(bridge);
}

static void finish_stop(struct bridge *bridge)
{
    enum bridge_stop why = bridge->stop;
    /* The bridge connects once more to clean up if it does not run, or if it speaks AMQP 1.0, which cannot delete. */
    bool reopens = why == BRIDGE_IS_DELETED && !bridge->host->is_stopping &&
                   (bridge->amqp10_definition.len > 0 ||
                    (bridge->needs_clean_up && bridge->state < BRIDGE_RUNNING));

    bridge->needs_clean_up &= why != BRIDGE_IS_DELETED;
    wind_down_end(bridge);
    redelivery_end_wait(bridge);
    if (why != BRIDGE_RESTARTS)
        source_keeper_stop(bridge);
    if (bridge->plan.kind->stopping)
        bridge->plan.kind->stopping(bridge);
    if (why == BRIDGE_LEAVES && !bridge->host->is_stopping)
        kept_backlog_add(bridge);
    mover_close(&bridge->mover);
    if (why >= BRIDGE_LEAVES && !reopens) {
        tell(bridge, LOG_INFO, "has stopped", "");
        set_state(bridge, BRIDGE_GONE);
        shard_defer(bridge_broker(bridge)->shard, &bridge->end, free_bridge);
        return;
    }
    set_state(bridge, BRIDGE_WAITING);
    bridge->stop = reopens ? why : BRIDGE_STAYS;
    bridge->failures = 0;
    bridge->has_switched = why == BRIDGE_SWITCHES || reopens;
    if (why == BRIDGE_GIVES_UP)
        return;
    snprintf(bridge->error, sizeof bridge->error, "%s", why == BRIDGE_FINISHES ? "autodelete" : "");
    if (why == BRIDGE_FINISHES)
        bridge->plan.kind->finished(bridge);
    else
        start_timer(bridge, bridge->has_switched ? 1 : RETRY_FIRST_MS);
}

static void on_cleaned_up(void *bridge, const struct end_reply *reply)
{
    (void)reply;
    finish_stop(bridge);
}

static void on_source_cleaned_up(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;

    (void)reply;
    end_then(bridge->mover.destination, on_cleaned_up);
}

static void on_source_finished(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;

    (void)reply;
    if (bridge->stop != BRIDGE_IS_DELETED || !bridge->plan.kind->clean_up) {
        finish_stop(bridge);
        return;
    }
    bridge->plan.kind->clean_up(bridge);
    end_then(bridge->mover.source, on_source_cleaned_up);
}

static bool awaits_answers(const struct bridge *bridge)
{
    return mover_in_flight(&bridge->mover) + bridge->mover.handed_over > 0;
}

/* If held messages went back to their queue, the next ends could hold them again, and use up their delivery limit. */
static bool awaits_held_messages(const struct bridge *bridge)
{
    const struct mover *mover = &bridge->mover;

    return bridge->stop == BRIDGE_SWITCHES && mover->unsent > 0 && mover->rest_ms == 0 &&
           !mover->destination->is_full && (!mover_lacks_credit(mover) || mover->awaits_credit);
}

void bridge_stop_if_drained(struct bridge *bridge)
{
    if (bridge->state != BRIDGE_DRAINING || bridge->has_drained || awaits_answers(bridge) ||
        awaits_held_messages(bridge) || wind_down_is_busy(bridge))
        return;
    wind_down_end(bridge);
    bridge->has_drained = true;
    if (bridge->plan.kind->drains_patiently) {
        mover_finish(&bridge->mover);
        end_flush_acks(bridge->mover.source, on_source_finished);
    } else {
        on_source_finished(bridge, NULL);
    }
}

void bridge_stop(struct bridge *bridge, enum bridge_stop why)
{
    bridge->stop = MAX(bridge->stop, why);
    if (bridge->state == BRIDGE_STARTING && bridge->wind_down.stage == WIND_DOWN_ARMED &&
        !bridge->host->is_stopping)
        return; /* Deliveries may be on their way, so bridge_run stops it. */
    if (bridge->state < BRIDGE_RUNNING) {
        /* In the middle of a switch, a deleted bridge waits for its ends, so that it can clean up. */
        if (why != BRIDGE_IS_DELETED || !bridge->has_switched)
            finish_stop(bridge);
    } else if (bridge->state == BRIDGE_RUNNING) {
        set_state(bridge, BRIDGE_DRAINING);
        bridge->has_drained = false;
        start_timer(bridge, DRAIN_MS);
        wind_down_begin(bridge);
    }
    bridge_stop_if_drained(bridge);
}

/* Even a patient bridge gives up at last: a broker in an alarm may confirm only after the bridge has turned round. */
static void check_drain(struct bridge *bridge)
{
    bool is_overdue = bridge_broker(bridge)->shard->now_ms >= bridge->since_ms + PATIENT_DRAIN_MS;

    if (bridge->plan.kind->drains_patiently && !bridge->host->is_stopping && !is_overdue) {
        start_timer(bridge, DRAIN_MS);
        return;
    }
    if (awaits_answers(bridge))
        tell(bridge, LOG_WARN, "stops without its last confirms; expect duplicates at ",
             bridge->destination_uri);
    finish_stop(bridge);
}

/* ---- failing ---- */

static uint64_t reconnect_delay_ms(const struct bridge *bridge)
{
    return (uint64_t)definition_number(bridge->plan.definition, "reconnect-delay",
                                       RECONNECT_DELAY_S) *
           1000;
}

/* An application that has deleted a shovel's queue may be about to declare it with other arguments. RabbitMQ's shovel leaves
 * it that time, because it always pauses for reconnect-delay. */
static uint64_t redeclare_delay_ms(const struct bridge *bridge)
{
    return MIN(reconnect_delay_ms(bridge), RECONNECT_DELAY_S * 1000ULL);
}

bool bridge_may_declare_source(const struct bridge *bridge)
{
    return bridge_broker(bridge)->shard->now_ms >= bridge->declares_source_ms;
}

/* 0: never. Random jitter keeps the bridges that one failure has hit from coming back all at once. */
static uint64_t retry_pause_ms(const struct bridge *bridge)
{
    uint64_t ms =
        MIN((uint64_t)RETRY_FIRST_MS << MIN(bridge->failures, 32U), reconnect_delay_ms(bridge));

    return ms - token_generate() % (ms / 4 + 1);
}

static void set_error(struct bridge *bridge, bool at_source, const char *reason, bool retries)
{
    char error[sizeof bridge->error];

    snprintf(error, sizeof error, "%s %s: %s", at_source ? "source" : "destination",
             at_source ? bridge->source_uri : bridge->destination_uri, reason);
    if (strcmp(error, bridge->error) != 0)
        tell(bridge, LOG_WARN,
             retries ? "has failed and will reconnect: " : "has failed and stays down: ", error);
    memcpy(bridge->error, error, sizeof error);
}

void bridge_explain_wait(struct bridge *bridge, bool at_source, const char *reason)
{
    set_error(bridge, at_source, reason, true);
}

/* While the destination is out of reach, other consumers of the source may have its messages. Without confirms, a message
 * is in flight only if its retry has made the destination fail, and it must not block the link for ever. */
static bool source_outlives_destination(struct bridge *bridge)
{
    const struct mover *mover = &bridge->mover;

    if (!mover->has_source || bridge->state == BRIDGE_STARTING)
        return false;
    if (mover->source->owns_queue)
        return mover->mode == ACK_ON_CONFIRM || mover_in_flight(mover) == 0;
    /* A no-ack consumer has no prefetch, so it would draw the queue's backlog meanwhile, and lose it at the close. */
    return mover->mode != ACK_NEVER &&
           (bridge->state == BRIDGE_RUNNING || source_keeper_delay_close(bridge));
}

static void fail(struct bridge *bridge, bool at_source, const char *reason)
{
    uint64_t pause_ms;

    if (bridge->state == BRIDGE_DRAINING || bridge->stop != BRIDGE_STAYS) {
        finish_stop(bridge);
        return;
    }
    if (bridge->state == BRIDGE_RUNNING &&
        bridge_broker(bridge)->shard->now_ms >= bridge->since_ms + STEADY_S * 1000ULL)
        bridge->failures = 0;
    pause_ms = retry_pause_ms(bridge);
    /* A source can be tried meanwhile. A destination that failed again would close the source, which repeats messages. */
    if (bridge->state == BRIDGE_RUNNING && at_source)
        bridge->declares_source_ms =
            bridge_broker(bridge)->shard->now_ms + redeclare_delay_ms(bridge);
    else if (bridge->plan.kind == &shovel_kind && bridge->mover.has_destination &&
             bridge->mover.destination->has_lost_queue)
        pause_ms = redeclare_delay_ms(bridge);
    set_error(bridge, at_source, reason, pause_ms > 0);
    if (at_source)
        redelivery_note_failure(bridge);
    if (pause_ms == 0)
        source_keeper_stop(bridge);
    else if (!at_source)
        source_keeper_await_destination(bridge);
    if (pause_ms == 0 || bridge->plan.kind->drops_copies)
        mover_close(&bridge->mover);
    else if (!at_source && source_outlives_destination(bridge))
        mover_close_destination(&bridge->mover);
    else
        mover_close_ends(&bridge->mover);
    if (!bridge->mover.has_source)
        redelivery_end_wait(bridge);
    bridge->turns[at_source]++;
    bridge->failures++;
    set_state(bridge, BRIDGE_WAITING);
    if (pause_ms > 0)
        start_timer(bridge, pause_ms);
    bridge->has_switched = false;
    if (bridge->plan.kind->failed)
        bridge->plan.kind->failed(bridge);
}

bool bridge_begin_rewrite(struct bridge *bridge, const struct parcel *parcel, size_t more_bytes)
{
    if (rewrite_begin(&bridge->rewrite, parcel->message.properties, BRIDGE_TABLE_MAX + more_bytes))
        return true;
    end_refuse(bridge->mover.source, parcel, "a message has malformed properties");
    return false;
}

/* ---- events of the ends ---- */

/* What a draining bridge leaves unsettled goes back to the source. Without acks nothing would. */
static void on_delivered(void *context, struct parcel *parcel, uint64_t tag)
{
    struct bridge *bridge = context;
    bool is_repeated = redelivery_count(parcel) > 0;

    if (bridge->state == BRIDGE_STARTING || bridge->mover.is_source_idle)
        fail(bridge, true, "a message came before the consumer had started");
    else if (bridge->state != BRIDGE_DRAINING || bridge->mover.mode == ACK_NEVER ||
             wind_down_is_busy(bridge))
        bridge->plan.kind->forward(bridge, parcel, tag);
    if (UNLIKELY(bridge->mover.admission.next_bytes > 0))
        mover_end_expectation(&bridge->mover);
    redelivery_note_delivery(bridge, is_repeated);
}

/* Two kinds of links never wait. A migration's shovel cannot pause the connection that it shares with others. A no-ack
 * link would lose its waiting deliveries at a stop. */
static bool may_await_admission(const struct bridge *bridge)
{
    return !bridge->plan.kind->shared_title && bridge->mover.mode != ACK_NEVER;
}

static void on_large_message(void *context, uint64_t body_bytes)
{
    struct bridge *bridge = context;

    if (bridge->state == BRIDGE_RUNNING && may_await_admission(bridge))
        mover_expect(&bridge->mover, bridge->plan.vhost, body_bytes);
}

static void on_confirmed(void *context, uint64_t number, bool multiple, enum queue_settle_how how)
{
    struct bridge *bridge = context;

    mover_confirmed(&bridge->mover, number, multiple, how);
    if (bridge->state == BRIDGE_RUNNING && bridge->plan.kind->confirmed)
        bridge->plan.kind->confirmed(bridge);
    else if (bridge->state == BRIDGE_PROBING && bridge->mover.pending == 0)
        start_timer(bridge, 0);
    else
        bridge_stop_if_drained(bridge);
}

static void on_returned(void *context, const struct message_draft *message)
{
    struct bridge *bridge = context;

    mover_returned(&bridge->mover, message);
}

/* The confirm that follows such a return must not settle the message. */
static void on_unreadable_return(void *bridge, const char *reason)
{
    fail(bridge, false, reason);
}

static void on_flow(void *context)
{
    struct bridge *bridge = context;

    /* A paused source would not read its replies. An idle one is never paused. */
    if (bridge->state != BRIDGE_STARTING || bridge->mover.is_source_idle)
        mover_update_flow(&bridge->mover);
}

static void on_failed(void *context, struct end *end, const char *reason)
{
    struct bridge *bridge = context;
    const struct bridge_kind *kind = bridge->plan.kind;
    bool at_source = bridge->mover.has_source && end == bridge->mover.source;

    if (kind->failing)
        kind->failing(bridge, end, reason);
    if (at_source && bridge->stop == BRIDGE_STAYS && kind->expects_failure &&
        kind->expects_failure(bridge, reason))
        bridge->stop = BRIDGE_RESTARTS;
    fail(bridge, at_source, reason);
}

/* Each new connection would meet the same message, and use up its delivery limit. */
static void on_stuck(void *bridge, const char *reason)
{
    set_error(bridge, true, reason, false);
    wind_down_end(bridge);
    bridge_stop(bridge, BRIDGE_GIVES_UP);
}

static uint64_t held_bytes(void *context)
{
    const struct bridge *bridge = context;
    const struct mover *mover = &bridge->mover;

    if (bridge->state != BRIDGE_RUNNING || !mover->has_source)
        return 0;
    return mover->source->partial_bytes + (mover->unsent > 0 ? mover->pending_bytes : 0);
}

/* A retry would set the alarm again, and use up the message's deliveries. */
static void on_holds_too_much(void *context, const char *reason)
{
    end_set_stuck(((struct bridge *)context)->mover.source, reason);
}

/* ---- starting ---- */

static struct end *open_end(struct bridge *bridge, bool is_source, char why[END_ERROR_MAX])
{
    static const struct end_events of_source = {.delivered = on_delivered,
                                                .large_message = on_large_message,
                                                .stuck = on_stuck,
                                                .flow = on_flow,
                                                .failed = on_failed};
    static const struct end_events of_destination = {.confirmed = on_confirmed,
                                                     .returned = on_returned,
                                                     .stuck = on_unreadable_return,
                                                     .held_bytes = held_bytes,
                                                     .holds_too_much = on_holds_too_much,
                                                     .flow = on_flow,
                                                     .failed = on_failed};
    const struct bridge_plan *plan = &bridge->plan;
    const struct end_owner owner =
        bridge_end_owner(bridge, is_source ? &of_source : &of_destination);
    struct str uri = bridge_uri(bridge, is_source);
    struct address address;
    struct end *kept;

    if (address_is_http(uri))
        return end_open_http(&owner, plan->vhost ? plan->vhost->name : STR(""), uri,
                             plan->definition, why);
    if (address_parse(uri, &address, why) != 0)
        return NULL;
    bridge->answers = 0;
    bridge->patience_ms = SETUP_TIMEOUTS * address.timeout_ms;
    if (bridge->patience_ms > 0)
        start_timer(bridge, bridge->patience_ms);
    if (is_source && (kept = kept_backlog_take(bridge, &owner)))
        return kept;
    return bridge_open_address(bridge, &owner, &address, is_source, why);
}

/* An import or an older version may have stored a definition that this one cannot run. */
static bool check_definition(struct bridge *bridge)
{
    struct mistakes mistakes = {.name = bridge->plan.name};

    bridge->plan.kind->check(bridge->plan.definition, &mistakes);
    if (bridge->plan.objection)
        definition_complain(&mistakes, "%s", bridge->plan.objection);
    if (mistakes.refusal.code == 0)
        return true;
    snprintf(bridge->error, sizeof bridge->error, "%s", mistakes.refusal.text);
    tell(bridge, LOG_ERROR, "cannot start: ", bridge->error);
    return false;
}

static void open_source(struct bridge *bridge)
{
    char why[END_ERROR_MAX];
    struct end *source;

    set_state(bridge, BRIDGE_STARTING);
    wind_down_end(bridge);
    source_keeper_note_destination(bridge);
    /* Only a placeholder's connection is worth joining. One that is still closing would keep its exclusive queues. */
    if (!bridge->keeper.placeholder)
        bridge->local_source_key = token_generate();
    if (!(source = open_end(bridge, true, why))) {
        fail(bridge, true, why);
        return;
    }
    mover_set_source(&bridge->mover, source,
                     bridge->mover.pending > 0 || bridge->redelivery.starts_idle);
    bridge->plan.kind->prepare(bridge);
}

static void on_destination_ready(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;

    if (bridge->mover.has_source) {
        source_keeper_note_destination(bridge);
        bridge_run(bridge, reply);
    } else if (bridge->mover.pending > 0 && !bridge->plan.kind->runs_while_probing &&
               !bridge->redelivery.starts_idle) {
        set_state(bridge, BRIDGE_PROBING);
        mover_start(&bridge->mover);
    } else {
        open_source(bridge);
    }
}

static void open_destination(struct bridge *bridge)
{
    char why[END_ERROR_MAX];
    struct end *destination;

    set_state(bridge, BRIDGE_OPENING);
    source_keeper_await_destination(bridge);
    address_show(bridge_uri(bridge, true), bridge->source_uri);
    address_show(bridge_uri(bridge, false), bridge->destination_uri);
    if (!(destination = open_end(bridge, false, why))) {
        fail(bridge, false, why);
        return;
    }
    mover_set_destination(&bridge->mover, destination);
    if (bridge->plan.kind->prepare_destination)
        bridge->plan.kind->prepare_destination(bridge);
    if (bridge->mover.mode == ACK_ON_CONFIRM)
        end_ask(destination, AMQP_CONFIRM_SELECT, &(struct amqp_confirm_select){0}, NULL);
    end_then(destination, on_destination_ready);
}

/* Many bindings may take any time, but a server that only sends heartbeats is given up. */
static void check_progress(struct bridge *bridge, struct end *end)
{
    if (end->answers == bridge->answers) {
        end_fail(end, "timeout: a request got no answer");
        return;
    }
    bridge->answers = end->answers;
    start_timer(bridge, bridge->patience_ms);
}

void bridge_set_prefetch(struct bridge *bridge, uint16_t prefetch, end_replied *then)
{
    end_ask(bridge->mover.source, AMQP_BASIC_QOS,
            &(struct amqp_basic_qos){.prefetch_count =
                                         bridge->redelivery.fetches_singly ? 1 : prefetch},
            then);
}

void bridge_run(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;

    (void)reply;
    set_state(bridge, BRIDGE_RUNNING);
    bridge->error[0] = '\0';
    tell(bridge, bridge->has_switched ? LOG_DEBUG : LOG_INFO, "is running, source ",
         bridge->source_uri);
    mover_start(&bridge->mover);
    if (bridge->stop != BRIDGE_STAYS)
        bridge_stop(bridge, bridge->stop);
    else if (bridge->plan.kind->tick)
        bridge_tick_in(bridge, 1);
}

void bridge_activate(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;

    bridge->mover.is_source_idle = false;
    source_keeper_release(bridge);
    if (bridge->state == BRIDGE_STARTING)
        bridge_run(bridge, reply);
    else
        mover_update_flow(&bridge->mover);
}

/* A deleted bridge connects only to clean up, which must not wait. */
static void end_waiting(struct bridge *bridge)
{
    const struct bridge_kind *kind = bridge->plan.kind;
    uint32_t wait_ms = kind->wait_ms && bridge->stop == BRIDGE_STAYS ? kind->wait_ms(bridge) : 0;

    if (wait_ms > 0)
        start_timer(bridge, wait_ms);
    else if (check_definition(bridge))
        open_destination(bridge);
}

static void on_timer(struct timer *timer)
{
    struct bridge *bridge = CONTAINER_OF(timer, struct bridge, timer);

    if (bridge->state == BRIDGE_RUNNING)
        bridge->plan.kind->tick(bridge);
    else if (bridge->state == BRIDGE_DRAINING)
        check_drain(bridge);
    else if (bridge->state == BRIDGE_OPENING)
        check_progress(bridge, bridge->mover.destination);
    else if (bridge->state == BRIDGE_PROBING)
        open_source(bridge);
    else if (bridge->state == BRIDGE_STARTING)
        check_progress(bridge, bridge->mover.source);
    else
        end_waiting(bridge);
}

static enum ack_mode ack_mode_of(struct str definition)
{
    if (definition_says(definition, "ack-mode", "no-ack"))
        return ACK_NEVER;
    return definition_says(definition, "ack-mode", "on-publish") ? ACK_ON_PUBLISH : ACK_ON_CONFIRM;
}

struct bridge *bridge_new(struct bridge_host *host, const struct bridge_plan *plan, uint64_t id,
                          uint32_t delay_ms)
{
    struct bridge *bridge = mem_alloc_zero(plan->kind->size + plan->name.len + plan->upstream.len +
                                           plan->definition.len + plan->author.len);
    char *texts = (char *)bridge + plan->kind->size;

    bridge->host = host;
    bridge->id = id;
    bridge->plan = *plan;
    bridge->plan.name = str_place(plan->name, &texts);
    bridge->plan.upstream = str_place(plan->upstream, &texts);
    bridge->plan.definition = str_place(plan->definition, &texts);
    bridge->plan.author = str_place(plan->author, &texts);
    bridge->is_reversed = plan->kind->starts_reversed;
    bridge->mover.mode = ack_mode_of(plan->definition);
    bridge->turns[0] = bridge->turns[1] = (uint32_t)token_generate();
    bridge->local_source_key = token_generate();
    bridge->since_s = clock_wall_s();
    timer_init(&bridge->timer, on_timer);
    start_timer(bridge, delay_ms);
    return bridge;
}

/* ---- status ---- */

const char *bridge_trouble(const struct bridge *bridge)
{
    if (bridge->mover.has_destination && bridge->mover.destination->trouble)
        return bridge->mover.destination->trouble;
    if (redelivery_is_waiting(bridge) && bridge->mover.pending == 0)
        return "the destination accepts no messages at the moment";
    if (bridge->state == BRIDGE_PROBING || redelivery_is_waiting(bridge))
        return "the destination has not confirmed the oldest message yet";
    if (bridge->error[0])
        return bridge->error;
    return mover_is_refused(&bridge->mover) ? "the destination keeps refusing the oldest message: "
                                              "a queue is full or down, or the message is too large"
                                            : NULL;
}

/* RabbitMQ adds a reason to the internal errors that it expects, such as a vhost that is down. */
bool bridge_has_remote_crashed(const struct bridge *bridge)
{
    const char *reason = strrchr(bridge->error, ':');

    return reason && strcmp(reason, ": INTERNAL_ERROR") == 0;
}

static const char *flow_name(const struct bridge *bridge)
{
    const struct mover *mover = &bridge->mover;

    if (mover->destination->is_blocked)
        return "blocked";
    return mover->destination->is_full || mover->rest_ms > 0 ? "flow" : "running";
}

void bridge_describe(const struct bridge *bridge, struct writer *row)
{
    time_t since = (time_t)bridge->since_s;
    char text[32];
    struct tm tm;

    table_put_longstr(row, STR("node"), bridge_broker(bridge)->node->settings.name);
    table_put_longstr(row, STR("timestamp"),
                      str_of(text, strftime(text, sizeof text, "%F %T", gmtime_r(&since, &tm))));
    snprintf(text, sizeof text, "%016llx", (unsigned long long)bridge->id);
    table_put_longstr(row, STR("id"), str_from_c(text));
    if (bridge->plan.vhost)
        table_put_longstr(row, STR("vhost"), bridge->plan.vhost->name);
    table_put_i64(row, STR("forwarded"), (int64_t)bridge->mover.forwarded);
    table_put_i64(row, STR("pending"), (int64_t)mover_unsettled(&bridge->mover));
    if (bridge->mover.has_source && end_spooled_bytes(bridge->mover.source) > 0)
        table_put_i64(row, STR("spooled_bytes"), (int64_t)end_spooled_bytes(bridge->mover.source));
    if (bridge->state == BRIDGE_RUNNING)
        table_put_longstr(row, STR("blocked_status"), str_from_c(flow_name(bridge)));
    bridge->plan.kind->describe(bridge, row);
}
