/* SPDX-License-Identifier: Apache-2.0 */
/* One `restore --queue`, from its first start until it has finished, however often it is interrupted. */
#ifndef TOKKI_MAIN_CTL_RESTORE_RUN_H
#define TOKKI_MAIN_CTL_RESTORE_RUN_H

#include "backup/backup.h"
#include "tools/ctl/cli/commands.h"

/* The broker keeps it as a global parameter, whose name follows from the backup and the command's options. Queues take each
 * message of a sender once. So an interrupted command sends everything again, and a finished one begins with a new token.
 * The name begins with "internal", so that exports of definitions leave it out.
 *
 * The parameter also lists the run's queues, by sender. A command with other options takes over the sender of each queue that
 * an unfinished run of the same backup lists. A parameter never changes, so commands may run at the same time.
 *
 * Owner: who embeds it. Freed by: restore_run_fini. */
struct restore_run {
    const struct invocation *invocation;
    uint32_t key; /* in its name */
    char name[32];
    json_t *own;     /* the sender that this run has made: an object with `source` and `token` */
    json_t *senders; /* by the ids of chosen queues; one that is missing here has `own` */
    json_t *covered; /* the names of unfinished runs that have no other queues than this one */
    bool is_resumed;
};

/* Tells one queue's messages in one backup from all others. */
struct restore_id {
    char text[9];
};

/* Returns a number that tells this backup from others. */
uint32_t restore_run_source(const struct backup *backup);
/* `node` names the part of the backup that has the queue, or is NULL. */
struct restore_id restore_run_id(const struct stored_queue *queue, const char *node);
/* Finds the interrupted run, or stores a new one. `source` names what is restored, and the keys of `chosen` are the ids of
 * its queues. */
MUST_CHECK int restore_run_begin(struct restore_run *run, const struct invocation *invocation,
                                 uint32_t source, json_t *chosen, struct backup_failure *failure);
/* Adds to the body of a request that its messages have the numbers from `first` on. */
void restore_run_number(const struct restore_run *run, struct restore_id queue, json_t *body,
                        uint64_t first);

/* All messages have arrived. */
void restore_run_finish(const struct restore_run *run);
void restore_run_fini(struct restore_run *run);

#endif
