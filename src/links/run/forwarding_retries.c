/* SPDX-License-Identifier: Apache-2.0 */
/* A nack does not name its queue, so the snapshots from before and after it must tell.
 *
 * RabbitMQ nacks for a queue that is being deleted, is full, or has failed. The first kind needs no retry. Where the
 * snapshots leave a doubt, a queue gets the message again, because a duplicate does less harm than a loss. */
#include "links/run/forwarding_retries.h"

#include "base/mem.h"
#include "broker/control/draft.h"
#include "broker/session/deliver.h"
#include "links/run/forwarding.h"
#include "links/run/topology_route.h"

#include <stdlib.h>

#define POLL_MS 100U
#define REST_MAX_MS 5000U
/* If the next snapshot takes longer, a node of the other broker may have restarted unseen. */
#define RESTART_MS 5000U
/* Of the snapshots that began before a nack, the last may have ended after it. */
#define SNAPSHOTS_BEFORE 2U
/* A busy RabbitMQ may list a queue for seconds while it deletes that queue. */
#define SNAPSHOTS_FOR_DOUBT (FORWARDING_SNAPSHOTS - SNAPSHOTS_BEFORE)

struct retry_target {
    struct str queue; /* heap */
    bool is_routed;   /* The message keeps its address, so all of its queues get it again. */
    bool is_done;
    uint32_t rest_ms;
    uint64_t due_ms;
};

/* The bytes of the message follow it. */
struct nacked_message {
    struct list link;
    uint64_t tag;
    uint64_t nacked_ms;
    struct retry_target *targets; /* heap */
    uint32_t target_count;
    struct message_draft draft;
};

static struct nacked_message *message_of(struct list *link)
{
    return CONTAINER_OF(link, struct nacked_message, link);
}

static struct shard *shard_of(const struct retries *self)
{
    return bridge_broker(self->bridge)->shard;
}

static void run_in(struct retries *self, uint32_t ms)
{
    timer_start(&shard_of(self)->timers, &self->timer, shard_of(self)->now_ms + ms);
}

static void free_message(struct nacked_message *message)
{
    list_remove(&message->link);
    for (uint32_t i = 0; i < message->target_count; i++)
        str_free(message->targets[i].queue);
    mem_free(message->targets);
    mem_free(message);
}

/* ---- which queues may lack the message ---- */

static int compare_targets(const void *left, const void *right)
{
    const struct topology_target *a = left;
    const struct topology_target *b = right;
    int order = str_compare(a->name, b->name);

    return order != 0 ? order : b->is_certain - a->is_certain;
}

/* Returns each queue that the message reaches in one of the newest snapshots, once. */
static struct topology_targets find_queues(const struct forwarding *forwarding,
                                           const struct message_draft *draft, unsigned snapshots)
{
    struct publication publication = {.exchange = draft->exchange,
                                      .routing_key = draft->routing_key};
    struct topology_question question = {.view = catalog_view(forwarding->bridge.plan.vhost),
                                         .policies = &bridge_broker(&forwarding->bridge)->policies,
                                         .exchange = draft->exchange};
    struct topology_targets queues = {0};
    struct refusal refusal;
    uint32_t kept = 0;

    if (content_props_parse(draft->properties, &publication.props) != 0)
        return queues;
    publication_read_address(&publication, true);
    if (publication_input(&publication, &question.input, &refusal) != 0)
        return queues;
    for (unsigned age = 0; age < snapshots; age++) {
        question.doubts_dead_ends = age == 0; /* Older snapshots may lack a new binding. */
        topology_route(forwarding_snapshot(forwarding, age), &question, &queues);
    }
    mem_free((void *)(uintptr_t)question.input.more_keys);
    if (queues.count > 0)
        qsort(queues.all, queues.count, sizeof *queues.all, compare_targets);
    for (uint32_t i = 0; i < queues.count; i++) {
        struct topology_target queue = queues.all[i];
        /* A retry by name has no CC, which this broker needs to route what the tap gets. */
        queue.is_certain &= !publication.has_copies || !str_equals(queue.name, STR(FORWARDING_TAP));
        if (kept == 0 || !str_equals(queues.all[kept - 1].name, queue.name))
            queues.all[kept++] = queue;
    }
    queues.count = kept;
    return queues;
}

static bool may_have_refused(const struct forwarding *forwarding, struct str name)
{
    for (unsigned age = 0; age < FORWARDING_SNAPSHOTS; age++) {
        const struct topology_object *queue =
            topology_find(&forwarding_snapshot(forwarding, age)->queues, name);
        if (queue && topology_queue_may_refuse(queue))
            return true;
    }
    return false;
}

static bool explains_nack(const struct forwarding *forwarding,
                          const struct topology_targets *queues)
{
    for (uint32_t i = 0; i < queues->count; i++)
        if (!topology_find(&forwarding->remote.queues, queues->all[i].name) ||
            may_have_refused(forwarding, queues->all[i].name))
            return true;
    return false;
}

/* Only a durable classic queue of RabbitMQ can fail and come back unseen. A TokkiMQ has more reasons for a nack. */
static bool may_lack_message(const struct forwarding *forwarding, struct str name, bool has_doubt)
{
    const struct topology_object *queue = topology_find(&forwarding->remote.queues, name);

    return queue && (may_have_refused(forwarding, name) ||
                     (has_doubt && !queue->is_private &&
                      (queue->is_durable_classic || forwarding->bridge.mover.source->is_tokkimq)));
}

static void set_targets(struct nacked_message *message, const struct topology_target *queues,
                        uint32_t count)
{
    message->targets = mem_alloc((count + 1) * sizeof *message->targets);
    message->target_count = count;
    for (uint32_t i = 0; i < count; i++)
        message->targets[i] = (struct retry_target){.queue = str_dup(queues[i].name),
                                                    .is_routed = !queues[i].is_certain};
}

static void choose_targets(const struct forwarding *forwarding, struct nacked_message *message,
                           struct topology_targets *queues, bool has_doubt)
{
    bool is_routed = false;
    uint32_t count = 0;

    for (uint32_t i = 0; i < queues->count && !is_routed; i++) {
        if (!may_lack_message(forwarding, queues->all[i].name, has_doubt))
            continue;
        is_routed = !queues->all[i].is_certain;
        if (is_routed) /* One retry serves all queues. */
            count = 0;
        queues->all[count++] = queues->all[i];
    }
    set_targets(message, queues->all, count);
    if (count > 1 || is_routed || (has_doubt && count > 0))
        log_warn_rarely("a forwarded message is sent again, and some queues may get it twice; "
                        "look for a queue of the other broker that is full or down",
                        "vhost='%.*s' exchange='%.*s'",
                        STR_ARG(forwarding->bridge.plan.vhost->name),
                        STR_ARG(message->draft.exchange));
}

/* Returns false if that needs another snapshot. */
static bool find_targets(const struct forwarding *forwarding, struct nacked_message *message)
{
    struct topology_targets queues;
    unsigned newer = 0;
    bool is_explained;
    bool is_late;

    while (newer < FORWARDING_SNAPSHOTS &&
           forwarding_snapshot(forwarding, newer)->began_ms > message->nacked_ms)
        newer++;
    if (newer == 0)
        return false;
    queues = find_queues(forwarding, &message->draft,
                         MIN(newer + SNAPSHOTS_BEFORE, FORWARDING_SNAPSHOTS));
    is_explained = explains_nack(forwarding, &queues);
    is_late =
        forwarding_snapshot(forwarding, newer - 1)->ended_ms > message->nacked_ms + RESTART_MS;
    if (is_explained || newer >= SNAPSHOTS_FOR_DOUBT)
        choose_targets(forwarding, message, &queues, !is_explained || is_late);
    mem_free(queues.all);
    return message->targets != NULL;
}

/* ---- sending again ---- */

/* The default exchange reaches a queue by a BCC header too, which lets the message keep its routing key. */
static void address_to(struct message_draft *draft, struct rewrite *rewrite,
                       const struct topology *remote, struct str queue)
{
    rewrite_remove_headers(rewrite, STR("CC BCC"));
    if (str_equals(queue, STR(FORWARDING_TAP))) {
        table_put_longstr(&rewrite->headers, STR(RETRY_EXCHANGE_HEADER), draft->exchange);
        table_put_longstr(&rewrite->headers, STR(RETRY_KEY_HEADER), draft->routing_key);
        draft->routing_key = queue;
    } else if (topology_find(&remote->queues, draft->routing_key) ||
               str_starts_with(draft->routing_key, STR(REPLY_TO_PREFIX))) {
        draft->routing_key = queue;
    } else {
        size_t mark = table_begin_nested(&rewrite->headers, STR("BCC"), 'A');
        array_put_longstr(&rewrite->headers, queue);
        table_end(&rewrite->headers, mark);
    }
    draft->exchange = STR("");
    draft->properties = rewrite_finish(rewrite);
}

/* The bridge may fail in here, which frees the message. */
static void send_again(struct retries *self, const struct topology *remote,
                       const struct nacked_message *message, struct retry_target *target)
{
    struct parcel parcel = {.message = message->draft};

    if (!bridge_begin_rewrite(self->bridge, &parcel, 0))
        return;
    if (!target->is_routed)
        address_to(&parcel.message, &self->bridge->rewrite, remote, target->queue);
    self->in_flight = target;
    mover_forward(&self->bridge->mover, &parcel, MOVER_NO_TAG);
}

/* RabbitMQ would confirm and drop a message for a queue that is down. */
static bool is_due(const struct retries *self, const struct topology *remote,
                   const struct retry_target *target)
{
    const struct topology_object *queue;

    if (target->is_done || target->due_ms > shard_of(self)->now_ms)
        return false;
    queue = topology_find(&remote->queues, target->queue);
    return !queue || !queue->is_down;
}

/* Sends one retry, or acknowledges one message that all its queues have. */
static void serve_oldest(struct retries *self, const struct topology *remote)
{
    LIST_FOR_EACH (link, &self->owed) {
        struct nacked_message *message = message_of(link);
        bool is_done = true;

        for (uint32_t i = 0; i < message->target_count; i++) {
            is_done &= message->targets[i].is_done;
            if (is_due(self, remote, &message->targets[i])) {
                send_again(self, remote, message, &message->targets[i]);
                return;
            }
        }
        if (is_done) {
            mover_ack_handed_over(&self->bridge->mover, &message->draft, message->tag);
            free_message(message);
            run_in(self, 0);
            bridge_stop_if_drained(self->bridge);
            return;
        }
    }
}

static void on_timer(struct timer *timer)
{
    struct retries *self = CONTAINER_OF(timer, struct retries, timer);
    struct forwarding *forwarding = forwarding_find(self->bridge->host, self->bridge->plan.vhost);

    if (list_is_empty(&self->nacked) && list_is_empty(&self->owed))
        return;
    run_in(self, POLL_MS);
    if (!forwarding)
        return;
    if (!list_is_empty(&self->nacked)) {
        struct nacked_message *oldest = message_of(self->nacked.next);
        if (find_targets(forwarding, oldest)) {
            list_remove(&oldest->link);
            list_push_back(&self->owed, &oldest->link);
            run_in(self, 0);
        } else {
            forwarding_hurry(forwarding);
        }
    }
    if (!self->in_flight)
        serve_oldest(self, &forwarding->remote);
}

/* ---- answers ---- */

/* All retries for the queue rest together, so the oldest is tried first again. */
static void rest(struct retries *self, struct retry_target *refused)
{
    uint32_t rest_ms = MIN(2 * refused->rest_ms + POLL_MS, REST_MAX_MS);

    LIST_FOR_EACH (link, &self->owed) {
        for (uint32_t i = 0; i < message_of(link)->target_count; i++) {
            struct retry_target *target = &message_of(link)->targets[i];
            if (str_equals(target->queue, refused->queue))
                target->due_ms = shard_of(self)->now_ms + rest_ms;
        }
    }
    refused->rest_ms = rest_ms;
    log_warn_rarely("forwarded messages wait for a queue of the other broker that refuses them; "
                    "make room in that queue, or delete it",
                    "vhost='%.*s' queue='%.*s'", STR_ARG(self->bridge->plan.vhost->name),
                    STR_ARG(refused->queue));
}

static void add_message(struct retries *self, const struct message_draft *draft, uint64_t tag)
{
    struct nacked_message *message = mem_alloc(sizeof *message + draft_bytes(draft));
    char *at = (char *)(message + 1);

    *message = (struct nacked_message){
        .tag = tag, .nacked_ms = shard_of(self)->now_ms, .draft = draft_place(draft, &at)};
    if (draft->exchange.len == 0) /* Its key names the queue. */
        set_targets(message, &(struct topology_target){.name = draft->routing_key}, 1);
    list_push_back(message->targets ? &self->owed : &self->nacked, &message->link);
}

void retries_take_answer(struct retries *self, const struct parcel *parcel, uint64_t tag,
                         bool is_confirmed)
{
    if (tag != MOVER_NO_TAG) {
        add_message(self, &parcel->message, tag);
    } else {
        self->in_flight->is_done = is_confirmed;
        if (!is_confirmed)
            rest(self, self->in_flight);
        self->in_flight = NULL;
    }
    run_in(self, 0);
}

void retries_start(struct retries *self, struct bridge *bridge)
{
    *self = (struct retries){.bridge = bridge};
    list_init(&self->nacked);
    list_init(&self->owed);
    timer_init(&self->timer, on_timer);
}

void retries_clear(struct retries *self)
{
    if (!self->bridge)
        return;
    timer_stop(&shard_of(self)->timers, &self->timer);
    LIST_FOR_EACH_SAFE (link, &self->nacked)
        free_message(message_of(link));
    LIST_FOR_EACH_SAFE (link, &self->owed)
        free_message(message_of(link));
    self->in_flight = NULL;
}
