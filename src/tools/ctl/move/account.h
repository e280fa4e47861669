/* SPDX-License-Identifier: Apache-2.0 */
/* The account with which a move closes: what has moved of each queue, what is left, and why. */
#ifndef TOKKI_TOOLS_CTL_MOVE_ACCOUNT_H
#define TOKKI_TOOLS_CTL_MOVE_ACCOUNT_H

#include "tools/ctl/move/move.h"

enum queue_outcome {
    OUTCOME_OPEN, /* Its shovel has not finished. */
    OUTCOME_DONE,
    OUTCOME_FOLLOWED, /* Its shovel goes on. */
    OUTCOME_GONE,     /* The queue has expired or was deleted at the source. */
    OUTCOME_STAYS,    /* The checks have announced that it does not move. */
    OUTCOME_FAILED,
};

struct queue_account {
    json_t *queue; /* its row in the source's listing; the account holds a reference */
    enum queue_outcome outcome;
    long long moved;
    long long left;
    long long converted;   /* messages that have moved in another protocol than their own */
    long long unchecked;   /* messages that may have */
    long long raw_entries; /* entries of a stream that could not be decoded */
    const char *why;       /* It is NULL, or lasts as long as the move. */
};

/* Owner: the command. Freed by: account_fini. A zeroed struct is empty. */
struct account {
    struct queue_account *queues;
    size_t count;
    long long delayed; /* So many messages are left in the source's delayed exchanges. */
};

/* Adds the queues of the survey that the account lacks. */
void account_add_survey(struct account *account, const struct move *move);
/* Asks the source whether the queues that are done are empty, and opens the others again. It sets `has_more` if there are such
 * queues, or new ones. Returns the exit code; errors are printed. */
MUST_CHECK int account_verify(struct account *account, struct move *move, bool *has_more);
/* Says which setting keeps a listed queue of the source from delivering, or returns NULL. */
const char *account_why_held(const struct move *move, const json_t *queue);
void account_print_queue(const struct queue_account *each, const struct move *move);
void account_print_totals(const struct account *account, const struct move *move);
/* Prints a line for each delayed exchange of the old broker that still holds messages, and adds them to the total left. */
void account_name_delayed(struct account *account, struct move *move);
/* Prints a line for each queue, and the totals. False: something has stayed behind that was not announced. */
MUST_CHECK bool account_close(const struct account *account, const struct move *move);
/* Names the queues that an earlier run has followed, and that the source no longer has. */
void account_name_vanished(const struct move *move);
/* Names the queues in which a forwarding has kept messages. Returns the exit code, which is 0 if there is none. */
MUST_CHECK int account_name_unproven(struct move *move);
void account_fini(struct account *account);

#endif
