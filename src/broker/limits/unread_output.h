/* SPDX-License-Identifier: Apache-2.0 */
/* Output cannot be paged out, so clients that have stopped reading could keep a memory alarm on for ever. Those that
 * hold most are closed then, which requeues their unacknowledged messages. */
#ifndef TOKKI_BROKER_UNREAD_OUTPUT_H
#define TOKKI_BROKER_UNREAD_OUTPUT_H

#include "core/queue/model/host.h"

struct broker_shard;
struct connection;
struct node;

struct unread_output {
    uint64_t total_bytes;
    uint64_t largest_bytes; /* of one connection */
};

/* Returns true if the memory alarm is on, and freeing unsent output could clear it. Any thread may call this function
 * and the next two. */
bool unread_output_may_matter(const struct node *node);
/* Returns which stored messages must wait, because output has taken this node far above its watermark. That ends, because
 * clients and other nodes either read or are disconnected. */
enum delivery_pause unread_output_own_pause(const struct node *node);
/* This also pauses large messages for the sake of another node, whose consumers would get them. */
enum delivery_pause unread_output_pause(const struct node *node);

/* Returns what waits for the clients of this shard that have stopped reading. */
struct unread_output unread_output_survey(const struct broker_shard *here);
/* Closes the largest of them if `of_node`, the survey of all shards, explains the memory alarm. */
void unread_output_relieve(struct broker_shard *here, struct unread_output of_node);
/* Returns the bytes that wait for the connection's client if it has stopped reading, and else 0. Thread: its shard. */
uint64_t unread_output_stopped_bytes(struct connection *connection);
/* Closes the connection if its client has stopped reading. Thread: its shard. */
void unread_output_close_if_stopped(struct connection *connection);

#endif
