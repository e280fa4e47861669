/* SPDX-License-Identifier: Apache-2.0 */
/* The broker counts and logs every message that it drops although nobody has asked for that. */
#ifndef TOKKI_BROKER_DROPS_H
#define TOKKI_BROKER_DROPS_H

#include "base/str.h"

struct node;

/* A TTL, a length limit, a purge and a reject ask for a drop, so they are not among these. The comments say which
 * object the log names. */
enum drop_reason {
    DROP_DEAD_LETTER_CYCLE,      /* the queue in which the message died */
    DROP_DEAD_LETTER_UNROUTABLE, /* likewise */
    DROP_DEAD_LETTER_REFUSED,    /* likewise */
    DROP_DELIVERY_LIMIT,         /* likewise */
    DROP_DELAYED_UNDELIVERABLE,  /* the delayed message exchange */
    DROP_TOO_COSTLY,             /* the exchange */
    DROP_MQTT_TOO_LARGE,         /* the client id */
    DROP_MQTT_INVALID_TOPIC,     /* likewise */
    DROP_MQTT_WILL,              /* the reason of the failure */
    DROP_DIRECT_REPLY,           /* why the requester does not get it */
    DROP_INTERNAL_OVERFLOW,      /* none: its owner logs it */
    DROP_REASONS,
};

void drops_init(struct node *node);

/* Counts one message and logs it at a bounded rate. `vhost` is empty if it is not known. Thread: any. */
void drops_note(const struct node *node, enum drop_reason reason, struct str vhost,
                struct str object);
/* Counts messages without logging them. Thread: any. */
void drops_count(const struct node *node, enum drop_reason reason, uint64_t count);

/* Returns the count since the node started. Thread: any. */
uint64_t drops_total(const struct node *node, enum drop_reason reason);
/* Returns the name that the API, the metrics and the log use. */
const char *drop_reason_name(enum drop_reason reason);

#endif
