/* SPDX-License-Identifier: Apache-2.0 */
/* Only incarnations are kept, because a queue may move or change its type before the commit. */
#include "broker/session/kept_routes.h"

#include "base/array.h"
#include "broker/session/session.h"

static bool is_same(const struct kept_routes *routes, struct kept_route route,
                    const struct route_cache *current)
{
    if (route.count != current->count)
        return false;
    for (uint32_t i = 0; i < route.count; i++)
        if (routes->incarnations[route.first + i] != current->targets[i].incarnation)
            return false;
    return true;
}

struct kept_route kept_routes_add(struct kept_routes *routes, const struct session *session)
{
    const struct vhost_view *view = broker_route_view(session->broker, session->vhost);
    const struct route_cache *current = session->route;

    /* The default exchange has no bindings that could change. */
    if (current->exchange_len == 0 || view->has_outbox || route_is_routed_again(current))
        return (struct kept_route){0};
    if (current->count == 0)
        return (struct kept_route){.is_kept = true};
    if (is_same(routes, routes->last, current))
        return routes->last;
    if (routes->count == 0)
        routes->version = current->version;
    routes->last = (struct kept_route){routes->count, current->count, true};
    ARRAY_RESERVE(routes->incarnations, routes->capacity, routes->count + current->count, 16);
    for (uint32_t i = 0; i < current->count; i++)
        routes->incarnations[routes->count++] = current->targets[i].incarnation;
    return routes->last;
}

static void list_queues(struct id_map *queues, const struct vhost_view *view)
{
    const struct queue_record *queue;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->queues);
    while ((queue = view_next_queue(&iter)))
        id_map_add(queues, queue->ref.incarnation, (void *)(uintptr_t)&queue->ref);
}

/* Appends the current targets that are not among the first `count`. Returns the new count. */
static uint32_t add_current(struct queue_ref *targets, uint32_t count,
                            const struct route_cache *current)
{
    struct id_map kept = {0};

    for (uint32_t i = 0; i < count; i++)
        id_map_add(&kept, targets[i].incarnation, &targets[i]);
    for (uint32_t i = 0; i < current->count; i++)
        if (!id_map_find(&kept, current->targets[i].incarnation))
            targets[count++] = current->targets[i];
    mem_free(kept.slots);
    return count;
}

void kept_routes_restore(struct kept_routes *routes, struct kept_route route,
                         struct session *session)
{
    const struct vhost_view *view = broker_route_view(session->broker, session->vhost);
    struct queue_ref *targets;
    uint32_t count = 0;

    if (route.count == 0 || view->version == routes->version || view->has_outbox ||
        is_same(routes, route, session->route))
        return;
    if (routes->queues.count == 0) {
        list_queues(&routes->queues, view);
        session->broker->work += routes->queues.count;
    }
    targets = mem_alloc(((size_t)route.count + session->route->count) * sizeof *targets);
    for (uint32_t i = 0; i < route.count; i++) {
        const struct queue_ref *queue =
            id_map_find(&routes->queues, routes->incarnations[route.first + i]);

        if (queue)
            targets[count++] = *queue;
    }
    if (count > 0) {
        if (count < route.count)
            count = add_current(targets, count, session->route);
        session_count_route(session);
        session_set_route(session, session->vhost, targets, count);
    }
    mem_free(targets);
}

bool kept_routes_restore_without_exchange(struct kept_routes *routes, struct kept_route route,
                                          struct session *session)
{
    if (!route.is_kept)
        return false;
    session_set_route(session, session->vhost, NULL, 0);
    kept_routes_restore(routes, route, session);
    return route.count == 0 || session->route->count > 0;
}

void kept_routes_clear(struct kept_routes *routes)
{
    mem_free(routes->incarnations);
    mem_free(routes->queues.slots);
    *routes = (struct kept_routes){0};
}
