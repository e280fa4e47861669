/* SPDX-License-Identifier: Apache-2.0 */
/* Policies: which one an object has. */
#ifndef TOKKI_BROKER_POLICY_H
#define TOKKI_BROKER_POLICY_H

#include "broker/policy/argument_rules.h"
#include "core/catalog/catalog.h"
#include "core/refusal.h"

/* What a setting of kind SETTING_POLICY or SETTING_OPERATOR_POLICY says. All strings are borrowed from it. */
struct policy_value {
    struct str pattern;
    struct str definition; /* a table of keys (argument_rules.h) */
    struct str apply_to;
    double priority;
};
void policy_read(struct str setting, struct policy_value *out);

/* May it be put? ERR_REFUSED: RabbitMQ's text, with a line for each mistake. `name` is the policy's. */
MUST_CHECK int policy_check(enum setting_kind kind, struct str name, struct str setting,
                            struct refusal *refusal);

/* What is wrong with keys whose values are good by themselves; empty: nothing (policy_keys.c). */
void policy_check_together(struct str definition, char *out, size_t cap);

/* Types of objects that a policy with this `apply_to` is for, as bits of enum type_bit; 0: there is no such word. */
unsigned policy_types(struct str apply_to);

/* ---- which policy ---- */

/* One policy and one operator policy at most. Strings are borrowed from the catalog; "" for none. */
struct policy_match {
    struct str name;
    struct str definition;
    struct str operator_name;
    struct str operator_definition;
};

#define POLICY_LISTS 64U
#define ALTERNATES_KEPT 64U

/* What policies of this generation say about an exchange. */
struct alternate_found {
    uint64_t exchange; /* its incarnation; 0: none */
    uint64_t generation;
    struct str name; /* borrowed from these policies */
};

/* A policy that is not put yet: questions are answered as if it were, in place of one of its name. */
struct policy_draft {
    enum setting_kind kind;
    const struct setting *setting; /* its name and value */
    bool is_alone;                 /* as if there were no other of its kind */
};

/* Compiled policies of some vhosts, found by the generation of the settings that they are made of: the first question
 * after a change compiles anew. {0} is an empty one. Owner: whoever embeds it. Thread: its own. Freed by:
 * policy_cache_fini. */
struct policy_cache {
    const struct policy_draft *draft; /* set before the first question; NULL: none */
    struct policy_list *lists[POLICY_LISTS];
    struct alternate_found alternates[ALTERNATES_KEPT]; /* the last answers of policy_alternate */
};
void policy_cache_fini(struct policy_cache *cache);

/* Find those of an object of this type. False: it has none. */
bool policy_find(struct policy_cache *cache, const struct vhost_view *view, enum type_bit type,
                 struct str name, struct policy_match *out);

/* Is the policy in this setting for such an object? Another one may hold for it, which has a higher priority. */
bool policy_matches(const struct setting *setting, enum type_bit type, struct str name);

/* What both definitions say together, as entries of a table: at most the bytes of both. */
void policy_write_effective(const struct policy_match *match, struct writer *table);

/* What holds for a queue with these arguments. Strings are borrowed from them and from the catalog. */
struct queue_effective policy_queue_effective(struct policy_cache *cache,
                                              const struct vhost_view *view, struct str name,
                                              struct str arguments);

/* The lower of the numbers that the exchange's policy and operator policy have for `key`; UINT64_MAX: none. */
uint64_t policy_exchange_limit(struct policy_cache *cache, const struct vhost_view *view,
                               struct str exchange, struct str key);
/* No policy matches the queue of a delayed exchange. It gets the max-delayed-bytes of that exchange. */
void policy_bound_hidden_queue(struct policy_cache *cache, const struct vhost_view *view,
                               struct queue_effective *effective);

/* Another number whenever the policies in the vhost have changed. Operator policies do not count. */
static inline uint64_t policy_generation(const struct vhost_view *view)
{
    return settings_generation(view->settings, SETTING_POLICY);
}

/* The alternate exchange of one that names none itself; "" for none. Borrowed from the catalog. */
struct str policy_alternate(struct policy_cache *cache, const struct vhost_view *view,
                            const struct exchange *exchange);

/* Does a policy give this exchange upstreams? */
bool policy_federates(struct policy_cache *cache, const struct vhost_view *view,
                      struct str exchange);

/* What a policy says about an exchange that it divides over queues (divided.h). */
struct division {
    uint32_t queues;
    struct str routing_key; /* of their bindings; borrowed from the catalog */
};
/* Is there one that divides exchanges? Costs next to nothing. */
bool policies_divide(struct policy_cache *cache, const struct vhost_view *view);
/* False: this exchange is not divided. */
bool policy_divides(struct policy_cache *cache, const struct vhost_view *view, struct str exchange,
                    struct division *out);

/* The limits of a queue with these policies. Two queues of MQTT have no counterpart in RabbitMQ, so policies for all queues are
 * not meant for them: the QoS 0 buffer of a clean session follows only operator policies, and the packet ids follow none. */
struct queue_effective policy_apply(const struct policy_match *match,
                                    enum compatibility_level level, struct str name,
                                    struct str arguments, bool is_exclusive);

#endif
