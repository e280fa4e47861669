/* SPDX-License-Identifier: Apache-2.0 */
/* A claim is a global parameter that is named after its link's id. Older releases keep such a parameter and ignore it. */
#include "links/run/upstream_claim.h"

#include "broker/ops/operation_setting.h"
#include "broker/state/claim_name.h"
#include "broker/state/names.h"
#include "broker/state/peers.h"
#include "links/run/bridge_ends.h"
#include "links/run/host.h"

#include <stdio.h>

#define CLAIM_NAME_BYTES (sizeof CLAIM_NAME_PREFIX + UPSTREAM_CLAIM_ID_BYTES)
#define IDENTITY_NAME STR(CLAIM_NAME_PREFIX "identity")
/* A link that has run at more URIs forgets the last ones of its list. */
#define PLACES_MAX 16U
/* An entry of a table needs at most this much for a short key and a text of 255 bytes. */
#define ENTRY_BYTES 300U
#define VALUE_BYTES ((2 * PLACES_MAX + 10) * ENTRY_BYTES)

static struct str name_of(uint64_t link_id, char text[CLAIM_NAME_BYTES])
{
    snprintf(text, CLAIM_NAME_BYTES, CLAIM_NAME_PREFIX "%016llx", (unsigned long long)link_id);
    return str_from_c(text);
}

/* A place stays the same when the login or the options of its URI change. */
static struct str place_key(struct str uri, char text[UPSTREAM_CLAIM_ID_BYTES])
{
    char shown[ADDRESS_SHOWN_MAX];

    address_show(uri, shown);
    snprintf(text, UPSTREAM_CLAIM_ID_BYTES, "%016llx",
             (unsigned long long)str_hash(str_from_c(shown), 0));
    return str_from_c(text);
}

/* ---- reading ---- */

/* An administrator can write any value, so a text that is too long counts as missing. */
static struct str text_of(struct str table, const char *key)
{
    struct str text;

    return table_find_longstr(table, str_from_c(key), &text) && text.len <= UINT8_MAX ? text
                                                                                      : STR("");
}

static struct str table_of(struct str table, struct str key)
{
    struct table_value value;

    return table_find(table, key, &value) && value.tag == 'F' ? value.bytes : STR("");
}

static bool is_own_node(const struct node *node, struct str name)
{
    return name.len == 0 || str_equals(name, node->settings.name) ||
           (node->agreed && peer_find_named(node, name, &(struct peer_facts){0}));
}

bool upstream_claim_read(const struct node *node, const struct setting *parameter,
                         struct upstream_claim *out)
{
    char name[CLAIM_NAME_BYTES];
    struct str value;

    if (!is_claim_name(parameter->name))
        return false;
    value = table_of(parameter->value, STR("value"));
    *out = (struct upstream_claim){
        .vhost = text_of(value, "vhost"),
        .exchange = text_of(value, "exchange"),
        .upstream = text_of(value, "upstream"),
        .upstream_exchange = text_of(value, "upstream-exchange"),
        .cluster_name = text_of(value, "cluster"),
        .former = text_of(value, "former"),
        .places = table_of(value, STR("places")),
        .keeps_queue = table_is_true(value, STR("keeps")),
        .is_of_original = !is_own_node(node, text_of(value, "node")),
    };
    out->link_id = federation_link_id(&exchange_link_kind, out->vhost, out->exchange, out->upstream,
                                      out->upstream_exchange);
    return str_equals(parameter->name, name_of(out->link_id, name));
}

static const struct setting *find_parameter(const struct node *node, uint64_t link_id)
{
    char name[CLAIM_NAME_BYTES];

    return settings_find(catalog_settings(node->catalog), SETTING_GLOBAL_PARAMETER,
                         name_of(link_id, name), STR(""));
}

bool upstream_claim_find(const struct node *node, uint64_t link_id, struct upstream_claim *out)
{
    const struct setting *parameter = find_parameter(node, link_id);

    return parameter && upstream_claim_read(node, parameter, out) && !out->is_of_original;
}

bool upstream_claim_has_place(const struct upstream_claim *claim, struct str uri,
                              struct str *cluster)
{
    char key[UPSTREAM_CLAIM_ID_BYTES];
    struct str place = table_of(claim->places, place_key(uri, key));

    *cluster = text_of(place, "cluster");
    return place.len > 0;
}

bool upstream_claim_may_be_at(const struct upstream_claim *claim, struct str cluster,
                              struct str vhost)
{
    struct table_value place;
    struct table_iter iter;
    struct str key;

    for (table_iter_init(&iter, claim->places); table_next(&iter, &key, &place);)
        if (place.tag == 'F' && str_equals(text_of(place.bytes, "vhost"), vhost) &&
            federation_may_be_same_cluster(text_of(place.bytes, "cluster"), cluster))
            return true;
    return false;
}

void upstream_claim_recall(const struct upstream_claim *claim, struct upstream_queue *queue)
{
    snprintf(queue->cluster_name, sizeof queue->cluster_name, "%.*s", STR_ARG(claim->cluster_name));
    snprintf(queue->former, sizeof queue->former, "%.*s", STR_ARG(claim->former));
    queue->is_renamed = queue->reads_former = claim->former.len > 0;
    queue->was_used = queue->is_recalled = true;
}

/* ---- writing ---- */

static void on_changed(struct operation *operation, struct broker_shard *here)
{
    struct bridge_host *host = operation->context;

    (void)here;
    host->storing--;
}

/* An empty `value` deletes the parameter. */
static void change_parameter(struct bridge_host *host, struct str name, struct str value,
                             enum setting_condition condition)
{
    const struct setting_change request = {
        .operation = {.done = on_changed, .context = host},
        .vhost = STR(""),
        .setting = {.kind = SETTING_GLOBAL_PARAMETER,
                    .name = name,
                    .second = STR(""),
                    .value = value,
                    .condition = condition},
        .is_deletion = value.len == 0,
    };

    host->storing++;
    setting_change_start(host->site.broker, &request);
}

static void change(struct bridge_host *host, uint64_t link_id, struct str value)
{
    char name[CLAIM_NAME_BYTES];

    change_parameter(host, name_of(link_id, name), value, SETTING_ANY);
}

static void put_place(struct writer *w, struct str key, struct str cluster, struct str vhost)
{
    size_t mark = table_begin_nested(w, key, 'F');

    table_put_longstr(w, STR("cluster"), cluster);
    table_put_longstr(w, STR("vhost"), vhost);
    table_end(w, mark);
}

/* The place of a URI that the definition has lost is left out, because the cleanup of the former definition sees to it. */
static void put_places(struct writer *w, const struct exchange_link *link, struct str stored)
{
    const struct bridge *bridge = &link->link.bridge;
    size_t uri_count = definition_uri_count(bridge->plan.definition, "uri");
    size_t mark = table_begin_nested(w, STR("places"), 'F');
    size_t begin = writer_len(w);
    char text[UPSTREAM_CLAIM_ID_BYTES];
    uint32_t count = 0;

    if (bridge->state == BRIDGE_RUNNING) {
        put_place(w, place_key(bridge_uri(bridge, true), text), str_from_c(link->upstream_cluster),
                  str_from_c(bridge->mover.source->vhost));
        count++;
    }
    for (size_t i = 0; i < uri_count && count < PLACES_MAX; i++) {
        struct str key = place_key(definition_uri(bridge->plan.definition, "uri", i), text);
        struct str written = str_of(w->start + begin, writer_len(w) - begin);
        struct str place = table_of(stored, key);

        if (place.len == 0 || table_of(written, key).len > 0)
            continue;
        put_place(w, key, text_of(place, "cluster"), text_of(place, "vhost"));
        count++;
    }
    table_end(w, mark);
}

/* An older node would run the link without updating the claim, and would show the claim to the policymakers of all vhosts. */
void upstream_claim_store(struct exchange_link *link)
{
    const struct bridge *bridge = &link->link.bridge;
    const struct upstream_queue *queue = &link->queue;
    const struct node *node = bridge_broker(bridge)->node;
    const struct setting *parameter = find_parameter(node, bridge->id);
    struct upstream_claim stored;
    uint8_t bytes[VALUE_BYTES];
    struct writer w = writer_of(bytes, sizeof bytes);
    size_t mark = table_begin_nested(&w, STR("value"), 'F');

    if (!queue->was_used || peers_have_older(node, PEER_VERSION_0_12))
        return;
    table_put_longstr(&w, STR("vhost"), bridge->plan.vhost->name);
    table_put_longstr(&w, STR("exchange"), bridge->plan.name);
    table_put_longstr(&w, STR("upstream"), bridge->plan.upstream);
    table_put_longstr(&w, STR("upstream-exchange"), link->link.upstream_name);
    table_put_longstr(&w, STR("cluster"), str_from_c(queue->cluster_name));
    if (queue->is_renamed)
        table_put_longstr(&w, STR("former"), str_from_c(queue->former));
    if (federation_keeps_resources(&bridge->plan))
        table_put_bool(&w, STR("keeps"), true);
    if (!node->agreed)
        table_put_longstr(&w, STR("node"), node->settings.name);
    put_places(&w, link, upstream_claim_find(node, bridge->id, &stored) ? stored.places : STR(""));
    table_end(&w, mark);
    if (!w.failed && (!parameter || !str_equals(parameter->value, writer_text(&w))))
        change(bridge->host, bridge->id, writer_text(&w));
}

void upstream_claim_drop(struct bridge_host *host, uint64_t link_id)
{
    if (find_parameter(host->site.broker->node, link_id))
        change(host, link_id, STR(""));
}

/* ---- the cluster's identity ---- */

static const struct setting *find_identity(const struct node *node)
{
    return settings_find(catalog_settings(node->catalog), SETTING_GLOBAL_PARAMETER, IDENTITY_NAME,
                         STR(""));
}

/* A single node that finds another node's name may be a copy of that node's data directory, so it derives its own identity. */
struct str upstream_claim_identity(const struct node *node, char text[UPSTREAM_CLAIM_ID_BYTES])
{
    const struct setting *parameter = find_identity(node);
    struct str value;
    uint64_t identity;

    if (!parameter)
        return STR("");
    value = table_of(parameter->value, STR("value"));
    identity = table_number(value, STR("number"));
    if (!node->agreed && !is_own_node(node, text_of(value, "node")))
        identity = str_hash(node->settings.name, identity);
    snprintf(text, UPSTREAM_CLAIM_ID_BYTES, "%016llx", (unsigned long long)identity);
    return str_from_c(text);
}

/* Several links may do this at once, and the first one wins. The number is small enough for JSON. */
bool upstream_claim_create_identity(struct bridge_host *host)
{
    const struct node *node = host->site.broker->node;
    uint8_t bytes[2 * ENTRY_BYTES];
    struct writer w = writer_of(bytes, sizeof bytes);
    size_t mark = table_begin_nested(&w, STR("value"), 'F');

    if (find_identity(node) || peers_have_older(node, PEER_VERSION_0_12))
        return false;
    table_put_i64(&w, STR("number"), (int64_t)(token_generate() >> 11));
    if (!node->agreed)
        table_put_longstr(&w, STR("node"), node->settings.name);
    table_end(&w, mark);
    change_parameter(host, IDENTITY_NAME, writer_text(&w), SETTING_MUST_BE_NEW);
    return true;
}
