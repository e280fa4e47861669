/* SPDX-License-Identifier: Apache-2.0 */
/* The policies that keep the other broker's limits away from a forwarding's queues there. The tools need them too. */
#ifndef TOKKI_LINKS_RUN_OWN_POLICIES_H
#define TOKKI_LINKS_RUN_OWN_POLICIES_H

#include "base/str.h"
#include "links/run/forwarding_names.h"

#include <jansson.h>

/* A forwarding's quorum queues must never drop a redelivered message. Without a delivery limit, RabbitMQ 4 uses 20,
 * and RabbitMQ 3 has no value that means "unlimited", so they get one that is never reached. */
#define FORWARDING_DELIVERY_LIMIT 1000000000
/* This name stands for the proxies that are not declared yet. */
#define FORWARDING_TYPICAL_PROXY FORWARDING_PROXY_PREFIX "amq.gen-0"

/* Do the pattern and the "apply-to" of a policy, as a management API lists it, cover this queue? */
bool listed_policy_covers(const json_t *policy, struct str queue, struct str type);
double listed_policy_priority(const json_t *policy);
/* Returns true if its definition has one of these keys, which spaces separate. */
bool listed_policy_has_any(const json_t *policy, const char *names);
bool listed_policy_is_own(const json_t *policy);

/* `policies` lists either the policies or the operator policies of a vhost. If `queue` belongs to a migration, and one
 * policy could drop its messages, this returns a harmless policy that outranks them. The caller owns the result,
 * which has a "name". Otherwise it returns NULL. */
json_t *own_policy_needed(const json_t *policies, struct str queue);
/* This returns that policy even if nothing harms the queue yet, or NULL if it is listed and up to date. */
json_t *own_policy_as_precaution(const json_t *policies, struct str queue);

#endif
