/* SPDX-License-Identifier: Apache-2.0 */
/* Of several entries for one policy the last counts, wherever each of them is put. */
#include "admin/definitions/definitions_late_policies.h"

#include "base/array.h"
#include "base/mem.h"
#include "broker/policy/argument_rules.h"
#include "broker/policy/policy.h"

#include <stdlib.h>

/* It owns its strings. */
struct late_policy {
    struct str vhost;
    struct str name;
    struct str value;
    enum setting_kind kind;
    double priority;
    bool is_replaced;
};

static bool has_same_text(struct str one, struct str other)
{
    return !one.data == !other.data && str_equals(one, other);
}

static bool may_drop_more(const struct queue_effective *now, const struct queue_effective *after)
{
    return after->max_length < now->max_length || after->max_bytes < now->max_bytes ||
           after->ttl_ms < now->ttl_ms || after->expires_ms < now->expires_ms ||
           after->delivery_limit < now->delivery_limit ||
           after->stream.max_age_ms < now->stream.max_age_ms ||
           !has_same_text(after->dead_letter_exchange, now->dead_letter_exchange) ||
           !has_same_text(after->dead_letter_key, now->dead_letter_key);
}

/* A vhost's compiled policies, without and with the imported one. endangers_queues makes and frees them. */
struct trial {
    struct policy_cache now;
    struct policy_cache after;
    struct policy_cache
        only_new; /* These two have no other policy of the kind, and so answer fast. */
    struct policy_cache only_stored;
};

static bool is_matched(struct policy_cache *only, const struct vhost_view *view,
                       const struct queue_record *queue)
{
    struct policy_match match;

    if (!only->draft->setting)
        return false;
    (void)policy_find(only, view, type_bit_of(queue->ref.type), queue->name, &match);
    return (only->draft->kind == SETTING_POLICY ? match.name : match.operator_name).len > 0;
}

static bool endangers_queue(struct trial *trial, const struct vhost_view *view,
                            const struct queue_record *queue)
{
    struct queue_effective now;
    struct queue_effective after;

    if (!is_matched(&trial->only_new, view, queue) && !is_matched(&trial->only_stored, view, queue))
        return false;
    now = policy_queue_effective(&trial->now, view, queue->name, queue->arguments);
    after = policy_queue_effective(&trial->after, view, queue->name, queue->arguments);
    return may_drop_more(&now, &after);
}

/* Returns whether the policy, if nothing else changed, would give a queue a lower limit or another dead-letter route. */
static bool endangers_queues(const struct vhost_view *view, enum setting_kind kind,
                             const struct setting *policy)
{
    const struct setting *stored = settings_find(view->settings, kind, policy->name, STR(""));
    struct trial trial = {.after.draft = &(struct policy_draft){kind, policy, false},
                          .only_new.draft = &(struct policy_draft){kind, policy, true},
                          .only_stored.draft = &(struct policy_draft){kind, stored, true}};
    const struct queue_record *queue;
    struct hamt_iter iter;

    if (stored && str_equals(stored->value, policy->value))
        return false;
    hamt_iter_init(&iter, &view->queues);
    do
        queue = view_next_queue(&iter);
    while (queue && !endangers_queue(&trial, view, queue));
    policy_cache_fini(&trial.now);
    policy_cache_fini(&trial.after);
    policy_cache_fini(&trial.only_new);
    policy_cache_fini(&trial.only_stored);
    return queue != NULL;
}

static bool must_be_late(const struct node *node, struct str vhost_name, enum setting_kind kind,
                         const struct setting *policy)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    bool is_late;

    if (!node)
        return false;
    reclaim_pin(node->reclaim, &pin);
    vhost = catalog_find_vhost(node->catalog, vhost_name);
    is_late = vhost && endangers_queues(catalog_view(vhost), kind, policy);
    reclaim_unpin(node->reclaim, &pin);
    return is_late;
}

void reader_put_policy(struct reader *reader, struct str vhost, enum setting_kind kind,
                       struct str name, struct str value)
{
    struct late_policies *late = &reader->late_policies;
    struct policy_value policy;

    for (uint32_t i = 0; i < late->count; i++)
        late->all[i].is_replaced |= late->all[i].kind == kind &&
                                    str_equals(late->all[i].name, name) &&
                                    str_equals(late->all[i].vhost, vhost);
    if (!must_be_late(reader->node, vhost, kind, &(struct setting){.name = name, .value = value})) {
        reader_put(reader, vhost, kind, name, STR(""), value);
        return;
    }
    policy_read(value, &policy);
    ARRAY_RESERVE(late->all, late->capacity, late->count + 1, 16);
    late->all[late->count++] = (struct late_policy){.vhost = str_dup(vhost),
                                                    .name = str_dup(name),
                                                    .value = str_dup(value),
                                                    .kind = kind,
                                                    .priority = policy.priority};
}

/* Sorts policies in the order in which queues choose among them (policy.c): by falling priority, then by name. */
static int compare(const void *left, const void *right)
{
    const struct late_policy *one = left;
    const struct late_policy *other = right;

    if (one->priority != other->priority)
        return one->priority > other->priority ? -1 : 1;
    return str_compare(one->name, other->name);
}

void reader_put_late_policies(struct reader *reader)
{
    struct late_policies *late = &reader->late_policies;

    if (late->count > 0)
        qsort(late->all, late->count, sizeof *late->all, compare);
    for (uint32_t i = 0; i < late->count; i++) {
        const struct late_policy *policy = &late->all[i];
        struct catalog_command command = {.kind = CATALOG_SETTING_PUT,
                                          .vhost = policy->vhost,
                                          .setting = {.kind = policy->kind,
                                                      .name = policy->name,
                                                      .second = STR(""),
                                                      .value = policy->value}};

        if (!policy->is_replaced && import_add(&reader->out->import, &command) != 0)
            lines_add(&reader->out->errors, "policy '%.*s' in vhost '%.*s': it is too large",
                      STR_ARG(policy->name), STR_ARG(policy->vhost));
        str_free(policy->vhost);
        str_free(policy->name);
        str_free(policy->value);
    }
    mem_free(late->all);
    *late = (struct late_policies){0};
}
