/* SPDX-License-Identifier: Apache-2.0 */
/* Bounds on the memory that the clients of a vhost with max-bytes take without publishing. */
#ifndef TOKKI_BROKER_SHARE_OVERHEAD_H
#define TOKKI_BROKER_SHARE_OVERHEAD_H

#include "broker/limits/share.h"

/* Blocking publishers does not stop this memory from growing, so a request beyond the bound is refused. The bound does
 * not depend on the value of max-bytes, and each kind has its own, because a full vhost must still accept consumers.
 *
 * Returns the bound of one kind, or SHARE_NO_LIMIT. `share` may be NULL. Thread: any. */
uint64_t share_overhead_max(const struct share *share);

/* Returns whether the vhost may take so many more bytes. Each shard can exceed the bound by one request. */
bool share_overhead_fits(const struct share *share, enum share_overhead kind, uint64_t bytes);

#endif
