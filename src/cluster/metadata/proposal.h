/* SPDX-License-Identifier: Apache-2.0 */
/* Proposals: commands of the catalog as the nodes of a cluster agree on them, and the whole catalog for a node that joins. */
#ifndef TOKKI_CLUSTER_PROPOSAL_H
#define TOKKI_CLUSTER_PROPOSAL_H

#include "core/catalog/command_codec.h"

/* Each node applies the same proposals in the same order, so the catalogs are equal (core/catalog/README.md, invariant 7). A
 * proposal is what a client wished: the catalog decides when it is applied. So it has what a record of the log lacks: the
 * condition, the vhost's incarnation, the owner of an exclusive queue; and no incarnation yet. */

/* Exact length of the encoding. Borrows. */
MUST_CHECK size_t proposal_size(const struct catalog_command *command);
/* Latches `w->failed` as catalog_command_encode does. Shard and slot of a queue are left out: each node finds its own. */
void proposal_encode(const struct catalog_command *command, struct writer *w);
/* As catalog_command_decode. */
MUST_CHECK int proposal_decode(struct str bytes, struct catalog_command *out,
                               struct catalog_command_scratch *scratch);
/* Decodes, applies and commits a proposal, in a catalog that no node runs on. ERR_CORRUPT: it is none. Thread: the writer. */
MUST_CHECK int proposal_apply(struct str bytes, struct catalog *catalog);

/* All that `catalog` has, durable or not; heap, the caller's. Thread: the catalog's writer. */
struct str catalog_state_write(const struct catalog *catalog);
/* Build that up in an empty catalog. ERR_CORRUPT: it is none; the catalog has a part of it. Thread: the writer; it commits. */
MUST_CHECK int catalog_state_read(struct str state, struct catalog *catalog);
/* The last incarnation of the catalog that `state` holds; 0: it is none. */
uint64_t catalog_state_last_incarnation(struct str state);

#endif
