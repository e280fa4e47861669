/* SPDX-License-Identifier: Apache-2.0 */
/* Virtual hosts. */
#include "admin/api/access/vhosts.h"

#include "admin/api/routes.h"
#include "admin/definitions/definitions.h"
#include "admin/json/json.h"
#include "admin/request/message_stats.h"
#include "admin/totals/sums.h"
#include "auth/user/grants.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/events/trace.h"
#include "broker/state/peers.h"
#include "core/catalog/catalog.h"

/* Keys of RabbitMQ that a client may give; all others are passed over. */
static const char *const metadata_keys[] = {"description", "tags", "default_queue_type",
                                            "protected_from_deletion"};

/* A vhost runs on each node that runs. Under a pin. */
static json_t *describe_nodes(const struct request *request)
{
    const struct node *node = request->node;
    json_t *states = json_pack("{s:s}", request->program->node_name.data, "running");
    struct peer_facts facts;
    struct hamt_iter iter;

    peers_iter_init(&iter, node);
    while (node->agreed && peer_next(&iter, &facts)) {
        const char *state = peer_is_heard(node, facts.home) ? "running" : "nodedown";

        if (facts.home != node->home)
            json_object_setn_new(states, facts.name.data, facts.name.len, json_string(state));
    }
    return states;
}

static json_t *describe(const struct request *request, const struct vhost *vhost)
{
    const struct setting *setting =
        settings_find(catalog_view(vhost)->settings, SETTING_VHOST, STR(""), STR(""));
    json_t *row = json_pack("{s:o, s:b, s:s, s:[], s:s, s:b, s:s}", "name",
                            json_of_text(vhost->name), "tracing", vhost_is_traced(vhost),
                            "description", "", "tags", "default_queue_type", "classic",
                            "protected_from_deletion", 0, "cluster_state", "running");
    json_t *metadata = request->caller.is_local
                           ? json_object()
                           : json_pack("{s:s, s:[], s:s}", "description", "", "tags",
                                       "default_queue_type", "classic");

    json_object_update_new(metadata, json_of_table(setting ? setting->value : STR("")));
    json_object_update(row, metadata);
    json_object_set_new(row, "metadata", metadata);
    if (!request->caller.is_local) /* by node; the tools print it in a column */
        json_object_set_new(row, "cluster_state", describe_nodes(request));
    return row;
}

static void get_vhosts(struct request *request)
{
    struct sums *sums = sums_collect(request, TALLY_OF_VHOST);
    json_t *rows = json_array();
    struct reclaim_pin pin;
    struct hamt_iter iter;
    const struct vhost *vhost;

    if (!sums) {
        json_decref(rows);
        return;
    }
    reclaim_pin(request->node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(request->node->catalog));
    while ((vhost = catalog_next_vhost(&iter))) {
        json_t *row = describe(request, vhost);
        row_add_vhost_stats(request, row, sums_find(sums, vhost->name, 0));
        json_array_append_new(rows, row);
    }
    reclaim_unpin(request->node->reclaim, &pin);
    sums_free(sums);
    request_answer(request, rows);
}

static void get_vhost(struct request *request)
{
    struct sums *sums = sums_collect(request, TALLY_OF_VHOST);
    const struct vhost *vhost;
    struct reclaim_pin pin;
    json_t *row = NULL;

    if (!sums)
        return;
    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, request->names[0]);
    if (vhost) {
        row = describe(request, vhost);
        row_add_vhost_stats(request, row, sums_find(sums, vhost->name, 0));
    }
    reclaim_unpin(request->node->reclaim, &pin);
    sums_free(sums);
    if (row)
        request_answer(request, row);
    else
        (void)request_finds_vhost(request, request->names[0]);
}

/* The caller frees it. */
static json_t *stored_metadata(const struct request *request)
{
    return definitions_stored_setting(request->node, request->names[0], SETTING_VHOST, STR(""));
}

static bool has_metadata(const struct request *request)
{
    json_t *metadata = stored_metadata(request);
    bool has_some = json_object_size(metadata) > 0;

    json_decref(metadata);
    return has_some;
}

/* With an unknown type, no client could declare a durable queue without naming one. Exports have "undefined". */
static bool is_queue_type(struct str name)
{
    return name.len == 0 || str_has_word(STR("classic quorum stream undefined rabbit_classic_queue "
                                             "rabbit_quorum_queue rabbit_stream_queue"),
                                         name);
}

/* What is set already, changed by what the body names. With `resets`, the rest is removed, except for the protection.
 * The form of RabbitMQ's page has its own spelling of the queue type. False: the request was refused. */
static bool read_metadata(struct request *request, bool resets, json_t **out)
{
    json_t *type = json_object_get(request->body, "default_queue_type");
    json_t *value;

    if (!type)
        type = json_object_get(request->body, "defaultqueuetype");
    if (!is_queue_type(json_text(type))) {
        request_refuse(request, REQUEST_BAD,
                       "The default queue type must be classic, quorum or stream");
        return false;
    }
    *out = stored_metadata(request);
    for (size_t i = 0; i < ARRAY_LEN(metadata_keys); i++) {
        value = json_object_get(request->body, metadata_keys[i]);
        if (value && !json_is_null(value))
            json_object_set(*out, metadata_keys[i], value);
        else if ((value || resets) && strcmp(metadata_keys[i], "protected_from_deletion") != 0)
            json_object_del(*out, metadata_keys[i]);
    }
    if (type)
        json_object_set(*out, "default_queue_type", type);
    definitions_normalize_queue_type(*out, "default_queue_type");
    value = json_object_get(*out, "tags");
    if (!value || json_normalize_tags(*out))
        return true;
    json_decref(*out);
    request_refuse(request, REQUEST_BAD,
                   "'tags' must be an array of strings or a comma-separated string");
    return false;
}

static int put_metadata(struct request *request, const json_t *metadata)
{
    struct catalog_setting setting = {.kind = SETTING_VHOST};
    struct writer table = writer_of(mem_alloc(SETTING_VALUE_MAX), SETTING_VALUE_MAX);
    int rc = json_write_table(metadata, &table);

    setting.value = str_of(table.start, writer_len(&table));
    if (rc == 0)
        rc = setting_put(request->node, caller_identity(&request->caller), request->names[0],
                         &setting, NULL);
    mem_free(table.start);
    return rc;
}

/* Metadata that is too long is left out of the event, and put_metadata refuses it. */
static int add_vhost(const struct request *request, const json_t *metadata)
{
    struct writer table = writer_of(mem_alloc(SETTING_VALUE_MAX), SETTING_VALUE_MAX);
    struct str written = json_write_table(metadata, &table) == 0 ? writer_text(&table) : STR("");
    int rc =
        vhosts_add(request->node, caller_identity(&request->caller), request->names[0], written);

    mem_free(table.start);
    return rc;
}

int vhost_grant_to_creator(const struct request *request, struct str name)
{
    const struct permission_patterns all = {{STR(".*"), STR(".*"), STR(".*")}};
    struct str user = identity_name(&request->caller.identity);
    const struct vhost *vhost;
    struct reclaim_pin pin;
    bool is_due;
    int rc = 0;

    reclaim_pin(request->node->reclaim, &pin);
    vhost = catalog_find_vhost(request->node->catalog, name);
    is_due = !request->caller.is_local && vhost && !grants_exist(catalog_view(vhost), user);
    reclaim_unpin(request->node->reclaim, &pin);
    if (is_due)
        rc = permissions_put(request->node, caller_identity(&request->caller), name, user, &all);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* Tracing is no property that is kept: it ends with the node. rabbitmqadmin sends the flag as a text. */
static int follow_tracing(struct request *request)
{
    const json_t *wanted = json_object_get(request->body, "tracing");
    bool is_on = json_is_true(wanted) || str_equals(json_text(wanted), STR("true"));

    return json_is_boolean(wanted) || is_on || str_equals(json_text(wanted), STR("false"))
               ? trace_vhost(request->node, request->names[0], is_on)
               : 0;
}

static void put_tracing(struct request *request)
{
    if (request_finds_vhost(request, request->names[0]))
        request_end(request, follow_tracing(request));
}

static void change_vhost(struct request *request, bool resets)
{
    json_t *metadata;
    bool is_new;
    int rc;

    if (request->names[0].len == 0) {
        request_refuse(request, REQUEST_BAD, "A virtual host needs a name");
        return;
    }
    if (!read_metadata(request, resets, &metadata))
        return;
    rc = add_vhost(request, metadata);
    is_new = rc == 0;
    if (rc == ERR_EXISTS && !request->must_be_new)
        rc = 0;
    if (rc == ERR_REFUSED) {
        json_decref(metadata);
        request_refuse(
            request, REQUEST_BAD, "cannot create vhost '%.*s': vhost limit of %llu is reached",
            STR_ARG(request->names[0]), (unsigned long long)node_limits(request->node)->vhosts_max);
        return;
    }
    if (rc == 0 && (json_object_size(metadata) > 0 || has_metadata(request)))
        rc = put_metadata(request, metadata);
    if (rc == 0 && is_new)
        rc = vhost_grant_to_creator(request, request->names[0]);
    if (rc == 0)
        rc = follow_tracing(request);
    json_decref(metadata);
    request_end_put(request, rc, !is_new);
}

/* Over HTTP the body is the whole desired state, as in RabbitMQ. */
static void put_vhost(struct request *request)
{
    change_vhost(request, !request->caller.is_local);
}

static void patch_vhost(struct request *request)
{
    if (request_finds_vhost(request, request->names[0]))
        change_vhost(request, false);
}

static void delete_vhost(struct request *request)
{
    int rc;

    if (!request_finds_vhost(request, request->names[0]))
        return;
    rc = vhosts_delete(request->node, caller_identity(&request->caller), request->names[0]);
    if (rc == ERR_REFUSED)
        request_refuse(request, REQUEST_NOT_ALLOWED,
                       "Cannot delete this virtual host: it is protected from deletion. "
                       "'rabbitmqctl disable_vhost_deletion_protection' lifts the protection");
    else
        request_end(request, rc);
}

static void set_protection(struct request *request, bool is_protected)
{
    json_t *metadata;

    if (!request_finds_vhost(request, request->names[0]))
        return;
    metadata = stored_metadata(request);
    json_object_set_new(metadata, "protected_from_deletion", json_boolean(is_protected));
    request_end(request, put_metadata(request, metadata));
    json_decref(metadata);
}

static void protect_vhost(struct request *request)
{
    set_protection(request, true);
}

static void unprotect_vhost(struct request *request)
{
    set_protection(request, false);
}

/* A virtual host has no process that could stop, so it runs on every node that runs. */
static void start_vhost(struct request *request)
{
    if (!request_finds_vhost(request, request->names[0]))
        return;
    if (str_equals(request->names[1], request->program->node_name) ||
        peer_named_is_heard(request->node, request->names[1]))
        request_end(request, 0);
    else
        request_refuse(request, REQUEST_BAD, "Node '%.*s' is not running in this cluster",
                       STR_ARG(request->names[1]));
}

/* ---- routes ---- */

static const struct admin_operation vhost_operations[] = {
    ROUTE("GET", "/api/vhosts", get_vhosts, FOR_MANAGEMENT, .order = BY_NAME,
          .help = "virtual hosts, with their messages and rates", .rows = ROWS_ARE_VHOSTS),
    ROUTE("GET", "/api/vhosts/*", get_vhost, FOR_MANAGEMENT, .help = "one virtual host",
          .rows = ROWS_ARE_VHOSTS),
    ROUTE("PUT", "/api/vhosts/*", put_vhost, FOR_ADMINISTRATORS,
          .help = "create a virtual host: {\"description\": \"d\", \"tags\": \"a,b\", "
                  "\"default_queue_type\": \"quorum\", \"tracing\": false}"),
    ROUTE("PATCH", "/api/vhosts/*", patch_vhost, FOR_ADMINISTRATORS,
          .help = "update an existing virtual host"), /* it must be there */
    ROUTE("PUT", "/api/vhosts/*/tracing", put_tracing, FOR_TOOLS),
    ROUTE("DELETE", "/api/vhosts/*", delete_vhost, FOR_ADMINISTRATORS,
          .help = "delete a virtual host and everything in it"),
    ROUTE("POST", "/api/vhosts/*/deletion/protection", protect_vhost, FOR_ADMINISTRATORS,
          .help = "protect a virtual host from deletion"),
    ROUTE("DELETE", "/api/vhosts/*/deletion/protection", unprotect_vhost, FOR_ADMINISTRATORS,
          .help = "allow its deletion again"),
    ROUTE("POST", "/api/vhosts/*/start/*", start_vhost, FOR_ADMINISTRATORS,
          .help = "check that a virtual host runs on a node", .is_parallel = true),
};
const struct route_table vhost_routes = ROUTE_TABLE(vhost_operations);
