/* SPDX-License-Identifier: Apache-2.0 */
/* The new author is a plain name, so that exports, imports and all nodes treat it like any other. */
#include "admin/api/access/link_authors.h"

#include "admin/json/json.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/control/administration.h"
#include "broker/state/names.h"
#include "core/catalog/catalog.h"
#include "links/client/address.h"
#include "links/run/component.h"

#include <stdio.h>

/* The rest of a name's 255 bytes is for the suffix. */
#define KEPT_NAME_MAX 200U

static bool stays_in_vhost(void *vhost, struct str uri)
{
    char why[URI_ERROR_MAX];
    struct address address;

    return address_parse(uri, &address, why) != 0 ||
           !address_enters_other_vhost(&address, *(const struct str *)vhost);
}

static void add_links(json_t *links, const struct vhost *vhost, struct str user)
{
    const struct setting *parameter;
    struct str name = vhost->name;
    struct hamt_iter iter;

    settings_iter_init(&iter, catalog_view(vhost)->settings, SETTING_PARAMETER);
    while ((parameter = setting_next(&iter)))
        if (str_equals(definition_text(parameter->value, COMPONENT_AUTHOR, STR("")), user) &&
            !component_uris_pass(parameter->value, stays_in_vhost, &name))
            json_array_append_new(links,
                                  json_pack("{s:o, s:o, s:o, s:o}", "vhost", json_of_text(name),
                                            "component", json_of_text(parameter->name), "name",
                                            json_of_text(parameter->second), "table",
                                            json_of_table(parameter->value)));
}

static json_t *find_links(const struct node *node, struct str user)
{
    json_t *links = json_array();
    const struct vhost *vhost;
    struct reclaim_pin pin;
    struct hamt_iter iter;

    reclaim_pin(node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        add_links(links, vhost, user);
    reclaim_unpin(node->reclaim, &pin);
    return links;
}

static int set_author(const struct request *request, const json_t *link, const char *author)
{
    struct writer w = writer_of(mem_alloc(SETTING_VALUE_MAX), SETTING_VALUE_MAX);
    json_t *table = json_object_get(link, "table");
    bool was_there;
    int rc;

    json_object_set_new(table, COMPONENT_AUTHOR, json_of_text(str_from_c(author)));
    /* Nobody needs the mark any more, and without it the longer name fits into any parameter. */
    json_object_del(table, COMPONENT_AUTHOR_MARK);
    rc = json_write_table(table, &w);
    if (rc == 0)
        rc = setting_put(
            request->node, caller_identity(&request->caller),
            json_text(json_object_get(link, "vhost")),
            &(struct catalog_setting){.kind = SETTING_PARAMETER,
                                      .name = json_text(json_object_get(link, "component")),
                                      .second = json_text(json_object_get(link, "name")),
                                      .value = writer_text(&w)},
            &was_there);
    mem_free(w.start);
    return rc == ERR_NOT_FOUND ? 0 : rc; /* Its vhost was deleted meanwhile. */
}

int link_authors_retire(const struct request *request, struct str user)
{
    json_t *links = find_links(request->node, user);
    char author[UINT8_MAX + 1];
    int rc = 0;

    (void)snprintf(author, sizeof author, "%.*s (deleted %012llx)",
                   STR_ARG(str_cut_utf8(user, KEPT_NAME_MAX)),
                   (unsigned long long)(token_generate() >> 16));
    for (size_t i = 0; rc == 0 && i < json_array_size(links); i++)
        rc = set_author(request, json_array_get(links, i), author);
    json_decref(links);
    return rc;
}
