/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of a connection share: conn.c, conn_input.c, conn_flow.c, conn_move.c. */
#ifndef TOKKI_AMQP091_CONN_INTERNAL_H
#define TOKKI_AMQP091_CONN_INTERNAL_H

#include "proto/amqp091/channel.h"

static inline struct amqp_channel *conn_channel_at(struct list *link)
{
    return CONTAINER_OF(link, struct amqp_channel, link);
}

/* conn.c: change the state; nothing follows CONN_DONE. */
void conn_set_state(struct amqp_conn *conn, enum conn_state state);

/* conn.c: conn_refuse without a line in the log; the connection is not closing yet. */
void conn_tell_refusal(struct amqp_conn *conn, const struct refusal *refusal, uint32_t method);

/* conn_input.c: what the socket's events do. */
extern const struct stream_events amqp_stream_events;
/* Parse what lies in the input, and what follows from it. */
void conn_take_input(struct amqp_conn *conn);
/* The same for bytes that an earlier parse left. */
void conn_take_leftover(struct amqp_conn *conn);

/* conn_flow.c */
extern const struct flow_ops amqp_flow_ops;
/* connection.unblock: an alarm may be over, a mailbox may have room. */
void conn_flow_unblock(struct connection *base);
/* These two are the connection_events of the same names. */
void conn_count_unfinished(struct connection *base, struct unfinished *out);
void conn_refuse_unfinished(struct connection *base, const char *reason);
/* stream_events.sent */
void conn_flow_sent(struct stream *stream);

/* conn_departed.c: the client has closed its socket, and an alarm holds its next frame. The connection may be dropped. */
void conn_depart(struct amqp_conn *conn);
/* An alarm still blocks the connection. Now and then this finds out whether a client that has filled its socket is still there. */
void conn_probe_blocked(struct amqp_conn *conn);
void conn_send_heartbeat(struct amqp_conn *conn);
/* Is a channel still at work on the client's frames? To end the connection would drop them. */
bool conn_has_busy_channel(const struct amqp_conn *conn);

/* conn.c: all input is read. Close the socket when the client has its answers. */
void conn_end_input(struct amqp_conn *conn);

/* describe.c: connection_events.describe */
void conn_describe(const struct connection *base, struct connection_description *out);

/* handshake.c: forget the new secret that waits. */
void conn_drop_secret(struct amqp_conn *conn);

/* conn_move.c: leave for the shard that conn_move chose. */
void conn_move_now(struct amqp_conn *conn);

/* Does a message or a commit wait for room on the disk? */
bool conn_awaits_room(const struct amqp_conn *conn);
/* Sends connection.blocked if a message or commit waits for room during a disk alarm, and connection.unblocked afterwards.
 * Call this after each retry of that message or commit, and when its channel ends. */
void conn_review_wait_for_room(struct amqp_conn *conn);

#endif
