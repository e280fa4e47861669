/* SPDX-License-Identifier: Apache-2.0 */
/* An AMQP 0-9-1 channel: a broker session and what only this protocol needs. */
#ifndef TOKKI_AMQP091_CHANNEL_H
#define TOKKI_AMQP091_CHANNEL_H

#include "broker/commit/pipeline.h"
#include "proto/amqp091/conn.h"

/*  channel.open
 *      |            channel_refuse: channel.close sent
 *      v          .------------------------------------> CHANNEL_CLOSING --(close-ok)--.
 *  CHANNEL_OPEN --|                                                                    v
 *                 '--(client's close, or the connection ends)--> CHANNEL_ENDING --> gone
 *
 * In CLOSING and ENDING the session ends. The channel is freed when it has ended and, in CLOSING,
 * the client has sent close-ok. Frames that arrive until then are dropped. Those behind the client's
 * close-ok, or behind a channel.open that did not wait for ours, are parked for the number's next
 * channel. */
enum channel_state { CHANNEL_OPEN, CHANNEL_CLOSING, CHANNEL_ENDING };

enum channel_mode { CHANNEL_PLAIN, CHANNEL_CONFIRM, CHANNEL_TX };

struct publish_template;
struct ring;
struct assembly;
struct transaction;

/* Owner: its connection. Thread: that of the shard. Freed by: channel_maybe_free. */
struct amqp_channel {
    struct session session;
    struct amqp_conn *conn;
    struct list link;    /* on conn->channels */
    struct list held;    /* on conn->held; counts as busy meanwhile */
    struct list crowded; /* on conn->crowded */
    uint16_t number;
    enum channel_state state;
    enum channel_mode mode;
    bool has_session;          /* the session has not ended yet */
    bool session_ending;       /* session_close was called */
    bool awaits_close_ok;      /* the client owes it */
    uint32_t owed_close_oks;   /* we owe them, once the session has ended */
    uint32_t busy;             /* operations under way: later frames are parked */
    struct pipeline pipeline;  /* counts as busy while it is not empty */
    struct assembly *assembly; /* a content that is not complete */
    struct publish_template *template;
    struct transaction *transaction;
    struct postponed *postponed; /* a publish that waits for a queue or a permission (publish.c) */
    struct ring
        *cancels; /* during a queue.delete, tags that are told after its answer; else NULL */
    struct inquiry *inquiry;  /* what the user may do is being found out; NULL: it is not */
    struct timer pause_timer; /* runs while a publish waits for a paused queue */
    struct str server_name;   /* heap: of a queue whose declaration will be repeated */
    struct str last_queue;    /* heap: last declared */
    uint8_t *parked;          /* whole frames, in order */
    bool has_looked_up;       /* for the next frame: its 404 is final */
    bool is_unparking;
    bool must_stop_consuming; /* its client has departed */
    size_t parked_start;
    size_t parked_len; /* from the buffer's beginning */
    size_t parked_capacity;
};

#define CHANNEL_OF(session_ptr) CONTAINER_OF(session_ptr, struct amqp_channel, session)

/* Parked bytes above which the connection is not read. */
#define CHANNEL_PARKED_HIGH (256U * 1024U)

/* A frame on a number that has no channel: channel.open, a late one, or an error. */
void channel_first_frame(struct amqp_conn *conn, const struct amqp_frame *frame);
/* A whole frame for this channel. */
void channel_frame(struct amqp_channel *channel, const struct amqp_frame *frame);

/* A channel exception, or a connection exception when the code is a hard one. REFUSAL_LATER: neither; the frame that is being
 * handled is repeated later. */
void channel_refuse(struct amqp_channel *channel, const struct refusal *refusal, uint32_t method);
PRINTF_LIKE(4, 5)
COLD void channel_fail(struct amqp_channel *channel, enum refusal_code code, uint32_t method,
                       const char *fmt, ...);

/* Between these two the client is not told of cancelled consumers. One that deletes the queue it consumes from must get
 * delete-ok first, because many close the channel when they are cancelled. */
void channel_hold_cancels(struct amqp_channel *channel);
void channel_release_cancels(struct amqp_channel *channel);

/* End the channel without a close method: the client asked for it, or the connection ends. */
void channel_end(struct amqp_channel *channel);
/* End the session of a channel that is not open. While an operation is under way nothing happens:
 * this is called again at its end. */
void channel_end_session(struct amqp_channel *channel);

/* ---- channel_parking.c ---- */

/* Keep a frame for later. */
void channel_park(struct amqp_channel *channel, const struct amqp_frame *frame);
/* May `frame` be handled although operations are under way? */
bool channel_may_join(const struct amqp_channel *channel, const struct amqp_frame *frame);
/* Forget all parked frames. */
void channel_drop_parked(struct amqp_channel *channel);
/* A client whose channel.close has crossed ours still waits for close-ok. */
void channel_answer_parked_closes(struct amqp_channel *channel);

/* `operation`, of a request that will start now, is the channel's: frames that follow are parked
 * until `done` has called channel_operation_done. Its context is the channel. */
void channel_begin_operation(struct amqp_channel *channel, struct operation *operation,
                             operation_step done);
/* The same for one that uses a queue: the connection stays on this shard from now on. */
void channel_begin_queue_operation(struct amqp_channel *channel, struct operation *operation,
                                   operation_step done);
void channel_operation_done(struct amqp_channel *channel);
/* The client has taken its output: go on with the frames that were held back for that. */
void channels_release(struct amqp_conn *conn);
/* `operation` is a declaration that will start now. The next ones need not wait for its end (broker/commit/pipeline.h). */
void channel_add_to_pipeline(struct amqp_channel *channel, struct operation *operation,
                             enum pipeline_subject subject, struct str name);

/* The frame is handled again after the operation that begins next. */
void channel_repeat(struct amqp_channel *channel, const struct amqp_frame *frame);
/* Another backend is asked what the user may do; that is an operation. Then the message that waits is published. */
void channel_ask(struct amqp_channel *channel);
/* The same while publishing to a queue is paused (broker/limits/throttle.h). Other channels go on. */
void channel_await_resume(struct amqp_channel *channel);
/* The channel ends: nobody wants the answer. */
void channel_stop_asking(struct amqp_channel *channel);

/* ---- methods ---- */

static inline void channel_send(struct amqp_channel *channel, uint32_t method, const void *args)
{
    conn_send(channel->conn, channel->number, method, args);
}

/* A method that may be handled on an open channel. */
typedef void (*channel_method_fn)(struct amqp_channel *channel, union amqp_args *args, uint32_t id);

/* methods_*.c */
void channel_exchange_declare(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_exchange_delete(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_exchange_bind(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_exchange_unbind(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_queue_declare(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_queue_bind(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_queue_unbind(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_queue_purge(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_queue_delete(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_basic_qos(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_basic_consume(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
enum late_answer channel_on_overdue(struct session *session, struct subscription *subscription,
                                    const struct ledger_run *delivery);
void channel_basic_cancel(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_basic_get(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_basic_ack(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_basic_nack(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_basic_reject(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_basic_recover(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_confirm_select(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_tx_select(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_tx_commit(struct amqp_channel *channel, union amqp_args *args, uint32_t id);
void channel_tx_rollback(struct amqp_channel *channel, union amqp_args *args, uint32_t id);

/* An empty queue name means the last declared one; without one the channel is refused (404, for
 * method `id`) and the result false. */
MUST_CHECK bool channel_queue_name(struct amqp_channel *channel, struct str *name, uint32_t id);

/* describe.c: session_events.describe */
void channel_describe(const struct session *session, struct session_description *out);

/* transaction.c */
void transaction_free(struct amqp_channel *channel);
/* How many publishes and settles wait for the commit. */
void transaction_count(const struct transaction *transaction, uint64_t *publishes,
                       uint64_t *settles);
/* This is session_events.visit_uncommitted. */
void transaction_visit_settles(struct session *session, ledger_fn fn, void *context);
bool transaction_has_publishes(const struct transaction *transaction);
/* Adds the memory of its publishes to `out`. */
void transaction_count_memory(const struct transaction *transaction, struct unfinished *out);
/* Keep a publish or a settle until tx.commit. This takes the message's reference, unless the message is refused. */
MUST_CHECK int transaction_publish(struct amqp_channel *channel, const struct message *message,
                                   bool mandatory, struct refusal *refusal);
MUST_CHECK int transaction_settle(struct amqp_channel *channel, uint64_t tag, bool multiple,
                                  enum queue_settle_how how);

/* ---- names that other nodes may know already (channel_lookup.c) ---- */

/* Not while declarations or a commit of the channel are under way. */
static inline bool channel_may_look_up(const struct amqp_channel *channel)
{
    return channel->session.broker->node->agreed && !channel->has_looked_up && channel->busy == 0;
}

/* Would this method get a 404? */
bool channel_lacks_name(const struct amqp_channel *channel, const union amqp_args *args,
                        uint32_t id);
/* The repeated frame, or the postponed publish, goes on when the catalog is up to date. */
void channel_look_up(struct amqp_channel *channel);

/* ---- conn_departed.c ---- */

/* The channel is open and idle, and has `must_stop_consuming`. */
void channel_stop_consuming(struct amqp_channel *channel);
/* The channel has no consumers and no deliveries any more. */
void channel_note_stopped(struct amqp_channel *channel);
/* Does this method take or settle deliveries? Those of a departed client are ignored. */
bool method_consumes(uint32_t id);

#endif
