/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces this node's etcd member when its files are damaged or outdated.
 *
 * A member that has forgotten its log or its votes must never vote under its old identity. So the
 * others remove it, which they can only do with a majority of their own, and only then are its files
 * moved aside. The node joins as a new member afterwards (membership_join.c). */
#include "cluster/etcd/membership_internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "cluster/etcd/voters_plan.h"

#include <stdio.h>
#include <sys/random.h>

#define CHECK_MS 2000U
/* The comparison is repeated, because another etcd voter can be restored from a snapshot while this one is cut off. */
#define COMPARE_MS 10000U
/* A member that has not served for so long may never do so. The others must have had a majority
 * for the same time again, since a healthy member waits just as long when they have none. */
#define STALL_MS 15000U
#define OUTDATED                                                                                   \
    "this node's etcd data is outdated, and the others have no majority to rebuild it; see "       \
    "docs/etcd.md"

static bool can_be_spared(const struct membership *self, struct etcd *etcd, struct voters *voters)
{
    return membership_survey_with(self, etcd, &self->stops, voters) == 0 &&
           voters_can_spare(voters, self->url);
}

static bool others_have_majority(struct membership *self)
{
    struct voters voters;
    struct caller caller;
    bool have = caller_open_others(self, &self->stops, &caller) &&
                can_be_spared(self, caller.etcd, &voters);

    etcd_free(caller.etcd);
    return have;
}

/* The lock is held. */
static void retire_locked(struct membership *self, struct etcd *etcd, const char *cause)
{
    const struct voter *own;
    struct voters voters;

    if (!can_be_spared(self, etcd, &voters))
        return;
    membership_stop_member(self);
    own = voters_find(&voters, self->url);
    if (own && voters_remove(etcd, own->id) != 0)
        return;
    log_warn("this node's etcd data is damaged or outdated; rebuilding it from the other nodes",
             "cause='%s'", cause);
    if (membership_quarantine_data(self))
        self->was_rebuilt = true;
}

bool membership_was_rebuilt(const struct membership *self)
{
    return self && self->was_rebuilt;
}

/* Only the others are asked, because this node's member may answer for a cluster of the past. */
static void retire(struct membership *self, const char *cause)
{
    struct caller caller;
    uint64_t lock;

    if (caller_open_others(self, NULL, &caller) && voters_lock(caller.etcd, &lock) == 0) {
        retire_locked(self, caller.etcd, cause);
        voters_unlock(caller.etcd, lock);
    }
    etcd_free(caller.etcd);
}

static void repair_failing(struct membership *self, bool is_damaged)
{
    const char *remedy = "it is restarted until the cause is gone";
    char reason[MEMBER_ERROR_MAX];
    char cause[MEMBER_CAUSE_MAX];

    member_cause(self->member, cause);
    if (is_damaged && others_have_majority(self)) {
        retire(self, cause);
        return;
    }
    if (is_damaged)
        remedy = "it is rebuilt when the other nodes have a majority without it; if they cannot, "
                 "see docs/etcd.md";
    (void)snprintf(reason, sizeof reason, "etcd keeps exiting (%s); %s", cause, remedy);
    membership_set_ready(self, false, reason);
    if (!self->repair.has_complained)
        log_error("this node's etcd keeps exiting", "cause='%s' remedy=\"%s\"", cause, remedy);
    self->repair.has_complained = true;
}

static void repair_stalled(struct membership *self)
{
    if (!others_have_majority(self))
        self->repair.spared_since_ms = 0;
    else if (self->repair.spared_since_ms == 0)
        self->repair.spared_since_ms = clock_mono_ms();
    else if (clock_mono_ms() > self->repair.spared_since_ms + STALL_MS)
        retire(self, "etcd does not catch up with the other members");
}

/* 0: the own member does not answer. */
static uint32_t count_own_list(const struct membership *self)
{
    struct voters voters = {0};
    struct caller caller;

    if (caller_open_one(self, self->access.endpoints[0], &self->stops, &caller))
        (void)!voters_list(caller.etcd, &voters);
    etcd_free(caller.etcd);
    return voters.count;
}

/* ---- the only voter ----
 *
 * Files from a time when this node was the only voter do not fail: etcd elects itself and serves the
 * past. Raft cannot repair that, since both sides may have committed other entries in the same term.
 * So the only voter writes a random token, which all who join it later have, and no other history. */

static void write_token(struct membership *self)
{
    struct caller caller;
    uint64_t token = 0;

    if (caller_open_one(self, self->access.endpoints[0], &self->stops, &caller) &&
        getrandom(&token, sizeof token, 0) == (ssize_t)sizeof token &&
        voters_write_token(caller.etcd, token | 1U) == 0)
        self->repair.token = token | 1U;
    etcd_free(caller.etcd);
}

/* False: no majority answers through the other nodes. */
static bool read_token_of_others(struct membership *self, uint64_t *token)
{
    struct caller caller;
    bool is_read = caller_open_others(self, &self->stops, &caller) &&
                   voters_read_token(caller.etcd, token) == 0;

    etcd_free(caller.etcd);
    return is_read;
}

/* A member answers only after it has seen a majority, which the only voter cannot have missed. If it
 * is one that was removed while it was cut off, it exits as soon as it reaches this member. */
static bool waits_for_running_member(struct membership *self)
{
    struct voters voters;
    struct caller caller;
    bool answers =
        caller_open_others(self, &self->stops, &caller) && voters_list(caller.etcd, &voters) == 0;

    etcd_free(caller.etcd);
    if (!answers)
        return false;
    membership_set_ready(self, false, OUTDATED);
    if (!self->repair.has_waited)
        log_warn(OUTDATED, "%s", "");
    self->repair.has_waited = true;
    return true;
}

/* The other history may have only one voter, too. Then the shorter log yields, and never both. */
static bool is_ahead_of_others(struct membership *self)
{
    struct voters voters;
    struct voter_status own = {0};
    struct caller caller;
    bool is_single = caller_open_others(self, &self->stops, &caller) &&
                     can_be_spared(self, caller.etcd, &voters) && voters.count == 1;

    etcd_free(caller.etcd);
    if (!is_single)
        return false;
    if (caller_open_one(self, self->access.endpoints[0], &self->stops, &caller))
        voters_ask_status(caller.etcd, &own);
    etcd_free(caller.etcd);
    return !own.answers || own.committed > voters.all[0].status.committed;
}

/* True: as far as anybody can tell, the member has the cluster's history. */
static bool check_history(struct membership *self)
{
    struct repair *repair = &self->repair;
    uint32_t count = count_own_list(self);
    uint64_t token;

    if (repair->token == 0 && count != 1) {
        repair->is_verified = count > 1;
        return repair->is_verified;
    }
    if (repair->token == 0)
        write_token(self);
    if (!read_token_of_others(self, &token))
        return repair->token != 0 && (self->has_vote || !waits_for_running_member(self));
    repair->is_verified = token != 0 && token == repair->token;
    if (repair->is_verified || is_ahead_of_others(self))
        return repair->token != 0;
    retire(self, "its data is from a time when it was the only voter");
    return false;
}

/* ---- the check ---- */

/* Returns false if the member has diverged from the others (membership_compare.c). */
static bool check_contents(struct membership *self)
{
    struct repair *repair = &self->repair;
    bool was_used = self->has_vote;

    if (self->setup.compared_keys && clock_mono_ms() >= repair->next_comparison_ms) {
        repair->has_diverged |= membership_compare(self) == LIKENESS_DIFFERENT;
        repair->next_comparison_ms =
            clock_mono_ms() + (repair->has_diverged ? CHECK_MS : COMPARE_MS);
        if (!repair->has_diverged)
            return true;
        retire(self, "its contents differ from the other members', so one of them was restored "
                     "from a snapshot");
        if (!self->member && was_used)
            self->setup.diverged(self->setup.context);
    }
    return !repair->has_diverged;
}

bool membership_repair(struct membership *self)
{
    struct repair *repair = &self->repair;
    enum member_state state = member_state(self->member);
    bool is_due = clock_mono_ms() >= repair->next_check_ms;
    bool is_stalled = state == MEMBER_STARTS && member_running_ms(self->member) > STALL_MS;
    bool is_sound = false;

    if (!is_stalled)
        repair->spared_since_ms = 0;
    if (state == MEMBER_SERVES) {
        repair->has_complained = false;
        if (repair->is_verified)
            return check_contents(self);
        if (self->has_vote && !is_due)
            return true;
        is_sound = check_history(self) && (!repair->is_verified || check_contents(self));
    } else if (is_due && (state == MEMBER_DAMAGED || state == MEMBER_BLOCKED)) {
        repair_failing(self, state == MEMBER_DAMAGED);
    } else if (is_due && is_stalled) {
        repair_stalled(self);
    } else {
        return false;
    }
    repair->next_check_ms = clock_mono_ms() + CHECK_MS;
    return is_sound;
}
