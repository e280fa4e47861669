/* SPDX-License-Identifier: Apache-2.0 */
/* What a migration must change in a message, so that it works on the broker where it arrives. */
#ifndef TOKKI_LINKS_RUN_MIGRATED_MESSAGE_H
#define TOKKI_LINKS_RUN_MIGRATED_MESSAGE_H

#include "links/run/bridge.h"

/* Two TokkiMQs have direct reply-to addresses of one form. This suffix marks those of the other one. */
#define REMOTE_REPLY_SUFFIX ".remote"

/* Adapts a delivery, and passes it to the bridge's mover. `unwanted_headers` names headers that the
 * migration itself has caused, with spaces between them. */
void migrated_message_forward(struct bridge *bridge, struct parcel *parcel, uint64_t tag,
                              struct str unwanted_headers);

/* Returns a reply address without REMOTE_REPLY_SUFFIX. */
struct str migrated_message_remote_address(struct str address);

#endif
