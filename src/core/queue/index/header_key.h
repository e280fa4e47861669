/* SPDX-License-Identifier: Apache-2.0 */
/* The key by which queues and exchanges with x-message-deduplication know a message. */
#ifndef TOKKI_CORE_QUEUE_HEADER_KEY_H
#define TOKKI_CORE_QUEUE_HEADER_KEY_H

#include "core/message.h"
#include "core/message_key.h"

/* Returns false if the message has no x-deduplication-header. Its bytes must be in memory. */
bool message_key_read(const struct message *message, struct message_key *out);

#endif
