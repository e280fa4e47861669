/* SPDX-License-Identifier: Apache-2.0 */
/* What a step of the wall clock does to the times of queues. broker/node/clock_watch.h has the rule. */
#ifndef TOKKI_CORE_QUEUE_CLOCK_STEP_H
#define TOKKI_CORE_QUEUE_CLOCK_STEP_H

#include "core/queue/model/host.h"
#include "core/queue/model/queue.h"

/* The wall clock has moved by `step_ms` against the shard's clock. This corrects the offset of the host's stage, and the
 * times of the queues in its first `slots` slots. It reads and writes nothing. */
void queue_host_step_clock(struct queue_host *host, uint32_t slots, int64_t step_ms);

/* A page that was written before a step has outdated times in its record. A checkpoint corrects them only if the page is in
 * memory, so such pages are read back. All zero at the beginning. */
struct page_refresh {
    struct queue_walk walk;
    bool has_found; /* the present pass over the queues has met an outdated page */
};

/* Does a bounded part of that work. Returns true when no outdated page is left. */
bool queue_host_refresh_pages(struct queue_host *host, uint32_t slots,
                              struct page_refresh *refresh);

#endif
