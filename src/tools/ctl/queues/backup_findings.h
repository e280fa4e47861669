/* SPDX-License-Identifier: Apache-2.0 */
/* What verify-backup and restore have found wrong with a backup, in the words of an operator. */
#ifndef TOKKI_MAIN_CTL_BACKUP_FINDINGS_H
#define TOKKI_MAIN_CTL_BACKUP_FINDINGS_H

#include "backup/backup.h"

/* All 0: there are none. Owner: who embeds it. Freed by: findings_print. */
struct findings {
    struct lines lines;
    bool has_loss; /* of messages; else the damage costs nothing */
};

/* The parts that the backup lacks. */
void findings_begin(struct findings *findings, struct backup *backup);
/* Examines the part (backup_examine), and notes its damaged files. */
MUST_CHECK int findings_examine(struct findings *findings, const struct backup_part *part,
                                struct examined_part *out, struct backup_failure *failure);
/* Reads the queue, and notes how many of its messages are lost. Damage is no error. */
MUST_CHECK int findings_read_queue(struct findings *findings, const struct examined_part *examined,
                                   const struct stored_queue *queue,
                                   struct backup_failure *failure);
/* Fills `failure` with the way on, for a restore without --recover. Returns ERR_CORRUPT. */
int findings_refuse(struct backup_failure *failure);
/* Prints them as warnings, and frees them. */
void findings_print(struct findings *findings);

#endif
