/* SPDX-License-Identifier: Apache-2.0 */
/* The thread that starts this node's member of etcd, gets it a vote and keeps it running. */
#include "cluster/etcd/membership_internal.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "cluster/etcd/voters_plan.h"
#include "cluster/net/door.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

/* Who has not come up by then tries again from the beginning. */
#define JOIN_MS 60000U

#define LOOK_MS 1000U
/* After a member could not join. Each attempt changes the list twice, and holds the lock. */
#define JOIN_PAUSE_MS 2000U

void membership_set_ready(struct membership *self, bool is_ready, const char *reason)
{
    pthread_mutex_lock(&self->mutex);
    self->is_ready = is_ready && !self->goes_alone;
    snprintf(self->reason, sizeof self->reason, "%s", reason);
    pthread_cond_broadcast(&self->changed);
    pthread_mutex_unlock(&self->mutex);
}

/* False: the membership ends. */
static bool rest(const struct membership *self, uint32_t pause_ms)
{
    struct pollfd stopping = {.fd = self->chore.stopping, .events = POLLIN};

    return poll(&stopping, 1, (int)pause_ms) == 0;
}

/* ---- its member of etcd ---- */

/* `others` NULL: it has data, or begins a cluster. */
static bool start_member(struct membership *self, const char *const *others)
{
    const struct member_setup setup = {
        .directory = self->setup.directory,
        .cookie = self->setup.cookie,
        .name = self->setup.name,
        .host = self->setup.host,
        .port = self->setup.port,
        .address = "127.0.0.1",
        .address_port = self->peer_port,
        .client_port = self->client_port,
        .others = others,
        .is_last = self->setup.is_last,
    };
    char error[MEMBER_ERROR_MAX];

    /* Without its log, what is left of a database would be taken for the state of the new member. */
    if (!member_has_data(setup.directory) && !membership_quarantine_data(self))
        return false;
    if (member_start(&setup, &self->member, error) != 0) {
        membership_set_ready(self, false, error);
        return false;
    }
    self->setup.is_last = false;
    self->repair = (struct repair){.is_verified = others != NULL};
    /* Files may be from the past, so other nodes are its clients only when they have been checked. */
    door_set_member(self->setup.door, self->peer_port, others ? self->client_port : 0);
    return true;
}

void membership_stop_member(struct membership *self)
{
    door_set_member(self->setup.door, 0, 0);
    member_stop(self->member);
    self->member = NULL;
    self->has_vote = false;
}

void membership_erase_data(const struct membership *self)
{
    int rc = member_erase(self->setup.directory);

    if (rc != 0)
        log_error("cannot delete the data of this node's former etcd member; check the disk and "
                  "the directory's permissions",
                  "directory='%s' error='%s'", self->setup.directory, err_text(rc));
}

bool membership_quarantine_data(const struct membership *self)
{
    int rc = member_quarantine(self->setup.directory);

    if (rc != 0)
        log_warn_rarely("cannot move the old etcd data aside; check the disk and the directory's "
                        "permissions",
                        "directory='%s' error='%s'", self->setup.directory, err_text(rc));
    return rc == 0;
}

/* ---- joining ---- */

static bool has_failed(const struct member *member)
{
    enum member_state state = member_state(member);

    return state != MEMBER_STARTS && state != MEMBER_SERVES;
}

/* Until it has found the others. */
static bool wait_for_member(struct membership *self, struct caller *caller, uint64_t lock)
{
    uint64_t until_ms = clock_mono_ms() + JOIN_MS;

    for (uint32_t i = 1; member_state(self->member) != MEMBER_SERVES; i++) {
        if (has_failed(self->member) || clock_mono_ms() > until_ms || !rest(self, RETRY_MS / 2))
            return false;
        if (i % 50 == 0)
            voters_lock_keep(caller->etcd, lock);
    }
    return true;
}

/* True: it has one. `lock` 0: the caller has none. */
static bool claim_vote(struct membership *self, struct caller *caller, uint64_t lock)
{
    uint64_t until_ms = clock_mono_ms() + JOIN_MS;
    struct voters voters;
    const struct voter *own;

    do {
        if (voters_list(caller->etcd, &voters) == 0 && (own = voters_find(&voters, self->url))) {
            if ((!own->is_learner || voters_promote(caller->etcd, own->id) == 0) &&
                voters_clear_stop(caller->etcd, own->id) == 0)
                return true;
            if (lock)
                voters_lock_keep(caller->etcd, lock);
        }
    } while (clock_mono_ms() < until_ms && !has_failed(self->member) && rest(self, RETRY_MS));
    return false;
}

/* What is left of this node's former member, and of one who died before he had a vote. */
static int remove_remains(const struct membership *self, struct etcd *etcd, struct voters *voters)
{
    int rc = voters_list(etcd, voters);

    for (uint32_t i = 0; i < voters->count && rc == 0; i++)
        if (voters->all[i].is_learner || strcmp(voters->all[i].url, self->url) == 0)
            rc = voters_remove(etcd, voters->all[i].id);
    return rc == 0 ? voters_list(etcd, voters) : rc;
}

static bool start_beside(struct membership *self, const struct voters *voters)
{
    const char *others[VOTERS_LIST_MAX + 1] = {0};
    size_t count = 0;

    for (uint32_t i = 0; i < voters->count; i++)
        if (strcmp(voters->all[i].url, self->url) != 0)
            others[count++] = voters->all[i].url;
    return start_member(self, others);
}

/* The lock is held. The seat of a stopped voter counts as free. ERR_AGAIN: all are taken. */
static int free_seat(const struct membership *self, struct etcd *etcd, struct voters *voters)
{
    const struct voter *stopped;
    int rc = remove_remains(self, etcd, voters);

    if (rc != 0 || voters->count < VOTERS_MAX)
        return rc;
    rc = membership_survey_with(self, etcd, &self->stops, voters);
    if (rc != 0)
        return rc;
    stopped = voters_find_stopped(voters);
    if (!stopped)
        return ERR_AGAIN;
    log_info("this node takes the etcd vote of a stopped node", "stopped=%s", stopped->url);
    return voters_remove(etcd, stopped->id);
}

/* The member may have got its vote after all. Then the removal needs it, so it ends afterwards. */
static void undo_join(struct membership *self, struct etcd *etcd)
{
    char cause[MEMBER_CAUSE_MAX] = "";
    struct voters voters;
    int rc = remove_remains(self, etcd, &voters);

    if (!self->member)
        return;
    member_cause(self->member, cause);
    if (!atomic_load(&self->stops))
        log_warn_rarely("this node's etcd could not join the others; trying again", "cause='%s'",
                        cause[0] ? cause : "timeout");
    membership_stop_member(self);
    if (rc == 0) /* otherwise it may be a voter, whose data the next attempt needs */
        membership_erase_data(self);
}

/* The lock is held. */
static bool join_locked(struct membership *self, struct caller *caller, uint64_t lock)
{
    struct voters voters;
    int rc = free_seat(self, caller->etcd, &voters);

    if (rc == ERR_AGAIN && voters_record_standby(caller->etcd, self->url) == 0) {
        self->is_standby = true;
        membership_set_ready(self, true, "");
        return true;
    }
    if (rc != 0 || voters_clear_standby(caller->etcd, self->url) != 0)
        return false;
    self->is_standby = false;
    (void)!voters_add(caller->etcd, self->url); /* the list tells */
    self->has_vote = voters_list(caller->etcd, &voters) == 0 && voters_find(&voters, self->url) &&
                     start_beside(self, &voters) && wait_for_member(self, caller, lock) &&
                     claim_vote(self, caller, lock);
    if (!self->has_vote)
        undo_join(self, caller->etcd);
    return self->has_vote;
}

/* One of two has lost its disk, so there is no majority that could replace it. It may come back as who it was: the other one
 * has all that was ever decided, since that took both. */
static bool return_to_pair(struct membership *self, struct etcd *etcd)
{
    struct voters voters;

    return voters_list(etcd, &voters) == 0 && voters.count == 2 &&
           voters_find(&voters, self->url) && !voters.all[0].is_learner &&
           !voters.all[1].is_learner && start_beside(self, &voters);
}

/* The lock is held, so the list is newer than the removal of this node's member. */
static bool may_join(struct membership *self, struct etcd *etcd, uint64_t lock)
{
    struct voters voters = {0};

    if (self->was_removed && voters_list(etcd, &voters) != 0)
        return false;
    if (self->setup.may_join &&
        !self->setup.may_join(self->setup.context, voters_find(&voters, self->url) != NULL))
        return false;
    self->was_removed = false;
    voters_lock_keep(etcd, lock);
    return true;
}

/* A stop does not cut these requests short: it would leave the lock held, and the list half changed. */
static void join_with_lock(struct membership *self, uint64_t lock)
{
    struct caller caller;
    bool has_joined = false;

    if (caller_open_any(self, NULL, &caller)) {
        has_joined = may_join(self, caller.etcd, lock) && join_locked(self, &caller, lock);
        voters_unlock(caller.etcd, lock);
    }
    etcd_free(caller.etcd);
    if (has_joined)
        return;
    membership_set_ready(self, false, "this node's etcd could not join the others");
    (void)rest(self, JOIN_PAUSE_MS);
}

static void join(struct membership *self)
{
    char reason[MEMBER_ERROR_MAX];
    struct caller caller;
    uint64_t lock;
    int rc;

    if (!caller_open_any(self, &self->stops, &caller))
        return;
    rc = voters_lock(caller.etcd, &lock);
    if (rc == 0) {
        join_with_lock(self, lock);
    } else if (rc == ERR_AGAIN) {
        membership_set_ready(self, false, "another node is joining or leaving");
    } else {
        snprintf(reason, sizeof reason, "no majority of etcd's voters answers (%s)",
                 etcd_error(caller.etcd));
        if (!return_to_pair(self, caller.etcd))
            membership_set_ready(self, false, reason);
    }
    etcd_free(caller.etcd);
}

/* Asks without the lock. A standby whose record is gone has to make it again. */
static bool may_get_seat(struct membership *self)
{
    struct voters voters;
    struct caller caller;
    bool may =
        caller_open_others(self, &self->stops, &caller) && voters_list(caller.etcd, &voters) == 0 &&
        voters_read_records(caller.etcd, &voters) == 0 &&
        (voters.count < VOTERS_MAX || voters_find_stopped(&voters) || voters.standby_count == 0);

    etcd_free(caller.etcd);
    return may;
}

static void seek_seat(struct membership *self)
{
    if (atomic_load(&self->is_stopping))
        return;
    if (self->is_standby && !may_get_seat(self))
        membership_set_ready(self, true, "");
    else
        join(self);
}

/* ---- its thread ---- */

/* A node that was renamed, or has another port now, is still on the list with its old URL. */
static bool update_url(const struct membership *self)
{
    struct caller caller;
    bool is_right = caller_open_one(self, self->access.endpoints[0], NULL, &caller) &&
                    voters_set_own_url(caller.etcd, self->url) == 0;

    etcd_free(caller.etcd);
    return is_right;
}

static void check_vote(struct membership *self)
{
    struct voters voters;
    struct caller caller;

    if (!caller_open_any(self, &self->stops, &caller))
        return;
    if (voters_list(caller.etcd, &voters) == 0 &&
        (voters_find(&voters, self->url) || update_url(self)))
        self->has_vote = claim_vote(self, &caller, 0);
    etcd_free(caller.etcd);
}

static void go_alone_if_told(struct membership *self)
{
    bool is_told;

    pthread_mutex_lock(&self->mutex);
    is_told = self->goes_alone;
    self->goes_alone = false;
    if (is_told)
        self->cookie = self->next_cookie;
    pthread_mutex_unlock(&self->mutex);
    if (!is_told)
        return;
    log_warn("this node's etcd continues as the only voter", "url=%s", self->url);
    if (self->member)
        membership_stop_member(self);
    self->setup.is_last = true;
    self->is_standby = false;
}

static void use_member(struct membership *self)
{
    door_set_member(self->setup.door, self->peer_port, self->client_port);
    if (!self->has_vote)
        check_vote(self);
}

static void look_after_member(struct membership *self)
{
    go_alone_if_told(self);
    if (self->member && member_state(self->member) == MEMBER_REMOVED) {
        log_info("this node is no longer an etcd member; joining again", "url=%s", self->url);
        self->was_removed = true;
        membership_stop_member(self);
        membership_erase_data(self);
    }
    if (!self->member && (member_has_data(self->setup.directory) || self->may_begin))
        self->may_begin = !start_member(self, NULL) && self->may_begin;
    else if (!self->member)
        seek_seat(self);
    else if (membership_repair(self))
        use_member(self);
    if (self->has_vote && member_state(self->member) == MEMBER_SERVES)
        membership_set_ready(self, true, "");
}

static uint32_t pause_of(struct membership *self)
{
    bool is_ready;

    pthread_mutex_lock(&self->mutex);
    is_ready = self->is_ready;
    pthread_mutex_unlock(&self->mutex);
    return is_ready ? LOOK_MS : RETRY_MS / 4;
}

uint32_t membership_look(void *membership)
{
    look_after_member(membership);
    return pause_of(membership);
}
