/* SPDX-License-Identifier: Apache-2.0 */
/* The newest lines of the audit log, kept so that a flood of records pushes out only its own. */
#ifndef TOKKI_BASE_LOGGER_AUDIT_MEMORY_H
#define TOKKI_BASE_LOGGER_AUDIT_MEMORY_H

#include "base/str.h"

/* When the memory is full, the owner with the most bytes loses the oldest line of its most frequent action. So a user can
 * hide neither what others did, nor a deletion behind purges.
 *
 * Owner: who embeds it; all zero is empty. Thread: one at a time. Freed by: nobody, it lasts as long as the process. */
struct audit_memory {
    struct audit_series *first;
    size_t bytes; /* of all lines, with a line break each */
    uint64_t added;
};

#define AUDIT_MEMORY_BYTES (1U << 20)

/* Keeps a copy of one audit record. `owner` is a hash of who caused it, and `action` a hash of what was done. */
void audit_memory_add(struct audit_memory *memory, uint64_t owner, uint64_t action,
                      struct str line);
/* Writes `memory->bytes` bytes at `*at`, and advances it. The lines come in no particular order. */
void audit_memory_copy(const struct audit_memory *memory, char **at);

#endif
