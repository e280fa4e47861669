/* SPDX-License-Identifier: Apache-2.0 */
/* The metrics of scheduled backups, and the page of a standby, which has no node. */
#ifndef TOKKI_ADMIN_METRICS_METRICS_BACKUPS_H
#define TOKKI_ADMIN_METRICS_METRICS_BACKUPS_H

#include "admin/request/request.h"
#include "broker/stats/listing.h"

void gathering_add_backups(const struct request *request, struct listing *listing);
void metrics_answer_of_standby(struct request *request);

#endif
