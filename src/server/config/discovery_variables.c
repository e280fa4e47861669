/* SPDX-License-Identifier: Apache-2.0 */
/* Other programs use these names too, so only the variables of the chosen backend are read. */
#include "server/config/discovery_variables.h"

#include "base/text.h"
#include "cluster/discovery/backend.h"
#include "server/settings/settings.h"

#include <stdlib.h>
#include <string.h>

#define FORMATION "cluster_formation."

enum form {
    FORM_PLAIN,
    FORM_PORT,  /* Kubernetes sets it to "tcp://HOST:PORT" if a service has the backend's name. */
    FORM_LIST,  /* Commas separate its members. */
    FORM_PAIRS, /* It is a list of NAME=VALUE. */
};

static const struct variable {
    const struct discovery_backend *backend;
    const char *source; /* This is the name behind a '$'. */
    const char *key;
    enum form form;
} variables[] = {
    {&discovery_aws, "$AWS_EC2_INSTANCE_STATES", "aws.ec2_instance_states", FORM_LIST},
    {&discovery_consul, "$CLUSTER_NAME", "consul.cluster_name", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_ACL_TOKEN", "consul.acl_token", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_DEREGISTER_AFTER", "consul.deregister_after", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_HOST", "consul.host", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_INCLUDE_NODES_WITH_WARNINGS", "consul.include_nodes_with_warnings",
     FORM_PLAIN},
    {&discovery_consul, "$CONSUL_PORT", "consul.port", FORM_PORT},
    {&discovery_consul, "$CONSUL_SCHEME", "consul.scheme", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_SVC", "consul.svc", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_SVC_ADDR", "consul.svc_addr", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_SVC_ADDR_AUTO", "consul.svc_addr_auto", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_SVC_ADDR_NIC", "consul.svc_addr_nic", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_SVC_ADDR_NODENAME", "consul.svc_addr_use_nodename", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_SVC_ID", "consul.svc_id", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_SVC_META", "consul.svc_meta", FORM_PAIRS},
    {&discovery_consul, "$CONSUL_SVC_PORT", "consul.svc_port", FORM_PLAIN},
    {&discovery_consul, "$CONSUL_SVC_TAGS", "consul.svc_tags", FORM_LIST},
    {&discovery_consul, "$CONSUL_SVC_TTL", "consul.svc_ttl", FORM_PLAIN},
    {&discovery_k8s, "$K8S_ADDRESS_TYPE", "k8s.address_type", FORM_PLAIN},
    {&discovery_k8s, "$K8S_CERT_PATH", "k8s.cert_path", FORM_PLAIN},
    {&discovery_k8s, "$K8S_HOST", "k8s.host", FORM_PLAIN},
    {&discovery_k8s, "$K8S_HOSTNAME_SUFFIX", "k8s.hostname_suffix", FORM_PLAIN},
    {&discovery_k8s, "$K8S_NAMESPACE_PATH", "k8s.namespace_path", FORM_PLAIN},
    {&discovery_k8s, "$K8S_PORT", "k8s.port", FORM_PORT},
    {&discovery_k8s, "$K8S_SCHEME", "k8s.scheme", FORM_PLAIN},
    {&discovery_k8s, "$K8S_SERVICE_NAME", "k8s.service_name", FORM_PLAIN},
    {&discovery_k8s, "$K8S_TOKEN_PATH", "k8s.token_path", FORM_PLAIN},
};

static void replace_list(struct config_items *items, struct str key, struct str members,
                         const struct variable *variable)
{
    char text[SETTING_NAME_MAX];
    size_t kept = 0;

    for (size_t i = 0; i < items->count; i++)
        if (!str_starts_with(setting_name(items->all[i].key, text), key))
            items->all[kept++] = items->all[i];
    items->count = kept;
    for (unsigned number = 1; members.len > 0; number++) {
        struct str member = text_trim(text_cut(&members, ','));
        struct str name;

        if (member.len == 0)
            continue;
        name = variable->form == FORM_PAIRS ? text_trim(text_cut(&member, '='))
                                            : arena_print(&items->arena, "%u", number);
        config_items_add(items, arena_print(&items->arena, "%s.%.*s", key.data, STR_ARG(name)),
                         text_trim(member), variable->source, 0);
    }
}

static void follow(struct config_items *items, const struct variable *variable, const char *value)
{
    struct str key = arena_print(&items->arena, FORMATION "%s", variable->key);
    const char *colon = variable->form == FORM_PORT ? strrchr(value, ':') : NULL;

    if (variable->form == FORM_LIST || variable->form == FORM_PAIRS)
        replace_list(items, key, str_from_c(value), variable);
    else
        config_items_add(items, key, str_from_c(colon ? colon + 1 : value), variable->source, 0);
}

void discovery_variables_read(struct config_items *items)
{
    const struct config_item *choice =
        setting_item_find(items, STR(FORMATION "peer_discovery_backend"));
    const struct discovery_backend *backend =
        choice ? discovery_backend_find(choice->value.data) : NULL;

    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        const char *value = getenv(variables[i].source + 1);
        if (variables[i].backend == backend && value && value[0] != '\0')
            follow(items, &variables[i], value);
    }
}
