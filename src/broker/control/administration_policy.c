/* SPDX-License-Identifier: Apache-2.0 */
/* Policies and parameters: checked, and put into one form. */
#include "broker/control/administration.h"

#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/limits/share.h"
#include "broker/policy/policy.h"
#include "broker/policy/queue_controls.h"
#include "broker/state/peers.h"
#include "core/validation.h"

/* ---- how many ---- */

/* The parameters of all components are of one kind, and have their component as the name. */
static uint64_t count_alike(const struct setting_set *settings, const struct catalog_setting *like)
{
    const struct setting *each;
    struct hamt_iter iter;
    uint64_t count = 0;

    if (like->kind != SETTING_PARAMETER)
        return settings->kinds[like->kind].entries.count;
    settings_iter_init(&iter, settings, SETTING_PARAMETER);
    while ((each = setting_next(&iter)))
        count += str_equals(each->name, like->name);
    return count;
}

static bool has_room(const struct node *node, struct str vhost,
                     const struct catalog_setting *wanted, uint64_t limit)
{
    const struct vhost *each;
    struct hamt_iter iter;
    uint64_t count = 0;

    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while ((each = catalog_next_vhost(&iter))) {
        const struct setting_set *settings = catalog_view(each)->settings;
        count += count_alike(settings, wanted);
        if (str_equals(each->name, vhost) &&
            settings_find(settings, wanted->kind, wanted->name, wanted->second))
            return true;
    }
    return count < limit;
}

/* A change is checked like a new setting, since it may make an old one larger. */
static int check_share(struct node *node, struct str name, const struct catalog_setting *wanted,
                       struct refusal *refusal)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    int rc;

    reclaim_pin(node->reclaim, &pin);
    vhost = catalog_find_vhost(node->catalog, name);
    rc = vhost ? share_check_definition(vhost, catalog_view(vhost), wanted->value.len, refusal) : 0;
    reclaim_unpin(node->reclaim, &pin);
    return rc;
}

int parameters_check_count(struct node *node, struct str vhost,
                           const struct catalog_setting *wanted, uint64_t limit,
                           struct refusal *refusal)
{
    struct str component = wanted->kind == SETTING_PARAMETER         ? wanted->name
                           : wanted->kind == SETTING_POLICY          ? STR("policy")
                           : wanted->kind == SETTING_OPERATOR_POLICY ? STR("operator_policy")
                                                                     : STR("vhost-limits");
    struct reclaim_pin pin;
    bool fits;

    if ((wanted->kind == SETTING_PARAMETER || wanted->kind == SETTING_POLICY) &&
        check_share(node, vhost, wanted, refusal) != 0)
        return ERR_REFUSED;
    if (limit == NO_LIMIT)
        return 0;
    reclaim_pin(node->reclaim, &pin);
    fits = has_room(node, vhost, wanted, limit);
    reclaim_unpin(node->reclaim, &pin);
    if (fits)
        return 0;
    return validation_refuse(refusal, "component %.*s is limited to %llu", STR_ARG(component),
                             (unsigned long long)limit);
}

int parameters_check_room(struct node *node, struct str vhost, enum setting_kind kind,
                          struct str name, struct refusal *refusal)
{
    const struct limits *limits = node_limits(node);
    const struct catalog_setting wanted = {.kind = kind, .name = name, .second = STR("")};
    uint64_t limit = kind == SETTING_POLICY            ? limits->policies_max
                     : kind == SETTING_OPERATOR_POLICY ? limits->operator_policies_max
                                                       : limits->vhost_limits_max;

    return parameters_check_count(node, vhost, &wanted, limit, refusal);
}

/* ---- policies ---- */

/* The four entries that count, defaults too, so that equal policies have equal settings. */
static void write_policy(struct str from, struct writer *to)
{
    struct table_value priority = {.tag = 'l'};
    struct policy_value value;

    policy_read(from, &value);
    (void)table_find(from, STR("priority"), &priority);
    table_put_longstr(to, STR("pattern"), value.pattern);
    table_put_table(to, STR("definition"), value.definition);
    table_put(to, STR("priority"), &priority);
    table_put_longstr(to, STR("apply-to"), value.apply_to);
}

/* In RabbitMQ's words, for searches. */
static void log_put(enum setting_kind kind, struct str vhost, struct str name, struct str setting)
{
    struct policy_value value;

    policy_read(setting, &value);
    log_info(kind == SETTING_POLICY ? "Successfully set policy"
                                    : "Successfully set operator policy",
             "'%.*s' matching %.*s names in virtual host '%.*s' using pattern '%.*s'",
             STR_ARG(name), STR_ARG(value.apply_to), STR_ARG(vhost), STR_ARG(value.pattern));
}

/* Before 0.12.0 no policy had these keys, and no operator policy had "history". */
#define KEYS_OF_0_12                                                                               \
    "max-prefetch dead-letter-on-delete "                                                          \
    "deduplication-window last-value-key "                                                         \
    "undo-window max-delayed-bytes recent-history-length cache-size alert-length "                 \
    "alert-message-age alert-min-consumers alert-silence"

int policies_check_cluster(const struct node *node, enum setting_kind kind, struct str setting,
                           struct refusal *refusal)
{
    struct str new_keys =
        kind == SETTING_OPERATOR_POLICY ? STR("history " KEYS_OF_0_12) : STR(KEYS_OF_0_12);
    struct policy_value policy;
    struct table_value value;
    struct table_iter iter;
    struct str key;

    policy_read(setting, &policy);
    if (node->settings.denies_mirroring && table_find(policy.definition, STR("ha-mode"), &value))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "deprecated_features.permit.classic_queue_mirroring = false forbids ha-mode");
    if (!peers_have_older(node, PEER_VERSION_0_12))
        return 0;
    table_iter_init(&iter, policy.definition);
    while (table_next(&iter, &key, &value))
        if (str_has_word(new_keys, key))
            return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                          "%.*s in %s needs version 0.12.0 on all nodes: upgrade the cluster first",
                          STR_ARG(key), kind == SETTING_POLICY ? "a policy" : "an operator policy");
    return 0;
}

int policies_put(struct node *node, const struct identity *by, struct str vhost,
                 enum setting_kind kind, struct str name, struct str value, bool *was_there,
                 struct refusal *refusal)
{
    struct catalog_setting setting = {.kind = kind, .name = name};
    size_t size = value.len + 100;
    struct writer w;
    int rc;

    if (parameters_check_room(node, vhost, kind, name, refusal) != 0 ||
        policy_check(kind, name, value, refusal) != 0 ||
        policies_check_cluster(node, kind, value, refusal) != 0)
        return ERR_REFUSED;
    w = writer_of(mem_alloc(size), size);
    write_policy(value, &w);
    setting.value = str_of(w.start, writer_len(&w));
    rc = w.failed ? ERR_TOO_BIG : setting_put(node, by, vhost, &setting, was_there);
    if (rc == 0)
        log_put(kind, vhost, name, setting.value);
    mem_free(w.start);
    return rc;
}

/* ---- parameters ---- */

static int check_limits(const struct node *node, struct str limits, struct refusal *refusal)
{
    struct table_value value;
    struct table_iter iter;
    struct str name;
    char term[100];

    table_iter_init(&iter, limits);
    while (table_next(&iter, &name, &value)) {
        table_term_text(&value, term, sizeof term);
        if (!str_equals(name, STR("max-connections")) && !str_equals(name, STR("max-queues")) &&
            !str_equals(name, STR(LIMIT_PUBLISH_RATE)) && !str_equals(name, STR(LIMIT_BYTES)))
            return validation_refuse(refusal, "Unrecognised terms [{<<\"%.*s\">>,%s}] in limits",
                                     STR_ARG(name), term);
        if (!table_tag_is_integer(value.tag))
            return validation_refuse(refusal, "%.*s should be a number, actually was %s",
                                     STR_ARG(name), term);
        if (str_equals(name, STR(LIMIT_BYTES)) &&
            share_check_limit(node, value.integer, refusal) != 0)
            return ERR_REFUSED;
    }
    return 0;
}

int parameters_put(struct node *node, const struct identity *by, struct str vhost,
                   struct str component, struct str name, struct str value, bool *was_there,
                   struct refusal *refusal)
{
    const struct catalog_setting limits = {.kind = SETTING_VHOST_LIMITS, .value = value};

    if (str_equals(component, STR("policy")))
        return refuse(refusal, REFUSAL_PRECONDITION_FAILED,
                      "policies may not be set using this method");
    if (str_equals(component, STR("operator_policy")))
        return policies_put(node, by, vhost, SETTING_OPERATOR_POLICY, name, value, was_there,
                            refusal);
    if (!str_equals(component, STR("vhost-limits")))
        return validation_refuse(refusal, "component %.*s not found", STR_ARG(component));
    if (parameters_check_room(node, vhost, SETTING_VHOST_LIMITS, STR(""), refusal) != 0 ||
        check_limits(node, value, refusal) != 0)
        return ERR_REFUSED;
    return setting_put(node, by, vhost, &limits, was_there);
}
