/* SPDX-License-Identifier: Apache-2.0 */
/* Looks up what is set for the queues of a route. */
#include "broker/throttle.h"
#include "broker/queue_controls.h"

void throttle_follow(struct session *session)
{
    const struct vhost_view *view;

    if (!session->vhost)
        return;
    view = broker_view(session->broker, session->vhost);
    session->is_throttled = view->settings->kinds[SETTING_QUEUE].entries.count > 0;
    if (session->route)
        session->route->is_valid =
            false; /* a repeated publish skips all checks while it is valid */
}

bool throttle_finds_pause(const struct session *session)
{
    const struct vhost_view *view = broker_view(session->broker, session->vhost);
    const struct route_cache *route = session->route;

    for (uint32_t i = 0; route && i < route->count; i++)
        if (queue_controls_read(view, route->targets[i].incarnation).is_publishing_paused)
            return true;
    return false;
}
