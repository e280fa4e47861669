/* SPDX-License-Identifier: Apache-2.0 */
/* An x-lvc exchange routes like a direct one, and gives each new binding the last message with the binding's key. */
#ifndef TOKKI_BROKER_EXCHANGE_LAST_VALUES_H
#define TOKKI_BROKER_EXCHANGE_LAST_VALUES_H

#include "broker/exchange/exchange_memory.h"

struct exchange_memory;

/* The messages reach the memory queue as those of a recent history do (shared_history.c). A binding takes three steps. The
 * first and the last run on the shard that routes the exchange's messages, so a stored value never follows a newer one that
 * this node has routed. */
void last_value_begin_replay(struct broker_shard *here, struct history_replay *replay);
/* This runs where memory_find_history leads. It returns false while the message is being read from the disk. */
MUST_CHECK bool last_value_read(struct broker_shard *here, struct history_replay *replay);
/* Sends the value to `exchange` or `queue`. Both are NULL if the destination is gone. */
void last_value_end_replay(struct broker_shard *here, struct history_replay *replay,
                           const struct vhost_view *view, const struct exchange *exchange,
                           const struct queue_ref *queue);
/* The exchange routes `message` now, so the bindings with its keys no longer need a stored value. */
void last_value_overtake(struct broker_shard *here, const struct exchange_memory *memory,
                         const struct message *message);

/* Each key of CC and BCC stores a copy of the message, so only this many are remembered. */
#define LAST_VALUE_COPIES_MAX 64U
/* Fills `keys` with these keys, which borrow from the message, and returns their number. */
uint32_t last_value_copy_keys(const struct message *message,
                              struct str keys[LAST_VALUE_COPIES_MAX]);

#endif
