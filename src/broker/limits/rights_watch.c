/* SPDX-License-Identifier: Apache-2.0 */
/* One timer for each such connection. */
#include "broker/limits/rights_watch.h"

#include "base/mem.h"
#include "broker/session/session.h"

/* With RIGHTS_KEEP_MS: the most that a route is permitted on the word of one answer. */
#define FORGET_MS 5000U

/* Owner: the connection. Thread: its shard's. Freed by: rights_watch_stop. */
struct rights_watch {
    struct timer timer;
    struct broker_shard *broker;
    struct connection *connection;
};

static void start_timer(struct rights_watch *watch)
{
    struct shard *shard = watch->broker->shard;
    uint64_t expires_s = rights_expire_s(watch->connection->identity.rights);
    uint64_t wall_ms = clock_wall_ms();
    uint64_t wait_ms = FORGET_MS;

    if (expires_s != 0)
        wait_ms = MIN(wait_ms, expires_s * 1000 > wall_ms ? expires_s * 1000 - wall_ms : 0);
    timer_start(&shard->timers, &watch->timer, shard->now_ms + wait_ms);
}

static void forget_routes(struct connection *connection)
{
    LIST_FOR_EACH (link, &connection->sessions) {
        struct route_cache *route = CONTAINER_OF(link, struct session, link)->route;
        if (route)
            route->is_valid = route->is_permitted = false;
    }
}

static void on_timer(struct timer *timer)
{
    struct rights_watch *watch = CONTAINER_OF(timer, struct rights_watch, timer);
    struct connection *connection = watch->connection;
    uint64_t expires_s = rights_expire_s(connection->identity.rights);

    if (expires_s != 0 && clock_wall_ms() >= expires_s * 1000) {
        (void)connection->events->close(connection, "credential expired");
        return;
    }
    forget_routes(connection);
    start_timer(watch);
}

void rights_watch_start(struct broker_shard *broker, struct connection *connection)
{
    struct rights_watch *watch;

    if (!connection->identity.rights)
        return;
    watch = connection->rights_watch = mem_alloc_zero(sizeof *watch);
    watch->broker = broker;
    watch->connection = connection;
    timer_init(&watch->timer, on_timer);
    start_timer(watch);
}

void rights_watch_stop(struct broker_shard *broker, struct connection *connection)
{
    if (!connection->rights_watch)
        return;
    timer_stop(&broker->shard->timers, &connection->rights_watch->timer);
    mem_free(connection->rights_watch);
    connection->rights_watch = NULL;
}

void rights_watch_renew(struct broker_shard *broker, struct connection *connection,
                        struct identity *renewed)
{
    rights_watch_stop(broker, connection);
    rights_unref(connection->identity.rights);
    connection->identity.rights = renewed->rights;
    renewed->rights = NULL;
    connection->identity.tags = renewed->tags;
    forget_routes(connection);
    rights_watch_start(broker, connection);
}
