/* SPDX-License-Identifier: Apache-2.0 */
/* The checks before a move. They read the survey after topology_prepare, write to the report, and change no broker. */
#ifndef TOKKI_TOOLS_CTL_MOVE_CHECKS_H
#define TOKKI_TOOLS_CTL_MOVE_CHECKS_H

#include "tools/ctl/move/move.h"

/* What the queues hold whose messages will move. */
struct move_totals {
    long long queues;
    long long messages;
    long long bytes;
    long long disk_bytes; /* an estimate for a node that has all these queues */
};

/* checks_messages.c: what will move, change, and stay behind */
struct move_totals move_check_messages(struct move *move);
/* Returns true if the queue keeps all fields of both AMQP versions only with --mixed. */
bool move_needs_mixed(const struct move *move, const json_t *queue);
/* checks_clients.c: who is connected, and who cannot be served while applications move */
void move_check_clients(struct move *move);
/* checks_limits.c: the compatibility level, permissions, limits and the disk */
void move_check_limits(struct move *move, const struct move_totals *totals);
/* checks_own_policies.c: the policies that --follow needs, and may not set. The index (objects.h) has the operator
 * policies that the remote broker will have. */
void move_check_own_policies(struct move *move, json_t *operator_policies);
/* checks_policy_ties.c: the queues that may get another policy */
void move_check_policy_ties(struct move *move);
/* checks_dropped.c: fills `protected_queues`. The list has the queues with a delivery limit at the remote broker, with
 * the two members below. The index has the policies that the remote broker will have. */
#define REMOTE_DEAD_LETTER_EXCHANGE "remote_dead_letter_exchange"
#define REMOTE_LIMIT_IS_DEFAULT "remote_limit_is_default"
void move_check_dropped(struct move *move, const json_t *queues, const json_t *policies);
/* checks_differences.c: the rows of docs/differences.md that concern the features in use */
void move_check_differences(struct move *move);
/* checks_steps.c: the steps of docs/move-in.md that this system needs */
void move_list_steps(struct move *move);

/* Reports a risk that the API can neither show nor rule out. A dry run stays "ready", and a real run warns. */
#define MOVE_ANNOUNCE(move, ...)                                                                   \
    ((move)->options.is_dry_run ? report_note : report_warn)(&(move)->report, __VA_ARGS__)

#endif
