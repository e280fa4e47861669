/* SPDX-License-Identifier: Apache-2.0 */
/* Addresses are copied on the connection's shard; texts can be made anywhere. */
#include "broker/state/connection_name.h"

#include "io/proxy.h"

#include <stdio.h>
#include <string.h>

struct connection_ends connection_ends_of(const struct connection_description *description)
{
    struct connection_ends ends = {.direct_id = description->direct_id};
    struct sockaddr_storage server;

    memcpy(&ends.client, description->peer, sizeof ends.client);
    if (proxy_find_server(description->stream, &server))
        memcpy(&ends.server, &server, sizeof ends.server);
    return ends;
}

static uint16_t format_host(const struct sockaddr_in6 *end, char host[INET6_ADDRSTRLEN],
                            char text[ADDRESS_TEXT_MAX])
{
    struct sockaddr_storage address = {0};

    memcpy(&address, end, sizeof *end);
    address_format(&address, text);
    return address_host(&address, host);
}

void connection_names_fill(const struct connection_ends *ends, struct connection_names *out)
{
    char client[ADDRESS_TEXT_MAX];
    char server[ADDRESS_TEXT_MAX];

    if (ends->direct_id != 0) {
        *out = (struct connection_names){0};
        (void)snprintf(out->name, sizeof out->name, "direct:%llu -> broker",
                       (unsigned long long)ends->direct_id);
        return;
    }
    out->client_port = format_host(&ends->client, out->client, client);
    out->server_port = format_host(&ends->server, out->server, server);
    (void)snprintf(out->name, sizeof out->name, "%s -> %s", client, server);
}
