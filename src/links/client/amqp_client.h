/* SPDX-License-Identifier: Apache-2.0 */
/* The client's side of an AMQP 0-9-1 connection: socket, TLS, login, heartbeats, close. It never blocks. */
#ifndef TOKKI_LINKS_AMQP_CLIENT_H
#define TOKKI_LINKS_AMQP_CLIENT_H

#include "io/input.h"
#include "links/client/client_reader.h"
#include "links/client/client_socket.h"
#include "proto/amqp091/codec.h"

struct amqp_client;

/* All set. After `failed` or amqp_client_close only `closed` comes. */
struct amqp_client_events {
    /* The server's properties, a table; before `opened`. */
    void (*greeted)(struct amqp_client *client, struct str properties);
    void (*opened)(struct amqp_client *client);
    /* A method on a channel, connection.blocked or connection.unblocked. */
    void (*method)(struct amqp_client *client, uint16_t channel, uint32_t method,
                   const union amqp_args *args);
    /* A content header or body frame. */
    void (*content)(struct amqp_client *client, const struct amqp_frame *frame);
    /* Returns whether this method, which is no delivery, is handled at once, before the frames in the spool. */
    bool (*is_urgent)(struct amqp_client *client, uint32_t method, const union amqp_args *args);
    /* The frames of one read from the socket or the spool have been handled or spooled. */
    void (*received)(struct amqp_client *client, size_t bytes);
    /* The socket has taken some output. */
    void (*sent)(struct amqp_client *client);
    void (*failed)(struct amqp_client *client, const char *reason);
    /* At the end of a turn: the storage is free. */
    void (*closed)(struct amqp_client *client);
};

/*            socket              TLS, if any             open-ok         amqp_client_close          close-ok, timeout
 * DIALLING ---------> SECURING --------------> GREETING ---------> OPEN ------------------> CLOSING ----------------> DONE
 *
 * A failure leads from every state to DONE, and so does a close before OPEN. */
enum amqp_client_state {
    CLIENT_DIALLING,
    CLIENT_SECURING,
    CLIENT_GREETING,
    CLIENT_OPEN,
    CLIENT_CLOSING,
    CLIENT_DONE
};

/* Owner: who embeds it. Thread: its shard. Freed by: the owner, after `closed`. */
struct amqp_client {
    const struct amqp_client_events *events;
    struct shard *shard;
    enum amqp_client_state state;
    uint32_t awaited; /* the next method of the handshake */
    struct address address;
    struct str title; /* heap */
    struct client_socket socket;
    struct client_reader reader;
    struct input input;
    struct timer timer; /* login, then heartbeats, then the wait for close-ok */
    struct deferred finish;
    uint32_t frame_max;
    size_t skipped_bytes; /* So many are still to come of a content header that is too large. */
    uint64_t paused_ms;   /* when the heartbeat check last found the stream paused */
};

/* Connect, in zeroed storage. `title` becomes the connection_name. ERR_USAGE: `why` says what is wrong, no event comes. */
MUST_CHECK int amqp_client_start(struct amqp_client *client, struct spool_account account,
                                 const struct address *address, struct str title,
                                 const struct amqp_client_events *events, char why[TLS_ERROR_MAX]);
/* Output that waits is still sent, if the server takes it within a few seconds. */
void amqp_client_close(struct amqp_client *client);
/* Give the connection up without a goodbye. */
PRINTF_LIKE(2, 3) void amqp_client_fail(struct amqp_client *client, const char *format, ...);

void amqp_client_send(struct amqp_client *client, uint16_t channel, uint32_t method,
                      const void *args);
/* The frames that follow basic.publish. */
void amqp_client_send_content(struct amqp_client *client, uint16_t channel, struct str properties,
                              struct str body);

/* amqp_client_login.c: answer connection.start and connection.tune. */
void amqp_client_log_in(struct amqp_client *client, const struct amqp_connection_start *start);
void amqp_client_tune(struct amqp_client *client, const struct amqp_connection_tune *tune);

#endif
