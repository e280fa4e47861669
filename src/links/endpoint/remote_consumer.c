/* SPDX-License-Identifier: Apache-2.0 */
/* Replies would wait in the spool behind the deliveries, so nothing here waits for one. */
#include "links/endpoint/remote_consumer.h"

#define SUBSTITUTE_TAG STR("tokkimq-stalled-link")
/* A spool of this size holds no more than a socket would. */
#define HARMLESS_BYTES ((uint64_t)256 << 10)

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
    if (!consumer->is_substituted && bytes > HARMLESS_BYTES) {
        begin_substitute(consumer);
    } else if (consumer->is_substituted && bytes == 0) {
        send_method(consumer, AMQP_BASIC_CONSUME, &consumer->request);
        end_substitute(consumer);
    }
}

bool remote_consumer_is_substitute(const struct remote_consumer *consumer, struct str tag)
{
    return consumer->request.no_ack && str_equals(tag, SUBSTITUTE_TAG);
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
        remote_consumer_fini(consumer);
        consumer->request = args->basic_consume;
        consumer->request.queue = str_dup(args->basic_consume.queue);
        consumer->request.consumer_tag = str_dup(args->basic_consume.consumer_tag);
        consumer->request.arguments = str_dup(args->basic_consume.arguments);
        consumer->request.nowait = true;
        consumer->is_running = args->basic_consume.consumer_tag.len > 0;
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

bool remote_consumer_has_timed_out(const struct amqp_channel_close *close)
{
    return str_starts_with(close->reply_text,
                           STR("PRECONDITION_FAILED - delivery acknowledgement on channel"));
}

void remote_consumer_restart(struct remote_consumer *consumer)
{
    consumer->own_replies = 0;
    consumer->is_substituted = false;
    set_prefetch(consumer, consumer->prefetch);
    send_method(consumer, AMQP_BASIC_CONSUME, &consumer->request);
}

void remote_consumer_fini(struct remote_consumer *consumer)
{
    str_free(consumer->request.queue);
    str_free(consumer->request.consumer_tag);
    str_free(consumer->request.arguments);
}
