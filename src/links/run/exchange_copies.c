/* SPDX-License-Identifier: Apache-2.0 */
/* A declaration compares no argument but the alternate. So clients can declare a copy despite its mark. */
#include "links/run/exchange_copies.h"

#define MARK_BYTES 64U

static const struct exchange *find_here(const struct forwarding *forwarding, struct str name)
{
    return view_find_exchange(catalog_view(forwarding->bridge.plan.vhost), name);
}

static void declare_copy(struct end *end, struct str name, const char *type, bool is_durable)
{
    uint8_t mark[MARK_BYTES];
    struct writer w = writer_of(mark, sizeof mark);
    struct amqp_exchange_declare request = {
        .exchange = name, .type = str_from_c(type), .durable = is_durable, .auto_delete = true};

    table_put_bool(&w, STR(FORWARDING_COPY_MARK), true);
    request.arguments = writer_text(&w);
    end_try(end, AMQP_EXCHANGE_DECLARE, &request, NULL);
}

bool exchange_copies_is_due(const struct forwarding *forwarding, const struct exchange *exchange)
{
    const struct binding *binding;
    struct hamt_iter iter;

    if (!exchange->auto_delete || exchange->internal || exchange->has_alternate ||
        exchange->type > EXCHANGE_HEADERS || forwarding->stage != FORWARDING_RUNS ||
        topology_find(&forwarding->remote.exchanges, exchange->name))
        return false;
    /* Only the tap's bindings are ever removed there. Any other would keep the copy for ever. */
    hamt_iter_init(&iter, &exchange->bindings_from);
    while ((binding = view_next_binding(&iter)))
        if (binding->kind == DESTINATION_EXCHANGE ||
            forwarding_is_common_queue(forwarding, binding->destination))
            return false;
    return true;
}

void exchange_copies_make_there(struct forwarding *forwarding, struct str exchange)
{
    const struct exchange *original = find_here(forwarding, exchange);

    if (original && exchange_copies_is_due(forwarding, original))
        declare_copy(forwarding->bridge.mover.source, exchange, exchange_type_name(original->type),
                     original->durable);
}

bool exchange_copies_make_here(struct forwarding *forwarding,
                               const struct topology_binding *binding)
{
    const struct topology_object *original =
        topology_find(&forwarding->remote.exchanges, binding->source);

    if (!original || !original->type_of_copy || find_here(forwarding, original->name) ||
        binding->is_to_exchange || forwarding_is_common_queue(forwarding, binding->destination))
        return false;
    declare_copy(forwarding->bridge.mover.destination, original->name, original->type_of_copy,
                 original->is_durable);
    return true;
}

bool exchange_copies_is_copy(const struct forwarding *forwarding, const struct end *end,
                             const struct exchange *exchange)
{
    const struct topology_object *there =
        topology_find(&forwarding->remote.exchanges, exchange->name);

    /* An exchange that no snapshot lists yet can have got its binding only as a copy. */
    if (end == forwarding->bridge.mover.source)
        return !there || there->is_copy;
    return table_is_true(exchange->arguments, STR(FORWARDING_COPY_MARK));
}
