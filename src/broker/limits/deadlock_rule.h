/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether unfinished messages and transactions keep a memory alarm on that nothing else can end. */
#ifndef TOKKI_BROKER_DEADLOCK_RULE_H
#define TOKKI_BROKER_DEADLOCK_RULE_H

#include <stdint.h>

/* Paging and the heap get this time to give memory back before each refusal. */
#define DEADLOCK_SETTLE_MS 5000U
/* Clients that could still finish, or consumers that could still make room, get this time. */
#define DEADLOCK_IDLE_MS 60000U

/* The node's memory during an alarm. The overhead, unfinished and other bytes add up to the used memory. */
struct deadlock_facts {
    uint64_t watermark_bytes;
    uint64_t paging_bytes; /* Queues page out above this size. It is 0 if the alarm comes first. */
    uint64_t overhead_bytes;
    uint64_t unfinished_bytes;
    uint64_t other_bytes; /* Queues, the stores and the output hold these. */
    bool allows_pass;     /* Connections may still take turns to finish (alarm_take_pass). */
};

/* It is zeroed at the beginning of each alarm. */
struct deadlock_rule {
    uint64_t settled_at_ms; /* 0 while the alarm has another cause */
    uint64_t idle_at_ms;
    uint64_t unfinished_bytes; /* A change of this sum is progress. */
};

/* Call this regularly during the alarm. Returns true if a client must be refused now. */
bool deadlock_rule_is_met(struct deadlock_rule *rule, const struct deadlock_facts *facts,
                          uint64_t now_ms);
/* A client that held `bytes` was refused. */
void deadlock_rule_note_refusal(struct deadlock_rule *rule, uint64_t bytes, uint64_t now_ms);

#endif
