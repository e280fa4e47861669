/* SPDX-License-Identifier: Apache-2.0 */
/* The number of a queue's messages that users are told: in listings, sums, metrics, alerts and previews. */
#ifndef TOKKI_CORE_QUEUE_TOTAL_H
#define TOKKI_CORE_QUEUE_TOTAL_H

#include "core/queue/model/queue.h"

/* Returns whether a dead letter that no queue takes is kept and retried under these settings. */
static inline bool dead_letters_are_kept(const struct queue_effective *effective)
{
    return effective->dead_letter_exchange.data &&
           effective->dead_letter_strategy == DEAD_LETTERS_AT_LEAST_ONCE &&
           effective->overflow == OVERFLOW_REJECT_PUBLISH;
}

/* Kept dead letters count as messages, as in RabbitMQ. Other dead letters are gone soon. */
static inline uint64_t queue_total(const struct queue *queue, const struct queue_counts *counts)
{
    return counts->ready + counts->unacked + counts->delayed +
           (dead_letters_are_kept(&queue->settings.effective) ? counts->dead : 0);
}

#endif
