/* SPDX-License-Identifier: Apache-2.0 */
/* The functions of struct far_ops (broker/session/far.h) that need no answer. */
#ifndef TOKKI_PROTO_PEER_CLIENT_QUEUES_H
#define TOKKI_PROTO_PEER_CLIENT_QUEUES_H

#include "broker/session/far.h"

void far_publish(struct broker_shard *here, const struct queue_ref *queue, struct message *message,
                 const struct session_ref *session, uint64_t seq);
void far_publish_to_all(struct broker_shard *here, const struct queue_ref *queues, uint32_t count,
                        struct message *message, const struct session_ref *session, uint64_t seq);
void far_publish_numbered(struct broker_shard *here, struct numbered_publish *publish);
void far_settle(struct broker_shard *here, const struct ledger_run *run, enum queue_settle_how how);
void far_lend(struct broker_shard *here, struct consumer_ref consumer, uint32_t places,
              bool keeps_turn);
void far_decline(struct broker_shard *here, struct consumer_ref consumer);
void far_answer_ping(struct broker_shard *here, struct consumer_ref consumer, uint32_t steps);
void far_recall(struct broker_shard *here, struct consumer_ref consumer);
void far_reply(struct broker_shard *here, const struct reply_address *to, struct message *message);

#endif
