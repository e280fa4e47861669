/* SPDX-License-Identifier: Apache-2.0 */
/* One `restore --queue`, from its first start until it has finished, however often it is interrupted. */
#ifndef TOKKI_MAIN_CTL_RESTORE_RUN_H
#define TOKKI_MAIN_CTL_RESTORE_RUN_H

#include "backup/backup.h"
#include "tools/ctl/cli/commands.h"

/* The broker keeps it as a global parameter, whose name follows from the backup and the command's options. Queues take each
 * message of a token once. So an interrupted command sends everything again, and a finished one begins with a new token.
 * The name begins with "internal", so that exports of definitions leave it out.
 *
 * Owner: who embeds it. Freed by: restore_run_fini. */
struct restore_run {
    const struct invocation *invocation;
    uint32_t key; /* in its name */
    char name[32];
    json_t *value; /* of the parameter: an object with the token */
    bool is_resumed;
};

/* Returns a number that tells this backup from others. */
uint32_t restore_run_source(const struct backup *backup);
/* Finds the interrupted run, or stores a new one. `source` names what is restored. */
MUST_CHECK int restore_run_begin(struct restore_run *run, const struct invocation *invocation,
                                 uint32_t source, struct backup_failure *failure);
/* Adds to the body of a request that its messages have the numbers from `first` on. */
void restore_run_number(const struct restore_run *run, json_t *body, uint64_t first);

/* All messages have arrived. */
void restore_run_finish(const struct restore_run *run);
void restore_run_fini(struct restore_run *run);

#endif
