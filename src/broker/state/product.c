/* SPDX-License-Identifier: Apache-2.0 */
/* The server's properties are RabbitMQ's, with the version of the compatibility level. */
#include "broker/state/product.h"

#include "broker/state/node.h"
#include "core/table.h"

#include <stdio.h>
#include <sys/utsname.h>

/* The configuration may say something else, or more. */
static void put_property(const struct node *node, struct writer *w, struct str name,
                         struct str value)
{
    struct table_value other;

    if (!table_find(node->settings.server_properties, name, &other))
        table_put_longstr(w, name, value);
}

void product_put_properties(const struct node *node, struct writer *w)
{
    struct utsname host;
    char platform[256];

    snprintf(platform, sizeof platform, "C23, %s %s", uname(&host) == 0 ? host.sysname : "POSIX",
             uname(&host) == 0 ? host.machine : "");
    put_property(node, w, STR("cluster_name"), node_cluster_name(node));
    put_property(node, w, STR("copyright"), STR("Copyright (c) 2026 the TokkiMQ authors"));
    put_property(node, w, STR("information"),
                 STR("This is TokkiMQ " TOKKIMQ_VERSION ", which works like RabbitMQ. "
                     "Licensed under the Apache License 2.0"));
    put_property(node, w, STR("platform"), str_from_c(platform));
    /* Clients look at these two to know what they can ask for. */
    put_property(node, w, STR("product"), STR("RabbitMQ"));
    put_property(node, w, STR("version"), str_from_c(node_compatibility(node)->version));
    put_property(node, w, STR("tokkimq_version"), STR(TOKKIMQ_VERSION));
    writer_str(w, node->settings.server_properties);
}

struct str product_name(const struct node *node)
{
    return str_from_c(node && node->settings.product_name ? node->settings.product_name
                                                          : "TokkiMQ");
}

struct str product_version(const struct node *node)
{
    return str_from_c(node && node->settings.product_version ? node->settings.product_version
                                                             : TOKKIMQ_VERSION);
}
