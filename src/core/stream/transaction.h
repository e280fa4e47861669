/* SPDX-License-Identifier: Apache-2.0 */
/* The entries of a transaction stay invisible until its commit record is durable, so that a start can undo them. */
#ifndef TOKKI_CORE_STREAM_TRANSACTION_H
#define TOKKI_CORE_STREAM_TRANSACTION_H

#include "core/stream/host.h"

/* A transaction's entries get chunks of their own, and a record in front of each names the transaction. The stream
 * does not commit beyond the first such chunk, so neither readers nor files get it or anything behind it. Publishers
 * behind it are still confirmed: a start that undoes the chunk keeps theirs (tape_undo).
 *
 * A replicated stream only gives the entries their own chunks. Its other replicas know nothing of this node's
 * transactions, so they could not undo them. */

/* Stages all that the transaction has published on this shard; the commit record may follow. Returns whether streams
 * wait for stream_host_end_transaction. */
bool stream_host_stage_transaction(struct stream_host *host, uint64_t transaction);
/* Stages what was published outside the transaction too, so that it precedes the commit record in the log. */
void stream_host_close_chunks(struct stream_host *host);
/* The commit record is durable. */
void stream_host_end_transaction(struct stream_host *host, uint64_t transaction);

#endif
