/* SPDX-License-Identifier: Apache-2.0 */
/* Which bridges should exist, and on which node and shard: read from parameters and policies. */
#include "auth/user/grants.h"
#include "auth/user/pattern.h"
#include "base/mem.h"
#include "broker/state/peer_versions.h"
#include "links/client/address.h"
#include "links/run/component.h"
#include "links/run/forwarding.h"
#include "links/run/host.h"
#include "links/run/queue_cleanup.h"
#include "links/run/queue_move.h"

/* ---- where ---- */

static uint64_t id_of(const struct bridge_kind *kind, struct str vhost, struct str name)
{
    return str_hash(name, str_hash(vhost, str_hash(str_from_c(kind->title), 0)));
}

uint64_t shovel_id(struct str vhost, struct str name)
{
    return id_of(&shovel_kind, vhost, name);
}

uint64_t federation_link_id(const struct bridge_kind *kind, struct str vhost, struct str name,
                            struct str upstream, struct str upstream_name)
{
    return str_hash(upstream_name, str_hash(upstream, id_of(kind, vhost, name)));
}

static bool is_of_this_shard(const struct bridge_host *host, uint64_t id)
{
    return (id >> 32) % host->site.broker->node->settings.shards == host->site.broker->shard->id;
}

static uint64_t rank_of(uint32_t home, uint64_t id)
{
    return str_hash(str_of(&home, sizeof home), id);
}

static bool can_run(const struct node *node, uint32_t home, uint32_t needed_version)
{
    struct peer_facts facts;

    return !peer_find(node, home, &facts) || (!facts.is_witness && facts.version >= needed_version);
}

/* Rendezvous hashing over the nodes that are up: they agree without a word, and only the bridges of a lost node move.
 * While nodes disagree about who is up, a bridge may run twice: two consumers of one queue, which loses nothing. */
static bool is_of_this_node(const struct node *node, uint64_t id, uint32_t needed_version)
{
    uint32_t count = atomic_load(&node->peers.count);

    /* The other nodes pass over an upgraded node until it has stated its version. */
    if (needed_version > 0 && node->agreed && !can_run(node, node->home, needed_version))
        return false;
    for (uint32_t i = 0; i < count; i++)
        if (peer_is_up(node, i) && rank_of(peer_home(node, i), id) > rank_of(node->home, id) &&
            can_run(node, peer_home(node, i), needed_version))
            return false;
    return true;
}

/* The entries of a parameter's table or list. */
static struct str value_of(const struct setting *parameter)
{
    struct table_value value;

    return parameter && table_find(parameter->value, STR("value"), &value) &&
                   strchr("FA", value.tag)
               ? value.bytes
               : STR("");
}

static struct str author_of(const struct setting *parameter)
{
    return parameter ? definition_text(parameter->value, COMPONENT_AUTHOR, STR("")) : STR("");
}

/* A URI without a user acts for the author, whose permissions its end checks. One that names a user needs no password
 * either, so it must not outlast the author's access. */
static bool borrows_user(const struct node *node, const struct bridge_plan *plan, const char *key)
{
    size_t count = key ? definition_uri_count(plan->definition, key) : 0;

    for (size_t i = 0; i < count; i++) {
        char why[URI_ERROR_MAX];
        const struct vhost *vhost;
        struct address address;

        if (address_parse(definition_uri(plan->definition, key, i), &address, why) != 0 ||
            !address.uri.has_user || !address_enters_other_vhost(&address, plan->vhost->name))
            continue;
        vhost = catalog_find_vhost(node->catalog, str_from_c(address.uri.vhost));
        if (!vhost || !grants_exist(catalog_view(vhost), plan->author))
            return true;
    }
    return false;
}

static void check_author(const struct bridge_host *host, struct bridge_plan *plan)
{
    const struct node *node = host->site.broker->node;

    if (plan->author.len > 0 && (borrows_user(node, plan, plan->kind->source_key) ||
                                 borrows_user(node, plan, plan->kind->destination_key)))
        plan->objection = "The user who wrote this link has no access to a vhost that its URIs "
                          "name; grant it, or have an administrator write the link again";
}

/* ---- federation ---- */

/* An exchange or a queue with a policy. */
struct federated {
    struct bridge_host *host;
    const struct vhost_view *view;
    struct bridge_plan plan; /* without the upstream */
    plan_visitor *visit;     /* It gets each link. */
    void *context;
};

/* A member of an upstream set. Its texts are empty for a link that is of no set. */
struct set_member {
    struct str overrides;
    struct str author; /* of the set */
};
#define NO_MEMBER ((struct set_member){STR(""), STR("")})

/* An upstream that names its queue or exchange lends its login to other users for that one only. */
static bool misuses_login(const struct set_member *member, const struct setting *upstream,
                          const char *key)
{
    struct str named = definition_bytes(value_of(upstream), key);

    return member->author.len > 0 && !str_equals(member->author, author_of(upstream)) &&
           named.data && !str_equals(definition_text(member->overrides, key, named), named);
}

/* Each key is written once, so that the order of the definition's entries means nothing. */
static void write_with_overrides(struct writer *w, struct str own, struct str overrides)
{
    struct table_value value;
    struct table_iter iter;
    struct str name;

    writer_str(w, overrides);
    for (table_iter_init(&iter, own); table_next(&iter, &name, &value);)
        if (!table_find(overrides, name, &(struct table_value){0}))
            table_put(w, name, &value);
}

static void want_link(const struct federated *object, struct str upstream, struct set_member member)
{
    struct bridge_plan plan = object->plan;
    bool is_queue = plan.kind == &queue_link_kind;
    const struct setting *parameter = upstream.len > UINT8_MAX
                                          ? NULL
                                          : settings_find(object->view->settings, SETTING_PARAMETER,
                                                          STR(COMPONENT_UPSTREAM), upstream);
    const char *key = is_queue ? "queue" : "exchange";
    bool has_own_uri = definition_uri_count(member.overrides, "uri") > 0;
    struct str overrides = member.overrides;
    struct str own = value_of(parameter);
    struct writer w;

    if (own.len == 0)
        return;
    w = writer_of(mem_alloc(overrides.len + own.len), overrides.len + own.len);
    write_with_overrides(&w, own, overrides);
    plan.upstream = upstream;
    plan.definition = writer_text(&w);
    plan.author = has_own_uri ? member.author : author_of(parameter);
    check_author(object->host, &plan);
    if (!has_own_uri && misuses_login(&member, parameter, key))
        plan.objection = "A policymaker's upstream set needs its own 'uri' to override the queue "
                         "or exchange of another user's upstream";
    object->visit(object->context, &plan,
                  federation_link_id(plan.kind, plan.vhost->name, plan.name, upstream,
                                     definition_text(plan.definition, key, plan.name)));
    mem_free(w.start);
}

static void want_matching(const struct federated *object, struct str expression)
{
    const struct setting *parameter;
    struct pattern pattern;
    struct hamt_iter iter;
    uint32_t shared_steps = PATTERN_SHARED_STEPS;
    char error[100];

    settings_iter_init(&iter, object->view->settings, SETTING_PARAMETER);
    if (pattern_init_counted(&pattern, expression, error, sizeof error) == 0)
        while ((parameter = setting_next(&iter)))
            if (str_equals(parameter->name, STR(COMPONENT_UPSTREAM)) &&
                pattern_matches_counted(&pattern, parameter->second, &shared_steps))
                want_link(object, parameter->second, NO_MEMBER);
    pattern_fini(&pattern);
}

static void want_set(const struct federated *object, struct str name)
{
    const struct setting *set;
    struct table_value member;
    struct table_iter iter;

    if (str_equals(name, STR("all"))) {
        want_matching(object, STR(".*"));
        return;
    }
    set =
        settings_find(object->view->settings, SETTING_PARAMETER, STR(COMPONENT_UPSTREAM_SET), name);
    table_iter_init(&iter, value_of(set));
    while (array_next(&iter, &member))
        if (member.tag == 'F')
            want_link(object, definition_text(member.bytes, "upstream", STR("")),
                      (struct set_member){member.bytes, author_of(set)});
}

static void follow_policy(const struct federated *object, enum type_bit type)
{
    struct policy_match policy;
    struct str text;

    if (!policy_find(&object->host->site.broker->policies, object->view, type, object->plan.name,
                     &policy))
        return;
    if (table_find_longstr(policy.definition, STR("federation-upstream"), &text))
        want_link(object, text, NO_MEMBER);
    else if (table_find_longstr(policy.definition, STR("federation-upstream-set"), &text) &&
             text.len <= UINT8_MAX)
        want_set(object, text);
    else if (table_find_longstr(policy.definition, STR("federation-upstream-pattern"), &text))
        want_matching(object, text);
}

static void walk_exchanges(struct federated object)
{
    const struct exchange *exchange;
    struct hamt_iter iter;

    object.plan.kind = &exchange_link_kind;
    hamt_iter_init(&iter, &object.view->exchanges);
    while ((exchange = view_next_exchange(&iter))) {
        object.plan.name = exchange->name;
        object.plan.incarnation = exchange->incarnation;
        if (exchange->name.len > 0 && !exchange->internal &&
            is_of_this_shard(object.host, exchange->name_hash))
            follow_policy(&object, TYPE_EXCHANGE);
    }
}

static struct federated exchange_of(struct bridge_host *host, struct vhost *vhost, struct str name,
                                    plan_visitor *visit, void *context)
{
    return (struct federated){host,
                              catalog_view(vhost),
                              {.kind = &exchange_link_kind, .vhost = vhost, .name = name},
                              visit,
                              context};
}

void plans_visit_exchange(struct bridge_host *host, struct vhost *vhost, struct str name,
                          plan_visitor *visit, void *context)
{
    const struct federated object = exchange_of(host, vhost, name, visit, context);

    if (!object.view->deleted && view_find_exchange(object.view, name))
        follow_policy(&object, TYPE_EXCHANGE);
}

void plans_visit_upstream(struct bridge_host *host, struct vhost *vhost, struct str name,
                          struct str upstream, plan_visitor *visit, void *context)
{
    const struct federated object = exchange_of(host, vhost, name, visit, context);

    if (!object.view->deleted)
        want_link(&object, upstream, NO_MEMBER);
}

/* A queue's link runs on the queue's shard, where it sees the consumers. The queue of an exchange's link has none. */
static void walk_queues(struct federated object)
{
    const struct broker_shard *broker = object.host->site.broker;
    const struct queue_record *queue;
    struct hamt_iter iter;

    object.plan.kind = &queue_link_kind;
    hamt_iter_init(&iter, &object.view->queues);
    while ((queue = view_next_queue(&iter))) {
        object.plan.name = queue->name;
        object.plan.incarnation = queue->ref.incarnation;
        if (queue->ref.shard == broker->shard->id && queue_home(queue) == broker->node->home &&
            !queue->exclusive && queue->ref.type != QUEUE_STREAM &&
            !definition_says(queue->arguments, "x-internal-purpose", "federation"))
            follow_policy(&object, type_bit_of(queue->ref.type));
    }
}

/* What the policies with a key of federation apply to, as bits of enum type_bit. */
static unsigned federated_types(const struct vhost_view *view)
{
    const struct setting *setting;
    struct policy_value policy;
    struct hamt_iter iter;
    unsigned types = 0;

    settings_iter_init(&iter, view->settings, SETTING_POLICY);
    while ((setting = setting_next(&iter))) {
        policy_read(setting->value, &policy);
        if (definition_bytes(policy.definition, "federation-upstream").data ||
            definition_bytes(policy.definition, "federation-upstream-set").data ||
            definition_bytes(policy.definition, "federation-upstream-pattern").data)
            types |= policy_types(policy.apply_to);
    }
    return types;
}

/* ---- shovels ---- */

/* All bridges of a vhost's migration run on one shard, where they share connections and state. */
static uint64_t migration_place(const struct vhost *vhost)
{
    return shovel_id(vhost->name, STR(MIGRATION_NAME));
}

static void want_migration(struct bridge_host *host, struct bridge_plan plan,
                           const struct bridge_kind *kind, struct str name)
{
    uint64_t place = migration_place(plan.vhost);
    uint32_t version = shovel_needed_version(plan.definition);

    plan.kind = kind;
    plan.name = name;
    if (is_of_this_shard(host, place))
        host_want(host, &plan, shovel_id(plan.vhost->name, name),
                  is_of_this_node(host->site.broker->node, place, version));
}

static void want_forwarding(struct bridge_host *host, const struct bridge_plan *plan)
{
    want_migration(host, *plan, &forwarding_kind, STR(MIGRATION_NAME));
    if (!forwarding_find(host, plan->vhost))
        return;
    want_migration(host, *plan, &inbound_kind, STR(FORWARDING_INBOUND));
    want_migration(host, *plan, &outbound_kind, STR(FORWARDING_OUTBOUND));
}

/* Before 0.12.0, import-from made ordinary shovels, which a later run redefines. They already run on the migration's shard
 * and node, because only there does the successor wait for their last offset. An older node chooses the node by the
 * shovel's id, so all nodes do that until the upgrade has ended. */
static void want_older_import(struct bridge_host *host, const struct bridge_plan *plan, uint64_t id)
{
    const struct node *node = host->site.broker->node;
    uint64_t place = migration_place(plan->vhost);
    bool is_upgraded = peer_versions_lowest_stated(node) >= PEER_VERSION_0_12;

    if (is_of_this_shard(host, place))
        host_want(host, plan, id,
                  is_of_this_node(node, is_upgraded ? place : id,
                                  shovel_needed_version(plan->definition)));
}

static void want_shovel(struct bridge_host *host, struct vhost *vhost, struct str name,
                        struct str definition, struct str author)
{
    struct bridge_plan plan = {
        .kind = &shovel_kind,
        .vhost = vhost,
        .name = name,
        .definition = definition,
        .author = author,
        .incarnation = vhost ? vhost->incarnation : 0,
    };
    const struct node *node = host->site.broker->node;
    uint64_t id = shovel_id(vhost ? vhost->name : STR(""), name);

    check_author(host, &plan);
    if (vhost && shovel_is_forwarding(definition))
        want_forwarding(host, &plan);
    else if (vhost && definition_bytes(definition, "migration").data)
        want_migration(host, plan, &queue_move_kind, name);
    else if (vhost && shovel_is_of_move(name))
        want_older_import(host, &plan, id);
    else if (is_of_this_shard(host, id))
        host_want(host, &plan, id,
                  !vhost || is_of_this_node(node, id, shovel_needed_version(definition)));
}

static void want_federated(void *context, const struct bridge_plan *plan, uint64_t id)
{
    struct bridge_host *host = context;

    host_want(host, plan, id,
              plan->kind == &queue_link_kind || is_of_this_node(host->site.broker->node, id, 0));
}

static void walk_vhost(struct bridge_host *host, struct vhost *vhost)
{
    const struct federated object = {
        host, catalog_view(vhost), {.vhost = vhost}, want_federated, host};
    const struct setting *parameter;
    bool has_upstreams = false;
    struct hamt_iter iter;
    unsigned types;

    if (object.view->deleted)
        return;
    settings_iter_init(&iter, object.view->settings, SETTING_PARAMETER);
    while ((parameter = setting_next(&iter))) {
        has_upstreams |= str_equals(parameter->name, STR(COMPONENT_UPSTREAM));
        if (str_equals(parameter->name, STR(COMPONENT_SHOVEL)))
            want_shovel(host, vhost, parameter->second, value_of(parameter), author_of(parameter));
    }
    types = has_upstreams ? federated_types(object.view) : 0;
    if (types & TYPE_EXCHANGE)
        walk_exchanges(object);
    if (types & ~(unsigned)TYPE_EXCHANGE)
        walk_queues(object);
}

/* A claim without a link goes to the shard and the node that would run that link. The claim of a deleted vhost is only dropped,
 * because the logins of its upstreams are gone. */
static void walk_claims(struct bridge_host *host)
{
    const struct node *node = host->site.broker->node;
    const struct setting *parameter;
    struct upstream_claim claim;
    struct hamt_iter iter;

    settings_iter_init(&iter, catalog_settings(node->catalog), SETTING_GLOBAL_PARAMETER);
    while ((parameter = setting_next(&iter))) {
        struct vhost *vhost;

        if (!upstream_claim_read(node, parameter, &claim) || host_find(host, claim.link_id) ||
            !is_of_this_node(node, claim.link_id, 0))
            continue;
        vhost = catalog_find_vhost(node->catalog, claim.vhost);
        if (!vhost && is_of_this_shard(host, claim.link_id))
            upstream_claim_drop(host, claim.link_id);
        else if (vhost && is_of_this_shard(host, view_hash(catalog_view(vhost), claim.exchange)))
            queue_cleanup_resume(host, vhost, &claim);
    }
}

void plans_walk(struct bridge_host *host)
{
    struct table_value definition;
    struct table_iter shovels;
    struct hamt_iter vhosts;
    struct vhost *vhost;
    struct str name;

    if (host->site.broker->node->settings.is_witness)
        return;
    table_iter_init(&shovels, host->site.settings->static_shovels);
    while (table_next(&shovels, &name, &definition))
        want_shovel(host, NULL, name, definition.bytes, STR(""));
    hamt_iter_init(&vhosts, catalog_vhosts(host->site.broker->node->catalog));
    while ((vhost = catalog_next_vhost(&vhosts)))
        walk_vhost(host, vhost);
    walk_claims(host);
}
