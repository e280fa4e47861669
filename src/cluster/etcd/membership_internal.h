/* SPDX-License-Identifier: Apache-2.0 */
/* What the files behind membership.h share. */
#ifndef TOKKI_CLUSTER_MEMBERSHIP_INTERNAL_H
#define TOKKI_CLUSTER_MEMBERSHIP_INTERNAL_H

#include "base/arena.h"
#include "base/chore.h"
#include "cluster/etcd/membership.h"
#include "cluster/etcd/voters.h"

#include <pthread.h>
#include <stdatomic.h>

/* Own member and some others: one that answers is enough. */
#define ENDPOINTS_MAX 8U

#define RETRY_MS 200U

/* What membership_repair remembers of the present member. */
struct repair {
    uint64_t next_check_ms;
    uint64_t next_comparison_ms;
    uint64_t spared_since_ms; /* since when it has stalled although the others have a majority */
    uint64_t token;           /* that it has written as the only voter; 0: none */
    bool is_verified;         /* it shares its history with the other members */
    bool has_diverged;
    bool has_complained;
    bool has_waited; /* it has logged that its data is outdated */
};

struct membership {
    struct arena texts;
    struct membership_setup setup; /* `others` and texts of the caller are not used */
    char url[MEMBER_URL_MAX];
    struct membership_access access;
    int held[2]; /* sockets that keep others from the member's ports while it does not run */
    uint16_t client_port;
    uint16_t peer_port;
    struct chore chore;
    struct chore monitor;
    _Atomic bool stops;
    _Atomic bool was_rebuilt;
    struct chore announcer;   /* records that the node is stopping */
    _Atomic bool is_stopping; /* the announcer was started */
    _Atomic bool announcer_stops;
    bool has_announced; /* the announcer's */

    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct arena others_texts; /* these are under the mutex */
    const char **others;       /* NULL behind the last */
    bool is_ready;
    bool goes_alone;               /* the next thing that the thread does */
    struct cookie next_cookie;     /* for that */
    char reason[MEMBER_ERROR_MAX]; /* why it is not ready */
    struct voters survey;          /* the latest */

    /* The thread's; when that has ended, the caller's. */
    struct member *member; /* NULL: none runs */
    bool may_begin;        /* a cluster of its own */
    bool has_vote;
    bool was_removed; /* The others have removed its member, and it has added none since. */
    bool is_standby;  /* all seats are taken, and it has recorded that it wants one */
    struct repair repair;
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
/* False also when there is no other node. */
bool caller_open_others(struct membership *self, const _Atomic bool *stops, struct caller *caller);
bool caller_open_one(const struct membership *self, const char *url, const _Atomic bool *stops,
                     struct caller *caller);

/* ---- membership_compare.c ---- */

/* LIKENESS_DIFFERENT means that this node's etcd has other contents than a majority of the etcd voters. */
enum likeness { LIKENESS_UNKNOWN, LIKENESS_SAME, LIKENESS_DIFFERENT };
enum likeness membership_compare(struct membership *self);

/* ---- membership_join.c ---- */

void membership_set_ready(struct membership *self, bool is_ready, const char *reason);
void membership_stop_member(struct membership *self);
/* It is on nobody's list any more. */
void membership_erase_data(const struct membership *self);
/* False: the files are still in their place, and the log says why. */
bool membership_quarantine_data(const struct membership *self);
/* struct chore.run */
uint32_t membership_look(void *membership);

/* ---- membership_together.c ---- */

/* Ends what membership_announce_stop has started, if anything. */
void membership_end_announcer(struct membership *self);
/* Records the stop, and keeps the member running until the other nodes that stop have recorded theirs. Without the lock. */
MUST_CHECK int membership_stop_together(struct membership *self, struct etcd *etcd, uint64_t id);

/* ---- membership_repair.c ---- */

/* Checks the member, and may stop it and take its data away. True: it serves, and may be used. */
bool membership_repair(struct membership *self);

/* ---- membership_survey.c ---- */

/* Fills the status of one member. */
void membership_probe(const struct membership *self, const _Atomic bool *stops,
                      struct voter *voter);
/* The list and the records as `etcd` has them, and each member's status. Errors: voters_list. */
MUST_CHECK int membership_survey_with(const struct membership *self, struct etcd *etcd,
                                      const _Atomic bool *stops, struct voters *out);
/* struct chore.run */
uint32_t membership_monitor(void *membership);

#endif
