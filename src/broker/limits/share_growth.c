/* SPDX-License-Identifier: Apache-2.0 */
/* Each bound follows from share_allowance, so a vhost exceeds max-bytes by no more than a small multiple of that. */
#include "broker/limits/share_growth.h"

#include "base/log.h"
#include "core/queue/index/entries.h"

/* A connection's parse ends after this much work. */
#define WORK_PER_ALLOWANCE 65536U
/* All messages of a full vhost can then die into an exchange with two queues, and most with three. */
#define PASSING_ALLOWANCES 2U
/* What an offset takes beside its name: a chunk of its own, or an entry in memory. */
#define OFFSET_BYTES 128U

/* ---- copies ---- */

static uint64_t further_bytes(const struct message *message, uint32_t copies)
{
    return copies > 1 ? (copies - 1) * (uint64_t)entry_bytes(message) : 0;
}

bool share_copies_fit(const struct vhost *vhost, const struct message *message, uint32_t copies)
{
    const struct share *share = vhost ? share_if_limited(vhost) : NULL;

    return !share || further_bytes(message, copies) <= share_allowance(share);
}

uint64_t share_work_of_copies(const struct vhost *vhost, const struct message *message,
                              uint32_t copies)
{
    const struct share *share = share_if_limited(vhost);

    return share ? further_bytes(message, copies) / (share_allowance(share) / WORK_PER_ALLOWANCE)
                 : 0;
}

uint64_t share_growth_at_commit(const struct message *message, uint32_t copies, uint32_t queues)
{
    return further_bytes(message, copies) +
           (queues > 1 ? (queues - 1) * (uint64_t)QUEUE_ENTRY_BYTES : 0);
}

/* ---- what passes the limit ---- */

bool share_lets_pass(const struct vhost *vhost, uint64_t bytes)
{
    struct share *share = vhost->share;

    if (LIKELY(!(vhost->alarms & ALARMS_OF_VHOST)))
        return true;
    if (share->passed_bytes >= PASSING_ALLOWANCES * share_allowance(share))
        return false;
    share->passed_bytes += bytes;
    return true;
}

bool share_is_full_without(const struct vhost *vhost, uint64_t bytes, uint64_t replica_bytes)
{
    const struct share *share = share_if_limited(vhost);

    return share &&
           (((vhost->alarms & ALARM_FAR_SHARE) && share->remote_excess_bytes >= replica_bytes) ||
            share->firm_bytes >= share->limit_bytes + bytes);
}

bool share_is_far_beyond_without(const struct vhost *vhost, uint64_t bytes)
{
    const struct share *share = share_if_limited(vhost);

    return share && share->firm_bytes >
                        share->limit_bytes + PASSING_ALLOWANCES * share_allowance(share) + bytes;
}

bool share_lets_offset_pass(const struct vhost *vhost, struct str stream, struct str name)
{
    if (share_lets_pass(vhost, OFFSET_BYTES + name.len))
        return true;
    log_warn_rarely("a stream offset is not stored, because its vhost has gone on storing them "
                    "far beyond max-bytes; delete streams or raise the limit",
                    "stream='%.*s' vhost='%.*s'", STR_ARG(stream), STR_ARG(vhost->name));
    return false;
}
