/* SPDX-License-Identifier: Apache-2.0 */
/* All divided exchanges of a vhost, or of the node, follow their policies, one after the other. */
#include "base/arena.h"
#include "base/array.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/exchange/divided.h"
#include "broker/policy/policy.h"
#include "io/call.h"

#include <errno.h>

#define TIMEOUT_MS 30000U

/* ---- one exchange ---- */

/* Owner: who asked, or when he has given up the call. Freed by: its owner. */
struct follow_call {
    struct call call;
    struct str vhost;
    struct str exchange;
    bool has_joined;
    char text[];
};

static void on_given_up(struct call *call)
{
    mem_free(CONTAINER_OF(call, struct follow_call, call));
}

static void on_followed(struct operation *operation, struct broker_shard *here)
{
    struct follow_call *self = operation->context;

    (void)here;
    call_end(&self->call, 0);
}

static void start(struct call *call, struct shard *shard)
{
    struct follow_call *self = CONTAINER_OF(call, struct follow_call, call);
    struct broker_shard *here = broker_of(shard);
    struct vhost *vhost = catalog_find_vhost(here->node->catalog, self->vhost);

    if (!vhost) {
        call_end(call, 0);
        return;
    }
    divided_follow_start(
        here, &(struct divided_follow){.operation = {.done = on_followed, .context = self},
                                       .vhost = vhost,
                                       .exchange = self->exchange,
                                       .progress.has_joined = self->has_joined});
}

static int follow(struct node *node, struct str vhost, struct str exchange, bool has_joined)
{
    struct follow_call *self = mem_alloc_zero(sizeof *self + vhost.len + exchange.len);
    char *at = self->text;
    int rc;

    self->call.ended = on_given_up;
    self->has_joined = has_joined;
    self->vhost = str_place(vhost, &at);
    self->exchange = str_place(exchange, &at);
    rc = call_wait(&self->call, node->shards->shards[CATALOG_SHARD], start, TIMEOUT_MS);
    if (rc != -ETIMEDOUT)
        mem_free(self);
    return rc;
}

/* ---- which exchanges ---- */

struct names {
    struct arena arena;
    struct str *all;
    uint32_t count;
    uint32_t capacity;
};

static void add_name(struct names *names, struct str name)
{
    ARRAY_RESERVE(names->all, names->capacity, names->count + 1, 16);
    names->all[names->count++] = arena_copy(&names->arena, name);
}

static void names_fini(struct names *names)
{
    arena_fini(&names->arena);
    mem_free(names->all);
}

/* As policies_divide, without compiling them all for this one question. */
static bool has_divisions(const struct vhost_view *view)
{
    const struct setting *setting;
    struct policy_value policy;
    struct table_value value;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->settings->kinds[SETTING_POLICY].entries);
    while ((setting = setting_next(&iter))) {
        policy_read(setting->value, &policy);
        if (table_find(policy.definition, STR("shards-per-node"), &value))
            return true;
    }
    return false;
}

static void add_divided(const struct vhost_view *view, struct names *names)
{
    struct policy_cache policies = {0};
    const struct exchange *exchange;
    struct division division;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->exchanges);
    while ((exchange = view_next_exchange(&iter)))
        if (policy_divides(&policies, view, exchange->name, &division))
            add_name(names, exchange->name);
    policy_cache_fini(&policies);
}

/* Exchanges that are bound to queues made for them: perhaps no policy divides them any more. Some come several times. */
static void add_bound(const struct vhost_view *view, struct names *names)
{
    const struct queue_record *queue;
    const struct binding *binding;
    struct hamt_iter queues;
    struct hamt_iter bindings;

    hamt_iter_init(&queues, &view->queues);
    while ((queue = view_next_queue(&queues))) {
        if (LIKELY(!str_starts_with(queue->name, STR(DIVIDED_QUEUE_PREFIX))))
            continue;
        hamt_iter_init(&bindings, &queue->bindings_to);
        while ((binding = view_next_binding_to(view, &bindings)))
            if (divided_has_made(binding))
                add_name(names, binding->source);
    }
}

static void follow_in_vhost(struct node *node, struct str vhost, bool has_joined)
{
    struct names names = {0};
    const struct vhost *found;
    struct reclaim_pin pin;
    int rc = 0;

    reclaim_pin(node->reclaim, &pin);
    found = catalog_find_vhost(node->catalog, vhost);
    if (found && has_divisions(catalog_view(found)))
        add_divided(catalog_view(found), &names);
    if (found)
        add_bound(catalog_view(found), &names);
    reclaim_unpin(node->reclaim, &pin);
    for (uint32_t i = 0; i < names.count && rc == 0; i++)
        rc = follow(node, vhost, names.all[i], has_joined);
    if (rc != 0)
        log_warn("cannot apply the sharding policies to all exchanges yet",
                 "vhost='%.*s' error='%s' next='the next start or change of a policy'",
                 STR_ARG(vhost), err_text(rc));
    names_fini(&names);
}

void vhost_follow_divisions(struct node *node, struct str vhost)
{
    follow_in_vhost(node, vhost, false);
}

void node_start_divisions(struct node *node, bool has_joined)
{
    struct names names = {0};
    struct reclaim_pin pin;
    struct hamt_iter iter;
    const struct vhost *vhost;

    reclaim_pin(node->reclaim, &pin);
    hamt_iter_init(&iter, catalog_vhosts(node->catalog));
    while ((vhost = catalog_next_vhost(&iter)))
        add_name(&names, vhost->name);
    reclaim_unpin(node->reclaim, &pin);
    for (uint32_t i = 0; i < names.count; i++)
        follow_in_vhost(node, names.all[i], has_joined);
    names_fini(&names);
}

void node_follow_divisions(struct node *node)
{
    node_start_divisions(node, false);
}
