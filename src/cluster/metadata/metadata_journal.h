/* SPDX-License-Identifier: Apache-2.0 */
/* A node's own copy of the metadata that an external etcd holds: a state, and the entries that the node has applied since.
 *
 * Such a node has no etcd files of its own, and its message store does not say where queues and replicas are. Without the
 * journal, a power cut that also takes etcd's data would leave no node that could be forced to start.
 *
 * A thread writes and syncs each entry at once, but nothing waits for it. So a slow disk delays no declaration, and a crash can
 * lose the entries of the last moment. */
#ifndef TOKKI_CLUSTER_METADATA_JOURNAL_H
#define TOKKI_CLUSTER_METADATA_JOURNAL_H

#include "cluster/metadata/agreement.h"

#define METADATA_JOURNAL_FILE "cluster.journal"

/* Owner: whoever applies the entries. Thread: one at a time. Freed by: metadata_journal_close. */
struct metadata_journal;

/* The file of an earlier run stays until the first state is written. `history` is that of the roll. Errors: -errno. */
MUST_CHECK int metadata_journal_open(const char *directory, uint64_t history,
                                     struct metadata_journal **out);
/* Writes what is still waiting. NULL is fine. */
void metadata_journal_close(struct metadata_journal *journal);

/* Returns true at first, when the entries have outgrown the state, and some seconds after a failed write. */
bool metadata_journal_needs_state(struct metadata_journal *journal);
/* Replaces all that the journal has by `state`, which holds the entries up to `place`. */
void metadata_journal_begin(struct metadata_journal *journal, uint64_t place, struct str state);
void metadata_journal_add(struct metadata_journal *journal, const struct agreed_entry *entry);

struct journaled_metadata {
    uint64_t place;       /* of the last change */
    struct str state;     /* as catalog_state_write makes it; the caller frees it */
    size_t ignored_bytes; /* at the end of the file, from an incomplete write or from damage */
};

/* Adds the entries of the file to its state. ERR_NOT_FOUND: there is no journal of that history. ERR_CORRUPT: the state is
 * damaged, or a newer version has written it. Other errors: -errno. */
MUST_CHECK int metadata_journal_read(const char *directory, uint64_t history,
                                     struct journaled_metadata *out);
/* Removes the file, if there is one. Errors: -errno. */
MUST_CHECK int metadata_journal_erase(const char *directory);

#endif
