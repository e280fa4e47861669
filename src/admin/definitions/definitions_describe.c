/* SPDX-License-Identifier: Apache-2.0 */
/* From the catalog to JSON. Everything is sorted by name, so that two exports can be compared. */
#include "admin/definitions/definitions.h"

#include "admin/definitions/definitions_arguments.h"
#include "admin/json/json.h"
#include "admin/json/source_ranges.h"
#include "auth/user/user.h"
#include "base/mem.h"
#include "broker/ops/operation_queue.h"
#include "broker/state/peers.h"
#include "broker/state/product.h"
#include "core/table.h"
#include "links/run/component.h"

#include <stdlib.h>

/* ---- in order ---- */

/* The items of a map as an array. Owner: who sorts. Freed by: mem_free(all). */
struct sorted {
    const struct hamt_item **all;
    size_t count;
};

typedef int compare_items(const void *left, const void *right);

static struct sorted sort(const struct hamt *map, compare_items *compare)
{
    struct sorted sorted = {mem_alloc((map->count + 1) * sizeof(struct hamt_item *)), 0};
    const struct hamt_item *item;
    struct hamt_iter iter;

    hamt_iter_init(&iter, map);
    while ((item = hamt_iter_next(&iter)))
        sorted.all[sorted.count++] = item;
    qsort(sorted.all, sorted.count, sizeof *sorted.all, compare);
    return sorted;
}

/* Vhosts, exchanges, queues. */
static int compare_keys(const void *left, const void *right)
{
    const struct hamt_item *a = *(const struct hamt_item *const *)left;
    const struct hamt_item *b = *(const struct hamt_item *const *)right;
    return str_compare(a->key, b->key);
}

static int compare_settings(const void *left, const void *right)
{
    const struct setting *a = *(const struct setting *const *)left;
    const struct setting *b = *(const struct setting *const *)right;
    int order = str_compare(a->name, b->name);
    return order != 0 ? order : str_compare(a->second, b->second);
}

/* A binding as it is exported. JSON has fewer types than AMQP, so the order and the equality of bindings are those of
 * the JSON: else an import would change them. */
struct binding_row {
    const struct binding *binding;
    json_t *json;
    char *text; /* This is the JSON of a binding with arguments, or NULL. */
};

/* Both have the same source. */
static int compare_bindings(const void *left, const void *right)
{
    const struct binding_row *left_row = left;
    const struct binding_row *right_row = right;
    const struct binding *a = left_row->binding;
    const struct binding *b = right_row->binding;
    int order = str_compare(a->destination, b->destination);

    if (order == 0)
        order = (int)a->kind - (int)b->kind;
    if (order == 0)
        order = str_compare(a->routing_key, b->routing_key);
    return order != 0 ? order
                      : str_compare(str_from_c(left_row->text), str_from_c(right_row->text));
}

/* ---- settings ---- */

typedef json_t *describe_setting(const struct setting *setting);

/* The shovels of import-from and export-to are no part of the system. RabbitMQ would refuse them. */
static bool is_of_migration(const struct setting *shovel)
{
    struct str definition = definition_bytes(shovel->value, "value");

    return definition_text(definition, "migration", STR("")).len > 0 ||
           definition_says(definition, "internal_owner", "import-from");
}

/* `vhost` NULL: of the node, or the reader knows it. */
static void add_settings(json_t *rows, const struct setting_set *settings, enum setting_kind kind,
                         const struct str *vhost, describe_setting *describe)
{
    struct sorted sorted = sort(&settings->kinds[kind].entries, compare_settings);

    for (size_t i = 0; i < sorted.count; i++) {
        json_t *row = describe((const struct setting *)sorted.all[i]);
        if (!row)
            continue;
        if (vhost)
            json_object_set_new(row, "vhost", json_of_text(*vhost));
        json_array_append_new(rows, row);
    }
    mem_free(sorted.all);
}

static json_t *describe_user(const struct setting *setting)
{
    struct user user;

    user_read(setting->value, &user);
    return json_pack("{s:o, s:o, s:o, s:o, s:{}}", "name", json_of_text(setting->name),
                     "password_hash", json_of_text(user.password_hash), "hashing_algorithm",
                     json_of_text(password_hashing_name(user.hashing)), "tags",
                     json_of_array(user.tags), "limits");
}

/* Limits, and where it may connect from, which RabbitMQ does not know and passes over. */
static void add_more_of_users(const struct setting_set *settings, json_t *users)
{
    json_t *user;
    size_t i;

    json_array_foreach(users, i, user)
    {
        struct str name = json_text(json_object_get(user, "name"));
        const struct setting *limits = settings_find(settings, SETTING_USER_LIMITS, name, STR(""));
        const struct setting *ranges =
            settings_find(settings, SETTING_USER_ADDRESSES, name, STR(""));
        if (limits)
            json_object_set_new(user, "limits", json_of_table(limits->value));
        if (ranges)
            json_object_set_new(user, "source_ranges", source_ranges_describe(ranges->value));
    }
}

static json_t *describe_permission(const struct setting *setting)
{
    struct permission_patterns patterns;

    permission_patterns_read(setting->value, &patterns);
    return json_pack("{s:o, s:o, s:o, s:o}", "user", json_of_text(setting->name), "configure",
                     json_of_text(patterns.of[PERMISSION_CONFIGURE]), "write",
                     json_of_text(patterns.of[PERMISSION_WRITE]), "read",
                     json_of_text(patterns.of[PERMISSION_READ]));
}

static json_t *describe_topic_permission(const struct setting *setting)
{
    json_t *row = describe_permission(setting);

    json_object_del(row, "configure");
    json_object_set_new(row, "exchange", json_of_text(setting->second));
    return row;
}

static json_t *value_of(const struct setting *setting)
{
    json_t *table = json_of_table(setting->value);
    json_t *value = json_incref(json_object_get(table, "value"));

    json_decref(table);
    return value ? value : json_null();
}

static json_t *describe_global_parameter(const struct setting *setting)
{
    if (definitions_parameter_is_internal(setting->name))
        return NULL;
    return json_pack("{s:o, s:o}", "name", json_of_text(setting->name), "value", value_of(setting));
}

static json_t *new_parameter(struct str component, struct str name, json_t *value)
{
    return json_pack("{s:o, s:o, s:o}", "component", json_of_text(component), "name",
                     json_of_text(name), "value", value);
}

static json_t *describe_vhost_limits(const struct setting *setting)
{
    return new_parameter(STR("vhost-limits"), STR("limits"), json_of_table(setting->value));
}

static json_t *describe_operator_policy(const struct setting *setting)
{
    return new_parameter(STR("operator_policy"), setting->name, json_of_table(setting->value));
}

/* The author is exported too, or an import would free a link from its author's permissions. */
static json_t *describe_parameter(const struct setting *setting)
{
    if (str_equals(setting->name, STR(COMPONENT_SHOVEL_OFFSET)) ||
        (str_equals(setting->name, STR(COMPONENT_SHOVEL)) && is_of_migration(setting)))
        return NULL;

    json_t *table = json_of_table(setting->value);
    json_t *row =
        new_parameter(setting->name, setting->second, json_incref(json_object_get(table, "value")));
    json_t *author = json_object_get(table, COMPONENT_AUTHOR);

    if (author)
        json_object_set(row, COMPONENT_AUTHOR, author);
    json_decref(table);
    return row;
}

static json_t *describe_policy(const struct setting *setting)
{
    json_t *row = json_of_table(setting->value);

    json_object_set_new(row, "name", json_of_text(setting->name));
    return row;
}

/* ---- one vhost ---- */

static json_t *describe_vhost(struct str name, const struct setting_set *settings)
{
    const struct setting *setting = settings_find(settings, SETTING_VHOST, STR(""), STR(""));
    json_t *metadata = json_pack("{s:s, s:[]}", "description", "", "tags");
    json_t *own = json_of_table(setting ? setting->value : STR(""));

    json_object_update(metadata, own);
    json_decref(own);
    return json_pack("{s:o, s:o, s:[]}", "name", json_of_text(name), "metadata", metadata,
                     "limits"); /* they are among the parameters */
}

/* Where the rows of a vhost go. `vhost` NULL: they do not name it. */
struct rows {
    json_t *document;
    const struct str *vhost;
    const struct node *node;
};

static void add_row(const struct rows *rows, const char *key, json_t *row)
{
    if (rows->vhost)
        json_object_set_new(row, "vhost", json_of_text(*rows->vhost));
    json_array_append_new(json_object_get(rows->document, key), row);
}

/* Exclusive queues go with their connections, and no import makes a queue that the broker has named. */
static bool is_exported(const struct queue_record *queue)
{
    return queue && !queue->exclusive && !queue->is_hidden &&
           !definitions_name_is_reserved(queue->name);
}

static struct binding_row describe_binding(const struct binding *binding)
{
    struct binding_row row = {.binding = binding};

    row.json = json_pack("{s:o, s:o, s:s, s:o}", "source", json_of_text(binding->source),
                         "destination", json_of_text(binding->destination), "destination_type",
                         binding->kind == DESTINATION_QUEUE ? "queue" : "exchange", "routing_key",
                         json_of_text(binding->routing_key));
    if (json_object_size(json_object_get(definitions_put_arguments(row.json, binding->arguments),
                                         "arguments")) > 0)
        row.text = json_dumps(row.json, JSON_COMPACT | JSON_SORT_KEYS);
    return row;
}

/* RabbitMQ refuses a file that has a binding without its queue. */
static void add_bindings(const struct rows *rows, const struct vhost_view *view,
                         const struct exchange *source)
{
    struct binding_row *all = mem_alloc((source->bindings_from.count + 1) * sizeof *all);
    const struct binding *binding;
    struct hamt_iter iter;
    size_t count = 0;

    hamt_iter_init(&iter, &source->bindings_from);
    while ((binding = (const struct binding *)hamt_iter_next(&iter)))
        if (binding->kind != DESTINATION_QUEUE ||
            is_exported(view_find_queue(view, binding->destination)))
            all[count++] = describe_binding(binding);
    qsort(all, count, sizeof *all, compare_bindings);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 < count && compare_bindings(&all[i], &all[i + 1]) == 0)
            json_decref(all[i].json);
        else
            add_row(rows, "bindings", all[i].json);
        free(all[i].text);
    }
    mem_free(all);
}

/* Every vhost has the predeclared ones; what is bound to them is its own. */
static void add_exchanges(const struct rows *rows, const struct vhost_view *view)
{
    struct sorted sorted = sort(&view->exchanges, compare_keys);

    for (size_t i = 0; i < sorted.count; i++) {
        const struct exchange *exchange = (const struct exchange *)sorted.all[i];
        if (!exchange->predeclared)
            add_row(rows, "exchanges",
                    definitions_put_arguments(
                        json_pack("{s:o, s:s, s:b, s:b, s:b}", "name", json_of_text(exchange->name),
                                  "type", exchange_type_name(exchange->type), "durable",
                                  exchange->durable, "auto_delete", exchange->auto_delete,
                                  "internal", exchange->internal),
                        exchange->arguments));
        add_bindings(rows, view, exchange);
    }
    mem_free(sorted.all);
}

/* An import gives a queue without x-queue-type the default type, which may have changed since the queue was declared. */
static json_t *describe_queue(const struct queue_record *queue, bool names_classic)
{
    json_t *row = json_pack("{s:o, s:s, s:b, s:b}", "name", json_of_text(queue->name), "type",
                            queue_type_name(queue->ref.type), "durable", queue->durable,
                            "auto_delete", queue->auto_delete);
    size_t room = queue->arguments.len + 32;
    struct table_value value;
    struct writer table;

    if (!names_classic || !queue->durable || queue->auto_delete ||
        table_find(queue->arguments, STR("x-queue-type"), &value))
        return definitions_put_arguments(row, queue->arguments);
    table = writer_of(mem_alloc(room), room);
    writer_str(&table, queue->arguments);
    table_put_longstr(&table, STR("x-queue-type"), STR("classic"));
    (void)definitions_put_arguments(row, writer_text(&table));
    mem_free(table.start);
    return row;
}

static void add_queues(const struct rows *rows, const struct vhost_view *view)
{
    struct sorted sorted = sort(&view->queues, compare_keys);
    bool names_classic =
        !str_equals(queue_default_type(&rows->node->settings, view), STR("classic"));

    for (size_t i = 0; i < sorted.count; i++) {
        const struct queue_record *queue = (const struct queue_record *)sorted.all[i];
        if (is_exported(queue))
            add_row(rows, "queues", describe_queue(queue, names_classic));
    }
    mem_free(sorted.all);
}

/* Adds its stored offset to each exported shovel of one vhost. That vhost's rows begin at index `first`. During an upgrade
 * the offsets remain parameters, because an older node would import the shovels without them. */
static void add_shovel_offsets(const struct rows *rows, size_t first,
                               const struct setting_set *settings)
{
    json_t *parameters = json_object_get(rows->document, "parameters");

    for (size_t i = first, end = json_array_size(parameters); i < end; i++) {
        json_t *row = json_array_get(parameters, i);
        const struct setting *offset =
            settings_find(settings, SETTING_PARAMETER, STR(COMPONENT_SHOVEL_OFFSET),
                          json_text(json_object_get(row, "name")));

        if (!offset || !definitions_entry_is_shovel(row))
            continue;
        if (peers_have_older(rows->node, PEER_VERSION_0_12))
            add_row(rows, "parameters",
                    new_parameter(offset->name, offset->second, value_of(offset)));
        else
            json_object_set_new(row, DEFINITIONS_SHOVEL_OFFSET,
                                json_pack("{s:o, s:o}", "name", json_of_text(offset->second),
                                          "value", value_of(offset)));
    }
}

static void add_vhost(const struct rows *rows, const struct vhost_view *view)
{
    json_t *parameters = json_object_get(rows->document, "parameters");
    size_t first = json_array_size(parameters);

    add_settings(parameters, view->settings, SETTING_OPERATOR_POLICY, rows->vhost,
                 describe_operator_policy);
    add_settings(parameters, view->settings, SETTING_VHOST_LIMITS, rows->vhost,
                 describe_vhost_limits);
    add_settings(parameters, view->settings, SETTING_PARAMETER, rows->vhost, describe_parameter);
    add_shovel_offsets(rows, first, view->settings);
    add_settings(json_object_get(rows->document, "policies"), view->settings, SETTING_POLICY,
                 rows->vhost, describe_policy);
    add_exchanges(rows, view);
    add_queues(rows, view);
}

/* ---- all ---- */

static json_t *new_document(const struct node *node, const char *const *keys, size_t count)
{
    const char *version = node_compatibility(node)->version;
    json_t *document =
        json_pack("{s:s, s:s, s:o, s:o}", "rabbit_version", version, "rabbitmq_version", version,
                  "product_name", json_of_text(product_name(node)), "product_version",
                  json_of_text(product_version(node)));

    for (size_t i = 0; i < count; i++)
        json_object_set_new(document, keys[i], json_array());
    return document;
}

static void add_explanation(json_t *document, const char *kind, const char *name_member)
{
    json_object_set_new(document, "explanation",
                        json_sprintf("Definitions of %s '%.*s'", kind,
                                     STR_ARG(json_text(json_object_get(document, name_member)))));
}

/* These members are for readers. An import takes the limits from the parameters. */
static void add_vhost_summary(json_t *document, struct str name, const struct setting_set *settings)
{
    const struct setting *limits = settings_find(settings, SETTING_VHOST_LIMITS, STR(""), STR(""));
    json_t *row = describe_vhost(name, settings);
    json_t *metadata = json_object_get(row, "metadata");

    json_object_set(document, "metadata", metadata);
    json_object_set(document, "description", json_object_get(metadata, "description"));
    json_object_set_new(document, "limits", limits ? json_of_table(limits->value) : json_array());
    json_decref(row);
}

static json_t *describe_one(const struct node *node, const struct vhost *vhost)
{
    static const char *const keys[] = {"parameters", "policies", "queues", "exchanges", "bindings"};
    const struct rows rows = {new_document(node, keys, ARRAY_LEN(keys)), NULL, node};

    json_object_set_new(rows.document, "rabbitmq_definition_format",
                        json_string("single_virtual_host"));
    json_object_set_new(rows.document, "original_vhost_name", json_of_text(vhost->name));
    add_explanation(rows.document, "virtual host", "original_vhost_name");
    add_vhost_summary(rows.document, vhost->name, catalog_view(vhost)->settings);
    add_vhost(&rows, catalog_view(vhost));
    return rows.document;
}

json_t *definitions_describe_catalog(const struct node *node, const struct catalog *catalog)
{
    static const char *const keys[] = {
        "users",    "vhosts", "permissions", "topic_permissions", "parameters", "global_parameters",
        "policies", "queues", "exchanges",   "bindings"};
    const struct setting_set *settings = catalog_settings(catalog);
    json_t *document = new_document(node, keys, ARRAY_LEN(keys));
    struct sorted vhosts = sort(catalog_vhosts(catalog), compare_keys);

    json_object_set_new(document, "rabbitmq_definition_format", json_string("cluster"));
    json_object_set_new(document, "original_cluster_name", json_of_text(node_cluster_name(node)));
    add_explanation(document, "cluster", "original_cluster_name");
    add_settings(json_object_get(document, "users"), settings, SETTING_USER, NULL, describe_user);
    add_more_of_users(settings, json_object_get(document, "users"));
    add_settings(json_object_get(document, "global_parameters"), settings, SETTING_GLOBAL_PARAMETER,
                 NULL, describe_global_parameter);
    for (size_t i = 0; i < vhosts.count; i++) {
        const struct vhost *vhost = (const struct vhost *)vhosts.all[i];
        const struct vhost_view *view = catalog_view(vhost);
        const struct rows rows = {document, &vhost->name, node};
        json_array_append_new(json_object_get(document, "vhosts"),
                              describe_vhost(vhost->name, view->settings));
        add_settings(json_object_get(document, "permissions"), view->settings, SETTING_PERMISSION,
                     &vhost->name, describe_permission);
        add_settings(json_object_get(document, "topic_permissions"), view->settings,
                     SETTING_TOPIC_PERMISSION, &vhost->name, describe_topic_permission);
        add_vhost(&rows, view);
    }
    mem_free(vhosts.all);
    return document;
}

json_t *definitions_describe(const struct node *node, const struct str *vhost)
{
    const struct vhost *one = NULL;
    json_t *document = NULL;
    struct reclaim_pin pin;

    reclaim_pin(node->reclaim, &pin);
    if (vhost)
        one = catalog_find_vhost(node->catalog, *vhost);
    if (one)
        document = describe_one(node, one);
    else if (!vhost)
        document = definitions_describe_catalog(node, node->catalog);
    reclaim_unpin(node->reclaim, &pin);
    return document;
}
