/* SPDX-License-Identifier: Apache-2.0 */
/* A nack does not name its queue, and it replaces the confirms of all the message's other queues.
 *
 * RabbitMQ nacks for a queue that is being deleted, is full, or has failed. The snapshots around the nack show the
 * first two causes, but these may hide the third. So each lasting queue gets the message again, unless there is
 * evidence that it has stored the message. A duplicate does less harm than a loss. */
#include "links/run/forwarding_retries.h"

#include "base/mem.h"
#include "broker/control/draft.h"
#include "broker/session/deliver.h"
#include "links/run/forwarding.h"

#define POLL_MS 100U
#define REST_MAX_MS 5000U
/* A replicated queue has this long after a nack to confirm a later message. */
#define VOUCHER_MS 10000U
/* From about 4 KiB on, not a classic queue writes the message, but a store that cannot be asked. */
#define EMBEDDED_BYTES_MAX 4000U
/* Of the snapshots that began before a nack, the last may have ended after it. */
#define SNAPSHOTS_BEFORE 2U
/* A busy RabbitMQ may list a queue for seconds while it deletes that queue. */
#define SNAPSHOTS_FOR_DOUBT (FORWARDING_SNAPSHOTS - SNAPSHOTS_BEFORE)

struct retry_target {
    struct str queue;     /* heap */
    bool is_routed;       /* The message keeps its address, so all of its queues get it again. */
    bool awaits_evidence; /* It needs no retry if its queue proves to have the message. */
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

/* Any queue of a TokkiMQ may have missed the message and still run, so there is no evidence for it. */
static bool is_suspect(const struct forwarding *forwarding, const struct topology_object *queue,
                       bool has_doubt)
{
    return may_have_refused(forwarding, queue->name) ||
           forwarding->bridge.mover.source->is_tokkimq ||
           (has_doubt && !queue->is_private && queue->is_classic);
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
            target.due_ms = message->nacked_ms + 1;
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

    while (newer < FORWARDING_SNAPSHOTS &&
           forwarding_snapshot(forwarding, newer)->began_ms > message->nacked_ms)
        newer++;
    if (newer == 0)
        return false;
    queues = forwarding_find_queues(forwarding, &message->draft, 0,
                                    MIN(newer + SNAPSHOTS_BEFORE, FORWARDING_SNAPSHOTS));
    is_explained = explains_nack(forwarding, &queues);
    if (is_explained || newer >= SNAPSHOTS_FOR_DOUBT)
        choose_targets(forwarding, message, &queues, !is_explained);
    mem_free(queues.all);
    return message->targets != NULL;
}

/* ---- evidence ---- */

static enum testimony ask_markers(const struct retries *self, uint64_t tag)
{
    if (tag <= self->first_marked_tag)
        return TESTIMONY_NONE;
    return tag <= self->last_marked_tag ? TESTIMONY_UNBROKEN : TESTIMONY_PENDING;
}

static enum testimony ask_vouchers(const struct retries *self, const struct forwarding *forwarding,
                                   const struct nacked_message *message, struct str queue)
{
    enum testimony testimony = vouchers_ask(&self->vouchers, queue, message->tag);
    bool is_overdue = forwarding->remote.began_ms > message->nacked_ms + VOUCHER_MS;

    return testimony == TESTIMONY_PENDING && is_overdue ? TESTIMONY_NONE : testimony;
}

static enum testimony find_evidence(struct retries *self, const struct forwarding *forwarding,
                                    const struct nacked_message *message,
                                    const struct retry_target *target)
{
    const struct topology_object *queue = topology_find(&forwarding->remote.queues, target->queue);

    if (!queue)
        return TESTIMONY_UNBROKEN;
    if (may_have_refused(forwarding, target->queue))
        return TESTIMONY_NONE;
    if (str_equals(target->queue, STR(FORWARDING_TAP)))
        return ask_markers(self, message->tag);
    if (!queue->is_classic)
        return ask_vouchers(self, forwarding, message, target->queue);
    if (queue->is_mirrored || draft_bytes(&message->draft) > EMBEDDED_BYTES_MAX)
        return TESTIMONY_NONE;
    return witnesses_ask(&self->witnesses, target->queue, message->tag, target->due_ms);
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
    return target->awaits_evidence && str_equals(target->queue, STR(FORWARDING_TAP)) &&
           shard_of(self)->now_ms >= self->marker_sent_ms + POLL_MS;
}

/* The bridge may fail in here, which frees all messages. */
static void send_marker(struct retries *self)
{
    const struct parcel marker = forwarding_empty_message(STR(FORWARDING_TAP));

    self->awaits_marker = true;
    self->marker_tag = self->last_tag;
    self->marker_sent_ms = shard_of(self)->now_ms;
    mover_forward(&self->bridge->mover, &marker, MOVER_NO_TAG);
}

bool retries_note_message(struct retries *self, const struct forwarding *forwarding,
                          const struct message_draft *message, uint64_t tag)
{
    const struct mover *mover = &self->bridge->mover;

    if (mover->destination->is_tokkimq)
        return true;
    if (self->first_marked_tag == UINT64_MAX && !self->awaits_marker && !self->in_flight)
        send_marker(self);
    if (!mover->has_destination)
        return false;
    self->last_tag = tag;
    witnesses_note_message(&self->witnesses, self->bridge, tag);
    vouchers_note_message(&self->vouchers, forwarding, mover, message, tag);
    if (!timer_is_running(&self->timer))
        run_in(self, POLL_MS);
    return true;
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

    run_in(self, POLL_MS);
    if (!forwarding)
        return;
    vouchers_update(&self->vouchers, forwarding, &self->bridge->mover);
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
        vouchers_note_nack(&self->vouchers, tag);
        add_message(self, &parcel->message, tag);
    } else if (self->awaits_marker) {
        self->awaits_marker = false;
        if (is_confirmed) {
            self->first_marked_tag = MIN(self->first_marked_tag, self->marker_tag);
            self->last_marked_tag = self->marker_tag;
        }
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
    *self = (struct retries){.bridge = bridge, .first_marked_tag = UINT64_MAX};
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
    vouchers_clear(&self->vouchers);
    witnesses_clear(&self->witnesses);
}
