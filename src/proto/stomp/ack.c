/* SPDX-License-Identifier: Apache-2.0 */
/* ACK and NACK: with ack:client they also mean the earlier deliveries of the same subscription. */
#include "proto/stomp/conn.h"

#include "base/mem.h"
#include "base/text.h"
#include "broker/ops/delivery_headers.h"
#include "broker/ops/settle_check.h"
#include "broker/session/client_ack.h"
#include "core/table.h"
#include "proto/stomp/mapping.h"

/* An ACK that names another subscription leaves its tag here, so the ledger decides which tags stay. */
static struct stomp_consumer *make_room(struct stomp_consumer *consumer,
                                        const struct ledger *ledger)
{
    uint32_t kept = 0;

    for (uint32_t i = consumer->first; i < consumer->end; i++)
        if (ledger_has(ledger, consumer->tags[i]))
            consumer->tags[kept++] = consumer->tags[i];
    consumer->end = kept;
    consumer->first = 0;
    consumer->capacity = 2 * consumer->end + 16;
    return mem_resize(consumer, sizeof *consumer + consumer->capacity * sizeof *consumer->tags);
}

void stomp_note_delivery(struct subscription *subscription, uint64_t tag)
{
    struct stomp_consumer *consumer = subscription->context;

    if (!consumer->options.is_cumulative)
        return;
    if (consumer->end == consumer->capacity)
        subscription->context = consumer = make_room(consumer, &subscription->session->ledger);
    consumer->tags[consumer->end++] = tag;
}

static struct stomp_consumer *find_consumer(const struct session *session, uint32_t id)
{
    const struct subscription *subscription = session_find_subscription_by_id(session, id);

    return subscription ? subscription->context : NULL;
}

static void settle_tag(struct session *session, uint64_t tag, enum queue_settle_how how)
{
    if (how == QUEUE_SETTLE_ACK)
        session_acknowledge_range(session, tag, 1);
    else
        session_settle_range(session, tag, 1, how);
}

void stomp_settle(struct stomp_conn *conn, const struct stomp_settlement *settlement)
{
    struct session *session = &conn->session;
    struct stomp_consumer *consumer = find_consumer(session, settlement->subscription);
    uint64_t before = session->ledger.total;

    while (consumer && consumer->first < consumer->end &&
           consumer->tags[consumer->first] <= settlement->tag)
        settle_tag(session, consumer->tags[consumer->first++], settlement->how);
    settle_tag(session, settlement->tag, settlement->how);
    if (settlement->how == QUEUE_SETTLE_ACK)
        session->counts.acked += before - session->ledger.total;
}

/* Queues take back all older deliveries of a consumer together, so its oldest stands for those that a cumulative ACK covers.
 * A walk over all of them for each ACK of a transaction would take quadratic time. */
void stomp_check_settlement(struct stomp_conn *conn, const struct stomp_settlement *settlement,
                            struct settle_check *check)
{
    const struct session *session = &conn->session;
    struct stomp_consumer *consumer = find_consumer(session, settlement->subscription);
    struct ledger_run run;

    if (ledger_find(&session->ledger, settlement->tag, &run))
        settle_check_add(check, session, &run);
    for (; consumer && consumer->first < consumer->end &&
           consumer->tags[consumer->first] < settlement->tag;
         consumer->first++) {
        if (ledger_find(&session->ledger, consumer->tags[consumer->first], &run)) {
            settle_check_add(check, session, &run);
            return;
        }
    }
}

/* Take "@@part" off the end of `*rest`; the consumer tag at its start may hold any bytes. */
static bool cut_last_part(struct str *rest, struct str *part)
{
    const char *at = memrchr(rest->data, '@', rest->len);
    size_t before = at ? (size_t)(at - rest->data) : 0;

    if (before == 0 || rest->data[before - 1] != '@')
        return false;
    *part = str_of(at + 1, rest->len - before - 1);
    rest->len = before - 1;
    return true;
}

/* The id is CONSUMER-TAG@@SESSION@@DELIVERY-TAG. One of an earlier connection must not settle another message here. */
static enum stomp_result read_delivery_id(struct stomp_conn *conn, const struct stomp_frame *frame,
                                          struct stomp_settlement *out)
{
    struct str name = conn->version == STOMP_1_2 ? STR("id") : STR("message-id");
    struct str id = stomp_header(frame, name);
    struct str consumer_tag = id;
    struct str session_id;
    struct str number;
    const struct subscription *subscription;

    if (!id.data)
        return stomp_reject(conn, "Missing header", "\"%.*s\" must include the \"%s\" header\n",
                            STR_ARG(frame->command), name.data);
    if (!cut_last_part(&consumer_tag, &number) || !cut_last_part(&consumer_tag, &session_id) ||
        !text_to_number(number, INT64_MAX, &out->tag))
        return stomp_reject(conn, "Invalid header", "\"%.*s\" must include a valid \"%s\" header\n",
                            STR_ARG(frame->command), name.data);
    subscription = session_find_subscription(&conn->session, consumer_tag);
    if (!str_equals(session_id, conn->session_id) ||
        (!subscription && !ledger_has(&conn->session.ledger, out->tag)))
        return stomp_reject(conn, "Subscription not found",
                            "Message with id \"%.*s\" has no subscription", STR_ARG(id));
    out->subscription = subscription ? subscription->id : 0;
    return FRAME_DONE;
}

/* The header set-NAME of a NACK attaches NAME. The prefix is needed, because some clients repeat a message's headers there. */
static enum stomp_result attach_headers(struct stomp_conn *conn, const struct stomp_frame *frame,
                                        uint64_t tag)
{
    uint8_t bytes[STOMP_TABLE_MAX];
    struct writer headers = writer_of(bytes, sizeof bytes);
    struct refusal refusal;

    for (uint32_t i = 0; i < frame->header_count; i++) {
        struct str name = frame->headers[i].name;

        if (text_skip(&name, STR("set-")))
            table_put_longstr(&headers, name, frame->headers[i].value);
        if (headers.failed)
            return stomp_reject_header(conn, frame->headers[i].name);
    }
    if (writer_len(&headers) == 0)
        return FRAME_DONE;
    conn->client.flow.may_be_congested = true; /* The headers are written to the log. */
    if (delivery_attach_headers(&conn->session, tag, writer_text(&headers), &refusal) != 0)
        return stomp_refuse(conn, &refusal);
    return FRAME_DONE;
}

static enum stomp_result settle_frame(struct stomp_conn *conn, const struct stomp_frame *frame,
                                      enum queue_settle_how how)
{
    struct stomp_settlement settlement = {.how = how};
    struct stomp_transaction *transaction;
    struct refusal refusal;

    if (read_delivery_id(conn, frame, &settlement) != FRAME_DONE ||
        stomp_find_transaction(conn, frame, &transaction) != FRAME_DONE)
        return FRAME_ANSWERED;
    if (!ledger_has(&conn->session.ledger, settlement.tag)) {
        refuse(&refusal, REFUSAL_PRECONDITION_FAILED, "unknown delivery tag %llu",
               (unsigned long long)settlement.tag);
        return stomp_refuse(conn, &refusal);
    }
    if (how != QUEUE_SETTLE_ACK && attach_headers(conn, frame, settlement.tag) != FRAME_DONE)
        return FRAME_ANSWERED;
    if (transaction)
        return stomp_defer_settlement(conn, transaction, &settlement);
    stomp_settle(conn, &settlement);
    return FRAME_DONE;
}

enum stomp_result stomp_on_ack(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    return settle_frame(conn, frame, QUEUE_SETTLE_ACK);
}

enum stomp_result stomp_on_nack(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    bool requeues = stomp_flag(frame, STR("requeue"), conn->settings->nack_requeues);

    return settle_frame(conn, frame, requeues ? QUEUE_SETTLE_REQUEUE_LAST : QUEUE_SETTLE_REJECT);
}
