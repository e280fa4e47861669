/* SPDX-License-Identifier: Apache-2.0 */
/* The invariant: after each orderly stop, the voters that still run are a majority of the list. So
 * the last node to stop is the only voter, and can start alone. When the last nodes stop together,
 * none needs a majority any more. They all keep their votes, and any majority can start again. */
#include "cluster/etcd/voters_plan.h"

#include <string.h>

bool voter_is_running(const struct voter *voter)
{
    return voter->status.answers && !voter->is_learner && !voter->is_stopped;
}

static bool is_other(const struct voter *voter, const char *url)
{
    return !voter->is_learner && strcmp(voter->url, url) != 0;
}

/* How many voters are too many for those that run beside `url` to be a majority. */
static uint32_t count_surplus(const struct voters *voters, const char *url)
{
    uint32_t votes = 0;
    uint32_t running = 0;

    for (uint32_t i = 0; i < voters->count; i++) {
        votes += !voters->all[i].is_learner;
        running += is_other(&voters->all[i], url) && voter_is_running(&voters->all[i]);
    }
    return 2 * running > votes ? 0 : votes + 1 - 2 * running;
}

bool voters_can_spare(const struct voters *voters, const char *url)
{
    return count_surplus(voters, url) == 0;
}

/* Returns the surplus that is left. */
static uint32_t plan_removals(const struct voters *voters, const char *url, bool of_stopped,
                              uint32_t surplus, struct stop_plan *plan)
{
    for (uint32_t i = 0; i < voters->count && surplus > 0; i++) {
        const struct voter *voter = &voters->all[i];
        if (is_other(voter, url) && !voter_is_running(voter) && voter->is_stopped == of_stopped) {
            plan->removals[plan->removal_count++] = voter->id;
            surplus--;
        }
    }
    return surplus;
}

/* Is another voter stopping right now, and does no node stay? A voter of an older release never says that it is stopping. */
static bool do_all_stop(const struct voters *voters, const char *url)
{
    bool has_company = false;

    for (uint32_t i = 0; i < voters->count; i++) {
        const struct voter *voter = &voters->all[i];

        if (strcmp(voter->url, url) == 0 || !voter->status.answers)
            continue;
        if (!voter->is_stopping && !voter->is_stopped)
            return false;
        has_company |= voter->is_stopping;
    }
    return has_company && voters->standby_count == 0;
}

void voters_plan_stop(const struct voters *voters, const char *url, struct stop_plan *out)
{
    uint32_t surplus;

    *out = (struct stop_plan){.is_together = do_all_stop(voters, url)};
    if (out->is_together)
        return;
    for (uint32_t i = 0; i < voters->count && !out->successor; i++)
        if (is_other(&voters->all[i], url) && voter_is_running(&voters->all[i]))
            out->successor = &voters->all[i];
    if (!out->successor)
        return;
    surplus = plan_removals(voters, url, false, count_surplus(voters, url), out);
    out->gives_up_vote = surplus > 0;
    if (surplus > 0)
        (void)plan_removals(voters, url, true, surplus - 1, out);
}

const struct voter *voters_find_stopped(const struct voters *voters)
{
    for (uint32_t i = 0; i < voters->count; i++)
        if (voters->all[i].is_stopped && !voters->all[i].status.answers)
            return &voters->all[i];
    return NULL;
}
