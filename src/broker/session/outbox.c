/* SPDX-License-Identifier: Apache-2.0 */
/* These rules run only in a vhost that has an outbox. */
#include "broker/session/outbox.h"

#include "broker/session/deliver.h"
#include "core/table.h"

struct str outbox_parameter(const struct vhost_view *view)
{
    const struct setting *parameter =
        view->deleted
            ? NULL
            : settings_find(view->settings, SETTING_PARAMETER, STR("shovel"), STR(MIGRATION_NAME));
    struct table_value value;

    return parameter && table_find(parameter->value, STR("value"), &value) && value.tag == 'F'
               ? value.bytes
               : STR("");
}

/* The outbox takes nothing once its forwarding ends or is deleted, even if bindings are left. */
bool outbox_is_forwarding(const struct vhost_view *view)
{
    struct str role;

    return table_find_longstr(outbox_parameter(view), STR("migration"), &role) &&
           str_equals(role, STR("forwarding"));
}

static bool is_listed(const struct vhost_view *view, struct str list, struct str name)
{
    const struct exchange *exchange = view_find_exchange(view, list);

    return exchange && exchange->type == EXCHANGE_DIRECT &&
           hamt_find(&exchange->state.keys, view_hash(view, name), name);
}

/* A queued message has lost its BCC header, so the other broker would miss those queues. */
static bool other_broker_can_route(const struct vhost_view *view, const struct exchange *exchange,
                                   const struct route_input *input)
{
    return is_listed(view, STR(OUTBOX_COMMON_EXCHANGES), exchange->name) &&
           !table_find(input->headers, STR("BCC"), &(struct table_value){0});
}

void outbox_divert(const struct vhost_view *view, const struct exchange *exchange,
                   const struct route_input *input, struct route_result *route)
{
    const struct queue_record *outbox = view_find_queue(view, STR(OUTBOX_QUEUE));

    for (uint32_t i = 0; outbox && i < route->count; i++) {
        if (route->queues[i].incarnation != outbox->ref.incarnation)
            continue;
        route->reaches_exchanges = true; /* Any change of the vhost may change this route. */
        if (outbox_is_forwarding(view) && other_broker_can_route(view, exchange, input)) {
            route->queues[0] = route->queues[i];
            route->count = 1;
            route->memories = 0;
        } else {
            route->queues[i] = route->queues[--route->count];
        }
        return;
    }
}

void outbox_take_unroutable(const struct vhost_view *view, const struct publication *publication,
                            struct route_result *out)
{
    const struct route_input input = {.routing_key = STR(OUTBOX_QUEUE)};
    struct str key = publication->routing_key;

    if (publication->exchange.len > 0 || out->count > 0 || publication->has_replies)
        return;
    if (outbox_is_forwarding(view) &&
        (!publication->mandatory || str_starts_with(key, STR(REPLY_TO_PREFIX)) ||
         is_listed(view, STR(OUTBOX_REMOTE_QUEUES), key)))
        route(view, view_find_exchange(view, STR("")), &input, out);
    out->depends_on_message = true;
}
