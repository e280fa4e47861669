/* SPDX-License-Identifier: Apache-2.0 */
/* Replies would wait in the spool behind the deliveries, so nothing here waits for one. */
#include "links/endpoint/remote_consumer.h"

#define SUBSTITUTE_TAG STR("tokkimq-stalled-link")
/* The substitute acknowledges this often, so that no consumer timeout ends it. Each ack brings one more message. */
#define SUBSTITUTE_ACK_MS 5000U
/* A server needs a moment to delete an auto-delete queue. */
#define DELETION_MS 1000U
/* A destination may be too slow to take a whole prefetch within the timeout, so each timeout lowers the prefetch. */
#define PREFETCH_DIVISOR 4
#define PREFETCH_LEAST 16

static void send_method(const struct remote_consumer *self, uint32_t method, const void *args)
{
    amqp_client_send(self->channel->client, self->channel->number, method, args);
}

static void set_prefetch(struct remote_consumer *self, uint16_t prefetch)
{
    self->own_replies++;
    send_method(self, AMQP_BASIC_QOS, &(struct amqp_basic_qos){.prefetch_count = prefetch});
}

static void cancel(const struct remote_consumer *self, struct str tag)
{
    send_method(self, AMQP_BASIC_CANCEL,
                &(struct amqp_basic_cancel){.consumer_tag = tag, .nowait = true});
}

static void start_timer(struct remote_consumer *self, uint32_t ms)
{
    struct shard *shard = end_shard(self->channel->end);

    timer_start(&shard->timers, &self->timer, shard->now_ms + ms);
}

static void free_request(struct remote_consumer *self)
{
    str_free(self->request.queue);
    str_free(self->request.consumer_tag);
    str_free(self->request.arguments);
}

/* ---- the substitute of a no-ack consumer ---- */

/* The tag 0 stands for all deliveries, even if there is none. */
static void ack_all(const struct remote_consumer *self)
{
    send_method(self, AMQP_BASIC_ACK, &(struct amqp_basic_ack){.multiple = true});
}

static void begin_substitute(struct remote_consumer *self)
{
    struct amqp_basic_consume request = self->request;

    request.consumer_tag = SUBSTITUTE_TAG;
    request.no_ack = false;
    set_prefetch(self, 1);
    send_method(self, AMQP_BASIC_CONSUME, &request);
    cancel(self, self->request.consumer_tag);
    set_prefetch(self, self->prefetch);
    self->is_substituted = true;
    start_timer(self, SUBSTITUTE_ACK_MS);
}

static void end_substitute(struct remote_consumer *self)
{
    if (self->is_substituted)
        cancel(self, SUBSTITUTE_TAG);
    self->is_substituted = false;
}

void remote_consumer_follow_spool(struct remote_consumer *consumer)
{
    uint64_t bytes = client_reader_spooled_bytes(&consumer->channel->client->reader);

    if (!consumer->is_running || !consumer->request.no_ack || !consumer->channel->end->is_open)
        return;
    if (!consumer->is_substituted && bytes > CLIENT_READER_SOCKET_BYTES) {
        begin_substitute(consumer);
    } else if (consumer->is_substituted && bytes == 0) {
        send_method(consumer, AMQP_BASIC_CONSUME, &consumer->request);
        end_substitute(consumer);
    }
}

void remote_consumer_note_delivery(const struct remote_consumer *consumer, struct str tag)
{
    if (consumer->request.no_ack && str_equals(tag, SUBSTITUTE_TAG))
        ack_all(consumer);
}

/* ---- the owner's requests ---- */

/* TokkiMQ has no send timeout, but a federated exchange must notice a cancel behind any backlog. */
static void configure_spool(const struct remote_consumer *self)
{
    const struct end *end = self->channel->end;
    struct client_reader *reader = &self->channel->client->reader;

    reader->has_only_copies = self->request.no_ack || end->owns_queue;
    reader->stays_small =
        end->is_tokkimq && (end->urgency != END_URGENT_ALL || reader->has_only_copies);
}

/* A server answers the owner's basic.cancel even if the substitute has replaced that consumer. */
void remote_consumer_note_request(struct remote_consumer *consumer, uint32_t method,
                                  const union amqp_args *args)
{
    if (method == AMQP_BASIC_QOS) {
        consumer->prefetch = args->basic_qos.prefetch_count;
    } else if (method == AMQP_BASIC_CANCEL) {
        consumer->is_running = false;
        end_substitute(consumer);
    } else if (method == AMQP_BASIC_CONSUME) {
        free_request(consumer);
        consumer->request = args->basic_consume;
        consumer->request.queue = str_dup(args->basic_consume.queue);
        consumer->request.consumer_tag = str_dup(args->basic_consume.consumer_tag);
        consumer->request.arguments = str_dup(args->basic_consume.arguments);
        consumer->request.nowait = true;
        consumer->is_running = args->basic_consume.consumer_tag.len > 0;
        configure_spool(consumer);
    }
}

bool remote_consumer_note_reply(struct remote_consumer *consumer, uint32_t method,
                                const union amqp_args *args)
{
    if (method == AMQP_BASIC_QOS_OK && consumer->own_replies > 0) {
        consumer->own_replies--;
        return false;
    }
    if (method == AMQP_BASIC_CONSUME_OK) {
        str_free(consumer->request.consumer_tag);
        consumer->request.consumer_tag = str_dup(args->basic_consume_ok.consumer_tag);
        consumer->is_running = true;
    }
    return true;
}

/* ---- consumer timeouts ---- */

bool remote_consumer_has_timed_out(const struct amqp_channel_close *close)
{
    return str_starts_with(close->reply_text,
                           STR("PRECONDITION_FAILED - delivery acknowledgement on channel"));
}

/* A federated exchange's queue is never auto-delete. */
static bool is_timeout_urgent(struct remote_consumer *self)
{
    const struct end *end = self->channel->end;

    if (end->owns_queue || self->request.no_ack)
        return false;
    if (end->urgency == END_URGENT_CHANNEL_CLOSE) {
        self->checks_queue = true;
        start_timer(self, DELETION_MS);
    }
    return end->urgency == END_URGENT_ALL;
}

bool remote_consumer_is_urgent(struct remote_consumer *consumer, uint32_t method,
                               const union amqp_args *args)
{
    enum end_urgency urgency = consumer->channel->end->urgency;

    if (consumer->checks_queue)
        return method == AMQP_QUEUE_DECLARE_OK;
    if (method == AMQP_CHANNEL_CLOSE && remote_consumer_has_timed_out(&args->channel_close))
        return is_timeout_urgent(consumer);
    if (method == AMQP_CHANNEL_CLOSE)
        return urgency != END_URGENT_NOTHING;
    if (method == AMQP_CONNECTION_CLOSE) /* The end of the socket follows within a minute. */
        return urgency == END_URGENT_ALL && !consumer->channel->client->reader.has_only_copies;
    return method == AMQP_BASIC_CANCEL && urgency == END_URGENT_ALL;
}

static void check_queue(const struct remote_consumer *self)
{
    const struct amqp_queue_declare declare = {.queue = self->request.queue, .passive = true};

    amqp_client_send(self->channel->client, REMOTE_CONSUMER_CHECK_CHANNEL, AMQP_CHANNEL_OPEN, NULL);
    amqp_client_send(self->channel->client, REMOTE_CONSUMER_CHECK_CHANNEL, AMQP_QUEUE_DECLARE,
                     &declare);
}

void remote_consumer_restart(struct remote_consumer *consumer)
{
    int prefetch = consumer->prefetch != 0 ? consumer->prefetch : UINT16_MAX;

    if (prefetch > PREFETCH_LEAST)
        prefetch = MAX(prefetch / PREFETCH_DIVISOR, PREFETCH_LEAST);
    consumer->prefetch = (uint16_t)prefetch;
    consumer->own_replies = 0;
    consumer->is_substituted = false;
    set_prefetch(consumer, consumer->prefetch);
    send_method(consumer, AMQP_BASIC_CONSUME, &consumer->request);
}

/* ---- beginning and end ---- */

static void on_timer(struct timer *timer)
{
    struct remote_consumer *self = CONTAINER_OF(timer, struct remote_consumer, timer);

    if (self->channel->client->state != CLIENT_OPEN)
        return;
    if (self->checks_queue) {
        check_queue(self);
    } else if (self->is_substituted) {
        ack_all(self);
        start_timer(self, SUBSTITUTE_ACK_MS);
    }
}

void remote_consumer_init(struct remote_consumer *consumer, struct remote_channel *channel)
{
    *consumer = (struct remote_consumer){.channel = channel};
    timer_init(&consumer->timer, on_timer);
}

void remote_consumer_fini(struct remote_consumer *consumer)
{
    timer_stop(&end_shard(consumer->channel->end)->timers, &consumer->timer);
    free_request(consumer);
}
