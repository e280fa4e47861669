/* SPDX-License-Identifier: Apache-2.0 */
/* The shovel counts its queue regularly, and reopens its ends to change direction or protocol. */
#include "links/run/queue_move.h"

#include "broker/state/peers.h"
#include "links/endpoint/amqp10_parcel.h"
#include "links/endpoint/stream_batch.h"
#include "links/run/destination_room.h"
#include "links/run/forwarding_requests.h"
#include "links/run/host.h"
#include "links/run/migrated_message.h"
#include "links/run/protocol_choice.h"
#include "links/run/queue_doubt.h"
#include "links/run/regular_deaths.h"
#include "links/run/stream_offset.h"
#include "links/run/stricter_limit.h"

#include <stdio.h>

#define COUNT_MS 200U
#define HURRY_MS 10U
/* A broker may take a while to remove the shovel's last consumer, and to requeue its messages. */
#define LINGER_MS 5000U
/* A consumer that has gone again after this time may have been an earlier shovel's. */
#define STEADY_CONSUMER_MS 500U
/* Thousands of followed queues are counted less often, to spare the other broker. */
#define COUNT_MS_PER_QUEUE 2U
/* An old consumer that is back within this time finds its queue untouched. */
#define RESTART_GRACE_MS 3000U
#define IDLE_MS 1000U
/* Applications get a message first, if they can take it. */
#define FOLLOWING_PRIORITY (-1000)
/* Each queue needs a whole connection for AMQP 1.0, so the queues of a shard take turns. */
#define AMQP10_MOVES_MAX 2U
#define AMQP10_TURN_MS 5000U
/* RabbitMQ 4 has this default, whatever the compatibility level is here. */
#define REMOTE_DELIVERY_LIMIT 20U

#define STRICTER_LIMIT_REASON                                                                      \
    "the destination has a stricter %s, and could drop messages. Raise that limit; without "       \
    "--follow, run the command again"
#define OLDER_NODE_REASON                                                                          \
    "a node before 0.12.0 would deduplicate its backlog. Finish the upgrade, and run the command " \
    "again"
#define NO_SNAPSHOT_REASON                                                                         \
    "it waits until the other broker's management API shows the queue's limits"
#define EXCLUSIVE_REASON "it waits until the queue's consumer has left, which seems to be exclusive"

enum course { COURSE_FORWARD, COURSE_BACK, COURSE_REST };

struct queue_move {
    struct bridge bridge;
    struct stream_offset offset;
    struct protocol_choice choice;
    struct request_backlog backlog;
    struct queue_doubt doubt;
    struct str queue;
    struct str filter_properties;
    bool is_followed;
    bool is_consumed_here;
    bool is_consuming;
    bool awaits_consume_ok;
    bool is_locked_out; /* RabbitMQ has crashed instead of refusing the shovel's consumer. */
    bool awaits_turn;
    bool has_reserved_turn; /* It counts in `amqp10_moves` without speaking AMQP 1.0. */
    bool reads_rabbitmq;
    bool has_passed_returns; /* The source has no returned messages at its head. */
    bool must_share;         /* A connection of its own has failed to open. */
    enum course course;
    const char *stricter_limit; /* The shovel rests while the destination has one. */
    bool awaits_snapshot;       /* It also rests while the limits cannot be compared. */
    bool awaits_upgrade; /* It also rests while an older node could drop messages as duplicates. */
    uint64_t compared_version; /* of the vhost, when the limits were compared */
    int64_t length;            /* of the source queue; -1: not known */
    uint32_t source_consumers; /* without this shovel */
    uint64_t room_limit;       /* destination_room.h */
    uint64_t quota;            /* The consumer ends after so many more messages; 0: it goes on. */
    uint64_t grace_ends_ms;
    uint64_t old_consumers_ms; /* since when only the old broker has consumers, or 0 */
    uint64_t linger_ends_ms;   /* 0: the last consumer is gone */
    uint64_t active_ms;        /* of the last confirm */
    uint64_t forwarded_other_way;
    uint64_t raw_entries; /* of a stream, which were copied as the body of a message */
    char exchange[sizeof MIGRATION_NAME + 17]; /* on the other broker, bound to this queue only */
    char amqp10_definition[END_AMQP10_DEFINITION_MAX];
};

static struct queue_move *move_of(struct bridge *bridge)
{
    return CONTAINER_OF(bridge, struct queue_move, bridge);
}

static uint64_t now_ms(const struct queue_move *self)
{
    return bridge_broker(&self->bridge)->shard->now_ms;
}

static struct end *remote_end(const struct mover *mover)
{
    return mover->source->is_local ? mover->destination : mover->source;
}

/* Both brokers have the same definitions, so the local queue also tells about the remote one. */
static const struct queue_record *find_queue(const struct queue_move *self,
                                             struct queue_effective *effective)
{
    const struct vhost_view *view = catalog_view(self->bridge.plan.vhost);
    const struct queue_record *queue = view_find_queue(view, self->queue);

    if (queue)
        *effective = policy_queue_effective(&bridge_broker(&self->bridge)->policies, view,
                                            queue->name, queue->arguments);
    return queue;
}

/* Returns false if the limits may have changed since the command noted them, and no snapshot shows them. */
static bool find_remote_limits(const struct queue_move *self, struct str *limits)
{
    const struct topology *snapshot = forwarding_last_snapshot(&self->bridge);
    const struct topology_object *there =
        snapshot ? topology_find(&snapshot->queues, self->queue) : NULL;

    *limits = definition_bytes(self->bridge.plan.definition, "remote-limits");
    if (!self->is_followed || limits->len == 0)
        return true;
    if (there && there->limits.len > 0)
        *limits = there->limits;
    return snapshot != NULL;
}

/* A queue confirms a message that its limit drops, so the shovel must not send it. */
static void compare_limits(struct queue_move *self)
{
    const struct bridge *bridge = &self->bridge;
    bool is_source_local = bridge->mover.source->is_local;
    struct queue_effective effective = {0};
    const char *key = NULL;
    struct str remote;
    bool is_current = find_remote_limits(self, &remote);

    if (find_queue(self, &effective))
        key = stricter_limit_find(&effective, remote, is_source_local);
    self->room_limit = destination_room_limit(&effective, remote, is_source_local);
    self->awaits_snapshot =
        !is_current && (is_source_local || stricter_limit_is_possible(&effective));
    self->awaits_upgrade = effective.deduplicates && !is_source_local &&
                           peers_have_older(bridge_broker(bridge)->node, PEER_VERSION_0_12);
    if (key && is_current && !self->stricter_limit)
        log_to(LOG_DEFAULT, LOG_WARN, "Shovel '%.*s' in vhost '%.*s' waits: " STRICTER_LIMIT_REASON,
               STR_ARG(bridge->plan.name), STR_ARG(bridge->plan.vhost->name), key);
    self->stricter_limit = is_current ? key : NULL;
    self->compared_version = catalog_view(bridge->plan.vhost)->version;
}

static bool may_drop_messages(const struct queue_move *self)
{
    return self->stricter_limit || self->awaits_snapshot || self->awaits_upgrade;
}

static void on_room_counted(void *context, const struct end_reply *reply)
{
    struct queue_move *self = move_of(context);

    compare_limits(self);
    destination_room_counted(&self->bridge.mover, self->room_limit, reply->message_count);
    bridge_stop_if_drained(&self->bridge);
}

static void ask_for_room(struct queue_move *self)
{
    struct mover *mover = &self->bridge.mover;

    if ((self->bridge.state == BRIDGE_RUNNING || wind_down_is_busy(&self->bridge)) &&
        destination_room_begin_count(mover))
        end_count(mover->destination, self->queue, on_room_counted);
}

/* ---- AMQP 1.0 ---- */

static bool has_turn(const struct queue_move *self)
{
    return self->bridge.amqp10_definition.len > 0;
}

/* A turn does not end while the destination is stuck, since each new one would be another delivery. */
static bool is_turn_over(const struct queue_move *self)
{
    const struct bridge *bridge = &self->bridge;

    if (bridge->mover.source->is_paused)
        return false;
    if (now_ms(self) > (self->active_ms >= bridge->since_ms ? self->active_ms + COUNT_MS
                                                            : bridge->since_ms + AMQP10_TURN_MS))
        return bridge->mover.pending == 0;
    return (self->is_followed || self->choice.is_stream) &&
           now_ms(self) > bridge->since_ms + AMQP10_TURN_MS;
}

static void end_turn(struct queue_move *self)
{
    self->bridge.host->amqp10_moves -= has_turn(self) || self->has_reserved_turn;
    self->has_reserved_turn = self->bridge.reads_alone = false;
    self->bridge.amqp10_definition = STR("");
}

/* Without the reservation, all waiting shovels would reopen their channels for each free turn. */
static void reserve_turn(struct queue_move *self)
{
    struct bridge *bridge = &self->bridge;

    if (bridge->host->amqp10_moves >= AMQP10_MOVES_MAX)
        return;
    bridge->host->amqp10_moves++;
    self->has_reserved_turn = true;
    bridge_stop(bridge, BRIDGE_SWITCHES);
}

/* An MQTT message converts better to AMQP 0-9-1. */
static void prepare_choice(struct queue_move *self)
{
    struct protocol_choice *choice = &self->choice;
    struct queue_effective effective = {0};
    const struct queue_record *queue = find_queue(self, &effective);
    bool stores_amqp10 = remote_end(&self->bridge.mover)->stores_amqp10;

    choice->is_source_local = self->bridge.mover.source->is_local;
    self->reads_rabbitmq = !choice->is_source_local && !self->bridge.mover.source->is_tokkimq;
    choice->samples_backlog = definition_flag(self->bridge.plan.definition, "detect-amqp10");
    choice->checks_each = !choice->is_source_local &&
                          definition_flag(self->bridge.plan.definition, "mixed-protocols");
    choice->delivery_limit = effective.delivery_limit;
    if (choice->delivery_limit == UINT64_MAX && !choice->is_source_local)
        choice->delivery_limit = REMOTE_DELIVERY_LIMIT;
    choice->is_classic = queue && queue->ref.type == QUEUE_CLASSIC;
    if ((choice->is_source_local || self->bridge.mover.source->is_tokkimq) &&
        effective.delivery_limit != UINT64_MAX)
        choice->is_classic = false; /* It counts returns, as a quorum queue does. */
    choice->is_stream = definition_bytes(self->bridge.plan.definition, "src-consumer-args").len > 0;
    choice->hides_amqp10 = !choice->is_source_local && self->bridge.stream_port == 0 &&
                           (stores_amqp10 || choice->is_stream);
    choice->may_switch = queue && stores_amqp10;
    choice->can_use_amqp10 = choice->may_switch && (choice->is_stream || effective.ttl_ms > 0);
    if (!choice->can_use_amqp10)
        choice->conversion = CONVERSION_TRUSTED;
    if (choice->is_stream)
        choice->may_switch &= !choice->is_source_local;
    else
        choice->may_switch &= effective.delivery_limit >= MIGRATION_SWITCH_DELIVERY_LIMIT &&
                              effective.ttl_ms > 0 &&
                              !str_starts_with(self->queue, STR("mqtt-subscription-"));
    choice->wants_amqp10 &= choice->may_switch || choice->conversion != CONVERSION_TRUSTED;
}

/* ---- returned messages ---- */

static bool counts_returns(const struct queue_move *self)
{
    return !self->choice.is_classic && !self->choice.is_stream &&
           self->choice.delivery_limit != UINT64_MAX;
}

/* With a delivery limit of 0, the other broker drops each message that the shovel leaves unacknowledged. A queue of
 * this broker does not, because of MIGRATION_UNCOUNTED_TAG. */
static bool drops_every_return(const struct queue_move *self)
{
    return counts_returns(self) && self->choice.delivery_limit == 0 &&
           !self->choice.is_source_local;
}

/* With a limit of 0, even a new message must not cross a cancel. So the consumer never waits at an empty queue: it
 * takes the messages that were counted, one at a time, and ends before the last ack. */
static bool needs_quota(const struct queue_move *self)
{
    return drops_every_return(self) && wind_down_is_cancel_risky(self->bridge.mover.source);
}

static bool may_be_last_delivery(const struct queue_move *self, const struct parcel *parcel)
{
    return counts_returns(self) && (parcel->is_redelivered || self->choice.delivery_limit == 0);
}

/* A quorum queue delivers its returned messages first, and they may have no delivery left. A stop must not return
 * them all, and another message must not crash their connection (protocol_choice.h). So the shovel takes a turn in which
 * it reads them one at a time, on a connection of its own. With a delivery limit of 0, that holds for all messages. */
static bool guards_returns(const struct queue_move *self)
{
    const struct protocol_choice *choice = &self->choice;

    return (!self->has_passed_returns || choice->delivery_limit == 0) && self->reads_rabbitmq &&
           !choice->is_classic && !choice->is_stream;
}

static bool needs_turn(const struct queue_move *self)
{
    return self->choice.wants_amqp10 ||
           (guards_returns(self) && !self->bridge.reads_alone && !self->must_share);
}

/* The prefetch of 1 is used up, so no other message is delivered, and none goes back (wind_down.h). */
static void end_guard(struct queue_move *self)
{
    struct bridge *bridge = &self->bridge;

    if (bridge->state != BRIDGE_RUNNING)
        return;
    self->has_passed_returns = true;
    bridge_stop(bridge, BRIDGE_SWITCHES);
}

/* Only AMQP10_MOVES_MAX shovels of a shard may open a connection of their own. One that has had it for AMQP10_TURN_MS
 * keeps it, but no longer counts, so that a slow destination does not hold up the other queues. */
static void yield_long_turn(struct queue_move *self)
{
    struct bridge *bridge = &self->bridge;

    if (bridge->reads_alone && now_ms(self) > bridge->since_ms + AMQP10_TURN_MS) {
        bridge->host->amqp10_moves -= self->has_reserved_turn;
        self->has_reserved_turn = false;
    }
}

/* ---- messages ---- */

/* RabbitMQ cannot put a message into one queue under another address. An exchange of the queue's
 * own at least keeps the routing key. */
static void set_address(const struct queue_move *self, struct parcel *parcel)
{
    struct message_draft *message = &parcel->message;
    struct content_props props;

    parcel->is_mandatory = true;
    if (self->choice.is_stream && message->exchange.len + message->routing_key.len == 0)
        message->routing_key = self->queue;
    if (!self->choice.is_source_local)
        parcel->queue = self->queue;
    else if (message->exchange.len > 0 || !str_equals(message->routing_key, self->queue) ||
             content_props_parse(message->properties, &props) != 0 ||
             table_find(props.headers, STR("CC"), &(struct table_value){0}))
        message->exchange = str_from_c(self->exchange);
}

/* If `was_probed`, the source has counted a return that this shovel made. */
static void pass_on(struct queue_move *self, struct parcel *parcel, uint64_t tag, bool was_probed)
{
    const struct migration_changes changes = {.unwanted_headers =
                                                  was_probed ? STR("x-delivery-count") : STR(""),
                                              .filter_properties = self->filter_properties};
    struct rewrite deaths = {0};
    bool has_changed = has_turn(self) && self->choice.is_source_local &&
                       regular_deaths_apply(&deaths, &parcel->message.properties);

    if (self->is_followed && !self->choice.is_source_local)
        requests_set_gate(&self->bridge, &self->backlog, parcel);
    set_address(self, parcel);
    parcel->is_backlog = true;
    /* A destination of AMQP 1.0 cannot be counted. */
    self->bridge.mover.needs_credit =
        self->room_limit > 0 && !(has_turn(self) && self->choice.is_source_local);
    self->raw_entries += parcel->is_raw_entry;
    self->choice.converted +=
        !migrated_message_forward(&self->bridge, parcel, tag, &changes) || has_changed;
    rewrite_fini(&deaths);
    ask_for_room(self);
}

/* Each record becomes a message with its own old offset, by which stored offsets find it in the copy. */
static void forward_batch(struct queue_move *self, const struct stream_batch *batch, uint64_t tag)
{
    const struct end *source = self->bridge.mover.source;
    int64_t skipped = stream_offset_records_to_skip(&self->offset, batch->offset, batch->count);
    struct cursor records = cursor_of_str(batch->records);

    for (int64_t i = 0; i < batch->count && !source->is_closed && !source->is_stuck; i++) {
        const struct chunk_entry record = {.records = 1, .bytes = cursor_longstr(&records)};
        uint64_t part_tag = i + 1 < batch->count ? MOVER_PART_TAG : tag;
        struct amqp10_parcel made;

        if (i < skipped)
            continue;
        amqp10_parcel_of_entry(&made, source, &record, (uint64_t)(batch->offset + i));
        if (stream_offset_note(&self->offset, &self->bridge, &made.parcel, part_tag))
            pass_on(self, &made.parcel, part_tag, false);
        amqp10_parcel_fini(&made);
    }
}

static void forward_message(struct queue_move *self, struct parcel *parcel, uint64_t tag)
{
    const struct stream_mark previous = self->offset.delivered;
    bool was_probed = self->choice.has_returned_head && !self->choice.is_classic;
    bool ends_guard = guards_returns(self) && !has_turn(self) && !parcel->is_redelivered &&
                      self->choice.delivery_limit > 0;

    if (!stream_offset_note(&self->offset, &self->bridge, parcel, tag))
        return;
    if (!(self->is_followed && requests_must_stay(&self->bridge) &&
          !may_be_last_delivery(self, parcel)) &&
        protocol_choice_accepts(&self->choice, parcel)) {
        if (self->quota > 0 && --self->quota == 0)
            self->bridge.mover.withholds_acks = true;
        pass_on(self, parcel, tag, was_probed);
        if (ends_guard)
            end_guard(self);
    } else {
        self->has_passed_returns |= ends_guard && self->choice.may_switch;
        self->offset.delivered = previous;
        wind_down_end(&self->bridge);
        bridge_stop(&self->bridge, BRIDGE_SWITCHES);
    }
}

static void forward(struct bridge *bridge, struct parcel *parcel, uint64_t tag)
{
    struct queue_move *self = move_of(bridge);
    enum sample sample = protocol_choice_sample(&self->choice, parcel);
    struct stream_batch batch;
    enum batch_result result;

    self->length = self->length == 0 ? -1 : self->length;
    if (sample != SAMPLE_NONE) {
        wind_down_end(bridge);
        self->active_ms = now_ms(self);
        if (sample == SAMPLE_LAST || bridge->state == BRIDGE_DRAINING)
            bridge_stop(bridge, BRIDGE_SWITCHES);
        return;
    }
    if (self->compared_version != catalog_view(bridge->plan.vhost)->version)
        compare_limits(self);
    if (may_drop_messages(self)) {
        wind_down_end(bridge);
        bridge_stop(bridge, BRIDGE_SWITCHES);
        return;
    }
    result = self->choice.is_stream ? stream_batch_unpack(&parcel->message, &batch) : BATCH_NONE;
    if (result == BATCH_UNPACKED) {
        forward_batch(self, &batch, tag);
        str_free(batch.records);
    } else {
        parcel->is_raw_entry |= result == BATCH_UNREADABLE;
        forward_message(self, parcel, tag);
    }
}

static void on_confirmed(struct bridge *bridge)
{
    struct queue_move *self = move_of(bridge);

    self->active_ms = now_ms(self);
    stream_offset_update(&self->offset, bridge);
    ask_for_room(self);
    if (bridge->mover.withheld > 0) /* The last message of the quota is safe. */
        bridge_stop(bridge, BRIDGE_SWITCHES);
}

static void on_consume_ok(void *bridge, const struct end_reply *reply)
{
    move_of(bridge)->awaits_consume_ok = false;
    if (((struct bridge *)bridge)->state == BRIDGE_STARTING)
        bridge_run(bridge, reply);
}

static void consume(struct queue_move *self)
{
    struct bridge *bridge = &self->bridge;
    uint8_t priority[32];
    struct writer w = writer_of(priority, sizeof priority);
    struct amqp_basic_consume request = {.queue = self->queue, .consumer_tag = STR(MIGRATION_NAME)};
    bool is_careful =
        protocol_choice_begin(&self->choice) || (guards_returns(self) && !has_turn(self));
    uint16_t prefetch = is_careful || drops_every_return(self) ? 1 : BRIDGE_PREFETCH;

    if (bridge->reads_alone)
        self->active_ms = now_ms(self);
    table_put_i32(&w, STR("x-priority"), FOLLOWING_PRIORITY);
    request.arguments =
        self->is_followed ? writer_text(&w) : stream_offset_begin(&self->offset, bridge);
    self->is_consuming = self->awaits_consume_ok = true;
    self->quota = needs_quota(self) ? (uint64_t)self->length : 0;
    if (counts_returns(self)) {
        request.consumer_tag = STR(MIGRATION_UNCOUNTED_TAG);
        wind_down_arm(bridge, &request, prefetch);
    }
    bridge_set_prefetch(bridge, prefetch, NULL);
    end_ask(bridge->mover.source, AMQP_BASIC_CONSUME, &request, on_consume_ok);
}

/* ---- steering ---- */

/* Such a queue empties itself. To move its messages would restart their delay. */
static bool is_delay_queue(const struct queue_move *self)
{
    struct queue_effective effective = {0};

    return find_queue(self, &effective) && effective.dead_letter_exchange.data &&
           effective.ttl_ms != QUEUE_NO_TTL;
}

/* The shovel's consumer makes the old queue refuse exclusive consumers and if-unused deletes. So a queue that nobody
 * consumes from has it only while there are messages to move. */
static bool is_idle(const struct queue_move *self)
{
    return self->length == 0 && self->bridge.mover.pending == 0 &&
           now_ms(self) > self->active_ms + IDLE_MS;
}

static enum course choose_course(struct queue_move *self, uint32_t old_consumers,
                                 uint32_t new_consumers)
{
    if (new_consumers > 0 || old_consumers == 0)
        self->old_consumers_ms = 0;
    else if (self->old_consumers_ms == 0)
        self->old_consumers_ms = now_ms(self);
    if (new_consumers > 0) {
        self->grace_ends_ms = 0;
        return COURSE_FORWARD;
    }
    if (old_consumers == 0)
        return now_ms(self) < self->grace_ends_ms || is_idle(self) || is_delay_queue(self)
                   ? COURSE_REST
                   : COURSE_FORWARD;
    self->grace_ends_ms = now_ms(self) + RESTART_GRACE_MS;
    return now_ms(self) < self->old_consumers_ms + STEADY_CONSUMER_MS ? COURSE_REST : COURSE_BACK;
}

static void steer(struct queue_move *self)
{
    struct bridge *bridge = &self->bridge;
    bool is_starting = bridge->state == BRIDGE_STARTING;
    bool rests = self->course == COURSE_REST || self->linger_ends_ms != 0 ||
                 (self->is_followed && requests_must_stay(bridge));

    if (is_starting)
        prepare_choice(self);
    else if (bridge->state != BRIDGE_RUNNING)
        return;
    compare_limits(self);
    self->is_locked_out &= self->source_consumers == 1 && !self->choice.is_source_local;
    rests |= may_drop_messages(self) || self->is_locked_out;
    rests |= needs_quota(self) && !self->is_consuming && self->length <= 0;
    if (self->course == COURSE_REST && self->source_consumers > 0)
        self->has_passed_returns = false;
    else if (!rests && !self->is_consuming && self->length == 0)
        self->has_passed_returns = true;
    rests |= bridge->reads_alone && (!guards_returns(self) || is_idle(self));
    self->awaits_turn = !rests && needs_turn(self) && (self->length > 0 || self->choice.is_stream);
    if ((self->course == COURSE_BACK) != bridge->is_reversed ||
        (rests && (self->is_consuming || bridge->reads_alone)))
        bridge_stop(bridge, BRIDGE_SWITCHES);
    else if (!rests && !self->is_consuming && !needs_turn(self))
        consume(self);
    else if (is_starting)
        bridge_run(bridge, NULL);
    else if (self->awaits_turn)
        bridge_tick_in(bridge, 1);
    ask_for_room(self);
}

bool queue_move_is_consumed_here(const struct bridge *bridge)
{
    return bridge->plan.kind == &queue_move_kind &&
           CONTAINER_OF(bridge, const struct queue_move, bridge)->is_consumed_here;
}

static void on_destination_counted(void *context, const struct end_reply *reply)
{
    struct queue_move *self = move_of(context);
    const struct bridge *bridge = &self->bridge;
    uint32_t consumers = reply->consumer_count;

    if (consumers > 0 || self->source_consumers > 0)
        self->is_consumed_here =
            (bridge->mover.destination->is_local ? self->source_consumers : consumers) == 0;
    self->course = bridge->is_reversed ? choose_course(self, consumers, self->source_consumers)
                                       : choose_course(self, self->source_consumers, consumers);
    steer(self);
}

static void on_source_counted(void *context, const struct end_reply *reply)
{
    struct queue_move *self = move_of(context);
    struct bridge *bridge = &self->bridge;
    uint32_t consumers = reply->consumer_count;

    /* A new consumer would overtake the messages that the last one still holds. */
    if (now_ms(self) < self->linger_ends_ms && consumers > self->source_consumers) {
        steer(self);
        return;
    }
    self->linger_ends_ms = 0;
    self->length = reply->message_count;
    protocol_choice_set_length(&self->choice, reply->message_count);
    self->source_consumers = consumers - (self->is_consuming && consumers > 0);
    requests_note_count(bridge, &self->backlog,
                        self->source_consumers == 0 ? reply->message_count : 0);
    if (!self->is_followed)
        steer(self);
    else if (bridge->mover.has_destination && !bridge->mover.destination->is_asking)
        end_count(bridge->mover.destination, self->queue, on_destination_counted);
}

static void tick(struct bridge *bridge)
{
    struct queue_move *self = move_of(bridge);
    uint32_t spread_ms = self->is_followed ? COUNT_MS_PER_QUEUE * bridge->host->count : 0;
    bool will_steer = !has_turn(self) && !bridge->mover.source->is_asking;

    if (bridge->state == BRIDGE_DRAINING) { /* Its last messages may wait for a gate or for room. */
        requests_note_count(bridge, &self->backlog, 0);
        ask_for_room(self);
        return;
    }
    bridge_tick_in(bridge, self->awaits_turn || self->linger_ends_ms != 0
                               ? HURRY_MS
                               : MAX(COUNT_MS, spread_ms));
    stream_offset_update(&self->offset, bridge);
    bridge->mover.credit = 0; /* Other publishers may have taken the room. */
    yield_long_turn(self);
    if (has_turn(self)) {
        compare_limits(self);
        if (is_turn_over(self))
            bridge_stop(bridge, BRIDGE_SWITCHES);
    } else if (self->awaits_turn) {
        reserve_turn(self);
    } else if (!bridge->mover.source->is_asking && !self->offset.arguments.data) {
        end_count(bridge->mover.source, self->queue, on_source_counted);
    }
    if (!will_steer)
        ask_for_room(self);
}

/* ---- the bridge ---- */

static void read_definition(struct queue_move *self, struct str definition)
{
    struct table_value detects;

    self->queue = definition_bytes(definition, "src-queue");
    self->filter_properties = definition_text(definition, "filter-properties", STR(""));
    self->bridge.stream_port = (uint16_t)definition_number(definition, "src-stream-port", 0);
    self->is_followed = definition_says(definition, "migration", "followed-queue");
    self->choice.may_probe =
        !definition_find(definition, "detect-amqp10", &detects) || detects.boolean;
    snprintf(self->exchange, sizeof self->exchange, MIGRATION_NAME ".%016llx",
             (unsigned long long)str_hash(self->queue, 0));
}

static void on_exchange_declared(void *bridge, const struct end_reply *reply)
{
    (void)reply;
    ((struct bridge *)bridge)->needs_clean_up = true;
}

static void prepare_destination(struct bridge *bridge)
{
    struct queue_move *self = move_of(bridge);
    struct end *end = bridge->mover.destination;
    struct amqp_exchange_declare declare = {
        .type = STR("fanout"), .durable = true, .auto_delete = true};

    if (!self->queue.data)
        read_definition(self, bridge->plan.definition);
    destination_room_reset(&bridge->mover);
    if (has_turn(self) || bridge->stop == BRIDGE_IS_DELETED)
        return;
    end_count(end, self->queue, NULL);
    if (end->is_local)
        return;
    declare.exchange = str_from_c(self->exchange);
    end_ask(end, AMQP_EXCHANGE_DECLARE, &declare, on_exchange_declared);
    end_ask(end, AMQP_QUEUE_BIND,
            &(struct amqp_queue_bind){.queue = self->queue, .exchange = declare.exchange}, NULL);
}

static void prepare(struct bridge *bridge)
{
    struct queue_move *self = move_of(bridge);

    self->length = -1;
    self->is_consuming = self->awaits_consume_ok = false;
    self->backlog.length = 0;
    self->awaits_turn = false;
    if (has_turn(self))
        consume(self);
    else if (bridge->stop == BRIDGE_IS_DELETED)
        end_then(bridge->mover.source, bridge_run);
    else
        end_count(bridge->mover.source, self->queue, on_source_counted);
}

/* An earlier definition of this shovel may have declared the exchange, even if this one has not. */
static void clean_up(struct bridge *bridge)
{
    const struct amqp_exchange_delete request = {.exchange = str_from_c(move_of(bridge)->exchange)};

    end_try(remote_end(&bridge->mover), AMQP_EXCHANGE_DELETE, &request, NULL);
}

static void reverse(struct queue_move *self)
{
    uint64_t forwarded = self->bridge.mover.forwarded;

    self->bridge.is_reversed = !self->bridge.is_reversed;
    self->bridge.mover.forwarded = self->forwarded_other_way;
    self->forwarded_other_way = forwarded;
    self->linger_ends_ms = 0;
    self->has_passed_returns = self->must_share = false;
    self->choice = (struct protocol_choice){.may_probe = self->choice.may_probe,
                                            .converted = self->choice.converted,
                                            .unchecked = self->choice.unchecked,
                                            .has_seen_amqp10 = self->choice.has_seen_amqp10};
}

/* The ends have drained, so this is where their successors get another direction or protocol. */
static void on_stopping(struct bridge *bridge)
{
    struct queue_move *self = move_of(bridge);

    stream_offset_stop(&self->offset, bridge);
    if (bridge->stop >= BRIDGE_LEAVES)
        queue_doubt_end(&self->doubt);
    self->linger_ends_ms =
        self->is_consuming && bridge->stop == BRIDGE_SWITCHES && !self->choice.is_stream
            ? now_ms(self) + LINGER_MS
            : 0;
    if (self->choice.conversion == CONVERSION_AVOIDED)
        self->has_passed_returns = false;
    if (has_turn(self))
        protocol_choice_end_turn(&self->choice);
    end_turn(self);
    if ((self->course == COURSE_BACK) != bridge->is_reversed) {
        reverse(self);
    } else if (bridge->stop == BRIDGE_SWITCHES && self->awaits_turn &&
               bridge->host->amqp10_moves < AMQP10_MOVES_MAX) {
        if (self->choice.wants_amqp10)
            bridge->amqp10_definition = end_amqp10_definition(
                self->queue, !self->choice.is_source_local, self->amqp10_definition);
        else
            bridge->reads_alone = self->has_reserved_turn = true;
        bridge->host->amqp10_moves++;
    }
}

static void on_failed(struct bridge *bridge)
{
    struct queue_move *self = move_of(bridge);

    if (self->is_followed)
        forwarding_doubt_queue(bridge, self->queue);
    if (bridge->mover.has_source)
        return;
    self->must_share |= bridge->reads_alone && !self->is_consuming;
    self->choice.forbids_search = guards_returns(self);
    if (has_turn(self))
        protocol_choice_fail_turn(&self->choice);
    else if (self->is_consuming && bridge_has_remote_crashed(bridge))
        protocol_choice_note_crash(&self->choice);
    else if (self->is_consuming && self->choice.conversion == CONVERSION_TRUSTED)
        self->has_passed_returns = false;
    end_turn(self);
}

/* An exclusive consumer makes RabbitMQ refuse the shovel's, so each retry would crash the shared connection again. */
static void on_failing(struct bridge *bridge, const struct end *end, const char *reason)
{
    struct queue_move *self = move_of(bridge);

    queue_doubt_note_failure(&self->doubt, bridge, self->queue, end, reason);
    self->is_locked_out |= self->awaits_consume_ok && !self->choice.is_stream && !has_turn(self) &&
                           !end_can_refuse(end, self->queue) &&
                           strcmp(reason, "INTERNAL_ERROR") == 0;
}

static uint32_t wait_ms(struct bridge *bridge)
{
    return queue_doubt_wait_ms(&move_of(bridge)->doubt);
}

static void fini(struct bridge *bridge)
{
    stream_offset_fini(&move_of(bridge)->offset);
}

static void describe(const struct bridge *bridge, struct writer *row)
{
    const struct queue_move *self = CONTAINER_OF(bridge, const struct queue_move, bridge);
    char reason[END_ERROR_MAX];

    shovel_describe(bridge, row);
    if (self->awaits_snapshot && !bridge_trouble(bridge)) {
        table_put_longstr(row, STR("reason"), STR(NO_SNAPSHOT_REASON));
    } else if (self->awaits_upgrade && !bridge_trouble(bridge)) {
        table_put_longstr(row, STR("reason"), STR(OLDER_NODE_REASON));
    } else if (self->is_locked_out && !bridge_trouble(bridge)) {
        table_put_longstr(row, STR("reason"), STR(EXCLUSIVE_REASON));
    } else if (self->stricter_limit && !bridge_trouble(bridge)) {
        snprintf(reason, sizeof reason, STRICTER_LIMIT_REASON, self->stricter_limit);
        table_put_longstr(row, STR("reason"), str_from_c(reason));
    }
    table_put_bool(row, STR("reversed"), bridge->is_reversed);
    table_put_i64(row, STR("converted"), (int64_t)self->choice.converted);
    table_put_i64(row, STR("unchecked"), (int64_t)self->choice.unchecked);
    table_put_i64(row, STR("raw_entries"), (int64_t)self->raw_entries);
    table_put_bool(row, STR("switching"), self->awaits_turn || self->choice.is_sampling);
    if (bridge->state == BRIDGE_RUNNING && self->length >= 0 && !self->offset.arguments.data)
        table_put_i64(row, STR("src_messages"), self->length);
}

const struct bridge_kind queue_move_kind = {
    MIGRATION_KIND,
    .size = sizeof(struct queue_move),
    .prepare_destination = prepare_destination,
    .prepare = prepare,
    .forward = forward,
    .describe = describe,
    .confirmed = on_confirmed,
    .tick = tick,
    .clean_up = clean_up,
    .stopping = on_stopping,
    .failed = on_failed,
    .failing = on_failing,
    .wait_ms = wait_ms,
    .fini = fini,
};
