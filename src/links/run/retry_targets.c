/* SPDX-License-Identifier: Apache-2.0 */
/* A confirm speaks only for the queues that are bound and running. A return or a nack speaks for no queue. */
#include "links/run/retry_targets.h"

#include "base/array.h"
#include "base/mem.h"
#include "broker/session/deliver.h"

/* Of the snapshots that began before an answer, the last may have ended after it. */
#define SNAPSHOTS_BEFORE 2U

struct search {
    const struct forwarding *forwarding;
    enum mover_answer answer;
    unsigned age;
    bool is_late;
    struct route_result *here; /* the queues to which this broker would route the message now */
    struct retry_targets targets;
};

static void add(struct retry_targets *targets, struct retry_target target)
{
    target.queue = str_dup(target.queue);
    ARRAY_RESERVE(targets->all, targets->capacity, targets->count + 1, 4);
    targets->all[targets->count++] = target;
}

static const struct queue_record *find_local(const struct search *self, struct str name)
{
    return view_find_queue(catalog_view(self->forwarding->bridge.plan.vhost), name);
}

static bool is_routed_here(const struct search *self, struct str name)
{
    const struct queue_record *queue = find_local(self, name);

    return queue && forwarding_route_has(self->here, queue);
}

static bool was_down(const struct search *self, struct str name)
{
    for (unsigned age = 0; age <= self->age + SNAPSHOTS_BEFORE && age < FORWARDING_SNAPSHOTS; age++)
        if (topology_is_down(forwarding_snapshot(self->forwarding, age), name))
            return true;
    return false;
}

/* A returned message is routed by this broker again. */
static bool is_served_after_return(const struct search *self, struct str name)
{
    return self->answer == MOVER_RETURNED && !self->is_late &&
           (str_equals(name, STR(FORWARDING_TAP)) ||
            (forwarding_is_common_queue(self->forwarding, name) && is_routed_here(self, name)));
}

/* The other broker lists a route to this queue. */
static void consider_bound(struct search *self, struct topology_target queue)
{
    bool is_down = was_down(self, queue.name);
    struct retry_target target = {.queue = queue.name,
                                  .way = queue.is_certain ? RETRY_BY_NAME : RETRY_BY_ADDRESS,
                                  .is_reachable = !is_down,
                                  .awaits_evidence = self->answer == MOVER_NACKED && !is_down};

    if (is_served_after_return(self, queue.name))
        return;
    if (is_down && queue.is_certain && forwarding_is_common_queue(self->forwarding, queue.name))
        target.way = RETRY_HERE_BY_NAME;
    if (is_down || self->answer == MOVER_NACKED ||
        (self->answer == MOVER_RETURNED && queue.is_certain))
        add(&self->targets, target);
}

/* Only a deleted binding, or one of this broker, leads to this queue. */
static void consider_unbound(struct search *self, struct topology_target queue)
{
    const struct forwarding *forwarding = self->forwarding;
    struct retry_target target = {.queue = queue.name, .way = RETRY_HERE_BY_NAME};
    bool is_common = forwarding_is_common_queue(forwarding, queue.name);
    bool is_routed = is_routed_here(self, queue.name);

    if (is_served_after_return(self, queue.name) || (is_routed && !is_common))
        return;
    if (!is_common && topology_find(&forwarding->remote.queues, queue.name))
        target.way = RETRY_BY_NAME;
    else if (!find_local(self, queue.name) || !(queue.is_certain || is_routed))
        return;
    add(&self->targets, target);
}

/* The tap needs no copy, because each subscriber of this broker gets its own. */
static void consider_late(struct search *self, struct topology_target queue, bool is_bound)
{
    const struct forwarding *forwarding = self->forwarding;
    bool is_there = topology_find(&forwarding->remote.queues, queue.name) != NULL;
    bool is_common = forwarding_is_common_queue(forwarding, queue.name);

    if (str_equals(queue.name, STR(FORWARDING_TAP)))
        return;
    if (!is_bound)
        consider_unbound(self, queue);
    else if (!queue.is_certain || was_down(self, queue.name))
        consider_bound(self, queue);
    else
        add(&self->targets, (struct retry_target){.queue = queue.name, .way = RETRY_BY_NAME});
    if (!is_common && (is_there || !is_bound) && is_routed_here(self, queue.name))
        add(&self->targets, (struct retry_target){.queue = queue.name, .way = RETRY_HERE_BY_NAME});
}

static void consider(struct search *self, struct topology_target queue, bool is_bound)
{
    if (self->is_late)
        consider_late(self, queue, is_bound);
    else if (is_bound)
        consider_bound(self, queue);
    else
        consider_unbound(self, queue);
}

static void search_routes(struct search *self, const struct message_draft *message)
{
    const struct forwarding *forwarding = self->forwarding;
    const struct topology history = {.bindings = forwarding->history};
    struct topology_targets bound =
        forwarding_find_queues(forwarding, forwarding_snapshot(forwarding, self->age), message,
                               self->answer == MOVER_NACKED);
    struct topology_targets ever = forwarding_find_queues(forwarding, &history, message, false);
    struct publication publication;

    self->here->count = 0;
    if (forwarding_read_address(message, &publication))
        forwarding_route_here(&forwarding->bridge, &publication, self->here);
    if (self->answer == MOVER_RETURNED && !self->is_late && self->here->count > 0)
        add(&self->targets,
            (struct retry_target){.queue = STR(FORWARDING_TAP), .way = RETRY_HERE_BY_ADDRESS});
    for (uint32_t i = 0; i < bound.count; i++)
        consider(self, bound.all[i], true);
    for (uint32_t i = 0; i < ever.count; i++)
        if (!topology_targets_find(&bound, ever.all[i].name))
            consider(self, ever.all[i], false);
    mem_free(bound.all);
    mem_free(ever.all);
}

bool retry_targets_has_bcc(const struct message_draft *message)
{
    struct content_props props;

    return message->exchange.len > 0 && content_origin_len(message->properties) > 0 &&
           content_props_parse(message->properties, &props) == 0 &&
           table_find(props.hidden, STR("BCC"), &(struct table_value){0});
}

static void consider_for_bcc(struct search *self, struct str name)
{
    bool is_served_here = is_routed_here(self, name);
    bool is_common = forwarding_is_common_queue(self->forwarding, name);

    if (!(is_common && is_served_here) && !str_equals(name, STR(FORWARDING_TAP)) &&
        topology_find(&self->forwarding->remote.queues, name))
        add(&self->targets, (struct retry_target){
                                .queue = name, .way = RETRY_BY_NAME, .is_only_there = !is_common});
}

static void search_with_bcc(struct search *self, const struct message_draft *message)
{
    const struct forwarding *forwarding = self->forwarding;
    const struct topology history = {.bindings = forwarding->history};
    bool needs_history = self->is_late || forwarding->remote.has_down_queue;
    struct topology_targets queues;
    struct publication publication;
    uint8_t *tables;

    if (!forwarding_read_address(message, &publication))
        return;
    tables = publication_restore_bcc(&publication, true);
    publication_read_address(&publication, true);
    queues = forwarding_route_in(forwarding, needs_history ? &history : &forwarding->remote,
                                 &publication, false);
    forwarding_route_here(&forwarding->bridge, &publication, self->here);
    for (uint32_t i = 0; i < queues.count; i++)
        if (queues.all[i].is_certain)
            consider_for_bcc(self, queues.all[i].name);
    mem_free(queues.all);
    mem_free(tables);
}

struct retry_targets retry_targets_find(const struct forwarding *forwarding,
                                        const struct message_draft *message,
                                        enum mover_answer answer, unsigned age, bool is_late)
{
    struct search self = {.forwarding = forwarding,
                          .answer = answer,
                          .age = age,
                          .is_late = is_late,
                          .here = &bridge_broker(&forwarding->bridge)->route};

    if (retry_targets_has_bcc(message))
        search_with_bcc(&self, message);
    else if (message->exchange.len > 0)
        search_routes(&self, message);
    else if (answer != MOVER_CONFIRMED || was_down(&self, message->routing_key))
        add(&self.targets,
            (struct retry_target){.queue = message->routing_key, .way = RETRY_BY_ADDRESS});
    return self.targets;
}

bool retry_targets_are_known(const struct forwarding *forwarding,
                             const struct message_draft *message)
{
    struct topology_targets queues =
        forwarding_find_queues(forwarding, &forwarding->remote, message, true);
    bool are_known = true;

    for (uint32_t i = 0; i < queues.count; i++)
        are_known &= queues.all[i].is_certain;
    mem_free(queues.all);
    return are_known;
}

static bool reaches_by_name(const struct retry_targets *targets, struct str queue)
{
    for (uint32_t i = 0; i < targets->count; i++)
        if (targets->all[i].way != RETRY_BY_ADDRESS && str_equals(targets->all[i].queue, queue))
            return true;
    return false;
}

bool retry_targets_are_complete(const struct retry_targets *targets,
                                const struct forwarding *forwarding,
                                const struct message_draft *message)
{
    const struct topology history = {.bindings = forwarding->history};
    struct topology_targets queues = forwarding_find_queues(forwarding, &history, message, true);
    bool are_complete = true;

    for (uint32_t i = 0; are_complete && i < queues.count; i++)
        are_complete = queues.all[i].is_certain ||
                       str_equals(queues.all[i].name, STR(FORWARDING_TAP)) ||
                       reaches_by_name(targets, queues.all[i].name);
    mem_free(queues.all);
    return are_complete;
}

void retry_targets_add_here(struct retry_targets *targets, struct str queue)
{
    for (uint32_t i = 0; i < targets->count; i++)
        targets->all[i].is_done |= str_equals(targets->all[i].queue, queue);
    add(targets, (struct retry_target){.queue = queue, .way = RETRY_HERE_BY_NAME});
}

void retry_targets_clear(struct retry_targets *targets)
{
    for (uint32_t i = 0; i < targets->count; i++)
        str_free(targets->all[i].queue);
    mem_free(targets->all);
    *targets = (struct retry_targets){0};
}
