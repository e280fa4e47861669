/* SPDX-License-Identifier: Apache-2.0 */
/* The client's side of an AMQP 1.0 connection: SASL, then Proton's engine on our socket. */
#ifndef TOKKI_SRC_LINKS_AMQP10_CLIENT_H
#define TOKKI_SRC_LINKS_AMQP10_CLIENT_H

#include "io/input.h"
#include "links/client/amqp10_screen.h"
#include "links/client/amqp10_sender.h"
#include "links/client/client_reader.h"
#include "links/client/client_socket.h"

#include <proton/connection_driver.h>

struct amqp10_client;

/* All set. After `failed` or amqp10_client_close only `closed` comes. */
struct amqp10_client_events {
    void (*event)(struct amqp10_client *client, pn_event_t *event);
    /* The engine has read a transfer without its payload, because it would keep the memory for that until the
     * connection ends. The payload is borrowed for the call. */
    void (*transfer)(struct amqp10_client *client, struct str payload);
    /* The engine has no more events, or the socket has taken some output. */
    void (*idle)(struct amqp10_client *client);
    void (*failed)(struct amqp10_client *client, const char *reason);
    /* At the end of a turn: the storage is free. */
    void (*closed)(struct amqp10_client *client);
};

/* In this order. A failure leads from every state to DONE. */
enum amqp10_client_state {
    CLIENT10_CONNECTING,
    CLIENT10_AWAITS_HEADER, /* of SASL, like the next two */
    CLIENT10_AWAITS_MECHANISMS,
    CLIENT10_AWAITS_OUTCOME,
    CLIENT10_OPEN, /* the engine has the bytes */
    CLIENT10_CLOSING,
    CLIENT10_DONE
};

/* Owner: who embeds it. Thread: its shard. Freed by: the owner, after `closed`. */
struct amqp10_client {
    const struct amqp10_client_events *events;
    enum amqp10_client_state state;
    struct address address;
    struct client_socket socket;
    struct client_reader reader;
    struct input input;
    struct amqp10_screen screen;
    struct amqp10_sender sender;
    pn_connection_driver_t driver;
    struct timer timer; /* heartbeats, then the wait for the server's close */
    struct deferred work;
    bool has_work;
    bool is_rabbitmq; /* The server's open has named RabbitMQ or TokkiMQ. */
    bool is_tokkimq;
    bool source_copies;     /* The server's attach has named the distribution mode "copy". */
    char cluster_name[256]; /* This may be cut off, as may the version. */
    char version[8];
};

/* Connect, in zeroed storage. The owner may use driver.connection at once. ERR_USAGE: `why` says what is wrong. */
MUST_CHECK int amqp10_client_start(struct amqp10_client *client, struct spool_account account,
                                   const struct address *address, struct str title,
                                   const struct amqp10_client_events *events,
                                   char why[TLS_ERROR_MAX]);
/* The owner has called the engine: let it work at the end of the turn. */
void amqp10_client_wake(struct amqp10_client *client);
/* Output that waits is still sent, if the server takes it within a few seconds. */
void amqp10_client_close(struct amqp10_client *client);
/* Give the connection up without a goodbye. */
void amqp10_client_fail(struct amqp10_client *client, const char *reason);

/* amqp10_client_login.c. The second returns the bytes that it has used; 0: it needs more. */
void amqp10_client_begin_login(struct amqp10_client *client);
size_t amqp10_client_log_in(struct amqp10_client *client, struct str input);

#endif
