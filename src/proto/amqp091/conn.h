/* SPDX-License-Identifier: Apache-2.0 */
/* An AMQP 0-9-1 connection: socket, handshake, channels, orderly end. */
#ifndef TOKKI_AMQP091_CONN_H
#define TOKKI_AMQP091_CONN_H

#include "auth/user/sasl.h"
#include "broker/session/session.h"
#include "core/refusal.h"
#include "io/input.h"
#include "io/listener.h"
#include "proto/amqp091/codec.h"
#include "proto/flow.h"

struct amqp_channel;

/*  accept                  header        start-ok         tune-ok        open
 *    |                       |              |                |             |
 *    v                       v              v                v             v
 *  CONN_HEADER ----------> CONN_STARTING -> CONN_TUNING --> CONN_OPENING -> CONN_OPEN
 *
 *  any of these --(conn_refuse: connection.close sent)--> CONN_CLOSING --(close-ok, time)--> CONN_DONE
 *  CONN_OPEN --(client's close)--> CONN_ENDING --(close-ok sent)--> CONN_DONE
 *  any --(socket lost)--> CONN_DONE
 *
 * In CONN_CLOSING, CONN_ENDING and CONN_DONE the channels end (conn_end_channels). The connection is
 * freed in CONN_DONE, once the last channel has ended and the exclusive queues are deleted. */
enum conn_state {
    CONN_HEADER,
    CONN_STARTING,
    CONN_TUNING,
    CONN_OPENING,
    CONN_OPEN,
    CONN_CLOSING,
    CONN_ENDING,
    CONN_DONE,
};

#define AMQP_FRAME_MIN 4096U
/* A larger body size in a content header is taken for a broken frame, as in RabbitMQ. */
#define AMQP_CONTENT_MAX 536870912ULL

/* Channels that may wait for the answer of a basic.get at a time: each may add a message to the
 * output. */
#define CONN_GETS_MAX 32U

/* Any channel number up to 65535 may be used, but most connections use few: the table has pages,
 * which are made when needed. */
#define CHANNELS_PER_PAGE 64U
struct channel_page {
    struct amqp_channel *channels[CHANNELS_PER_PAGE];
    uint64_t closed; /* bit per number: its channel was closed, and none opened since */
};
static_assert(CHANNELS_PER_PAGE == 64, "one bit per channel");

/* Owner: itself; the broker and timers refer to it. Thread: its shard's. Freed by: conn_maybe_free,
 * at the end of a turn. */
struct amqp_conn {
    struct connection base;
    struct stream stream;
    struct input input;
    struct flow flow;
    struct broker_shard *broker;
    struct deferred deferred;
    enum conn_state state;
    uint32_t offered_frame_max;
    uint32_t frame_max;
    uint32_t
        in_place_max; /* bodies up to this may be published where they lie (publish_in_place.c) */
    uint16_t channel_max; /* offered, then agreed on */
    uint16_t heartbeat_s;
    bool is_timing_tls; /* The timer runs for the handshake of TLS, and that of AMQP follows. */
    struct timer timer; /* handshake, then heartbeats, then the wait for close-ok */
    struct list channels;
    struct list crowded; /* channels whose parked frames have been more than CHANNEL_PARKED_HIGH */
    struct list held;    /* channels with parked frames that wait until the output is taken */
    uint32_t gets;       /* under way */
    uint32_t unparsed_bytes; /* what the last parse has left */
    uint64_t pending_bytes;  /* in its channels: unfinished and postponed messages, parked frames */
    struct channel_page **pages; /* channels by number */
    uint32_t page_count;
    uint32_t channel_count;
    uint32_t consuming_channels; /* conn_departed.c */
    uint64_t closed_ms;          /* when its last channel ended */
    uint64_t close_ok_received;  /* stream.received_total at the last channel.close-ok */
    struct login *login;         /* under way, or NULL */
    struct str next_secret;      /* heap: to be tried when that has ended; data NULL: none */
    struct inquiry *inquiry; /* may the user enter the vhost? While it is open, its frame stays */
    struct amqp_channel *asking; /* what the user may do there is to be found out (channel_ask) */
    enum sasl_mechanism mechanism;
    struct str challenged_user; /* It is on the heap while connection.secure has no answer. */
    struct sockaddr_storage peer;
    struct str client_properties; /* heap, table */
    uint64_t quiet_since_ms;      /* last time that the heartbeat check saw input */
    uint64_t received_seen;
    bool wants_cancel_notify; /* client capabilities */
    bool wants_blocked;
    bool is_blocked; /* An alarm holds its messages; it was told so if it wants that. */
    bool wants_auth_close;
    bool takes_large_headers; /* even if they exceed frame_max */
    bool is_settled;          /* a queue operation was done: it stays on this shard */
    bool is_moving;           /* leaves for another shard when this parse returns */
    bool has_queue_end;       /* deletion of the exclusive queues has begun */
    bool queues_are_gone;     /* ... and ended */
    bool is_counted;          /* among the clients of its port */
    bool is_freeing;
    bool discards_input; /* frames are broken: nothing that follows can be read */
    bool is_parsing;
    bool has_input_end;    /* all input is read, and answers are still to come */
    uint8_t probed_second; /* when conn_probe_blocked has last looked at it, modulo 256 */
    bool has_log_end;      /* the log needs no (other) line about its end */
    uint16_t move_to;
    struct refusal refusal; /* of the method in work */
};

extern const struct protocol amqp_protocol;

/* Write a method frame on `channel`. */
void conn_send(struct amqp_conn *conn, uint16_t channel, uint32_t method, const void *args);

/* A connection exception: tell the client (text "NAME - detail"), take everything down. `method` is
 * the failing one, 0 when none. */
void conn_refuse(struct amqp_conn *conn, const struct refusal *refusal, uint32_t method);
PRINTF_LIKE(4, 5)
COLD void conn_fail(struct amqp_conn *conn, enum refusal_code code, uint32_t method,
                    const char *fmt, ...);

/* The channel of this number, NULL when there is none. */
static inline struct amqp_channel *conn_channel(const struct amqp_conn *conn, uint16_t number)
{
    struct channel_page *page = number / CHANNELS_PER_PAGE < conn->page_count
                                    ? conn->pages[number / CHANNELS_PER_PAGE]
                                    : NULL;
    return page ? page->channels[number % CHANNELS_PER_PAGE] : NULL;
}

/* Enter and remove the channel of a number. */
void conn_set_channel(struct amqp_conn *conn, uint16_t number, struct amqp_channel *channel);
void conn_clear_channel(struct amqp_conn *conn, uint16_t number);
/* Was the number's channel closed, and none opened since? */
bool conn_was_closed(const struct amqp_conn *conn, uint16_t number);

/* A channel has ended and freed itself. */
void conn_channel_gone(struct amqp_conn *conn);

/* Handle one whole frame. */
void conn_frame(struct amqp_conn *conn, const struct amqp_frame *frame);

/* End without a close method: input is ignored, and the socket closed after three seconds. RabbitMQ
 * ends failed handshakes so. */
void conn_cut(struct amqp_conn *conn);
/* Decode a method's arguments. False: the client was refused. */
MUST_CHECK bool conn_decode(struct amqp_conn *conn, const struct amqp_method *method,
                            struct cursor *in, union amqp_args *args);
/* Close the socket now, then end channels and queues. */
void conn_drop(struct amqp_conn *conn);
/* End all channels, then delete the exclusive queues; conn_ended is called at the end. */
void conn_end_channels(struct amqp_conn *conn);

/* Move to `shard` when the current frame is given up, which is parsed again there. Only before the
 * first queue operation. False: the connection must stay. */
bool conn_move(struct amqp_conn *conn, uint16_t shard);

/* handshake.c: methods of class connection. */
void conn_on_header(struct amqp_conn *conn, const uint8_t *header);
void conn_on_method(struct amqp_conn *conn, const struct amqp_method *method,
                    union amqp_args *args);
/* Refuse a frame that may not come here: 501 or 505 with its type, its first bytes and `what`. */
void conn_fail_frame(struct amqp_conn *conn, enum refusal_code code, const struct amqp_frame *frame,
                     const char *what);
/* The text of a close method, "NAME - detail", cut to 255 bytes. */
struct str refusal_format(const struct refusal *refusal, char *text, size_t cap);

/* `pending_bytes` may have changed without any input. */
void conn_count_input(struct amqp_conn *conn);

#endif
