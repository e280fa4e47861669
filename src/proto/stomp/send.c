/* SPDX-License-Identifier: Apache-2.0 */
/* SEND: a frame becomes a message of AMQP 0-9-1. */
#include "proto/stomp/conn.h"

#include "base/err.h"
#include "broker/session/whole_key.h"
#include "core/image.h"
#include "proto/stomp/mapping.h"

/* Declare what the frame needs; then fill `out`. */
static enum stomp_result make_message(struct stomp_conn *conn, const struct stomp_frame *frame,
                                      const struct stomp_destination *destination,
                                      struct message *out)
{
    struct broker_shard *broker = conn->client.broker;
    struct message_draft draft = {
        .exchange = destination->exchange, .routing_key = destination->key, .body = frame->body};
    uint8_t table[STOMP_TABLE_MAX];
    uint8_t properties[STOMP_TABLE_MAX];
    struct writer w = writer_of(table, sizeof table);
    struct content_props props;
    const struct stomp_header *wrong = stomp_read_properties(frame, &w, &props);
    enum stomp_result result = wrong ? stomp_reject_header(conn, wrong->name) : FRAME_DONE;

    if (result == FRAME_DONE && destination->kind == STOMP_TO_QUEUE)
        result = stomp_declare_shared(conn, frame, destination->key);
    if (result == FRAME_DONE && str_starts_with(props.reply_to, STR(STOMP_TEMP_QUEUE)))
        result = stomp_resolve_reply_queue(conn, &props.reply_to);
    if (result != FRAME_DONE)
        return result;
    w = writer_of(properties, sizeof properties);
    content_props_write(&w, &props);
    BUG_ON(w.failed, "the properties of %u headers have no room", frame->header_count);
    draft.properties = str_of(properties, writer_len(&w));
    *out = image_new(broker->shard, &broker->queues.descriptors, &draft);
    if (UNLIKELY(destination->long_key.len > 0))
        whole_key_attach(broker, destination->long_key, out);
    return FRAME_DONE;
}

static enum stomp_result publish(struct stomp_conn *conn, struct message *message)
{
    struct refusal refusal;
    int rc;

    conn->progress.first_publish = conn->session.confirms.next;
    rc = client_publish(&conn->client, &conn->session, message, false, &refusal);
    if (rc == ERR_AGAIN)
        return FRAME_AGAIN;
    return rc >= 0 ? FRAME_DONE : stomp_refuse(conn, &refusal);
}

enum stomp_result stomp_on_send(struct stomp_conn *conn, const struct stomp_frame *frame)
{
    struct stomp_destination destination;
    struct stomp_transaction *transaction;
    struct message message;
    enum stomp_result result;

    if (stomp_holds_send(conn, frame))
        return FRAME_AGAIN;
    if (stomp_header(frame, STR("message-id")).data)
        return stomp_reject(conn, "Invalid header", "'message-id' is not allowed on 'SEND'.\n");
    if (stomp_read_destination(conn, frame, &destination) != FRAME_DONE ||
        stomp_find_transaction(conn, frame, &transaction) != FRAME_DONE)
        return FRAME_ANSWERED;
    result = make_message(conn, frame, &destination, &message);
    if (result != FRAME_DONE)
        return result;
    return transaction ? stomp_defer_send(conn, transaction, &message) : publish(conn, &message);
}
