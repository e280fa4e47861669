/* SPDX-License-Identifier: Apache-2.0 */
/* Messages wait for the queue of their exchange in the order in which they came. */
#include "broker/exchange/delayed_entry.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/ring.h"
#include "broker/metadata/agreed.h"
#include "broker/remote/failover.h"
#include "broker/remote/replicas.h"
#include "broker/remote/senders.h"
#include "broker/session/publish_part.h"
#include "broker/state/delayed_queue.h"
#include "broker/state/service.h"
#include "core/queue/paging/load.h"

/* A declaration that has failed is tried again after this time. */
#define RETRY_MS 1000U
/* When a shard holds more, sessions that publish to a delayed exchange are congested. */
#define HELD_BYTES_MAX ((uint64_t)4 << 20)

struct held_message {
    struct message message;
    struct publish_part part;
};

/* Owner: delayed_entry.exchanges. Freed by: let_go. */
struct waiting_exchange {
    struct list link;
    const struct vhost *vhost;
    uint64_t incarnation;
    struct ring messages; /* of struct held_message */
};

/* Owner: the broker_shard. Thread: its shard. */
struct delayed_entry {
    struct broker_shard *here;
    delayed_queue_declarer *declare;
    struct list exchanges;
    uint64_t held_bytes;
    /* Nothing is declared or released within a publish: its route is in use, and it may belong to a transaction. */
    struct timer timer;
    bool is_declaring;
};

static struct delayed_entry *entry_of(const struct broker_shard *here)
{
    return here->services[SERVICE_DELAYED_ENTRY];
}

static void look_again(struct delayed_entry *entry, uint64_t after_ms)
{
    struct shard *shard = entry->here->shard;

    if (!shard->stopping && !entry->is_declaring && !timer_is_running(&entry->timer))
        timer_start(&shard->timers, &entry->timer, shard->now_ms + after_ms);
}

/* This walks all exchanges, which happens only while one of them has no queue. NULL: it is gone. */
static const struct exchange *find_exchange(const struct vhost_view *view, uint64_t incarnation)
{
    const struct exchange *exchange;
    struct hamt_iter iter;

    hamt_iter_init(&iter, &view->exchanges);
    do
        exchange = view_next_exchange(&iter);
    while (exchange && exchange->incarnation != incarnation);
    return exchange;
}

/* No queue can be declared without a majority, and a client with confirms can be told so by a nack. */
static bool gets_nack(const struct session *session)
{
    return session->connection && session->is_confirming &&
           agreed_lacks_majority(session->broker->node);
}

const struct exchange *delayed_exchange_without_queue(const struct session *session)
{
    const struct vhost_view *view = broker_route_view(session->broker, session->vhost);
    const struct route_cache *route = session->route;

    for (uint32_t i = 0; i < route->count; i++)
        if (route->targets[i].slot == DELAY_SLOT &&
            !delayed_queue_of(view, route->targets[i].incarnation))
            return gets_nack(session) ? NULL : find_exchange(view, route->targets[i].incarnation);
    return NULL;
}

/* ---- letting go ---- */

/* A publish to a queue without a leader waits on this shard, and earlier ones that wait there go first. */
static void send_to(struct broker_shard *here, const struct vhost *vhost,
                    const struct queue_record *queue, struct held_message *held)
{
    struct queue_ref target = queue->ref;

    if (target.type != QUEUE_CLASSIC)
        held->message.flags |= MESSAGE_PERSISTENT;
    if (view_find_replicated(catalog_view(vhost), target.incarnation)) {
        held->part.replicated_in = vhost;
        senders_catch_up(here, target.incarnation);
        failover_release(here);
    }
    if (target.slot == LEADERLESS_SLOT)
        target.shard = here->shard->id;
    publish_part_send(here, &held->part, &target, &held->message);
}

/* Without a queue the messages are dropped, and their publishers get `is_refused` as the answer. */
static void let_go(struct delayed_entry *entry, struct waiting_exchange *waiting,
                   const struct queue_record *queue, bool is_refused)
{
    for (; waiting->messages.count > 0; ring_pop(&waiting->messages)) {
        struct held_message *held = RING_AT(&waiting->messages, struct held_message, 0);
        entry->held_bytes -= queue_out_bytes(&held->message);
        if (queue)
            send_to(entry->here, waiting->vhost, queue, held);
        else
            publish_part_drop(entry->here, &held->part, &held->message, is_refused);
    }
    list_remove(&waiting->link);
    mem_free(waiting->messages.items);
    mem_free(waiting);
}

void delayed_entry_stop(struct broker_shard *here)
{
    struct delayed_entry *entry = entry_of(here);

    timer_stop(&here->shard->timers, &entry->timer);
    LIST_FOR_EACH_SAFE (link, &entry->exchanges)
        let_go(entry, CONTAINER_OF(link, struct waiting_exchange, link), NULL, true);
}

/* ---- declaring ---- */

static void on_declared(struct operation *operation, struct broker_shard *here)
{
    bool has_failed = operation->refusal.code != REFUSAL_NONE;

    if (has_failed)
        log_warn_rarely("a delayed message exchange cannot make the queue for its messages; they "
                        "wait unconfirmed until the cause is removed",
                        "reason=\"%s\"", operation->refusal.text);
    entry_of(here)->is_declaring = false;
    look_again(entry_of(here), has_failed ? RETRY_MS : 0);
}

/* The exchange goes to the end of the list, so that one which fails does not keep the others from their turn. */
static void declare_queue(struct delayed_entry *entry, struct waiting_exchange *waiting,
                          const struct exchange *exchange)
{
    /* Handles of vhosts are never freed, and only the catalog's writer changes them. */
    struct vhost *vhost = (struct vhost *)(uintptr_t)waiting->vhost;

    list_remove(&waiting->link);
    list_push_back(&entry->exchanges, &waiting->link);
    entry->is_declaring = true;
    entry->declare(entry->here, &(struct operation){.done = on_declared}, vhost, exchange);
}

/* The messages of a deleted exchange end with it, like those that it has taken already. */
static void on_timer(struct timer *timer)
{
    struct delayed_entry *entry = CONTAINER_OF(timer, struct delayed_entry, timer);

    while (!list_is_empty(&entry->exchanges)) {
        struct waiting_exchange *first =
            CONTAINER_OF(entry->exchanges.next, struct waiting_exchange, link);
        const struct vhost_view *view = broker_route_view(entry->here, first->vhost);
        const struct queue_record *queue = delayed_queue_of(view, first->incarnation);
        const struct exchange *exchange = queue ? NULL : find_exchange(view, first->incarnation);
        if (exchange) {
            declare_queue(entry, first, exchange);
            return;
        }
        let_go(entry, first, queue, false);
    }
}

void delayed_entry_init(struct broker_shard *here, delayed_queue_declarer *declare)
{
    struct delayed_entry *entry = shard_service_new(here, SERVICE_DELAYED_ENTRY, sizeof *entry);

    entry->here = here;
    entry->declare = declare;
    list_init(&entry->exchanges);
    timer_init(&entry->timer, on_timer);
}

/* ---- taking ---- */

static struct waiting_exchange *find_waiting(const struct delayed_entry *entry,
                                             uint64_t incarnation)
{
    LIST_FOR_EACH (link, &entry->exchanges) {
        struct waiting_exchange *waiting = CONTAINER_OF(link, struct waiting_exchange, link);
        if (waiting->incarnation == incarnation)
            return waiting;
    }
    return NULL;
}

static void hold(struct delayed_entry *entry, struct waiting_exchange *waiting,
                 struct held_message *held)
{
    struct broker_shard *here = entry->here;

    if (here->stage.transaction != 0 && held->part.seq == 0)
        held->part.seq = replicas_await_publish(here, &held->part.session);
    /* Another queue may log the chunks of a large body, and the log may free them while this message waits. */
    message_separate(here->shard, &here->queues.descriptors, &held->message);
    entry->held_bytes += queue_out_bytes(&held->message);
    *RING_PUSH(&waiting->messages, struct held_message) = *held;
    look_again(entry, 0);
}

void delayed_take(struct session *session, uint64_t incarnation, struct message *message,
                  uint32_t delay_ms, uint64_t seq)
{
    struct broker_shard *here = session->broker;
    struct delayed_entry *entry = entry_of(here);
    const struct vhost *vhost = session->route->vhost;
    const struct queue_record *queue = delayed_queue_of(catalog_view(vhost), incarnation);
    struct waiting_exchange *waiting = find_waiting(entry, incarnation);
    struct held_message held = {*message, {.session = session->ref, .seq = seq}};

    held.message.flags |= MESSAGE_DELAYED;
    held.message.expires_ms = here->shard->now_ms + 1 + delay_ms;
    if (queue && !waiting) {
        send_to(here, vhost, queue, &held);
        return;
    }
    if (here->shard->stopping || (!queue && gets_nack(session))) {
        publish_part_drop(here, &held.part, &held.message, true);
        return;
    }
    if (!waiting) {
        waiting = mem_alloc_zero(sizeof *waiting);
        waiting->vhost = vhost;
        waiting->incarnation = incarnation;
        list_push_back(&entry->exchanges, &waiting->link);
    }
    hold(entry, waiting, &held);
}

/* The route names the exchange and not its queue, so failover_is_behind does not see that one. */
static bool queue_is_behind(const struct session *session, uint64_t incarnation)
{
    const struct queue_record *queue =
        delayed_queue_of(catalog_view(session->route->vhost), incarnation);

    return queue && failover_queue_is_behind(session->broker, &queue->ref);
}

bool delayed_entry_is_behind(const struct session *session)
{
    const struct route_cache *route = session->route;
    bool holds_much = entry_of(session->broker)->held_bytes > HELD_BYTES_MAX;

    if (LIKELY(!holds_much && !failover_keeps_much(session->broker)))
        return false;
    for (uint32_t i = 0; route && i < route->count; i++)
        if (route->targets[i].slot == DELAY_SLOT &&
            (holds_much || queue_is_behind(session, route->targets[i].incarnation)))
            return true;
    return false;
}
