/* SPDX-License-Identifier: Apache-2.0 */
/* A doubt only delays a shovel that has failed already, so a wrong answer cannot lose a message. */
#include "links/run/queue_doubt.h"

#include "broker/state/names.h"
#include "links/run/bridge_ends.h"
#include "links/run/forwarding.h"
#include "links/run/host.h"

#include <stdio.h>

#define POLL_MS 50U
#define MISSING_POLL_MS 500U
/* A shovel waits this long for a listing from the other broker's management API, which may be down while AMQP works. */
#define SNAPSHOT_PATIENCE_MS 3000U
#define SNAPSHOT_LIFE_MS 60000U
/* The probes of a shard keep these distances. A repeated probe will probably crash again, and RabbitMQ logs each crash. */
#define FIRST_PROBE_GAP_MS 25U
#define REPEATED_PROBE_GAP_MS 1000U
#define PROBE_PAUSE_MS 5000U
#define PROBE_PATIENCE_MS 30000U

static uint64_t now_ms(const struct queue_doubt *self)
{
    return bridge_broker(self->bridge)->shard->now_ms;
}

static bool is_source_remote(const struct bridge *bridge)
{
    return definition_says(bridge->plan.definition, "dest-protocol", "local") !=
           bridge->is_reversed;
}

static void close_probe(struct queue_doubt *self)
{
    if (self->probe)
        end_close(self->probe);
    self->probe = NULL;
}

void queue_doubt_end(struct queue_doubt *doubt)
{
    close_probe(doubt);
    *doubt = (struct queue_doubt){0};
}

void queue_doubt_note_failure(struct queue_doubt *doubt, struct bridge *bridge, struct str queue,
                              const struct end *end, const char *reason)
{
    if (end_can_refuse(end, queue) || bridge->stream_port != 0 ||
        !(end->has_lost_queue || strstr(reason, "INTERNAL_ERROR")))
        return;
    queue_doubt_end(doubt);
    *doubt = (struct queue_doubt){.bridge = bridge,
                                  .queue = queue,
                                  .is_suspect = end->has_lost_queue || end->is_asking,
                                  .since_ms = bridge_broker(bridge)->shard->now_ms};
}

/* The commands look for NOT_FOUND, as they do for a name that RabbitMQ can refuse. */
static void report_missing(const struct queue_doubt *self)
{
    char reason[END_ERROR_MAX];

    snprintf(reason, sizeof reason, "NOT_FOUND - no queue '%.*s', or it is exclusive or down",
             STR_ARG(self->queue));
    bridge_explain_wait(self->bridge, is_source_remote(self->bridge), reason);
}

/* ---- the probe ---- */

/* A connection limit may keep probes out for good, so the shovel goes on without an answer. */
static void on_failed(void *self, struct end *end, const char *reason)
{
    (void)end;
    (void)reason;
    queue_doubt_end(self);
}

static void on_flow(void *self)
{
    (void)self;
}

static void on_counted(void *self, const struct end_reply *reply)
{
    if (reply->code == 0) {
        queue_doubt_end(self);
        return;
    }
    close_probe(self);
    report_missing(self);
}

static bool is_probe_due(const struct queue_doubt *self)
{
    uint64_t gap_ms = now_ms(self) - self->bridge->host->probed_ms;

    if (self->probed_ms == 0)
        return gap_ms >= FIRST_PROBE_GAP_MS;
    return gap_ms >= REPEATED_PROBE_GAP_MS && now_ms(self) >= self->probed_ms + PROBE_PAUSE_MS;
}

static void start_probe(struct queue_doubt *self)
{
    static const struct end_events events = {.flow = on_flow, .failed = on_failed};
    const struct amqp_queue_declare count = {.queue = self->queue, .passive = true};
    struct bridge *bridge = self->bridge;
    struct end_owner owner = bridge_end_owner(bridge, &events);
    char why[END_ERROR_MAX];
    struct address address;

    owner.context = self;
    self->probed_ms = bridge->host->probed_ms = now_ms(self);
    if (address_parse(bridge_uri(bridge, is_source_remote(bridge)), &address, why) == 0) {
        address_add_defaults(&address, &owner.site->settings->amqp091_tls);
        self->probe =
            end_open_remote(&owner, &address, str_from_c(bridge->plan.kind->shared_title), why);
    }
    if (self->probe)
        end_try(self->probe, AMQP_QUEUE_DECLARE, &count, on_counted);
    else
        queue_doubt_end(self);
}

/* ---- snapshots ---- */

static const struct topology *find_later_snapshot(const struct queue_doubt *self)
{
    const struct topology *snapshot = forwarding_last_snapshot(self->bridge);

    return snapshot && snapshot->began_ms > self->since_ms &&
                   now_ms(self) < snapshot->ended_ms + SNAPSHOT_LIFE_MS
               ? snapshot
               : NULL;
}

static bool awaits_snapshot(const struct queue_doubt *self)
{
    return forwarding_last_snapshot(self->bridge) &&
           now_ms(self) < self->since_ms + SNAPSHOT_PATIENCE_MS;
}

/* The clean start of an MQTT client replaces its queue by an exclusive one of the same name. */
static bool lists_usable_queue(const struct topology *snapshot, struct str name)
{
    const struct topology_object *queue = topology_find(&snapshot->queues, name);

    return queue && !queue->is_private && !queue->is_down;
}

/* The waits vary, so that the same shovel does not get each turn to probe. */
uint32_t queue_doubt_wait_ms(struct queue_doubt *doubt)
{
    const struct topology *snapshot;

    if (!doubt->bridge)
        return 0;
    snapshot = find_later_snapshot(doubt);
    if (snapshot && !lists_usable_queue(snapshot, doubt->queue)) {
        /* This counts as a probe, so that the end of the forwarding does not release all such shovels at once. */
        doubt->is_suspect = true;
        doubt->probed_ms = now_ms(doubt);
        close_probe(doubt);
        report_missing(doubt);
        return MISSING_POLL_MS;
    }
    if (!snapshot && awaits_snapshot(doubt))
        return POLL_MS;
    if (snapshot || !doubt->is_suspect ||
        (doubt->probe && now_ms(doubt) > doubt->probed_ms + PROBE_PATIENCE_MS))
        queue_doubt_end(doubt);
    else if (!doubt->probe && is_probe_due(doubt))
        start_probe(doubt);
    if (!doubt->bridge)
        return 0;
    return (doubt->probe || doubt->probed_ms == 0 ? POLL_MS : MISSING_POLL_MS) +
           (uint32_t)(token_generate() % POLL_MS);
}
