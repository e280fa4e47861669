/* SPDX-License-Identifier: Apache-2.0 */
/* Message sizes: how many publishes of clients had bodies of which size. */
#ifndef TOKKI_BROKER_MESSAGE_SIZES_H
#define TOKKI_BROKER_MESSAGE_SIZES_H

#include "base/histogram.h"

struct broker_shard;
struct session;

/* RabbitMQ's ranges. */
extern const struct histogram_ranges message_size_ranges;

void message_sizes_init(struct broker_shard *here);
/* What the sessions of this shard have counted: a histogram for each of the PROTOCOL_LABELS. */
struct histogram *message_sizes_of(const struct broker_shard *here);

/* A publisher mostly sends bodies of one size after the other, so only a change is noted: the publishes of `session` so
 * far had the size of its route cache, and those from now on have this one. It has a route cache. */
void message_sizes_change(struct session *session, uint32_t body_bytes);
/* Somebody wants to know: all publishes so far are counted. */
void message_sizes_count(struct session *session);

#endif
