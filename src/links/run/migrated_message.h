/* SPDX-License-Identifier: Apache-2.0 */
/* What a migration must change in a message, so that it works on the broker where it arrives. */
#ifndef TOKKI_LINKS_RUN_MIGRATED_MESSAGE_H
#define TOKKI_LINKS_RUN_MIGRATED_MESSAGE_H

#include "links/run/bridge.h"

/* Two TokkiMQs have direct reply-to addresses of one form. This suffix marks those of the other one. */
#define REMOTE_REPLY_SUFFIX ".remote"

/* Each text is a list of names with spaces between them. */
struct migration_changes {
    struct str unwanted_headers;  /* The migration itself has caused them. */
    struct str filter_properties; /* One of them has the stream filter value of a message. */
    bool is_from_tap;             /* The tap adds x-delivery-count to a redelivery. */
};

/* Adapts a delivery, and passes it to the bridge's mover. Returns false if the message has lost fields of
 * AMQP 1.0 by this. */
bool migrated_message_forward(struct bridge *bridge, struct parcel *parcel, uint64_t tag,
                              const struct migration_changes *changes);

/* Returns a reply address without REMOTE_REPLY_SUFFIX. */
struct str migrated_message_remote_address(struct str address);

#endif
