/* SPDX-License-Identifier: Apache-2.0 */
/* A lane has a backlog of due chunks only between a timer and its visit, which is usually in the same turn. */
#include "core/queue/lane/due.h"

#include "base/mem.h"
#include "core/queue/model/copy_events.h"

#define VISIT_WORK 8U

/* Owner: its lane. A chunk that is reported twice is visited twice, which does no harm. */
struct due_backlog {
    struct list link; /* on host->due.backlogs */
    struct lane *lane;
    const struct due_ops *ops;
    uint64_t until_ms;        /* the time of the current pass */
    struct positions current; /* the numbers of the chunks that this pass has yet to visit */
    struct positions next;    /* those that were reported since it began */
};

static void free_backlog(struct due_backlog *backlog)
{
    backlog->lane->due[backlog->ops->kind] = NULL;
    list_remove(&backlog->link);
    positions_fini(&backlog->current);
    positions_fini(&backlog->next);
    mem_free(backlog);
}

/* Returns false if the backlog must wait for a later turn. It must at the end of a pass, because the visits may have
 * started timers that are overdue, and the next pass needs their reports. */
static bool visit_first(struct due_backlog *backlog, uint64_t now_ms)
{
    if (backlog->current.count == 0) {
        backlog->current = backlog->next;
        backlog->next = (struct positions){0};
        backlog->until_ms = now_ms - now_ms % backlog->ops->step_ms;
    }
    if (!backlog->ops->visit(backlog->lane, positions_lowest(&backlog->current), backlog->until_ms))
        return false;
    positions_take_lowest(&backlog->current);
    return backlog->current.count > 0;
}

/* A replica that does not serve starts all its timers again when it does. */
static bool is_served(struct queue *queue)
{
    if (queue_serves(queue))
        return true;
    if (queue->copy)
        queue->copy->missed_timers = true;
    return false;
}

static void visit_backlogs(struct timer *timer)
{
    struct queue_host *host = CONTAINER_OF(timer, struct queue_host, due.visit_timer);
    struct timer_wheel *wheel = &host->shard->timers;
    struct list waiting;
    struct list *link;

    list_init(&waiting);
    host->due.work = 0;
    while (host->due.work < DUE_WORK_PER_TURN && (link = list_pop_front(&host->due.backlogs))) {
        struct due_backlog *backlog = CONTAINER_OF(link, struct due_backlog, link);
        bool serves = is_served(backlog->lane->queue);

        host->due.work += VISIT_WORK;
        if (serves && visit_first(backlog, wheel->now_ms))
            list_push_back(&host->due.backlogs, link);
        else if (serves && backlog->current.count + backlog->next.count > 0)
            list_push_back(&waiting, link);
        else
            free_backlog(backlog);
    }
    while ((link = list_pop_front(&waiting)))
        list_push_back(&host->due.backlogs, link);
    if (!list_is_empty(&host->due.backlogs))
        timer_start(wheel, &host->due.resume_timer, wheel->now_ms + 1);
}

static void resume_visits(struct timer *timer)
{
    struct queue_host *host = CONTAINER_OF(timer, struct queue_host, due.resume_timer);

    timer_start_last(&host->shard->timers, &host->due.visit_timer);
}

void due_host_init(struct queue_host *host)
{
    list_init(&host->due.backlogs);
    timer_init(&host->due.visit_timer, visit_backlogs);
    timer_init(&host->due.resume_timer, resume_visits);
}

void due_add(struct lane *lane, const struct due_ops *ops, uint64_t number)
{
    struct queue_host *host = lane->host;
    struct due_backlog *backlog = lane->due[ops->kind];

    if (!backlog) {
        backlog = mem_alloc(sizeof *backlog);
        *backlog = (struct due_backlog){.lane = lane, .ops = ops};
        list_push_back(&host->due.backlogs, &backlog->link);
        lane->due[ops->kind] = backlog;
    }
    positions_add(&backlog->next, number, 1);
    timer_start_last(&host->shard->timers, &host->due.visit_timer);
}

void due_free(struct lane *lane)
{
    struct queue_host *host = lane->host;

    for (uint32_t kind = 0; kind < DUE_KINDS; kind++)
        if (lane->due[kind])
            free_backlog(lane->due[kind]);
    if (list_is_empty(&host->due.backlogs))
        timer_stop(&host->shard->timers, &host->due.resume_timer);
}
