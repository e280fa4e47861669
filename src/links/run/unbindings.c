/* SPDX-License-Identifier: Apache-2.0 */
/* Routing by a set of bindings is slow, so it is done only while a fence is awaited. */
#include "links/run/unbindings.h"

#include "base/mem.h"
#include "broker/session/deliver.h"
#include "broker/state/names.h"
#include "links/run/forwarding.h"

#define URGENT_PRIORITY 9U

static void add_all(struct binding_set *set, const struct binding_set *more)
{
    for (uint32_t i = 0; i < more->count; i++)
        binding_set_add(set, more->all[i]);
}

static void collect_routes(struct unbindings *self)
{
    binding_set_clear(&self->routes);
    if (self->deleted.count == 0)
        return;
    add_all(&self->routes, &self->current);
    for (uint32_t i = 0; i < self->deleted.count; i++)
        add_all(&self->routes, RING_AT(&self->deleted, struct binding_set, i));
    binding_set_sort(&self->routes);
}

static void forget_oldest(struct unbindings *self)
{
    binding_set_clear(RING_AT(&self->deleted, struct binding_set, 0));
    ring_pop(&self->deleted);
}

/* A subscriber is listed by a binding to the default exchange. */
static struct topology_binding as_subscriber(struct str queue)
{
    return (struct topology_binding){STR(""), queue, STR(""), STR(""), STR(""), false};
}

static struct binding_set collect_current(const struct forwarding *forwarding)
{
    struct binding_set set = forwarding_collect_here(forwarding);

    for (uint32_t i = set.count; i-- > 0;)
        if (!set.all[i].is_to_exchange &&
            !forwarding_is_common_queue(forwarding, set.all[i].destination))
            binding_set_add(&set, as_subscriber(set.all[i].destination));
    binding_set_sort(&set);
    return set;
}

bool unbindings_lists_subscriber(const struct binding_set *set, struct str queue)
{
    const struct topology_binding binding = as_subscriber(queue);

    return binding_set_has(set, &binding);
}

void unbindings_recall(struct forwarding *forwarding, const struct binding_set *recorded)
{
    struct unbindings *self = &forwarding->unbindings;

    if (self->last_fence == 0)
        self->last_fence = token_generate() % INT32_MAX + 1;
    if (forwarding->rounds == 0) {
        add_all(&self->current, recorded);
        binding_set_sort(&self->current);
    }
    self->version = 0;
    unbindings_update(forwarding);
}

void unbindings_update(struct forwarding *forwarding)
{
    const struct vhost_view *view = catalog_view(forwarding->bridge.plan.vhost);
    struct unbindings *self = &forwarding->unbindings;
    struct binding_set deleted = {0};
    struct binding_set before;

    if (self->version == view->version)
        return;
    before = self->current;
    self->version = view->version;
    self->current = collect_current(forwarding);
    for (uint32_t i = 0; i < before.count; i++) {
        const struct topology_binding *binding = &before.all[i];

        if (!binding_set_has(&self->current, binding) &&
            (binding->is_to_exchange ||
             (view_find_queue(view, binding->destination) &&
              (unbindings_lists_subscriber(&before, binding->destination) ||
               unbindings_lists_subscriber(&self->routes, binding->destination) ||
               !forwarding_is_common_queue(forwarding, binding->destination)))))
            binding_set_add(&deleted, *binding);
    }
    binding_set_clear(&before);
    if (deleted.count > 0) {
        *RING_PUSH(&self->deleted, struct binding_set) = deleted;
        self->last_fence++;
    }
    collect_routes(self);
}

void unbindings_route(struct forwarding *forwarding, const struct publication *publication,
                      struct route_result *out)
{
    const struct vhost_view *view = catalog_view(forwarding->bridge.plan.vhost);
    struct topology_targets queues;

    unbindings_update(forwarding);
    if (forwarding->unbindings.deleted.count == 0 || publication->exchange.len == 0)
        return;
    queues = forwarding_route_in(forwarding,
                                 &(struct topology){.bindings = forwarding->unbindings.routes},
                                 publication, false);
    for (uint32_t i = 0; i < queues.count; i++) {
        const struct queue_record *queue = view_find_queue(view, queues.all[i].name);

        if (queue && queues.all[i].is_certain && !forwarding_route_has(out, queue))
            route_append(out, queue->ref);
    }
    mem_free(queues.all);
}

struct parcel unbindings_make_fence(const struct unbindings *self, bool is_urgent,
                                    struct writer room)
{
    const struct content_props props = {.flags = CONTENT_HAS_PRIORITY | CONTENT_HAS_TIMESTAMP,
                                        .priority = is_urgent ? URGENT_PRIORITY : 0,
                                        .timestamp = self->last_fence};

    content_props_write(&room, &props);
    return (struct parcel){.message = {STR(""), STR(FORWARDING_TAP), writer_text(&room), STR("")},
                           .is_fence = true};
}

void unbindings_pass_fence(struct unbindings *self, const struct content_props *fence)
{
    if (self->last_fence - fence->timestamp >= self->deleted.count)
        return;
    self->passed[fence->priority > 0] = fence->timestamp;
    while (self->last_fence - self->deleted.count < MIN(self->passed[0], self->passed[1]))
        forget_oldest(self);
    collect_routes(self);
}

void unbindings_clear(struct unbindings *self)
{
    while (self->deleted.count > 0)
        forget_oldest(self);
    mem_free(self->deleted.items);
    binding_set_clear(&self->current);
    binding_set_clear(&self->routes);
}
