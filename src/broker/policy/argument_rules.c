/* SPDX-License-Identifier: Apache-2.0 */
/* The table of arguments and policy keys, and what they mean together. */
#include "broker/policy/argument_rules.h"

#include "core/catalog/catalog.h"
#include "core/stream/stream.h"

#include <stdio.h>
#include "base/size.h"
#include <stdlib.h>

#define NAME(text)                                                                                 \
    {                                                                                              \
        text, sizeof(text) - 1                                                                     \
    }
#define ARGUMENT(name, of_types) .argument = NAME(name), .types = (of_types)
#define HINT(name, of_types) ARGUMENT(name, of_types), .is_hint = true
/* RabbitMQ 3.13 and 4.2 neither compare such an argument, nor refuse it for any type. */
#define LOOSE .is_not_compared = true, .is_taken_by_all = true
#define EXTENDS(of_types) .extended_types = (of_types)
#define POLICY(name, of_types, words_for_it)                                                       \
    .key = NAME(name), .policy_types = (of_types), .what = (words_for_it)
#define OPERATOR .is_for_operators = true
#define NUMBER(from, to) .value = VALUE_NUMBER, .least = (from), .most = (to)
#define TIME(from) .value = VALUE_TIME, .least = (from), .most = EXPIRY_MAX_MS
#define TEXT .value = VALUE_TEXT
#define WORD(list) .value = VALUE_WORD, .words = (list)
#define WRONG(term) .wrong_word = (term)
#define TOO_LARGE(term) .too_large = (term)
#define FIELD(name) .has_field = true, .field = offsetof(struct queue_effective, name)
/* The management page offers every row, and PAGE ends one with more about it. The compiler drops that;
 * tools/generate-page-keys reads it.
 *   .group, .help               Forms list the row in this group, with this sentence. Other rows are under "More".
 *   .place                      It is the row's rank in that group, from 1. Rows without one come last.
 *   .kind                       "number", "size" or "time" says how a value is typed, if the row does not tell.
 *   .words                      The page offers these words in place of all.
 *   .hint                       It stands in the empty field of the form that declares a queue. */
#define PAGE(...)

/* What RabbitMQ checks and compares, in its order; all others are stored only. */
const struct argument_rule queue_rules[] = {
    {ARGUMENT("x-expires", TYPE_BOTH), POLICY("expires", TYPE_BOTH, "queue expiry"), OPERATOR,
     TIME(1), FIELD(expires_ms),
     PAGE(.group = "Time", .place = 2,
          .help = "The queue is deleted after being unused for this long.")},
    {ARGUMENT("x-message-ttl", TYPE_BOTH), POLICY("message-ttl", TYPE_BOTH, "message TTL"),
     OPERATOR, TIME(0), FIELD(ttl_ms),
     PAGE(.group = "Time", .place = 1, .help = "New messages expire after this time.")},
    {ARGUMENT("x-dead-letter-exchange", TYPE_BOTH),
     POLICY("dead-letter-exchange", TYPE_BOTH, "dead letter exchange name"), TEXT,
     FIELD(dead_letter_exchange),
     PAGE(.group = "Dead letters", .place = 1,
          .help = "Rejected, expired and dropped messages go to this exchange.",
          .hint = "exchange")},
    {ARGUMENT("x-dead-letter-routing-key", TYPE_BOTH),
     POLICY("dead-letter-routing-key", TYPE_BOTH, "dead letter routing key"), TEXT,
     FIELD(dead_letter_key),
     PAGE(.group = "Dead letters", .place = 2,
          .help = "Routing key for dead letters. By default they keep their own.",
          .hint = "routing key")},
    {ARGUMENT("x-dead-letter-strategy", TYPE_BOTH),
     POLICY("dead-letter-strategy", TYPE_QUORUM, "dead letter strategy"),
     .asked_types = TYPE_CLASSIC, WORD("at-most-once at-least-once"), WRONG("invalid_dlx_strategy"),
     FIELD(dead_letter_strategy), EXTENDS(TYPE_CLASSIC),
     PAGE(.group = "Dead letters", .place = 3,
          .help = "Quorum queues: the delivery guarantee for dead letters.")},
    {ARGUMENT("x-max-length", TYPE_BOTH), POLICY("max-length", TYPE_BOTH, "maximum length"),
     OPERATOR, NUMBER(0, INT64_MAX), FIELD(max_length),
     PAGE(.group = "Length", .place = 1, .help = "Maximum number of ready messages.",
          .hint = "messages")},
    {ARGUMENT("x-max-length-bytes", TYPE_ALL),
     POLICY("max-length-bytes", TYPE_ALL, "maximum length in bytes"), OPERATOR,
     NUMBER(0, INT64_MAX), FIELD(max_bytes),
     PAGE(.group = "Length", .place = 2, .kind = "size",
          .help = "Maximum total size of ready messages.")},
    {ARGUMENT("x-max-in-memory-length", TYPE_QUORUM),
     POLICY("max-in-memory-length", TYPE_QUORUM, "maximum memory in bytes"), OPERATOR,
     NUMBER(0, INT64_MAX)},
    {ARGUMENT("x-max-in-memory-bytes", TYPE_QUORUM),
     POLICY("max-in-memory-bytes", TYPE_QUORUM, "maximum memory in bytes"), OPERATOR,
     NUMBER(0, INT64_MAX)},
    {ARGUMENT("x-max-priority", TYPE_CLASSIC), NUMBER(0, UINT8_MAX),
     TOO_LARGE("max_value_exceeded"),
     PAGE(.group = "More",
          .help = "Highest priority level. Messages with a higher priority are delivered first.",
          .hint = "1 to 255")}, /* arguments_apply */
    {ARGUMENT("x-overflow", TYPE_BOTH), POLICY("overflow", TYPE_BOTH, "overflow value"), OPERATOR,
     WORD("drop-head reject-publish reject-publish-dlx"), WRONG("invalid_overflow"),
     FIELD(overflow),
     PAGE(.group = "Length", .place = 3,
          .help = "Whether a full queue drops its oldest messages or rejects new ones.")},
    {HINT("x-queue-mode", TYPE_CLASSIC), POLICY("queue-mode", TYPE_CLASSIC, "queue-mode value"),
     WORD("default lazy"),
     PAGE(.group = "More", .place = 4,
          .help = "Accepted for compatibility. Every long queue is paged to disk.")},
    {HINT("x-queue-version", TYPE_CLASSIC),
     POLICY("queue-version", TYPE_ALL, "queue-version value"), OPERATOR, NUMBER(1, 2),
     PAGE(.group = "More", .place = 3, .help = "Storage version of classic queues.")},
    {ARGUMENT("x-single-active-consumer", TYPE_BOTH), .value = VALUE_FLAG,
     PAGE(.group = "More",
          .help =
              "One consumer gets all messages, and the others stand by.")}, /* arguments_apply */
    {HINT("x-queue-type", TYPE_ALL)}, /* check_type in arguments.c */
    {ARGUMENT("x-quorum-initial-group-size", TYPE_QUORUM), NUMBER(1, INT64_MAX)},
    {ARGUMENT("x-queue-leader-locator", TYPE_ALL),
     POLICY("queue-leader-locator", TYPE_ALL, "queue leader locator value"),
     WORD("client-local balanced random least-leaders"), WRONG("invalid_queue_locator_arg"),
     PAGE(.group = "More", .place = 2, .words = "client-local balanced",
          .help = "How the node for a new queue is chosen.")},
    {ARGUMENT("x-member-placement-tag", TYPE_ALL),
     POLICY("member-placement-tag", TYPE_ALL,
            "member-placement-tag value. Must be a non-empty string"),
     OPERATOR, TEXT, .least = 1, WRONG("invalid_member_placement_tag_arg"), .policy_wins = true,
     .is_not_compared = true,
     PAGE(.group = "Replicas", .place = 7,
          .help = "New replicas are spread over the values of this node tag.")},
    {ARGUMENT("x-consumer-timeout", TYPE_BOTH),
     POLICY("consumer-timeout", TYPE_ALL, "consumer timeout"), NUMBER(0, INT64_MAX),
     FIELD(ack_timeout_ms), LOOSE, .is_lenient = true,
     PAGE(.group = "Time", .place = 3, .kind = "time",
          .help = "How long a consumer may take to acknowledge.")},
    {ARGUMENT("x-consumer-disconnected-timeout", TYPE_QUORUM),
     POLICY("consumer-disconnected-timeout", TYPE_ALL, "consumer disconnected timeout"),
     NUMBER(0, INT64_MAX), FIELD(disconnected_timeout_ms), LOOSE, .is_lenient = true,
     PAGE(.kind = "time")},
    {ARGUMENT("x-delivery-limit", TYPE_BOTH),
     POLICY("delivery-limit", TYPE_QUORUM, "delivery limit"), .asked_types = TYPE_CLASSIC, OPERATOR,
     NUMBER(INT64_MIN, INT64_MAX), FIELD(delivery_limit), EXTENDS(TYPE_CLASSIC), .is_lenient = true,
     PAGE(.group = "Dead letters", .place = 4,
          .help = "Quorum queues: how many redeliveries a message gets before it is dead-lettered.",
          .hint = "times")},
    {ARGUMENT("x-delayed-retry-type", TYPE_BOTH),
     POLICY("delayed-retry-type", TYPE_QUORUM,
            "delayed retry type. Must be one of: all, failed, returned, disabled"),
     .asked_types = TYPE_CLASSIC, OPERATOR, .policy_wins = true,
     WORD("disabled all failed returned"), FIELD(retry_type), LOOSE, .is_lenient = true,
     PAGE(.group = "Quorum queue retries", .place = 1,
          .help = "Which requeued messages are delayed before the next attempt.")},
    {ARGUMENT("x-delayed-retry-min", TYPE_BOTH),
     POLICY("delayed-retry-min", TYPE_QUORUM,
            "delayed retry minimum delay. Must be a positive integer"),
     .asked_types = TYPE_CLASSIC, OPERATOR, .highest_wins = true, TIME(1), FIELD(retry_min_ms),
     LOOSE, .is_lenient = true,
     PAGE(.group = "Quorum queue retries", .place = 2, .help = "Delay before the first retry.")},
    {ARGUMENT("x-delayed-retry-max", TYPE_BOTH),
     POLICY("delayed-retry-max", TYPE_QUORUM,
            "delayed retry maximum delay. Must be a positive integer"),
     .asked_types = TYPE_CLASSIC, OPERATOR, TIME(1), FIELD(retry_max_ms), LOOSE, .is_lenient = true,
     PAGE(.group = "Quorum queue retries", .place = 3, .help = "Longest delay between retries.")},
    {ARGUMENT("x-max-age", TYPE_STREAM), POLICY("max-age", TYPE_STREAM, "max age"),
     .value = VALUE_AGE, WRONG("invalid_max_age"), FIELD(stream.max_age_ms),
     PAGE(.group = "Streams", .place = 1,
          .help = "Segments older than this are deleted: 7D, 12h, 30m.", .hint = "7D, 12h or 30m")},
    {ARGUMENT("x-stream-max-segment-size-bytes", TYPE_STREAM),
     POLICY("stream-max-segment-size-bytes", TYPE_STREAM, "segment size"), NUMBER(0, 3000000000),
     FIELD(stream.segment_bytes),
     PAGE(.group = "Streams", .place = 2, .kind = "size",
          .help = "Size of a segment file. Retention deletes whole segments.")},
    {ARGUMENT("x-stream-filter-size-bytes", TYPE_STREAM),
     POLICY("stream-filter-size-bytes", TYPE_STREAM, "filter size. Valid range is 16-255"),
     NUMBER(16, CHUNK_FILTER_MAX), FIELD(stream.filter_bytes), LOOSE},
    {ARGUMENT("x-stream-initial-offset", TYPE_STREAM), NUMBER(0, INT64_MAX / 2),
     FIELD(stream.initial_offset), EXTENDS(TYPE_ALL)},
    {ARGUMENT("x-initial-cluster-size", TYPE_STREAM),
     POLICY("initial-cluster-size", TYPE_STREAM, "cluster size"), NUMBER(1, INT64_MAX)},
    {ARGUMENT("x-message-deduplication", TYPE_BOTH),
     POLICY("x-message-deduplication", TYPE_BOTH, "message deduplication value"),
     .value = VALUE_FLAG, FIELD(deduplicates), .is_not_compared = true,
     PAGE(.group = "More", .place = 1, .help = "Duplicate messages are dropped.")},
    {ARGUMENT("x-deduplication-window", TYPE_BOTH),
     POLICY("deduplication-window", TYPE_BOTH, "deduplication window"), TIME(1),
     FIELD(deduplication_window_ms), EXTENDS(TYPE_ALL),
     PAGE(.group = "Beyond RabbitMQ",
          .help = "A message whose id was seen within this time is dropped.")},
    {ARGUMENT("x-last-value-key", TYPE_BOTH), POLICY("last-value-key", TYPE_BOTH, "header name"),
     TEXT, FIELD(last_value_header), EXTENDS(TYPE_ALL),
     PAGE(.group = "Beyond RabbitMQ",
          .help = "A new message replaces the waiting one with the same value of this header.")},
    {HINT("x-queue-master-locator", TYPE_CLASSIC),
     POLICY("queue-master-locator", TYPE_CLASSIC, "queue master locator value"),
     WORD("min-masters client-local random")},

    /* docs/beyond.md. */
    {ARGUMENT("x-dead-letter-on-delete", TYPE_BOTH),
     POLICY("dead-letter-on-delete", TYPE_BOTH, "dead-letter-on-delete value"), .value = VALUE_FLAG,
     FIELD(dead_letters_on_delete), EXTENDS(TYPE_ALL),
     PAGE(.group = "Dead letters", .place = 5,
          .help = "When the queue is deleted or expires, its messages are dead-lettered.")},
    {ARGUMENT("x-history", TYPE_BOTH),
     POLICY("history", TYPE_BOTH, "history: a time such as \"2h\" or a size such as \"500MB\""),
     OPERATOR, .is_only_bound = true, .value = VALUE_RETENTION, .policy_wins = true, FIELD(history),
     EXTENDS(TYPE_ALL),
     PAGE(.group = "Beyond RabbitMQ", .place = 1,
          .help = "How much acknowledged history to keep for rewinding: a time (2h) or a size "
                  "(500MB).")},
    {ARGUMENT("x-message-group", TYPE_BOTH), POLICY("message-group", TYPE_BOTH, "header name"),
     TEXT, FIELD(group_header), EXTENDS(TYPE_ALL),
     PAGE(.group = "Beyond RabbitMQ", .place = 2,
          .help = "Messages with the same value of this header go to one consumer at a time.")},
    {ARGUMENT("x-fair-by", TYPE_BOTH), POLICY("fair-by", TYPE_BOTH, "header name"), TEXT,
     FIELD(fair_header), EXTENDS(TYPE_ALL),
     PAGE(.group = "Beyond RabbitMQ", .place = 3,
          .help = "Deliveries rotate fairly among the values of this header.")},
    {ARGUMENT("x-rate-limit", TYPE_BOTH), POLICY("rate-limit", TYPE_BOTH, "rate limit"),
     NUMBER(1, 1000000000), FIELD(rate_limit), EXTENDS(TYPE_ALL),
     PAGE(.group = "Beyond RabbitMQ", .place = 4,
          .help = "Deliveries per second, or per rate-period.")},
    {ARGUMENT("x-rate-limit-by", TYPE_BOTH), POLICY("rate-limit-by", TYPE_BOTH, "header name"),
     TEXT, FIELD(rate_header), EXTENDS(TYPE_ALL),
     PAGE(.group = "Beyond RabbitMQ", .place = 5,
          .help = "The limit applies separately to each value of this header.")},
    {ARGUMENT("x-rate-period", TYPE_BOTH), POLICY("rate-period", TYPE_BOTH, "rate period"),
     NUMBER(1, 86400000), FIELD(rate_period_ms), EXTENDS(TYPE_ALL),
     PAGE(.group = "Beyond RabbitMQ", .place = 6, .kind = "time",
          .help = "The period of the rate limit.")},
    {ARGUMENT("x-rate-burst", TYPE_BOTH), POLICY("rate-burst", TYPE_BOTH, "rate burst"),
     NUMBER(1, 100000), FIELD(rate_burst), EXTENDS(TYPE_ALL),
     PAGE(.group = "Beyond RabbitMQ", .place = 7,
          .help = "Maximum burst of deliveries after an idle period.")},

    /* Only in policies. */
    {POLICY("stream-skip-damaged", TYPE_STREAM, "stream-skip-damaged value"), OPERATOR,
     .value = VALUE_FLAG, FIELD(stream.skips_damage)},
    {POLICY("alert-length", TYPE_ALL, "alert length"), OPERATOR, NUMBER(1, INT64_MAX),
     FIELD(alert_length),
     PAGE(.group = "Alerts", .place = 1, .help = "Alert when a queue has this many messages.")},
    {POLICY("alert-message-age", TYPE_ALL, "alert age"), OPERATOR, TIME(1), FIELD(alert_age_ms),
     PAGE(.group = "Alerts", .place = 2, .help = "Alert when the oldest message is this old.")},
    {POLICY("alert-min-consumers", TYPE_ALL, "number of consumers"), OPERATOR, NUMBER(1, INT32_MAX),
     .highest_wins = true, FIELD(alert_consumers),
     PAGE(.group = "Alerts", .place = 3, .help = "Alert when a queue has fewer consumers.")},
    {POLICY("alert-silence", TYPE_ALL, "list of findings"), OPERATOR, TEXT,
     PAGE(.group = "Alerts", .place = 4,
          .help = "Kinds of findings to silence, with commas between them, or all.")},
    {POLICY("undo-window", TYPE_ALL, "undo window"), OPERATOR, TIME(0), FIELD(undo_window_ms),
     PAGE(.group = "Beyond RabbitMQ", .place = 8,
          .help = "The longest time for which a purge or a deletion can be undone.")},
    {POLICY("max-prefetch", TYPE_ALL, "maximum prefetch"), OPERATOR, NUMBER(1, INT32_MAX),
     FIELD(max_prefetch),
     PAGE(.group = "Beyond RabbitMQ",
          .help = "The most unacknowledged messages that each consumer may hold.")},
    {POLICY("max-delayed-bytes", TYPE_ALL, "maximum size of delayed messages"), OPERATOR,
     NUMBER(0, INT64_MAX), FIELD(max_delayed_bytes),
     PAGE(.group = "Length", .place = 4, .kind = "size",
          .help = "Maximum total size of the delayed messages in a queue or an exchange.")},
    {POLICY("recent-history-length", TYPE_ALL, "history length"), OPERATOR, NUMBER(0, INT64_MAX),
     PAGE(.group = "Exchanges", .place = 4,
          .help = "x-recent-history: the maximum number of messages to keep.")},
    {POLICY("cache-size", TYPE_ALL, "cache size"), OPERATOR, NUMBER(1, INT64_MAX),
     FIELD(cache_size),
     PAGE(.group = "Exchanges", .place = 5,
          .help = "The maximum number of keys for deduplication or in an x-lvc exchange.")},
    {POLICY("alternate-exchange", TYPE_ALL, "alternate exchange name"), TEXT,
     PAGE(.group = "Exchanges", .place = 1,
          .help = "Messages that reach no queue go to this exchange.")},
    {POLICY("target-group-size", TYPE_QUORUM, "qq target count value"), OPERATOR,
     NUMBER(1, INT64_MAX),
     PAGE(.group = "Replicas", .place = 6,
          .help = "Quorum queues add replicas until they have this many.")},
    {POLICY("ha-mode", TYPE_CLASSIC, "ha-mode value"), OPERATOR, WORD("all exactly nodes"),
     PAGE(.group = "Replicas", .place = 1, .help = "Which nodes mirror a classic queue.")},
    {POLICY("ha-params", TYPE_CLASSIC, "ha-params value"), OPERATOR,
     PAGE(.group = "Replicas", .place = 2,
          .help = "For exactly, the number of replicas. For nodes, a JSON list of node names.")},
    {POLICY("ha-sync-mode", TYPE_CLASSIC, "ha-sync-mode value"), OPERATOR, WORD("manual automatic"),
     PAGE(.group = "Replicas", .place = 3, .words = "automatic manual",
          .help = "Whether a new mirror syncs existing messages automatically.")},
    {POLICY("ha-sync-batch-size", TYPE_ALL, "ha-sync-batch-size value"), NUMBER(1, INT64_MAX)},
    {POLICY("ha-promote-on-shutdown", TYPE_CLASSIC, "ha-promote-on-shutdown value"),
     WORD("always when-synced"),
     PAGE(.group = "Replicas", .place = 4, .words = "when-synced always",
          .help = "Which mirrors can be promoted after a clean shutdown.")},
    {POLICY("ha-promote-on-failure", TYPE_CLASSIC, "ha-promote-on-failure value"),
     WORD("always when-synced"),
     PAGE(.group = "Replicas", .place = 5, .words = "when-synced always",
          .help = "Which mirrors can be promoted after a failure.")},
    {POLICY("federation-upstream", TYPE_ALL, "federation upstream name"), TEXT,
     PAGE(.group = "Federation", .place = 1, .help = "Federate from this upstream.")},
    {POLICY("federation-upstream-set", TYPE_ALL, "federation upstream set name"), TEXT,
     PAGE(.group = "Federation", .place = 2,
          .help = "Federate from this upstream set. The set all contains every upstream.")},
    {POLICY("federation-upstream-pattern", TYPE_ALL, "federation upstream pattern"), TEXT,
     PAGE(.group = "Federation", .place = 3,
          .help = "Federate from the upstreams whose names match.")},
    {POLICY("shards-per-node", TYPE_ALL, "number of queues"),
     PAGE(.group = "Exchanges", .place = 2, .kind = "number",
          .help =
              "x-modulus-hash: the number of queues to create.")}, /* check_division in policy_keys.c */
    {POLICY("routing-key", TYPE_ALL, "routing key"),
     PAGE(.group = "Exchanges", .place = 3, .kind = "text",
          .help = "x-modulus-hash: the binding key of those queues.")},
};

const size_t queue_rule_count = ARRAY_LEN(queue_rules);

const struct argument_rule *rule_of_argument(struct str name)
{
    for (size_t i = 0; i < queue_rule_count; i++)
        if (queue_rules[i].argument.len > 0 && str_equals(queue_rules[i].argument, name))
            return &queue_rules[i];
    return NULL;
}

const struct argument_rule *rule_of_key(struct str name)
{
    for (size_t i = 0; i < queue_rule_count; i++)
        if (queue_rules[i].key.len > 0 && str_equals(queue_rules[i].key, name))
            return &queue_rules[i];
    return NULL;
}

/* ---- values ---- */

/* Which of `words` it is, from 0; -1: none. */
static int find_word(const char *words, struct str text)
{
    for (int i = 0; *words != '\0'; i++) {
        size_t len = strcspn(words, " ");
        if (str_equals(str_of(words, len), text))
            return i;
        words += len + (words[len] == ' ');
    }
    return -1;
}

static bool read_retention(const struct table_value *value, struct retention *out)
{
    static const uint64_t unit_ms[] = {1000, 60000, 3600000, 86400000, 86400000};
    char text[16];
    char *unit;
    uint64_t count;
    int which;

    *out = (struct retention){0};
    if (table_tag_is_integer(value->tag)) {
        out->ms = (uint64_t)value->integer;
        return out->ms <= EXPIRY_MAX_MS;
    }
    if (value->tag != 'S' || value->bytes.len >= sizeof text)
        return false;
    snprintf(text, sizeof text, "%.*s", STR_ARG(value->bytes));
    count = strtoull(text, &unit, 10);
    which = find_word("s m h d D", str_from_c(unit));
    if (which < 0) /* Every node of a cluster must know the unit, also one of version 0.7. */
        return find_word("kB KB kiB KiB MB MiB GB GiB",
                         str_from_c(unit + strspn(unit, ".0123456789"))) >= 0 &&
               memory_size_parse(text, 0, &out->bytes) == 0;
    out->ms = count * unit_ms[which];
    return unit != text && count <= EXPIRY_MAX_MS / unit_ms[which];
}

static void check_number(const struct argument_rule *rule, const struct table_value *value,
                         char *out, size_t cap)
{
    if (!table_tag_is_integer(value->tag))
        snprintf(out, cap, "\"expected integer, got %s\"", table_type_name(value->tag));
    else if (value->integer < rule->least && value->integer < 0)
        snprintf(out, cap, "{value_negative,%lld}", (long long)value->integer);
    else if (value->integer < rule->least)
        snprintf(out, cap, "{%s,%lld}", value->integer == 0 ? "value_zero" : "value_too_small",
                 (long long)value->integer);
    else if (value->integer > rule->most)
        snprintf(out, cap, "{%s,%lld}", rule->too_large ? rule->too_large : "value_too_large",
                 (long long)value->integer);
}

void rule_check_argument(const struct argument_rule *rule, const struct table_value *value,
                         char *out, size_t cap)
{
    out[0] = '\0';
    if (rule->is_hint || rule->value == VALUE_ANY)
        return;
    if (rule->value == VALUE_NUMBER || rule->value == VALUE_TIME)
        check_number(rule, value, out, cap);
    else if (rule->value == VALUE_RETENTION)
        snprintf(out, cap, "%s",
                 rule_check_policy(rule, value)
                     ? ""
                     : "\"expected a time such as 2h or a size such as 500MB\"");
    else if (value->tag != (rule->value == VALUE_FLAG ? 't' : 'S'))
        snprintf(out, cap, "{unacceptable_type,%s}", table_type_name(value->tag));
    else if (!rule_check_policy(rule, value))
        snprintf(out, cap, "%s", rule->wrong_word);
}

bool rule_check_policy(const struct argument_rule *rule, const struct table_value *value)
{
    switch (rule->value) {
    case VALUE_NUMBER:
        return table_tag_is_integer(value->tag) && value->integer >= rule->least &&
               value->integer <= rule->most;
    case VALUE_TIME:
        return table_tag_is_integer(value->tag) && value->integer >= rule->least;
    case VALUE_TEXT:
        return value->tag == 'S' && (int64_t)value->bytes.len >= rule->least;
    case VALUE_WORD:
        return value->tag == 'S' && find_word(rule->words, value->bytes) >= 0;
    case VALUE_AGE:
        return value->tag == 'S' && stream_parse_age(value->bytes, &(uint64_t){0});
    case VALUE_FLAG:
        return value->tag == 't';
    case VALUE_RETENTION:
        return read_retention(value, &(struct retention){0});
    case VALUE_ANY:
        break;
    }
    return true;
}

/* ---- what holds ---- */

static bool read_argument(const struct argument_rule *rule, struct str arguments,
                          struct table_value *value)
{
    char wrong[160];

    if (rule->argument.len == 0 || !table_find(arguments, rule->argument, value))
        return false;
    rule_check_argument(rule, value, wrong, sizeof wrong);
    return wrong[0] == '\0';
}

static bool read_key(const struct argument_rule *rule, struct str definition,
                     struct table_value *value)
{
    return rule->key.len > 0 && table_find(definition, rule->key, value) &&
           rule_check_policy(rule, value);
}

static bool is_lower(const struct argument_rule *rule, const struct table_value *value,
                     const struct table_value *than)
{
    return (rule->value == VALUE_NUMBER || rule->value == VALUE_TIME) &&
           (uint64_t)value->integer < (uint64_t)than->integer;
}

bool rule_prefers(const struct argument_rule *rule, const struct table_value *value,
                  const struct table_value *than)
{
    return rule->highest_wins ? is_lower(rule, than, value) : is_lower(rule, value, than);
}

enum rule_source rule_find_value(const struct argument_rule *rule, const struct rule_tables *tables,
                                 struct table_value *value)
{
    enum rule_source source = SOURCE_NONE;
    struct table_value other;

    if (rule->value != VALUE_RETENTION && read_key(rule, tables->operator_policy, value))
        source = SOURCE_OPERATOR_POLICY;
    if (read_key(rule, tables->policy, &other) &&
        (source == SOURCE_NONE || rule_prefers(rule, &other, value)))
        source = SOURCE_POLICY, *value = other;
    if (!(rule->types & tables->type) || !read_argument(rule, tables->arguments, &other))
        return source;
    if (source != SOURCE_NONE &&
        (rule->policy_wins || tables->type == TYPE_STREAM || is_lower(rule, value, &other)))
        return source;
    *value = other;
    return SOURCE_ARGUMENT;
}

/* The type of a field follows from that of the value: uint64_t, bool, struct str, or an enum in the order of `words`. */
static void write_field(const struct argument_rule *rule, const struct table_value *value,
                        struct queue_effective *effective)
{
    void *field = (char *)effective + rule->field;

    if (rule->value == VALUE_TEXT)
        *(struct str *)field = value->bytes;
    else if (rule->value == VALUE_WORD)
        *(unsigned *)field = (unsigned)find_word(rule->words, value->bytes);
    else if (rule->value == VALUE_AGE)
        (void)stream_parse_age(value->bytes, field);
    else if (rule->value == VALUE_FLAG)
        *(bool *)field = value->boolean;
    else if (rule->value == VALUE_RETENTION)
        (void)read_retention(value, field);
    else
        *(uint64_t *)field = (uint64_t)value->integer;
}

static uint64_t lower_limit(uint64_t a, uint64_t b)
{
    return a == 0 || b == 0 ? MAX(a, b) : MIN(a, b);
}

/* An operator policy only bounds a history: it gives none to a queue that has none. A time and a size hold together. */
static void bound_history(struct retention *history, struct str operator_policy)
{
    struct table_value value;
    struct retention most;

    if ((history->ms == 0 && history->bytes == 0) ||
        !table_find(operator_policy, STR("history"), &value) || !read_retention(&value, &most))
        return;
    if (most.ms == 0 && most.bytes == 0)
        *history = most;
    else
        *history = (struct retention){lower_limit(history->ms, most.ms),
                                      lower_limit(history->bytes, most.bytes)};
}

struct queue_effective queue_effective_of(enum compatibility_level level, struct str arguments,
                                          struct str policy, struct str operator_policy)
{
    const struct rule_tables tables = {type_bit_of(queue_arguments_type(arguments)), arguments,
                                       policy, operator_policy};
    struct queue_effective effective = QUEUE_EFFECTIVE_DEFAULTS;

    effective.delivery_limit = compatibility_of(level)->quorum.delivery_limit;
    for (size_t i = 0; i < queue_rule_count; i++) {
        const struct argument_rule *rule = &queue_rules[i];
        struct table_value value;

        if (rule->has_field && rule_find_value(rule, &tables, &value) != SOURCE_NONE)
            write_field(rule, &value, &effective);
    }
    bound_history(&effective.history, operator_policy);
    return effective;
}
