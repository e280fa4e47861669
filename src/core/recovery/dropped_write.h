/* SPDX-License-Identifier: Apache-2.0 */
/* Which queues had messages in the incomplete last write that a start drops (storage/FORMAT.md, rule R4). */
#ifndef TOKKI_CORE_RECOVERY_DROPPED_WRITE_H
#define TOKKI_CORE_RECOVERY_DROPPED_WRITE_H

#include "core/recovery/recovery.h"

/* Sets `dropped` in the queues' models, and tells the log of a write whose header is missing. Every queue gets a model, so
 * this is called when the models have become queues, and before log_start. */
void recovery_count_dropped(struct recovery *recovery, struct log *log);

#endif
