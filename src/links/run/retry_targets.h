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
    bool is_sent;         /* A parcel points to this target. */
    bool is_only_there;   /* This broker's queue of that name is owed nothing. */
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

/* A message with BCC has reached this broker's queues (broker/session/outbox.h), and goes to the others by name. */
bool retry_targets_has_bcc(const struct message_draft *message);
/* `age` is that of the snapshot next to the answer. A later one may list a binding that was made again.
 * A late message is owed to all its queues, since any of them may have been unbound between two snapshots. */
struct retry_targets retry_targets_find(const struct forwarding *forwarding,
                                        const struct message_draft *message,
                                        enum mover_answer answer, unsigned age, bool is_late);
/* Returns false if only the other broker knows some of the message's queues. */
bool retry_targets_are_known(const struct forwarding *forwarding,
                             const struct message_draft *message);
/* Returns false if a late message may be owed to a queue that `targets` do not reach by name. */
bool retry_targets_are_complete(const struct retry_targets *targets,
                                const struct forwarding *forwarding,
                                const struct message_draft *message);
/* This broker's queue of that name gets the message, instead of the other broker's. */
void retry_targets_add_here(struct retry_targets *targets, struct str queue);
void retry_targets_clear(struct retry_targets *targets);

#endif
