/* SPDX-License-Identifier: Apache-2.0 */
/* A timer goes round the waiting messages, and hands back those that one of their queues can take again. */
#include "broker/exchange/overdue.h"

#include "base/log.h"
#include "base/mem.h"
#include "broker/policy/policy.h"
#include "broker/remote/replicas.h"
#include "broker/session/far.h"
#include "core/queue/lane/dead.h"

#include <stdlib.h>

#define ROUND_PAUSE_MS 200U
#define LOOKED_AT_ONCE 2048U
#define SLICE_PAUSE_MS 10U
#define FULL_PAUSE_MS 200U
/* The pause doubles after a refusal of unknown cause, because each try may then give a queue a duplicate. */
#define PAUSE_MIN_MS 1000U
#define PAUSE_MAX_MS 300000U
/* Only routing finds out that an unavailable queue was deleted or unbound. */
#define ROUTE_AGAIN_MS 60000U

/* Owner: a list of struct overdues, or the publish that is under way. Thread: the hidden queue's shard. Freed by: overdue_free. */
struct overdue {
    struct list link;
    const struct vhost *vhost;
    struct queue_ref source;
    uint64_t position;
    uint64_t earliest_ms;
    uint32_t pause_ms; /* after the last refusal; 0 if there was none */
    bool is_handed_back;
    bool has_met_full_queue;
    /* A full queue behind a deduplication, history or lvc exchange may have refused the message.
     * This is that queue's incarnation, or 0. */
    uint64_t full_behind_memory;
    struct takers behind_memories;
    /* So many of the first queues were unavailable or full. The others were sent the message. */
    uint32_t left_out;
    uint32_t count;
    uint32_t total; /* The queues from index `count` up to this one have the message. */
    struct queue_ref queues[];
};

static uint64_t key_of(struct queue_ref source, uint64_t position)
{
    return str_hash_pair(str_of(&position, sizeof position), source.incarnation);
}

void overdue_free(struct overdue *overdue)
{
    takers_fini(&overdue->behind_memories);
    mem_free(overdue);
}

static void forget(struct overdues *all, struct overdue *overdue)
{
    if (overdue->is_handed_back)
        (void)id_map_remove(&all->handed_back, key_of(overdue->source, overdue->position));
    list_remove(&overdue->link);
    overdue_free(overdue);
}

/* ---- queues ---- */

static bool depends_on_other_node(const struct node *node, const struct vhost_view *view,
                                  struct queue_ref queue)
{
    return queue.shard == node_link_shard(node) || view_find_replicated(view, queue.incarnation);
}

static bool is_available(const struct node *node, const struct vhost_view *view,
                         struct queue_ref queue)
{
    const struct replicated_queue *replicated = view_find_replicated(view, queue.incarnation);

    if (replicated) {
        queue = replicated->placement.leader;
        if (queue.slot == LEADERLESS_SLOT ||
            (queue.type != QUEUE_CLASSIC && !replicas_hear_majority(node, replicated)))
            return false;
    }
    return !far_is_unlinked(node, queue);
}

static bool can_take(const struct overdues *all, const struct vhost_view *view,
                     struct queue_ref queue)
{
    return is_available(all->here->node, view, queue) &&
           !id_map_find(&all->full, queue.incarnation);
}

static void forget_full_queues(struct overdues *all)
{
    mem_free(all->full.slots);
    all->full = (struct id_map){0};
}

static int compare_queues(const void *a, const void *b)
{
    uint64_t first = ((const struct queue_ref *)a)->incarnation;
    uint64_t second = ((const struct queue_ref *)b)->incarnation;

    return (first > second) - (first < second);
}

/* ---- a message is due ---- */

static struct overdue *find_handed_back(const struct overdues *all, struct queue_ref source,
                                        uint64_t position)
{
    struct overdue *overdue = id_map_find(&all->handed_back, key_of(source, position));

    return overdue && queue_ref_equals(overdue->source, source) && overdue->position == position
               ? overdue
               : NULL;
}

/* Removes the queues that have the message from the route. So a queue that was bound in place of a full one gets it.
 * Such a queue may be behind an exchange that remembers, which therefore stays. */
static void keep_lacking(struct route_result *route, struct overdue *earlier)
{
    struct queue_ref *takers = &earlier->queues[earlier->count];
    uint32_t count = earlier->total - earlier->count;
    uint32_t kept = 0;

    qsort(takers, count, sizeof *takers, compare_queues);
    for (uint32_t i = 0; i < route->count; i++)
        if (route->queues[i].slot == MEMORY_SLOT ||
            !bsearch(&route->queues[i], takers, count, sizeof *takers, compare_queues))
            route->queues[kept++] = route->queues[i];
    route->count = kept;
}

/* Returns NULL if the route is empty. */
static struct overdue *split_route(const struct overdues *all, const struct vhost_view *view,
                                   struct route_result *route, const struct overdue *earlier)
{
    struct overdue *overdue;
    uint32_t takers = earlier ? earlier->total - earlier->count : 0;
    uint32_t count = route->count;
    uint32_t kept = 0;

    if (count == 0)
        return NULL;
    overdue = mem_alloc_zero(sizeof *overdue + ((size_t)count + takers) * sizeof *overdue->queues);
    overdue->count = count;
    overdue->total = count;
    for (uint32_t i = 0; i < takers; i++)
        if (earlier->queues[earlier->count + i].slot != MEMORY_SLOT)
            overdue->queues[overdue->total++] = earlier->queues[earlier->count + i];
    for (uint32_t i = 0; i < route->count; i++) {
        struct queue_ref queue = route->queues[i];

        if (!can_take(all, view, queue)) {
            overdue->queues[overdue->left_out++] = queue;
            continue;
        }
        overdue->queues[--count] = queue;
        route->queues[kept++] = queue;
    }
    route->count = kept;
    return overdue;
}

struct overdue *overdue_choose_targets(struct overdues *all, const struct queue *queue,
                                       uint64_t position)
{
    struct broker_shard *here = all->here;
    const struct vhost *vhost = catalog_find_vhost(here->node->catalog, queue->vhost);
    struct overdue *earlier = find_handed_back(all, queue->ref, position);
    uint32_t pause_ms = earlier ? earlier->pause_ms : 0;
    struct overdue *overdue;

    if (earlier)
        keep_lacking(&here->route, earlier);
    overdue =
        vhost ? split_route(all, broker_route_view(here, vhost), &here->route, earlier) : NULL;
    if (earlier && overdue)
        overdue_note_takers(overdue, &earlier->behind_memories);
    if (earlier)
        forget(all, earlier);
    if (!overdue)
        return NULL;
    list_init(&overdue->link);
    overdue->vhost = vhost;
    overdue->source = queue->ref;
    overdue->position = position;
    overdue->pause_ms = pause_ms;
    return overdue;
}

void overdue_exclude_takers(const struct overdue *overdue, struct itinerary *itinerary)
{
    for (uint32_t i = overdue->count; i < overdue->total; i++)
        itinerary_exclude(itinerary, overdue->queues[i].incarnation);
    for (uint32_t i = 0; i < overdue->behind_memories.count; i++)
        itinerary_exclude(itinerary, overdue->behind_memories.ids[i]);
}

/* ---- its queues have answered ---- */

void overdue_note_takers(struct overdue *overdue, const struct takers *takers)
{
    takers_add(&overdue->behind_memories, takers->ids, takers->count);
}

static void leave_out(struct overdue *overdue, uint32_t index)
{
    struct queue_ref queue = overdue->queues[index];

    overdue->queues[index] = overdue->queues[overdue->left_out];
    overdue->queues[overdue->left_out++] = queue;
}

/* With reject-publish-dlx the refused message goes on as a dead letter, so it must not be sent again. */
static bool drops_refused(struct broker_shard *here, const struct vhost_view *view,
                          const struct queue_record *queue)
{
    struct queue_effective effective =
        policy_queue_effective(&here->policies, view, queue->name, queue->arguments);

    return effective.overflow != OVERFLOW_REJECT_PUBLISH_DLX ||
           !effective.dead_letter_exchange.data;
}

void overdue_note_full(struct overdues *all, struct overdue *overdue, struct str name)
{
    const struct vhost_view *view = catalog_view(overdue->vhost);
    const struct queue_record *queue = view_find_queue(view, name);

    overdue->has_met_full_queue = true;
    if (!queue)
        return;
    if (!drops_refused(all->here, view, queue)) {
        takers_add(&overdue->behind_memories, &queue->ref.incarnation, 1);
        return;
    }
    if (all->full.count == 0)
        all->full_until_ms = all->here->shard->now_ms + FULL_PAUSE_MS;
    if (!id_map_find(&all->full, queue->ref.incarnation))
        id_map_add(&all->full, queue->ref.incarnation, all);
    for (uint32_t i = overdue->left_out; i < overdue->count; i++) {
        if (overdue->queues[i].incarnation == queue->ref.incarnation) {
            leave_out(overdue, i);
            return;
        }
    }
    overdue->full_behind_memory = queue->ref.incarnation;
}

/* Only a full queue names itself when it refuses, and beside it another one may have lost its node. Any other refusal may have
 * come from each queue that depends on another node. An exchange that remembers reports its takers, so it can always be retried. */
static bool may_have_refused(const struct node *node, const struct overdue *overdue,
                             struct queue_ref queue)
{
    const struct vhost_view *view = catalog_view(overdue->vhost);

    if (queue.slot == MEMORY_SLOT)
        return true;
    if (!overdue->has_met_full_queue)
        return node->agreed && depends_on_other_node(node, view, queue);
    return !is_available(node, view, queue);
}

bool overdue_keep(struct overdues *all, struct overdue *overdue, enum overdue_answer answer)
{
    struct shard *shard = all->here->shard;
    uint32_t known = overdue->left_out;

    for (uint32_t i = known; answer == OVERDUE_REFUSED && i < overdue->count; i++)
        if (may_have_refused(all->here->node, overdue, overdue->queues[i]))
            leave_out(overdue, i);
    overdue->count = overdue->left_out;
    overdue->earliest_ms = shard->now_ms;
    if (overdue->count > known) {
        const uint32_t doubled = overdue->has_met_full_queue ? 0 : 2 * overdue->pause_ms;

        overdue->pause_ms = MIN(MAX(doubled, PAUSE_MIN_MS), PAUSE_MAX_MS);
        overdue->earliest_ms += overdue->pause_ms;
    }
    if (overdue->count == 0) {
        forget(all, overdue);
        return false;
    }
    list_push_back(&all->waiting, &overdue->link);
    if (shard->stopping || timer_is_running(&all->timer))
        return true;
    log_warn_rarely("delayed messages are due for a queue that is unavailable or full, so their "
                    "exchange keeps them. Start the queue's node, or consume from the queue",
                    "vhost='%.*s'", STR_ARG(overdue->vhost->name));
    timer_start(&shard->timers, &all->timer, shard->now_ms + ROUND_PAUSE_MS);
    return true;
}

/* ---- waiting ---- */

static bool can_go_on(const struct overdues *all, const struct overdue *overdue)
{
    const struct broker_shard *here = all->here;
    const struct vhost_view *view = catalog_view(overdue->vhost);
    const bool is_memory_blocked =
        overdue->full_behind_memory != 0 && id_map_find(&all->full, overdue->full_behind_memory);

    if (here->shard->now_ms < overdue->earliest_ms)
        return false;
    for (uint32_t i = 0; i < overdue->count; i++)
        if (can_take(all, view, overdue->queues[i]) &&
            !(is_memory_blocked && overdue->queues[i].slot == MEMORY_SLOT))
            return true;
    return here->shard->now_ms >= overdue->earliest_ms + ROUTE_AGAIN_MS;
}

/* A queue that follows hands nothing over, but makes the message ready for the time when it leads again. */
static void look_at(struct overdues *all, struct overdue *overdue)
{
    struct queue *queue = queue_find(&all->here->queues, overdue->source);
    uint64_t key = key_of(overdue->source, overdue->position);

    if (!queue || queue->state == QUEUE_DELETING || !queue->dead ||
        (overdue->is_handed_back && queue->dead->waiting == 0)) {
        forget(all, overdue);
    } else if (!overdue->is_handed_back && !id_map_find(&all->handed_back, key) &&
               (queue->state == QUEUE_FOLLOWING || can_go_on(all, overdue))) {
        overdue->is_handed_back = true;
        id_map_add(&all->handed_back, key, overdue);
        dead_hand_back(queue, overdue->position, DEATH_DUE);
    }
}

static void on_timer(struct timer *timer)
{
    struct overdues *all = CONTAINER_OF(timer, struct overdues, timer);
    struct shard *shard = all->here->shard;
    uint32_t pause_ms = SLICE_PAUSE_MS;

    if (shard->now_ms >= all->full_until_ms)
        forget_full_queues(all);
    for (uint32_t i = 0; i < LOOKED_AT_ONCE && !list_is_empty(&all->waiting); i++) {
        struct list *link = list_pop_front(&all->waiting);

        list_push_back(&all->looked_at, link);
        look_at(all, CONTAINER_OF(link, struct overdue, link));
    }
    if (list_is_empty(&all->waiting)) {
        list_take_all(&all->waiting, &all->looked_at);
        pause_ms = ROUND_PAUSE_MS;
    }
    if (!list_is_empty(&all->waiting) && !shard->stopping)
        timer_start(&shard->timers, timer, shard->now_ms + pause_ms);
}

/* ---- life ---- */

void overdues_init(struct overdues *all, struct broker_shard *here)
{
    *all = (struct overdues){.here = here};
    list_init(&all->waiting);
    list_init(&all->looked_at);
    timer_init(&all->timer, on_timer);
}

void overdues_fini(struct overdues *all)
{
    LIST_FOR_EACH_SAFE (link, &all->looked_at)
        forget(all, CONTAINER_OF(link, struct overdue, link));
    LIST_FOR_EACH_SAFE (link, &all->waiting)
        forget(all, CONTAINER_OF(link, struct overdue, link));
    timer_stop(&all->here->shard->timers, &all->timer);
    mem_free(all->handed_back.slots);
    forget_full_queues(all);
}
