/* SPDX-License-Identifier: Apache-2.0 */
/* A confirm of the other broker counts for a common queue only if that queue was not deleted there. */
#ifndef TOKKI_LINKS_RUN_WITNESSES_H
#define TOKKI_LINKS_RUN_WITNESSES_H

#include "links/endpoint/end.h"

struct forwarding;

/* A witness is an auto-delete exchange of the other broker that is bound to one common queue, and so goes with it. Its
 * name is never used again, so it also tells of a queue that was deleted and declared again.
 *
 * A zeroed one is empty. Owner: a forwarding. Thread: its shard. Freed by: witnesses_clear. */
struct witnesses {
    struct witness *all; /* heap, sorted by incarnation */
    size_t count;
    struct ring requests; /* that have no answer yet, oldest first */
    char *list;           /* heap; the last result of witnesses_list */
    size_t list_capacity;
};

enum witness_verdict { WITNESS_PENDING, WITNESS_STANDS, WITNESS_LOST };

/* Gives each common queue with bindings a witness, and deletes all others. */
void witnesses_update(struct forwarding *forwarding, bool is_listing_new);
/* Returns true if the last update has made the queue's witness. The queue may then lack its bindings there. */
bool witnesses_is_new(const struct forwarding *forwarding, struct str queue);
/* Lists the witnesses of a message's queues, before it is sent. The list is valid until the next call. */
struct str witnesses_list(struct forwarding *forwarding, const struct message_draft *message);
/* Tells whether the next witness of a list still stood at `answered_ns`, and asks the other broker if need be. */
MUST_CHECK enum witness_verdict witnesses_ask(struct forwarding *forwarding, struct cursor *list,
                                              uint64_t answered_ns, struct str *queue);
/* This needs no forwarding, but `end` fails if a witness of the list is lost. */
void witnesses_require(struct end *end, struct str list);
void witnesses_clear(struct witnesses *self);

#endif
