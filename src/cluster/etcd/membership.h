/* SPDX-License-Identifier: Apache-2.0 */
/* This node's part in the store that its cluster decides in: a member of etcd, which comes to the others' list and leaves it. */
#ifndef TOKKI_CLUSTER_MEMBERSHIP_H
#define TOKKI_CLUSTER_MEMBERSHIP_H

#include "cluster/etcd/etcd.h"
#include "cluster/etcd/member.h"
#include "cluster/etcd/voters.h"
#include "cluster/net/cookie.h"

#include <stdint.h>

struct door;

/* Borrowed for membership_open, but for `door`, which stays as long as the membership. */
struct membership_setup {
    const char *directory; /* of the node's data */
    const struct cookie *cookie;
    const char *name; /* of the node: rabbit@a */
    const char *host; /* where others reach its door */
    uint16_t port;
    struct door *door;
    /* Doors of the other nodes, "https://b:25672"; NULL behind the last. NULL or none: it begins a cluster, unless it has data
     * of one. */
    const char *const *others;
    bool is_last; /* the others' members will never come back: go on without them. It needs data */
    /* May the node take a seat? `has_successor`: its member was removed, and another one has its URL now. NULL: it
     * always may. Thread: the membership's. */
    bool (*may_join)(void *context, bool has_successor);
    /* The keys below this prefix and a slash tell histories apart, and are few. It stays as long as the membership.
     * If it is NULL, the member is not compared with the others. */
    const char *compared_keys;
    /* Clients have used a member whose history is not the cluster's. Thread: the membership's. */
    void (*diverged)(void *context);
    void *context; /* It stays as long as the membership. */
};

/* A thread keeps it: what fails is tried again, until it is closed. Thread: one at a time, but for membership_wait and the surveys. */
struct membership;

/* Errors as of member_start; nothing is left then. */
MUST_CHECK int membership_open(const struct membership_setup *setup, struct membership **out,
                               char error[MEMBER_ERROR_MAX]);
/* Can clients find a majority here? True at the latest after `timeout_ms`, when they can. Else `error` says what is missing. */
bool membership_wait(struct membership *membership, uint32_t timeout_ms,
                     char error[MEMBER_ERROR_MAX]);

/* Where this node's clients find etcd, and how: is_behind_door is to be set. Lives as long as the membership. */
struct membership_access {
    const char *const *endpoints;
    uint32_t endpoint_count;
    const char *authority;
    const char *certificate;
    const char *key;
};
const struct membership_access *membership_access(const struct membership *membership);

/* etcd's members and the status of each, asked now: a host that is down costs a second. Thread: any. */
void membership_survey(struct membership *membership, struct voters *out);
/* The same, but only the own member is probed, so all others seem not to answer. */
void membership_survey_own(struct membership *membership, struct voters *out);
/* As membership_survey without waiting, a few seconds old. Empty until the first survey has ended. Thread: any. */
void membership_last_survey(struct membership *membership, struct voters *out);

/* The cluster's other nodes have changed. As in the setup. */
void membership_set_others(struct membership *membership, const char *const *others);
/* A node is gone for good: its member loses its vote. Errors: ERR_REFUSED, `error` says why. */
MUST_CHECK int membership_forget(struct membership *membership, const char *door,
                                 char error[MEMBER_ERROR_MAX]);

/* All other nodes are gone for good, and with them the majority: go on without them. membership_wait tells when.
 * Its certificates are made of `cookie` (copied) from then on, which keeps the others out. */
void membership_go_alone(struct membership *membership, const struct cookie *cookie);

/* Has it replaced the files that it was opened with, and quarantined them (member.h)? NULL is fine. */
bool membership_was_rebuilt(const struct membership *membership);

/* The node begins an orderly stop, which other nodes that stop should know early. It does not wait. NULL is fine. */
void membership_announce_stop(struct membership *membership);

/* Where an orderly stop stands among those of the other nodes. */
struct stop_order {
    uint64_t index; /* of etcd's log, so a later stop has a higher one; 0: it is not known */
    /* The doors of the voters that went on. The last voter names itself, and nodes that stop together name nobody. */
    uint32_t count;
    char outlived_by[VOTERS_LIST_MAX][MEMBER_URL_MAX];
};

/* The node stops in good order: its member keeps its vote and its data, unless the nodes that run would have no
 * majority then. Fills `order`. Frees the membership; NULL is fine. */
void membership_leave(struct membership *membership, struct stop_order *order);
/* Without a goodbye. NULL is fine. */
void membership_close(struct membership *membership);

#endif
