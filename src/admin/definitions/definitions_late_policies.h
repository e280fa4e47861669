/* SPDX-License-Identifier: Apache-2.0 */
/* The policies that can drop messages of existing queues come at the end of an import, the highest priority first.
 *
 * So what they rely on is there before them: dead-letter routes, and the exceptions to a default. That matters where
 * broker/ops/import_barrier.h does not help: after a crash, when the import stalls, and on nodes before 0.12.0. Other policies
 * come before the queues, which must not obey a former limit, or be placed by a former policy. */
#ifndef TOKKI_ADMIN_DEFINITIONS_LATE_POLICIES_H
#define TOKKI_ADMIN_DEFINITIONS_LATE_POLICIES_H

#include "admin/definitions/definitions_reader.h"

/* Adds the valid policy to the import now, or keeps a copy in reader->late_policies. */
void reader_put_policy(struct reader *reader, struct str vhost, enum setting_kind kind,
                       struct str name, struct str value);
/* Adds those that were kept, and frees them. */
void reader_put_late_policies(struct reader *reader);

#endif
