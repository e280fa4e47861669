/* SPDX-License-Identifier: Apache-2.0 */
/* Exchanges that give a message to one of their destinations: by a hash, by weight, or by chance. */
#include "core/routing/exchange.h"

#include "core/content.h"
#include "core/routing/choice_list.h"
#include "core/routing/headers.h"
#include "core/routing/route_internal.h"
#include "core/table.h"

#include "base/err.h"

#include <math.h>
#include <stdio.h>

/* The consistent hash is the highest random weight (Thaler and Ravishankar, 1996): key and destination
 * together give a number, and the highest one wins. So a key moves only when its own destination goes,
 * or to a new one, and nothing has to be kept or recovered. RabbitMQ hashes a place in an array of
 * buckets, which moves many keys when a binding in the middle goes. It costs a few instructions for
 * each destination.
 *
 * Among equal weights the hashes are compared. A weight of w counts as w such numbers, of which the
 * highest is distributed as u^(1/w): so of each weight only the winner needs a logarithm. */

/* Any number; another one would give every key another queue. */
#define KEY_SEED 0x6B65795F5F5F5F31U

static uint64_t property_hash(const struct content_props *props, struct str name)
{
    struct str value = STR("");

    if (!props)
        return 0;
    if (str_equals(name, STR("timestamp")))
        return (props->flags & CONTENT_HAS_TIMESTAMP) ? hamt_hash_integer(props->timestamp) : 0;
    if (str_equals(name, STR("message_id")))
        value = props->message_id;
    else if (str_equals(name, STR("correlation_id")))
        value = props->correlation_id;
    return str_hash(value, KEY_SEED);
}

/* Of what the exchange's arguments name; messages without it all have the same. */
static uint64_t hash_of(const struct exchange *exchange, const struct route_input *input,
                        struct route_result *out)
{
    struct table_value value;
    struct str name;

    if (LIKELY(exchange->arguments.len == 0))
        return str_hash(input->routing_key, KEY_SEED);
    if (table_find_longstr(exchange->arguments, STR("hash-header"), &name)) {
        out->depends_on_message = true;
        return table_find(input->headers, name, &value) ? headers_value_hash(&value, KEY_SEED) : 0;
    }
    if (table_find_longstr(exchange->arguments, STR("hash-property"), &name)) {
        out->depends_on_message = true;
        return property_hash(input->properties, name);
    }
    return str_hash(input->routing_key, KEY_SEED);
}

/* The highest number among those of one weight, which begin at `*at`; moves it behind them. */
static HOT const struct choice *choose_among_equals(const struct choice_list *list, uint32_t *at,
                                                    uint64_t hash, uint64_t *highest)
{
    struct choice_run run = choice_list_run(list, *at);
    const struct choice *best = run.first;
    const struct choice *choice = best + 1;
    uint32_t weight = best->weight;
    uint64_t most = hamt_hash_integer(hash ^ best->salt);

    for (;;) {
        for (; choice < run.end && choice->weight == weight; choice++) {
            uint64_t number = hamt_hash_integer(hash ^ choice->salt);
            if (number > most) {
                most = number;
                best = choice;
            }
        }
        *at += (uint32_t)(choice - run.first);
        if (*at == list->count || choice < run.end)
            break;
        run = choice_list_run(list, *at);
        choice = run.first;
    }
    *highest = most;
    return best;
}

static const struct choice *choose_by_weight(const struct choice_list *list, uint64_t hash)
{
    uint32_t at = 0;
    uint64_t number;
    const struct choice *best = choose_among_equals(list, &at, hash, &number);
    double lowest;

    if (LIKELY(at == list->count))
        return best;
    lowest = INFINITY;
    for (at = 0; at < list->count;) {
        const struct choice *choice = choose_among_equals(list, &at, hash, &number);
        /* 53 bits of the number, as a fraction above 0 and up to 1. */
        double cost = -log(((double)(number >> 11) + 1) * 0x1p-53) / choice->weight;
        if (cost < lowest) {
            lowest = cost;
            best = choice;
        }
    }
    return best;
}

static HOT void hash_route(const struct vhost_view *view, const struct exchange *exchange,
                           const struct route_input *input, struct route_result *out)
{
    const struct choice_list *list = exchange->state.choices.ranked;

    (void)view;
    if (list)
        route_add_inline(out, &choose_by_weight(list, hash_of(exchange, input, out))->target);
}

/* ---- weights ---- */

/* A whole number, as Erlang reads it: perhaps a sign, then digits only. 0: it is none, or not above 0;
 * very large ones are cut. */
static uint32_t read_weight(struct str key, bool *is_number)
{
    size_t i = key.len > 0 && (key.data[0] == '+' || key.data[0] == '-');
    uint64_t weight = 0;

    *is_number = i < key.len;
    for (size_t at = i; at < key.len; at++) {
        *is_number &= key.data[at] >= '0' && key.data[at] <= '9';
        weight = MIN(weight * 10 + (uint64_t)(key.data[at] - '0'), (uint64_t)UINT32_MAX);
    }
    return *is_number && key.data[0] != '-' ? (uint32_t)weight : 0;
}

static uint32_t weight_of(const struct binding *binding)
{
    bool is_number;
    return MAX(read_weight(binding->routing_key, &is_number), 1U);
}

static void hash_bind(struct exchange *exchange, const struct edit *edit,
                      const struct binding *binding)
{
    choices_add(&exchange->state.choices, edit, binding, weight_of(binding));
}

static void hash_unbind(struct exchange *exchange, const struct edit *edit,
                        const struct binding *binding)
{
    choices_remove(&exchange->state.choices, edit, binding, weight_of(binding));
}

static int hash_check_binding(struct str key, struct str arguments, char *text, size_t cap)
{
    const struct table_value value = {.tag = 'S', .bytes = key};
    char shown[200];
    bool is_number;

    (void)arguments;
    if (read_weight(key, &is_number) > 0)
        return 0;
    if (is_number) {
        snprintf(text, cap, "The binding key must be greater than 0");
        return ERR_USAGE;
    }
    table_term_text(&value, shown, sizeof shown);
    snprintf(text, cap, "The binding key must be an integer: %s", shown);
    return ERR_USAGE;
}

static int hash_check_arguments(struct str arguments, char *text, size_t cap)
{
    static const struct str names[] = {STR("hash-header"), STR("hash-property")};
    struct table_value values[2];
    bool has[2];

    for (int i = 0; i < 2; i++) {
        has[i] = table_find(arguments, names[i], &values[i]);
        if (has[i] && values[i].tag != 'S') {
            snprintf(text, cap, "invalid type '%s' for arg '%.*s'", table_type_name(values[i].tag),
                     STR_ARG(names[i]));
            return ERR_USAGE;
        }
    }
    if (has[0] && has[1]) {
        snprintf(text, cap, "hash-header and hash-property are mutually exclusive");
        return ERR_USAGE;
    }
    if (!has[1] || str_equals(values[1].bytes, STR("correlation_id")) ||
        str_equals(values[1].bytes, STR("message_id")) ||
        str_equals(values[1].bytes, STR("timestamp")))
        return 0;
    snprintf(text, cap, "Unsupported property: %.*s", (int)MIN(values[1].bytes.len, (size_t)200),
             values[1].bytes.data);
    return ERR_USAGE;
}

/* ---- without weights ---- */

#define LOCAL_DRAWS 8U

static void plain_bind(struct exchange *exchange, const struct edit *edit,
                       const struct binding *binding)
{
    choices_add(&exchange->state.choices, edit, binding, 1);
}

static void plain_unbind(struct exchange *exchange, const struct edit *edit,
                         const struct binding *binding)
{
    choices_remove(&exchange->state.choices, edit, binding, 1);
}

static void choose_clear(struct exchange *exchange, const struct edit *edit)
{
    choices_clear(&exchange->state.choices, edit);
}

/* A number below `count`, as likely as any other: the upper half of a product (Lemire, 2018). */
static uint32_t scale(uint64_t number, uint32_t count)
{
    return (uint32_t)((number >> 32) * count >> 32);
}

static HOT void modulus_route(const struct vhost_view *view, const struct exchange *exchange,
                              const struct route_input *input, struct route_result *out)
{
    const struct choice_list *list = exchange->state.choices.ranked;

    (void)view;
    if (list)
        route_add_inline(
            out, &choice_list_at(list, scale(str_hash(input->routing_key, KEY_SEED), list->count))
                      ->target);
}

static uint32_t draw(struct route_result *out, uint32_t count)
{
    return scale(hamt_hash_integer(out->chance++), count);
}

static HOT void random_route(const struct vhost_view *view, const struct exchange *exchange,
                             const struct route_input *input, struct route_result *out)
{
    const struct choice_list *list = exchange->state.choices.ranked;

    (void)view;
    (void)input;
    if (list)
        route_add_inline(out, &choice_list_at(list, draw(out, list->count))->target);
}

/* The queues of other nodes are on the link shard, whose number follows the others. */
static bool is_local(const struct route_result *out, const struct destination *target)
{
    return target->queue.shard < out->shards;
}

/* Returns `chosen` unless it is down and another queue runs. Each running queue has the same chance. */
static const struct destination *prefer_running(const struct choice_list *list,
                                                const struct destination *chosen,
                                                struct route_result *out)
{
    uint32_t running = 0;

    if (!out->is_down || !out->is_down(out, chosen->queue))
        return chosen;
    out->steps += list->count;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct destination *target = &choice_list_at(list, i)->target;

        if (!out->is_down(out, target->queue) && draw(out, ++running) == 0)
            chosen = target;
    }
    return chosen;
}

/* A few draws usually find a local queue. Otherwise all are looked at, and each local one has the same chance. Without any,
 * the message goes to another node, where RabbitMQ would drop it. */
static HOT void local_random_route(const struct vhost_view *view, const struct exchange *exchange,
                                   const struct route_input *input, struct route_result *out)
{
    const struct choice_list *list = exchange->state.choices.ranked;
    const struct destination *chosen = NULL;
    uint32_t locals = 0;

    (void)view;
    (void)input;
    if (!list)
        return;
    for (unsigned i = 0; i < LOCAL_DRAWS && locals == 0; i++) {
        chosen = &choice_list_at(list, draw(out, list->count))->target;
        locals = is_local(out, chosen);
    }
    if (locals == 0) {
        out->steps += list->count;
        for (uint32_t i = 0; i < list->count; i++) {
            const struct destination *target = &choice_list_at(list, i)->target;

            if (is_local(out, target) && draw(out, ++locals) == 0)
                chosen = target;
        }
        if (locals == 0)
            chosen = prefer_running(list, chosen, out);
    }
    route_add_inline(out, chosen);
}

static int local_random_check_binding(struct str key, struct str arguments, char *text, size_t cap)
{
    (void)arguments;
    if (key.len == 0)
        return 0;
    snprintf(text, cap, "Non empty binding '%.*s' key not permitted", STR_ARG(key));
    return ERR_USAGE;
}

const struct exchange_ops consistent_hash_exchange_ops = {
    .name = "x-consistent-hash",
    .ignores_more_keys = true,
    .check_arguments = hash_check_arguments,
    .check_binding = hash_check_binding,
    .bind = hash_bind,
    .unbind = hash_unbind,
    .route = hash_route,
    .clear = choose_clear,
};

const struct exchange_ops modulus_hash_exchange_ops = {
    .name = "x-modulus-hash",
    .ignores_more_keys = true,
    .bind = plain_bind,
    .unbind = plain_unbind,
    .route = modulus_route,
    .clear = choose_clear,
};

const struct exchange_ops random_exchange_ops = {
    .name = "x-random",
    .depends_on_message = true,
    .ignores_more_keys = true,
    .bind = plain_bind,
    .unbind = plain_unbind,
    .route = random_route,
    .clear = choose_clear,
};

const struct exchange_ops local_random_exchange_ops = {
    .name = "x-local-random",
    .depends_on_message = true,
    .ignores_more_keys = true,
    .takes_classic_queues_only = true,
    .check_binding = local_random_check_binding,
    .bind = plain_bind,
    .unbind = plain_unbind,
    .route = local_random_route,
    .clear = choose_clear,
};
