/* SPDX-License-Identifier: Apache-2.0 */
/* The table of exchange types. */
#include "core/routing/exchange.h"

#include "base/err.h"
#include "core/table.h"

#include <stdio.h>

static int check_delayed_type(struct str arguments, char *text, size_t cap);

/* It routes as the type in its arguments (exchange_routes_as). */
static const struct exchange_ops delayed_exchange_ops = {.name = "x-delayed-message",
                                                         .check_arguments = check_delayed_type};

static const struct exchange_ops *const types[EXCHANGE_TYPE_COUNT] = {
    [EXCHANGE_DIRECT] = &direct_exchange_ops,
    [EXCHANGE_FANOUT] = &fanout_exchange_ops,
    [EXCHANGE_TOPIC] = &topic_exchange_ops,
    [EXCHANGE_HEADERS] = &headers_exchange_ops,
    [EXCHANGE_CONSISTENT_HASH] = &consistent_hash_exchange_ops,
    [EXCHANGE_MODULUS_HASH] = &modulus_hash_exchange_ops,
    [EXCHANGE_RANDOM] = &random_exchange_ops,
    [EXCHANGE_LOCAL_RANDOM] = &local_random_exchange_ops,
    [EXCHANGE_DEDUPLICATION] = &deduplication_exchange_ops,
    [EXCHANGE_RECENT_HISTORY] = &recent_history_exchange_ops,
    [EXCHANGE_DELAYED] = &delayed_exchange_ops,
    [EXCHANGE_FEDERATION_UPSTREAM] = &federation_upstream_exchange_ops,
    [EXCHANGE_JMS_TOPIC] = &jms_topic_exchange_ops,
    [EXCHANGE_LAST_VALUE] = &last_value_exchange_ops,
};

const struct exchange_ops *exchange_ops_of(enum exchange_type type)
{
    return types[type];
}

const char *exchange_type_name(enum exchange_type type)
{
    return types[type]->name;
}

bool exchange_type_find(struct str name, enum exchange_type *type)
{
    for (unsigned i = 0; i < EXCHANGE_TYPE_COUNT; i++)
        if (str_equals(name, str_from_c(types[i]->name))) {
            *type = (enum exchange_type)i;
            return true;
        }
    return false;
}

static bool find_delayed_type(struct str arguments, enum exchange_type *type)
{
    struct str name;

    return table_find_longstr(arguments, STR("x-delayed-type"), &name) &&
           exchange_type_find(name, type) && *type != EXCHANGE_DELAYED;
}

static int check_delayed_type(struct str arguments, char *text, size_t cap)
{
    enum exchange_type type;

    if (find_delayed_type(arguments, &type))
        return 0;
    (void)snprintf(text, cap,
                   "Invalid argument, 'x-delayed-type' must be an existing exchange type");
    return ERR_USAGE;
}

enum exchange_type exchange_routes_as(enum exchange_type type, struct str arguments)
{
    enum exchange_type delayed;

    if (type != EXCHANGE_DELAYED)
        return type;
    return find_delayed_type(arguments, &delayed) ? delayed : EXCHANGE_DIRECT;
}

int exchange_check_arguments(enum exchange_type type, struct str arguments, char *text, size_t cap)
{
    const struct exchange_ops *ops = types[type];
    return ops->check_arguments ? ops->check_arguments(arguments, text, cap) : 0;
}

int exchange_check_binding(enum exchange_type type, struct str key, struct str arguments,
                           char *text, size_t cap)
{
    const struct exchange_ops *ops = types[type];
    return ops->check_binding ? ops->check_binding(key, arguments, text, cap) : 0;
}
