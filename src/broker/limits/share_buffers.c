/* SPDX-License-Identifier: Apache-2.0 */
/* Blocked connections ask again by a timer, so nobody has to wake them when a turn ends. */
#include "broker/limits/share_buffers.h"

#include "broker/limits/share.h"

/* A vhost without the limit counts nothing. */
static uint64_t bytes_to_count(struct share_buffers *buffers, const struct vhost *vhost,
                               uint64_t bytes)
{
    struct share *share = vhost ? share_if_limited(vhost) : NULL;

    if (!share)
        return 0;
    buffers->share = share;
    return bytes;
}

static void recount(struct share_buffers *buffers, const struct vhost *vhost, enum share_kind kind,
                    uint64_t *counted_bytes, uint64_t bytes)
{
    bytes = bytes_to_count(buffers, vhost, bytes);
    if (bytes != *counted_bytes)
        share_recount_kind(buffers->share, kind, *counted_bytes, bytes);
    *counted_bytes = bytes;
}

void share_buffers_count_incoming(struct share_buffers *buffers, const struct vhost *vhost,
                                  uint64_t bytes)
{
    recount(buffers, vhost, SHARE_INCOMING, &buffers->incoming_bytes,
            bytes < SHARE_INCOMING_MIN ? 0 : bytes);
    for (size_t i = 0; i < ARRAY_LEN(buffers->turn_bytes); i++) {
        if (buffers->incoming_bytes >= buffers->turn_bytes[i])
            continue;
        buffers->turn_bytes[i] = 0;
        buffers->share->is_turn_taken[i] = false;
    }
}

void share_buffers_count_outgoing(struct share_buffers *buffers, const struct vhost *vhost,
                                  uint64_t bytes)
{
    recount(buffers, vhost, SHARE_OUTGOING, &buffers->outgoing_bytes, bytes);
}

void share_buffers_count_unread(struct share_buffers *buffers, const struct vhost *vhost,
                                uint64_t bytes)
{
    bytes = bytes_to_count(buffers, vhost, bytes);
    if (bytes != buffers->unread_bytes)
        share_output_recount(buffers->share, buffers->unread_bytes, bytes);
    buffers->unread_bytes = bytes;
}

bool share_buffers_may_finish(struct share_buffers *buffers, bool is_transaction)
{
    if (buffers->incoming_bytes == 0 || (!is_transaction && buffers->share->is_full))
        return false;
    if (buffers->turn_bytes[is_transaction] == 0 &&
        !atomic_exchange(&buffers->share->is_turn_taken[is_transaction], true))
        buffers->turn_bytes[is_transaction] = buffers->incoming_bytes;
    return buffers->turn_bytes[is_transaction] != 0;
}

bool share_buffers_are_excessive(const struct share_buffers *buffers)
{
    const struct share *share = buffers->share;

    return buffers->incoming_bytes > 0 &&
           buffers->incoming_bytes >
               share_allowance(share) + node_limits(share->node)->message_max_bytes;
}

void share_buffers_fini(struct share_buffers *buffers)
{
    share_buffers_count_incoming(buffers, NULL, 0);
    share_buffers_count_outgoing(buffers, NULL, 0);
    share_buffers_count_unread(buffers, NULL, 0);
}
