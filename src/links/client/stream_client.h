/* SPDX-License-Identifier: Apache-2.0 */
/* The client's side of a stream protocol connection: socket, TLS, login and heartbeats. It never blocks. */
#ifndef TOKKI_LINKS_CLIENT_STREAM_CLIENT_H
#define TOKKI_LINKS_CLIENT_STREAM_CLIENT_H

#include "links/client/client_socket.h"
#include "links/client/stream_requests.h"

struct stream_client;

/* After `failed` or stream_client_close, only `closed` comes. */
struct stream_client_events {
    void (*opened)(struct stream_client *client);
    /* `fields` begin behind the version, and are borrowed for the call. */
    void (*frame)(struct stream_client *client, unsigned key, struct cursor fields);
    void (*failed)(struct stream_client *client, const char *reason);
    /* This comes at the end of a turn. The storage is free. */
    void (*closed)(struct stream_client *client);
};

enum stream_client_state {
    STREAM_CLIENT_CONNECTING,
    STREAM_CLIENT_GREETING,
    STREAM_CLIENT_OPEN,
    STREAM_CLIENT_DONE
};

/* Owner: whoever embeds it. Thread: its shard. Freed by: the owner, after `closed`. */
struct stream_client {
    const struct stream_client_events *events;
    enum stream_client_state state;
    unsigned step; /* of the handshake */
    struct address address;
    struct client_socket socket;
    uint8_t *input; /* heap; a chunk may be larger than a receive block */
    size_t input_len;
    size_t input_room;
    struct timer timer; /* for the login, and then for heartbeats */
    struct deferred finish;
};

/* Connects, in zeroed storage. ERR_USAGE: `why` says what is wrong, and no event comes. */
MUST_CHECK int stream_client_start(struct stream_client *client, struct shard *shard,
                                   const struct address *address,
                                   const struct stream_client_events *events,
                                   char why[TLS_ERROR_MAX]);
void stream_client_send(struct stream_client *client, struct writer frame);
void stream_client_fail(struct stream_client *client, const char *reason);
void stream_client_close(struct stream_client *client);

#endif
