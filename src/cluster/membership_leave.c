/* SPDX-License-Identifier: Apache-2.0 */
/* Members leave etcd's list: this node's at an orderly stop, another node's when that is forgotten. */
#include "cluster/membership_internal.h"

#include "base/clock.h"
#include "base/err.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* For all that a stop does with others. */
#define LEAVE_MS 6000U

/* Does this member's process answer? */
static bool is_alive(const struct membership *self, const char *url)
{
    struct caller caller;
    json_t *answer = NULL;
    bool is_there = caller_open_one(self, url, &caller) &&
                    etcd_ask(caller.etcd, "maintenance/status", json_object(), &answer) == 0;

    json_decref(answer);
    etcd_free(caller.etcd);
    return is_there;
}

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
    int rc;

    while ((rc = voters_lock(etcd, lock)) == ERR_AGAIN && clock_mono_ms() < until_ms)
        usleep(RETRY_MS * 1000);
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
        rc = lock_within(caller.etcd, clock_mono_ms() + LEAVE_MS, &lock);
    if (rc == 0) {
        rc = voters_list(caller.etcd, &voters);
        voter = rc == 0 ? voters_find(&voters, door) : NULL;
        if (voter)
            rc = voters_remove(caller.etcd, voter->id);
        voters_unlock(caller.etcd, lock);
    }
    if (rc != 0)
        snprintf(error, MEMBER_ERROR_MAX, "%s",
                 caller.etcd ? etcd_error(caller.etcd) : "no memory");
    etcd_free(caller.etcd);
    return rc == 0 ? 0 : ERR_REFUSED;
}

/* ---- the end ---- */

/* An election would take a second or two. */
static void give_leadership_away(const struct membership *self, const struct voters *others)
{
    struct caller caller;
    json_t *status = NULL;
    json_t *answer = NULL;
    uint64_t leader;

    if (caller_open_one(self, self->access.endpoints[0], &caller) &&
        etcd_ask(caller.etcd, "maintenance/status", json_object(), &status) == 0) {
        leader = etcd_read_number(status, "leader");
        if (leader == etcd_read_number(json_object_get(status, "header"), "member_id"))
            (void)!etcd_ask(caller.etcd, "maintenance/transfer-leadership",
                            json_pack("{s:o}", "targetID", etcd_number(others->all[0].id)),
                            &answer);
    }
    json_decref(answer);
    json_decref(status);
    etcd_free(caller.etcd);
}

/* The others are to have a majority without this node: members that do not answer go first, if they must. Leaves in `voters`
 * those that stay. */
static int make_majority(const struct membership *self, struct etcd *etcd, struct voters *voters)
{
    struct voters alive = {0};
    struct voters dead = {0};
    int rc = 0;

    for (uint32_t i = 0; i < voters->count; i++) {
        const struct voter *voter = &voters->all[i];
        struct voters *list;
        if (strcmp(voter->url, self->url) == 0)
            continue;
        list = is_alive(self, voter->url) ? &alive : &dead;
        list->all[list->count++] = *voter;
    }
    if (alive.count > 0 && alive.count <= (alive.count + dead.count) / 2)
        for (uint32_t i = 0; i < dead.count && rc == 0; i++)
            rc = voters_remove(etcd, dead.all[i].id);
    *voters = alive;
    return rc;
}

/* True: it is on the list no more. */
static bool give_vote_back(const struct membership *self, struct etcd *etcd)
{
    struct voters voters;
    const struct voter *found;
    struct voter own;

    if (voters_list(etcd, &voters) != 0 || !(found = voters_find(&voters, self->url)))
        return false;
    own = *found;
    if (voters.count == 1 || make_majority(self, etcd, &voters) != 0 || voters.count == 0)
        return false; /* it is the last one */
    give_leadership_away(self, &voters);
    return voters_remove(etcd, own.id) == 0;
}

static void end_thread(struct membership *self)
{
    atomic_store(&self->stops, true);
    chore_stop(&self->chore);
}

void membership_leave(struct membership *self)
{
    struct caller caller = {0};
    bool has_left = false;
    uint64_t lock;

    if (!self)
        return;
    end_thread(self);
    if (self->member && has_others(self) && caller_open_any(self, NULL, &caller) &&
        lock_within(caller.etcd, clock_mono_ms() + LEAVE_MS, &lock) == 0) {
        has_left = give_vote_back(self, caller.etcd);
        voters_unlock(caller.etcd, lock);
    }
    etcd_free(caller.etcd);
    membership_stop_member(self);
    if (has_left)
        membership_erase_data(self);
    membership_free(self);
}

void membership_close(struct membership *self)
{
    if (!self)
        return;
    end_thread(self);
    membership_stop_member(self);
    membership_free(self);
}
