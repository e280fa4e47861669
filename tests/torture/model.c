/* SPDX-License-Identifier: Apache-2.0 */
/* The model: events in the order of the log. After a crash the node must stand exactly where some prefix
 * of them leads, and that prefix must hold all that was reported durable. */
#include "torture.h"

#include "base/bug.h"
#include "base/mem.h"

#include <stdio.h>
#include <string.h>

void events_add(struct events *events, const struct event *event)
{
    if (events->count == events->capacity) {
        events->capacity = MAX(events->capacity * 2, (size_t)64);
        events->all = mem_resize(events->all, events->capacity * sizeof *events->all);
    }
    events->all[events->count++] = *event;
}

/* ---- queues and their messages ---- */

static void free_queue(struct model *model, uint8_t name)
{
    struct model_queue *queue = model->queues[name];

    if (!queue)
        return;
    mem_free(queue->messages);
    mem_free(queue->ids.all);
    mem_free(queue);
    model->queues[name] = NULL;
    for (int exchange = 0; exchange < SIM_EXCHANGES; exchange++)
        memset(model->bindings[exchange][name], 0, sizeof model->bindings[exchange][name]);
}

void model_fini(struct model *model)
{
    for (uint8_t name = 0; name < SIM_QUEUES; name++)
        free_queue(model, name);
    mem_free(model->committed);
    mem_free(model->events.all);
    mem_free(model->dead.all);
    mem_free(model->converted_ids.all);
}

/* The queue that an event is about, unless it is gone. */
static struct model_queue *find_queue(const struct model *model, const struct event *event)
{
    struct model_queue *queue = model->queues[event->name];
    return queue && queue->incarnation == event->incarnation ? queue : NULL;
}

static void add_queue(struct model *model, const struct event *event)
{
    struct model_queue *queue = mem_alloc_zero(sizeof *queue);

    free_queue(model, event->name);
    queue->incarnation = event->incarnation;
    queue->name = event->name;
    model->queues[event->name] = queue;
    model->last_incarnation = MAX(model->last_incarnation, event->incarnation);
}

static void add_message(struct model_queue *queue, const struct event *event)
{
    struct model_lane *lane = &queue->lanes[lane_number(event->position)];
    size_t at;

    if (queue->count == queue->capacity) {
        queue->capacity = MAX(queue->capacity * 2, (size_t)16);
        queue->messages = mem_resize(queue->messages, queue->capacity * sizeof *queue->messages);
    }
    if (event->sure_from == 0)
        lane->tail = MAX(lane->tail, (event->position & LANE_REST) + 1);
    at = queue->count++;
    for (; at > 0 && place_of(queue->messages[at - 1].position) > place_of(event->position); at--)
        queue->messages[at] = queue->messages[at - 1];
    queue->messages[at] = (struct model_message){
        .position = event->position,
        .expires_ms = event->expires_ms,
        .steps_before = event->steps_before,
        .number = event->number,
        .sure_from = event->sure_from,
        .added_by = event->transaction,
    };
}

static void take_message(struct model_queue *queue, const struct event *event)
{
    for (size_t i = 0; i < queue->count; i++) {
        struct model_message *message = &queue->messages[i];
        if (message->position != event->position)
            continue;
        BUG_ON(message->is_gone, "the history takes a message twice");
        if (event->kind == EVENT_OUTDATE) {
            message->is_outdated = true;
            message->outdated_by = event->transaction;
            return;
        }
        if (event->kind == EVENT_RETIRE) {
            message->is_retired = true;
            message->retired_by = event->transaction;
            return;
        }
        message->is_gone = true;
        message->gone_by = event->transaction;
        return;
    }
    BUG_ON(true, "the history takes a message that never was");
}

/* Whatever becomes of its transaction: without a commit its session ended, which is a return too. */
static void return_message(const struct model_queue *queue, const struct event *event)
{
    for (size_t i = 0; i < queue->count; i++)
        if (queue->messages[i].position == event->position)
            queue->messages[i].returns = event->returns;
}

static void add_committed(struct model *model, uint64_t transaction)
{
    if (model->committed_count == model->committed_capacity) {
        model->committed_capacity = MAX(model->committed_capacity * 2, (size_t)16);
        model->committed =
            mem_resize(model->committed, model->committed_capacity * sizeof *model->committed);
    }
    model->committed[model->committed_count++] = transaction;
}

static bool counts(const struct model *model, uint64_t transaction)
{
    if (transaction == 0)
        return true;
    for (size_t i = 0; i < model->committed_count; i++)
        if (model->committed[i] == transaction)
            return true;
    return false;
}

/* A duplicate keeps its original, whatever becomes of the original's transaction. */
static bool was_repeated(const struct model *model, const struct model_queue *queue,
                         uint64_t position)
{
    for (size_t i = 0; i < queue->ids.count; i++)
        if (queue->ids.all[i].position == position && counts(model, queue->ids.all[i].transaction))
            return true;
    return false;
}

static uint64_t digest_of_ids(const struct model *model, const struct model_queue *queue)
{
    uint64_t sum = queue->older_ids;

    for (size_t i = 0; i < queue->ids.count; i++) {
        const struct event *id = &queue->ids.all[i];

        if (id->kind == EVENT_ID &&
            (id->transaction == 0 || was_repeated(model, queue, id->position)))
            sum += keys_digest(id->position);
    }
    return sum;
}

static bool is_there(const struct model *model, const struct model_queue *queue,
                     const struct model_message *message)
{
    return (counts(model, message->added_by) || was_repeated(model, queue, message->position)) &&
           !(message->is_gone && counts(model, message->gone_by));
}

/* ---- events ---- */

static void on_queue_event(struct model_queue *queue, const struct event *event)
{
    if (!queue)
        return; /* what came too late for a queue that was deleted */
    if (event->kind == EVENT_ADD)
        add_message(queue, event);
    else if (event->kind == EVENT_GONE || event->kind == EVENT_RETIRE ||
             event->kind == EVENT_OUTDATE)
        take_message(queue, event);
    else if (event->kind == EVENT_ID || event->kind == EVENT_DUPLICATE ||
             event->kind == EVENT_SECURE)
        events_add(&queue->ids, event);
    else
        return_message(queue, event);
}

void model_step(struct model *model)
{
    const struct event *event = &model->events.all[model->applied++];

    model->is_clean = false;
    switch (event->kind) {
    case EVENT_VHOST:
        model->has_vhost = true;
        break;
    case EVENT_EXCHANGE:
        model->exchanges[event->exchange] = true;
        break;
    case EVENT_EXCHANGE_GONE:
        model->exchanges[event->exchange] = false;
        memset(model->bindings[event->exchange], 0, sizeof model->bindings[event->exchange]);
        break;
    case EVENT_BIND:
    case EVENT_UNBIND:
        model->bindings[event->exchange][event->name][event->key] = event->kind == EVENT_BIND;
        break;
    case EVENT_QUEUE:
        add_queue(model, event);
        break;
    case EVENT_QUEUE_ALTERED:
        model->queues[event->name]->alterations++;
        break;
    case EVENT_QUEUE_GONE:
        free_queue(model, event->name);
        break;
    case EVENT_ADD:
    case EVENT_GONE:
    case EVENT_RETIRE:
    case EVENT_RETURN:
    case EVENT_ID:
    case EVENT_DUPLICATE:
    case EVENT_OUTDATE:
    case EVENT_SECURE:
        on_queue_event(find_queue(model, event), event);
        break;
    case EVENT_COMMIT:
        add_committed(model, event->transaction);
        break;
    }
}

/* ---- the comparison ---- */

void model_note_dead(struct model *model, uint64_t incarnation, uint64_t position)
{
    events_add(&model->dead, &(struct event){.incarnation = incarnation, .position = position});
}

/* A checkpoint writes what is unacknowledged as delivered, and dead messages are. */
static bool was_dead(const struct model *model, const struct model_queue *queue, uint64_t position)
{
    for (size_t i = 0; i < model->dead.count; i++)
        if (model->dead.all[i].incarnation == queue->incarnation &&
            model->dead.all[i].position == position)
            return true;
    return false;
}

static const char *message_differs(const struct model *model, const struct model_queue *queue,
                                   const struct model_message *message,
                                   const struct found_message *there, bool is_clean, char text[256])
{
    /* After a crash any message may have been delivered. After a good end each message says for itself. */
    bool must_be_redelivered = message->was_redelivered || message->returns > 0 || !is_clean;

    if (there->position != message->position || there->number != message->number)
        snprintf(text, 256,
                 "queue q%u: message %u at %llu is expected, message %u at %llu is there",
                 queue->name, message->number, (unsigned long long)message->position, there->number,
                 (unsigned long long)there->position);
    else if (there->is_retired != (message->is_retired && counts(model, message->retired_by)))
        snprintf(text, 256, "queue q%u: message %u is %sretired", queue->name, message->number,
                 there->is_retired ? "" : "not ");
    else if (there->is_retired)
        return NULL;
    else if (there->is_outdated != (message->is_outdated && counts(model, message->outdated_by)))
        snprintf(text, 256, "queue q%u: message %u is %soutdated", queue->name, message->number,
                 there->is_outdated ? "" : "not ");
    else if (!clock_allows(&model->clock, message, there->expires_ms))
        snprintf(text, 256, "queue q%u: message %u expires at %llu instead of %llu", queue->name,
                 message->number, (unsigned long long)there->expires_ms,
                 (unsigned long long)message->expires_ms);
    else if (there->returns != message->returns)
        snprintf(text, 256, "queue q%u: message %u at %llu came back %u times instead of %u",
                 queue->name, message->number, (unsigned long long)message->position,
                 there->returns, message->returns);
    else if (must_be_redelivered && !there->is_redelivered)
        snprintf(text, 256, "queue q%u: message %u at %llu is not flagged redelivered", queue->name,
                 message->number, (unsigned long long)message->position);
    else if (there->is_redelivered && !must_be_redelivered &&
             !was_dead(model, queue, message->position))
        snprintf(text, 256, "queue q%u: message %u at %llu was not delivered, and says so",
                 queue->name, message->number, (unsigned long long)message->position);
    else
        return NULL;
    return text;
}

static const char *queue_differs(const struct model *model, const struct model_queue *queue,
                                 const struct found *found, char text[256])
{
    const struct found_queue *there = &found->queues[queue->name];
    const char *why = NULL;
    size_t at = 0;

    if (there->alterations != queue->alterations)
        return "the alterations of a queue";
    if (there->ids != digest_of_ids(model, queue) + conversion_digest(model, queue, there)) {
        snprintf(text, 256, "queue q%u remembers other ids", queue->name);
        return text;
    }
    for (int i = 0; i < SIM_LANES; i++) {
        if (there->tail[i] >= queue->lanes[i].tail)
            continue;
        snprintf(text, 256, "queue q%u, lane %d: positions go on at %llu, and %llu was given",
                 queue->name, i, (unsigned long long)there->tail[i],
                 (unsigned long long)queue->lanes[i].tail - 1);
        return text;
    }
    for (size_t i = 0; i < queue->count && !why; i++) {
        if (!is_there(model, queue, &queue->messages[i]) ||
            conversion_excuses(model, queue, &queue->messages[i], there, at))
            continue;
        if (at == there->count) {
            snprintf(text, 256, "queue q%u: message %u at %llu is missing", queue->name,
                     queue->messages[i].number, (unsigned long long)queue->messages[i].position);
            return text;
        }
        why = message_differs(model, queue, &queue->messages[i], &there->messages[at++],
                              found->is_clean, text);
    }
    if (why || at == there->count)
        return why;
    snprintf(text, 256, "queue q%u: message %u at %llu should not be there", queue->name,
             there->messages[at].number, (unsigned long long)there->messages[at].position);
    return text;
}

const char *model_differs(const struct model *model, const struct found *found, char text[256])
{
    const char *why = NULL;

    if (found->is_clean && !model->is_clean)
        return "it passes for the end of an orderly stop";
    if (model->has_vhost != found->has_vhost)
        return "the vhost";
    if (memcmp(model->exchanges, found->exchanges, sizeof model->exchanges) != 0)
        return "the exchanges";
    if (memcmp(model->bindings, found->bindings, sizeof model->bindings) != 0)
        return "the bindings";
    for (uint8_t name = 0; name < SIM_QUEUES && !why; name++) {
        const struct model_queue *queue = model->queues[name];
        if ((queue ? queue->incarnation : 0) != found->queues[name].incarnation) {
            snprintf(text, 256, "queue q%u: incarnation %llu instead of %llu", name,
                     (unsigned long long)found->queues[name].incarnation,
                     (unsigned long long)(queue ? queue->incarnation : 0));
            return text;
        }
        why = queue ? queue_differs(model, queue, found, text) : NULL;
    }
    return why;
}

/* ---- a new life ---- */

static void settle_queue(const struct model *model, struct model_queue *queue,
                         const struct found_queue *found)
{
    size_t kept = 0;

    for (size_t i = 0; i < queue->count; i++) {
        struct model_message message = queue->messages[i];
        if (!is_there(model, queue, &message) ||
            conversion_excuses(model, queue, &message, found, kept))
            continue;
        message.is_gone = false;
        message.added_by = 0;
        message.may_lack_id |= queue->alterations < message.sure_from;
        message.sure_from = 0;
        message.gone_by = 0;
        message.retired_by = 0;
        message.outdated_by = 0;
        message.is_outdated = found->messages[kept].is_outdated;
        message.is_retired = found->messages[kept].is_retired;
        message.was_redelivered = found->messages[kept].is_redelivered;
        queue->messages[kept++] = message;
    }
    queue->count = kept;
    queue->older_ids = found->ids;
    queue->ids.count = 0;
}

void model_settle(struct model *model, const struct found *found)
{
    for (uint8_t name = 0; name < SIM_QUEUES; name++)
        if (model->queues[name])
            settle_queue(model, model->queues[name], &found->queues[name]);
    model->committed_count = 0;
    model->converted_ids.count = 0;
    model->events.count = 0;
    model->applied = 0;
}
