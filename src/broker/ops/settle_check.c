/* SPDX-License-Identifier: Apache-2.0 */
/* A commit waits for deliveries in doubt as long as any request waits for a leader. */
#include "broker/ops/settle_check.h"

#include "base/err.h"
#include "broker/remote/holdings.h"
#include "broker/remote/replicas.h"

void settle_check_add(struct settle_check *check, const struct session *session,
                      const struct ledger_run *run)
{
    enum delivery_fate fate = holdings_fate(session, run);

    check->worst = MAX(check->worst, fate);
}

int settle_check_verdict(struct settle_check *check, const struct session *session,
                         struct refusal *refusal)
{
    const struct settle_check found = *check;
    uint64_t now_ms = session->broker->shard->now_ms;
    uint64_t until_ms =
        found.patient_until_ms != 0 ? found.patient_until_ms : now_ms + REPLICA_PATIENCE_MS;

    *check = (struct settle_check){0};
    if (found.worst == DELIVERY_HELD)
        return 0;
    if (found.worst == DELIVERY_LOST || now_ms >= until_ms)
        return refuse_commit(refusal);
    check->patient_until_ms = until_ms;
    return ERR_AGAIN;
}
