/* SPDX-License-Identifier: Apache-2.0 */
/* Witnesses tell whether a classic queue of RabbitMQ has written a message whose confirm was replaced by a nack. */
#ifndef TOKKI_LINKS_RUN_WITNESSES_H
#define TOKKI_LINKS_RUN_WITNESSES_H

#include "links/run/bridge.h"

/* RabbitMQ restarts a crashed queue at once, so its listings do not show the crash. But it cancels the queue's
 * consumers. A witness is a consumer that never gets a message: all witnesses share one channel with a global prefetch
 * of 1, and an unacknowledged message from a queue of their own uses that up.
 *
 * Owner: the outbound bridge of a forwarding. Thread: its shard. Freed by: witnesses_clear. */
struct witnesses {
    struct bridge *bridge; /* NULL until the first message */
    struct end *end;       /* NULL while there is no channel */
    struct timer timer;
    struct witness *all; /* heap; one for each queue of a snapshot, sorted by name */
    size_t count;
    size_t current;       /* The last request was for this one. */
    uint64_t snapshot_ms; /* when that snapshot began */
    uint64_t serial;      /* of the last consumer tag */
    uint64_t last_tag;    /* of the outbox's last delivery */
    uint64_t
        hold_ends_ms; /* The first messages wait for their witnesses until then; 0: none waits. */
    bool is_prefetch_used;
    bool is_ready;
    bool awaits_count; /* on the publishing channel */
    bool is_unsupported;
    char own_queue[64];
};

enum testimony { TESTIMONY_PENDING, TESTIMONY_UNBROKEN, TESTIMONY_NONE };

/* Call this before the delivery with this tag is published to an exchange. The first call starts the witnesses. */
void witnesses_note_message(struct witnesses *self, struct bridge *bridge, uint64_t tag);
/* Has the queue written this delivery, which was published before `until_ms`? While the result is TESTIMONY_PENDING,
 * ask again later. */
MUST_CHECK enum testimony witnesses_ask(struct witnesses *self, struct str queue, uint64_t tag,
                                        uint64_t until_ms);
/* Returns true if the queue's count of consumers may include a witness. */
bool witnesses_watch(const struct witnesses *self, struct str queue);
/* A queue that is left alone has no witness, so that an exclusive consumer can start. */
void witnesses_leave_alone(struct witnesses *self, struct str queue, bool is_left_alone);
void witnesses_clear(struct witnesses *self);

#endif
