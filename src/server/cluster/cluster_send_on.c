/* SPDX-License-Identifier: Apache-2.0 */
/* Requests of the HTTP API that other nodes have to answer. */
#include "server/cluster/cluster_tasks.h"

#include "admin/json/json.h"
#include "base/mem.h"

#include <string.h>

/* A long list, or a change that waits. */
#define SEND_ON_MS 30000U

/* `nodes` NULL: all others. */
static json_t *ask_each(struct cluster_life *life, const json_t *nodes,
                        const struct neighbour_request *request, typeof(neighbours_ask) *ask)
{
    struct neighbour_reply *replies;
    json_t *answers = json_object();
    struct neighbour *others;
    struct roll roll;
    uint32_t count = 0;
    uint32_t known;

    cluster_life_roll(life, &roll);
    others = cluster_life_others(life, &roll, &known);
    for (uint32_t i = 0; i < known; i++)
        if (!nodes || json_has_string(nodes, others[i].name))
            others[count++] = others[i];
    replies = mem_alloc_zero((count + 1) * sizeof *replies);
    if (count > 0)
        ask(life->neighbours, others, count, request, replies);
    for (uint32_t i = 0; i < count; i++) {
        if (replies[i].status != 0)
            json_object_set_new_nocheck(answers, others[i].name,
                                        json_pack("{s:I, s:O*}", "status",
                                                  (json_int_t)replies[i].status, "body",
                                                  replies[i].body));
        json_decref(replies[i].body);
    }
    mem_free(replies);
    mem_free(others);
    roll_fini(&roll);
    return answers;
}

json_t *cluster_send_to_each(struct cluster_life *life, const json_t *nodes, const char *method,
                             const char *path, const json_t *body, uint32_t timeout_ms)
{
    return ask_each(life, nodes,
                    &(struct neighbour_request){
                        .method = method, .path = path, .body = body, .timeout_ms = timeout_ms},
                    neighbours_ask);
}

json_t *cluster_read_from(struct cluster_life *life, const json_t *nodes, const char *path,
                          bool is_nested)
{
    return ask_each(
        life, nodes,
        &(struct neighbour_request){.method = "GET", .path = path, .timeout_ms = SEND_ON_MS},
        is_nested ? neighbours_read_nested : neighbours_read);
}

json_t *cluster_send_on(struct cluster_life *life, const char *node, const char *method,
                        const char *path, const json_t *body, bool takes_turns)
{
    const struct neighbour_request request = {
        .method = method, .path = path, .body = body, .timeout_ms = SEND_ON_MS};
    json_t *nodes = node ? json_pack("[o]", json_string_nocheck(node)) : NULL;
    json_t *by_name =
        ask_each(life, nodes, &request, takes_turns ? neighbours_ask_in_turn : neighbours_ask);
    json_t *answers = json_values_of(by_name);

    json_decref(by_name);
    json_decref(nodes);
    return answers;
}
