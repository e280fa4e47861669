/* SPDX-License-Identifier: Apache-2.0 */
/* Bindings travel against the messages, and only as far as a message could come from. */
#include "links/run/binding_mirror.h"

#include "core/routing/hops.h"

#include <stdio.h>
#include <stdlib.h>

/* Each one is a request to the upstream, and a new binding waits behind them. */
#define RENEWED_AT_ONCE 256U

struct mirrored_binding {
    struct str key;
    struct str arguments;
};

static int compare(const void *left, const void *right)
{
    const struct mirrored_binding *a = left;
    const struct mirrored_binding *b = right;
    int order = str_compare(a->key, b->key);

    return order != 0 ? order : str_compare(a->arguments, b->arguments);
}

/* Over how many links the binding may still go, this one included. */
static int64_t hops_left(const struct bridge *bridge, struct str arguments)
{
    const struct end *upstream = bridge->mover.source;
    const struct hop_target target = {str_from_c(upstream->cluster_name),
                                      str_from_c(upstream->vhost), INT64_MAX};
    int64_t most = definition_number(bridge->plan.definition, "max-hops", 1);
    struct table_value value;
    struct table_iter iter;

    if (!table_find(arguments, STR(HOPS_OF_BINDING), &value) || value.tag != 'A')
        return most;
    table_iter_init(&iter, value.bytes);
    if (!array_next(&iter, &value) || value.tag != 'F' ||
        !hops_allow(arguments, STR(HOPS_OF_BINDING), &target))
        return 0;
    return MIN(MAX(definition_number(value.bytes, "hops", 0), (int64_t)1) - 1, most);
}

/* RabbitMQ does not count equal bindings that it passes on. So those of the two collectors must differ, or the deletion of
 * the old collector would unbind the new one's messages at the next upstream. */
static struct str add_hop(struct arena *arena, const struct bridge *bridge, struct str collector,
                          struct str arguments, int64_t hops)
{
    const struct end *here = bridge->mover.destination;
    char entry[BRIDGE_TABLE_MAX];
    char exchange[2 * 256 + 2];
    struct writer hop = writer_of(entry, sizeof entry);
    struct writer w;
    size_t room;

    snprintf(exchange, sizeof exchange, "%s:%.*s %c", here->vhost, STR_ARG(bridge->plan.name),
             collector.data[collector.len - 1]);
    table_put_longstr(&hop, STR("cluster-name"), str_from_c(here->cluster_name));
    table_put_longstr(&hop, STR("vhost"), str_from_c(here->vhost));
    table_put_longstr(&hop, STR("exchange"), str_from_c(exchange));
    table_put(&hop, STR("hops"), &(struct table_value){.tag = 's', .integer = hops});
    room =
        arguments.len + writer_len(&hop) + sizeof HOPS_OF_BINDING + 10; /* two tags, two lengths */
    w = writer_of(arena_take(arena, room), room);
    rewrite_prepend(&w, arguments, STR(HOPS_OF_BINDING), writer_text(&hop));
    rewrite_keep_others(&w, arguments);
    return writer_text(&w);
}

static void collect(struct binding_mirror *out, const struct bridge *bridge,
                    const struct exchange *exchange, struct str collector)
{
    const struct binding *binding;
    struct hamt_iter iter;
    size_t count = 0;

    out->all = arena_take(&out->arena, (exchange->bindings_from.count + 1) * sizeof *out->all);
    hamt_iter_init(&iter, &exchange->bindings_from);
    while ((binding = view_next_binding(&iter))) {
        int64_t hops = hops_left(bridge, binding->arguments);
        if (hops > 0)
            out->all[count++] = (struct mirrored_binding){
                arena_copy(&out->arena, binding->routing_key),
                add_hop(&out->arena, bridge, collector, binding->arguments, hops)};
    }
    qsort(out->all, count, sizeof *out->all, compare);
    for (size_t i = 0; i < count; i++)
        if (out->count == 0 || compare(&out->all[out->count - 1], &out->all[i]) != 0)
            out->all[out->count++] = out->all[i];
}

/* Ask for `method` with each binding of `these` that `those` lack. */
static void ask_for_difference(const struct binding_mirror *these,
                               const struct binding_mirror *those, struct end *upstream,
                               uint32_t method, struct amqp_exchange_bind bind)
{
    for (size_t i = 0; i < these->count; i++) {
        if (those->count > 0 &&
            bsearch(&these->all[i], those->all, those->count, sizeof *those->all, compare))
            continue;
        bind.routing_key = these->all[i].key;
        bind.arguments = these->all[i].arguments;
        end_ask(upstream, method, &bind, NULL);
    }
}

static struct amqp_exchange_bind bind_request(const struct federation_link *link,
                                              struct str collector)
{
    return (struct amqp_exchange_bind){
        .source = link->upstream_name,
        .destination = collector,
        .nowait = link->bridge.state != BRIDGE_STARTING ||
                  definition_flag(link->bridge.plan.definition, "bind-nowait")};
}

void binding_mirror_update(struct binding_mirror *mirror, struct federation_link *link,
                           const struct exchange *exchange, struct str collector)
{
    struct bridge *bridge = &link->bridge;
    struct binding_mirror wanted = {.generation = exchange->generation, .renewed = mirror->renewed};
    const struct amqp_exchange_bind bind = bind_request(link, collector);

    if (mirror->all && mirror->generation == exchange->generation)
        return;
    collect(&wanted, bridge, exchange, collector);
    ask_for_difference(&wanted, mirror, bridge->mover.source, AMQP_EXCHANGE_BIND, bind);
    ask_for_difference(mirror, &wanted, bridge->mover.source, AMQP_EXCHANGE_UNBIND, bind);
    binding_mirror_clear(mirror);
    *mirror = wanted;
}

void binding_mirror_renew(struct binding_mirror *mirror, struct federation_link *link,
                          struct str collector)
{
    struct amqp_exchange_bind bind = bind_request(link, collector);

    for (size_t i = 0; i < MIN(mirror->count, (size_t)RENEWED_AT_ONCE); i++) {
        const struct mirrored_binding *next = &mirror->all[mirror->renewed++ % mirror->count];
        bind.routing_key = next->key;
        bind.arguments = next->arguments;
        end_ask(link->bridge.mover.source, AMQP_EXCHANGE_BIND, &bind, NULL);
    }
}

void binding_mirror_clear(struct binding_mirror *mirror)
{
    arena_fini(&mirror->arena);
    *mirror = (struct binding_mirror){0};
}
