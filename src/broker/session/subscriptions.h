/* SPDX-License-Identifier: Apache-2.0 */
/* The subscriptions of a session, found by tag, by id and by queue. Thread: the session's shard. */
#ifndef TOKKI_BROKER_SUBSCRIPTIONS_H
#define TOKKI_BROKER_SUBSCRIPTIONS_H

#include "broker/session/session.h"

/* Its session, tag and id are set. */
void subscriptions_add(struct subscription *subscription);
void subscriptions_remove(struct subscription *subscription);

/* It has its consumer, and enters the ring of `peers`. Leaving is fine for one that is in none. */
void subscriptions_join_peers(struct subscription *subscription);
void subscriptions_leave_peers(struct subscription *subscription);
/* Returns the subscription that has this consumer of `queue` now, or NULL. */
struct subscription *subscriptions_find_consumer(struct session *session, struct queue_ref queue,
                                                 struct consumer_ref consumer);

/* What listings and events tell of a subscription. The stream protocol's are shown as their client has asked for them,
 * and not as the broker reads the stream for them. */
struct subscription_description {
    bool is_listed;
    bool no_ack;
    uint32_t prefetch;
    struct str arguments;   /* borrowed */
    enum activity in_group; /* known for a single active consumer of the stream protocol */
};

struct subscription_description subscription_describe(const struct subscription *subscription);

#endif
