/* SPDX-License-Identifier: Apache-2.0 */
/* An orderly stop, after which the running nodes have a majority; and the end of a forgotten node's vote. */
#include "cluster/etcd/membership_internal.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "cluster/etcd/voters_plan.h"

#include <stdio.h>
#include <unistd.h>

/* For the lock. Nodes that stop together take it in turn, and one that dies with it keeps it for 15 s. */
#define LOCK_MS 25000U
/* Errors are tried again for so long, since each stop may cause an election. */
#define ELECTION_MS 2500U
/* And for so long once another node was seen with the lock: nodes that stop together cause one election after another. */
#define ELECTIONS_MS 12000U
/* The last voter waits so long for a running node to take over. */
#define SUCCESSOR_MS 10000U
/* A stop that would remove voters waits so long for the remaining nodes to announce theirs. */
#define TOGETHER_MS 1000U

/* One node's stop, over all its turns with the lock. */
struct leaving {
    struct stop_order *order;
    uint64_t first_turn_ms;
    uint64_t waited_ms;   /* from then to the beginning of this turn */
    uint64_t together_id; /* its member's, if all nodes stop together; else 0 */
};

static bool has_others(struct membership *self)
{
    bool has;

    pthread_mutex_lock(&self->mutex);
    has = self->others[0] != NULL;
    pthread_mutex_unlock(&self->mutex);
    return has;
}

/* Somebody else may be at it: for a while. */
static int lock_within(struct etcd *etcd, uint64_t until_ms, uint64_t *lock)
{
    uint64_t give_up_ms = clock_mono_ms() + ELECTION_MS;
    int rc;

    while ((rc = voters_lock(etcd, lock)) != 0 && clock_mono_ms() < until_ms) {
        if (rc == ERR_AGAIN)
            give_up_ms = clock_mono_ms() + ELECTIONS_MS;
        else if (clock_mono_ms() > give_up_ms)
            break;
        usleep(RETRY_MS / 2 * 1000);
    }
    return rc;
}

int membership_forget(struct membership *self, const char *door, char error[MEMBER_ERROR_MAX])
{
    struct voters voters;
    const struct voter *voter;
    struct caller caller;
    uint64_t lock;
    int rc = ERR_REFUSED;

    if (caller_open_any(self, NULL, &caller))
        rc = lock_within(caller.etcd, clock_mono_ms() + LOCK_MS, &lock);
    if (rc == 0) {
        rc = voters_list(caller.etcd, &voters);
        voter = rc == 0 ? voters_find(&voters, door) : NULL;
        if (voter)
            rc = voters_remove(caller.etcd, voter->id);
        else if (rc == 0)
            rc = voters_clear_standby(caller.etcd, door);
        voters_unlock(caller.etcd, lock);
    }
    if (rc != 0)
        snprintf(error, MEMBER_ERROR_MAX, "%s",
                 caller.etcd ? etcd_error(caller.etcd) : "out of memory");
    etcd_free(caller.etcd);
    return rc == 0 ? 0 : ERR_REFUSED;
}

/* ---- the end ---- */

/* An election would take a second or two. */
static void give_leadership_away(const struct membership *self, const struct voter *successor)
{
    struct caller caller;

    if (caller_open_one(self, self->access.endpoints[0], NULL, &caller))
        (void)!etcd_tell(caller.etcd, "maintenance/transfer-leadership",
                         json_pack("{s:o}", "targetID", etcd_number(successor->id)));
    etcd_free(caller.etcd);
}

/* Will the last running voter get company? A standby takes a seat. And the lock needed a majority, so
 * some other voter does run: it was slow to answer, or is about to clear the record of its stop. */
static bool expects_successor(const struct voters *voters)
{
    uint32_t votes = 0;

    for (uint32_t i = 0; i < voters->count; i++)
        votes += !voters->all[i].is_learner;
    return votes > 1 || voters->standby_count > 0;
}

/* To take a busy voter for a crashed one would cost votes without need, so silent ones are asked again.
 * With two hosts that hang, that takes longer than the lock lasts. */
static void ask_silent_again(const struct membership *self, struct etcd *etcd, uint64_t lock,
                             struct voters *voters)
{
    for (uint32_t i = 0; i < voters->count; i++) {
        struct voter *voter = &voters->all[i];
        for (uint32_t left = 2; left > 0 && !voter->status.answers && !voter->is_stopped; left--) {
            voters_lock_keep(etcd, lock);
            membership_probe(self, NULL, voter);
        }
    }
}

static int follow_plan(struct membership *self, struct etcd *etcd, const struct voter *own,
                       const struct stop_plan *plan, uint64_t lock)
{
    int rc = 0;

    for (uint32_t i = 0; i < plan->removal_count && rc == 0; i++)
        rc = voters_remove(etcd, plan->removals[i]);
    if (rc != 0)
        return rc;
    voters_lock_keep(etcd, lock);
    if (own->status.is_leader)
        give_leadership_away(self, plan->successor);
    rc = plan->gives_up_vote ? voters_remove(etcd, own->id) : voters_record_stop(etcd, own->id);
    if (rc != 0)
        return rc;
    /* etcd ends under the lock: a node of 0.7.0 reads no records, and counts on whoever answers. */
    membership_stop_member(self);
    if (plan->gives_up_vote)
        membership_erase_data(self);
    log_info(plan->gives_up_vote
                 ? "this node gives up its etcd vote, so that the running nodes keep a majority"
                 : "this node keeps its etcd vote while it is stopped",
             "other_voters_removed=%u", plan->removal_count);
    return 0;
}

static void note_order(const struct voters *voters, const struct voter *own,
                       const struct stop_plan *plan, struct stop_order *order)
{
    *order = (struct stop_order){.index = own->status.committed};
    for (uint32_t i = 0; i < voters->count && !plan->is_together; i++) {
        const struct voter *voter = &voters->all[i];

        if (voter == own ? !plan->successor : voter_is_running(voter))
            (void)snprintf(order->outlived_by[order->count++], MEMBER_URL_MAX, "%s", voter->url);
    }
}

/* The lock is held. ERR_AGAIN: it is the last voter, but need not stay so, or the others may be about to stop too. */
static int settle_vote(struct membership *self, struct etcd *etcd, uint64_t lock,
                       struct leaving *leaving)
{
    const struct voter *own;
    struct stop_plan plan;
    struct voters voters;
    int rc = membership_survey_with(self, etcd, NULL, &voters);

    if (rc != 0 || !(own = voters_find(&voters, self->url)))
        return rc;
    ask_silent_again(self, etcd, lock, &voters);
    voters_plan_stop(&voters, self->url, &plan);
    note_order(&voters, own, &plan, leaving->order);
    if (plan.is_together) {
        leaving->together_id = own->id;
        return 0;
    }
    if ((plan.gives_up_vote || plan.removal_count > 0) && leaving->waited_ms < TOGETHER_MS)
        return ERR_AGAIN;
    if (plan.successor)
        return follow_plan(self, etcd, own, &plan, lock);
    if (leaving->waited_ms < SUCCESSOR_MS && expects_successor(&voters))
        return ERR_AGAIN;
    log_info("this node is the last running etcd voter, and has to start first", "%s", "");
    return voters.standby_count > 0 ? voters_clear_standby(etcd, NULL) : 0;
}

static void stop_as_voter(struct membership *self, struct etcd *etcd, struct stop_order *order)
{
    uint64_t until_ms = clock_mono_ms() + LOCK_MS;
    struct leaving leaving = {.order = order};
    uint64_t lock;
    int rc;

    membership_announce_stop(self);
    while ((rc = lock_within(etcd, until_ms, &lock)) == 0) {
        if (leaving.first_turn_ms == 0)
            leaving.first_turn_ms = clock_mono_ms();
        leaving.waited_ms = clock_mono_ms() - leaving.first_turn_ms;
        rc = settle_vote(self, etcd, lock, &leaving);
        voters_unlock(etcd, lock);
        if (rc == 0 || leaving.waited_ms >= SUCCESSOR_MS)
            break;
        usleep(RETRY_MS * 1000);
    }
    if (leaving.together_id != 0)
        rc = membership_stop_together(self, etcd, leaving.together_id);
    if (rc != 0)
        log_warn("cannot record this node's stop in etcd; the others will treat it as a crash. "
                 "Check 'rabbitmqctl cluster_status' on another node",
                 "error='%s'", rc == ERR_AGAIN ? "another node holds the lock" : etcd_error(etcd));
}

static void end_threads(struct membership *self)
{
    atomic_store(&self->stops, true);
    chore_stop(&self->chore);
    chore_stop(&self->monitor);
}

void membership_leave(struct membership *self, struct stop_order *order)
{
    struct caller caller = {0};

    *order = (struct stop_order){0};
    if (!self)
        return;
    end_threads(self);
    /* Nobody counts on a member that does not serve. */
    if (self->member && member_state(self->member) == MEMBER_SERVES && has_others(self) &&
        caller_open_any(self, NULL, &caller))
        stop_as_voter(self, caller.etcd, order);
    else if (self->is_standby && caller_open_others(self, NULL, &caller))
        (void)!voters_clear_standby(caller.etcd, self->url);
    etcd_free(caller.etcd);
    membership_end_announcer(self);
    membership_stop_member(self);
    membership_free(self);
}

void membership_close(struct membership *self)
{
    if (!self)
        return;
    end_threads(self);
    membership_end_announcer(self);
    membership_stop_member(self);
    membership_free(self);
}
