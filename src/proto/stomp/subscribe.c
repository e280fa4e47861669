/* SPDX-License-Identifier: Apache-2.0 */
/* SUBSCRIBE and UNSUBSCRIBE: a subscription is a consumer with the tag T_id, or Q_destination. */
#include "proto/stomp/conn.h"

#include "base/mem.h"
#include "base/text.h"
#include "broker/ops/divided_consume.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_queue.h"
#include "broker/policy/arguments.h"
#include "broker/session/deliver.h"
#include "proto/stomp/mapping.h"

#include <stdio.h>

static enum stomp_result read_tag(struct stomp_conn *conn, const struct stomp_frame *frame,
                                  uint8_t text[STOMP_NAME_MAX], struct str *out)
{
    struct str id = stomp_header(frame, STR("id"));
    struct str name = id.data ? id : stomp_header(frame, STR("destination"));
    struct writer w = writer_of(text, STOMP_NAME_MAX);

    writer_str(&w, id.data ? STR("T_") : STR("Q_"));
    writer_str(&w, name);
    *out = str_of(text, writer_len(&w));
    if (!name.data)
        return stomp_reject(conn, "Missing destination or id",
                            "%.*s must include a 'destination' or 'id' header",
                            STR_ARG(frame->command));
    if (str_starts_with(id, STR(STOMP_TEMP_QUEUE)))
        return stomp_reject(conn, "Invalid id",
                            "%.*s 'id' may not start with " STOMP_TEMP_QUEUE "\n",
                            STR_ARG(frame->command));
    return w.failed || !str_is_utf8(name)
               ? stomp_reject_header(conn, id.data ? STR("id") : STR("destination"))
               : FRAME_DONE;
}

/* ---- consumers ---- */

static void attach_consumer(struct stomp_conn *conn, struct subscription *subscription)
{
    struct stomp_consumer *consumer = mem_alloc_zero(sizeof *consumer);

    consumer->options = conn->progress.consumer;
    subscription->context = consumer;
}

/* A frame that has skipped its declaration starts again if its queue is gone. The catalog cannot tell that beforehand,
 * because it still lists an auto-delete queue whose last consumer has just left. */
static void retry_if_queue_is_gone(struct stomp_progress *progress, struct refusal *refusal)
{
    if (refusal->code != REFUSAL_NOT_FOUND || !progress->has_skipped_declare ||
        progress->stage != STAGE_NEW)
        return;
    refusal->code = REFUSAL_NONE;
    progress->has_missed_queue = true;
    progress->next_stage = STAGE_NEW;
}

static void on_consuming(struct operation *operation, struct broker_shard *here)
{
    struct stomp_conn *conn = STOMP_OF((struct client *)operation->context, client);
    struct subscription *subscription =
        CONTAINER_OF(operation, struct consume, operation)->subscription;

    if (subscription)
        attach_consumer(conn, subscription);
    else
        retry_if_queue_is_gone(&conn->progress, &operation->refusal);
    stomp_operation_done(operation, here);
}

static int check_consumer(const struct session *session, struct consume *request,
                          struct refusal *refusal)
{
    if (!session_has_room(session))
        return refuse(refusal, REFUSAL_NOT_ALLOWED,
                      "reached maximum (%llu) of consumers per channel",
                      (unsigned long long)node_limits(session->broker->node)->consumers_max);
    return arguments_consumer(request->arguments, request->queue_name, session->vhost->name,
                              &request->priority, refusal);
}

static enum stomp_result start_consumer(struct stomp_conn *conn, struct consume *request)
{
    struct session *session = &conn->session;
    struct refusal refusal;

    if (check_consumer(session, request, &refusal) != 0) {
        conn->progress.refusal = mem_alloc(sizeof refusal);
        *conn->progress.refusal = refusal;
        return FRAME_AGAIN;
    }
    if (str_equals(request->queue_name, STR(REPLY_TO_NAME)) && request->no_ack && !session->reply) {
        attach_consumer(conn, session_subscribe_to_replies(session, request->tag));
        return FRAME_DONE;
    }
    request->session = session;
    request->operation = stomp_operation(conn, STAGE_COMPLETE);
    request->operation.done = on_consuming;
    divided_consume_start(session->broker, request);
    return FRAME_AGAIN;
}

enum stomp_result stomp_resolve_reply_queue(struct stomp_conn *conn, struct str *reply_to)
{
    const struct subscription *subscription = session_find_subscription(&conn->session, *reply_to);
    struct consume request = {.queue_name = conn->progress.queue, .tag = *reply_to, .no_ack = true};

    if (subscription) {
        *reply_to = subscription->queue_name;
        return FRAME_DONE;
    }
    if (!str_is_utf8(*reply_to))
        return stomp_reject_header(conn, STR("reply-to"));
    return stomp_declare_temporary(conn) == FRAME_DONE ? start_consumer(conn, &request)
                                                       : FRAME_AGAIN;
}

void stomp_on_cancelled(struct subscription *subscription)
{
    struct str id = stomp_subscription_id(subscription);
    struct str name = id.data ? id : str_of(subscription->tag.data + 2, subscription->tag.len - 2);
    char detail[128 + STOMP_NAME_MAX];

    snprintf(detail, sizeof detail,
             "The server has canceled a subscription.\nNo more messages will be delivered for "
             "\"%s='%.*s'\".\n",
             id.data ? "id" : "destination", STR_ARG(name));
    stomp_send_error(STOMP_OF(subscription->session, session), "Server cancelled subscription",
                     detail, (struct stomp_header){STR("subscription"), name});
}

/* ---- SUBSCRIBE ---- */

static enum stomp_result read_options(struct stomp_conn *conn, const struct stomp_frame *frame,
                                      struct writer *arguments, struct consume *request)
{
    const struct stomp_header *wrong = stomp_read_consumer_arguments(frame, arguments);
    struct str ack = stomp_header(frame, STR("ack"));
    struct str prefetch = stomp_header(frame, STR("prefetch-count"));
    uint64_t count = conn->session.prefetch;

    conn->progress.consumer.is_cumulative = str_equals(ack, STR("client"));
    request->no_ack = !ack.data || str_equals(ack, STR("auto"));
    if (!request->no_ack && !conn->progress.consumer.is_cumulative &&
        !str_equals(ack, STR("client-individual")))
        return stomp_reject_header(conn, STR("ack"));
    if (prefetch.data && !stomp_number(prefetch, UINT16_MAX, &count))
        return stomp_reject_header(conn, STR("prefetch-count"));
    /* As in RabbitMQ, later subscriptions without the header inherit it. */
    request->prefetch = conn->session.prefetch = (uint32_t)count;
    request->arguments = str_of(arguments->start, writer_len(arguments));
    return wrong ? stomp_reject_header(conn, wrong->name) : FRAME_DONE;
}

static enum stomp_result check_id(struct stomp_conn *conn, const struct stomp_frame *frame,
                                  struct str tag)
{
    char detail[64 + STOMP_NAME_MAX];

    if (stomp_is_durable(frame) && !stomp_header(frame, STR("id")).data)
        return stomp_reject(conn, "Missing Header",
                            "Header 'id' is required for durable subscriptions");
    if (!session_find_subscription(&conn->session, tag))
        return FRAME_DONE;
    snprintf(detail, sizeof detail, "A subscription identified by '%.*s' already exists.",
             STR_ARG(tag));
    return stomp_fail(conn, "Duplicated subscription identifier", detail);
}

enum stomp_result stomp_on_subscribe(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    struct stomp_destination destination;
    struct consume request = {0};
    uint8_t tag[STOMP_NAME_MAX];
    uint8_t table[STOMP_TABLE_MAX];
    struct writer arguments = writer_of(table, sizeof table);
    enum stomp_result result = FRAME_DONE;

    if (conn->progress.stage == STAGE_COMPLETE)
        return FRAME_DONE;
    if (stomp_read_destination(conn, frame, &destination) != FRAME_DONE ||
        read_tag(conn, frame, tag, &request.tag) != FRAME_DONE ||
        check_id(conn, frame, request.tag) != FRAME_DONE ||
        read_options(conn, frame, &arguments, &request) != FRAME_DONE)
        return FRAME_ANSWERED;
    if (destination.kind == STOMP_TO_QUEUE)
        result = stomp_declare_shared(conn, frame, destination.key);
    else if (destination.kind != STOMP_TO_EXISTING_QUEUE)
        result = stomp_declare_bound(conn, frame, &destination);
    conn->progress.consumer.is_of_topic = destination.kind == STOMP_TO_TOPIC;
    request.queue_name = conn->progress.queue.data ? conn->progress.queue : destination.key;
    return result == FRAME_DONE ? start_consumer(conn, &request) : result;
}

/* ---- UNSUBSCRIBE ---- */

static enum stomp_result cancel_consumer(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    struct cancel request = {0};
    uint8_t tag[STOMP_NAME_MAX];
    const struct stomp_consumer *consumer;

    if (read_tag(conn, frame, tag, &request.tag) != FRAME_DONE)
        return FRAME_ANSWERED;
    request.subscription = session_find_subscription(&conn->session, request.tag);
    if (!request.subscription)
        return stomp_reject(conn, "No subscription found",
                            "UNSUBSCRIBE must refer to an existing subscription.\nSubscription to "
                            "\"%s='%.*s'\" not found.\n",
                            tag[0] == 'T' ? "id" : "destination", (int)request.tag.len - 2,
                            request.tag.data + 2);
    consumer = request.subscription->context;
    if (consumer->options.is_of_topic && stomp_is_durable(frame))
        conn->progress.queue = str_dup(request.subscription->queue_name);
    request.operation =
        stomp_operation(conn, conn->progress.queue.data ? STAGE_CANCELLED : STAGE_COMPLETE);
    cancel_start(conn->client.broker, &request);
    return FRAME_AGAIN;
}

enum stomp_result stomp_on_unsubscribe(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    struct queue_delete request = {.vhost = conn->session.vhost, .name = conn->progress.queue};

    if (conn->progress.stage == STAGE_NEW)
        return cancel_consumer(conn, frame);
    if (conn->progress.stage == STAGE_COMPLETE)
        return FRAME_DONE;
    request.operation = stomp_operation(conn, STAGE_COMPLETE);
    queue_delete_start(conn->client.broker, &request);
    return FRAME_AGAIN;
}
