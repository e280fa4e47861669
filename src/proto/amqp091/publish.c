/* SPDX-License-Identifier: Apache-2.0 */
/* basic.publish: a complete message on its way through the broker, and what the client is told of it. */
#include "proto/amqp091/publish.h"

#include "base/mem.h"
#include "broker/ops/internal_queues.h"
#include "proto/amqp091/deliver.h"

void publish_return(struct session *session, struct message *message)
{
    struct amqp_channel *channel = CHANNEL_OF(session);
    struct amqp_basic_return args = {
        .reply_code = AMQP_NO_ROUTE,
        .reply_text = STR("NO_ROUTE"),
        .exchange = message_exchange(message),
        .routing_key = message_routing_key(message),
    };
    channel->session.counts.returned++;
    channel_send(channel, AMQP_BASIC_RETURN, &args);
    content_write(channel->conn, channel->number, message);
}

static void drop_message(struct amqp_channel *channel, const struct message *message)
{
    struct broker_shard *broker = channel->session.broker;
    message_unref(broker->shard, &broker->queues.descriptors, message);
}

/* Owner: the channel. Freed by: publish_postponed, publish_postponed_drop. */
struct postponed {
    struct message message;
    bool mandatory;
};

static void keep(struct amqp_channel *channel, const struct message *message,
                 const struct intake *intake)
{
    channel->conn->base.safety.held_back++;
    channel->conn->pending_bytes += entry_bytes(message);
    channel->postponed = mem_alloc(sizeof *channel->postponed);
    *channel->postponed = (struct postponed){*message, intake->mandatory};
}

void publish_postponed(struct amqp_channel *channel)
{
    struct postponed *postponed = channel->postponed;

    if (!postponed)
        return;
    channel->conn->base.safety.held_back--;
    channel->conn->pending_bytes -= entry_bytes(&postponed->message);
    channel->postponed = NULL; /* it may have to wait once more */
    publish_message(channel, &postponed->message, postponed->mandatory);
    mem_free(postponed);
}

void publish_postponed_drop(struct amqp_channel *channel)
{
    if (!channel->postponed)
        return;
    channel->conn->base.safety.held_back--;
    channel->conn->pending_bytes -= entry_bytes(&channel->postponed->message);
    drop_message(channel, &channel->postponed->message);
    mem_free(channel->postponed);
    channel->postponed = NULL;
}

/* The exchange does not take it; or nobody knows yet whether the user may publish there. */
static void refuse_message(struct amqp_channel *channel, const struct message *message,
                           const struct intake *intake, const struct refusal *refusal)
{
    if (refusal->code == REFUSAL_LATER) {
        keep(channel, message, intake);
        channel_ask(channel);
        return;
    }
    if (refusal->code == REFUSAL_NOT_FOUND && channel_may_look_up(channel)) {
        keep(channel, message, intake);
        channel_look_up(channel);
        return;
    }
    drop_message(channel, message);
    channel_refuse(channel, refusal, AMQP_BASIC_PUBLISH);
}

static void on_queue_declared(struct operation *operation, struct broker_shard *here)
{
    struct amqp_channel *channel = operation->context;

    if (channel->state == CHANNEL_OPEN &&
        delayed_queue_admits(operation, here->node, channel->session.is_confirming)) {
        publish_postponed(channel);
    } else {
        publish_postponed_drop(channel);
        if (channel->state == CHANNEL_OPEN)
            channel_refuse(channel, &operation->refusal, AMQP_BASIC_PUBLISH);
    }
    channel_operation_done(channel);
}

static COLD void wait_or_refuse(struct amqp_channel *channel, const struct message *message,
                                const struct intake *intake, enum intake_verdict verdict,
                                const struct refusal *refusal)
{
    struct operation operation = {0};

    if (verdict == INTAKE_REFUSED) {
        refuse_message(channel, message, intake, refusal);
        return;
    }
    channel->conn->is_settled = true;
    keep(channel, message, intake);
    if (verdict == INTAKE_PAUSED) {
        channel_await_resume(channel);
        return;
    }
    channel_begin_queue_operation(channel, &operation, on_queue_declared);
    delayed_queue_declare(channel->session.broker, &operation, channel->session.vhost,
                          intake->without_queue);
}

/* Only the conversion from AMQP 1.0 may put an origin behind the properties. */
static COLD void refuse_origin(struct amqp_channel *channel, const struct message *message)
{
    drop_message(channel, message);
    conn_fail(channel->conn, REFUSAL_SYNTAX_ERROR, AMQP_BASIC_PUBLISH,
              "malformed content properties");
}

bool publish_checked(struct amqp_channel *channel, struct message *message, bool mandatory,
                     enum publish_source source, struct intake *intake)
{
    struct session *session = &channel->session;
    bool is_deferred = channel->mode == CHANNEL_TX;
    enum intake_verdict verdict;
    struct refusal refusal;

    channel->conn->flow.has_published = true;
    intake_init(intake, ORIGIN_CLIENT, mandatory);
    verdict = intake_check(session, intake, message, &refusal);
    if (UNLIKELY(verdict != INTAKE_ADMITTED)) {
        wait_or_refuse(channel, message, intake, verdict, &refusal);
        return false;
    }
    if (UNLIKELY(content_has_private_parts(&intake->publication.props))) {
        refuse_origin(channel, message);
        return false;
    }
    if (source == PUBLISH_FROM_INPUT && !is_deferred && intake->result.only_shard != UINT16_MAX &&
        conn_move(channel->conn, intake->result.only_shard)) {
        drop_message(channel, message);
        return false;
    }
    channel->conn->is_settled = true;
    if (is_deferred ? intake_defer(session, intake, message)
                    : intake_publish(session, intake, message))
        session->broker->work += CONN_WORK_MAX; /* ends the parse */
    if (!is_deferred)
        return intake_is_repeatable(session, intake);
    if (transaction_publish(channel, message, mandatory, &refusal) != 0)
        refuse_message(channel, message, intake, &refusal);
    return false;
}

void publish_committed(struct amqp_channel *channel, struct message *message, bool mandatory,
                       struct kept_routes *routes, struct kept_route route)
{
    struct session *session = &channel->session;
    struct refusal refusal;
    struct intake intake;

    channel->conn->flow.has_published = true;
    intake_init(&intake, ORIGIN_COMMIT, mandatory);
    if (intake_check(session, &intake, message, &refusal) == INTAKE_ADMITTED) {
        kept_routes_restore(routes, route, session);
    } else if (refusal.code != REFUSAL_NOT_FOUND || /* Only a missing exchange has this code. */
               !kept_routes_restore_without_exchange(routes, route, session)) {
        refuse_message(channel, message, &intake, &refusal);
        return;
    }
    (void)intake_publish(session, &intake, message); /* The quotas have counted it already. */
}

void publish_message(struct amqp_channel *channel, struct message *message, bool mandatory)
{
    struct intake intake;
    (void)publish_checked(channel, message, mandatory, PUBLISH_FROM_ASSEMBLY, &intake);
}
