/* SPDX-License-Identifier: Apache-2.0 */
/* The byte window limits the bytes of the deliveries that are in transit to a consumer on another shard or node. */
#ifndef TOKKI_BROKER_BYTE_WINDOW_H
#define TOKKI_BROKER_BYTE_WINDOW_H

#include "broker/session/session.h"

/* Places (places.h) count messages, so a few hundred of them can let gigabytes pass. The queue therefore follows each
 * step of bytes with a ping, which the session answers as soon as it takes deliveries. While too many pings are unanswered,
 * the consumer's gate is closed. Only the queue counts bytes, so the two ends cannot disagree about a size. */
#define BYTE_WINDOW_STEP (1024U * 1024U)

/* A queue under max-bytes also sends a ping, which needs no answer, for every 64 KiB it delivers. Many consumers could
 * otherwise have much in transit before the first step of any is complete. */
#define BYTE_WINDOW_PIECE (64U * 1024U)

/* The windows of many consumers would add up in the output of one connection. So those of its consumers whose queues
 * are on the same other shard also count their pieces in a shared window of the same size. While that is full, it holds back
 * the consumers that have a backlog. A session answers shared steps whenever its connection's output has room, so that
 * a stopped channel does not hold up the others. */

/* A ping completes `steps` steps of the consumer's window and `shared_steps` of the shared one, maybe none. Until it is
 * released, `bytes` count as in transit for `budget`, which is NULL for a queue without a limit of bytes. */
struct byte_ping {
    uint32_t steps;
    uint32_t shared_steps;
    uint32_t bytes;
    struct delivery_budget *budget;
};

/* Begins to count the ping's bytes as in transit. */
void byte_ping_charge(struct byte_ping ping);
/* Stops counting the ping's bytes. Call this when its deliveries have reached their session, or have left the node. */
void byte_ping_release(struct byte_ping ping);

/* ---- on the queue's shard ---- */

/* A queue cannot read the back-pressure flags of a session on another thread. Such a consumer's `gate` points at this
 * constant, which allows deliveries, until its byte window is full. */
extern const uint8_t byte_window_open_gate;

/* This is the slow part of byte_window_count. */
void byte_window_ping(struct consumer *consumer, uint32_t pieces);

/* Call this after the delivery was sent. */
static inline void byte_window_count(struct consumer *consumer, const struct message *message)
{
    uint32_t old_pieces = consumer->step_bytes / BYTE_WINDOW_PIECE;

    consumer->step_bytes += MAX(message_image_len(message), message->body_bytes);
    if (UNLIKELY(consumer->step_bytes / BYTE_WINDOW_PIECE != old_pieces))
        byte_window_ping(consumer, consumer->step_bytes / BYTE_WINDOW_PIECE - old_pieces);
}

void byte_window_take_answer(struct consumer *consumer, uint32_t steps, uint32_t shared_steps);

/* Adds a new consumer to the shared window of its connection, which is on another shard and is not read here. */
void byte_window_join(struct consumer *consumer, const struct connection *connection);
/* This is consumer_events.detached. */
void byte_window_leave(struct consumer *consumer);

/* ---- on the session's shard ---- */

void byte_window_take_ping(struct subscription *subscription, struct byte_ping ping);
/* Answers the pings that came while the session took no deliveries. */
void byte_window_answer_waiting(struct subscription *subscription);
/* Answers the shared steps that came while the connection's output was full. */
void byte_window_answer_shared(struct session *session);
/* A session with GATE_RELAYING calls this with the answer of the other node. */
void byte_window_answer(const struct subscription *subscription, uint32_t steps);

/* ---- for node/services.c ---- */

void byte_windows_init(struct broker_shard *here);
void byte_windows_free(struct broker_shard *here);

#endif
