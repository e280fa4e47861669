/* SPDX-License-Identifier: Apache-2.0 */
/* Consumers that start and end, and messages taken one by one. */
#include "broker/ops/operation_consume.h"

#include "base/err.h"
#include "broker/events/event.h"
#include "broker/limits/ack_timeout.h"
#include "broker/limits/share_overhead.h"
#include "broker/ops/offset_tracking.h"
#include "broker/ops/operation_queue.h"
#include "broker/ops/streams.h"
#include "broker/remote/claim_request.h"
#include "broker/remote/failover.h"
#include "broker/remote/holdings.h"
#include "broker/remote/replicas.h"
#include "broker/session/far.h"
#include "broker/session/deliver.h"
#include "broker/session/outbox.h"
#include "broker/session/places.h"
#include "core/catalog/replicated.h"
#include "core/queue/model/consumer.h"
#include "core/queue/replica/copy.h"
#include "core/stream/reader.h"
#include "core/stream/stream.h"
#include "core/table.h"
#include "broker/session/byte_window.h"

/* What a consumer takes in its session and its queue, without names and arguments. */
#define CONSUMER_BYTES 1024U

/* ---- consume ---- */

/* The session's table slot and gate are immutable and of stable address for as long as an operation of it is under
 * way. */
static struct consumer_settings settings_for(const struct consume *consume, bool is_local)
{
    const struct session *session = consume->session;

    return (struct consumer_settings){
        .no_ack = consume->no_ack,
        .exclusive = consume->exclusive &&
                     consume->queue.type == QUEUE_CLASSIC, /* ignored, as by RabbitMQ */
        .priority = consume->priority,
        .prefetch = consume->no_ack ? 0 : consume->prefetch,
        .window = is_local ? CONSUMER_NO_WINDOW : 0,
        .gate = is_local ? &session->gate : &byte_window_open_gate,
        .events = is_local ? &local_consumer_events : &remote_consumer_events,
        .owner =
            {
                .context = consume->subscription,
                .shard = session->ref.shard,
                .session_slot = session->ref.slot,
                .session_generation = session->ref.generation,
                .subscription_id = consume->subscription->id,
            },
    };
}

static bool is_uncounted(const struct consume *consume)
{
    return str_equals(consume->tag, STR(MIGRATION_UNCOUNTED_TAG));
}

static void consume_add(struct operation *operation, struct broker_shard *here);
static void cancel_begin(struct operation *operation, struct broker_shard *here);

static void join_queue(const struct consume *consume)
{
    struct subscription *subscription = consume->subscription;

    subscription->queue = consume->queue;
    subscription->consumer = consume->consumer;
    subscription->standing = consume->standing;
    consume->session->touched |= 1ULL << consume->queue.shard;
    holdings_consumer_joined(subscription);
    places_join(subscription, consume->places);
    ack_timeout_watch_consumer(subscription);
}

void consumer_finish_move(const struct consume *consume)
{
    struct subscription *subscription = consume->subscription;
    bool has_failed = consume->operation.refusal.code != 0;

    subscription->is_moving = false;
    if (!has_failed)
        join_queue(consume);
    if (subscription->cancel) {
        cancel_begin(subscription->cancel, consume->session->broker);
    } else if (has_failed) {
        consume->session->events->cancelled(subscription);
        session_free_subscription(subscription);
    }
}

static void consume_finish(struct operation *operation, struct broker_shard *here)
{
    struct consume *consume = CONTAINER_OF(operation, struct consume, operation);
    struct subscription *subscription = consume->subscription;

    if (subscription->is_moving) {
        if (!consume->is_transfer)
            consumer_finish_move(consume);
    } else if (operation->refusal.code != 0) {
        session_free_subscription(subscription);
        consume->subscription = NULL;
    } else {
        join_queue(consume);
        if (offset_tracking_is_wanted(consume))
            offset_tracking_begin(subscription, consume->stores_start);
        event_consumer_created(subscription, consume->exclusive);
    }
    operation_return(operation, here);
}

static struct queue_errand consume_errand(struct consume *consume)
{
    return (struct queue_errand){.operation = &consume->operation,
                                 .vhost = consume->vhost,
                                 .name = consume->queue_name,
                                 .queue = &consume->queue,
                                 .step = consume_add,
                                 .give_up = consume_finish,
                                 .takes_any_leader = true,
                                 .is_withdrawn = &consume->subscription->is_cancelling};
}

static void consuming_far(struct operation *operation, struct broker_shard *here,
                          const struct far_answer *answer)
{
    struct consume *consume = CONTAINER_OF(operation, struct consume, operation);
    const struct queue_errand errand = consume_errand(consume);

    if (failover_retries_far(here, answer, &errand))
        return;
    if (answer->is_gone)
        refuse_no_queue(&operation->refusal, consume->queue_name, consume->vhost);
    consume->consumer = answer->consumer;
    consume->standing = answer->standing;
    consume->places = answer->places;
    operation_send(operation, here, operation->origin, consume_finish);
}

static void consume_far(struct consume *consume, struct broker_shard *here,
                        const struct consumer_settings *settings)
{
    const struct far_question question = {
        .kind = FAR_CONSUME,
        .queue = consume->queue,
        .vhost = consume->vhost->name,
        .name = consume->queue_name,
        .no_ack = settings->no_ack,
        .exclusive = settings->exclusive,
        .if_unread = consume->if_unused,
        .lends_places = consume->lends_places,
        .keeps_turn = consume->keeps_turn,
        .priority = settings->priority,
        .prefetch = settings->prefetch,
        .tag = consume->tag,
        .arguments = consume->subscription->arguments,
        .owner = &settings->owner,
        .standing = consume->standing,
    };
    far_ask(&consume->operation, here, &question, consuming_far);
}

/* A reader gets no standing, because it has nothing to claim from the next leader. A member of a group does. */
static void begin_in_stream(struct consume *consume, struct consumer *consumer, bool had_turn)
{
    const struct replica *replica = replica_of(consumer->queue);

    stream_reader_begin(consumer, consume->subscription->arguments,
                        node_compatibility(broker_of(consumer->queue->host->shard)->node));
    if (!replica || !stream_reader_is_member(consumer))
        return;
    consume->standing.epoch = replica->epoch;
    if (had_turn)
        stream_reader_keep_turn(consumer);
}

/* A new consumer of a queue that is being deleted would be cancelled at once. It waits instead, and finds no queue. */
static bool meets_ending_queue(const struct consume *consume, const struct queue *queue)
{
    return consume->standing.epoch == 0 && queue && queue->copy &&
           replica_is_ending(replica_of(queue));
}

/* On the queue's shard. */
static void consume_add(struct operation *operation, struct broker_shard *here)
{
    struct consume *consume = CONTAINER_OF(operation, struct consume, operation);
    const struct vhost *vhost = consume->vhost;
    struct queue *queue = queue_find(&here->queues, consume->queue);
    bool is_local = here->shard->id == operation->origin;
    struct consumer_settings settings = settings_for(consume, is_local);
    struct consumer *consumer;
    struct queue_errand errand = consume_errand(consume);
    bool reads_copy = streams_read_copy(here, queue, consume->subscription->arguments);
    bool had_turn = consume->queue.type == QUEUE_STREAM && consume->standing.is_active;
    bool is_held_back = claims_hold_consumer_back(here, queue, &consume->standing);

    if (is_held_back || meets_ending_queue(consume, queue)) {
        errand.takes_any_leader = false;
        errand.is_withdrawn = is_local ? errand.is_withdrawn : NULL;
    }
    if (is_held_back)
        operation->patient_until_ms = 0; /* the leader ends this wait by itself */
    if (!reads_copy && failover_defers(here, queue, &errand))
        return;
    if (!queue && far_is_here(here)) {
        consume_far(consume, here, &settings);
        return;
    }
    if (queue && claims_keep_standing(queue, &consume->standing))
        settings.kept = &consume->standing;
    if (!queue || (queue->state != QUEUE_LIVE && !reads_copy)) {
        refuse_no_queue(&operation->refusal, consume->queue_name, vhost);
    } else if (had_turn && !settings.kept) {
        refuse(&operation->refusal, REFUSAL_RESOURCE_LOCKED,
               "another consumer of the group may be active by now");
    } else if (consume->if_unused && queue_listed_consumers(queue) > 0) {
        refuse(&operation->refusal, REFUSAL_RESOURCE_LOCKED, "the queue has a consumer by now");
    } else if (consumer_add(queue, &settings, &consumer) != 0) {
        refuse(&operation->refusal, REFUSAL_ACCESS_REFUSED,
               "queue '%.*s' in vhost '%.*s' in exclusive use", STR_ARG(consume->queue_name),
               STR_ARG(vhost->name));
    } else {
        queue->is_migrated |= is_uncounted(consume);
        consume->consumer = consumer->ref;
        consume->standing = (struct consumer_standing){.epoch = claims_epoch_of(queue),
                                                       .seniority = consumer->seniority,
                                                       .is_kept = settings.kept != NULL};
        if (queue->ref.type == QUEUE_STREAM)
            begin_in_stream(consume, consumer, had_turn);
        if (is_local)
            consume->subscription->local = consumer;
        else if (consume->session->connection && consume->session->connection->port)
            byte_window_join(consumer, consume->session->connection);
    }
    operation_send(operation, here, operation->origin, consume_finish);
}

static void go_to_queue(struct operation *operation, struct broker_shard *here)
{
    if (operation->refusal.code != REFUSAL_NONE)
        consume_finish(operation, here);
    else
        operation_send(operation, here,
                       CONTAINER_OF(operation, struct consume, operation)->queue.shard,
                       consume_add);
}

/* Only the client's node counts a consumer, so a queue's next leader never refuses one. Returns false if it is refused. */
static bool add_subscription(struct consume *consume, struct str arguments)
{
    struct session *session = consume->session;
    struct share *share = session->connection ? share_if_limited(consume->vhost) : NULL;
    uint64_t bytes = CONSUMER_BYTES + consume->tag.len + consume->queue_name.len + arguments.len;

    if (!share_overhead_fits(share, OVERHEAD_CONSUMERS, bytes)) {
        refuse(&consume->operation.refusal, REFUSAL_PRECONDITION_FAILED,
               "the consumers of vhost '%.*s' take its share of memory; cancel some first",
               STR_ARG(consume->vhost->name));
        return false;
    }
    consume->subscription =
        session_add_subscription(session, consume->tag, consume->queue_name, consume->no_ack);
    if (share) {
        consume->subscription->overhead = &share->overhead_bytes[OVERHEAD_CONSUMERS];
        consume->subscription->overhead_bytes = bytes;
        *consume->subscription->overhead += bytes;
    }
    return true;
}

void consume_start(struct broker_shard *here, const struct consume *request)
{
    struct consume *consume =
        operation_new(here, request, sizeof *request, request->queue_name.len + request->tag.len);
    struct operation *operation = &consume->operation;
    struct session *session = consume->session;

    operation_keep(operation, &consume->queue_name);
    operation_keep(operation, &consume->tag);
    if (!consume->vhost)
        consume->vhost = session->vhost;
    if (find_readable_queue(here, operation->by, consume->vhost, consume->queue_name,
                            &consume->queue, &operation->refusal) != 0 ||
        streams_check_consumer(here, consume, request->arguments) != 0) {
        operation_return(operation, here);
        return;
    }
    if (consume->queue.type != QUEUE_CLASSIC && session->places.limit > 0) {
        refuse(&operation->refusal, REFUSAL_NOT_IMPLEMENTED,
               "queue '%.*s' in vhost '%.*s' does not support global qos",
               STR_ARG(consume->queue_name), STR_ARG(consume->vhost->name));
        operation_return(operation, here);
        return;
    }
    if (!add_subscription(consume, request->arguments)) {
        operation_return(operation, here);
        return;
    }
    consume->subscription->prefetch = consume->prefetch;
    consume->subscription->priority = consume->priority;
    consume->subscription->is_exclusive = consume->exclusive;
    if (consume->needs_credit)
        consume->subscription->credit = 0;
    consume->keeps_turn = session->places.limit > 0;
    consume->lends_places = places_can_lend_ahead(consume->subscription, consume->queue);
    if (request->arguments.len > 0)
        consume->subscription->arguments = str_dup(request->arguments);
    session->touched |= 1ULL << consume->queue.shard;
    session->is_uncounted |= is_uncounted(consume);
    if (offset_tracking_is_wanted(consume))
        offset_tracking_find_start(consume, go_to_queue);
    else
        go_to_queue(operation, here);
}

/* ---- the queue has another leader ---- */

/* Returns the subscription's queue if that is on a planned move to a leader that has not seen this consumer, and takes claims. */
static const struct replicated_queue *find_planned_move(const struct subscription *subscription)
{
    const struct session *session = subscription->session;
    const struct replicated_queue *queue;

    if (!holdings_may_claim(subscription) || session->broker->shard->stopping)
        return NULL;
    queue = view_find_replicated(broker_view(session->broker, session->vhost),
                                 subscription->queue.incarnation);
    if (!queue || queue->group.is_moving)
        return queue;
    return queue->group.was_handed_over && queue->group.epoch > subscription->standing.epoch ? queue
                                                                                             : NULL;
}

/* Unless streams_can_resume, only its client knows where a stream's reader goes on. After a failure, the active member of a
 * group must stop reading at once, because its node may be cut off. */
static bool wants_to_be_told(const struct subscription *subscription)
{
    if (subscription->queue.type == QUEUE_STREAM)
        return !find_planned_move(subscription);
    return subscription->queue.type == QUEUE_CLASSIC &&
           table_is_true(subscription->arguments, STR("x-cancel-on-ha-failover"));
}

/* A consumer without an epoch is older than the queue's group, whose first epoch is 1. Nobody has told it whether it is
 * the active one, but a delivery shows that. */
static struct consumer_standing standing_to_claim(const struct subscription *subscription)
{
    bool is_active = subscription->activity == ACTIVITY_UNKNOWN
                         ? subscription->delivered.epoch != 0
                         : subscription->activity == ACTIVITY_ACTIVE;

    if (!holdings_may_claim(subscription))
        return (struct consumer_standing){0};
    return (struct consumer_standing){.epoch = MAX(subscription->standing.epoch, 1U),
                                      .seniority = subscription->standing.seniority,
                                      .is_active = is_active};
}

static struct consume request_again(struct subscription *subscription,
                                    struct consumer_standing standing)
{
    struct session *session = subscription->session;

    return (struct consume){
        .session = session,
        .vhost = session->vhost,
        .queue_name = subscription->queue_name,
        .tag = subscription->tag,
        .no_ack = subscription->no_ack,
        .exclusive = subscription->is_exclusive,
        .priority = subscription->priority,
        .prefetch = subscription->prefetch,
        .standing = standing,
        .subscription = subscription,
        .queue = subscription->queue,
    };
}

/* False: there is no leader or link to wait for. Strings are the subscription's, which outlives the operation. */
static bool begin_move(struct subscription *subscription)
{
    struct session *session = subscription->session;
    const struct consume request = request_again(subscription, standing_to_claim(subscription));
    struct consume *consume = operation_new(session->broker, &request, sizeof request, 0);
    const struct queue_errand errand = consume_errand(consume);

    subscription->is_moving = failover_retries(session->broker, &errand);
    if (subscription->is_moving)
        places_leave(subscription);
    else
        operation_return(&consume->operation, session->broker);
    return subscription->is_moving;
}

void consumer_lost(struct subscription *subscription)
{
    bool resumes = subscription->session->vhost && streams_can_resume(subscription);
    bool goes_on = resumes || (subscription->session->vhost && !wants_to_be_told(subscription));

    subscription->local = NULL;
    holdings_consumer_lost(subscription, goes_on);
    /* A session without a vhost relays for another node, which decides this for its own client. */
    if (subscription->activity == ACTIVITY_ACTIVE && subscription->session->vhost &&
        !holdings_may_claim(subscription))
        receive_activity(subscription, false); /* the next leader may choose another one */
    if (resumes)
        streams_set_start(subscription, subscription->next_offset);
    if (goes_on && begin_move(subscription))
        return;
    subscription->session->events->cancelled(subscription);
    session_free_subscription(subscription);
}

/* ---- cancel ---- */

/* The next leader of an auto-delete queue would wait for this consumer to return. Without claims it cannot tell whether others
 * are on their way. */
static const struct queue_record *find_moving_auto_delete(const struct subscription *subscription)
{
    const struct session *session = subscription->session;
    const struct replicated_queue *queue = find_planned_move(subscription);
    const struct queue_record *record =
        queue ? view_find_queue(broker_view(session->broker, session->vhost), queue->name) : NULL;

    return record && record->auto_delete ? record : NULL;
}

/* The cancel has tried to delete its auto-delete queue if unused. The client gets cancel-ok even if that was refused, because the
 * queue has other consumers or no leader. */
static void on_unused_deleted(struct operation *operation, struct broker_shard *here)
{
    operation_return(operation->context, here);
}

static void finish_detach(struct cancel *cancel, struct broker_shard *here)
{
    struct subscription *subscription = cancel->subscription;

    holdings_consumer_ending(subscription);
    places_leave(subscription);
    subscription->holding = NULL;
    subscription->standing = (struct consumer_standing){0};
    subscription->delivered = (struct message_name){0};
    subscription->activity = ACTIVITY_UNKNOWN;
    subscription->is_moving = false;
    subscription->is_cancelling = subscription->cancel != NULL;
    if (subscription->cancel) {
        cancel->subscription = NULL;
        cancel_begin(subscription->cancel, here);
    }
    operation_return(&cancel->operation, here);
}

/* The subscription goes first, since a new leader serves only when no subscription is on its way to it. */
static void cancel_finish(struct operation *operation, struct broker_shard *here)
{
    struct cancel *cancel = CONTAINER_OF(operation, struct cancel, operation);
    const struct queue_record *moving = find_moving_auto_delete(cancel->subscription);
    struct vhost *vhost = cancel->subscription->session->vhost;

    if (cancel->is_transfer) {
        finish_detach(cancel, here);
        return;
    }
    session_free_subscription(cancel->subscription);
    cancel->subscription = NULL;
    if (moving)
        queue_delete_start(here, &(struct queue_delete){
                                     .operation = {.done = on_unused_deleted, .context = operation},
                                     .vhost = vhost,
                                     .name = moving->name,
                                     .if_unused = true});
    else
        operation_return(operation, here);
}

static void cancelled_far(struct operation *operation, struct broker_shard *here,
                          const struct far_answer *answer)
{
    (void)answer;
    operation_send(operation, here, operation->origin, cancel_finish);
}

/* On the queue's shard. */
static void cancel_remove(struct operation *operation, struct broker_shard *here)
{
    struct cancel *cancel = CONTAINER_OF(operation, struct cancel, operation);
    struct consumer *consumer = consumer_find(&here->queues, cancel->subscription->consumer);

    if (!consumer && far_is_here(here)) {
        const struct far_question question = {.kind = FAR_CANCEL,
                                              .queue = cancel->subscription->queue,
                                              .consumer = cancel->subscription->consumer,
                                              .is_leaving = cancel->is_leaving};
        far_ask(operation, here, &question, cancelled_far);
        return;
    }
    if (consumer && consumer->queue && cancel->is_cut_off)
        queue_await_lost_consumer(consumer->queue);
    if (consumer && cancel->is_leaving)
        consumer_leave(consumer);
    else if (consumer)
        consumer_cancel(consumer);
    operation_send(operation, here, operation->origin, cancel_finish);
}

/* Direct reply-to has no consumer, nor has a move that has failed. */
static void cancel_begin(struct operation *operation, struct broker_shard *here)
{
    struct subscription *subscription =
        CONTAINER_OF(operation, struct cancel, operation)->subscription;

    subscription->local = NULL;
    if (subscription->consumer.generation == 0)
        cancel_finish(operation, here);
    else
        operation_send(operation, here, subscription->queue.shard, cancel_remove);
}

void cancel_start(struct broker_shard *here, const struct cancel *request)
{
    struct cancel *cancel = operation_new(here, request, sizeof *request, request->tag.len);
    struct subscription *subscription = cancel->subscription;

    operation_keep(&cancel->operation, &cancel->tag);
    subscription->is_cancelling = true;
    if (subscription->tracker && !cancel->is_leaving)
        offset_tracking_flush(subscription->session);
    if (subscription->is_moving)
        subscription->cancel = &cancel->operation;
    else
        cancel_begin(&cancel->operation, here);
}

/* ---- a transfer to another queue ---- */

/* Deliveries on their way go back, as at any cancel. The client's own cancel waits, as at any move. */
void consumer_detach(struct subscription *subscription, operation_step done, void *context)
{
    struct broker_shard *here = subscription->session->broker;
    const struct cancel request = {.operation = {.done = done, .context = context},
                                   .subscription = subscription,
                                   .is_transfer = true};

    subscription->is_cancelling = subscription->is_moving = true;
    cancel_begin(operation_new(here, &request, sizeof request, 0), here);
}

/* The user's rights may have ended since the transfer began. A backend's earlier answer holds until it has given another. */
static int check_attach(struct consume *consume, struct broker_shard *here)
{
    struct requester by = session_requester(consume->session);
    struct refusal *refusal = &consume->operation.refusal;

    if (check_permission(by, consume->vhost, PERMISSION_READ, "queue", consume->queue_name,
                         refusal) != 0 &&
        refusal->code != REFUSAL_LATER)
        return ERR_REFUSED;
    refusal->code = REFUSAL_NONE;
    by.identity = NULL;
    if (find_readable_queue(here, by, consume->vhost, consume->queue_name, &consume->queue,
                            refusal) != 0)
        return ERR_REFUSED;
    return streams_check_not_one(consume->queue, "a transfer", consume->queue_name, consume->vhost,
                                 refusal);
}

void consumer_attach(struct subscription *subscription, struct str queue, bool if_unused,
                     operation_step done, void *context)
{
    struct broker_shard *here = subscription->session->broker;
    struct consume request = request_again(subscription, (struct consumer_standing){0});
    struct consume *consume;

    request.operation = (struct operation){.done = done, .context = context};
    request.queue_name = queue;
    request.if_unused = if_unused;
    request.is_transfer = true;
    consume = operation_new(here, &request, sizeof request, queue.len);
    operation_keep(&consume->operation, &consume->queue_name);
    subscription->is_moving = true;
    if (check_attach(consume, here) == 0)
        go_to_queue(&consume->operation, here);
    else
        operation_return(&consume->operation, here);
}

/* ---- get ---- */

static void get_finish(struct operation *operation, struct broker_shard *here)
{
    struct get *get = CONTAINER_OF(operation, struct get, operation);

    if (get->found && here->shard->id != get->queue.shard)
        message_import(&here->queues.descriptors, &get->message);
    if (get->found && !get->no_ack)
        ack_timeout_watch_queue(here, get->vhost, get->queue_name, get->queue);
    operation_return(operation, here);
}

/* Behind those that wait already: who asked first gets the first message. */
static void wait_for_load(struct operation *operation, struct queue *queue)
{
    struct operation *last = queue->getters;

    operation->next = NULL;
    while (last && last->next)
        last = last->next;
    if (last)
        last->next = operation;
    else
        queue->getters = operation;
}

static void take_message(struct get *get, struct broker_shard *here, struct queue *queue,
                         enum queue_got got)
{
    get->found = got == QUEUE_GOT_MESSAGE;
    get->message_count = (uint32_t)MIN(queue_count(queue).ready, (uint64_t)UINT32_MAX);
    queue_touch(queue);
    if (!get->found)
        return;
    get->epoch = claims_epoch_of(queue);
    if (get->epoch != 0)
        get->name = queue_copy_name(queue, get->position);
    if (here->shard->id != get->operation.origin)
        message_export(here->shard, &here->queues.descriptors, &get->message);
}

static void get_look(struct operation *operation, struct broker_shard *here);

static struct queue_errand get_errand(struct get *get)
{
    return (struct queue_errand){.operation = &get->operation,
                                 .vhost = get->vhost,
                                 .name = get->queue_name,
                                 .queue = &get->queue,
                                 .step = get_look,
                                 .give_up = get_finish};
}

static void got_far(struct operation *operation, struct broker_shard *here,
                    const struct far_answer *answer)
{
    struct get *get = CONTAINER_OF(operation, struct get, operation);
    const struct queue_errand errand = get_errand(get);

    if (failover_retries_far(here, answer, &errand))
        return;
    if (answer->is_gone)
        refuse_no_queue(&operation->refusal, get->queue_name, get->vhost);
    get->found = answer->found;
    get->message = answer->message;
    get->position = answer->position;
    get->name = answer->name;
    get->epoch = answer->standing.epoch;
    get->message_count = answer->messages;
    if (get->found)
        message_export(here->shard, &here->queues.descriptors, &get->message);
    operation_send(operation, here, operation->origin, get_finish);
}

/* On the queue's shard. */
static void get_look(struct operation *operation, struct broker_shard *here)
{
    struct get *get = CONTAINER_OF(operation, struct get, operation);
    struct queue *queue = queue_find(&here->queues, get->queue);
    enum queue_got got;
    const struct queue_errand errand = get_errand(get);

    if (failover_defers(here, queue, &errand))
        return;
    if (!queue && far_is_here(here)) {
        far_ask(operation, here,
                &(struct far_question){.kind = FAR_GET,
                                       .queue = get->queue,
                                       .vhost = get->vhost->name,
                                       .name = get->queue_name,
                                       .no_ack = get->no_ack},
                got_far);
        return;
    }
    if (!queue || queue->state != QUEUE_LIVE) {
        refuse_no_queue(&operation->refusal, get->queue_name, get->vhost);
        operation_send(operation, here, operation->origin, get_finish);
        return;
    }
    if (queue->settings.single_active_consumer && queue->ref.type == QUEUE_QUORUM) {
        refuse(&operation->refusal, REFUSAL_RESOURCE_LOCKED,
               "cannot obtain access to locked queue '%.*s' in vhost '%.*s'. basic.get operations "
               "are not supported by quorum queues with single active consumer",
               STR_ARG(get->queue_name), STR_ARG(get->vhost->name));
        operation_send(operation, here, operation->origin, get_finish);
        return;
    }
    if (get->no_ack) /* Its client may give up during a pause, and nobody would requeue the message. */
        gauge_exempt(queue->gauge, here->shard->now_ms);
    got = queue_get(queue, get->no_ack, &get->message, &get->position);
    if (got == QUEUE_GOT_LATER && !node_has_failed(here->node)) {
        wait_for_load(operation, queue);
        return;
    }
    if (got == QUEUE_GOT_LATER)
        refuse(&operation->refusal, REFUSAL_INTERNAL_ERROR, "the broker cannot read its disk");
    else
        take_message(get, here, queue, got);
    operation_send(operation, here, operation->origin, get_finish);
}

void queue_get_again(struct queue *queue)
{
    struct broker_shard *here = CONTAINER_OF(queue->host, struct broker_shard, queues);
    struct operation *list = queue->getters;

    queue->getters = NULL;
    while (list) {
        struct operation *operation = list;
        list = operation->next;
        operation->next = NULL;
        get_look(operation, here);
    }
}

void get_start(struct broker_shard *here, const struct get *request)
{
    struct get *get = operation_new(here, request, sizeof *request, request->queue_name.len);
    struct operation *operation = &get->operation;

    operation_keep(operation, &get->queue_name);
    if (find_readable_queue(here, operation->by, get->vhost, get->queue_name, &get->queue,
                            &operation->refusal) != 0 ||
        streams_check_not_one(get->queue, "basic.get", get->queue_name, get->vhost,
                              &operation->refusal) != 0)
        operation_return(operation, here);
    else
        failover_send(operation, here, get->queue, get_look);
}

/* ---- direct reply-to ---- */

static void reply_address_looked_far(struct operation *operation, struct broker_shard *here,
                                     const struct far_answer *answer)
{
    struct reply_address_check *check =
        CONTAINER_OF(operation, struct reply_address_check, operation);

    if (answer->is_gone)
        refuse_no_queue(&operation->refusal, check->address, check->vhost);
    operation_return(operation, here);
}

static void reply_address_look(struct operation *operation, struct broker_shard *here)
{
    struct reply_address_check *check =
        CONTAINER_OF(operation, struct reply_address_check, operation);

    if (far_is_here(here)) {
        const struct far_question question = {.kind = FAR_REPLY_ADDRESS,
                                              .vhost = check->vhost->name,
                                              .name = check->address,
                                              .home = check->parsed.home};
        far_ask(operation, here, &question, reply_address_looked_far);
        return;
    }
    if (!reply_address_lives(here, &check->parsed))
        refuse_no_queue(&operation->refusal, check->address, check->vhost);
    operation_return(operation, here);
}

void reply_address_check_start(struct broker_shard *here, const struct reply_address_check *request)
{
    struct reply_address_check *check =
        operation_new(here, request, sizeof *request, request->address.len);
    struct operation *operation = &check->operation;
    uint16_t shard;

    operation_keep(operation, &check->address);
    if (reply_address_parse(check->address, &check->parsed) &&
        reply_address_shard(here->node, &check->parsed, &shard)) {
        check->parsed.sender_vhost = reply_vhost_number(check->vhost);
        operation_send(operation, here, shard, reply_address_look);
        return;
    }
    refuse_no_queue(&operation->refusal, check->address, check->vhost);
    operation_return(operation, here);
}
