/* SPDX-License-Identifier: Apache-2.0 */
/* What the files behind cluster_life.h share. */
#ifndef TOKKI_MAIN_CLUSTER_LIFE_INTERNAL_H
#define TOKKI_MAIN_CLUSTER_LIFE_INTERNAL_H

#include "cluster/discovery/next_step.h"
#include "cluster/metadata/agreement_etcd.h"
#include "server/cluster/cluster_life.h"

/* RabbitMQ waits for its tables in rounds of this length. */
#define ROUND_MS 30000U
/* Timeout of a simple question to another node. */
#define ASK_MS 5000U

/* This ends each advice to force a node. */
#define GIVES_UP_QUEUES                                                                            \
    "That gives up the queues that it does not know; their nodes save the messages in files"
/* Such nodes may have formed a second cluster, beside which the one with the data looks like the odd one out. */
#define WITHOUT_DATA_ADVICE                                                                        \
    "do not reset this node. Restart them with their disks. If those are lost, run force_boot "    \
    "here, save any messages that they have taken, and then reset them and let them join this "    \
    "node"

/* ---- cluster_life.c ---- */

const char *life_name(const struct cluster_life *life);
const char *life_directory(const struct cluster_life *life);
const char *life_host(const struct cluster_life *life);
const struct discovery_settings *life_formation(const struct cluster_life *life);
/* URLs of the others' doors, in `texts`. */
const char *const *life_doors(const struct cluster_life *life, const struct roll *roll,
                              struct arena *texts);
/* Adds the nodes of `catalog` to `out`. */
void roll_from_catalog(const struct catalog *catalog, struct roll *out);
/* Fills `out` with those of a running node. */
void roll_from_node(struct node *node, struct roll *out);
/* A random number that is not 0 and fits a signed JSON integer. */
uint64_t cluster_new_number(void);
/* Take a node off the catalog's list, and delete its queues. */
MUST_CHECK int life_delete_node(struct node *node, const struct roll_node *gone);

/* ---- cluster_entry.c, cluster_formation.c, cluster_joining.c ---- */

/* What the answer to GET /api/cluster/roll (NULL: none) says of the node `name`. */
enum sighting sighting_of(const char *name, const json_t *answer);
/* Returns when the node has a roll, or is to start alone. */
MUST_CHECK int life_discover(struct cluster_life *life, bool (*goes_on)(void *context),
                             struct lines *errors);
/* Have the node `name` put this one on its cluster's list, as a new one. Fills `roll`. ERR_REFUSED: `error` says why. */
MUST_CHECK int life_ask_admission(const struct cluster_life *life, const char *name,
                                  const char *type, struct roll *roll,
                                  char error[NEIGHBOUR_ERROR_MAX]);

/* ---- cluster_former.c ---- */

/* For a blank node: the names of the nodes of those clusters whose metadata is in its external etcd. The array is the
 * caller's, and empty if there is no such etcd or it does not answer. */
json_t *life_list_former_nodes(struct cluster_life *life);

/* ---- cluster_links.c ---- */

/* Is the link of `node` to the node `name` up? */
bool life_has_link(struct node *node, const char *name);
/* Does this answer to GET /api/cluster/roll show a link to the node `name`? */
bool answer_has_link(const json_t *answer, const char *name);

/* ---- cluster_reach.c ---- */

/* A node of this machine answers at its socket whatever its cookie is. ERR_REFUSED: it has another one, as `error` says. */
MUST_CHECK int life_compare_cookies(const struct cluster_life *life, const char *name,
                                    char error[NEIGHBOUR_ERROR_MAX]);
/* Would links and etcd reach `other` from this node? ERR_REFUSED: no, and `error` says why. */
MUST_CHECK int life_try_door(const struct cluster_life *life, const struct neighbour *other,
                             char error[NEIGHBOUR_ERROR_MAX]);

/* For a node that waits for its cluster. Asks the others where their port mappers say they are, and logs what keeps this node
 * from them. Returns true if a running node has another port now, which `roll` then has. */
bool life_look_for_others(const struct cluster_life *life, struct roll *roll);

/* ---- cluster_history.c ---- */

/* Make `roll` that of a new history. */
void history_begin(struct roll *roll);
/* The secret of etcd's members in that history. */
void history_cookie(const struct cluster_life *life, const struct roll *roll, struct cookie *out);

/* What the other nodes say. */
struct hearing {
    bool does_any_run; /* in this node's history, or a newer one */
    uint64_t cluster;  /* of the newest history */
    uint32_t generation;
    char forgotten_by[NODE_NAME_MAX]; /* a running node whose list lacks this one; "": none */
    /* The newest places in the metadata at which a running node lacks this one, and lists it. */
    uint64_t missing_at;
    uint64_t listed_at;
    /* So many running nodes have a link to a node of this one's name, and so many have none. */
    uint32_t linked;
    uint32_t unlinked;
    struct awaited_nodes awaited;
    /* The stopped or waiting node with the newest metadata; "": that is this one. */
    char newest[NODE_NAME_MAX];
    bool has_snapshot; /* else that node has crashed, and only its etcd has them */
    bool
        knew_more; /* This node has no metadata left, but has seen declarations that `newest` lacks. */
    char unranked[NODE_NAME_MAX]; /* a node of an older release, which does not tell; "": none */
};
void history_ask(struct cluster_life *life, const struct roll *roll, struct hearing *out);
/* Leave the history of `roll` for the newest one. Errors: -errno. */
MUST_CHECK int history_follow(struct cluster_life *life, struct roll *roll,
                              const struct hearing *heard);
/* A running node begins a new history without the others. ERR_REFUSED: `error` says why not. */
MUST_CHECK int history_go_alone(struct cluster_life *life, struct node *node,
                                char error[MEMBER_ERROR_MAX]);

/* ---- cluster_standing.c ---- */

/* If a node with an external etcd has crashed, this makes the snapshot of an orderly stop from its journal. A journal that
 * cannot be used is logged. Thread: the one that starts the node. Errors: -errno. */
MUST_CHECK int standing_recover_snapshot(const struct cluster_life *life);
/* What a node that does not run tells the others of its last stop and its metadata; the caller's. */
json_t *standing_describe(const struct cluster_life *life, const struct roll *roll);
/* Appends a name to one of the texts of struct awaited_nodes. */
void awaited_add(char names[AWAITED_MAX], const char *name);
/* Fills `awaited.names` and what follows it in `heard`. `answers` has the answer of each node of `roll` to GET /api/cluster/roll, or NULL. */
void standings_compare(const struct cluster_life *life, const struct roll *roll,
                       const json_t *const *answers, struct hearing *heard);

/* ---- cluster_force.c ---- */

/* Has force_boot been called? It counts once. */
bool life_take_force(const struct cluster_life *life);
/* Has it been called, and does it count? Nothing has to be forced while another node runs. */
bool force_is_due(const struct cluster_life *life, const struct hearing *heard);
/* Makes this node's metadata ready for a forced start, if one is ordered. Errors are told. */
MUST_CHECK int force_prepare(const struct cluster_life *life, struct lines *errors);
/* The node serves, so its next start is not forced. Errors: -errno. */
MUST_CHECK int force_clear(const struct cluster_life *life);
/* A forced start in an external etcd changes the metadata of all nodes there. ERR_REFUSED: one of `listed` runs, which
 * `errors` says. */
MUST_CHECK int force_check_none_runs(const struct cluster_life *life, const struct roll *listed,
                                     uint64_t cluster, struct lines *errors);
/* Before a forced start: get the newest metadata that was heard of, and make `roll` fit it. ERR_AGAIN: the node that has it starts
 * first, in place of this one. Other errors are told. */
MUST_CHECK int force_take_newest(struct cluster_life *life, struct roll *roll,
                                 const struct hearing *heard, struct lines *errors);

/* ---- cluster_identity.c ---- */

/* Put a new cluster's first node and name in the catalog. */
MUST_CHECK int life_put_founder(struct cluster_life *life, struct node *node);

/* ---- cluster_warnings.c ---- */

void life_warn_of_pair(const struct roll *roll);
void life_warn_of_lone_witness(const struct cluster_life *life, const struct roll *roll);
/* `is_blank` says that the data directory held no message store. */
void life_warn_of_lost_files(const struct cluster_life *life, const struct roll *roll,
                             bool is_blank);
/* Give a "warning" to those of `nodes` (task_status) that an operator has to look at. `node` is NULL if it is stopped. */
void life_add_warnings(struct cluster_life *life, const struct node *node, const struct roll *roll,
                       json_t *nodes);

/* ---- cluster_etcd.c ---- */

struct agreement_etcd_settings life_agreement_settings(const struct cluster_life *life,
                                                       uint64_t author);
int life_open_agreed(struct cluster_life *life, const struct roll *roll, struct agreed **agreed,
                     char error[MEMBER_ERROR_MAX]);
/* `is_alone`: without the other nodes of `roll`. */
int life_open_etcd(struct cluster_life *life, const struct roll *roll, bool is_alone,
                   char error[MEMBER_ERROR_MAX]);
void life_close_etcd(struct cluster_life *life);
/* The same, and it fills `order`. */
void life_leave_etcd(struct cluster_life *life, struct stop_order *order);
/* As the configuration says. */
bool life_has_external_etcd(const struct cluster_life *life);
/* Does the external etcd have this cluster's catalog? ERR_NOT_FOUND: no. ERR_REFUSED: `error` says why it does not answer. */
MUST_CHECK int life_probe_external(const struct cluster_life *life, char error[MEMBER_ERROR_MAX]);
/* As membership_wait. */
bool life_await_etcd(const struct cluster_life *life, uint32_t timeout_ms,
                     char error[MEMBER_ERROR_MAX]);
/* ERR_REFUSED: this node can be in no cluster, and `error` says why. */
MUST_CHECK int life_check_door(const struct cluster_life *life, char error[MEMBER_ERROR_MAX]);

#endif
