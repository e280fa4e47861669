/* SPDX-License-Identifier: Apache-2.0 */
/* Names and columns are those that RabbitMQ has for its metadata store. */
#include "admin/totals/etcd_voters.h"

#include "admin/json/json.h"
#include "admin/request/row.h"

/* The caller's. These tasks cannot fail. */
static json_t *ask(const struct request *request, enum cluster_task task)
{
    struct cluster_answer answer = {0};

    (void)request->program->cluster(request->program->program, task, request->node, NULL, &answer);
    return answer.json;
}

void etcd_voters_count(const struct request *request, uint64_t *online, uint64_t *missing)
{
    json_t *voters = ask(request, CLUSTER_LAST_VOTERS);

    *online = json_count(voters, "online");
    *missing = json_count(voters, "seats") - *online;
    json_decref(voters);
}

void etcd_voters_add_to_row(const struct request *request, json_t *row)
{
    json_t *voters = ask(request, CLUSTER_LAST_VOTERS);

    if (json_count(voters, "seats") > 0)
        row_add(request, row, "missing_etcd_voters",
                json_incref(json_object_get(voters, "missing")));
    json_decref(voters);
}

void etcd_voters_add_if_critical(const struct request *request, json_t *endangered)
{
    json_t *voters = ask(request, CLUSTER_VOTERS);

    if (json_is_true(json_object_get(voters, "is_critical")))
        json_array_append_new(endangered,
                              json_pack("{s:s, s:s, s:s, s:s}", "name", "rabbitmq_metadata",
                                        "readable_name", "the metadata store (etcd)",
                                        "virtual_host", "(not applicable)", "type", "process"));
    json_decref(voters);
}

bool etcd_voters_miss_own(const struct request *request)
{
    json_t *answer = ask(request, CLUSTER_OWN_VOTER);
    bool misses = json_is_true(answer);

    json_decref(answer);
    return misses;
}

json_t *etcd_voters_now(const struct request *request)
{
    return ask(request, CLUSTER_VOTERS);
}
