/* SPDX-License-Identifier: Apache-2.0 */
/* Flow control of a connection of any protocol: when its consumers wait, and when it is not read. */
#ifndef TOKKI_PROTO_FLOW_H
#define TOKKI_PROTO_FLOW_H

#include "broker/limits/link_memory.h"
#include "broker/limits/share_buffers.h"
#include "broker/session/session.h"
#include "broker/state/description.h"

/* Above HIGH bytes of unsent output the consumers of a connection wait, below LOW they go on. The
 * kernel's buffer comes on top. */
#define CONN_OUTPUT_HIGH (1024U * 1024U)
#define CONN_OUTPUT_LOW (256U * 1024U)
/* Above this the connection is not read: its client asks for answers and does not read them. The limit can
 * rise (flow_output.c). */
#define CONN_OUTPUT_STOP (4U * 1024U * 1024U)
/* Messages, counted once per queue, that one parse may enqueue before others get a turn. */
#define CONN_WORK_MAX 65536U

/* Why a connection is not read. Several reasons may hold at once. */
enum flow_stop {
    STOP_ALARM = 1 << 0,      /* its next frame publishes, and a resource alarm is on */
    STOP_CONGESTION = 1 << 1, /* a mailbox is full, or flow_ops.is_congested says so */
    STOP_OUTPUT = 1 << 2,     /* it does not take what it asked for */
    STOP_WORK = 1 << 3,       /* others get a turn */
    STOP_WAIT = 1 << 4,       /* its next frame waits for a login or an operation */
};

struct flow;

struct flow_ops {
    /* The last reason is over: parse what was read before. The socket may be closed. */
    void (*resume)(struct flow *flow);
    /* Has the protocol too much of its own under way? May be NULL. */
    bool (*is_congested)(const struct flow *flow);
    /* These alarms now stop the connection; 0: they are over. May be NULL. */
    void (*tell_alarms)(struct flow *flow, uint32_t alarms);
    /* Handle the frames that were set aside after flow_await_output. May be NULL. */
    void (*output_has_room)(struct flow *flow);
};

/* It is all zero until the output exceeds CONN_OUTPUT_STOP, and again once that has drained. */
struct output_limit {
    struct timer review;     /* It runs while input waits for room. */
    uint64_t bytes;          /* the raised limit, or 0 */
    uint64_t borrowed_bytes; /* memory_use_lend */
    uint64_t reached_ms;     /* when input last began to wait, before any loan */
    bool has_warned;
};

/* Owner: the connection that embeds it and sets the first three fields. Thread: the stream's shard.
 * Freed by: its owner, after flow_fini and through shard_defer, which runs after a pending `rest`. */
struct flow {
    const struct flow_ops *ops;
    struct connection *connection;
    struct stream *stream;
    struct deferred rest;
    struct share_buffers buffers;
    struct output_limit output_limit;
    uint64_t unread_bytes; /* flow_count_output has counted this much. */
    /* The protocol keeps so many bytes of deliveries until its client gives credit. */
    uint64_t held_output_bytes;
    uint64_t blocked_ms; /* when STOP_ALARM was set */
    uint64_t old_bytes;  /* of all that it has sent, so many do not count as recent any more ... */
    uint64_t aged_ms;    /* ... as of then */
    uint64_t answers_until_ms; /* flow_awaits_answers; 0 until the input has ended */
    uint64_t pass;             /* alarm_take_pass; 0: it has none */
    uint64_t asks_at_ms;       /* it asks for that pass if it is still blocked then */
    uint64_t input_bytes;      /* that no queue or transaction has taken */
    uint64_t taken_bytes;      /* all its other input, as of the last parse */
    uint8_t stops;             /* enum flow_stop */
    uint8_t passes;            /* alarms that do not hold the frame at which STOP_ALARM was set */
    bool
        outlasts_memory_alarm; /* its client has departed, and only reading on frees what it holds */
    bool is_output_full;       /* consumers wait */
    bool was_congested;        /* after its last read: read less at a time */
    bool may_read_on;          /* past the frame that an alarm holds (flow_read_on) */
    bool is_resting;           /* `rest` is pending */
    bool is_publisher;         /* It has published at some time. */
    bool is_paused_as_publisher; /* STOP_CONGESTION followed a read that brought a message. */

    /* The parser sets these for flow_check. */
    bool has_published;
    bool may_be_congested; /* for another reason than a publish */
    bool is_overworked;    /* the parse ended at CONN_WORK_MAX */
};

static inline struct broker_shard *flow_broker(const struct flow *flow)
{
    return broker_of(flow->stream->shard);
}

static inline uint32_t flow_alarms(const struct flow *flow)
{
    uint32_t alarms = vhost_alarms(flow_broker(flow)->node, flow->connection->vhost);

    if (UNLIKELY(alarms != 0) && flow->connection->is_link)
        alarms = link_memory_alarms(flow_broker(flow)->node, alarms);
    return flow->outlasts_memory_alarm ? alarms & ~(uint32_t)ALARM_MEMORY : alarms;
}

/* False: flow_holds_publish would let every frame pass, so a parser need not look at them. */
static inline bool flow_may_hold(const struct flow *flow)
{
    return (flow->stops & STOP_ALARM) || flow_alarms(flow) != 0;
}

/* A parse that begins now ends when broker->work reaches this. During a broadcast it handles nothing, and rests again. */
static inline uint64_t flow_work_limit(const struct flow *flow, const struct broker_shard *broker)
{
    return UNLIKELY(flow->connection->is_broadcasting) ? 0 : broker->work + CONN_WORK_MAX;
}

/* The slow part of flow_holds_publish. */
bool flow_block_for_alarm(struct flow *flow, uint32_t passes);

/* Every protocol asks this before it handles a frame that brings a message or a part of one, also before it waits for
 * the rest of such a frame. True: an alarm blocks the connection, and the frame must stay in the input until
 * flow_ops.resume. */
static inline bool flow_holds_publish(struct flow *flow)
{
    return UNLIKELY(flow_may_hold(flow)) && flow_block_for_alarm(flow, 0);
}

/* The same for a commit, and for a further message of an open transaction. The vhost's max-bytes does not hold these,
 * because only the end of the transaction frees its bytes (share_take_for_transaction). */
static inline bool flow_holds_transaction(struct flow *flow)
{
    return UNLIKELY(flow_may_hold(flow)) && flow_block_for_alarm(flow, ALARMS_OF_VHOST);
}

/* Only consumers free what max-bytes counts, so a protocol may read past a held frame to find their acknowledgements. Call
 * this when an alarm has just held a frame. True: only the vhost's limit holds it, and the socket is read again. The frame
 * stays in the input, and is parsed again with more bytes or after flow_ops.resume. */
bool flow_read_on(struct flow *flow, bool is_wanted);

/* The alarms that hold the rest of a message, for a protocol that declines it instead of blocking. */
uint32_t flow_alarms_for_rest(struct flow *flow);

/* After a parse, and when it has changed otherwise: the connection holds so many bytes of input that no queue or
 * transaction has taken. They count for the vhost's max-bytes. */
static inline void flow_count_input(struct flow *flow, uint64_t bytes)
{
    flow->input_bytes = bytes;
    if (UNLIKELY(bytes >= SHARE_INCOMING_MIN || flow->buffers.incoming_bytes > 0))
        share_buffers_count_incoming(&flow->buffers, flow->connection->vhost, bytes);
}

/* The slow part of flow_count_output. */
void flow_recount_output(struct flow *flow, uint64_t bytes);

/* Counts the output for the limits of the node and the vhost, unless it is little. Call this when some was sent, and
 * when held_output_bytes has changed. */
static inline void flow_count_output(struct flow *flow)
{
    uint64_t bytes = flow->held_output_bytes;

    if (flow->stream->out_bytes > 0)
        bytes += stream_pinned_bytes(flow->stream);
    if (UNLIKELY(bytes >= CONN_OUTPUT_LOW || flow->unread_bytes > 0))
        flow_recount_output(flow, bytes >= CONN_OUTPUT_LOW ? bytes : 0);
}

/* The client of an open connection has closed its socket while an alarm holds its next frame. True: the connection stays
 * until its input can be read (broker/limits/departed.h). It gets no more deliveries, and the protocol must release its
 * consumers and exclusive queues. False: the node keeps too many such connections, and the protocol must close this one.
 * `unfinished_bytes` is what the connection holds of messages that are not complete. */
MUST_CHECK bool flow_depart(struct flow *flow, uint64_t unfinished_bytes);
/* For the log line of a connection that cannot stay. */
#define FLOW_INPUT_GIVEN_UP                                                                        \
    "client closed its TCP connection while a resource alarm blocked it, and too many such "       \
    "connections wait already; the messages that it sent during the alarm were not accepted"

/* After a parse: find out what must stop. */
void flow_check(struct flow *flow);
/* From flow_stop to flow_go_on the socket is not read. */
void flow_stop(struct flow *flow, enum flow_stop reason);
void flow_go_on(struct flow *flow, enum flow_stop reason);
/* The connection ends: read it again, whatever stopped it. */
void flow_forget(struct flow *flow);
/* For connection_events.unblock: an alarm may be over, a mailbox may have room. */
void flow_unblock(struct flow *flow);
/* Make the consumers of all its sessions wait, or go on. */
void flow_set_output_full(struct flow *flow, bool is_full);
/* Before a read of an open connection. True: it is stopped, because the read could finish a message during a burst
 * (disk_budget_has_burst). */
MUST_CHECK bool flow_postpones_read(struct flow *flow);
/* How many bytes the next read may take. */
uint32_t flow_read_limit(const struct flow *flow);
/* Fills `state` and `blocked_ms` for listings. With `is_held`, the state is "blocked" although the socket is still read: the
 * protocol keeps a message that waits for the end of a disk alarm. */
void flow_describe(const struct flow *flow, bool is_held, struct connection_description *out);

/* After each delivery. */
static inline void flow_note_output(struct flow *flow, const struct stream *stream)
{
    if (UNLIKELY(stream->out_bytes > CONN_OUTPUT_HIGH)) {
        flow_set_output_full(flow, true);
        flow_count_output(flow);
    }
}

/* Returns true if no further frame may be handled, because the client has not read enough of the output. */
static inline bool flow_exceeds_output(const struct flow *flow, const struct stream *stream)
{
    return UNLIKELY(stream->out_bytes > CONN_OUTPUT_STOP) &&
           stream->out_bytes > flow->output_limit.bytes;
}

/* Frames wait because of flow_exceeds_output. This calls flow_ops.output_has_room when they may go on. */
void flow_await_output(struct flow *flow);
/* If the unsent output exceeds the limit of the connection, this raises the limit. Returns false if the node or the
 * vhost has no memory for that. */
MUST_CHECK bool flow_make_room_for_output(struct flow *flow);
/* Resets the output limit, and resumes deliveries and reading. Call this when less than CONN_OUTPUT_LOW is unsent. */
void flow_output_drained(struct flow *flow);
void flow_fini(struct flow *flow);

#define FLOW_ANSWER_POLL_MS 10U

/* The client's input has ended, but it may only have shut down its sending side. Returns true, for some seconds at most, while
 * confirms are outstanding or the protocol `is_busy`. Reading and deliveries then stop, and the caller asks again after
 * FLOW_ANSWER_POLL_MS. */
bool flow_awaits_answers(struct flow *flow, bool is_busy);

#endif
