/* SPDX-License-Identifier: Apache-2.0 */
/* The other broker does not tell of a new binding, so only a later snapshot can show it. A gate is a time. */
#include "links/run/forwarding_requests.h"

#include "broker/session/deliver.h"
#include "core/amqp10/convert.h"
#include "links/run/host.h"

static bool needs_forwarding(const struct bridge *carrier)
{
    return outbox_is_forwarding(catalog_view(carrier->plan.vhost));
}

/* A server may also derive its reply's routing key from the correlation id. Direct reply-to needs no binding. */
static bool may_ask_for_reply(const struct content_props *props)
{
    struct table_value value;

    if (props->reply_to.len > 0)
        return !str_starts_with(props->reply_to, STR(REPLY_TO_PREFIX));
    return props->correlation_id.len > 0 ||
           table_find(props->headers, HEADER_REPLY_TOPIC, &value) ||
           table_find(props->headers, HEADER_CORRELATION_ID, &value);
}

/* The end of a backlog does not count, because messages may expire between two counts. */
void requests_note_count(struct bridge *carrier, struct request_backlog *backlog, uint64_t length)
{
    length -= MIN(length, (uint64_t)BRIDGE_PREFETCH);
    if (backlog->length == 0)
        *backlog = (struct request_backlog){length, bridge_broker(carrier)->shard->now_ms};
    backlog->length = MIN(backlog->length, length);
    if (carrier->mover.gated > 0 && !needs_forwarding(carrier))
        mover_open_gate(&carrier->mover, UINT64_MAX);
}

void requests_set_gate(struct bridge *carrier, struct request_backlog *backlog,
                       struct parcel *parcel)
{
    uint64_t queued_ms = bridge_broker(carrier)->shard->now_ms;
    bool is_old = backlog->length > 0;
    struct forwarding *forwarding;
    struct content_props props;

    backlog->length -= is_old;
    if (content_props_parse(parcel->message.properties, &props) != 0 ||
        !may_ask_for_reply(&props) || !needs_forwarding(carrier))
        return;
    /* A message with a priority may have passed the backlog, and one with a TTL may have outlived it. */
    if (is_old && props.priority == 0 && props.expiration.len == 0)
        queued_ms = backlog->counted_ms;
    forwarding = forwarding_find(carrier->host, carrier->plan.vhost);
    if (forwarding && forwarding->applied_ms > queued_ms)
        return;
    parcel->gate = queued_ms + 1;
    if (forwarding)
        forwarding_want_snapshot(forwarding, parcel->gate);
}

void requests_release(const struct forwarding *forwarding)
{
    for (uint32_t i = 0; i < HOST_BUCKETS; i++) {
        LIST_FOR_EACH (link, &forwarding->bridge.host->buckets[i]) {
            struct bridge *carrier = CONTAINER_OF(link, struct bridge, link);

            if (carrier->plan.vhost == forwarding->bridge.plan.vhost)
                mover_open_gate(&carrier->mover, forwarding->applied_ms);
        }
    }
}

bool requests_must_stay(const struct bridge *carrier)
{
    return carrier->mover.source->is_local &&
           !forwarding_find(carrier->host, carrier->plan.vhost) && needs_forwarding(carrier);
}
