/* SPDX-License-Identifier: Apache-2.0 */
/* An end at another broker: the channels of an AMQP 0-9-1 connection. */
#include "base/mem.h"
#include "core/content.h"
#include "links/endpoint/remote_consumer.h"
#include "links/endpoint/silent_refusal.h"
#include "proto/amqp091/conn.h"

/* A channel of RabbitMQ delivers nothing while it binds. */
#define COMMAND_CHANNEL 2
/* Of output to a source: more acks than any prefetch allows. */
#define UNREAD_ACKS_MAX_BYTES (16U * 1024U * 1024U)
/* Hundreds of ends on one connection get their confirms for a message or two at a time, and each ack costs the server
 * work. So they gather acks for this part of their prefetch, or for this time. */
#define ACKS_PER_PREFETCH 4U
#define ACK_DELAY_MS 100U

/* A delivery or a return whose frames are arriving. A body of one frame is used where it lies. */
struct arrival {
    uint8_t expects; /* the type of the next frame */
    bool is_dropped; /* Its body frames are ignored, until the next delivery. */
    uint64_t tag;
    uint64_t body_bytes;
    struct parcel parcel;
    char names[2 * 255];
    char *properties; /* heap, kept for the next one */
    size_t properties_room;
    char *body; /* heap; it grows with what has really arrived */
    size_t body_len;
    size_t body_room;
};

struct remote_end {
    struct end end;
    struct remote_channel channel;
    struct remote_consumer consumer;
    struct arrival arrival;
    uint64_t tag_base; /* The owner's tags up to this one belong to channels that have timed out. */
    uint64_t highest_settled_tag;
    bool has_timed_out; /* The consumer waits for its restart on a reopened channel. */
    uint32_t awaited;   /* the method that answers the request under way */
    uint16_t asked_channel;
    struct silent_refusal refusal; /* of the request under way */
    bool has_traffic;   /* It has done more than to work on queues, exchanges and bindings. */
    uint32_t opening;   /* channels without their open-ok */
    uint32_t ack_batch; /* 0: each ack is sent at once */
    uint64_t acked;     /* The owner has acknowledged all up to this tag, ... */
    uint64_t ack_sent;  /* ... and the server was told of all up to this one. */
    struct timer ack_timer;
};

static struct remote_end *remote_of(struct remote_channel *channel)
{
    return CONTAINER_OF(channel, struct remote_end, channel);
}

static struct remote_channel *channel_of(struct end *end)
{
    return &CONTAINER_OF(end, struct remote_end, end)->channel;
}

/* ---- deliveries ---- */

static void begin_arrival(struct arrival *arrival, const struct amqp_basic_deliver *deliver)
{
    char *at = arrival->names;

    arrival->expects = AMQP_FRAME_HEADER;
    arrival->is_dropped = false;
    arrival->tag = deliver->delivery_tag;
    arrival->parcel = (struct parcel){.is_redelivered = deliver->redelivered};
    arrival->parcel.message.exchange = str_place(deliver->exchange, &at);
    arrival->parcel.message.routing_key = str_place(deliver->routing_key, &at);
}

static void finish_arrival(struct remote_end *self, struct str body)
{
    struct arrival *arrival = &self->arrival;

    arrival->expects = AMQP_FRAME_METHOD;
    arrival->parcel.message.body = body;
    if (self->end.reports_returns)
        self->end.owner.events->returned(self->end.owner.context, &arrival->parcel.message);
    else
        self->end.owner.events->delivered(self->end.owner.context, &arrival->parcel,
                                          self->tag_base + arrival->tag);
    mem_free(arrival->body);
    arrival->body = NULL;
    self->end.partial_bytes = arrival->body_len = 0;
    arrival->body_room = 0;
}

static bool skip_arrival(struct arrival *arrival)
{
    arrival->is_dropped = true;
    arrival->expects = AMQP_FRAME_METHOD;
    return true;
}

static bool take_header(struct remote_end *self, struct str payload)
{
    struct arrival *arrival = &self->arrival;
    struct amqp_content_header header;
    char *at;

    if (payload.len == 0) {
        end_refuse(&self->end, &arrival->parcel, "the headers of a message exceed 512 KiB");
        return skip_arrival(arrival);
    }
    if (amqp_content_header_decode(payload, &header) != 0 ||
        content_origin_len(header.properties) > 0)
        return false;
    if (!end_admits(&self->end, &arrival->parcel, header.body_size))
        return skip_arrival(arrival);
    end_announce(&self->end, header.body_size);
    if (payload.len > arrival->properties_room) {
        arrival->properties_room = payload.len;
        arrival->properties = mem_resize(arrival->properties, payload.len);
    }
    at = arrival->properties;
    arrival->parcel.message.properties = str_place(header.properties, &at);
    arrival->body_bytes = header.body_size;
    arrival->expects = AMQP_FRAME_BODY;
    if (header.body_size == 0)
        finish_arrival(self, STR(""));
    return true;
}

static bool take_body(struct remote_end *self, struct str part)
{
    struct arrival *arrival = &self->arrival;
    size_t len = arrival->body_len + part.len;

    if (len > arrival->body_bytes || part.len == 0)
        return part.len == 0;
    if (part.len == arrival->body_bytes) {
        finish_arrival(self, part);
        return true;
    }
    if (len > arrival->body_room) {
        arrival->body_room = MIN(2 * len, (size_t)arrival->body_bytes);
        arrival->body = mem_resize(arrival->body, arrival->body_room);
    }
    memcpy(arrival->body + arrival->body_len, part.data, part.len);
    self->end.partial_bytes = arrival->body_len = len;
    if (len == arrival->body_bytes)
        finish_arrival(self, str_of(arrival->body, len));
    return true;
}

static void on_content(struct remote_channel *channel, const struct amqp_frame *frame)
{
    struct remote_end *self = remote_of(channel);

    if (self->end.is_stuck || self->arrival.is_dropped)
        return;
    if (frame->type != self->arrival.expects ||
        !(frame->type == AMQP_FRAME_HEADER ? take_header(self, frame->payload)
                                           : take_body(self, frame->payload)))
        amqp_client_fail(channel->client, "the server sent a malformed message");
}

/* ---- methods ---- */

static void on_deliver(struct remote_end *self, const struct amqp_basic_deliver *deliver)
{
    if (self->end.is_stuck)
        return;
    remote_consumer_note_delivery(&self->consumer, deliver->consumer_tag);
    if (self->arrival.expects != AMQP_FRAME_METHOD || !self->end.owner.events->delivered)
        amqp_client_fail(self->channel.client, "unexpected basic.deliver");
    else if (self->channel.client->socket.stream.out_bytes > UNREAD_ACKS_MAX_BYTES)
        amqp_client_fail(self->channel.client,
                         "the server delivers messages, but does not read the acks");
    else
        begin_arrival(&self->arrival, deliver);
}

/* A return comes before its confirm, so the source still has the message. */
static void on_return(struct remote_end *self, const struct amqp_basic_return *returned)
{
    const struct amqp_basic_deliver address = {.exchange = returned->exchange,
                                               .routing_key = returned->routing_key};

    if (self->end.reports_returns && self->arrival.expects == AMQP_FRAME_METHOD) {
        begin_arrival(&self->arrival, &address);
        return;
    }
    self->end.has_lost_queue = true;
    end_fail(&self->end, "NO_ROUTE - no queue '%.*s'", STR_ARG(returned->routing_key));
}

static void open_channel(struct remote_end *self, uint16_t channel)
{
    self->opening++;
    self->channel.needs_close = true;
    amqp_client_send(self->channel.client, channel, AMQP_CHANNEL_OPEN, NULL);
}

/* The server has requeued the unsettled deliveries, and has ignored the request under way. */
static void note_timeout(struct remote_end *self)
{
    self->has_timed_out = true;
    self->tag_base += self->arrival.tag;
    self->arrival.tag = 0;
    self->end.is_asking = false;
}

/* New deliveries would only time out behind the old ones, so the consumer waits until those are settled. */
static void restart_if_ready(struct remote_end *self)
{
    if (LIKELY(!self->has_timed_out) || self->opening > 0 ||
        (self->highest_settled_tag < self->tag_base && !self->consumer.request.no_ack))
        return;
    self->has_timed_out = false;
    remote_consumer_restart(&self->consumer);
}

static void on_channel_opened(struct remote_end *self)
{
    if (--self->opening != 0)
        return;
    restart_if_ready(self);
    end_set_open(&self->end);
}

static void on_channel_closed(struct remote_end *self, uint16_t channel,
                              const struct amqp_channel_close *close)
{
    /* RabbitMQ repeats the close for a timeout, but allows only one answer. */
    if (self->has_timed_out && self->opening > 0)
        return;
    amqp_client_send(self->channel.client, channel, AMQP_CHANNEL_CLOSE_OK, NULL);
    self->end.is_open = false;
    self->channel.needs_close = false;
    if (self->end.owns_queue && self->consumer.is_running && remote_consumer_has_timed_out(close))
        note_timeout(self);
    else if (self->end.is_asking && channel == self->asked_channel && close->reply_code != 0)
        end_answer(&self->end,
                   &(struct end_reply){.code = close->reply_code, .text = close->reply_text});
    else
        end_fail(&self->end, "%.*s", STR_ARG(close->reply_text));
    if (!self->end.is_closed)
        open_channel(self, channel);
}

static void on_reply(struct remote_end *self, uint32_t method, const union amqp_args *args)
{
    struct end_reply reply = {0};

    if (!remote_consumer_note_reply(&self->consumer, method, args))
        return;
    if (!self->end.is_asking || method != self->awaited) {
        amqp_client_fail(self->channel.client, "unexpected %s", amqp_method_find(method)->name);
        return;
    }
    if (method == AMQP_QUEUE_DECLARE_OK) {
        reply.queue = args->queue_declare_ok.queue;
        reply.message_count = args->queue_declare_ok.message_count;
        reply.consumer_count = args->queue_declare_ok.consumer_count;
    }
    end_answer(&self->end, &reply);
}

static void on_method(struct remote_channel *channel, uint16_t number, uint32_t method,
                      const union amqp_args *args)
{
    struct remote_end *self = remote_of(channel);
    struct end *end = &self->end;

    switch (method) {
    case AMQP_BASIC_DELIVER:
        on_deliver(self, &args->basic_deliver);
        break;
    case AMQP_BASIC_ACK:
        end_confirm(end, args->basic_ack.delivery_tag, args->basic_ack.multiple, QUEUE_SETTLE_ACK);
        break;
    case AMQP_BASIC_NACK:
        end_confirm(end, args->basic_nack.delivery_tag, args->basic_nack.multiple,
                    QUEUE_SETTLE_REQUEUE);
        break;
    case AMQP_BASIC_RETURN:
        on_return(self, &args->basic_return);
        break;
    case AMQP_BASIC_CANCEL:
        end->has_lost_queue = true;
        end_fail(end, "the consumer was cancelled: its queue is gone");
        break;
    case AMQP_CHANNEL_OPEN_OK:
        on_channel_opened(self);
        break;
    case AMQP_CHANNEL_CLOSE:
        on_channel_closed(self, number, &args->channel_close);
        break;
    default:
        if (self->consumer.checks_queue && number == REMOTE_CONSUMER_CHECK_CHANNEL)
            end_fail(end, "a delivery was not acknowledged within the server's consumer timeout");
        else
            on_reply(self, method, args);
    }
}

/* ---- the connection ---- */

static void on_connected(struct remote_channel *channel)
{
    open_channel(remote_of(channel), channel->number);
    if (channel->client->address.has_command_channel)
        open_channel(remote_of(channel), COMMAND_CHANNEL);
}

static bool is_urgent(struct remote_channel *channel, uint32_t method, const union amqp_args *args)
{
    return remote_consumer_is_urgent(&remote_of(channel)->consumer, method, args);
}

static void on_received(struct remote_channel *channel)
{
    remote_consumer_follow_spool(&remote_of(channel)->consumer);
}

/* After a silent refusal the end reconnects and goes on. It fails instead if it may have lost a consumer, publishes or
 * an exclusive source queue with the connection. */
static void on_crashed(struct remote_channel *channel, const char *reason)
{
    struct remote_end *self = remote_of(channel);
    struct end *end = &self->end;
    bool is_refusal = end->is_asking && self->refusal.code != 0;
    char why[END_ERROR_MAX];

    if (!is_refusal || self->has_traffic || end->owns_queue) {
        end_fail(end, "%s", is_refusal ? self->refusal.text : reason);
        return;
    }
    end->is_open = channel->needs_close = false;
    self->opening = 0;
    end_answer(end, &(struct end_reply){.code = self->refusal.code,
                                        .text = str_from_c(self->refusal.text)});
    if (!end->is_closed && !remote_channel_reconnect(channel, why))
        end_fail(end, "%s", why);
}

static void on_left(struct remote_channel *channel)
{
    struct remote_end *self = remote_of(channel);

    end_fini(&self->end);
    remote_consumer_fini(&self->consumer);
    mem_free(self->arrival.properties);
    mem_free(self->arrival.body);
    mem_free(self);
}

/* ---- gathered acks ---- */

static void send_acks(struct remote_end *self)
{
    timer_stop(&end_shard(&self->end)->timers, &self->ack_timer);
    if (self->acked > self->ack_sent && self->end.is_open &&
        self->channel.client->state == CLIENT_OPEN)
        amqp_client_send(self->channel.client, self->channel.number, AMQP_BASIC_ACK,
                         &(struct amqp_basic_ack){self->acked, true});
    self->ack_sent = self->acked;
}

static void on_ack_timer(struct timer *timer)
{
    send_acks(CONTAINER_OF(timer, struct remote_end, ack_timer));
}

static void gather_acks(struct remote_end *self, uint64_t tag)
{
    struct shard *shard = end_shard(&self->end);

    self->acked = tag;
    if (tag - self->ack_sent >= self->ack_batch)
        send_acks(self);
    else if (!timer_is_running(&self->ack_timer))
        timer_start(&shard->timers, &self->ack_timer, shard->now_ms + ACK_DELAY_MS);
}

/* ---- what the owner asks for ---- */

static void remote_request(struct end *end, uint32_t method, const union amqp_args *args)
{
    struct remote_end *self = remote_of(channel_of(end));
    bool is_command =
        self->channel.client->address.has_command_channel && method >> 16 == AMQP_CLASS_EXCHANGE;

    send_acks(self);
    remote_consumer_note_request(&self->consumer, method, args);
    silent_refusal_expect(&self->refusal, end, method, args);
    self->has_traffic |= method >> 16 != AMQP_CLASS_EXCHANGE && method >> 16 != AMQP_CLASS_QUEUE;
    if (method == AMQP_BASIC_QOS && self->channel.client->address.sharing_key != 0)
        self->ack_batch = args->basic_qos.prefetch_count / ACKS_PER_PREFETCH;
    self->asked_channel = is_command ? COMMAND_CHANNEL : self->channel.number;
    /* With this one exception the id of a reply is that of its request plus 1. */
    self->awaited = method == AMQP_EXCHANGE_UNBIND ? AMQP_EXCHANGE_UNBIND_OK : method + 1;
    amqp_client_send(self->channel.client, self->asked_channel, method, args);
    if ((method == AMQP_EXCHANGE_DECLARE && args->exchange_declare.nowait) ||
        (method == AMQP_EXCHANGE_BIND && args->exchange_bind.nowait) ||
        (method == AMQP_EXCHANGE_UNBIND && args->exchange_unbind.nowait))
        end_answer(end, &(struct end_reply){0});
}

/* The server would close the connection for a header above frame_max. It does not count the frame's own bytes. */
static size_t header_bytes(const struct parcel *parcel)
{
    struct str properties = parcel->message.properties;

    return MESSAGE_HEADER_FIXED + properties.len - content_origin_len(properties);
}

static bool remote_can_carry(struct end *end, const struct parcel *parcel)
{
    return end->is_closed || header_bytes(parcel) <= channel_of(end)->client->frame_max;
}

static void remote_publish(struct end *end, const struct parcel *parcel)
{
    const struct message_draft *message = &parcel->message;
    const struct amqp_basic_publish publish = {.exchange = message->exchange,
                                               .routing_key = message->routing_key,
                                               .mandatory = parcel->is_mandatory};
    struct remote_channel *channel = channel_of(end);

    if (!remote_can_carry(end, parcel))
        end_fail(end,
                 "the headers of a message have %zu bytes, and exceed the frame_max of %u; raise "
                 "that at the destination",
                 header_bytes(parcel), channel->client->frame_max);
    if (end->is_closed)
        return;
    remote_of(channel)->has_traffic = true;
    amqp_client_send(channel->client, channel->number, AMQP_BASIC_PUBLISH, &publish);
    amqp_client_send_content(channel->client, channel->number, message->properties, message->body);
    remote_channel_update_flow(channel);
}

static uint64_t remote_unsent_bytes(struct end *end)
{
    return remote_channel_unsent_bytes(channel_of(end));
}

static uint64_t remote_spooled_bytes(struct end *end)
{
    return client_reader_spooled_bytes(&channel_of(end)->client->reader);
}

static void remote_settle(struct end *end, uint64_t tag, bool multiple, enum queue_settle_how how)
{
    struct remote_channel *channel = channel_of(end);
    struct remote_end *self = remote_of(channel);

    if (end->is_closed || channel->client->state != CLIENT_OPEN)
        return;
    self->highest_settled_tag = MAX(self->highest_settled_tag, tag);
    if (tag <= self->tag_base) {
        restart_if_ready(self);
        return;
    }
    tag -= self->tag_base;
    if (how == QUEUE_SETTLE_ACK && multiple && self->ack_batch > 0)
        gather_acks(self, tag);
    else if (how == QUEUE_SETTLE_ACK)
        amqp_client_send(channel->client, channel->number, AMQP_BASIC_ACK,
                         &(struct amqp_basic_ack){tag, multiple});
    else
        amqp_client_send(channel->client, channel->number, AMQP_BASIC_NACK,
                         &(struct amqp_basic_nack){tag, multiple, how == QUEUE_SETTLE_REQUEUE});
}

static void remote_flush_acks(struct end *end)
{
    end_ask(end, AMQP_BASIC_QOS, &(struct amqp_basic_qos){.prefetch_count = 1}, NULL);
}

static void remote_pause(struct end *end)
{
    remote_channel_update_pause(channel_of(end));
}

static void remote_close(struct end *end)
{
    send_acks(remote_of(channel_of(end)));
    remote_channel_leave(channel_of(end));
}

static struct remote_end *remote_new(const struct end_ops *ops, const struct end_owner *owner,
                                     const char vhost[256])
{
    static const struct remote_channel_events events = {
        .connected = on_connected,
        .method = on_method,
        .content = on_content,
        .is_urgent = is_urgent,
        .received = on_received,
        .crashed = on_crashed,
        .left = on_left,
    };
    struct remote_end *self = mem_alloc_zero(sizeof *self);

    end_init(&self->end, ops, owner);
    timer_init(&self->ack_timer, on_ack_timer);
    memcpy(self->end.vhost, vhost, sizeof self->end.vhost);
    self->arrival.expects = AMQP_FRAME_METHOD;
    self->channel = (struct remote_channel){.end = &self->end, .events = &events};
    remote_consumer_init(&self->consumer, &self->channel);
    return self;
}

static struct end *remote_open_heir(struct end *end, const struct end_owner *owner)
{
    struct remote_end *heir = remote_new(end->ops, owner, end->vhost);

    remote_channel_inherit(&heir->channel, channel_of(end));
    return &heir->end;
}

struct end *end_open_remote(const struct end_owner *owner, const struct address *address,
                            struct str title, char why[END_ERROR_MAX])
{
    static const struct end_ops ops = {
        .request = remote_request,
        .can_carry = remote_can_carry,
        .publish = remote_publish,
        .buffered_bytes = remote_unsent_bytes,
        .spooled_bytes = remote_spooled_bytes,
        .settle = remote_settle,
        .flush_acks = remote_flush_acks,
        .pause = remote_pause,
        .open_heir = remote_open_heir,
        .close = remote_close,
    };
    struct remote_end *self = remote_new(&ops, owner, address->uri.vhost);

    if (!remote_channel_join(&self->channel, address, title, why)) {
        mem_free(self);
        return NULL;
    }
    return &self->end;
}
