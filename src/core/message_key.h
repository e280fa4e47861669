/* SPDX-License-Identifier: Apache-2.0 */
/* The deduplication key of a message, as the message store records it. */
#ifndef TOKKI_CORE_MESSAGE_KEY_H
#define TOKKI_CORE_MESSAGE_KEY_H

#include <stdint.h>

#include "base/str.h"

struct message;
struct table_value;

/* Stands for the value of the header x-deduplication-header: 128 bits of a hash, the same in every
 * process, since the log has it. All zero: there is no such header. */
struct message_key {
    uint64_t word[2];
    uint64_t expires_ms; /* wall clock, for the keys of an exchange; 0: never */
};

/* Returns the key of any value. Keys with different `scope` differ; deduplication uses the empty one. */
struct message_key message_key_of(const struct table_value *value, struct str scope);

#endif
