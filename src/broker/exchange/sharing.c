/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a memory is shared and whether its queue serves, declares that queue, and keeps what waits for it. */
#include "broker/exchange/sharing.h"

#include "base/log.h"
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/remote/replicas.h"
#include "broker/state/hidden_queue.h"
#include "broker/state/peers.h"

/* A sharing that waits for something is looked at so often. */
#define LOOK_MS 10U
/* One that has only its own memory to move is looked at so often. */
#define IDLE_LOOK_MS 200U
#define DECLARE_AGAIN_MS 2000U
/* A node that has just started needs a moment for its links, and must not let duplicates pass meanwhile. */
#define MINORITY_GRACE_MS 2000U
/* What a transit counts for beside its message. */
#define TRANSIT_OVERHEAD 512U

/* ---- transits ---- */

struct transit *transit_new(struct broker_shard *here, struct sharing *sharing,
                            const struct message *message)
{
    struct transit *transit = mem_alloc_zero(sizeof *transit);

    transit->sharing = sharing;
    transit->deadline_ms = here->shard->now_ms + REPLICA_PATIENCE_MS;
    transit->bytes = TRANSIT_OVERHEAD;
    if (message) {
        transit->message = *message;
        transit->has_message = true;
        transit->bytes += entry_bytes(message);
        /* Another queue may log the chunks of a large body, and the log may free them while this message waits. */
        message_separate(here->shard, &here->queues.descriptors, &transit->message);
    }
    memories_here(here)->transit_bytes += transit->bytes;
    list_push_back(&sharing->unsent, &transit->link);
    sharing_wake(here, sharing);
    return transit;
}

void transit_move(struct transit *transit, struct list *to)
{
    list_remove(&transit->link);
    list_push_back(to, &transit->link);
}

void transit_set_aside(struct broker_shard *here, struct transit *transit)
{
    if (list_is_empty(&transit->sharing->aside))
        transit->sharing->aside_ms = here->shard->now_ms + LOOK_MS;
    transit_move(transit, &transit->sharing->aside);
}

bool transit_is_alone(const struct broker_shard *here, const struct transit *transit)
{
    return transit->sharing->state == SHARING_IS_ALONE ||
           here->shard->now_ms >= transit->deadline_ms;
}

void transit_relay(struct broker_shard *here, struct transit *transit,
                   const struct vhost_view *view, const struct exchange *exchange,
                   struct message *message)
{
    struct exchange_memories *memories = memories_here(here);

    while (transit->onward) {
        struct publisher *publisher = transit->onward;

        transit->onward = publisher->next;
        publisher->next = transit->publishers;
        transit->publishers = publisher;
    }
    transit->relay = memories->first + memories->count;
    memory_relay(here, transit->sharing->memory->vhost, view, exchange,
                 (struct relayed){.position = NO_POSITION, .transit = transit}, message);
}

void transit_relayed(struct broker_shard *here, struct transit *transit, bool is_refused)
{
    transit->relay = 0;
    transit->is_refused = is_refused;
    if (memory_kind_has_message(transit->past.kind)) {
        shared_history_relayed(here, transit);
        return;
    }
    transit_move(transit, &transit->sharing->routed);
    sharing_wake(here, transit->sharing);
}

void transit_end(struct broker_shard *here, struct transit *transit, lsn_t lsn)
{
    struct id_map *by_key = &transit->sharing->by_key;

    memory_request_withdraw(here, &transit->request);
    memory_answer_all(here, transit->publishers, lsn, transit->is_refused);
    memory_answer_all(here, transit->onward, 0,
                      true); /* The message has missed the rest of its itinerary. */
    if (transit->has_message)
        message_unref(here->shard, &here->queues.descriptors, &transit->message);
    if (transit->key.word[0] != 0 && id_map_find(by_key, transit->key.word[0]) == transit)
        (void)id_map_remove(by_key, transit->key.word[0]);
    memories_here(here)->transit_bytes -= transit->bytes;
    list_remove(&transit->link);
    mem_free(transit);
}

/* ---- the queue ---- */

static void on_declared(struct operation *operation, struct broker_shard *here)
{
    if (operation->refusal.code != REFUSAL_NONE && !here->shard->stopping)
        log_warn_rarely("an exchange cannot make the queue for its "
                        "memory, so each node remembers for itself until the cause is removed",
                        "reason=\"%s\"", operation->refusal.text);
}

static void declare_queue(struct broker_shard *here, struct sharing *sharing)
{
    if (here->shard->now_ms < sharing->declare_ms)
        return;
    sharing->declare_ms = here->shard->now_ms + DECLARE_AGAIN_MS;
    memories_of_node(here->node)
        ->declare(here, &(struct operation){.done = on_declared}, sharing->memory->vhost,
                  sharing->exchange);
}

/* A leader that is lost can be replaced only with a majority of the cluster, too. An election of etcd is waited for. */
static bool lacks_majority(const struct node *node, const struct sharing *sharing,
                           const struct replicated_queue *replicated)
{
    if (!sharing->queue)
        return agreed_lacks_majority(node);
    if (!replicated)
        return queue_home(sharing->queue) != node->home &&
               !peer_is_heard(node, queue_home(sharing->queue));
    return !replicas_hear_majority(node, replicated) ||
           (replicated->placement.leader.slot == LEADERLESS_SLOT && node->agreed &&
            agreed_is_alone(node->agreed));
}

/* Last values must outlive a restart and may exceed the memory, so a single node keeps them in the queue, too. */
static bool needs_queue_alone(const struct node *node, const struct exchange_memory *memory)
{
    return memory->has_last_values && !node->agreed;
}

static enum sharing_state find_state(struct broker_shard *here, struct sharing *sharing)
{
    const struct replicated_queue *replicated =
        sharing->queue ? view_find_replicated(sharing->view, sharing->queue->ref.incarnation)
                       : NULL;
    bool is_wanted = replicas_serve_exchanges(here->node);
    uint64_t now_ms = here->shard->now_ms;

    if (atomic_load(&here->shard->stop_requested) ||
        (!sharing->queue && !is_wanted && !needs_queue_alone(here->node, sharing->memory)))
        return SHARING_IS_ALONE;
    if (lacks_majority(here->node, sharing, replicated)) {
        if (sharing->minority_ms == 0)
            sharing->minority_ms = now_ms;
        return now_ms < sharing->minority_ms + MINORITY_GRACE_MS ? SHARING_WAITS : SHARING_IS_ALONE;
    }
    sharing->minority_ms = 0;
    if (!sharing->queue)
        declare_queue(here, sharing);
    return replicated || (sharing->queue && !is_wanted) ? SHARING_SERVES : SHARING_WAITS;
}

/* ---- looking ---- */

static bool has_own_memory(const struct exchange_memory *memory)
{
    return memory->keys || memory->recent.messages.count > 0;
}

static bool has_transits(const struct sharing *sharing)
{
    return !list_is_empty(&sharing->unsent) || !list_is_empty(&sharing->aside) ||
           !list_is_empty(&sharing->line) || !list_is_empty(&sharing->routed) ||
           !list_is_empty(&sharing->others);
}

/* The catalog's watch is about to free the memory of an exchange that is gone. */
static void sharing_look(struct broker_shard *here, struct sharing *sharing)
{
    struct exchange_memory *memory = sharing->memory;
    struct transit *transit;

    sharing->view = broker_route_view(here, memory->vhost);
    sharing->exchange = view_find_exchange(sharing->view, memory->name);
    if (!sharing->exchange || sharing->exchange->incarnation != memory->incarnation)
        return;
    memory_follow_policies(here, memory, sharing->view, sharing->exchange);
    sharing->queue = memory_queue_of(sharing->view, memory->incarnation);
    sharing->state = find_state(here, sharing);
    if (here->shard->now_ms >= sharing->aside_ms || sharing->state == SHARING_IS_ALONE)
        while ((transit = transit_first(&sharing->aside)))
            transit_move(transit, &sharing->unsent);
    if (exchange_keeps_messages(sharing->exchange))
        shared_history_go_on(here, sharing);
    else
        shared_keys_go_on(here, sharing);
}

void sharing_wake(struct broker_shard *here, struct sharing *sharing)
{
    if (!list_is_linked(&sharing->busy))
        list_push_back(&memories_here(here)->busy, &sharing->busy);
    memories_here(here)->is_sharing_due = true;
}

void sharings_on_timer(struct timer *timer)
{
    CONTAINER_OF(timer, struct exchange_memories, sharing_timer)->is_sharing_due = true;
}

/* An exchange that gets no more messages must move its memory, too. The catalog's watch gives the shard its turns. */
static void wake_own_memories(struct broker_shard *here)
{
    memories_here(here)->idle_look_ms = here->shard->now_ms + IDLE_LOOK_MS;
    LIST_FOR_EACH (link, &memories_here(here)->all) {
        struct exchange_memory *memory = CONTAINER_OF(link, struct exchange_memory, link);

        if (has_own_memory(memory) && sharing_begins(here, memory, catalog_view(memory->vhost)))
            sharing_wake(here, memory->sharing);
    }
}

void sharings_go_on(struct broker_shard *here)
{
    struct exchange_memories *memories = memories_here(here);
    struct shard *shard = here->shard;

    if (here->node->agreed && shard->now_ms >= memories->idle_look_ms)
        wake_own_memories(here);
    if (LIKELY(!memories->is_sharing_due) &&
        (list_is_empty(&memories->busy) || !atomic_load(&shard->stop_requested)))
        return;
    memories->is_sharing_due = false;
    LIST_FOR_EACH_SAFE (link, &memories->busy) {
        struct sharing *sharing = CONTAINER_OF(link, struct sharing, busy);

        sharing_look(here, sharing);
        if (!has_transits(sharing))
            list_remove(&sharing->busy);
    }
    if (!list_is_empty(&memories->busy) && !timer_is_running(&memories->sharing_timer))
        timer_start(&shard->timers, &memories->sharing_timer, shard->now_ms + LOOK_MS);
}

/* ---- life ---- */

/* A single node has such a queue if it was restored from a cluster's backup, or is all that is left of a cluster. */
bool sharing_begins(struct broker_shard *here, struct exchange_memory *memory,
                    const struct vhost_view *view)
{
    struct sharing *sharing;

    if (memory->sharing)
        return true;
    if (!here->node->agreed && memory->unshared_version == view->version)
        return false;
    if (!replicas_serve_exchanges(here->node) && !needs_queue_alone(here->node, memory) &&
        !memory_queue_of(view, memory->incarnation)) {
        memory->unshared_version = view->version;
        return false;
    }
    sharing = mem_alloc_zero(sizeof *sharing);
    sharing->memory = memory;
    list_init(&sharing->busy);
    list_init(&sharing->unsent);
    list_init(&sharing->aside);
    list_init(&sharing->line);
    list_init(&sharing->routed);
    list_init(&sharing->others);
    memory->sharing = sharing;
    return true;
}

/* The publishers of a message that is on its way to the queues get their answer from these. */
static void give_up(struct broker_shard *here, struct transit *transit)
{
    struct relayed *one = transit->relay ? relayed_at(memories_here(here), transit->relay) : NULL;

    if (one) {
        one->transit = NULL;
        one->publishers = transit->publishers;
        transit->publishers = NULL;
    } else if (here->shard->stopping) {
        memory_forget_publishers(transit->publishers);
        memory_forget_publishers(transit->onward);
        transit->publishers = transit->onward = NULL;
    }
    transit->is_refused |= transit->has_message && itinerary_peek(&transit->message).needs_queue;
    if (transit->bind)
        memory_replay_later(transit->bind, here, transit->bind->step);
    transit_end(here, transit, 0);
}

void sharing_free(struct broker_shard *here, struct exchange_memory *memory)
{
    struct sharing *sharing = memory->sharing;
    const struct list *lists[] = {&sharing->unsent, &sharing->aside, &sharing->line,
                                  &sharing->routed, &sharing->others};
    struct transit *transit;

    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        while ((transit = transit_first(lists[i])))
            give_up(here, transit);
    memory_request_withdraw(here, &sharing->move);
    list_remove(&sharing->busy);
    mem_free(sharing->by_key.slots);
    mem_free(sharing);
    memory->sharing = NULL;
}
