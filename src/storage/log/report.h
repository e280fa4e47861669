/* SPDX-License-Identifier: Apache-2.0 */
/* How far a recovered log can be trusted. */
#ifndef TOKKI_STORAGE_REPORT_H
#define TOKKI_STORAGE_REPORT_H

#include "storage/log/log.h"

/* After log_replay: up to this time of the wall clock the replay has missed no record. 0: no such time is known. */
uint64_t log_whole_until_ms(const struct log *log);
/* After log_replay: are the last writes missing? Nothing tells then how many messages each queue had in them. */
bool log_has_lost_end(const struct log *log);

#endif
