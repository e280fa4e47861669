/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the queues that should have got a forwarded message, and may lack it after the other broker's answer. */
#ifndef TOKKI_LINKS_RUN_RETRY_TARGETS_H
#define TOKKI_LINKS_RUN_RETRY_TARGETS_H

#include "links/run/forwarding.h"

enum retry_way {
    RETRY_BY_NAME,
    RETRY_BY_ADDRESS, /* Only the other broker knows the route, so all queues get the message again. */
    RETRY_HERE_BY_NAME, /* These two come back through the tap. */
    RETRY_HERE_BY_ADDRESS,
};

struct retry_target {
    struct str queue; /* heap */
    enum retry_way way;
    bool is_reachable;    /* The message's own address leads to the queue. */
    bool awaits_evidence; /* The queue needs no retry if it proves to have the message. */
    bool is_done;
    uint32_t rest_ms;
    uint64_t due_ms;
};

/* A zeroed list is empty. Freed by: retry_targets_clear. */
struct retry_targets {
    struct retry_target *all;
    uint32_t count;
    uint32_t capacity;
};

/* `age` is that of the snapshot next to the answer. A later one may list a binding that was made again. */
struct retry_targets retry_targets_find(const struct forwarding *forwarding,
                                        const struct message_draft *message,
                                        enum mover_answer answer, unsigned age);
void retry_targets_clear(struct retry_targets *targets);

#endif
