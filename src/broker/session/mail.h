/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's mail between shards: one 64-byte entry per publish, delivery, settle, confirm. */
#ifndef TOKKI_BROKER_MAIL_H
#define TOKKI_BROKER_MAIL_H

#include "broker/session/byte_window.h"
#include "broker/session/client_ack.h"
#include "broker/session/far.h"
#include "broker/session/remote_fanout.h"

/* Senders. Each fills one mailbox entry; none fails or blocks. */

/* Move a connection or a request to another shard: `run` gets `moving` on that shard's thread. */
void broker_move(struct broker_shard *from, uint16_t to, void *moving,
                 void (*run)(struct broker_shard *there, void *moving));
/* A message for a queue of another shard; takes its reference. `seq` 0: no confirm asked. */
void mail_publish(struct broker_shard *broker, const struct publish_part *part,
                  const struct queue_ref *queue, struct message *message);
/* Hands the fan-out's message and targets over to the link shard. */
void mail_fanout(struct broker_shard *broker, const struct publish_part *part,
                 const struct remote_fanout *fanout);
/* Has one of these shards (bit i: shard i) yet to take many bytes that were published to it? A message counts for max-bytes
 * only when its queue has it, so publishers with that limit wait then. The mail that ends this state wakes the shard. */
bool mail_is_behind(const struct broker_shard *from, uint64_t shards);
/* A delivery to a consumer of another shard. */
void mail_deliver(struct broker_shard *from, const struct consumer_owner *owner,
                  struct message *message, uint64_t position, struct message_name name);
void mail_settle(struct broker_shard *from, const struct ledger_run *run,
                 enum queue_settle_how how);
void mail_acknowledge(struct broker_shard *from, const struct ledger_run *run, enum ack_step step);
/* The other shard answers when it has handed the log all that came before (client_ack.h). */
void mail_fence(struct broker_shard *from, uint16_t to, bool writes_deferred);
/* A consumer of another shard: its session lends it `window` more places / wants back what it does not
 * need. */
void mail_credit(struct broker_shard *from, uint16_t to, struct consumer_ref consumer,
                 uint32_t window, bool keeps_turn);
void mail_recall(struct broker_shard *from, uint16_t to, struct consumer_ref consumer);
/* There is no place for an awaited consumer (places.h). */
void mail_decline(struct broker_shard *from, uint16_t to, struct consumer_ref consumer);
/* A queue sends a ping after each step of delivered bytes, and the session answers it (byte_window.h). */
void mail_ping(struct broker_shard *from, const struct consumer_owner *owner,
               struct byte_ping ping);
void mail_ping_answer(struct broker_shard *from, uint16_t to, struct consumer_ref consumer,
                      uint32_t steps, uint32_t shared_steps);
/* It needs a place (places_ask) / answers a recall: it had so many that it does not need (places_returned). */
void mail_ask(struct broker_shard *from, const struct consumer_owner *owner, bool is_awaited);
void mail_return(struct broker_shard *from, const struct consumer_owner *owner, uint32_t places);
void mail_activity(struct broker_shard *from, const struct consumer_owner *owner, bool is_active);
/* `next_offset` is that of a stream's reader, or STREAM_NONE. */
void mail_cancelled(struct broker_shard *from, const struct consumer_owner *owner,
                    uint64_t next_offset);
/* A direct reply to a session of another shard, or by the link shard of another node; takes the message's reference. */
void mail_reply(struct broker_shard *from, uint16_t shard, const struct reply_address *to,
                struct message *message);
/* A queue here has answered a publish of a session of another shard; sent in runs. */
void mail_confirm_later(struct broker_shard *from, struct session_ref to, uint64_t seq,
                        bool is_refused);
void mail_flush_confirms(struct broker_shard *from);
/* One run at once. */
void mail_confirm(struct broker_shard *from, const struct confirm_run *run);
/* For the link shard: a queue of this node came, or is gone (far.h). */
void mail_home_changed(struct broker_shard *from, uint16_t to, const struct queue_ref *queue,
                       enum home_state state);

/* Between these two calls, each shard that gets a publish or a settle is told stage.transaction first. The second one
 * tells these shards of the end, and returns them as bits. */
void mail_begin_transaction(struct broker_shard *from);
uint64_t mail_end_transaction(struct broker_shard *from);

void mail_init(struct broker_shard *here);
void mail_turn(struct broker_shard *here);
bool mail_has_work(const struct broker_shard *here);

/* Receiver: shard_hooks.mail. */
void mail_receive(struct shard *shard, uint16_t from, const void *entry);

#endif
