/* SPDX-License-Identifier: Apache-2.0 */
/* Before a commit in a cluster publishes anything, this checks that the deliveries which it settles are still its own. */
#ifndef TOKKI_BROKER_SETTLE_CHECK_H
#define TOKKI_BROKER_SETTLE_CHECK_H

#include "broker/session/session.h"

/* A commit settles last (transaction_run_last_step). If a queue has taken a worker's job back, the commit would store the
 * result and then fail, and the job's next delivery would double that result. A link or leader that fails during the commit
 * can still cause this.
 *
 * A check starts as all 0. Owner: the transaction. Thread: its session's shard. */
struct settle_check {
    enum delivery_fate worst;  /* of the deliveries that were added since the last verdict */
    uint64_t patient_until_ms; /* 0: the commit has not waited */
};

void settle_check_add(struct settle_check *check, const struct session *session,
                      const struct ledger_run *run);
/* Returns 0 if the commit may start, or ERR_REFUSED. After ERR_AGAIN the caller adds all deliveries again a moment later. */
MUST_CHECK int settle_check_verdict(struct settle_check *check, const struct session *session,
                                    struct refusal *refusal);

#endif
