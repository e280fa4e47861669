/* SPDX-License-Identifier: Apache-2.0 */
/* What the files behind membership.h share. */
#ifndef TOKKI_CLUSTER_MEMBERSHIP_INTERNAL_H
#define TOKKI_CLUSTER_MEMBERSHIP_INTERNAL_H

#include "base/arena.h"
#include "cluster/chore.h"
#include "cluster/membership.h"
#include "cluster/voters.h"

#include <pthread.h>
#include <stdatomic.h>

/* Own member and some others: one that answers is enough. */
#define ENDPOINTS_MAX 8U

#define RETRY_MS 200U

struct membership {
    struct arena texts;
    struct membership_setup setup; /* `others` and texts of the caller are not used */
    char url[MEMBER_URL_MAX];
    struct membership_access access;
    int held[2]; /* sockets that keep others from the member's ports while it does not run */
    uint16_t client_port;
    uint16_t peer_port;
    struct chore chore;
    _Atomic bool stops;

    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct arena others_texts; /* these are under the mutex */
    const char **others;       /* NULL behind the last */
    bool is_ready;
    bool goes_alone;               /* the next thing that the thread does */
    struct cookie next_cookie;     /* for that */
    char reason[MEMBER_ERROR_MAX]; /* why it is not ready */

    /* The thread's; when that has ended, the caller's. */
    struct member *member; /* NULL: none runs */
    bool may_begin;        /* a cluster of its own */
    bool has_vote;
    struct cookie cookie; /* setup.cookie points here */
};

/* Owner: the caller. */
struct caller {
    struct etcd *etcd;
    uint32_t count;
    const char *endpoints[ENDPOINTS_MAX];
    char texts[ENDPOINTS_MAX][MEMBER_URL_MAX];
};

/* ---- membership.c ---- */

void membership_free(struct membership *self);

/* ---- membership_caller.c ---- */

/* To any member, the own one first. */
bool caller_open_any(struct membership *self, const _Atomic bool *stops, struct caller *caller);
bool caller_open_one(const struct membership *self, const char *url, struct caller *caller);

/* ---- membership_join.c ---- */

void membership_stop_member(struct membership *self);
/* It is on nobody's list any more. */
void membership_erase_data(const struct membership *self);
/* struct chore.run */
uint32_t membership_look(void *membership);

#endif
