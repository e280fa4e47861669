/* SPDX-License-Identifier: Apache-2.0 */
/* Lines whose keys have the same prefix become a list or a table. */
#include "server/settings/cluster_settings.h"

#include "base/err.h"
#include "cluster/discovery/backend.h"
#include "cluster/metadata/agreement_etcd.h"
#include "core/table.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define FORMATION "cluster_formation."
#define SERVICE_ACCOUNT "/var/run/secrets/kubernetes.io/serviceaccount/"
#define REQUEST_MS 5000U
/* The number of a history and a slash follow (cluster_etcd.c). */
#define ETCD_PREFIX_MAX (AGREEMENT_PREFIX_MAX - 17)

const struct discovery_settings formation_defaults = {
    .registers = true,
    .retry_limit = 30,
    .retry_interval_ms = 1000,
    .k8s_api = {.scheme = "https",
                .host = "kubernetes.default.svc.cluster.local",
                .port = 443,
                .token_file = SERVICE_ACCOUNT "token",
                .authority_file = SERVICE_ACCOUNT "ca.crt",
                .namespace_file = SERVICE_ACCOUNT "namespace",
                .service = "rabbitmq",
                .client = {.total_ms = REQUEST_MS}},
    .cleanup_only_warns = true,
    .consul = {.scheme = "http",
               .host = "localhost",
               .port = 8500,
               .client = {.total_ms = REQUEST_MS},
               .cluster = "default",
               .service = "rabbitmq",
               .service_port = 5672,
               .ttl_s = 30},
    .aws = {.prefers_imdsv2 = true, .client = {.total_ms = REQUEST_MS}},
    .etcd = {.client = {.total_ms = REQUEST_MS}, .ttl_s = 30},
};

/* Walks over the lines in effect whose keys begin with `prefix`. */
struct family {
    const struct config_items *items;
    const char *prefix;
    size_t next;
    const struct config_item *item;
    struct str name; /* the rest of the item's key */
};

static bool family_next(struct family *family)
{
    struct str prefix = str_from_c(family->prefix);
    char text[SETTING_NAME_MAX];

    while (family->next < family->items->count) {
        const struct config_item *item = &family->items->all[family->next++];
        struct str key = setting_name(item->key, text);
        if (!str_starts_with(key, prefix) || config_items_find(family->items, item->key) != item)
            continue;
        family->item = item;
        family->name = str_from_c(item->key.data + item->key.len - (key.len - prefix.len));
        return true;
    }
    return false;
}

static struct str take_tags(struct config_items *items, const char *prefix, struct lines *errors)
{
    struct writer table = writer_of(arena_take(&items->arena, TAGS_BYTES_MAX), TAGS_BYTES_MAX);
    struct family tags = {.items = items, .prefix = prefix};

    while (family_next(&tags))
        table_put_longstr(&table, config_key_name(&items->arena, tags.name), tags.item->value);
    if (table.failed)
        lines_add(errors, "%s*: the tags have more than %u bytes", prefix, TAGS_BYTES_MAX);
    return str_of(table.start, writer_len(&table));
}

enum part { VALUES, NAMES };

/* It has room for one more. */
static struct text_list take_list(struct config_items *items, const char *prefix, enum part part)
{
    struct text_list list = {.all =
                                 arena_take(&items->arena, (items->count + 1) * sizeof *list.all)};
    struct family lines = {.items = items, .prefix = prefix};

    while (family_next(&lines))
        list.all[list.count++] = part == NAMES ? config_key_name(&items->arena, lines.name).data
                                               : lines.item->value.data;
    return list;
}

static const char *text_or(const struct config_items *items, const char *key, const char *otherwise)
{
    struct family lines = {.items = items, .prefix = key};

    while (family_next(&lines))
        if (lines.name.len == 0)
            otherwise = lines.item->value.data;
    return otherwise;
}

/* RabbitMQ's endpoints are HOST:PORT, and any option of TLS turns TLS on. */
static const char *endpoint_url(struct config_items *items, const char *endpoint)
{
    bool has_tls = take_list(items, FORMATION "etcd.ssl_options.", NAMES).count > 0;
    const char *scheme = text_or(items, FORMATION "etcd.scheme", has_tls ? "https" : "http");

    if (strstr(endpoint, "://"))
        return endpoint;
    if (strchr(endpoint, ':'))
        return arena_print(&items->arena, "%s://%s", scheme, endpoint).data;
    return arena_print(&items->arena, "%s://%s:%s", scheme, endpoint,
                       text_or(items, FORMATION "etcd.port", "2379"))
        .data;
}

static void take_etcd(struct config_items *items, struct external_etcd *etcd, struct lines *errors)
{
    struct text_list endpoints = take_list(items, FORMATION "etcd.endpoints.", VALUES);
    const char *host = text_or(items, FORMATION "etcd.host", NULL);

    if (endpoints.count == 0 && host)
        endpoints.all[endpoints.count++] = host;
    for (uint32_t i = 0; i < endpoints.count; i++) {
        if (strchr(endpoints.all[i], '@')) /* endpoints appear in the log */
            lines_add(errors, "an endpoint of etcd must not have a user or password: set " FORMATION
                              "etcd.username and .password");
        endpoints.all[i] = endpoint_url(items, endpoints.all[i]);
    }
    etcd->client.endpoints = endpoints.all;
    etcd->client.endpoint_count = endpoints.count;
    etcd->prefix = arena_print(&items->arena, "/%s/tokkimq/%s/",
                               text_or(items, FORMATION "etcd.key_prefix", "rabbitmq"),
                               text_or(items, FORMATION "etcd.cluster_name", "default"))
                       .data;
    if (strlen(etcd->prefix) > ETCD_PREFIX_MAX)
        lines_add(errors, FORMATION "etcd.key_prefix and cluster_name are too long together");
}

/* RabbitMQ writes "*.example.org" where libcurl has ".example.org". */
static void take_proxy(struct config_items *items, const char *scheme,
                       struct http_client_settings *client)
{
    struct text_list hosts = take_list(items, FORMATION "proxy.proxy_exclusions.", VALUES);
    const char *plain = text_or(items, FORMATION "proxy.http_proxy", NULL);
    struct str exclusions = STR("");

    /* Without a proxy of its own, HTTPS goes through that for HTTP. */
    client->proxy =
        strcmp(scheme, "https") == 0 ? text_or(items, FORMATION "proxy.https_proxy", plain) : plain;
    for (uint32_t i = 0; i < hosts.count; i++)
        exclusions = arena_print(&items->arena, "%s%s%s", exclusions.data, i > 0 ? "," : "",
                                 hosts.all[i] + (strncmp(hosts.all[i], "*.", 2) == 0));
    client->proxy_exclusions = exclusions.data;
}

static void take_aws(struct config_items *items, struct aws_settings *aws)
{
    struct text_list *paths = &aws->hostname_paths;

    aws->tag_names = take_list(items, FORMATION "aws.instance_tags.", NAMES);
    aws->tag_values = take_list(items, FORMATION "aws.instance_tags.", VALUES);
    aws->states = take_list(items, FORMATION "aws.ec2_instance_states.", VALUES);
    *paths = take_list(items, FORMATION "aws.hostname_path.", VALUES);
    if (paths->count == 0)
        paths->all[paths->count++] =
            text_or(items, FORMATION "aws.hostname_path", "privateDnsName");
    take_proxy(items, "https", &aws->client);
}

static void take_flag_variable(const char *name, bool *flag)
{
    const char *text = getenv(name);

    if (text && text[0] != '\0')
        *flag = strcmp(text, "true") == 0;
}

/* Returns false unless `tags` is an object of texts. */
static bool take_aws_tags(struct arena *arena, json_t *tags, struct aws_settings *aws)
{
    size_t bytes = (json_object_size(tags) + 1) * sizeof *aws->tag_names.all;
    struct text_list names = {.all = arena_take(arena, bytes)};
    struct text_list values = {.all = arena_take(arena, bytes)};
    const char *name;
    json_t *value;

    json_object_foreach(tags, name, value)
    {
        if (!json_is_string(value))
            return false;
        names.all[names.count++] = arena_copy(arena, str_from_c(name)).data;
        values.all[values.count++] = arena_copy(arena, str_from_c(json_string_value(value))).data;
    }
    aws->tag_names = names;
    aws->tag_values = values;
    return json_is_object(tags);
}

/* As in RabbitMQ, these variables override the configuration. */
static void take_aws_variables(struct arena *arena, struct aws_settings *aws, struct lines *errors)
{
    const char *text = getenv("AWS_EC2_TAGS");
    json_t *tags;

    take_flag_variable("AWS_AUTOSCALING", &aws->uses_group);
    take_flag_variable("AWS_USE_PRIVATE_IP", &aws->uses_private_ip);
    if (!text || text[0] == '\0')
        return;
    tags = json_loads(text, 0, NULL);
    if (!take_aws_tags(arena, tags, aws))
        lines_add(errors, "$AWS_EC2_TAGS must be a JSON object whose values are strings");
    json_decref(tags);
}

static void take_backend(struct config_items *items, struct discovery_settings *formation,
                         struct lines *errors)
{
    const char *name = text_or(items, FORMATION "peer_discovery_backend", "classic_config");
    const struct discovery_backend *backend = discovery_backend_find(name);

    if (!backend)
        lines_add(errors,
                  FORMATION "peer_discovery_backend must be classic_config, dns, k8s, etcd, consul "
                            "or aws, not '%s'",
                  name);
    if (backend == &discovery_dns && !formation->dns_name)
        lines_add(errors, "peer discovery by DNS needs " FORMATION "dns.hostname");
    if (backend == &discovery_etcd && formation->etcd.client.endpoint_count == 0)
        lines_add(errors, "peer discovery by etcd needs " FORMATION "etcd.endpoints.1");
    if (backend == &discovery_aws)
        take_aws_variables(&items->arena, &formation->aws, errors);
    if (backend == &discovery_aws && !formation->aws.uses_group &&
        formation->aws.tag_names.count == 0)
        lines_add(errors, "peer discovery on AWS needs " FORMATION
                          "aws.instance_tags.NAME or .use_autoscaling_group");
    if (backend != &discovery_classic || formation->nodes.count > 0)
        formation->backend = backend;
}

static void take_formation(struct config_items *items, struct discovery_settings *formation,
                           struct lines *errors)
{
    const char *type =
        text_or(items, FORMATION "node_type", text_or(items, "cluster_nodes.2", "disc"));

    formation->is_ram = strcmp(type, "ram") == 0;
    formation->nodes = take_list(items, FORMATION "classic_config.nodes.", VALUES);
    if (formation->nodes.count == 0)
        formation->nodes = take_list(items, "cluster_nodes.1.", VALUES);
    formation->consul.tags = take_list(items, FORMATION "consul.svc_tags.", VALUES);
    formation->consul.meta_names = take_list(items, FORMATION "consul.svc_meta.", NAMES);
    formation->consul.meta_values = take_list(items, FORMATION "consul.svc_meta.", VALUES);
    take_proxy(items, formation->consul.scheme, &formation->consul.client);
    take_proxy(items, formation->k8s_api.scheme, &formation->k8s_api.client);
    take_aws(items, &formation->aws);
    take_etcd(items, &formation->etcd, errors);
    take_backend(items, formation, errors);
}

int cluster_settings_take(struct settings *settings, struct lines *errors)
{
    uint32_t before = errors->count;

    take_formation(&settings->items, &settings->formation, errors);
    settings->cluster_tags = take_tags(&settings->items, "cluster_tags.", errors);
    settings->node.tags = take_tags(&settings->items, "node_tags.", errors);
    return errors->count == before ? 0 : ERR_USAGE;
}
