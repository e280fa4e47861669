/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a member's newest changes when it goes on as the only voter.
 *
 * etcd syncs each entry of its write-ahead log before it is agreed, but notes that it was agreed only with the next write.
 * --force-new-cluster discards all entries without that note. After a crash those are the last changes that clients were
 * answered, such as a queue that has confirmed messages. etcd has no option to keep them, so the note is added here.
 *
 * An entry that no majority had yet then takes effect too, as any change may that has timed out. */
#ifndef TOKKI_CLUSTER_MEMBER_WAL_H
#define TOKKI_CLUSTER_MEMBER_WAL_H

#include "base/attr.h"

/* Marks the entries at the end of the log in `directory` as committed, up to the first change of the members. etcd must
 * not run. ERR_CORRUPT: the log does not end as expected, and was left alone. Other errors: -errno. */
MUST_CHECK int member_wal_commit_all(const char *directory);

#endif
