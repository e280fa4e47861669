/* SPDX-License-Identifier: Apache-2.0 */
/* An AMQP 0-9-1 connection to another broker, and the ends that use its channels. */
#ifndef TOKKI_LINKS_ENDPOINT_REMOTE_CONNECTION_H
#define TOKKI_LINKS_ENDPOINT_REMOTE_CONNECTION_H

#include "links/client/amqp_client.h"
#include "links/endpoint/end.h"

struct remote_connection;
struct remote_channel;

struct remote_channel_events {
    /* The connection is open, and the channel has its number. */
    void (*connected)(struct remote_channel *channel);
    void (*method)(struct remote_channel *channel, uint16_t number, uint32_t method,
                   const union amqp_args *args);
    void (*content)(struct remote_channel *channel, const struct amqp_frame *frame);
    /* Only an end that shares nothing gets these two events of its client (amqp_client.h). */
    bool (*is_urgent)(struct remote_channel *channel, uint32_t method, const union amqp_args *args);
    void (*received)(struct remote_channel *channel);
    /* The server has ended a connection that is not shared with a bare INTERNAL_ERROR. The end fails or reconnects. */
    void (*crashed)(struct remote_channel *channel, const char *reason);
    /* This comes at the end of the turn of remote_channel_leave. The storage is free. */
    void (*left)(struct remote_channel *channel);
};

/* An end's place on a connection. An end that shares nothing gets the frames of all channels.
 * Owner: the end. Thread: its shard. */
struct remote_channel {
    struct end *end;
    const struct remote_channel_events *events;
    bool needs_close; /* The end has sent channel.open, and the server has not closed it since. */

    /* The connection sets the rest. */
    struct remote_connection *connection;
    struct amqp_client *client;
    uint16_t number;
    uint64_t excess_bytes; /* delivered since the end was paused */
    struct list link;
    struct deferred leaving;
};

/* Finds a connection with the address's sharing key, or opens one. False: `why` says what is wrong. */
MUST_CHECK bool remote_channel_join(struct remote_channel *channel, const struct address *address,
                                    struct str title, char why[END_ERROR_MAX]);
/* Moves the channel from its crashed connection to a new one. False: `why` says what is wrong. */
MUST_CHECK bool remote_channel_reconnect(struct remote_channel *channel, char why[END_ERROR_MAX]);
/* Takes the place of a channel that shares nothing, and that leaves in this turn. The heir is connected when the server has
 * closed that channel. */
void remote_channel_inherit(struct remote_channel *heir, const struct remote_channel *channel);
/* The connection closes with its last end. */
void remote_channel_leave(struct remote_channel *channel);
/* Call this when the end was paused or resumed. */
void remote_channel_update_pause(struct remote_channel *channel);
/* Call this after a publish. */
void remote_channel_update_flow(struct remote_channel *channel);
/* Returns an equal part of the connection's output for each of its ends. The end must not have left. */
uint64_t remote_channel_unsent_bytes(const struct remote_channel *channel);

#endif
