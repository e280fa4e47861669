/* SPDX-License-Identifier: Apache-2.0 */
/* These rules run only in a vhost that has an outbox. */
#include "broker/session/outbox.h"

#include "base/mem.h"
#include "broker/session/deliver.h"
#include "broker/state/hidden_headers.h"
#include "core/image.h"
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

static bool may_forward(const struct node *node, const struct vhost_view *view,
                        const struct exchange *exchange, const struct route_result *route,
                        bool has_bcc)
{
    if (!outbox_is_forwarding(view) ||
        !is_listed(view, STR(OUTBOX_COMMON_EXCHANGES), exchange->name))
        return false;
    /* An exchange that remembers routes the message again, which could lead to the outbox twice. */
    return !has_bcc || (route->memories == 0 && hidden_headers_allow(node));
}

void outbox_divert(const struct node *node, const struct vhost_view *view,
                   const struct exchange *exchange, const struct route_input *input,
                   struct route_result *route)
{
    const struct queue_record *outbox = view_find_queue(view, STR(OUTBOX_QUEUE));

    for (uint32_t i = 0; outbox && i < route->count; i++) {
        bool has_bcc;

        if (route->queues[i].incarnation != outbox->ref.incarnation)
            continue;
        route->reaches_exchanges = true; /* Any change of the vhost may change this route. */
        has_bcc = table_find(input->headers, STR("BCC"), &(struct table_value){0});
        if (!may_forward(node, view, exchange, route, has_bcc)) {
            route->queues[i] = route->queues[--route->count];
        } else if (!has_bcc) {
            route->queues[0] = route->queues[i];
            route->count = 1;
            route->memories = 0;
        }
        return;
    }
}

void outbox_drop_old_bcc(struct broker_shard *here, struct publication *publication,
                         struct message *message)
{
    uint8_t *tables = publication->has_bcc ? NULL : publication_restore_bcc(publication, false);

    if (!tables)
        return;
    image_replace_properties(here->shard, &here->queues.descriptors, message, &publication->props,
                             0);
    publication_follow(publication, message);
    mem_free(tables);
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
