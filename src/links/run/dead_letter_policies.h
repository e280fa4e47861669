/* SPDX-License-Identifier: Apache-2.0 */
/* The policies that give the other broker's quorum queues a dead-letter exchange while a migration reads them.
 *
 * RabbitMQ counts a delivery whenever a shovel fails, and without such an exchange it drops a message that was on its
 * last one. A queue obeys only one policy. So each of the operator's policies gets a copy for quorum queues, with the
 * exchange MIGRATION_DROPPED and a priority that is higher by 1, and a fallback policy covers the other queues.
 *
 * Invariant: a queue obeys its own policy or that policy's copy, also after a failure halfway. For this, copies are
 * set from the highest priority down, and deleted from the lowest up. */
#ifndef TOKKI_LINKS_RUN_DEAD_LETTER_POLICIES_H
#define TOKKI_LINKS_RUN_DEAD_LETTER_POLICIES_H

#include <jansson.h>
#include <stdbool.h>

/* Sets or deletes a policy, which has a "name". Returns false if that has failed. */
typedef bool policy_writer(void *context, const json_t *policy, bool deletes);

/* Returns true for a listed policy of the operator that a quorum queue can obey. */
bool dead_letter_policies_copies(const json_t *policy);

/* `policies` lists those of one vhost. The two functions that write stop at the first failure, and return false. */
bool dead_letter_policies_are_set(const json_t *policies);
/* Sets the copies that are missing or outdated, and deletes those whose original has gone. */
bool dead_letter_policies_set(const json_t *policies, policy_writer *write, void *context);
bool dead_letter_policies_delete(const json_t *policies, policy_writer *write, void *context);

#endif
