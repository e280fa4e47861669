/* SPDX-License-Identifier: Apache-2.0 */
/* The node counts in any case. Only the answers change, and they keep the columns that RabbitMQ's keep. */
#include "admin/http/statistics_switch.h"

#include "admin/http/http_policy.h"

#define OVERVIEW                                                                                   \
    "management_version,rates_mode,sample_retention_policies,exchange_types,product_version,"      \
    "product_name,rabbitmq_version,cluster_name,cluster_tags,node_tags,erlang_version,"            \
    "erlang_full_version,crypto_lib_version,disable_stats,default_queue_type,"                     \
    "is_op_policy_updating_enabled,enable_queue_totals,node,object_totals"
#define QUEUE                                                                                      \
    "name,vhost,type,node,state,arguments,auto_delete,durable,exclusive,leader,members,online,"    \
    "policy,operator_policy,effective_policy_definition"
#define QUEUE_TOTALS QUEUE ",messages,messages_ready,messages_unacknowledged"
#define EXCHANGE                                                                                   \
    "name,vhost,type,durable,auto_delete,internal,arguments,policy,user_who_performed_action"
#define VHOST                                                                                      \
    "name,description,tags,default_queue_type,metadata,tracing,cluster_state,"                     \
    "protected_from_deletion"
#define CONNECTION "name,vhost,user,node"
#define NODE "name,type,running,being_drained"

static const struct plain_answer {
    const char *path;
    const char *columns;     /* NULL means that the route has nothing but statistics */
    const char *with_totals; /* NULL means the same columns */
    bool follows_argument;   /* ?disable_stats=true has the effect of the key */
} plain_answers[] = {
    {.path = "/api/overview", .columns = OVERVIEW},
    {"/api/queues", QUEUE, QUEUE_TOTALS, .follows_argument = true},
    {"/api/queues/*", QUEUE, QUEUE_TOTALS, .follows_argument = true},
    {"/api/users/*/queues", QUEUE, QUEUE_TOTALS, .follows_argument = true},
    {.path = "/api/queues/*/*", .columns = QUEUE, .with_totals = QUEUE_TOTALS},
    {.path = "/api/exchanges", .columns = EXCHANGE},
    {.path = "/api/exchanges/*", .columns = EXCHANGE},
    {.path = "/api/exchanges/*/*", .columns = EXCHANGE},
    {.path = "/api/vhosts", .columns = VHOST},
    {.path = "/api/vhosts/*", .columns = VHOST},
    {.path = "/api/connections", .columns = CONNECTION},
    {.path = "/api/connections/*", .columns = CONNECTION},
    {.path = "/api/nodes", .columns = NODE},
    {.path = "/api/nodes/*", .columns = NODE},
    {.path = "/api/channels"},
    {.path = "/api/channels/*"},
    {.path = "/api/vhosts/*/channels"},
    {.path = "/api/consumers"},
    {.path = "/api/consumers/*"},
};

bool statistics_are_off(const struct request *request)
{
    const struct http_policy *policy = request->policy;

    return policy &&
           (policy->hides_statistics || policy->has_no_collector || policy->denies_statistics) &&
           !request_header(request, "X-With-Statistics");
}

bool statistics_keep_totals(const struct request *request)
{
    return (request->policy && request->policy->keeps_queue_totals) ||
           request_has_flag(request, "enable_queue_totals");
}

static const struct plain_answer *find_answer(const struct admin_operation *operation)
{
    for (size_t i = 0; i < ARRAY_LEN(plain_answers) && strcmp(operation->method, "GET") == 0; i++)
        if (strcmp(plain_answers[i].path, operation->path) == 0)
            return &plain_answers[i];
    return NULL;
}

bool statistics_switch_apply(const struct admin_operation *operation, struct request *request)
{
    bool are_off = statistics_are_off(request);
    const struct plain_answer *plain =
        are_off || request_has_flag(request, "disable_stats") ? find_answer(operation) : NULL;

    if (!plain || (!are_off && !plain->follows_argument))
        return true;
    if (!plain->columns) {
        request_refuse(request, REQUEST_BAD, "Stats in management UI are disabled on this node");
        return false;
    }
    if (!request->columns.text)
        request->columns =
            columns_of(plain->with_totals && statistics_keep_totals(request) ? plain->with_totals
                                                                             : plain->columns);
    return true;
}
