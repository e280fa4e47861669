/* SPDX-License-Identifier: Apache-2.0 */
/* This keeps the consumer of a remote AMQP 0-9-1 source usable while its link is stalled.
 *
 * No prefetch limits a no-ack consumer, so its whole queue would move into the spool, where a stop loses it. A substitute
 * with acks and a prefetch of 1 therefore replaces it until the spool is empty. The queue always has one of the two, so
 * it neither expires nor is deleted.
 *
 * A consumer timeout closes the channel. The link should reconnect at once if its queue still exists, because the queue may
 * expire. But if the timeout has deleted the queue, the spool has the only copies. A passive declaration tells which it is. */
#ifndef TOKKI_LINKS_ENDPOINT_REMOTE_CONSUMER_H
#define TOKKI_LINKS_ENDPOINT_REMOTE_CONSUMER_H

#include "links/endpoint/remote_connection.h"

/* That declaration uses this channel. Its success is the only reply that the end gets from it. */
#define REMOTE_CONSUMER_CHECK_CHANNEL 3

/* Owner: a remote end. Thread: its shard. Freed by: remote_consumer_fini. */
struct remote_consumer {
    struct remote_channel *channel;
    struct amqp_basic_consume request; /* Its texts are on the heap. */
    uint16_t prefetch;
    uint32_t own_replies; /* So many basic.qos-ok are due that the end's owner has not asked for. */
    bool is_running;
    bool is_substituted;
    bool checks_queue; /* The spool has a consumer timeout. */
    struct timer timer;
};

void remote_consumer_init(struct remote_consumer *consumer, struct remote_channel *channel);
void remote_consumer_fini(struct remote_consumer *consumer);

/* Call this before a request of the end's owner is sent. */
void remote_consumer_note_request(struct remote_consumer *consumer, uint32_t method,
                                  const union amqp_args *args);
/* Call this for each reply. Returns false if it is not for the end's owner. */
MUST_CHECK bool remote_consumer_note_reply(struct remote_consumer *consumer, uint32_t method,
                                           const union amqp_args *args);
/* Call this when the spool has grown or shrunk. */
void remote_consumer_follow_spool(struct remote_consumer *consumer);
/* Call this with the consumer tag of each delivery. */
void remote_consumer_note_delivery(const struct remote_consumer *consumer, struct str tag);
/* This is amqp_client_events.is_urgent. */
MUST_CHECK bool remote_consumer_is_urgent(struct remote_consumer *consumer, uint32_t method,
                                          const union amqp_args *args);

/* Returns whether a server has closed a channel because of its consumer timeout. */
bool remote_consumer_has_timed_out(const struct amqp_channel_close *close);
/* Consumes again after the channel was reopened. */
void remote_consumer_restart(struct remote_consumer *consumer);

#endif
