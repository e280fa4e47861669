/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries to sessions; and what the mail between shards calls for deliveries, settles and confirms. */
#ifndef TOKKI_BROKER_DELIVER_H
#define TOKKI_BROKER_DELIVER_H

#include "broker/session/session.h"

/* What a queue calls for a consumer whose session is on its shard / on another. */
extern const struct consumer_events local_consumer_events;
extern const struct consumer_events remote_consumer_events;

/* A delivery from a queue of another shard. `message` is borrowed. The subscription is alive: it ends
 * after the queue's shard has answered its cancel, and mail keeps its order. */
void receive_delivery(struct subscription *subscription, struct message *message, uint64_t position,
                      struct message_name name);
/* A queue of another shard ended, and with it this consumer. */
void receive_cancel(struct broker_shard *here, uint32_t slot, uint32_t generation,
                    uint32_t subscription, uint64_t next_offset);
/* Its consumer is the single active one now, or waits. The subscription is alive, as for a delivery. */
void receive_activity(struct subscription *subscription, bool is_active);
/* A direct reply; takes the message's reference, also when nobody waits for it. */
void deliver_reply(struct broker_shard *here, const struct reply_address *to,
                   struct message *message);
/* Like session_publish_done, but the publish gets a nack. */
void session_publish_refused(struct session *session, struct message *message);
/* Settle deliveries of a queue of this shard. */
void settle_here(struct broker_shard *here, const struct ledger_run *run,
                 enum queue_settle_how how);
/* The same, on whatever shard the queue is. */
void settle_run(struct broker_shard *here, const struct ledger_run *run, enum queue_settle_how how);
/* Schedules the session's pending confirms to be sent at the end of this turn. */
void session_offer_confirms(struct session *session);
/* One of the queues of each of these publishes has taken it, or would not. */
void session_answered(struct session *session, uint64_t first, uint64_t count, bool is_refused);

/* Direct reply-to addresses: "amq.rabbitmq.reply-to.", the session's handle, its node, and its secret token. */
#define REPLY_TO_NAME "amq.rabbitmq.reply-to"
#define REPLY_TO_PREFIX REPLY_TO_NAME "."
#define REPLY_TO_MAX 96
/* Begin a direct reply-to consumer. Only a session of AMQP 1.0 has several. */
struct subscription *session_subscribe_to_replies(struct session *session, struct str tag);
struct str reply_address_format(const struct subscription *requester, char text[REPLY_TO_MAX]);
/* False when `address` is no such address. */
MUST_CHECK bool reply_address_parse(struct str address, struct reply_address *out);
/* The shard where to ask for it, and where replies go: of another node, the link shard. False: there is none. */
MUST_CHECK bool reply_address_shard(const struct node *node, const struct reply_address *address,
                                    uint16_t *shard);
/* The low bits of the incarnation tell a node's vhosts apart, and fit into a mail. */
static inline uint32_t reply_vhost_number(const struct vhost *vhost)
{
    return (uint32_t)vhost->incarnation;
}
/* Does the requester, whose session is on this shard, still wait? */
bool reply_address_lives(struct broker_shard *here, const struct reply_address *address);

/* ---- the shard's turn ---- */

/* Deliver what is ready. Free places of sessions are shared out first. */
void broker_dispatch(struct broker_shard *broker);
bool broker_has_dispatch_work(const struct broker_shard *broker);

/* Tell the sessions of this shard what has become of their publishes. */
void broker_send_confirms(struct broker_shard *broker);
bool broker_has_confirms(const struct broker_shard *broker);

#endif
