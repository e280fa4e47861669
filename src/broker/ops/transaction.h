/* SPDX-License-Identifier: Apache-2.0 */
/* Transactions in the log: all or nothing over every queue on every shard that one commit touches. */
#ifndef TOKKI_BROKER_TRANSACTION_H
#define TOKKI_BROKER_TRANSACTION_H

#include "broker/ops/operation_barrier.h"
#include "broker/session/session.h"

/* What this session publishes and settles from here on is one transaction, until transaction_end. Both in
 * one go of the session's shard. */
void transaction_begin(struct session *session);
/* `barrier`, which is not started yet, ends it: done when every shard has staged its part, behind them stands
 * the commit record, and that is durable. */
void transaction_end(struct session *session, struct barrier *barrier);

/* Run barrier->last_step within its transaction. The barrier must then visit the shards that the step has reached.
 *
 * A transaction can fail in part, because a queue may be full, and other nodes commit their parts by themselves. So if it
 * has publishes, it must settle in that step, and only if all of them were taken. Else a worker's message could be gone
 * although its result was never stored. */
void transaction_run_last_step(struct barrier *barrier, struct broker_shard *here);
/* The barrier is on this shard: all that its transaction has done here is staged. */
void transaction_passes(struct barrier *barrier, struct broker_shard *here);
/* Writes the commit record, when there is anything to commit, and returns the barrier when that is durable. */
void transaction_commit(struct barrier *barrier, struct broker_shard *here);

/* Have all transactions up to `limit` that were begun on this shard ended? */
bool transactions_are_over(const struct broker_shard *here, uint64_t limit);
/* Call `on_commit` once, when the next of them has staged its commit record. Only one caller may wait at a time. */
void transactions_await_commit(struct broker_shard *here,
                               void (*on_commit)(struct broker_shard *here, void *context),
                               void *context);

void transactions_init(struct broker_shard *here);
void transactions_free(struct broker_shard *here);

#endif
