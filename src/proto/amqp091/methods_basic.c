/* SPDX-License-Identifier: Apache-2.0 */
/* Methods of class basic: qos, consume, cancel, get, ack, nack, reject, recover. */
#include "base/err.h"
#include "broker/exchange/interceptors.h"
#include "broker/ops/divided_consume.h"
#include "broker/ops/operation_barrier.h"
#include "broker/events/trace.h"
#include "broker/exchange/divided.h"
#include "broker/ops/operation_consume.h"
#include "broker/policy/arguments.h"
#include "broker/remote/holdings.h"
#include "broker/session/client_ack.h"
#include "broker/session/deliver.h"
#include "broker/session/places.h"
#include "broker/state/names.h"
#include "proto/amqp091/deliver.h"

static void on_limit_known(struct operation *operation, struct broker_shard *here)
{
    struct amqp_channel *channel = operation->context;

    (void)here;
    if (channel->state == CHANNEL_OPEN)
        channel_send(channel, AMQP_BASIC_QOS_OK, NULL);
    channel_operation_done(channel);
}

/* Queues elsewhere give their places back first: a publish from a third shard or node could overtake the recall. */
static void answer_qos(struct amqp_channel *channel)
{
    struct barrier barrier = {.session = &channel->session};

    if (channel->session.places.recalls == 0) {
        channel_send(channel, AMQP_BASIC_QOS_OK, NULL);
        return;
    }
    channel_begin_operation(channel, &barrier.operation, on_limit_known);
    barrier_start(channel->session.broker, &barrier);
}

void channel_basic_qos(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    const struct amqp_basic_qos *qos = &args->basic_qos;
    bool is_global = qos->global && !node_limits(channel->session.broker->node)->denies_global_qos;

    if (qos->prefetch_size != 0) {
        channel_fail(channel, REFUSAL_NOT_IMPLEMENTED, id, "prefetch_size!=0 (%u)",
                     qos->prefetch_size);
        return;
    }
    /* As in RabbitMQ: global=true limits the whole channel. global=false is for later consumers, and ends
     * the limit of the channel. */
    if (!is_global)
        channel->session.prefetch = qos->prefetch_count;
    places_set_limit(&channel->session, is_global ? qos->prefetch_count : 0);
    answer_qos(channel);
}

/* ---- consume ---- */

static void send_consume_ok(struct amqp_channel *channel, struct str tag)
{
    struct amqp_basic_consume_ok ok = {tag};
    channel_send(channel, AMQP_BASIC_CONSUME_OK, &ok);
}

static void on_consuming(struct operation *operation, struct broker_shard *here)
{
    const struct consume *consume = CONTAINER_OF(operation, struct consume, operation);
    struct amqp_channel *channel = operation->context;

    (void)here;
    if (consume->subscription)
        consume->subscription->context = deliver_prefix_new(channel->number, consume->tag);
    if (operation->refusal.code != 0)
        channel_refuse(channel, &operation->refusal, AMQP_BASIC_CONSUME);
    else if (!operation->nowait && channel->state == CHANNEL_OPEN)
        send_consume_ok(channel, consume->tag);
    channel_operation_done(channel);
}

/* Direct reply-to: a consumer without a queue. */
static void consume_replies(struct amqp_channel *channel, const struct amqp_basic_consume *consume,
                            struct str tag, uint32_t id)
{
    struct session *session = &channel->session;

    if (!consume->no_ack) {
        channel_fail(channel, REFUSAL_PRECONDITION_FAILED, id, "reply consumer cannot acknowledge");
        return;
    }
    if (session->reply) {
        channel_fail(channel, REFUSAL_PRECONDITION_FAILED, id, "reply consumer already set");
        return;
    }
    session_subscribe_to_replies(session, tag)->context = deliver_prefix_new(channel->number, tag);
    channel->conn->is_settled = true;
    if (!consume->nowait)
        send_consume_ok(channel, tag);
}

static struct str queue_to_read(struct amqp_channel *channel, struct str name)
{
    return divided_queue_to_read(channel->session.broker, channel->session.vhost, name);
}

static bool move_to_queue(struct amqp_channel *channel, struct str name)
{
    struct session *session = &channel->session;
    const struct queue_record *queue =
        view_find_queue(broker_view(session->broker, session->vhost), name);
    return queue && conn_move(channel->conn, queue->ref.shard);
}

static void start_consume(struct amqp_channel *channel, const struct amqp_basic_consume *consume,
                          struct str asked_name, struct str tag, int32_t priority)
{
    struct consume request = {
        .operation.nowait = consume->nowait,
        .session = &channel->session,
        .queue_name = asked_name,
        .tag = tag,
        .arguments = consume->arguments,
        .no_ack = consume->no_ack,
        .exclusive = consume->exclusive,
        .priority = priority,
        .prefetch = channel->session.prefetch,
    };

    channel_begin_queue_operation(channel, &request.operation, on_consuming);
    divided_consume_start(channel->session.broker, &request);
}

/* Fills `*priority`. RabbitMQ looks for the queue first. */
static int check_arguments(struct session *session, const struct amqp_basic_consume *consume,
                           int32_t *priority, struct refusal *refusal)
{
    struct queue_ref queue;

    *priority = 0;
    if (consume->arguments.len == 0)
        return 0;
    if (find_readable_queue(session->broker, session_requester(session), session->vhost,
                            consume->queue, &queue, refusal) != 0)
        return ERR_REFUSED;
    return arguments_consumer(consume->arguments, consume->queue, session->vhost->name, priority,
                              refusal);
}

void channel_basic_consume(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    struct amqp_basic_consume *consume = &args->basic_consume;
    char generated[GENERATED_NAME_MAX];
    struct str asked_name = consume->queue;
    struct str tag = consume->consumer_tag;
    struct refusal refusal;
    int32_t priority;

    if (tag.len == 0)
        tag = name_generate(STR("amq.ctag-"), generated);
    if (session_find_subscription(&channel->session, tag)) {
        channel_fail(channel, REFUSAL_NOT_ALLOWED, id, "attempt to reuse consumer tag '%.*s'",
                     STR_ARG(tag));
        return;
    }
    if (!session_has_room(&channel->session)) {
        channel_fail(channel, REFUSAL_NOT_ALLOWED, id,
                     "reached maximum (%llu) of consumers per channel",
                     (unsigned long long)node_limits(channel->session.broker->node)->consumers_max);
        return;
    }
    if (str_equals(consume->queue, STR(REPLY_TO_NAME))) {
        consume_replies(channel, consume, tag, id);
        return;
    }
    if (!channel_queue_name(channel, &asked_name, id))
        return;
    consume->queue = queue_to_read(channel, asked_name);
    if (check_arguments(&channel->session, consume, &priority, &refusal) != 0) {
        channel_refuse(channel, &refusal, id);
        return;
    }
    if (!move_to_queue(channel, consume->queue))
        start_consume(channel, consume, asked_name, tag, priority);
}

/* ---- cancel ---- */

static void on_cancelled(struct operation *operation, struct broker_shard *here)
{
    struct amqp_channel *channel = operation->context;
    struct amqp_basic_cancel_ok ok = {CONTAINER_OF(operation, struct cancel, operation)->tag};

    (void)here;
    if (!operation->nowait && channel->state == CHANNEL_OPEN)
        channel_send(channel, AMQP_BASIC_CANCEL_OK, &ok);
    channel_operation_done(channel);
}

void channel_basic_cancel(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    const struct amqp_basic_cancel *cancel = &args->basic_cancel;
    struct subscription *subscription =
        session_find_subscription(&channel->session, cancel->consumer_tag);
    struct amqp_basic_cancel_ok ok = {cancel->consumer_tag};
    struct cancel request = {
        .operation.nowait = cancel->nowait,
        .subscription = subscription,
        .tag = cancel->consumer_tag,
    };

    (void)id;
    if (!subscription) {
        /* RabbitMQ treats an unknown consumer as one that is cancelled already. */
        if (!cancel->nowait)
            channel_send(channel, AMQP_BASIC_CANCEL_OK, &ok);
        return;
    }
    channel_begin_queue_operation(channel, &request.operation, on_cancelled);
    cancel_start(channel->session.broker, &request);
}

/* basic.get has no consumer to cancel, so its channel closes. A busy channel may be cancelling the consumer already. */
enum late_answer channel_on_overdue(struct session *session, struct subscription *subscription,
                                    const struct ledger_run *delivery)
{
    struct amqp_channel *channel = CHANNEL_OF(session);
    struct cancel request = {
        .operation.nowait = true, .subscription = subscription, .is_leaving = true};

    if (!channel->conn->wants_cancel_notify || delivery->consumer.generation == 0)
        return LATE_CLOSE;
    if (!subscription || subscription->is_cancelling)
        return LATE_RETURN;
    if (channel->state != CHANNEL_OPEN)
        return LATE_WAIT;
    request.tag = subscription->tag;
    session->events->cancelled(subscription);
    channel_begin_queue_operation(channel, &request.operation, on_cancelled);
    cancel_start(session->broker, &request);
    return LATE_RETURN;
}

/* ---- get ---- */

static void send_message(struct amqp_channel *channel, struct get *get)
{
    struct session *session = &channel->session;
    struct message *message = &get->message;
    struct consumer_ref nobody = {0};
    struct amqp_basic_get_ok ok = {
        .delivery_tag = ++session->next_tag,
        .redelivered = (message->flags & MESSAGE_REDELIVERED) != 0,
        .exchange = message_exchange(message),
        .routing_key = message_routing_key(message),
        .message_count = get->message_count,
    };

    if (get->no_ack)
        session->counts.got_no_ack++;
    else
        session->counts.got++;
    session_count_by_type(session, get->queue, get->no_ack ? COUNTER_GET_NO_ACK : COUNTER_GET, 1);
    if (ok.redelivered) {
        session->counts.redelivered++;
        session_count_by_type(session, get->queue, COUNTER_REDELIVER, 1);
    }
    if (!get->no_ack) {
        ledger_add(&session->ledger, ok.delivery_tag, get->queue, nobody, get->position);
        holdings_note_get(
            session, &(struct ledger_run){ok.delivery_tag, get->position, get->queue, nobody, 1},
            get->name, get->epoch, ok.redelivered);
        client_note_consuming(session->connection);
    }
    if (channel->state != CHANNEL_OPEN || channel->conn->stream.fd == -1)
        return; /* the message goes back to its queue when the session ends */
    if (UNLIKELY(session->trace != NULL))
        trace_delivery(session, get->queue_name, message);
    channel_send(channel, AMQP_BASIC_GET_OK, &ok);
    if (interceptors_stamp_deliveries(session->broker))
        interceptors_stamp(session->broker, message);
    content_write(channel->conn, channel->number, message);
    flow_count_output(&channel->conn->flow);
}

static void on_got(struct operation *operation, struct broker_shard *here)
{
    struct get *get = CONTAINER_OF(operation, struct get, operation);
    struct amqp_channel *channel = operation->context;

    channel->conn->gets--;
    if (operation->refusal.code != 0) {
        channel_refuse(channel, &operation->refusal, AMQP_BASIC_GET);
    } else if (get->found) {
        send_message(channel, get);
        message_unref(here->shard, &here->queues.descriptors, &get->message);
    } else if (channel->state == CHANNEL_OPEN) {
        channel->session.counts.got_nothing++;
        session_count_by_type(&channel->session, get->queue, COUNTER_GET_EMPTY, 1);
        channel_send(channel, AMQP_BASIC_GET_EMPTY, NULL);
    }
    channel_operation_done(channel);
}

void channel_basic_get(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    struct get request = {
        .vhost = channel->session.vhost,
        .queue_name = args->basic_get.queue,
        .no_ack = args->basic_get.no_ack,
    };

    if (!channel_queue_name(channel, &request.queue_name, id))
        return;
    request.queue_name = queue_to_read(channel, request.queue_name);
    if (move_to_queue(channel, request.queue_name))
        return;
    channel->conn->gets++;
    channel_begin_queue_operation(channel, &request.operation, on_got);
    get_start(channel->session.broker, &request);
}

/* ---- settling ---- */

static void settle(struct amqp_channel *channel, uint64_t tag, bool multiple,
                   enum queue_settle_how how, uint32_t id)
{
    int rc;

    if (channel->mode == CHANNEL_TX)
        rc = transaction_settle(channel, tag, multiple, how);
    else if (how == QUEUE_SETTLE_ACK)
        rc = session_acknowledge(&channel->session, tag, multiple);
    else
        rc = session_settle(&channel->session, tag, multiple, how);
    if (rc != 0)
        channel_fail(channel, REFUSAL_PRECONDITION_FAILED, id, "unknown delivery tag %llu",
                     (unsigned long long)tag);
}

void channel_basic_ack(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    settle(channel, args->basic_ack.delivery_tag, args->basic_ack.multiple, QUEUE_SETTLE_ACK, id);
}

void channel_basic_nack(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    const struct amqp_basic_nack *nack = &args->basic_nack;
    settle(channel, nack->delivery_tag, nack->multiple,
           nack->requeue ? QUEUE_SETTLE_REQUEUE_LAST : QUEUE_SETTLE_REJECT, id);
}

void channel_basic_reject(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    const struct amqp_basic_reject *reject = &args->basic_reject;
    settle(channel, reject->delivery_tag, false,
           reject->requeue ? QUEUE_SETTLE_FAILED_LAST : QUEUE_SETTLE_REJECT, id);
}

/* The messages are back in their queues. */
static void on_recovered(struct operation *operation, struct broker_shard *here)
{
    struct amqp_channel *channel = operation->context;

    (void)here;
    if (!operation->nowait && channel->state == CHANNEL_OPEN)
        channel_send(channel, AMQP_BASIC_RECOVER_OK, NULL);
    channel_operation_done(channel);
}

/* A channel with consumers gets recover-ok at once. It must come before the redeliveries, because clients discard what they
 * have received until then. Other channels get it when every connection can see the messages again. */
void channel_basic_recover(struct amqp_channel *channel, union amqp_args *args, uint32_t id)
{
    bool has_consumers = channel->session.subscription_count > 0;
    struct barrier barrier = {
        .operation.nowait = id != AMQP_BASIC_RECOVER || has_consumers,
        .session = &channel->session,
    };

    /* basic.recover and recover-async have the same field. */
    if (!args->basic_recover.requeue) {
        channel_fail(channel, REFUSAL_NOT_IMPLEMENTED, id, "requeue=false");
        return;
    }
    if (id == AMQP_BASIC_RECOVER && has_consumers)
        channel_send(channel, AMQP_BASIC_RECOVER_OK, NULL);
    session_recover(&channel->session, QUEUE_SETTLE_REQUEUE_LAST);
    channel_begin_queue_operation(channel, &barrier.operation, on_recovered);
    barrier_start(channel->session.broker, &barrier);
}
