/* SPDX-License-Identifier: Apache-2.0 */
/* Receipts say which numbered publishes a lane of a replicated queue has taken, and at which sequences. */
#ifndef TOKKI_CORE_QUEUE_RECEIPTS_H
#define TOKKI_CORE_QUEUE_RECEIPTS_H

#include "core/receipt.h"

/* A receipt outlives its message, since the confirm may be lost after a consumer has acknowledged the message. It goes
 * when its sender's floor has passed it, when the sender has ended, or when its sequences are cut off. So there are never
 * more receipts than senders had unanswered publishes. Only those of a restore stay until a purge, since nobody tells of its end. */

/* All 0: there are none. Owner: who embeds it. Freed by: receipts_clear. */
struct receipts {
    struct sender_receipts *senders;
    uint32_t count;
};

/* Its sequences follow those of all earlier receipts. */
void receipts_add(struct receipts *receipts, const struct receipt *receipt);
/* Forget the sequences from `sequence` on. */
void receipts_cut(struct receipts *receipts, uint64_t sequence);
/* Forget the senders of the nodes for which `has_node` says false. */
void receipts_keep_nodes(struct receipts *receipts, bool (*has_node)(void *context, uint32_t node),
                         void *context);
void receipts_clear(struct receipts *receipts);

enum number_state receipts_look_up(const struct receipts *receipts, struct sender_id sender,
                                   uint64_t number);
/* Forgets the numbers of one restore. `*out` is a receipt that does the same when it is added. False: none has any. */
bool receipts_end_a_restore(struct receipts *receipts, struct receipt *out);
/* The sequence behind the last one that came from a backup; or 0. */
uint64_t receipts_end_of_restores(const struct receipts *receipts);
/* Find the receipt with the lowest sequences from `sequence` on. False: there is none. */
bool receipts_next(const struct receipts *receipts, uint64_t sequence, struct receipt *out);

/* The part of `receipt` that lies within the sequences [first, end). They must overlap. */
struct receipt receipt_part(const struct receipt *receipt, uint64_t first, uint64_t end);
#endif
