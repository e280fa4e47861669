/* SPDX-License-Identifier: Apache-2.0 */
/* Of several entries for one policy the last counts, wherever each of them is put. */
#include "admin/definitions/definitions_late_policies.h"

#include "base/array.h"
#include "base/mem.h"
#include "broker/policy/policy.h"
#include "core/table.h"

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

static bool can_drop_messages(struct str definition)
{
    const struct str keys = STR("max-length max-length-bytes max-age message-ttl expires "
                                "delivery-limit dead-letter-exchange dead-letter-routing-key");
    struct table_value value;
    struct table_iter iter;
    struct str key;

    table_iter_init(&iter, definition);
    while (table_next(&iter, &key, &value))
        if (str_has_word(keys, key))
            return true;
    return false;
}

static bool has_queues(const struct node *node, struct str name)
{
    const struct vhost *vhost;
    struct reclaim_pin pin;
    bool has_any;

    if (!node)
        return false;
    reclaim_pin(node->reclaim, &pin);
    vhost = catalog_find_vhost(node->catalog, name);
    has_any = vhost && view_queue_count(catalog_view(vhost)) > 0;
    reclaim_unpin(node->reclaim, &pin);
    return has_any;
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
    policy_read(value, &policy);
    if (!can_drop_messages(policy.definition) || !has_queues(reader->node, vhost)) {
        reader_put(reader, vhost, kind, name, STR(""), value);
        return;
    }
    ARRAY_RESERVE(late->all, late->capacity, late->count + 1, 16);
    late->all[late->count++] = (struct late_policy){.vhost = str_dup(vhost),
                                                    .name = str_dup(name),
                                                    .value = str_dup(value),
                                                    .kind = kind,
                                                    .priority = policy.priority};
}

/* Between equal priorities, the first by name applies. */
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
