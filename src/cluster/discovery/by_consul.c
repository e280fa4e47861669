/* SPDX-License-Identifier: Apache-2.0 */
/* Each node is an instance of a Consul service, with a TTL check and with its name in the service's metadata. */
#include "cluster/discovery/backend.h"

#include "base/config/node_place.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NAME_KEY "erlang-node-name" /* as RabbitMQ has it */

/* With `answer` (the caller's) it is a GET, else a PUT of `body`. */
static int ask(struct discovery_call *call, struct str path, const char *body, json_t **answer)
{
    const struct consul_settings *consul = &call->settings->consul;
    const struct http_request request = {
        .url = arena_print(&call->texts, "%s://%s:%u/v1/%s", consul->scheme, consul->host,
                           consul->port, path.data)
                   .data,
        .method = answer ? "GET" : "PUT",
        .post = str_from_c(body),
        .headers =
            (const char *[]){
                consul->token ? arena_print(&call->texts, "X-Consul-Token: %s", consul->token).data
                              : NULL,
                NULL},
    };

    return discovery_ask(call, &consul->client, &request, answer);
}

static bool says(const json_t *object, const char *name, const char *text)
{
    const char *found = json_string_value(json_object_get(object, name));
    return found && strcmp(found, text) == 0;
}

static bool is_healthy(const struct consul_settings *consul, const json_t *instance)
{
    const json_t *check;
    size_t i;

    json_array_foreach(json_object_get(instance, "Checks"), i, check)
    {
        if (!says(check, "Status", "passing") &&
            !(consul->includes_warnings && says(check, "Status", "warning")))
            return false;
    }
    return true;
}

static int list(struct discovery_call *call, json_t *names)
{
    const struct consul_settings *consul = &call->settings->consul;
    const json_t *instance;
    json_t *instances = NULL;
    size_t i;
    int rc = ask(call, arena_print(&call->texts, "health/service/%s?consistent", consul->service),
                 NULL, &instances);

    json_array_foreach(instances, i, instance)
    {
        const json_t *meta = json_object_get(json_object_get(instance, "Service"), "Meta");
        const char *name = json_string_value(json_object_get(meta, NAME_KEY));
        if (name && says(meta, "cluster", consul->cluster) && is_healthy(consul, instance))
            discovery_add(names, name);
    }
    json_decref(instances);
    return rc;
}

/* ---- registration ---- */

static const char *service_id(struct discovery_call *call)
{
    const struct consul_settings *consul = &call->settings->consul;

    if (consul->service_id)
        return consul->service_id;
    return arena_print(&call->texts, "%s:%s", consul->service, call->own_name).data;
}

/* Returns the first IPv4 address of a network interface, or NULL. */
static const char *address_of_interface(struct arena *texts, const char *name)
{
    char *text = arena_take(texts, INET_ADDRSTRLEN);
    const char *found = NULL;
    struct ifaddrs *all;

    if (getifaddrs(&all) != 0)
        return NULL;
    for (const struct ifaddrs *one = all; one && !found; one = one->ifa_next)
        if (one->ifa_addr && one->ifa_addr->sa_family == AF_INET &&
            strcmp(one->ifa_name, name) == 0)
            found =
                inet_ntop(AF_INET, &((const struct sockaddr_in *)(void *)one->ifa_addr)->sin_addr,
                          text, INET_ADDRSTRLEN);
    freeifaddrs(all);
    return found;
}

static const char *service_address(struct discovery_call *call)
{
    const struct consul_settings *consul = &call->settings->consul;
    char *host = arena_take(&call->texts, HOST_NAME_MAX + 1);

    if (consul->interface)
        return address_of_interface(&call->texts, consul->interface);
    if (!consul->has_auto_address)
        return consul->address;
    if (consul->uses_node_name || gethostname(host, HOST_NAME_MAX) != 0)
        return node_name_host(call->own_name);
    return host;
}

static json_t *describe_service(struct discovery_call *call)
{
    const struct consul_settings *consul = &call->settings->consul;
    json_t *check =
        json_pack("{s:o, s:s}", "TTL", json_sprintf("%us", consul->ttl_s), "Status", "passing");
    json_t *meta = json_object();
    json_t *tags = json_array();

    if (consul->deregister_after_s > 0)
        json_object_set_new(check, "DeregisterCriticalServiceAfter",
                            json_sprintf("%us", consul->deregister_after_s));
    for (uint32_t i = 0; i < consul->meta_names.count; i++)
        json_object_set_new(meta, consul->meta_names.all[i],
                            json_string(consul->meta_values.all[i]));
    json_object_set_new(meta, NAME_KEY, json_string(call->own_name));
    json_object_set_new(meta, "cluster", json_string(consul->cluster));
    if (strcmp(consul->cluster, "default") != 0)
        json_array_append_new(tags, json_string(consul->cluster));
    for (uint32_t i = 0; i < consul->tags.count; i++)
        json_array_append_new(tags, json_string(consul->tags.all[i]));
    return json_pack("{s:s, s:s, s:s*, s:i, s:o, s:o, s:o}", "ID", service_id(call), "Name",
                     consul->service, "Address", service_address(call), "Port",
                     (int)consul->service_port, "Tags", tags, "Meta", meta, "Check", check);
}

/* It registers each time: the agent may have restarted and forgotten the service. */
static int announce(struct discovery_call *call, uint32_t *ttl_s)
{
    const char *interface = call->settings->consul.interface;
    json_t *service;
    char *body;
    int rc;

    *ttl_s = call->settings->consul.ttl_s;
    if (interface && !service_address(call))
        return discovery_fail(
            call, "the network interface '%s' of svc_addr_nic has no IPv4 address", interface);
    service = describe_service(call);
    body = json_dumps(service, JSON_COMPACT);
    rc = ask(call, STR("agent/service/register"), body, NULL);
    free(body);
    json_decref(service);
    if (rc != 0)
        return rc;
    return ask(call, arena_print(&call->texts, "agent/check/pass/service:%s", service_id(call)), "",
               NULL);
}

static int withdraw(struct discovery_call *call)
{
    return ask(call, arena_print(&call->texts, "agent/service/deregister/%s", service_id(call)), "",
               NULL);
}

const struct discovery_backend discovery_consul = {
    .list = list, .announce = announce, .withdraw = withdraw};
