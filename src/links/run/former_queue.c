/* SPDX-License-Identifier: Apache-2.0 */
/* Any of several requests may be refused, so a refusal is recognised by the name in its text. */
#include "links/run/former_queue.h"

#include <stdio.h>

static bool quotes_queue_or_collector(const char *reason, const char *queue)
{
    static const char *const suffixes[] = {"", " A", " B"};
    char quoted[256 + sizeof "' A'"];

    for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
        snprintf(quoted, sizeof quoted, "'%s%s'", queue, suffixes[i]);
        if (strstr(reason, quoted))
            return true;
    }
    return false;
}

/* Any other refusal clears `refused`. So a user who has lost all permissions for a while does not give up the backlog. */
static void note_refusal(struct exchange_link *link, const char *reason)
{
    struct upstream_queue *queue = &link->queue;
    bool has_former_name = strcmp(queue->cluster_name, link->cluster_name) != 0;

    if (queue->is_renamed && quotes_queue_or_collector(reason, queue->former))
        memcpy(queue->refused, queue->former, sizeof queue->former);
    else if (has_former_name && quotes_queue_or_collector(reason, queue->name))
        memcpy(queue->refused, queue->name, sizeof queue->name);
    else
        queue->refused[0] = '\0';
}

void former_queue_note_failure(struct bridge *bridge, const struct end *end, const char *reason)
{
    if (!bridge->mover.has_source || end != bridge->mover.source)
        return;
    if (strstr(reason, "ACCESS_REFUSED"))
        note_refusal(exchange_link_of(bridge), reason);
}
