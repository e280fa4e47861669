/* SPDX-License-Identifier: Apache-2.0 */
/* What can be said about queues: one table for the arguments of declarations and the keys of policies. */
#ifndef TOKKI_BROKER_ARGUMENT_RULES_H
#define TOKKI_BROKER_ARGUMENT_RULES_H

#include "core/queue/model/queue.h"
#include "core/table.h"

/* RabbitMQ's limit for expiry times: ten years in ms. */
#define EXPIRY_MAX_MS 315360000000LL

/* Bits, so that a rule can name several. */
enum type_bit {
    TYPE_CLASSIC = 1 << QUEUE_CLASSIC,
    TYPE_QUORUM = 1 << QUEUE_QUORUM,
    TYPE_STREAM = 1 << QUEUE_STREAM,
    TYPE_BOTH = TYPE_CLASSIC | TYPE_QUORUM,
    TYPE_ALL = TYPE_BOTH | TYPE_STREAM,
    TYPE_EXCHANGE = 1 << QUEUE_TYPES, /* for policies, which exchanges have, too */
};

enum rule_value {
    VALUE_ANY,
    VALUE_NUMBER,    /* a whole one from `least` to `most` */
    VALUE_TIME,      /* ms from `least` on; arguments give ten years at most */
    VALUE_AGE,       /* "7D": stream_parse_age */
    VALUE_TEXT,      /* of at least `least` bytes */
    VALUE_WORD,      /* one of `words` */
    VALUE_FLAG,      /* true or false */
    VALUE_RETENTION, /* ms, or a text with a time or a size: "2h", "500MB" */
};

static inline enum type_bit type_bit_of(enum queue_type type)
{
    return (enum type_bit)(1 << type);
}

struct argument_rule {
    /* In declarations: "x-message-ttl"; empty: only policies have it. */
    struct str argument;
    unsigned types;       /* of queues that take it */
    bool is_hint;         /* it means nothing on one node: taken with any value, and compared */
    bool is_lenient;      /* a wrong value is taken, and has no effect */
    bool is_not_compared; /* a redeclaration may leave it out or change it: that changes nothing */
    unsigned extended_types; /* RabbitMQ lacks it for these, so a redeclaration may leave it out */
    bool is_taken_by_all;    /* other types than `types` ignore it, and do not refuse it */

    /* In policies: "message-ttl"; empty: only declarations have it. */
    struct str key;
    unsigned policy_types; /* queues of other types pass over a policy that has it */
    unsigned asked_types;  /* queues that follow it when the policy is for their type alone */
    bool is_for_operators; /* operator policies may have it */
    bool is_only_bound;    /* In an operator policy, the key only caps a queue's own value. */
    bool policy_wins;      /* over the argument */
    bool highest_wins;     /* of the two numbers in a policy and an operator policy */
    const char *what;      /* its value in RabbitMQ's words: "... is not a valid message TTL" */

    enum rule_value value;
    int64_t least;
    int64_t most;
    const char *words;      /* with a space between */
    const char *wrong_word; /* how RabbitMQ refuses an argument that is none of them */
    const char *too_large;  /* and a number above `most`; NULL: "value_too_large" */

    bool has_field; /* what holds is in struct queue_effective, at `field` */
    size_t field;
};

/* In the order in which RabbitMQ checks arguments. */
extern const struct argument_rule queue_rules[];
extern const size_t queue_rule_count;

/* Of an argument, or of a policy's key; NULL: none is known. */
const struct argument_rule *rule_of_argument(struct str name);
const struct argument_rule *rule_of_key(struct str name);

/* What is wrong with the value of an argument, as RabbitMQ's Erlang term; empty when nothing is. */
void rule_check_argument(const struct argument_rule *rule, const struct table_value *value,
                         char *out, size_t cap);
/* May a policy give this value? */
bool rule_check_policy(const struct argument_rule *rule, const struct table_value *value);

/* Does `value` of one policy hold, and not the number `than` of the other? The lower one does, but for a few rules. They
 * are compared as unsigned ones, so that a negative one is no limit. */
bool rule_prefers(const struct argument_rule *rule, const struct table_value *value,
                  const struct table_value *than);

/* All that is said about one queue. Each is a table, or "". */
struct rule_tables {
    enum type_bit type;
    struct str arguments;
    struct str policy;
    struct str operator_policy;
};
enum rule_source { SOURCE_NONE, SOURCE_ARGUMENT, SOURCE_POLICY, SOURCE_OPERATOR_POLICY };

/* Finds the value that holds for one rule, as queue_effective_of describes it, and returns where it comes from. */
enum rule_source rule_find_value(const struct argument_rule *rule, const struct rule_tables *tables,
                                 struct table_value *value);

/* What holds for a queue: its arguments, and the definitions of its policy and operator policy (tables; "" for none),
 * taken together. Of numbers the lowest counts; else the argument, then the operator policy, then the policy (a few rules
 * say otherwise; for streams policies always win). A value that is wrong, or not for this type of queue, has no effect. Strings are borrowed from the tables.
 * `level` is the queue's own, and gives the defaults. */
struct queue_effective queue_effective_of(enum compatibility_level level, struct str arguments,
                                          struct str policy, struct str operator_policy);

#endif
