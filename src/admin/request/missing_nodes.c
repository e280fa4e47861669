/* SPDX-License-Identifier: Apache-2.0 */
/* Every GET that the HTTP API sends to another node goes through this file. */
#include "admin/request/missing_nodes.h"

#include "base/percent.h"
#include "broker/state/peers.h"

#define ARGUMENT "missing-node"
#define MEMBER "missing_nodes"
#define HEADER_MAX 4000U
/* So many names are passed on, which keeps the address short. */
#define PASSED_ON_MAX 4U

void missing_nodes_add(const struct request *request, struct str node)
{
    if (node.len > 0)
        json_object_setn_new(request->missing_nodes, node.data, node.len, json_true());
}

bool missing_nodes_have(const struct request *request, struct str node)
{
    return json_object_getn(request->missing_nodes, node.data, node.len) != NULL;
}

void missing_nodes_begin(struct request *request)
{
    const char *names[PASSED_ON_MAX];
    size_t count =
        request->is_part ? request_arguments(request, ARGUMENT, names, ARRAY_LEN(names)) : 0;

    request->missing_nodes = json_object();
    for (size_t i = 0; i < count; i++)
        missing_nodes_add(request, str_from_c(names[i]));
}

void missing_nodes_write(const struct request *request, struct writer *query)
{
    void *at = json_object_iter(request->missing_nodes);

    for (size_t i = 0; at && i < PASSED_ON_MAX; i++) {
        writer_str(query, STR("&" ARGUMENT "="));
        percent_encode(query, str_from_c(json_object_iter_key(at)));
        at = json_object_iter_next(request->missing_nodes, at);
    }
}

void missing_nodes_end(struct request *request)
{
    char text[HEADER_MAX];
    struct writer header = writer_of(text, sizeof text);
    json_t *names = json_array();
    const char *name;
    json_t *unused;

    json_object_foreach(request->missing_nodes, name, unused)
    {
        writer_str(&header, json_array_size(names) > 0 ? STR(", ") : STR(""));
        writer_str(&header, str_from_c(name));
        json_array_append_new(names, json_string(name));
    }
    if (json_array_size(names) > 0) {
        request_add_header(request, "X-Missing-Nodes", "%.*s", STR_ARG(writer_text(&header)));
        if (json_is_object(request->answer) && !json_object_get(request->answer, MEMBER) &&
            (request->is_part || !request->columns.text))
            json_object_set(request->answer, MEMBER, names);
    }
    json_decref(names);
    json_decref(request->missing_nodes);
    request->missing_nodes = NULL;
}

/* ---- reading ---- */

static bool is_named(const json_t *nodes, struct str name)
{
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (str_equals(json_text(json_array_get(nodes, i)), name))
            return true;
    return false;
}

/* A node without a link is not asked, because each answer would wait for it. */
static json_t *choose_nodes(const struct request *request, const json_t *wanted)
{
    const struct node *node = request->node;
    struct peer_facts facts;
    struct reclaim_pin pin;
    struct hamt_iter iter;
    json_t *chosen;

    if (!node)
        return json_deep_copy(wanted);
    chosen = json_array();
    reclaim_pin(node->reclaim, &pin);
    peers_iter_init(&iter, node);
    while (peer_next(&iter, &facts)) {
        if (facts.home == node->home || (wanted && !is_named(wanted, facts.name)))
            continue;
        if (!wanted && !peer_is_heard(node, facts.home))
            missing_nodes_add(request, facts.name);
        if (!missing_nodes_have(request, facts.name))
            json_array_append_new(chosen, json_of_text(facts.name));
    }
    reclaim_unpin(node->reclaim, &pin);
    return chosen;
}

json_t *nodes_read(const struct request *request, const json_t *nodes, const char *path)
{
    const struct program_access *program = request->program;
    /* Nodes ask each other as tools, and do not always say that they are nodes. */
    bool is_nested = request->is_part || request->caller.is_local;
    json_t *chosen = choose_nodes(request, nodes);
    json_t *answers = json_array_size(chosen) > 0
                          ? program->read_from(program->program, chosen, path, is_nested)
                          : json_object();

    /* Without this node's catalog, a name that does not answer may be any text. */
    for (size_t i = 0; request->node && i < json_array_size(chosen); i++) {
        const json_t *name = json_array_get(chosen, i);
        const json_t *answer = json_object_get(answers, json_string_value(name));
        const json_t *lacking = json_object_get(json_object_get(answer, "body"), MEMBER);

        if (!answer || (!nodes && json_count(answer, "status") >= 500))
            missing_nodes_add(request, json_text(name));
        for (size_t k = 0; k < json_array_size(lacking); k++)
            missing_nodes_add(request, json_text(json_array_get(lacking, k)));
    }
    json_decref(chosen);
    return answers;
}
