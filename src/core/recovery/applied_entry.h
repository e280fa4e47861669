/* SPDX-License-Identifier: Apache-2.0 */
/* The entry of the cluster's metadata log that this node applied last. Its record stands before that of each declaration or
 * alteration of a queue, and of each change of a policy. So the log never has messages of a queue without saying which metadata they depend on. */
#ifndef TOKKI_CORE_RECOVERY_APPLIED_ENTRY_H
#define TOKKI_CORE_RECOVERY_APPLIED_ENTRY_H

#include "base/cursor.h"
#include "core/stage.h"
#include "storage/log/log.h"

/* All zero: none is known. */
struct applied_entry {
    uint64_t history; /* the generation of the cluster */
    uint64_t author;
    uint64_t place;
};

void applied_entry_stage(const struct stage *stage, const struct applied_entry *entry);
void applied_entry_gather(struct log_gather *gather, const struct applied_entry *entry);
/* Returns false if the record is malformed. The last record of a replay counts: no such change in the log is newer. */
bool applied_entry_read(struct applied_entry *entry, struct cursor *in);

#endif
