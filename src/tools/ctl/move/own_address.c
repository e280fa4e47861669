/* SPDX-License-Identifier: Apache-2.0 */
/* Addresses are compared with the node's listeners, because a restored broker has the name and id of its original. */
#include "tools/ctl/move/own_address.h"

#include "io/listener.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/client/far_node.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

static bool is_of_interface(const char *ip)
{
    struct ifaddrs *all;
    bool is_found = false;

    if (getifaddrs(&all) != 0)
        return false;
    for (const struct ifaddrs *each = all; each && !is_found; each = each->ifa_next) {
        char own[INET6_ADDRSTRLEN];
        const struct sockaddr *address = each->ifa_addr;
        struct sockaddr_storage copy = {0};
        if (!address || (address->sa_family != AF_INET && address->sa_family != AF_INET6))
            continue;
        memcpy(&copy, address,
               address->sa_family == AF_INET ? sizeof(struct sockaddr_in)
                                             : sizeof(struct sockaddr_in6));
        (void)address_host(&copy, own);
        is_found = strcmp(own, ip) == 0;
    }
    freeifaddrs(all);
    return is_found;
}

static bool listens_on(const struct side *node, const struct sockaddr_storage *address)
{
    char ip[INET6_ADDRSTRLEN];
    uint16_t port = address_host(address, ip);
    bool is_here = address_is_loopback(address) || is_of_interface(ip);

    FOR_EACH_OBJECT (listener, json_object_get(node->overview, "listeners")) {
        bool takes_address =
            object_says(listener, "ip_address", ip) || object_says(listener, "ip_address", "::") ||
            (object_says(listener, "ip_address", "0.0.0.0") && address->ss_family == AF_INET);
        if (is_here && takes_address && object_number(listener, "port") == port &&
            object_says(listener, "node", json_string_in(node->overview, "node")))
            return true;
    }
    return false;
}

static bool leads_to(const struct side *node, const char *host, const char *port)
{
    struct addrinfo *all;
    bool is_own = false;

    if (getaddrinfo(host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all) != 0)
        return false;
    for (const struct addrinfo *each = all; each && !is_own; each = each->ai_next) {
        struct sockaddr_storage address = {0};
        memcpy(&address, each->ai_addr, each->ai_addrlen);
        is_own = listens_on(node, &address);
    }
    freeaddrinfo(all);
    return is_own;
}

static bool url_leads_to(const struct side *node, const char *text)
{
    CURLU *url = curl_url();
    char *host = NULL;
    char *port = NULL;
    bool is_own = false;

    if (url && curl_url_set(url, CURLUPART_URL, text, 0) == CURLUE_OK &&
        curl_url_get(url, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
        curl_url_get(url, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK) {
        host[strcspn(host, "]")] = '\0'; /* An IPv6 address is in brackets. */
        is_own = leads_to(node, host + (host[0] == '['), port);
    }
    curl_free(host);
    curl_free(port);
    curl_url_cleanup(url);
    return is_own;
}

static int refuse(const char *what)
{
    print_errorf("%s leads to this node itself, and nothing was changed; give it the host and port "
                 "of the other broker",
                 what);
    return EXIT_USAGE;
}

int own_address_check(struct move *move)
{
    const struct side *node = move_own_side(move);
    const struct side *remote = move_remote_side(move);
    char port[sizeof "65535"];

    if (!move->options.with_messages || !node->overview ||
        far_node_is_meant(node->node, (char[FAR_ADDRESS_MAX]){0}))
        return EXIT_SUCCESS;
    snprintf(port, sizeof port, "%u", move->address.uri.port);
    if (leads_to(node, move->address.uri.host, port))
        return refuse("the AMQP URI");
    if (side_is_tokkimq(remote) && url_leads_to(node, remote->management))
        return refuse("--management");
    return EXIT_SUCCESS;
}
