/* SPDX-License-Identifier: Apache-2.0 */
/* A nack does not name its queue, and it replaces the confirms of all the message's other queues.
 *
 * RabbitMQ nacks for a queue that is being deleted, is full, or has failed. The snapshots around the nack show the
 * first two causes, but these may hide the third. So each lasting queue gets the message again, unless there is
 * evidence that it has not failed. A duplicate does less harm than a loss. */
#include "links/run/forwarding_retries.h"

#include "base/mem.h"
#include "broker/control/draft.h"
#include "broker/session/deliver.h"
#include "links/run/forwarding.h"
#include "links/run/topology_route.h"

#include <stdlib.h>

#define POLL_MS 100U
#define REST_MAX_MS 5000U
/* If the next snapshot takes longer, a node of another TokkiMQ may have restarted unseen. */
#define RESTART_MS 5000U
/* A nack may overtake the writes of the other queues. They must keep running for this long after it. */
#define WRITE_MS 3000U
/* Of the snapshots that began before a nack, the last may have ended after it. */
#define SNAPSHOTS_BEFORE 2U
/* A busy RabbitMQ may list a queue for seconds while it deletes that queue. */
#define SNAPSHOTS_FOR_DOUBT (FORWARDING_SNAPSHOTS - SNAPSHOTS_BEFORE)

struct retry_target {
    struct str queue;     /* heap */
    bool is_routed;       /* The message keeps its address, so all of its queues get it again. */
    bool awaits_evidence; /* It needs no retry if its queue still runs at `due_ms`. */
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

/* Only a classic queue of RabbitMQ nacks because it has failed. A TokkiMQ has more reasons for a nack. */
static bool is_suspect(const struct forwarding *forwarding, const struct topology_object *queue,
                       bool has_doubt)
{
    return may_have_refused(forwarding, queue->name) ||
           (has_doubt && !queue->is_private &&
            (queue->is_classic || forwarding->bridge.mover.source->is_tokkimq));
}

static void warn_of_duplicates(const struct forwarding *forwarding,
                               const struct nacked_message *message)
{
    log_warn_rarely("a forwarded message is sent again, and some queues may get it twice; "
                    "look for a queue of the other broker that is full or down",
                    "vhost='%.*s' exchange='%.*s'", STR_ARG(forwarding->bridge.plan.vhost->name),
                    STR_ARG(message->draft.exchange));
}

static void choose_targets(const struct forwarding *forwarding, struct nacked_message *message,
                           const struct topology_targets *queues, bool has_doubt)
{
    uint32_t suspects = 0;

    message->targets = mem_alloc((queues->count + 1) * sizeof *message->targets);
    for (uint32_t i = 0; i < queues->count; i++) {
        const struct topology_object *queue =
            topology_find(&forwarding->remote.queues, queues->all[i].name);
        struct retry_target target = {.is_routed = !queues->all[i].is_certain};

        if (queue && is_suspect(forwarding, queue, has_doubt)) {
            if (++suspects > 1 || target.is_routed || has_doubt)
                warn_of_duplicates(forwarding, message);
        } else if (queue && queue->is_lasting) {
            target.awaits_evidence = true;
            target.due_ms =
                message->nacked_ms + (str_equals(queue->name, STR(FORWARDING_TAP)) ? 1 : WRITE_MS);
        } else {
            continue;
        }
        target.queue = str_dup(queue->name);
        message->targets[message->target_count++] = target;
    }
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
        forwarding->bridge.mover.source->is_tokkimq &&
        forwarding_snapshot(forwarding, newer - 1)->ended_ms > message->nacked_ms + RESTART_MS;
    if (is_explained || newer >= SNAPSHOTS_FOR_DOUBT)
        choose_targets(forwarding, message, &queues, !is_explained || is_late);
    mem_free(queues.all);
    return message->targets != NULL;
}

/* ---- evidence ---- */

/* A channel of RabbitMQ repeats a message until a quorum queue or a stream has it. So it is enough that the queue
 * runs, and that a marker shows the channel at work. */
static enum testimony find_evidence(struct retries *self, const struct forwarding *forwarding,
                                    const struct nacked_message *message,
                                    const struct retry_target *target)
{
    const struct topology_object *queue = topology_find(&forwarding->remote.queues, target->queue);

    if (self->marked_ms < target->due_ms || forwarding->remote.began_ms < target->due_ms)
        return TESTIMONY_PENDING;
    if (!queue || str_equals(target->queue, STR(FORWARDING_TAP)))
        return TESTIMONY_UNBROKEN;
    if (may_have_refused(forwarding, target->queue) || forwarding->bridge.mover.source->is_tokkimq)
        return TESTIMONY_NONE;
    if (queue->is_classic)
        return witnesses_ask(&self->witnesses, target->queue, message->tag, target->due_ms);
    return TESTIMONY_UNBROKEN;
}

static void weigh_evidence(struct retries *self, struct forwarding *forwarding,
                           const struct nacked_message *message, struct retry_target *target)
{
    enum testimony testimony = find_evidence(self, forwarding, message, target);

    target->awaits_evidence = testimony == TESTIMONY_PENDING;
    target->is_done = testimony == TESTIMONY_UNBROKEN;
    if (testimony == TESTIMONY_PENDING)
        forwarding_hurry(forwarding);
    else if (testimony == TESTIMONY_NONE)
        warn_of_duplicates(forwarding, message);
}

static bool needs_marker(const struct retries *self, const struct retry_target *target)
{
    return target->awaits_evidence && self->marked_ms < target->due_ms &&
           shard_of(self)->now_ms >= self->marker_sent_ms + POLL_MS;
}

/* The bridge may fail in here, which frees all messages. */
static void send_marker(struct retries *self)
{
    const struct parcel marker = forwarding_empty_message(STR(FORWARDING_TAP));

    self->awaits_marker = true;
    self->marker_sent_ms = shard_of(self)->now_ms;
    mover_forward(&self->bridge->mover, &marker, MOVER_NO_TAG);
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

/* A retry that the other broker routes serves all of the message's queues. */
static void drop_other_targets(const struct nacked_message *message,
                               const struct retry_target *kept)
{
    for (uint32_t i = 0; i < message->target_count; i++)
        message->targets[i].is_done = &message->targets[i] != kept;
}

/* The bridge may fail in here, which frees the message. */
static void send_again(struct retries *self, const struct topology *remote,
                       const struct nacked_message *message, struct retry_target *target)
{
    struct parcel parcel = {.message = message->draft};

    if (!bridge_begin_rewrite(self->bridge, &parcel, 0))
        return;
    if (target->is_routed)
        drop_other_targets(message, target);
    else
        address_to(&parcel.message, &self->bridge->rewrite, remote, target->queue);
    self->in_flight = target;
    mover_forward(&self->bridge->mover, &parcel, MOVER_NO_TAG);
}

/* RabbitMQ would confirm and drop a message for a queue that is down. */
static bool needs_retry(const struct topology *remote, const struct retry_target *target)
{
    const struct topology_object *queue = topology_find(&remote->queues, target->queue);

    return !target->is_done && !target->awaits_evidence && (!queue || !queue->is_down);
}

/* Returns true if it has sent something, after which the message may be freed. */
static bool serve_target(struct retries *self, struct forwarding *forwarding,
                         const struct nacked_message *message, struct retry_target *target)
{
    if (target->is_done || target->due_ms > shard_of(self)->now_ms)
        return false;
    if (target->awaits_evidence)
        weigh_evidence(self, forwarding, message, target);
    if (needs_marker(self, target))
        send_marker(self);
    else if (needs_retry(&forwarding->remote, target))
        send_again(self, &forwarding->remote, message, target);
    else
        return false;
    return true;
}

/* Sends one retry or marker, or acknowledges one message that all its queues have. */
static void serve_oldest(struct retries *self, struct forwarding *forwarding)
{
    LIST_FOR_EACH (link, &self->owed) {
        struct nacked_message *message = message_of(link);
        bool is_done = true;

        for (uint32_t i = 0; i < message->target_count; i++) {
            if (serve_target(self, forwarding, message, &message->targets[i]))
                return;
            is_done &= message->targets[i].is_done;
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
    if (!self->in_flight && !self->awaits_marker)
        serve_oldest(self, forwarding);
}

/* ---- answers ---- */

/* All retries for the queue rest together, so the oldest is tried first again. */
static void rest(struct retries *self, struct retry_target *refused)
{
    uint32_t rest_ms = MIN(2 * refused->rest_ms + POLL_MS, REST_MAX_MS);

    LIST_FOR_EACH (link, &self->owed) {
        for (uint32_t i = 0; i < message_of(link)->target_count; i++) {
            struct retry_target *target = &message_of(link)->targets[i];
            if (!target->awaits_evidence && str_equals(target->queue, refused->queue))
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
    if (draft->exchange.len == 0) { /* Its key names the queue. */
        message->targets = mem_alloc(sizeof *message->targets);
        message->targets[message->target_count++] =
            (struct retry_target){.queue = str_dup(draft->routing_key), .is_routed = true};
    }
    list_push_back(message->targets ? &self->owed : &self->nacked, &message->link);
}

void retries_take_answer(struct retries *self, const struct parcel *parcel, uint64_t tag,
                         bool is_confirmed)
{
    if (tag != MOVER_NO_TAG) {
        add_message(self, &parcel->message, tag);
    } else if (self->awaits_marker) {
        self->awaits_marker = false;
        if (is_confirmed)
            self->marked_ms = self->marker_sent_ms;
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
    witnesses_clear(&self->witnesses);
}
