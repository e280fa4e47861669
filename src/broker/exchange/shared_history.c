/* SPDX-License-Identifier: Apache-2.0 */
/* One recent history for the cluster.
 *
 * A message goes to the queues at once, and a copy to the memory queue. The copy says by which bindings the message was
 * routed, so a new binding gets just those messages that were routed without it. The publisher's confirm waits for both.
 *
 * A binding first waits until all nodes route by it. Then it sends a barrier, behind which the queue has what they routed
 * before. Each node has a replica, and one in sync has all that is committed, so the binding reads its own node's. */
#include "broker/exchange/sharing.h"

#include "base/log.h"
#include "broker/exchange/last_values.h"
#include "broker/limits/share_growth.h"
#include "broker/remote/replicas.h"
#include "broker/state/drops.h"
#include "broker/state/peers.h"
#include "core/queue/paging/load.h"

/* At most so many messages of the node's own history are sent to the memory queue at a time. */
#define MESSAGES_PER_MOVE 4096U
/* An expired value stays in the memory queue so much longer, so that it is committed, and has replaced the older value, before
 * it goes. No binding gets it meanwhile. */
#define EXPIRED_VALUE_STAYS_MS 1000U

/* A single node has no agreement whose places could be compared, but then there is only its own catalog. */
static struct bindings_stamp stamp_of(const struct node *node, uint64_t generation, uint64_t place)
{
    if (node->agreed)
        return (struct bindings_stamp){atomic_load(&node->peers.history), place};
    return (struct bindings_stamp){node->run, generation};
}

static struct memory_record record_for(const struct broker_shard *here,
                                       const struct exchange_memory *memory,
                                       const struct exchange *exchange,
                                       const struct message *message)
{
    return (struct memory_record){
        .kind = memory->has_last_values ? MEMORY_VALUE : MEMORY_PAST,
        .node = here->node->home,
        .limit =
            memory->has_last_values ? memory->most : MIN(recent_length(exchange), memory->most),
        .flags = message->flags & (MESSAGE_PERSISTENT | MESSAGE_DELAYED),
    };
}

/* Returns when the memory queue drops the record, or 0 for never. A time to live begins when the delay is over. In a recent
 * history it begins anew for each binding, so only last values expire. */
static uint64_t record_expires_ms(const struct broker_shard *here,
                                  const struct memory_record *record, const struct message *message)
{
    uint64_t age_ms = MAX(memory_wall_ms(here), record->arrived_ms) - record->arrived_ms;
    uint64_t life_ms = record->ttl_ms;

    if (record->kind != MEMORY_VALUE || life_ms == 0)
        return 0;
    if (record->flags & MESSAGE_DELAYED) {
        struct publication publication;

        publication_read_again(message, &publication);
        if (publication.ttl_ms == UINT64_MAX)
            return 0;
        life_ms += publication.ttl_ms;
    }
    return here->shard->now_ms + life_ms - MIN(life_ms, age_ms) + EXPIRED_VALUE_STAYS_MS;
}

/* Takes the reference of `message`. */
static void send_record(struct broker_shard *here, const struct sharing *sharing,
                        struct memory_request *request, const struct memory_record *record,
                        struct str routing_key, struct message *message)
{
    const uint64_t expires_ms = record_expires_ms(here, record, message);

    memory_record_wrap(here->shard, &here->queues.descriptors, record, routing_key, message);
    message->expires_ms = expires_ms;
    memory_request_send(here, sharing, request, message);
}

/* The message is also the last value for its keys in CC and BCC. These point into its image, which therefore must not move. */
static void send_for_copy_keys(struct broker_shard *here, const struct sharing *sharing,
                               struct memory_request *request, const struct memory_record *record,
                               struct message *message)
{
    struct str keys[LAST_VALUE_COPIES_MAX];
    uint32_t count;

    message_prepare_references(here->shard, message, LAST_VALUE_COPIES_MAX);
    count = last_value_copy_keys(message, keys);
    if (count > 0 && !share_copies_fit(sharing->memory->vhost, message, count + 1)) {
        drops_note(here->node, DROP_TOO_COSTLY, sharing->memory->vhost->name,
                   sharing->memory->name);
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        struct message copy = message_reference(here->shard, message);

        send_record(here, sharing, request, record, keys[i], &copy);
    }
}

/* Takes the reference of `message`. */
static void send_past(struct broker_shard *here, const struct sharing *sharing,
                      struct memory_request *request, const struct memory_record *record,
                      struct message *message)
{
    if (record->kind == MEMORY_VALUE)
        send_for_copy_keys(here, sharing, request, record, message);
    send_record(here, sharing, request, record, message_routing_key(message), message);
}

/* ---- messages ---- */

void shared_history_take(struct broker_shard *here, struct exchange_memory *memory,
                         const struct vhost_view *view, const struct exchange *exchange,
                         struct message *message, const struct askers *by)
{
    struct message copy = message_reference(here->shard, message);
    struct transit *transit = transit_new(here, memory->sharing, &copy);

    itinerary_take(here, &transit->message, NULL);
    transit->past = record_for(here, memory, exchange, message);
    transit->past.routed_by = stamp_of(here->node, exchange->generation, exchange->bound_place);
    transit->past.ttl_ms = recent_ttl_ms(here, message);
    transit->past.arrived_ms = memory_wall_ms(here);
    if (memory->has_last_values)
        last_value_overtake(here, memory, message);
    memory_add_askers(&transit->publishers, by);
    transit_relay(here, transit, view, exchange, message);
}

void shared_history_relayed(struct broker_shard *here, struct transit *transit)
{
    if (transit->relay == 0 && !transit->has_message && transit->request.unanswered == 0)
        transit_end(here, transit, 0);
}

/* A refusal does not concern the publisher, whose message is in its queues. */
static void on_past_answered(struct memory_request *request, struct broker_shard *here)
{
    shared_history_relayed(here, CONTAINER_OF(request, struct transit, request));
}

static void store_message(struct broker_shard *here, struct transit *transit)
{
    struct sharing *sharing = transit->sharing;

    transit->has_message = false;
    transit_move(transit, &sharing->others);
    if (sharing->state == SHARING_SERVES) {
        transit->request.answered = on_past_answered;
        send_past(here, sharing, &transit->request, &transit->past, &transit->message);
        return;
    }
    recent_add(here, sharing->memory, sharing->exchange, &transit->message);
    message_unref(here->shard, &here->queues.descriptors, &transit->message);
    shared_history_relayed(here, transit);
}

/* The node's own history was never on a disk, so nothing waits for the answers. */
static void move_own_history(struct broker_shard *here, struct sharing *sharing)
{
    struct past_message past;

    for (uint32_t i = 0; i < MESSAGES_PER_MOVE && recent_take_first(here, sharing->memory, &past);
         i++) {
        struct memory_record record =
            record_for(here, sharing->memory, sharing->exchange, &past.message);

        record.ttl_ms = past.ttl_ms;
        record.arrived_ms = past.arrived_ms;
        send_past(here, sharing, NULL, &record, &past.message);
    }
}

/* ---- bindings ---- */

void memory_find_history(struct operation *operation, struct broker_shard *here,
                         struct history_replay *replay, operation_step step)
{
    struct exchange_memory *memory = memory_find_or_begin(here, replay->exchange);
    struct transit *transit;

    if (!memory || !sharing_begins(here, memory, broker_route_view(here, memory->vhost))) {
        step(operation, here);
        return;
    }
    transit = transit_new(here, memory->sharing, NULL);
    transit->replay = replay;
    transit->bind = operation;
    operation->step = step;
}

static const struct replicated_queue *find_replicated(const struct sharing *sharing)
{
    return sharing->queue ? view_find_replicated(sharing->view, sharing->queue->ref.incarnation)
                          : NULL;
}

/* Does this node lack a replica in sync, and is it going to have one? */
static bool copy_is_behind(const struct node *node, const struct sharing *sharing)
{
    const struct replicated_queue *replicated = find_replicated(sharing);

    return replicated && group_copy_of(&replicated->group, node->home) == 0 &&
           (group_find(&replicated->group, node->home) ||
            replicated->group.count < GROUP_MEMBERS_MAX);
}

static void begin_replay(struct broker_shard *here, struct transit *transit)
{
    const struct sharing *sharing = transit->sharing;
    const struct replicated_queue *replicated = find_replicated(sharing);
    struct history_replay *replay = transit->replay;
    struct operation *bind = transit->bind;
    uint16_t shard = here->shard->id;

    if (sharing->queue && (replicated || queue_home(sharing->queue) == here->node->home)) {
        replay->copy = replicated ? replicated->placement.copy : sharing->queue->ref;
        replay->deadline_ms = here->shard->now_ms + REPLICA_PATIENCE_MS;
        shard = replay->copy.shard;
    }
    transit_end(here, transit, 0);
    if (shard == here->shard->id)
        memory_replay_later(bind, here, bind->step);
    else
        operation_send(bind, here, shard, bind->step);
}

/* The next look decides, since it has the view. */
static void on_barrier_answered(struct memory_request *request, struct broker_shard *here)
{
    struct transit *transit = CONTAINER_OF(request, struct transit, request);

    transit_move(transit, &transit->sharing->unsent);
    sharing_wake(here, transit->sharing);
}

static void go_on_with_binding(struct broker_shard *here, struct transit *transit)
{
    struct sharing *sharing = transit->sharing;
    const struct memory_record record = {.kind = MEMORY_BARRIER, .node = here->node->home};
    bool has_passed = transit->request.count > 0 && !transit->request.is_refused;
    bool is_ready =
        !copy_is_behind(here->node, sharing) && peers_have_seen(here->node, transit->replay->place);
    struct message barrier;

    if ((has_passed && is_ready) || transit_is_alone(here, transit)) {
        begin_replay(here, transit);
    } else if (!is_ready || transit->request.is_refused) {
        transit->request = (struct memory_request){0};
        transit_set_aside(here, transit);
    } else {
        barrier = memory_record_new(here->shard, &here->queues.descriptors, &record, NULL);
        transit->request.answered = on_barrier_answered;
        transit_move(transit, &sharing->others);
        memory_request_send(here, sharing, &transit->request, &barrier);
    }
}

/* ---- a look ---- */

static void stop_waiting(struct broker_shard *here, struct sharing *sharing)
{
    LIST_FOR_EACH_SAFE (link, &sharing->others) {
        struct transit *transit = CONTAINER_OF(link, struct transit, link);

        if (transit->request.unanswered == 0)
            continue;
        memory_request_withdraw(here, &transit->request);
        transit->request.answered(&transit->request, here);
    }
}

void shared_history_go_on(struct broker_shard *here, struct sharing *sharing)
{
    bool serves = sharing->state == SHARING_SERVES;
    struct transit *transit;

    if (sharing->state == SHARING_IS_ALONE)
        stop_waiting(here, sharing);
    if (serves)
        move_own_history(here, sharing);
    if (serves && sharing->memory->recent.messages.count > 0)
        return; /* newer messages wait behind these */
    while ((transit = transit_first(&sharing->unsent)) &&
           (serves || transit_is_alone(here, transit))) {
        if (transit->bind)
            go_on_with_binding(here, transit);
        else
            store_message(here, transit);
    }
}

/* ---- reading the replica ---- */

static bool was_routed_with(const struct memory_record *record, struct bindings_stamp binding)
{
    return record->routed_by.era != 0 && record->routed_by.era == binding.era &&
           record->routed_by.number >= binding.number;
}

/* Returns false if the message is on its way from the disk. */
static bool load_or_skip(struct broker_shard *here, const struct history_replay *replay,
                         struct lane *lane)
{
    if (here->shard->now_ms < replay->deadline_ms && !atomic_load(&here->shard->stop_requested)) {
        (void)lane_load_from(lane, replay->next);
        return false;
    }
    log_warn_rarely("a new binding lacks a message of the recent history, because that could not "
                    "be read in time. Check the disk",
                    "exchange='%.*s' vhost='%.*s'", STR_ARG(replay->source),
                    STR_ARG(replay->vhost->name));
    return true;
}

enum past_read shared_history_read(struct broker_shard *here, const struct history_replay *replay,
                                   struct lane *lane, struct message *out)
{
    struct message *past = entries_at(&lane->entries, replay->next);
    struct memory_record record;

    if (!past || (past->flags & MESSAGE_OUT))
        return load_or_skip(here, replay, lane) ? PAST_IS_SKIPPED : PAST_IS_LOADING;
    if (!memory_record_read(past, &record) ||
        was_routed_with(&record, stamp_of(here->node, replay->generation, replay->place)))
        return PAST_IS_SKIPPED;
    *out = message_reference(here->shard, past);
    memory_record_unwrap(here->shard, &here->queues.descriptors, out);
    return recent_age(here, replay, record.arrived_ms, out) ? PAST_IS_READ : PAST_IS_SKIPPED;
}

bool shared_history_replay(struct broker_shard *here, struct history_replay *replay,
                           const struct vhost_view *view, const struct exchange *exchange,
                           const struct queue_ref *queue)
{
    struct queue *copy = queue_find(&here->queues, replay->copy);
    struct lane *lane = copy ? queue_lane(copy, 0) : NULL;

    if (!lane)
        return true;
    (void)memories_of(here);
    if (replay->end == 0)
        replay->end = lane->entries.tail;
    for (; (replay->next = entries_next_live(&lane->entries, replay->next)) <
           MIN(replay->end, lane->entries.tail);
         replay->next++) {
        struct message message;
        enum past_read read;

        if (!recent_has_room(replay))
            break;
        if (memory_turn_is_over(here) ||
            (read = shared_history_read(here, replay, lane, &message)) == PAST_IS_LOADING)
            return false;
        if (read == PAST_IS_READ)
            recent_send(here, replay, view, exchange, queue, &message);
    }
    return true;
}
