/* SPDX-License-Identifier: Apache-2.0 */
/* The fault "no descriptor": for a while the system refuses calls for want of descriptors or memory. The node must lose
 * nothing, and must confirm and deliver again when the cause is gone. */
#include "torture.h"

#include "base/err.h"

#include <errno.h>

/* This is more than the tries of a queue that reads a page back. */
#define REFUSALS_MAX 8U

static void plan(struct sim *sim, struct life_span *span, uint64_t spared_max)
{
    static const int errors[] = {-EMFILE, -EMFILE, -ENFILE, -ENOMEM, -EAGAIN};
    struct shortage *shortage = &span->shortage;

    shortage->error = errors[roll(sim, ARRAY_LEN(errors))];
    shortage->spared = roll(sim, spared_max);
    shortage->refusals = 1 + roll(sim, REFUSALS_MAX);
    say(sim, "after %llu calls, %llu calls of the %s will be refused: %s", U(shortage->spared),
        U(shortage->refusals), span == &sim->span ? "log" : "spill", err_text(shortage->error));
}

void shortage_plan_at_start(struct sim *sim)
{
    plan(sim, &sim->span, 25);
}

void shortage_end(struct sim *sim)
{
    torture_counts.shortages += sim->span.shortage.has_struck + sim->spill.span.shortage.has_struck;
    sim->span.shortage = sim->spill.span.shortage = (struct shortage){0};
}

/* Another fault of this life may end it at any time. */
static bool has_other_fault(const struct sim *sim)
{
    return sim->has_failed_call || sim->spill.has_failed_call || disk_memory_is_cut(sim->disk) ||
           sim->span.is_over;
}

/* Clients do what makes the stores open files. Returns false when the life ends. */
static bool work(struct sim *sim)
{
    burst_random(sim);
    page_out_random(sim);
    operation_end_turns(sim);
    checkpoint_go_on(sim);
    if (!write_some(sim))
        return false;
    if (hits(sim, 1, 2))
        drain_random(sim);
    operation_end_turns(sim);
    return !sim->is_unreadable && !sim->spill.has_failed;
}

/* A confirm waits for nothing but the part of the log that has its message. */
static bool confirms(struct sim *sim)
{
    const struct events *events = &sim->model.events;
    size_t count;

    burst_random(sim);
    operation_end_turns(sim);
    for (uint16_t i = 0; i < sim->shard_count; i++)
        shard_hand_over(sim, i, true);
    count = events->count;
    if (!write_some(sim))
        return false;
    for (size_t i = 0; i < count; i++)
        CHECK(sim, events->all[i].part <= log_durable(log_stream(sim->log, events->all[i].stream)),
              "the shortage is over, and part %llu is not confirmed", U(events->all[i].part));
    return true;
}

/* The drain fails the history when a queue stands still or sets a message aside. */
static bool delivers(struct sim *sim)
{
    drain_random(sim);
    operation_end_turns(sim);
    return write_some(sim);
}

bool shortage_live_through(struct sim *sim)
{
    bool goes_on = true;

    plan(sim, sim->spill.is_started && hits(sim, 1, 2) ? &sim->spill.span : &sim->span, 3);
    for (uint64_t rounds = 1 + roll(sim, 3); goes_on && rounds > 0; rounds--)
        goes_on = work(sim);
    say(sim, "the shortage is over");
    shortage_end(sim);
    goes_on = goes_on && confirms(sim) && delivers(sim);
    CHECK(sim, goes_on || has_other_fault(sim),
          "the shortage is over, and the node does not confirm and deliver again: log %d, spill %d",
          log_failure(sim->log), sim->spill.log ? log_failure(sim->spill.log) : 0);
    return goes_on;
}
