/* SPDX-License-Identifier: Apache-2.0 */
/* What a source of node names has to do. */
#ifndef TOKKI_CLUSTER_DISCOVERY_BACKEND_H
#define TOKKI_CLUSTER_DISCOVERY_BACKEND_H

#include "base/arena.h"
#include "cluster/discovery/discovery.h"

/* One call of a backend. Backends keep nothing between calls, except for `etcd`. */
struct discovery_call {
    const struct discovery_settings *settings;
    const char *own_name;
    struct arena texts; /* freed after the call */
    struct etcd *etcd;  /* The first request makes it, and whoever has made the call frees it. */
    char error[DISCOVERY_ERROR_MAX];
};

/* Functions return 0, or what discovery_fail returns. */
struct discovery_backend {
    int (*list)(struct discovery_call *call, json_t *names);
    /* NULL, both: nodes do not register. A registration ends by itself after `*ttl_s`. */
    int (*announce)(struct discovery_call *call, uint32_t *ttl_s);
    int (*withdraw)(struct discovery_call *call);
    /* Asks whether this node is still registered, so that it can register again before its renewal is due. Only the etcd
     * backend has this function; it is NULL for the others. */
    int (*find_self)(struct discovery_call *call, bool *is_listed);
};

extern const struct discovery_backend discovery_classic, discovery_dns, discovery_k8s,
    discovery_etcd, discovery_consul, discovery_aws;

PRINTF_LIKE(2, 3) int discovery_fail(struct discovery_call *call, const char *format, ...);
/* Sends a request that must get the status 200. `body` is among the call's texts, also after another status. */
int discovery_read(struct discovery_call *call, const struct http_client_settings *settings,
                   const struct http_request *request, struct str *body);
/* The same. `answer`, the caller's, is the JSON of the reply, and may be NULL. */
int discovery_ask(struct discovery_call *call, const struct http_client_settings *settings,
                  const struct http_request *request, json_t **answer);
/* The list of discovery_k8s for nodes that are named by IP addresses. */
int discovery_list_endpoints(struct discovery_call *call, json_t *names);
/* Keeps `names` sorted, "mq-9" before "mq-10", and without repetitions. */
void discovery_add(json_t *names, const char *name);

#endif
