/* SPDX-License-Identifier: Apache-2.0 */
/* Deduplication with one set of keys for the cluster.
 *
 *     unsent --claim--> line --granted--> the queues --> routed --key--> others --committed--> the publisher's confirm
 *        ^               | |
 *        '---- aside <---' '--> the key is known: the message is dropped and confirmed
 *             another node has the claim
 *
 * A key is recorded only when the queues have its message, so a duplicate is never dropped for a message that is lost. The
 * claim keeps two nodes from routing the same message at once. Who holds a claim never waits for another node, so nodes
 * cannot block each other. Whenever the queue gives no answer, the message is routed: a duplicate is better than a loss. */
#include "broker/exchange/sharing.h"

/* A claim ends after this time, which is enough for a failover of the message's queues. It is less than a transit waits. */
#define LEASE_MS 10000U
#define KEYS_PER_MOVE 4096U
#define MOVE_AGAIN_MS 1000U

static struct transit *transit_of(struct memory_request *request)
{
    return CONTAINER_OF(request, struct transit, request);
}

static struct message record_of(struct broker_shard *here, const struct sharing *sharing,
                                enum memory_record_kind kind, const struct message_key *key)
{
    const struct memory_record record = {
        .kind = kind,
        .node = here->node->home,
        .limit = memory_key_limit(sharing->memory, sharing->exchange),
    };

    return memory_record_new(here->shard, &here->queues.descriptors, &record, key);
}

/* A key whose time is over only ends its claim. */
static void send_key(struct broker_shard *here, const struct sharing *sharing,
                     struct memory_request *request, const struct message_key *key)
{
    uint64_t wall_ms = memory_wall_ms(here);
    bool is_over = key->expires_ms != 0 && key->expires_ms <= wall_ms;
    struct message record = record_of(here, sharing, is_over ? MEMORY_RELEASE : MEMORY_KEY, key);

    if (key->expires_ms != 0 && !is_over)
        record.expires_ms = here->shard->now_ms + (key->expires_ms - wall_ms);
    memory_request_send(here, sharing, request, &record);
}

/* ---- a message comes ---- */

/* The duplicate must not overtake its original on the way to the next memory. Returns whom the caller answers. */
static struct askers pass_copy_on(struct broker_shard *here, struct sharing *sharing,
                                  struct message *message, const struct askers *by)
{
    struct message copy = message_reference(here->shard, message);
    struct transit *transit = transit_new(here, sharing, &copy);
    struct askers each = memory_split_askers(here, by);

    transit->is_duplicate = true;
    memory_add_askers(&transit->onward, &each);
    return each;
}

void shared_keys_take(struct broker_shard *here, struct exchange_memory *memory,
                      const struct exchange *exchange, struct message *message,
                      const struct askers *by)
{
    const struct itinerary itinerary = itinerary_peek(message);
    struct sharing *sharing = memory->sharing;
    struct message_key key;
    bool has_key = memory_read_key(here, exchange, message, &key);
    struct transit *first = has_key ? id_map_find(&sharing->by_key, key.word[0]) : NULL;
    bool is_under_way = first && first->key.word[1] == key.word[1];
    uint64_t position = NO_POSITION;
    struct transit *transit;

    if (is_under_way && itinerary.holds_key) {
        key = (struct message_key){0}; /* It must not wait, so it is routed. */
    } else if (is_under_way || (has_key && memory_find_key(here, memory, &key, &position))) {
        const struct askers rest =
            itinerary.pending > 0 ? pass_copy_on(here, sharing, message, by) : *by;

        if (is_under_way) {
            message_unref(here->shard, &here->queues.descriptors, message);
            memory_add_duplicate(&first->publishers, &rest);
        } else {
            memory_drop_duplicate(here, memory, position, message, &rest);
        }
        return;
    }
    transit = transit_new(here, sharing, message);
    transit->key = key;
    memory_add_askers(itinerary.pending > 0 ? &transit->onward : &transit->publishers, by);
    if (has_key && !first)
        id_map_add(&sharing->by_key, key.word[0], transit);
}

/* ---- claims ---- */

static void on_answered(struct memory_request *request, struct broker_shard *here)
{
    sharing_wake(here, transit_of(request)->sharing);
}

static void send_claim(struct broker_shard *here, struct transit *transit)
{
    struct message claim = record_of(here, transit->sharing, MEMORY_CLAIM, &transit->key);

    claim.flags |= MESSAGE_DELAYED;
    claim.expires_ms = here->shard->now_ms + LEASE_MS;
    transit->request.answered = on_answered;
    transit->is_claimed = true;
    memory_request_send(here, transit->sharing, &transit->request, &claim);
}

static void send_claims(struct broker_shard *here, struct sharing *sharing)
{
    struct transit *transit;

    while ((transit = transit_first(&sharing->unsent))) {
        bool has_key = transit->key.word[0] != 0;

        if (has_key && sharing->state == SHARING_SERVES)
            send_claim(here, transit);
        else if (has_key && !transit_is_alone(here, transit))
            return;
        transit_move(transit, &sharing->line);
    }
}

/* ---- routing ---- */

/* A publisher that is refused sends the message again through another node, which can tell whether it is a duplicate. */
static bool is_better_refused(const struct broker_shard *here, const struct transit *transit)
{
    return (transit->publishers || transit->onward) && transit->key.word[0] != 0 &&
           !transit->is_claimed && atomic_load(&here->shard->stop_requested);
}

static void end_as_duplicate(struct broker_shard *here, struct transit *transit)
{
    if (itinerary_peek(&transit->message).pending > 0) {
        memory_pass_on(here, &transit->message, transit->onward);
        transit->has_message = false;
        transit->onward = NULL;
    }
    transit_end(here, transit, 0);
}

/* The claim has had its answer, or will get none. */
static void decide(struct broker_shard *here, struct transit *transit)
{
    struct sharing *sharing = transit->sharing;
    bool was_refused = transit->is_claimed && transit->request.is_refused;

    transit->is_claimed &= !was_refused;
    if (transit->is_duplicate || (was_refused && transit->request.is_full)) {
        end_as_duplicate(here, transit);
    } else if (was_refused && !transit_is_alone(here, transit)) {
        transit_set_aside(here, transit);
    } else if (is_better_refused(here, transit)) {
        transit->is_refused = true;
        transit_end(here, transit, 0);
    } else {
        transit->has_message = false;
        transit_move(transit, &sharing->others);
        transit_relay(here, transit, sharing->view, sharing->exchange, &transit->message);
    }
}

static void route_line(struct broker_shard *here, struct sharing *sharing)
{
    struct transit *transit;

    while ((transit = transit_first(&sharing->line))) {
        if (transit->request.unanswered > 0 && sharing->state != SHARING_IS_ALONE)
            return;
        if (memory_turn_is_over(here)) {
            sharing_wake(here, sharing);
            return;
        }
        memory_request_withdraw(here, &transit->request);
        decide(here, transit);
    }
}

/* ---- keys ---- */

static void keep_key_here(struct broker_shard *here, struct transit *transit)
{
    struct exchange_memory *memory = transit->sharing->memory;
    uint64_t limit = memory_key_limit(memory, transit->sharing->exchange);

    transit_end(here, transit,
                memory_log_key(here, memory, memory_add_key(here, memory, limit, &transit->key)));
}

/* After a refusal the transit is past its deadline, so the next look keeps the key on this node. */
static void on_key_answered(struct memory_request *request, struct broker_shard *here)
{
    struct transit *transit = transit_of(request);

    if (!request->is_refused) {
        transit_end(here, transit, 0);
        return;
    }
    transit->deadline_ms = 0;
    transit_move(transit, &transit->sharing->routed);
    sharing_wake(here, transit->sharing);
}

/* Returns false if the transit must wait for the queue. */
static bool end_claim(struct broker_shard *here, struct transit *transit)
{
    struct sharing *sharing = transit->sharing;
    bool serves = sharing->state == SHARING_SERVES;
    bool forgets_key = transit->is_refused || transit->forgets_key;

    if (forgets_key && transit->is_claimed && serves) {
        struct message release = record_of(here, sharing, MEMORY_RELEASE, &transit->key);
        memory_request_send(here, sharing, NULL, &release);
    }
    if (forgets_key || transit->key.word[0] == 0) {
        transit_end(here, transit, 0);
    } else if (serves && transit->deadline_ms != 0) {
        transit->request.answered = on_key_answered;
        transit_move(transit, &sharing->others);
        send_key(here, sharing, &transit->request, &transit->key);
    } else if (transit_is_alone(here, transit)) {
        keep_key_here(here, transit);
    } else {
        return false;
    }
    return true;
}

static void end_claims(struct broker_shard *here, struct sharing *sharing)
{
    struct transit *transit;

    while ((transit = transit_first(&sharing->routed)) && end_claim(here, transit))
        ;
    if (sharing->state != SHARING_IS_ALONE)
        return;
    LIST_FOR_EACH_SAFE (link, &sharing->others) {
        transit = CONTAINER_OF(link, struct transit, link);
        if (transit->request.unanswered > 0)
            keep_key_here(here, transit);
    }
}

/* ---- the node's own keys move to the queue ---- */

/* The log has the keys until its next checkpoint, so a crash only makes them move again. That checkpoint is asked for at once,
 * since old keys that came again much later would push newer ones out of the queue. */
static void on_moved(struct memory_request *request, struct broker_shard *here)
{
    struct sharing *sharing = CONTAINER_OF(request, struct sharing, move);

    if (request->is_refused)
        sharing->move_ms = here->shard->now_ms + MOVE_AGAIN_MS;
    else
        memory_forget_keys(here, sharing->memory, sharing->move_end);
    if (!sharing->memory->keys && stage_keeps(&here->stage)) {
        atomic_store(&here->node->wants_checkpoint, true);
        shard_poke(here->node->shards->shards[CATALOG_SHARD]);
    }
    sharing_wake(here, sharing);
}

/* A key from before the memory was shared may still wait for its queues. */
static void move_keys(struct broker_shard *here, struct sharing *sharing)
{
    struct exchange_memory *memory = sharing->memory;
    uint64_t end = MIN(memory->next, memory->oldest + KEYS_PER_MOVE);
    uint64_t position = memory->oldest;

    if (!memory->keys || sharing->move.unanswered > 0 || here->shard->now_ms < sharing->move_ms)
        return;
    sharing->move = (struct memory_request){.answered = on_moved};
    for (; position < end && !memory_find_publish(memories_here(here), memory, position);
         position++) {
        const struct message_key *key = message_keys_at(memory->keys, position);

        if (key && key->word[0] != 0)
            send_key(here, sharing, &sharing->move, key);
    }
    sharing->move_end = position;
    if (sharing->move.count == 0 && position > memory->oldest)
        on_moved(&sharing->move, here);
}

void shared_keys_go_on(struct broker_shard *here, struct sharing *sharing)
{
    if (sharing->state == SHARING_SERVES)
        move_keys(here, sharing);
    end_claims(here, sharing);
    send_claims(here, sharing);
    route_line(here, sharing);
}
