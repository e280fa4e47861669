/* SPDX-License-Identifier: Apache-2.0 */
/* With --recover: which records of a damaged part are replayed. */
#ifndef TOKKI_CORE_RECOVERY_DOUBT_H
#define TOKKI_CORE_RECOVERY_DOUBT_H

#include "core/recovery/recovery.h"

/* Before log_replay: `log` salvages records for `recovery`, which it borrows until the replay has ended. */
void recovery_salvage_from(struct recovery *recovery, struct log *log);

#endif
