/* SPDX-License-Identifier: Apache-2.0 */
/* Checking, refusing and comparing arguments; what is known of each is in argument_rules.c. */
#include "broker/policy/arguments.h"

#include "base/err.h"
#include "broker/policy/argument_rules.h"
#include "core/mqtt_names.h"
#include "core/table.h"

#include <stdio.h>
#include "core/queue/features/steering.h"

/* "invalid arg 'x-expires' for queue 'q' in vhost '/': DETAIL". */
static int refuse_value(struct refusal *refusal, struct str argument, struct str name,
                        struct str vhost, const char *detail)
{
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                  "invalid arg '%.*s' for queue '%.*s' in vhost '%.*s': %s", STR_ARG(argument),
                  STR_ARG(name), STR_ARG(vhost), detail);
}

static int check_type(const struct argument_check *check, struct refusal *refusal)
{
    struct table_value value;
    char detail[160];

    if (!table_find(check->arguments, STR("x-queue-type"), &value))
        return 0;
    if (value.tag != 'S') {
        snprintf(detail, sizeof detail, "{unacceptable_type,%s}", table_type_name(value.tag));
        return refuse_value(refusal, STR("x-queue-type"), check->name, check->vhost, detail);
    }
    if (str_equals(value.bytes,
                   str_from_c(queue_type_name(queue_arguments_type(check->arguments)))))
        return 0;
    snprintf(detail, sizeof detail, "\"unsupported queue type '%.*s'\"",
             (int)MIN(value.bytes.len, (size_t)100), value.bytes.data);
    return refuse_value(refusal, STR("x-queue-type"), check->name, check->vhost, detail);
}

static int check_rule(const struct argument_check *check, const struct argument_rule *rule,
                      const struct table_value *value, struct refusal *refusal)
{
    char detail[160];

    rule_check_argument(rule, value, detail, sizeof detail);
    if (detail[0] == '\0' || rule->is_lenient)
        return 0;
    return refuse_value(refusal, rule->argument, check->name, check->vhost, detail);
}

void arguments_check_begin(struct argument_check *check, struct str name, struct str vhost,
                           struct str arguments)
{
    *check = (struct argument_check){.name = name, .vhost = vhost, .arguments = arguments};
    table_iter_init(&check->entries, arguments);
}

/* RabbitMQ looks at it before all others, and has another text. */
static int check_dead_letter_exchange(const struct argument_check *check, struct refusal *refusal)
{
    struct table_value value;

    if (!table_find(check->arguments, STR("x-dead-letter-exchange"), &value) || value.tag == 'S')
        return 0;
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                  "invalid type '%s' for arg 'x-dead-letter-exchange' in queue '%.*s' in vhost "
                  "'%.*s'",
                  table_type_name(value.tag), STR_ARG(check->name), STR_ARG(check->vhost));
}

/* A rule that concerns two arguments. */
static int check_dead_letter_key(const struct argument_check *check,
                                 const struct argument_rule *rule, struct refusal *refusal)
{
    struct table_value value;

    if (!str_equals(rule->argument, STR("x-dead-letter-routing-key")) ||
        table_find(check->arguments, STR("x-dead-letter-exchange"), &value))
        return 0;
    return refuse_value(refusal, rule->argument, check->name, check->vhost,
                        "routing_key_but_no_dlx_defined");
}

/* RabbitMQ's order: the type, the values of what is for that type, what is not for it. */
int arguments_check_next(struct argument_check *check, struct refusal *refusal)
{
    enum type_bit type = type_bit_of(queue_arguments_type(check->arguments));
    const struct argument_rule *rule;
    struct table_value value;
    struct str argument;

    if (!check->has_type) {
        check->has_type = true;
        if (check_dead_letter_exchange(check, refusal) != 0 || check_type(check, refusal) != 0)
            return ERR_REFUSED;
    }
    while (check->rule < queue_rule_count) {
        rule = &queue_rules[check->rule++];
        if ((rule->types & type) && table_find(check->arguments, rule->argument, &value) &&
            (check_rule(check, rule, &value, refusal) != 0 ||
             check_dead_letter_key(check, rule, refusal) != 0))
            return ERR_REFUSED;
    }
    while (table_next(&check->entries, &argument, &value)) {
        rule = rule_of_argument(argument);
        if (rule && !(rule->types & type) && !rule->is_taken_by_all)
            return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                          "invalid arg '%.*s' for queue '%.*s' in vhost '%.*s' of queue type %s",
                          STR_ARG(argument), STR_ARG(check->name), STR_ARG(check->vhost),
                          queue_type_module(queue_arguments_type(check->arguments)));
    }
    return 0;
}

void arguments_apply(struct str arguments, struct queue_settings *settings)
{
    int64_t priority;

    settings->effective = queue_effective_of(settings->level, arguments, STR(""), STR(""));
    settings->max_priority = 0;
    if (queue_arguments_type(arguments) == QUEUE_CLASSIC &&
        table_find_integer(arguments, STR("x-max-priority"), &priority) && priority >= 0 &&
        priority <= UINT8_MAX)
        settings->max_priority = (uint8_t)MAX(priority, INT64_C(1)); /* as in RabbitMQ */
    settings->single_active_consumer = table_is_true(arguments, STR("x-single-active-consumer"));
}

int arguments_queue_settings(struct str name, struct str vhost, struct str arguments,
                             struct queue_settings *settings, struct refusal *refusal)
{
    struct argument_check check;

    arguments_check_begin(&check, name, vhost, arguments);
    if (arguments_check_next(&check, refusal) != 0)
        return ERR_REFUSED;
    arguments_apply(arguments, settings);
    if (steering_conflict(&settings->effective))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "invalid args for queue '%.*s' in vhost '%.*s': %s", STR_ARG(name),
                      STR_ARG(vhost), steering_conflict(&settings->effective));
    return 0;
}

int arguments_check_flags(enum queue_type type, struct str name, struct str vhost,
                          const struct queue_settings *settings, bool is_server_named,
                          struct refusal *refusal)
{
    const char *property = settings->auto_delete ? "auto-delete"
                           : settings->exclusive ? "exclusive-owner"
                           : !settings->durable  ? "non-durable"
                                                 : NULL;

    if (type == QUEUE_CLASSIC)
        return 0;
    if (is_server_named)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "Cannot declare a server-named queue for type %s", queue_type_module(type));
    if (!property)
        return 0;
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                  "invalid property '%s' for queue '%.*s' in vhost '%.*s'", property, STR_ARG(name),
                  STR_ARG(vhost));
}

/* ---- equivalence ---- */

static int refuse_inequivalent(struct refusal *refusal, const char *argument, const char *kind,
                               struct str name, struct str vhost, const char *received,
                               const char *current)
{
    return refuse(
        refusal, REFUSAL_PRECONDITION_FAILED,
        "inequivalent arg '%s' for %s '%.*s' in vhost '%.*s': received %s but current is %s",
        argument, kind, STR_ARG(name), STR_ARG(vhost), received, current);
}

static int compare_flag(const char *argument, bool received, bool current, const char *kind,
                        struct str name, struct str vhost, struct refusal *refusal)
{
    static const char *const words[] = {"'false'", "'true'"};
    if (received == current)
        return 0;
    return refuse_inequivalent(refusal, argument, kind, name, vhost, words[received],
                               words[current]);
}

static bool is_classic(const struct table_value *value)
{
    return !value || (value->tag == 'S' && str_equals(value->bytes, STR("classic")));
}

static int compare_argument(struct str argument, struct str received, struct str current,
                            const char *kind, struct str name, struct str vhost,
                            struct refusal *refusal)
{
    struct table_value a;
    struct table_value b;
    bool has_a = table_find(received, argument, &a);
    bool has_b = table_find(current, argument, &b);
    char mismatch[300];

    if (has_a == has_b && (!has_a || table_value_equals(&a, &b, TABLE_EQUAL_VALUE)))
        return 0;
    /* No type and the classic type are the same (reference, section 11). */
    if (str_equals(argument, STR("x-queue-type")) && is_classic(has_a ? &a : NULL) &&
        is_classic(has_b ? &b : NULL))
        return 0;
    table_mismatch_text(has_a ? &a : NULL, has_b ? &b : NULL, mismatch, sizeof mismatch);
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                  "inequivalent arg '%.*s' for %s '%.*s' in vhost '%.*s': %s", STR_ARG(argument),
                  kind, STR_ARG(name), STR_ARG(vhost), mismatch);
}

static bool is_compared(const struct argument_rule *rule, enum type_bit type, struct str received)
{
    struct table_value value;

    return (rule->types & type) && !rule->is_not_compared &&
           (!(rule->extended_types & type) || table_find(received, rule->argument, &value));
}

/* In RabbitMQ the queues of an MQTT session have its expiry as x-expires, so programs declare them with that argument. */
static bool is_session_expiry(const struct argument_rule *rule, const struct queue_record *queue)
{
    struct table_value value;

    return str_equals(rule->argument, STR("x-expires")) &&
           (mqtt_names_queue_of_qos(queue->name, 0) || mqtt_names_queue_of_qos(queue->name, 1)) &&
           !table_find(queue->arguments, rule->argument, &value);
}

int arguments_compare_queue(const struct queue_record *queue, bool durable, bool auto_delete,
                            struct str arguments, struct str vhost, struct refusal *refusal)
{
    if (compare_flag("durable", durable, queue->durable, "queue", queue->name, vhost, refusal) !=
            0 ||
        compare_flag("auto_delete", auto_delete, queue->auto_delete, "queue", queue->name, vhost,
                     refusal) != 0)
        return ERR_REFUSED;
    for (size_t i = 0; i < queue_rule_count; i++)
        if (is_compared(&queue_rules[i], type_bit_of(queue->ref.type), arguments) &&
            !is_session_expiry(&queue_rules[i], queue) &&
            compare_argument(queue_rules[i].argument, arguments, queue->arguments, "queue",
                             queue->name, vhost, refusal) != 0)
            return ERR_REFUSED;
    return 0;
}

bool arguments_match_former(const struct queue_record *queue, bool durable, bool auto_delete,
                            struct str arguments)
{
    struct cursor sets = cursor_of_str(queue->former_arguments);

    while (cursor_left(&sets) > 0) {
        struct queue_record former = *queue;
        struct refusal ignored;

        former.arguments = cursor_longstr(&sets);
        former.ref.type = (uint8_t)queue_arguments_type(former.arguments);
        if (arguments_compare_queue(&former, durable, auto_delete, arguments, STR(""), &ignored) ==
            0)
            return true;
    }
    return false;
}

bool arguments_take_quorum_for_classic(const struct queue_record *queue, struct str arguments)
{
    struct table_value type;

    return queue->ref.type == QUEUE_QUORUM &&
           is_classic(table_find(arguments, STR("x-queue-type"), &type) ? &type : NULL);
}

int arguments_compare_relaxed(const struct queue_record *queue, struct str arguments,
                              struct str vhost, struct refusal *refusal)
{
    static const char *const compared[] = {
        "x-dead-letter-exchange", "x-dead-letter-routing-key", "x-expires",    "x-max-length",
        "x-max-length-bytes",     "x-single-active-consumer",  "x-message-ttl"};

    for (size_t i = 0; i < ARRAY_LEN(compared); i++)
        if (compare_argument(str_from_c(compared[i]), arguments, queue->arguments, "queue",
                             queue->name, vhost, refusal) != 0)
            return ERR_REFUSED;
    return 0;
}

int arguments_check_exchange(struct str name, struct str vhost, enum exchange_type type,
                             struct str arguments, struct refusal *refusal)
{
    struct table_value value;
    char text[256];

    if (exchange_check_arguments(type, arguments, text, sizeof text) != 0)
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "%s", text);
    if (!table_find(arguments, STR("alternate-exchange"), &value))
        return 0;
    if (value.tag != 'S')
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "invalid type '%s' for arg 'alternate-exchange' in exchange '%.*s' in vhost "
                      "'%.*s'",
                      table_type_name(value.tag), STR_ARG(name), STR_ARG(vhost));
    return 0;
}

int arguments_compare_exchange(const struct exchange *exchange, struct str type, bool durable,
                               bool auto_delete, bool internal, struct str arguments,
                               struct str vhost, struct refusal *refusal)
{
    struct str current = str_from_c(exchange_type_name(exchange->type));
    struct str name = exchange->name;
    char received_text[300];
    char current_text[64];

    if (!str_equals(type, current)) {
        snprintf(received_text, sizeof received_text, "'%.*s'", STR_ARG(type));
        snprintf(current_text, sizeof current_text, "'%.*s'", STR_ARG(current));
        return refuse_inequivalent(refusal, "type", "exchange", name, vhost, received_text,
                                   current_text);
    }
    if (compare_flag("durable", durable, exchange->durable, "exchange", name, vhost, refusal) !=
            0 ||
        compare_flag("auto_delete", auto_delete, exchange->auto_delete, "exchange", name, vhost,
                     refusal) != 0 ||
        compare_flag("internal", internal, exchange->internal, "exchange", name, vhost, refusal) !=
            0)
        return ERR_REFUSED;
    return compare_argument(STR("alternate-exchange"), arguments, exchange->arguments, "exchange",
                            name, vhost, refusal);
}

/* ---- consumers and messages ---- */

int arguments_consumer(struct str arguments, struct str queue, struct str vhost, int32_t *priority,
                       struct refusal *refusal)
{
    char detail[80];
    struct table_value value;

    *priority = 0;
    if (!table_find(arguments, STR("x-priority"), &value))
        return 0;
    if (!table_tag_is_integer(value.tag)) {
        snprintf(detail, sizeof detail, "\"expected integer, got %s\"", table_type_name(value.tag));
        return refuse_value(refusal, STR("x-priority"), queue, vhost, detail);
    }
    *priority = (int32_t)MAX(MIN(value.integer, (int64_t)INT32_MAX), (int64_t)INT32_MIN);
    return 0;
}

static int refuse_expiration(struct refusal *refusal, struct str text, const char *detail)
{
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "invalid expiration '%.*s': %s",
                  STR_ARG(text), detail);
}

/* Read as Erlang's string:to_integer reads: a sign, digits, and what is left over. */
int arguments_expiration(struct str text, uint64_t *ttl_ms, struct refusal *refusal)
{
    size_t i = text.len > 0 && (text.data[0] == '-' || text.data[0] == '+');
    bool negative = i == 1 && text.data[0] == '-';
    size_t first = i;
    int64_t value = 0;
    char detail[300];

    /* The largest value stands for all above it. */
    for (; i < text.len && text.data[i] >= '0' && text.data[i] <= '9'; i++)
        value = MIN(value * 10 + (text.data[i] - '0'), EXPIRY_MAX_MS + 1);
    if (i == first)
        return refuse_expiration(refusal, text, "no_integer");
    if (i < text.len) {
        snprintf(detail, sizeof detail, "{leftover_string,\"%.*s\"}", (int)(text.len - i),
                 text.data + i);
        return refuse_expiration(refusal, text, detail);
    }
    if ((negative && value > 0) || value > EXPIRY_MAX_MS) {
        while (text.data[first] == '0')
            first++;
        snprintf(detail, sizeof detail, "{%s%.*s}",
                 negative ? "value_negative,-" : "value_too_large,", (int)(text.len - first),
                 text.data + first);
        return refuse_expiration(refusal, text, detail);
    }
    *ttl_ms = (uint64_t)value;
    return 0;
}
