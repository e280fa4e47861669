/* SPDX-License-Identifier: Apache-2.0 */
/* Queues behind a divided exchange are found by their names; clients name the exchange and mean one of them. */
#include "broker/exchange/divided.h"

#include "broker/policy/policy.h"
#include "broker/session/far.h"

#include <ctype.h>
#include <stdio.h>

/* A queue's number has at most nine digits, so that it fits 32 bits. */
#define DIGIT_WORTH_MAX 100000000U
#define RANK_REMOTE (UINT64_C(1) << 32)

/* ---- names ---- */

struct str divided_name(struct str node, struct str exchange, uint32_t number,
                        char text[DIVIDED_NAME_MAX])
{
    int len = snprintf(text, DIVIDED_NAME_MAX, DIVIDED_QUEUE_PREFIX "%.*s - %.*s - %u",
                       STR_ARG(exchange), STR_ARG(node), number);
    return len < (int)DIVIDED_NAME_MAX ? str_of(text, (size_t)len) : STR("");
}

bool divided_has_made(const struct binding *binding)
{
    const size_t begin = sizeof DIVIDED_QUEUE_PREFIX - 1;
    struct str name = binding->destination;

    if (binding->kind != DESTINATION_QUEUE || !str_starts_with(name, STR(DIVIDED_QUEUE_PREFIX)))
        return false;
    name = str_of(name.data + begin, name.len - begin);
    return str_starts_with(name, binding->source) &&
           str_starts_with(str_of(name.data + binding->source.len, name.len - binding->source.len),
                           STR(" - "));
}

bool divided_read_number(const struct binding *binding, uint32_t *number)
{
    struct str name = binding->destination;
    uint32_t factor = 1;

    if (!divided_has_made(binding))
        return false;
    /* The name's prefix ends this loop at the latest. */
    for (*number = 0; isdigit((unsigned char)name.data[name.len - 1]); factor *= 10) {
        if (factor > DIGIT_WORTH_MAX)
            return false;
        *number += factor * (uint32_t)(name.data[--name.len] - '0');
    }
    return factor > 1 && str_equals(str_of(name.data + name.len - 3, 3), STR(" - "));
}

/* Returns the queue with the number 0, or NULL. This node's comes first, and an unreachable one last. */
static const struct queue_record *find_first(const struct node *node, const struct vhost_view *view,
                                             const struct exchange *exchange)
{
    char text[DIVIDED_NAME_MAX];
    const struct queue_record *queue =
        view_find_queue(view, divided_name(node->settings.name, exchange->name, 0, text));
    const struct binding *binding;
    struct hamt_iter iter;
    uint32_t number;

    hamt_iter_init(&iter, &exchange->bindings_from);
    while ((!queue || far_is_unlinked(node, queue->ref)) && (binding = view_next_binding(&iter)))
        if (divided_read_number(binding, &number) && number == 0)
            queue = view_find_queue(view, binding->destination);
    return queue;
}

/* ---- by the name of the exchange ---- */

/* NULL: it is an ordinary name. Few queues have the name of an exchange, so that is looked at first. */
static const struct exchange *find_divided(struct broker_shard *here, const struct vhost_view *view,
                                           struct str name)
{
    const struct exchange *exchange;
    struct division division;

    if (LIKELY(!policies_divide(&here->policies, view)))
        return NULL;
    exchange = view_find_exchange(view, name);
    return exchange && policy_divides(&here->policies, view, name, &division) ? exchange : NULL;
}

static uint64_t rank_of(const struct node *node, struct queue_ref queue)
{
    uint64_t count;

    if (queue.shard == node_link_shard(node))
        return RANK_REMOTE + far_is_unlinked(node, queue);
    count = shared_numbers_get(&node->brokers[queue.shard]->queues.table->consumers, queue);
    return count == SHARED_NUMBER_NONE ? 0 : count;
}

struct str divided_rank_queues(struct broker_shard *here, const struct vhost *vhost,
                               struct str name, uint64_t *least)
{
    const struct vhost_view *view = broker_view(here, vhost);
    const struct exchange *exchange = find_divided(here, view, name);
    const struct binding *binding;
    struct hamt_iter iter;
    struct str best = name;

    *least = UINT64_MAX;
    if (LIKELY(!exchange))
        return name;
    hamt_iter_init(&iter, &exchange->bindings_from);
    while ((binding = view_next_binding(&iter))) {
        uint64_t count =
            divided_has_made(binding) ? rank_of(here->node, binding->target.queue) : UINT64_MAX;
        if (count < *least ||
            (count == *least && count != UINT64_MAX && str_compare(binding->destination, best) < 0))
            *least = count, best = binding->destination;
    }
    return best;
}

struct str divided_queue_to_read(struct broker_shard *here, const struct vhost *vhost,
                                 struct str name)
{
    uint64_t least;

    return divided_rank_queues(here, vhost, name, &least);
}

const struct queue_record *divided_first_queue(struct broker_shard *here, const struct vhost *vhost,
                                               struct str name)
{
    const struct vhost_view *view = broker_view(here, vhost);
    const struct exchange *exchange = find_divided(here, view, name);
    return exchange ? find_first(here->node, view, exchange) : NULL;
}

int check_undivided(struct broker_shard *here, struct requester by, const struct vhost *vhost,
                    struct str name, const char *verb, struct refusal *refusal)
{
    if (!by.connection || !divided_first_queue(here, vhost, name))
        return 0;
    return refuse(refusal, REFUSAL_PRECONDITION_FAILED, "Can't %s sharded queue: <<\"%.*s\">>",
                  verb, STR_ARG(name));
}
