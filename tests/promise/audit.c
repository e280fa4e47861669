/* SPDX-License-Identifier: Apache-2.0 */
/* After a crash: a new node starts, a client reads all its queues, and every promise is looked up. */
#include "promise.h"

#include <string.h>

/* Messages of one publisher that stand in one lane keep their order. */
static uint32_t lane_of_message(const struct known *known, uint32_t queue)
{
    return queue == 1 ? MIN((uint32_t)body_priority(known->number), SIM_LANES - 1U) : 0;
}

static void note_found(struct sim *sim, const struct client *auditor, uint8_t found[MESSAGES_MAX])
{
    uint32_t last[QUEUES][CLIENTS][SIM_LANES] = {0};

    for (uint32_t i = 0; i < auditor->deliveries.count; i++) {
        const struct delivery *delivery = RING_AT(&auditor->deliveries, struct delivery, i);
        const struct known *known = &sim->known[delivery->index];
        uint32_t *before =
            &last[delivery->queue][known->publisher][lane_of_message(known, delivery->queue)];
        CHECK(sim, delivery->index > *before, "queue %u has message %u behind message %u",
              delivery->queue, delivery->index, *before);
        CHECK(sim, delivery->is_redelivered || !(known->delivered >> delivery->queue & 1),
              "message %u of queue %u was delivered, and does not say so", delivery->index,
              delivery->queue);
        CHECK(sim, !(known->gone >> delivery->queue & 1),
              "message %u of queue %u is back after a purge", delivery->index, delivery->queue);
        *before = delivery->index;
        found[delivery->index] |= (uint8_t)(1U << delivery->queue);
        promise_counts.found++;
    }
}

/* It is there, or a client has let it go, and then the same holds for what that client had published for it. */
static bool is_accounted_for(const struct sim *sim, const uint8_t *found, uint32_t index,
                             uint32_t queue)
{
    const struct known *known = &sim->known[index];
    uint32_t result = known->results[queue];

    if (found[index] >> queue & 1)
        return true;
    if (!(known->released >> queue & 1))
        return false;
    return result == 0 || found[result] != 0 ||
           (sim->known[result].released & sim->known[result].queues) != 0;
}

/* No record overtakes that of an earlier message which is still in the lane. */
static void check_queue(const struct sim *sim, const uint8_t *found, uint32_t queue)
{
    uint32_t later[CLIENTS][SIM_LANES] = {0};

    for (uint32_t index = sim->count; index > 0; index--) {
        const struct known *known = &sim->known[index];
        uint32_t *overtaker = &later[known->publisher][lane_of_message(known, queue)];
        if (!(known->queues >> queue & 1))
            continue;
        CHECK(sim, !known->is_promised || is_accounted_for(sim, found, index, queue),
              "queue %u has lost message %u, which was confirmed%s", queue, index,
              known->released >> queue & 1 ? ", and its result" : "");
        if (found[index] >> queue & 1)
            *overtaker = index;
        else
            CHECK(sim, *overtaker == 0 || known->is_in_transaction || known->released >> queue & 1,
                  "queue %u has message %u, and lacks message %u before it", queue, *overtaker,
                  index);
    }
}

void audit(struct sim *sim, struct disk *disk, uint8_t found[MESSAGES_MAX])
{
    struct machine machine;
    struct client auditor;
    uint32_t before;

    say(sim, "audit");
    memset(found, 0, MESSAGES_MAX);
    machine_start(sim, &machine, disk);
    client_open(sim, &machine, &auditor, ROLE_AUDITOR);
    do {
        before = auditor.deliveries.count;
        machine_settle(sim, &machine);
    } while (auditor.deliveries.count > before);
    note_found(sim, &auditor, found);
    client_close(&auditor);
    machine_free(sim, &machine);
    for (uint32_t queue = 0; queue < QUEUES; queue++)
        check_queue(sim, found, queue);
    promise_counts.audits++;
}
