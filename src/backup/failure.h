/* SPDX-License-Identifier: Apache-2.0 */
/* Why a backup or a restore has failed, in a sentence for the operator. */
#ifndef TOKKI_BACKUP_FAILURE_H
#define TOKKI_BACKUP_FAILURE_H

#include "storage/log/log.h"

struct backup_failure {
    char text[1500];
};

/* Both return `code`. */
PRINTF_LIKE(3, 4)
int backup_fail(struct backup_failure *failure, int code, const char *format, ...);
int backup_fail_in_log(struct backup_failure *failure, int code, const struct log_error *error);
/* Puts a text and a colon in front of what `failure` says. Returns `code`. */
PRINTF_LIKE(3, 4)
int backup_fail_within(struct backup_failure *failure, int code, const char *format, ...);

#endif
