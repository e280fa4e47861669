/* SPDX-License-Identifier: Apache-2.0 */
/* What sessions here do all the time with queues of other nodes: publish, settle, lend places. */
#include "broker/remote/publish_numbered.h"
#include "broker/session/deliver.h"
#include "broker/session/mail.h"
#include "io/shard.h"
#include "proto/peer/client.h"
#include "proto/peer/client_queues.h"
#include "proto/peer/transactions.h"

void client_tell_place(struct peer_client *client)
{
    uint64_t place = links_place(client->links);

    if (LIKELY(place <= client->place))
        return;
    client->place = place;
    link_send_note(&client->wire, PEER_PLACE, &(struct peer_note){.number = place});
}

/* ---- publishing ---- */

/* As RabbitMQ does for a queue whose node is down: nobody else can say that the message is safe. */
static COLD void answer_unsent(struct peer_links *links, struct peer_client *client, uint64_t queue,
                               const struct session_ref *session, uint64_t seq)
{
    struct broker_shard *here = links->here;
    bool is_refused = !client || !skipped_queues_has(client, queue);

    if (seq != 0)
        mail_confirm_later(here, *session, seq, is_refused);
    if (is_refused && here->stage.transaction != 0)
        far_transaction_fail(links);
}

/* Returns true if the queue's node must answer the publish. */
static inline bool expect_answer(struct peer_client *client, const struct queue_ref *queue,
                                 const struct session_ref *session, uint64_t seq)
{
    bool is_in_transaction = client->links->here->stage.transaction != 0;
    struct outstanding_publish publish = {*session, seq, NULL, queue->incarnation};

    if (UNLIKELY(is_in_transaction))
        publish.transaction = far_transaction_add(client->links);
    else if (seq == 0)
        return false;
    outstanding_add(&client->outstanding, &publish);
    return true;
}

/* `tag` is NULL unless the publish is numbered. The message is borrowed. */
static inline void send_publish(struct broker_shard *here, const struct queue_ref *queue,
                                struct message *message, const struct session_ref *session,
                                uint64_t seq, const struct publish_tag *tag)
{
    struct peer_links *links = links_of(here);
    struct peer_client *client = client_by_number(links, queue->slot);
    enum peer_frame type = PEER_PUBLISH;
    char head[8 + PEER_TAG_BYTES];
    struct writer w = writer_of(head, sizeof head);

    if (UNLIKELY(!client || !client->is_up || (tag && client->version < PEER_VERSION_0_8))) {
        answer_unsent(links, client, queue->incarnation, session, seq);
        return;
    }
    client_tell_place(client);
    if (expect_answer(client, queue, session, seq))
        type = tag ? PEER_PUBLISH_NUMBERED : PEER_PUBLISH_SAFELY;
    writer_u64(&w, queue->incarnation);
    if (tag)
        peer_tag_write(&w, tag);
    link_send_message(&client->wire, type, writer_text(&w), message,
                      peer_time_left(message, here->shard->now_ms));
}

HOT void far_publish(struct broker_shard *here, const struct queue_ref *queue,
                     struct message *message, const struct session_ref *session, uint64_t seq)
{
    send_publish(here, queue, message, session, seq, NULL);
    message_unref(here->shard, &here->queues.descriptors, message);
}

/* Each node gets the message with the last of its queues. */
HOT void far_publish_to_all(struct broker_shard *here, const struct queue_ref *queues,
                            uint32_t count, struct message *message,
                            const struct session_ref *session, uint64_t seq)
{
    struct peer_client *client;

    for (const struct queue_ref *queue = queues; queue < queues + count; queue++)
        if ((client = client_by_number(links_of(here), queue->slot)))
            client->last_target = queue;
    for (const struct queue_ref *queue = queues; queue < queues + count; queue++) {
        client = client_by_number(links_of(here), queue->slot);
        if (!client || !client->is_up || client->version < PEER_VERSION_0_12 ||
            client->last_target == queue) {
            send_publish(here, queue, message, session, seq, NULL);
            continue;
        }
        (void)expect_answer(client, queue, session, seq);
        link_send_note(&client->wire, PEER_TARGET,
                       &(struct peer_note){.number = queue->incarnation});
    }
    message_unref(here->shard, &here->queues.descriptors, message);
}

HOT void far_publish_numbered(struct broker_shard *here, struct numbered_publish *publish)
{
    send_publish(here, &publish->leader, &publish->message, &publish->session, publish->seq,
                 &publish->tag);
    message_unref(here->shard, &here->queues.descriptors, &publish->message);
}

/* ---- consumers ---- */

void far_settle(struct broker_shard *here, const struct ledger_run *run, enum queue_settle_how how)
{
    struct peer_client *client = client_by_number(links_of(here), run->queue.slot);
    uint64_t first = run->position & LANE_REST;
    uint64_t end = first + run->count;
    uint64_t transaction = here->stage.transaction;
    enum peer_frame type = PEER_SETTLE;

    /* The others went back to their queue with the link that they came on. */
    first = client && client->is_up ? MAX(first, client->base + 1) : end;
    if (UNLIKELY(transaction != 0) && first + run->count != end)
        far_transaction_fail(links_of(here));
    if (first >= end)
        return;
    if (client->version < PEER_VERSION_0_12)
        how = settle_plain_kind(how);
    if (how == QUEUE_SETTLE_RELEASE && client->version < PEER_VERSION_AMQP10)
        how = QUEUE_SETTLE_REQUEUE;
    if (UNLIKELY(transaction != 0) && client->version >= REPLICATION_VERSION) {
        const struct outstanding_publish settle = {.transaction =
                                                       far_transaction_add(client->links)};
        outstanding_add(&client->outstanding, &settle);
        type = PEER_SETTLE_SAFELY;
    }
    link_send_note(&client->wire, type,
                   &(struct peer_note){.how = (uint8_t)how,
                                       .count = (uint32_t)(end - first),
                                       .number = first - client->base});
}

static void send_places(struct broker_shard *here, struct consumer_ref ref, enum peer_frame type,
                        struct peer_note note)
{
    const struct far_consumer *consumer = far_consumer_find(links_of(here), ref);

    note.consumer = ref.slot;
    if (consumer)
        link_send_note(&consumer->client->wire, type, &note);
}

void far_lend(struct broker_shard *here, struct consumer_ref consumer, uint32_t places,
              bool keeps_turn)
{
    send_places(here, consumer, PEER_LEND, (struct peer_note){.how = keeps_turn, .count = places});
}

/* Only a home that knows this frame awaits a consumer of another node. */
void far_decline(struct broker_shard *here, struct consumer_ref consumer)
{
    send_places(here, consumer, PEER_DECLINE, (struct peer_note){0});
}

void far_answer_ping(struct broker_shard *here, struct consumer_ref consumer, uint32_t steps)
{
    send_places(here, consumer, PEER_PING, (struct peer_note){.count = steps});
}

void far_recall(struct broker_shard *here, struct consumer_ref consumer)
{
    send_places(here, consumer, PEER_RECALL, (struct peer_note){0});
}

/* ---- direct replies ---- */

void far_reply(struct broker_shard *here, const struct reply_address *to, struct message *message)
{
    struct peer_client *client = client_by_home(links_of(here), to->home);
    bool names_vhost = client && client->wire.version >= PEER_VERSION_0_12;
    uint8_t head[22];
    struct writer w = writer_of(head, sizeof head);

    if (names_vhost)
        writer_u32(&w, to->sender_vhost);
    writer_u16(&w, to->session.shard);
    writer_u32(&w, to->session.slot);
    writer_u32(&w, to->session.generation);
    writer_u64(&w, to->token);
    if (client && client->is_up)
        link_send_message(&client->wire, names_vhost ? PEER_REPLY_FROM : PEER_REPLY,
                          writer_text(&w), message, 0);
    message_unref(here->shard, &here->queues.descriptors, message);
}
