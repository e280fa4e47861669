/* SPDX-License-Identifier: Apache-2.0 */
/* The findings of the cluster. A user sees a finding if the user may see its object. */
#include "admin/findings/findings.h"

#include "admin/api/routes.h"
#include "base/text.h"
#include "core/catalog/catalog.h"

#define OBJECTS_DEFAULT 100U
#define OBJECTS_MAX 10000U

static struct str optional_argument(const struct request *request, const char *name)
{
    const char *text = request_argument(request, name);

    return text ? str_from_c(text) : str_of(NULL, 0);
}

/* False: the request is refused. */
static bool read_choice(struct request *request, struct row_choice *choice)
{
    struct str limit = optional_argument(request, "objects");

    choice->name = optional_argument(request, "object");
    choice->limit = OBJECTS_DEFAULT;
    if (!limit.data || (text_to_number(limit, OBJECTS_MAX, &choice->limit) && choice->limit > 0))
        return true;
    request_refuse(request, REQUEST_BAD, "'objects' must be a number from 1 to %u", OBJECTS_MAX);
    return false;
}

/* Under a pin. */
static bool may_see(const struct request *request, const json_t *row)
{
    const struct finding_rule *rule = finding_rule_of_row(row);
    const struct caller *caller = &request->caller;
    const json_t *name = json_object_get(row, "vhost");
    const struct vhost *vhost =
        name ? catalog_find_vhost(request->node->catalog, json_text(name)) : NULL;
    struct str user = identity_name(&caller->identity);
    bool is_monitor = caller_is_monitor(caller);

    switch (rule->object) {
    case ABOUT_QUEUE:
    case ABOUT_EXCHANGE:
        return vhost && caller_sees_vhost(caller, vhost);
    case ABOUT_VHOST:
        return vhost && (is_monitor || caller_sees_vhost(caller, vhost));
    case ABOUT_LINK:
        return vhost ? is_monitor && caller_sees_vhost(caller, vhost)
                     : caller_is_administrator(caller);
    case ABOUT_USER:
        return is_monitor || str_equals(user, json_text(json_object_get(row, "name")));
    case ABOUT_CONNECTION:
        return is_monitor ||
               str_equals(user,
                          json_text(json_object_get(json_object_get(row, "evidence"), "user")));
    case ABOUT_CLUSTER:
    case ABOUT_NODE:
    case ABOUT_CERTIFICATE:
        break;
    }
    return is_monitor || rule->is_public;
}

static void keep_visible(const struct request *request, json_t *rows)
{
    struct reclaim_pin pin;
    const char *id;
    json_t *row;
    void *next;

    reclaim_pin(request->node->reclaim, &pin);
    json_object_foreach_safe(rows, next, id, row)
    {
        if (!may_see(request, row))
            json_object_del(rows, id);
        else if (finding_rule_of_row(row)->is_public && !caller_is_monitor(&request->caller))
            json_object_del(row, "evidence");
    }
    reclaim_unpin(request->node->reclaim, &pin);
}

static void get_findings(struct request *request)
{
    struct row_choice choice = {.vhost = request->names[0]};
    json_t *rows;

    if (!read_choice(request, &choice) ||
        (choice.vhost.data && !request_finds_vhost(request, choice.vhost)))
        return;
    rows = findings_of_cluster(request, &choice);
    keep_visible(request, rows);
    request_answer(request,
                   finding_entries(rows, choice.limit, request_has_flag(request, "templates")));
    json_decref(rows);
}

/* The node that asks must not wait for this one to start. */
static void get_own_findings(struct request *request)
{
    struct row_choice choice = {.vhost = optional_argument(request, "vhost"), .is_for_peer = true};

    if (!request->node)
        request_refuse(request, REQUEST_UNAVAILABLE, "The node is not running");
    else if (read_choice(request, &choice))
        request_answer(request, findings_for_peer(request, &choice));
}

/* An entry may stand for objects of several vhosts, so the handler checks permissions before it makes the entries. */
static const struct admin_operation operations[] = {
    ROUTE(
        "GET", "/api/findings", get_findings, FOR_MANAGEMENT, .rows = ROWS_ARE_PUBLIC,
        .help =
            "what is wrong, the worst first; ?object (a name), objects (how many an entry lists)"),
    ROUTE("GET", "/api/findings/*", get_findings, FOR_MANAGEMENT, .rows = ROWS_ARE_PUBLIC,
          .vhost = 1, .help = "the findings of one virtual host, and those that concern all"),
    ROUTE("GET", "/api/cluster/findings", get_own_findings, FOR_TOOLS, .need = NEEDS_NOTHING),
};
const struct route_table finding_routes = ROUTE_TABLE(operations);
