/* SPDX-License-Identifier: Apache-2.0 */
/* The definition, the address and the kind's wishes together decide which protocol an end speaks. */
#include "links/run/bridge_ends.h"

#include "broker/limits/share.h"
#include "broker/state/peers.h"
#include "links/run/host.h"

#include <stdio.h>

struct str bridge_title(const struct bridge *bridge, char text[BRIDGE_TITLE_MAX])
{
    const struct bridge_plan *plan = &bridge->plan;
    int len = snprintf(text, BRIDGE_TITLE_MAX, "%s '%.*s'", plan->kind->title, STR_ARG(plan->name));

    if (plan->vhost)
        len += snprintf(text + len, BRIDGE_TITLE_MAX - (size_t)len, " in vhost '%.*s'",
                        STR_ARG(plan->vhost->name));
    if (plan->upstream.len > 0)
        snprintf(text + len, BRIDGE_TITLE_MAX - (size_t)len, " from upstream '%.*s'",
                 STR_ARG(plan->upstream));
    return str_from_c(text);
}

struct end_owner bridge_end_owner(struct bridge *bridge, const struct end_events *events)
{
    struct vhost *vhost = bridge->plan.vhost;

    return (struct end_owner){&bridge->host->site, events, bridge,
                              vhost ? share_of(bridge_broker(bridge)->node, vhost) : NULL};
}

struct str bridge_uri(const struct bridge *bridge, bool is_source)
{
    const struct bridge_plan *plan = &bridge->plan;
    const char *key =
        is_source != bridge->is_reversed ? plan->kind->source_key : plan->kind->destination_key;

    return key ? definition_uri(plan->definition, key, bridge->turns[is_source]) : STR("amqp://");
}

/* Only the author's permissions have let a URI without credentials into another vhost, so the end must keep to them. */
static void act_for_author(const struct bridge_plan *plan, struct address *address)
{
    struct uri *uri = &address->uri;

    if (plan->author.len == 0 || uri->has_user ||
        !address_enters_other_vhost(address, plan->vhost->name))
        return;
    snprintf(uri->user, sizeof uri->user, "%.*s", STR_ARG(plan->author));
    address->acts_for_author = true;
}

bool plan_address(const struct bridge_host *host, const struct bridge_plan *plan, struct str uri,
                  struct address *out)
{
    char why[URI_ERROR_MAX];

    if (address_parse(uri, out, why) != 0)
        return false;
    out->uri.query = STR(""); /* It lies in the plan's definition. */
    act_for_author(plan, out);
    address_add_defaults(out, &host->site.settings->amqp091_tls);
    return true;
}

/* A broker in an alarm stops reading from publishers, so acks need a connection of their own. */
static uint64_t sharing_key(const struct bridge *bridge, const struct address *address,
                            bool is_source)
{
    uint64_t group = 0;

    if (is_source && !address_is_local(address))
        group = bridge->plan.kind->isolates_source ? 2 : 1;
    return str_hash(bridge_uri(bridge, is_source), group) | 1;
}

/* Without a name in the open frame, the server would take its default vhost, which need not be "/". */
struct end *bridge_open_as_amqp10(const struct end_owner *owner, struct address *address,
                                  struct str title, struct str definition, char why[END_ERROR_MAX])
{
    if (strcmp(address->uri.vhost, "/") == 0)
        snprintf(address->hostname, sizeof address->hostname, "vhost:/");
    address_add_defaults(address, &owner->site->settings->amqp091_tls);
    return end_open_amqp10(owner, address, title, definition, why);
}

struct end *bridge_open_beside_amqp10(const struct end_owner *owner, struct address *address,
                                      struct str title, struct str definition,
                                      char why[END_ERROR_MAX])
{
    address_add_defaults(address, &owner->site->settings->amqp10_tls);
    if (definition.len > 0)
        return end_open_amqp10(owner, address, title, definition, why);
    address_convert_to_amqp091(address);
    return end_open_remote(owner, address, title, why);
}

struct end *bridge_open_address(const struct bridge *bridge, const struct end_owner *owner,
                                struct address *address, bool is_source, char why[END_ERROR_MAX])
{
    const struct bridge_plan *plan = &bridge->plan;
    char text[BRIDGE_TITLE_MAX];
    const char *shared_title = plan->kind->shared_title;
    struct str title = shared_title ? str_from_c(shared_title) : bridge_title(bridge, text);

    if (shared_title && !(is_source && bridge->reads_alone))
        address->sharing_key = sharing_key(bridge, address, is_source);
    else if (is_source && address_is_local(address))
        address->sharing_key = str_hash(bridge_uri(bridge, true), bridge->local_source_key) | 1;
    if (bridge->amqp10_definition.len > 0 && !address_is_local(address))
        return bridge_open_as_amqp10(owner, address, title, bridge->amqp10_definition, why);
    if (definition_says(plan->definition, is_source ? "src-protocol" : "dest-protocol", "amqp10")) {
        if (peers_have_older(bridge_broker(bridge)->node, PEER_VERSION_AMQP10)) {
            snprintf(why, END_ERROR_MAX, "upgrade all nodes of the cluster first");
            return NULL;
        }
        address_add_defaults(address, &owner->site->settings->amqp10_tls);
        return end_open_amqp10(owner, address, title, plan->definition, why);
    }
    if (!is_source && !plan->kind->destination_key)
        snprintf(address->uri.vhost, sizeof address->uri.vhost, "%.*s", STR_ARG(plan->vhost->name));
    if (address_is_local(address)) {
        act_for_author(plan, address);
        return end_open_local(owner, address, title, why);
    }
    address_add_defaults(address, &owner->site->settings->amqp091_tls);
    if (is_source && bridge->stream_port != 0) {
        address->uri.port = bridge->stream_port;
        return end_open_stream(owner, address, why);
    }
    address->has_command_channel = plan->kind == &exchange_link_kind &&
                                   !definition_says(plan->definition, "channel-use-mode", "single");
    return end_open_remote(owner, address, title, why);
}
