/* SPDX-License-Identifier: Apache-2.0 */
/* Saves the whole messages of an incomplete last write, which a start leaves out (storage/FORMAT.md, rule R4).
 *
 * After a torn write these messages were never confirmed, and adding them could break a publisher's order or a transaction. After
 * damage they may have been confirmed. The two can leave the same bytes, so the messages go into a file, and the operator decides. */
#ifndef TOKKI_BACKUP_RESCUE_H
#define TOKKI_BACKUP_RESCUE_H

#include "storage/log/log.h"

/* `log` is the message store in `data_dir`, after its replay and before log_start. Logs the outcome; a failure does not stop the start. */
void rescue_last_write(struct log *log, const char *data_dir);

#endif
