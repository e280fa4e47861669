/* SPDX-License-Identifier: Apache-2.0 */
/* A seal is a header that takes a message's user id and MQTT properties through the other broker and back. */
#ifndef TOKKI_LINKS_RUN_SEAL_H
#define TOKKI_LINKS_RUN_SEAL_H

#include "links/run/bridge.h"

#define SEAL_HEADER "x-tokki-seal"

/* Clients of the other broker can set any header. So a seal is signed together with its message, by a key that only the
 * memory of the bridge's host has. Both functions work on the bridge's rewrite. */

/* `props` are those that the message had before. Returns false if it has lost nothing that a seal could keep. */
bool seal_add(struct bridge *bridge, const struct message_draft *message,
              const struct content_props *props);
/* Restores what a valid seal has kept. `headers` are those that the message came with. */
void seal_open(struct bridge *bridge, const struct message_draft *message, struct str headers);

#endif
