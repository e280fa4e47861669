/* SPDX-License-Identifier: Apache-2.0 */
/* AMQP does not show the limits of a remote queue. The command writes them into the shovel's definition, and the
 * snapshots of a forwarding keep them current. */
#include "links/run/stricter_limit.h"

#include "core/queue/model/queue.h"
#include "core/table.h"
#include "links/run/listed_limits.h"

bool stricter_limit_is_possible(const struct queue_effective *local)
{
    return local->ttl_ms != QUEUE_NO_TTL || effective_drops_oldest(local);
}

const char *stricter_limit_find(const struct queue_effective *local, struct str remote,
                                bool is_source_local)
{
    bool drops = local->overflow == OVERFLOW_DROP_HEAD;
    const struct {
        const char *key;
        uint64_t value;
    } limits[] = {
        {"max-length", drops ? local->max_length : QUEUE_NO_LIMIT},
        {"max-length-bytes", drops ? local->max_bytes : QUEUE_NO_LIMIT},
        {"message-ttl", local->ttl_ms},
    };

    for (size_t i = 0; i < ARRAY_LEN(limits); i++) {
        uint64_t here = MIN(limits[i].value, (uint64_t)LISTED_NEVER_REACHED);
        uint64_t there;
        int64_t given;

        if (!table_find_integer(remote, str_from_c(limits[i].key), &given))
            continue;
        there = MIN((uint64_t)given, (uint64_t)LISTED_NEVER_REACHED);
        if (is_source_local ? there < here : here < there)
            return limits[i].key;
    }
    return NULL;
}
