/* SPDX-License-Identifier: Apache-2.0 */
/* Reports have totals and no differences, so one that comes twice does no harm. */
#include "proto/peer/usage_reports.h"

#include "broker/state/usage.h"
#include "proto/peer/client.h"

#define SINCE_VERSION 2U

static void send_report(struct peer_link *link, const struct usage_report *report)
{
    uint32_t size = PEER_FRAME_HEADER + 10U + (uint32_t)report->name.len;
    struct writer w = writer_of(stream_reserve(&link->stream, size), size);

    peer_frame_begin(&w, PEER_USAGE, size - PEER_FRAME_HEADER);
    writer_u8(&w, (uint8_t)report->kind);
    writer_u32(&w, report->connections);
    writer_u32(&w, report->channels);
    writer_shortstr(&w, report->name);
    stream_commit(&link->stream, size);
}

static bool send_to_all(void *context, const struct usage_report *report)
{
    struct peer_links *links = context;

    LIST_FOR_EACH (link, &links->clients) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);
        if (client->is_up && client->wire.version >= SINCE_VERSION)
            send_report(&client->wire, report);
    }
    return true;
}

static bool has_limits(const struct catalog *catalog, const struct usage_report *report)
{
    const struct vhost *vhost;

    if (report->kind == USAGE_OF_USER)
        return settings_find(catalog_settings(catalog), SETTING_USER_LIMITS, report->name, STR(""));
    vhost = catalog_find_vhost(catalog, report->name);
    return vhost &&
           settings_find(catalog_view(vhost)->settings, SETTING_VHOST_LIMITS, STR(""), STR(""));
}

static bool send_if_limited(void *links, const struct usage_report *report)
{
    return has_limits(((struct peer_links *)links)->node->catalog, report) &&
           send_to_all(links, report);
}

/* Four reports for each short connection would cost the cluster more than the connection itself. So counts without a limit
 * wait for the timer, or for a change of the catalog, which may bring one. */
void usage_reports_send(struct peer_links *links, bool is_timer)
{
    uint64_t place = atomic_load(&links->node->catalog_seen);
    bool sends_all = is_timer || place != links->reported_place;

    links->reported_place = place;
    usage_report_changes(links->node->usage, sends_all, sends_all ? send_to_all : send_if_limited,
                         links);
}

enum link_progress usage_report_take(struct peer_link *link, struct cursor *in)
{
    struct usage_report report = {.kind = (enum usage_kind)cursor_u8(in)};

    report.connections = cursor_u32(in);
    report.channels = cursor_u32(in);
    report.name = cursor_shortstr(in);
    if (in->failed || report.kind > USAGE_OF_VHOST)
        return LINK_BROKEN;
    usage_learn(link->links->node->usage, link, &report);
    return LINK_TAKEN;
}
