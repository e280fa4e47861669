/* SPDX-License-Identifier: Apache-2.0 */
/* What was published since the last change of the size follows from counters that are there anyway. */
#include "broker/session/message_sizes.h"

#include "broker/session/session.h"
#include "broker/state/service.h"

const struct histogram_ranges message_size_ranges = {
    9, {100, 1000, 10000, 100000, 1000000, 10000000, 50000000, 100000000, UINT64_MAX}};

void message_sizes_init(struct broker_shard *here)
{
    shard_service_new(here, SERVICE_MESSAGE_SIZES, PROTOCOL_LABELS * sizeof(struct histogram));
}

struct histogram *message_sizes_of(const struct broker_shard *here)
{
    return here->services[SERVICE_MESSAGE_SIZES];
}

void message_sizes_count(struct session *session)
{
    struct route_cache *route = session->route;
    uint64_t published = session->counts.published + (route ? route->published : 0);

    if (!route || published == route->sized)
        return;
    if (session->connection) /* else the broker publishes itself */
        histogram_add(&message_sizes_of(session->broker)[session->connection->label],
                      &message_size_ranges, route->body_bytes, published - route->sized);
    route->sized = published;
}

void message_sizes_change(struct session *session, uint32_t body_bytes)
{
    message_sizes_count(session);
    session->route->body_bytes = body_bytes;
}
