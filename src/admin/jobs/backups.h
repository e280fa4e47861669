/* SPDX-License-Identifier: Apache-2.0 */
/* The node's backup, as work in the background: one at a time, and the last one is remembered. */
#ifndef TOKKI_ADMIN_BACKUPS_H
#define TOKKI_ADMIN_BACKUPS_H

#include "admin/request/program.h"
#include "backup/take.h"

/* So long may confirms wait for the pins of the other nodes. */
#define BACKUP_PAUSE_MS 2000U
/* The tool that has started a backup needs a moment to read its result. */
#define BACKUP_RESULT_KEPT_S 2U
#define BACKUP_PART_PATH "/api/backup/part"

/* Owner: the server. Thread: any. Freed by: backups_free. */
struct backups;

/* Both arguments are borrowed. */
MUST_CHECK struct backups *backups_new(const struct program_access *program, const char *data_dir);
void backups_free(struct backups *backups);
/* Interrupts the backup and waits for its end. None begins until backups_open, which also starts the schedule. */
void backups_close(struct backups *backups);
void backups_open(struct backups *backups, struct node *node);

enum backup_scope {
    BACKUP_OF_NODE,
    BACKUP_OF_CLUSTER, /* this node asks the others, and takes its own part */
    BACKUP_OF_PART,    /* another node has asked */
};

/* `order` is an object with `path` and `rate`, and for a part with the `id` and the `nodes` of the whole, and `waits`
 * if it pins only at backups_pin. Its values were checked.
 * Returns what backups_describe would, the caller's; NULL: one runs already, the schedule is held, or the node stops. */
json_t *backups_start(struct backups *backups, struct node *node, enum backup_scope scope,
                      const json_t *order);
/* The running or last backup, with the figures of all nodes that it has asked, and the `schedule`; the caller's. */
json_t *backups_describe(struct backups *backups);
/* The same for another node: with only this node's figures, and with `is_ready` while a part waits for backups_pin.
 * It has `runs_scheduled` while this node leads a scheduled backup, and `serves_operator` while it leads another
 * one, or keeps its result for the tool.
 * `with_claims`: and with the members of leaders_claims, if it is a finished part. */
json_t *backups_describe_part(struct backups *backups, bool with_claims);
/* The part `id` pins its state, and the log pauses. False: it was not ready, or has failed. */
MUST_CHECK bool backups_pin(struct backups *backups, const char *id);
/* Ends that pause. False: it had run out before. */
MUST_CHECK bool backups_resume(struct backups *backups, struct node *node, const char *id);
/* An operator wants a backup, so no scheduled one begins here in the next seconds. */
void backups_hold_schedule(struct backups *backups);
/* It ends soon. `id` NULL: whichever runs. */
void backups_stop(struct backups *backups, const char *id);

/* Writes this node's part into the plain directory or the repository that the order names. See backup_take. */
MUST_CHECK int backup_write_part(struct node *node, const struct backup_order *order,
                                 struct backup_progress *progress, json_t **claims,
                                 struct backup_failure *failure);

/* ---- backup_cluster.c ---- */

/* A text that only the members of this cluster have, and not a node that was restored or reset under the name of one. The
 * caller's. */
json_t *backup_cluster_id(const struct node *node);
/* Returns the names of the members that run, this one first; the caller's. NULL: `failure` says why not. */
json_t *backup_cluster_nodes(const struct program_access *program, const struct node *node,
                             bool is_for_repository, struct backup_failure *failure);
/* As backup_take, on all of order->nodes. It counts when all have finished and no queue is missing. The array
 * `older` gets the names of the nodes that cannot pause, and so have pinned at another moment. The array `claims` gets those of
 * each part. */
MUST_CHECK int backup_cluster_take(const struct program_access *program, struct node *node,
                                   const struct backup_order *order,
                                   struct backup_progress *progress, json_t *older, json_t *claims,
                                   struct backup_failure *failure);
/* Returns whether another node answers a GET of `path` with this flag set. */
bool backup_cluster_has_flag(const struct program_access *program, const char *path,
                             const char *flag);
/* Whether the part `id` belongs to any try of the backup that its coordinator describes. */
bool backup_cluster_is_try_of(const char *id, const json_t *description);
/* Adds the figures of the other `nodes` to a description. */
void backup_cluster_add_figures(const struct program_access *program, const json_t *nodes,
                                json_t *description);

#endif
