/* SPDX-License-Identifier: Apache-2.0 */
/* Settings, the header x-received-from and the status of a federation link. */
#include "links/run/federation.h"

#include "broker/state/connection_name.h"

#include <stdio.h>

void federation_prepare(struct federation_link *link, const char *type)
{
    struct str definition = link->bridge.plan.definition;

    link->upstream_name = definition_text(definition, type, link->bridge.plan.name);
    link->prefetch =
        (uint16_t)MIN(definition_number(definition, "prefetch-count", BRIDGE_PREFETCH), UINT16_MAX);
    link->trusts_user_id = definition_flag(definition, "trust-user-id");
}

bool federation_begin_hop(struct federation_link *link, const char *type,
                          const struct parcel *parcel, struct writer *hop)
{
    if (!bridge_begin_rewrite(&link->bridge, parcel, 0))
        return false;
    if (!link->trusts_user_id)
        link->bridge.rewrite.props.flags &= (uint16_t)~CONTENT_HAS_USER_ID;
    table_put_longstr(hop, STR("uri"), str_from_c(link->bridge.source_uri));
    table_put_longstr(hop, str_from_c(type), link->upstream_name);
    table_put_bool(hop, STR("redelivered"), parcel->is_redelivered);
    return true;
}

bool federation_keeps_resources(const struct bridge_plan *plan)
{
    return definition_says(plan->definition, "resource-cleanup-mode", "never");
}

bool federation_may_be_same_cluster(struct str name, struct str other)
{
    return name.len == 0 || other.len == 0 || str_equals(name, other);
}

static struct str status_of(const struct bridge *bridge)
{
    if (bridge->state >= BRIDGE_RUNNING)
        return bridge->state == BRIDGE_RUNNING ? STR("running") : STR("shutdown");
    return bridge->error[0] ? STR("error") : STR("starting");
}

static void put_local_names(const struct end *end, struct writer *row, struct writer *channel)
{
    struct connection_names connection;
    uint16_t number = end_local_names(end, &connection);
    char name[sizeof connection.name + sizeof " (65535)"];

    (void)snprintf(name, sizeof name, "%s (%u)", connection.name, number);
    table_put_longstr(row, STR("local_connection"), str_from_c(connection.name));
    table_put_longstr(channel, STR("name"), str_from_c(name));
    table_put_i64(channel, STR("number"), number);
}

/* RabbitMQ shows the channel on which the link publishes, and collectors read its counts. These are the link's
 * own. It neither consumes on this side, nor has transactions, nor asks for returns. */
static void describe_local_channel(const struct mover *mover, struct writer *row)
{
    static const char *const unused[] = {"consumer_count", "messages_unacknowledged",
                                         "messages_uncommitted", "acks_uncommitted"};
    bool confirms = mover->mode == ACK_ON_CONFIRM;
    uint8_t stats_room[128];
    uint8_t channel_room[512];
    struct writer stats = writer_of(stats_room, sizeof stats_room);
    struct writer channel = writer_of(channel_room, sizeof channel_room);

    table_put_i64(&stats, STR("publish"), (int64_t)(mover->forwarded + mover_in_flight(mover)));
    table_put_i64(&stats, STR("confirm"), confirms ? (int64_t)mover->forwarded : 0);
    table_put_i64(&stats, STR("return_unroutable"), 0);
    table_put_table(&channel, STR("message_stats"), writer_text(&stats));
    table_put_longstr(&channel, STR("state"), STR("running"));
    table_put_bool(&channel, STR("confirm"), confirms);
    table_put_i64(&channel, STR("messages_unconfirmed"), (int64_t)mover_in_flight(mover));
    for (size_t i = 0; i < ARRAY_LEN(unused); i++)
        table_put_i64(&channel, str_from_c(unused[i]), 0);
    if (mover->has_destination && mover->destination->is_local)
        put_local_names(mover->destination, row, &channel);
    table_put_table(row, STR("local_channel"), writer_text(&channel));
}

void federation_describe(const struct bridge *bridge, const char *type, struct writer *row)
{
    const struct bridge_plan *plan = &bridge->plan;
    char key[32];

    snprintf(key, sizeof key, "upstream_%s", type);
    table_put_longstr(row, STR("type"), str_from_c(type));
    table_put_longstr(row, str_from_c(type), plan->name);
    table_put_longstr(row, str_from_c(key), definition_text(plan->definition, type, plan->name));
    table_put_longstr(row, STR("upstream"), plan->upstream);
    table_put_longstr(row, STR("uri"), str_from_c(bridge->source_uri));
    table_put_longstr(row, STR("status"), status_of(bridge));
    if (bridge->state == BRIDGE_RUNNING)
        describe_local_channel(&bridge->mover, row);
    if (bridge_trouble(bridge))
        table_put_longstr(row, STR("error"), str_from_c(bridge_trouble(bridge)));
}
