/* SPDX-License-Identifier: Apache-2.0 */
/* Sessions of a client, and messages on their way from and to it. */
#include "proto/client_internal.h"

#include "base/err.h"
#include "broker/exchange/intake.h"
#include "core/image.h"
#include "broker/ops/internal_queues.h"
#include "broker/ops/session_close.h"

void client_open_session(struct client *client, struct session *session,
                         const struct session_events *events)
{
    struct connection *base = &client->base;

    session_open(session, client->broker, base, base->vhost, &base->identity, events);
    if (client->flow.is_output_full)
        session->gate |= GATE_OUTPUT_FULL;
}

static void on_session_closed(struct broker_shard *broker, void *context)
{
    (void)broker;
    client_go_on(context);
}

void client_close_session(struct client *client, struct session *session)
{
    client_wait(client);
    session_close(session, on_session_closed, client);
}

void client_stop_session(struct client *client, struct session *session)
{
    client_wait(client);
    session_stop_consuming(session, on_session_closed, client);
}

/* ---- publishing ---- */

static void go_on_publishing(const struct operation *declaration, bool is_admitted)
{
    if (!is_admitted)
        client_dismiss(declaration->context, DISMISS_FORCED, declaration->refusal.text);
    client_go_on(declaration->context);
}

static void on_delay_queue_declared(struct operation *operation, struct broker_shard *here)
{
    go_on_publishing(operation, delayed_queue_admits(operation, here->node, false));
}

static void on_delay_queue_declared_with_confirms(struct operation *operation,
                                                  struct broker_shard *here)
{
    go_on_publishing(operation, delayed_queue_admits(operation, here->node, true));
}

/* Returns ERR_AGAIN if the client waits for something, and then tries again. */
static COLD int wait_or_refuse(struct client *client, struct session *session,
                               const struct intake *intake, enum intake_verdict verdict,
                               const struct refusal *refusal)
{
    if (verdict == INTAKE_NEEDS_QUEUE) {
        struct operation operation =
            client_operation(client, session->is_confirming ? on_delay_queue_declared_with_confirms
                                                            : on_delay_queue_declared);
        delayed_queue_declare(client->broker, &operation, session->vhost, intake->without_queue);
    } else if (verdict == INTAKE_PAUSED) {
        client->awaits_resume = true;
    } else if (refusal->code == REFUSAL_LATER) {
        client_ask(client);
    } else {
        return ERR_REFUSED;
    }
    return ERR_AGAIN;
}

static inline int admit(struct client *client, struct session *session, struct message *message,
                        struct intake *intake, struct refusal *refusal)
{
    uint64_t max_bytes = node_limits(session->broker->node)->message_max_bytes;
    enum intake_verdict verdict;

    client->flow.has_published = true;
    if (message->body_bytes > max_bytes) {
        refuse(refusal, REFUSAL_PRECONDITION_FAILED,
               "message size %u is larger than configured max size %llu", message->body_bytes,
               (unsigned long long)max_bytes);
        return ERR_REFUSED;
    }
    verdict = intake_check(session, intake, message, refusal);
    return LIKELY(verdict == INTAKE_ADMITTED)
               ? 0
               : wait_or_refuse(client, session, intake, verdict, refusal);
}

int client_check(struct client *client, struct session *session, struct message *message,
                 struct refusal *refusal)
{
    struct intake intake;

    intake_init(&intake, ORIGIN_CLIENT, false);
    return admit(client, session, message, &intake, refusal);
}

int client_publish(struct client *client, struct session *session, struct message *message,
                   bool is_mandatory, struct refusal *refusal)
{
    struct intake intake;
    int rc;

    intake_init(&intake, ORIGIN_CLIENT, is_mandatory);
    rc = admit(client, session, message, &intake, refusal);
    if (rc != 0) {
        message_unref(client->broker->shard, &client->broker->queues.descriptors, message);
        return rc;
    }
    if (intake_publish(session, &intake, message))
        client->broker->work += CONN_WORK_MAX; /* ends the parse */
    return intake.result.is_unroutable ? 0 : (int)intake.result.targets;
}

/* ---- delivering ---- */

void client_write_body(struct client *client, struct message *message)
{
    struct body_reader reader = {.message = message};
    struct str part;

    if (LIKELY(!(message->flags & MESSAGE_CHAINED))) {
        while (body_next(&reader, &part))
            stream_write(&client->stream, part.data, part.len);
        return;
    }
    for (uint32_t i = 0; i < message->shared->chunk_count; i++) {
        struct block *held = message_hold_chunk(client->broker->shard, message, i);
        stream_write_block(&client->stream, held, held->data, message->shared->chunks[i].length);
    }
}
