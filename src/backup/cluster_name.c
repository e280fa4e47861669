/* SPDX-License-Identifier: Apache-2.0 */
/* The name becomes the global parameter that set_cluster_name writes. A cluster's backup has that already. */
#include "backup/cluster_name.h"

#include "core/table.h"

#define PARAMETER STR("cluster_name")

json_t *cluster_name_describe(const struct node *node)
{
    struct reclaim_pin pin;
    struct str name;
    json_t *text;

    reclaim_pin(node->reclaim, &pin);
    name = node_cluster_name(node);
    text = json_stringn(name.data, name.len);
    reclaim_unpin(node->reclaim, &pin);
    return text;
}

static bool has_upstream(const struct vhost_view *view)
{
    const struct setting *parameter;
    struct hamt_iter iter;

    settings_iter_init(&iter, view->settings, SETTING_PARAMETER);
    while ((parameter = setting_next(&iter)))
        if (str_equals(parameter->name, STR("federation-upstream")))
            return true;
    return false;
}

static bool uses_federation(const struct catalog *catalog)
{
    const struct vhost *vhost;
    struct hamt_iter iter;

    hamt_iter_init(&iter, catalog_working_vhosts(catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        if (has_upstream(catalog_working_view(vhost)))
            return true;
    return false;
}

bool cluster_name_must_be_kept(const struct catalog *catalog, const struct manifest *manifest,
                               struct kept_cluster_name *out)
{
    struct str name = str_from_c(manifest_text(manifest, "cluster_name"));
    struct writer w = writer_of(out->table, sizeof out->table);

    if (name.len == 0) /* A backup from before 0.12.0 only has the default. */
        name = str_from_c(manifest_text(manifest, "node"));
    if (name.len == 0 || name.len > CLUSTER_NAME_MAX || !uses_federation(catalog) ||
        settings_find(catalog_working_settings(catalog), SETTING_GLOBAL_PARAMETER, PARAMETER,
                      STR("")))
        return false;
    table_put_longstr(&w, STR("value"), name);
    out->put = (struct catalog_command){
        .version = CATALOG_COMMAND_VERSION,
        .kind = CATALOG_SETTING_PUT,
        .setting = {.kind = SETTING_GLOBAL_PARAMETER, .name = PARAMETER, .value = writer_text(&w)}};
    return true;
}
