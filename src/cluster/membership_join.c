/* SPDX-License-Identifier: Apache-2.0 */
/* The thread that starts this node's member of etcd, gets it a vote and keeps it running. */
#include "cluster/membership_internal.h"

#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "cluster/door.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

/* Who has not come up by then tries again from the beginning. */
#define JOIN_MS 60000U

#define LOOK_MS 1000U
/* A node without a member looks whether one is missing now. */
#define GUEST_LOOK_MS 10000U

static void set_ready(struct membership *self, bool is_ready, const char *reason)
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

    if (member_start(&setup, &self->member, error) != 0) {
        set_ready(self, false, error);
        return false;
    }
    self->setup.is_last = false;
    door_set_member(self->setup.door, self->peer_port, self->client_port);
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
        log_error("the data of this node's former member of etcd stay", "directory='%s' error='%s'",
                  self->setup.directory, err_text(rc));
}

/* ---- joining ---- */

/* Until it has found the others. */
static bool wait_for_member(struct membership *self, struct caller *caller, uint64_t lock)
{
    uint64_t until_ms = clock_mono_ms() + JOIN_MS;

    for (uint32_t i = 1; member_state(self->member) != MEMBER_SERVES; i++) {
        if (member_state(self->member) == MEMBER_REMOVED || clock_mono_ms() > until_ms ||
            !rest(self, RETRY_MS / 2))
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
            if (!own->is_learner || voters_promote(caller->etcd, own->id) == 0)
                return true;
            if (lock)
                voters_lock_keep(caller->etcd, lock);
        }
    } while (clock_mono_ms() < until_ms && rest(self, RETRY_MS));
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

/* The lock is held. */
static bool join_locked(struct membership *self, struct caller *caller, uint64_t lock)
{
    struct voters voters;

    if (remove_remains(self, caller->etcd, &voters) != 0)
        return false;
    if (voters.count >= VOTERS_MAX) {
        set_ready(self, true, "");
        return true;
    }
    (void)!voters_add(caller->etcd, self->url); /* the list tells */
    if (voters_list(caller->etcd, &voters) != 0 || !voters_find(&voters, self->url) ||
        !start_beside(self, &voters))
        return false;
    self->has_vote = wait_for_member(self, caller, lock) && claim_vote(self, caller, lock);
    if (self->has_vote)
        return true;
    membership_stop_member(self);
    membership_erase_data(self);
    (void)!remove_remains(self, caller->etcd, &voters);
    return false;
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

static void join(struct membership *self)
{
    struct caller caller;
    uint64_t lock;
    int rc;

    if (!caller_open_any(self, &self->stops, &caller))
        return;
    rc = voters_lock(caller.etcd, &lock);
    if (rc == 0) {
        if (!join_locked(self, &caller, lock))
            set_ready(self, false, "this node's member of etcd could not join the others");
        voters_unlock(caller.etcd, lock);
    } else if (rc == ERR_AGAIN) {
        set_ready(self, false, "another node joins or leaves");
    } else if (!return_to_pair(self, caller.etcd)) {
        set_ready(self, false, etcd_error(caller.etcd));
    }
    etcd_free(caller.etcd);
}

/* ---- its thread ---- */

/* A node that was renamed, or has another port now, is still on the list with its old URL. */
static bool update_url(const struct membership *self)
{
    struct caller caller;
    bool is_right = caller_open_one(self, self->access.endpoints[0], &caller) &&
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
    log_warn("this node's member of etcd goes on without all others", "url=%s", self->url);
    if (self->member)
        membership_stop_member(self);
    self->setup.is_last = true;
}

static void look_after_member(struct membership *self)
{
    go_alone_if_told(self);
    if (self->member && member_state(self->member) == MEMBER_REMOVED) {
        log_info("this node's member of etcd was given up by the others and joins again", "url=%s",
                 self->url);
        membership_stop_member(self);
        membership_erase_data(self);
    }
    if (!self->member && (member_has_data(self->setup.directory) || self->may_begin))
        self->may_begin = !start_member(self, NULL) && self->may_begin;
    else if (!self->member)
        join(self);
    else if (!self->has_vote && member_state(self->member) == MEMBER_SERVES)
        check_vote(self);
    if (self->has_vote)
        set_ready(self, true, "");
}

static uint32_t pause_of(struct membership *self)
{
    bool is_ready;

    pthread_mutex_lock(&self->mutex);
    is_ready = self->is_ready;
    pthread_mutex_unlock(&self->mutex);
    if (!is_ready)
        return RETRY_MS / 4;
    return self->member ? LOOK_MS : GUEST_LOOK_MS;
}

uint32_t membership_look(void *membership)
{
    look_after_member(membership);
    return pause_of(membership);
}
