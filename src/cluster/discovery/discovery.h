/* SPDX-License-Identifier: Apache-2.0 */
/* Peer discovery: the names of the nodes that are meant to be one cluster, from the sources that RabbitMQ has. */
#ifndef TOKKI_CLUSTER_DISCOVERY_DISCOVERY_H
#define TOKKI_CLUSTER_DISCOVERY_DISCOVERY_H

#include "base/attr.h"
#include "base/str.h"
#include "cluster/etcd/etcd.h"
#include "io/http_client.h"

#include <jansson.h>

#define DISCOVERY_ERROR_MAX 600U

struct text_list {
    const char **all;
    uint32_t count;
};

struct consul_settings {
    const char *scheme;
    const char *host;
    uint32_t port;
    const char *token;
    struct http_client_settings client;
    const char *cluster;
    const char *service;
    const char *service_id; /* NULL: made of the names of service and node */
    const char *address;    /* of the service; NULL: see the next two, then the agent's */
    const char *interface;  /* its first IPv4 address comes before all of these; or NULL */
    bool has_auto_address;  /* the machine's name ... */
    bool uses_node_name;    /* ... or the host in the node's name */
    uint32_t service_port;
    uint32_t ttl_s;
    uint32_t deregister_after_s; /* 0: never */
    bool includes_warnings;
    struct text_list tags;
    struct text_list meta_names;
    struct text_list meta_values;
};

/* The Kubernetes API, which is asked only for nodes that are named by IP addresses. */
struct kubernetes_api {
    const char *scheme;
    const char *host;
    uint32_t port;
    const char *token_file;
    const char *authority_file; /* It counts if `client` names none. */
    const char *namespace_file;
    const char *service;
    const char *address_type; /* "ip", "hostname" or NULL */
    const char *suffix;       /* of the hosts in node names, or NULL */
    struct http_client_settings client;
};

struct aws_settings {
    const char *region; /* These three may be NULL (aws_account.h). */
    const char *key_id;
    const char *secret;
    bool uses_group; /* the Auto Scaling group of this instance */
    bool uses_private_ip;
    bool prefers_imdsv2;
    struct text_list tag_names;
    struct text_list tag_values;
    struct text_list states; /* none: running and pending */
    struct text_list
        hostname_paths; /* into an instance's description, with commas between the steps */
    struct http_client_settings client;
};

struct external_etcd {
    struct etcd_settings client; /* without endpoints: the nodes run their own members */
    const char *prefix;          /* of all our keys; it ends in a slash */
    uint32_t ttl_s;
};

struct discovery_backend;

/* cluster_formation.* of the configuration. Owner: struct settings, which has the texts. */
struct discovery_settings {
    const struct discovery_backend *backend; /* NULL: no discovery is configured */
    bool registers;
    bool is_ram;
    uint32_t size_hint; /* nodes that the cluster will have; 0: unknown */
    uint32_t retry_limit;
    uint32_t retry_interval_ms;
    struct text_list nodes; /* classic_config */
    const char *dns_name;
    const char *k8s_seed;
    uint32_t k8s_first_ordinal;
    struct kubernetes_api k8s_api;
    uint32_t cleanup_interval_s; /* 0: it is not set */
    bool cleanup_only_warns;
    struct consul_settings consul;
    struct aws_settings aws;
    struct external_etcd etcd;
};

/* By RabbitMQ's name, such as "dns" or "rabbit_peer_discovery_dns". NULL: there is none. */
const struct discovery_backend *discovery_backend_find(const char *name);

/* An array of node names, the caller's, in the same order on every node. NULL: `error` says why. Waits for seconds at most. */
json_t *discovery_list(const struct discovery_settings *settings, const char *own_name,
                       char error[DISCOVERY_ERROR_MAX]);

/* Does the list name every node that should exist? A list that is computed from the name of a pod does not. */
bool discovery_is_complete(const struct discovery_settings *settings, const char *own_name);

/* A node checks this often that an external etcd still lists it, and registers again if not. */
#define DISCOVERY_CHECK_MS 1000U

/* Keeps this node listed in etcd or Consul. Owner: the caller. Thread: its own. Freed by: registration_stop. */
struct registration;

/* Both arguments stay as long. NULL: there is nothing to register with. */
struct registration *registration_start(const struct discovery_settings *settings,
                                        const char *own_name);
/* Takes the node off the list. NULL is fine. */
void registration_stop(struct registration *registration);

#endif
