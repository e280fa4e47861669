/* SPDX-License-Identifier: Apache-2.0 */
/* Each reason is asked directly, because protocols ask after every read. */
#include "broker/ops/congestion.h"

#include "broker/commit/durable.h"
#include "broker/exchange/dead_letter.h"
#include "broker/exchange/delayed_entry.h"
#include "broker/exchange/exchange_memory.h"
#include "broker/limits/share.h"
#include "broker/remote/failover.h"
#include "broker/session/mail.h"

/* A message goes to the log on its queue's shard. */
static bool logs_are_behind(const struct session *session)
{
    const struct broker_shard *here = session->broker;

    for (uint64_t rest = session->touched; rest != 0; rest &= rest - 1)
        if (durable_is_behind(here->node->brokers[__builtin_ctzll(rest)]))
            return true;
    return durable_is_behind(here);
}

static bool homes_are_behind(const struct session *session)
{
    return session->homes != 0 &&
           (session->homes &
            atomic_load_explicit(&session->broker->node->homes_behind, memory_order_relaxed));
}

/* Mail counts neither for max-bytes nor for the room on a disk. */
static bool outruns_limits(const struct session *session)
{
    return mail_is_behind(session->broker, session->touched) &&
           (session->broker->queues.is_disk_nearly_full ||
            (session->vhost && share_if_limited(session->vhost)));
}

bool session_is_congested(const struct session *session)
{
    return UNLIKELY(logs_are_behind(session) || dead_letters_are_behind(session) ||
                    homes_are_behind(session) || failover_is_behind(session) ||
                    memories_are_behind(session) || delayed_entry_is_behind(session) ||
                    outruns_limits(session) ||
                    session->over_quota_until_ms > session->broker->shard->now_ms) ||
           session_fills_rings(session);
}

/* The last one stays on the list, so that a connection with one busy session never changes it. */
bool connection_is_congested(struct connection *connection)
{
    LIST_FOR_EACH_SAFE (link, &connection->active_sessions) {
        if (session_is_congested(CONTAINER_OF(link, struct session, active)))
            return true;
        if (link->next != &connection->active_sessions)
            list_remove(link);
    }
    return false;
}
