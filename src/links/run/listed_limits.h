/* SPDX-License-Identifier: Apache-2.0 */
/* The limits of a queue, worked out from what a management API lists. The tools need them too. */
#ifndef TOKKI_LINKS_RUN_LISTED_LIMITS_H
#define TOKKI_LINKS_RUN_LISTED_LIMITS_H

#include <jansson.h>
#include <limits.h>

#define LISTED_UNLIMITED LLONG_MAX
/* Limits are capped at this value, which no queue reaches. */
#define LISTED_NEVER_REACHED (1LL << 48)

enum listed_rule { LISTED_LENGTH, LISTED_BYTES, LISTED_TTL, LISTED_EXPIRY, LISTED_RULES };

struct listed_rule_names {
    const char *key;
    const char *argument;
    const char *count; /* the member of a listed queue that it limits; NULL for a time */
};
extern const struct listed_rule_names listed_rules[LISTED_RULES];

struct listed_limits {
    long long most[LISTED_RULES];
    bool asks_to_refuse; /* An argument and a policy may disagree about the overflow. */
    bool asks_to_drop;
    bool dead_letters_refusals;
    bool has_delivery_limit;
    bool lifts_delivery_limit;
    bool delivers_once;
    json_t *dead_letter_exchange; /* It is borrowed, or NULL. */
    const json_t *max_age;        /* of a stream; borrowed, or NULL */
};

/* Returns the one of the two policies that the queue is expected to obey. `best` and the result may be NULL. */
const json_t *listed_policy_prefer(const json_t *best, const json_t *policy, const json_t *queue);

/* Combines the queue's arguments with the definitions of its policy and its operator policy. Both may be NULL. */
struct listed_limits listed_limits_of(const json_t *queue, const json_t *definition,
                                      const json_t *operator_definition);

/* `queue` is a row without statistics, which are late. The two lists are those of its vhost. */
struct listed_limits listed_limits_find(const json_t *queue, const json_t *policies,
                                        const json_t *operator_policies);

bool listed_limits_refuse(const struct listed_limits *limits, enum listed_rule rule);
/* Returns the length or age above which the queue drops messages. */
long long listed_limits_drop_above(const struct listed_limits *limits, enum listed_rule rule);
/* Returns a shovel's "remote-limits" (stricter_limit.h). The caller owns the result. */
json_t *listed_limits_for_shovel(const struct listed_limits *remote);

/* A queue that a shovel uses does not expire. */
static inline bool listed_rule_acts_during_move(enum listed_rule rule)
{
    return rule != LISTED_EXPIRY;
}

#endif
