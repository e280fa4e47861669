/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries that are not acknowledged for too long: the consumer hangs, and its channel is closed or its
 * messages go back (compatibility.timeout_returns_messages). */
#ifndef TOKKI_BROKER_ACK_TIMEOUT_H
#define TOKKI_BROKER_ACK_TIMEOUT_H

#include "base/str.h"
#include "core/ref.h"

struct broker_shard;
struct session;
struct subscription;
struct vhost;

void ack_timeout_init(struct broker_shard *here);
void ack_timeout_free(struct broker_shard *here);

/* The shard has a session: look after it. Thread: the shard's. */
void ack_timeout_watch(struct session *session);
/* A session of this shard takes deliveries from the queue, which may be on another node. */
void ack_timeout_watch_queue(struct broker_shard *here, const struct vhost *vhost, struct str name,
                             struct queue_ref queue);
/* It has joined its queue. Either may have a timeout of its own. */
void ack_timeout_watch_consumer(const struct subscription *subscription);
/* The timeout that holds for this consumer; 0: there is none. Thread: its session's. */
uint64_t ack_timeout_of_consumer_ms(const struct subscription *subscription);
void ack_timeout_session_end(struct session *session);

#endif
