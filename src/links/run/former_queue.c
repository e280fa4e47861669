/* SPDX-License-Identifier: Apache-2.0 */
/* AMQP only counts a queue's consumers, so time alone tells a rival from the link's own last connection. */
#include "links/run/former_queue.h"

#include <stdio.h>

/* The consumer of a connection that was closed in good order is gone after this time. */
#define CLOSE_MS 5000U
/* While the link empties the former queue, it counts that queue's consumers at this interval. */
#define RECOUNT_MS 1000U

static uint64_t now_ms(const struct bridge *bridge)
{
    return bridge_broker(bridge)->shard->now_ms;
}

/* ---- rivals ---- */

/* A source keeper's placeholder is a consumer of the link itself, so the wait begins when it has gone. */
static bool has_rival_stayed(struct bridge *bridge)
{
    struct upstream_queue *queue = &exchange_link_of(bridge)->queue;

    if (queue->rival_seen_ms == 0 || bridge->keeper.placeholder || bridge->keeper.next_placeholder)
        queue->rival_seen_ms = now_ms(bridge);
    return now_ms(bridge) >= MAX(queue->rival_seen_ms + CLOSE_MS, queue->lingers_until_ms);
}

bool former_queue_has_rival(struct bridge *bridge, uint32_t consumer_count)
{
    if (consumer_count > 0)
        return has_rival_stayed(bridge);
    exchange_link_of(bridge)->queue.rival_seen_ms = 0;
    return false;
}

static void on_counted(void *context, const struct end_reply *reply)
{
    struct bridge *bridge = context;
    bool is_waiting = upstream_queue_awaits_rival(&exchange_link_of(bridge)->queue);

    if (bridge->state == BRIDGE_RUNNING &&
        (is_waiting ? reply->consumer_count == 0 || has_rival_stayed(bridge)
                    : reply->consumer_count > 1))
        bridge_stop(bridge, BRIDGE_SWITCHES);
}

/* A rival that comes back binds the queue again, which then never falls quiet. A paused source reads no replies, so a link
 * that consumes asks only while it keeps up. */
void former_queue_watch(struct bridge *bridge)
{
    struct upstream_queue *queue = &exchange_link_of(bridge)->queue;
    const struct mover *mover = &bridge->mover;
    bool is_due = !mover->is_source_idle && mover_unsettled(mover) == 0 &&
                  now_ms(bridge) >= MAX(queue->started_ms, queue->counted_ms) + RECOUNT_MS;

    if (!queue->is_renamed || mover->source->is_asking || mover->source->is_paused ||
        !(is_due || upstream_queue_awaits_rival(queue)))
        return;
    queue->counted_ms = now_ms(bridge);
    /* A declaration keeps the new queue from expiring while it has no consumer. */
    end_count(mover->source, str_from_c(queue->bound), NULL);
    end_count(mover->source, str_from_c(queue->former), on_counted);
}

void former_queue_note_lost_connection(struct bridge *bridge)
{
    exchange_link_of(bridge)->queue.lingers_until_ms = now_ms(bridge) + FORMER_QUEUE_LINGER_MS;
}

/* ---- failures ---- */

/* Any of several requests may be refused, so a refusal is recognised by the name in its text. */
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

/* An upstream that has refused a request also gets the link's close. Clusters with one name often fail with NOT_FOUND,
 * because they delete each other's collectors. */
void former_queue_note_failure(struct bridge *bridge, const struct end *end, const char *reason)
{
    if (!bridge->mover.has_source || end != bridge->mover.source)
        return;
    if (strstr(reason, "ACCESS_REFUSED"))
        note_refusal(exchange_link_of(bridge), reason);
    else if (bridge->state >= BRIDGE_RUNNING && !strstr(reason, "NOT_FOUND"))
        former_queue_note_lost_connection(bridge);
}
