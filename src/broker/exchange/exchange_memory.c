/* SPDX-License-Identifier: Apache-2.0 */
/* What exchanges remember, and what they decide about a message. */
#include "broker/exchange/exchange_memory.h"

#include "base/mem.h"
#include "broker/commit/late_publish.h"
#include "broker/exchange/sharing.h"
#include "broker/limits/share_growth.h"
#include "core/table.h"

/* ---- which memory ---- */

struct exchange_memory *memory_find(const struct broker_shard *here, uint64_t incarnation)
{
    return memories_here(here) ? id_map_find(&memories_here(here)->by_incarnation, incarnation)
                               : NULL;
}

struct exchange_memory *memory_new(struct broker_shard *here, struct vhost *vhost,
                                   const struct exchange *exchange)
{
    struct exchange_memory *memory = mem_alloc_zero(sizeof *memory);

    memory->incarnation = exchange->incarnation;
    memory->vhost = vhost;
    memory->name = str_dup(exchange->name);
    memory->is_durable = exchange->durable;
    memory->has_last_values = exchange->routes_as == EXCHANGE_LAST_VALUE;
    memory->most = UINT64_MAX;
    list_init(&memory->refused.all);
    memory_sweep_init(here, memory);
    list_push_front(&memories_of(here)->all, &memory->link);
    id_map_add(&memories_here(here)->by_incarnation, memory->incarnation, memory);
    return memory;
}

void memory_count_share(struct broker_shard *here, struct exchange_memory *memory)
{
    uint64_t bytes = memory->counted_bytes + memory->recent.bytes;

    if (bytes != memory->share_bytes)
        share_recount_kind(share_of(here->node, memory->vhost), SHARE_EXCHANGES,
                           memory->share_bytes, bytes);
    memory->share_bytes = bytes;
}

void memory_follow_policies(struct broker_shard *here, struct exchange_memory *memory,
                            const struct vhost_view *view, const struct exchange *exchange)
{
    uint64_t generations =
        policy_generation(view) + settings_generation(view->settings, SETTING_OPERATOR_POLICY);
    bool has_messages = exchange->type == EXCHANGE_RECENT_HISTORY;

    if (LIKELY(generations == memory->policy_generations))
        return;
    memory->policy_generations = generations;
    memory->most =
        policy_exchange_limit(&here->policies, view, exchange->name,
                              has_messages ? STR("recent-history-length") : STR("cache-size"));
}

static void memory_free(struct broker_shard *here, struct exchange_memory *memory)
{
    if (memory->sharing)
        sharing_free(here, memory);
    timer_stop(&here->shard->timers, &memory->sweep.timer);
    list_remove(&memory->link);
    (void)id_map_remove(&memories_here(here)->by_incarnation, memory->incarnation);
    message_keys_free(memory->keys);
    memory->keys = NULL;
    refused_keys_fini(&memory->refused);
    recent_free(here, &memory->recent);
    memory_count_keys(here, memory);
    mem_free(memory->unanswered.publishes);
    mem_free((void *)(uintptr_t)memory->name.data);
    mem_free(memory);
}

static const struct exchange *exchange_in(const struct vhost_view *view, struct str name,
                                          uint64_t incarnation)
{
    const struct exchange *exchange = view_find_exchange(view, name);
    return exchange && exchange->incarnation == incarnation ? exchange : NULL;
}

void memories_forget_deleted(struct broker_shard *here)
{
    if (memories_here(here))
        LIST_FOR_EACH_SAFE (link, &memories_here(here)->all) {
            struct exchange_memory *memory = CONTAINER_OF(link, struct exchange_memory, link);
            if (!exchange_in(catalog_view(memory->vhost), memory->name, memory->incarnation))
                memory_free(here, memory);
        }
}

/* The first message since the start, or since the exchange was declared: look for it everywhere. One search serves
 * all exchanges that are there by now. */
static COLD struct exchange_memory *memory_begin(struct broker_shard *here, uint64_t incarnation)
{
    struct hamt_iter vhosts;
    struct vhost *vhost;

    memories_forget_deleted(here);
    hamt_iter_init(&vhosts, catalog_vhosts(here->node->catalog));
    while ((vhost = catalog_next_vhost(&vhosts))) {
        const struct exchange *exchange;
        struct hamt_iter exchanges;
        hamt_iter_init(&exchanges, &catalog_view(vhost)->exchanges);
        while ((exchange = view_next_exchange(&exchanges)))
            if (exchange->ops->has_memory &&
                memory_shard(here->node, exchange->incarnation) == here->shard->id &&
                !memory_find(here, exchange->incarnation))
                (void)memory_new(here, vhost, exchange);
    }
    return memory_find(here, incarnation);
}

struct exchange_memory *memory_find_or_begin(struct broker_shard *here, uint64_t incarnation)
{
    struct exchange_memory *memory = memory_find(here, incarnation);

    return memory ? memory : memory_begin(here, incarnation);
}

/* ---- the shard's memories ---- */

static void on_catalog_changed(struct catalog_watch *watch)
{
    memories_forget_deleted(CONTAINER_OF(watch, struct exchange_memories, watch)->session.broker);
}

struct exchange_memories *memories_of(struct broker_shard *here)
{
    struct exchange_memories *memories = memories_here(here);

    if (memories)
        return memories;
    memories = mem_alloc_zero(sizeof *memories);
    list_init(&memories->all);
    list_init(&memories->busy);
    list_init(&memories->value_replays);
    timer_init(&memories->sharing_timer, sharings_on_timer);
    memory_relay_init(here, memories);
    catalog_watch_start(here, &memories->watch, on_catalog_changed);
    here->services[SERVICE_EXCHANGE_MEMORIES] = memories;
    return memories;
}

void memories_free(struct broker_shard *here)
{
    struct exchange_memories *memories = memories_here(here);

    if (!memories)
        return;
    catalog_watch_stop(&memories->watch);
    memory_turn_free(here);
    LIST_FOR_EACH_SAFE (link, &memories->all)
        memory_free(here, CONTAINER_OF(link, struct exchange_memory, link));
    timer_stop(&here->shard->timers, &memories->sharing_timer);
    memory_requests_free(here);
    memory_relay_fini(memories);
    mem_free(memories->by_incarnation.slots);
    mem_free(memories->turn.answers.items);
    mem_free(memories);
    here->services[SERVICE_EXCHANGE_MEMORIES] = NULL;
}

/* ---- a message comes ---- */

/* The caller is about to drop `message`. If its itinerary has more memories, a copy goes there. Returns whom the caller answers. */
static struct askers pass_copy_on(struct broker_shard *here, struct message *message,
                                  const struct askers *by)
{
    struct publisher *publishers = NULL;
    struct message copy;
    struct askers each;

    if (LIKELY(itinerary_peek(message).pending == 0))
        return *by;
    each = memory_split_askers(here, by);
    copy = message_reference(here->shard, message);
    memory_add_askers(&publishers, &each);
    memory_pass_on(here, &copy, publishers);
    return each;
}

/* The exchange was deleted, perhaps not durably yet. */
static void drop_late(struct broker_shard *here, const struct message *message,
                      const struct askers *by)
{
    bool waits = (message->flags & MESSAGE_PERSISTENT) && late_publish_must_wait_for_catalog(here);

    message_unref(here->shard, &here->queues.descriptors, message);
    if (waits && by->client.seq != 0)
        late_publish_confirm(here, by->client.session, by->client.seq, 1);
    else
        memory_confirm(here, &by->client);
    memory_confirm(here, &by->commit); /* its record comes behind that of the deletion */
}

static COLD void take_without_exchange(struct broker_shard *here, struct message *message,
                                       const struct askers *by)
{
    if (itinerary_peek(message).needs_queue) {
        memory_refuse(here, by, message);
    } else {
        const struct askers rest = pass_copy_on(here, message, by);

        drop_late(here, message, &rest);
    }
}

/* `one` NULL: the queues have answered already. */
static void await_queues(struct broker_shard *here, struct relayed *one, const struct askers *by)
{
    if (one) {
        memory_add_duplicate(&one->publishers, by);
    } else {
        memory_confirm(here, &by->client);
        memory_confirm(here, &by->commit);
    }
}

void memory_drop_duplicate(struct broker_shard *here, const struct exchange_memory *memory,
                           uint64_t position, const struct message *message,
                           const struct askers *by)
{
    message_unref(here->shard, &here->queues.descriptors, message);
    await_queues(here, memory_find_publish(memories_here(here), memory, position), by);
}

void memory_take_now(struct broker_shard *here, uint64_t incarnation, const struct message *from,
                     const struct askers *by)
{
    struct exchange_memory *memory = memory_find_or_begin(here, incarnation);
    const struct vhost_view *view;
    const struct exchange *exchange;
    struct message message = *from;
    uint64_t position = NO_POSITION;
    struct relayed one = {0};
    bool is_history;
    bool is_kept;

    view = memory ? broker_route_view(here, memory->vhost) : NULL;
    exchange = view ? exchange_in(view, memory->name, incarnation) : NULL;
    if (!exchange) {
        take_without_exchange(here, &message, by);
        return;
    }
    memory_follow_policies(here, memory, view, exchange);
    is_history = exchange_keeps_messages(exchange);
    is_kept = (exchange->type != EXCHANGE_RECENT_HISTORY || recent_keeps(&message)) &&
              !itinerary_has(&message, taker_of_memory(incarnation));
    if (is_kept && UNLIKELY(sharing_begins(here, memory, view))) {
        if (is_history)
            shared_history_take(here, memory, view, exchange, &message, by);
        else
            shared_keys_take(here, memory, exchange, &message, by);
        return;
    }
    if (is_history && is_kept) {
        recent_add(here, memory, exchange, &message);
    } else if (is_kept && memory_has_key(here, memory, exchange, &message, &position)) {
        if (!itinerary_peek(&message).holds_key ||
            !memory_find_publish(memories_here(here), memory, position)) {
            const struct askers rest = pass_copy_on(here, &message, by);

            memory_drop_duplicate(here, memory, position, &message, &rest);
            return;
        }
        position =
            NO_POSITION; /* The original may yet be refused, and a duplicate is better than a loss. */
    }
    if (position != NO_POSITION)
        memory_note_publish(memories_here(here), memory, position,
                            memories_here(here)->first + memories_here(here)->count);
    one.position = position;
    memory_add_askers(&one.publishers, by);
    memory_relay(here, memory->vhost, view, exchange, one, &message);
}
