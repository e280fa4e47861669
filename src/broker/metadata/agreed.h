/* SPDX-License-Identifier: Apache-2.0 */
/* The catalog of a node in a cluster: the nodes agree on each change, and apply all of them in the same order. */
#ifndef TOKKI_BROKER_AGREED_H
#define TOKKI_BROKER_AGREED_H

#include "broker/metadata/propose.h"
#include "cluster/metadata/agreement.h"

/*      agreed_open ---> agreed_wait ---> node_settings.agreed (a node starts as a member of its cluster)
 *                                   '--> agreed_found         (a node that runs begins a cluster)
 *
 * Before a node runs, the agreement's thread builds up the catalog that the cluster has. The node takes it over and makes
 * its own queues of it, with the messages that its log has. From then on entries wait until the catalog shard applies
 * them. */
struct agreed;
struct applied_entry;

#define AGREED_ERROR_MAX 500U

struct agreed_setup {
    /* Begin to take part in the agreement of the cluster, as `author`. What is wrong is in `error`. */
    int (*open)(void *context, uint64_t author, const struct agreement_events *events,
                struct agreement **out, char error[AGREED_ERROR_MAX]);
    /* The node was away for so long that it cannot follow: it has to start again. Thread: the agreement's. */
    void (*lost)(void *context);
    /* The cluster has forgotten the node or given its name to another one, so it applies no more entries and has to
     * stop. Thread: the catalog shard. */
    void (*displaced)(void *context);
    void *context;
    /* The running node keeps a copy of the metadata of `history` there (cluster/metadata/metadata_journal.h). NULL: it keeps none. */
    const char *journal_directory;
    uint64_t history;
};

MUST_CHECK int agreed_open(const struct agreed_setup *setup, struct agreed **out,
                           char error[AGREED_ERROR_MAX]);
/* Wait until all is there that the cluster had when agreed_open was called. -ETIMEDOUT: no majority answers. ERR_NOT_FOUND:
 * nobody has begun this cluster, or he did not get to the end. */
MUST_CHECK int agreed_wait(struct agreed *agreed, uint32_t timeout_ms);
/* Ends the threads that talk to etcd, after the shards have ended. Other threads may go on using `agreed`. NULL is fine. */
void agreed_disconnect(struct agreed *agreed);
/* After the shards of its node have ended. NULL is fine. */
void agreed_close(struct agreed *agreed);

/* What the cluster had, for node_recover. */
struct catalog *agreed_first(const struct agreed *agreed);
/* node_settings.home of this node. False: the cluster does not know it. */
MUST_CHECK bool agreed_find_home(const struct agreed *agreed, struct str node, uint32_t *home);
/* The node has it, and applies what comes from now on. */
void agreed_attach(struct agreed *agreed, struct node *node);

/* From now on the changes of this node's catalog are agreed on; what it has already is what the cluster begins with. After
 * agreed_wait has said ERR_NOT_FOUND. Thread: none of a shard. */
MUST_CHECK int agreed_found(struct agreed *agreed, struct node *node);

/* Propose a command that nobody waits for. It is applied here as if another node had proposed it. Thread: any. */
void agreed_tell(struct agreed *agreed, struct catalog_command *command);

/* ---- on the catalog shard ---- */

/* What the cluster's changes do to this node beyond its catalog (ops/remote_changes.h). */
struct agreed_effects {
    /* Apply a command that no operation of this node waits for. */
    void (*apply)(struct broker_shard *here, struct catalog_command *command);
    /* Propose to delete the queues that did not survive this node's restart, which is asked before the first entry.
     * With the `home` of a forgotten node, it deletes all queues of that node. */
    void (*forget_lost)(struct broker_shard *here, uint32_t home);
};

/* As catalog_propose. */
void agreed_propose(struct operation *operation, struct broker_shard *here,
                    const struct catalog_command *command, catalog_applied applied);
/* How many proposals of this node have not come back: of a kind in a vhost (NULL: in all), and of queues with this home. */
uint32_t agreed_count_pending(const struct agreed *agreed, enum catalog_command_kind kind,
                              const struct vhost *vhost);
uint32_t agreed_count_pending_queues(const struct agreed *agreed, uint32_t home);
/* Go on with `step` when all that are pending now have come back. There has to be one. */
void agreed_retry(struct agreed *agreed, struct operation *operation, operation_step step);
/* Apply entries that have come, as many as fit in a part of the turn. */
void agreed_follow(struct broker_shard *here, const struct agreed_effects *effects);
/* The entry that was applied last, for the log. False: the node is in no cluster, or an older version may have to read its log. */
MUST_CHECK bool agreed_applied_entry(const struct node *node, struct applied_entry *out);
/* Do more wait? */
bool agreed_is_due(const struct broker_shard *here);
/* The operation's answer will wait until all nodes have the entry at `place`. Thread: any shard. */
void agreed_hold_answer(struct operation *operation, uint64_t place);
/* They see it. */
void agreed_committed(struct broker_shard *here);
/* Readers are about to see what was applied. Before that, so that who has seen a change finds no older place here: links tell it
 * to other nodes, which wait until they are there (proto/peer). */
void agreed_committing(struct broker_shard *here);

/* Wait, as an answer would, until all nodes have what this one sees. Thread: none of a shard. */
void agreed_await_nodes(struct node *node);

/* Is the node in a cluster, and has no contact to a majority just now? Thread: any, like those below. */
bool agreed_lacks_majority(const struct node *node);
/* Has no majority answered for so long that changes are refused? That also holds once the node cannot follow. */
bool agreed_is_alone(const struct agreed *agreed);
/* Why changes do not get through. Thread: any. */
void agreed_trouble(const struct agreed *agreed, struct agreement_trouble *out);
/* As agreed_is_alone, with RabbitMQ-like words for the client. */
MUST_CHECK int agreed_check(const struct node *node, struct refusal *refusal);
/* The words for a change that was proposed before the majority was lost. */
void agreed_refuse_pending(const struct node *node, struct refusal *refusal);

/* ---- catching up ---- */

/* Add an empty entry. Once it is reached, readers see all that was agreed before this call. Thread: any. */
uint64_t agreed_mark(struct agreed *agreed);
bool agreed_has_reached(const struct agreed *agreed, uint64_t mark);
/* An operation that ends when readers see all that was agreed before, or when it is clear that no majority answers. */
void agreed_refresh_start(struct broker_shard *here, const struct operation *request);
void agreed_shard_init(struct broker_shard *here);
/* First thing in each turn of a cluster's shard: after a freeze, wait until the catalog is up to date. `follow` applies
 * and commits entries if this is the catalog shard. */
void agreed_catch_up(struct broker_shard *here, void (*follow)(struct broker_shard *here));
/* Returns true while this node may not know what the others have agreed: when it is cut off, and for some seconds after
 * that or a freeze. What cannot be undone, and can wait, should not go by its metadata then. */
bool agreed_may_be_outdated(const struct broker_shard *here);

#endif
