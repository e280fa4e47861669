/* SPDX-License-Identifier: Apache-2.0 */
/* What exchanges remember, and the broker's own publishes behind them. */
#include "broker/exchange/exchange_memory.h"

#include "base/bug.h"
#include "base/mem.h"
#include "base/seq_ring.h"
#include "broker/commit/durable.h"
#include "broker/commit/late_publish.h"
#include "broker/exchange/sharing.h"
#include "broker/limits/share_growth.h"
#include "broker/session/deliver.h"
#include "broker/session/mail.h"
#include "broker/session/overflow.h"
#include "broker/state/drops.h"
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
    list_remove(&memory->link);
    (void)id_map_remove(&memories_here(here)->by_incarnation, memory->incarnation);
    message_keys_free(memory->keys);
    memory->keys = NULL;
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

/* ---- publishes under way ---- */

static void add_relayed(struct exchange_memories *memories, const struct relayed *one)
{
    SEQ_RING_MAKE_ROOM(memories->relayed, memories->capacity, memories->first, memories->count, 64);
    *relayed_at(memories, memories->first + memories->count++) = *one;
}

/* Mail is sent at once: what is gathered for the end of the turn may have gone before. */
static void tell(struct broker_shard *here, const struct publisher *to, lsn_t lsn, bool is_refused)
{
    struct confirm_run run = {
        to->session.shard, to->session.slot, to->session.generation, to->seq, 1, is_refused};
    struct session *session;

    if (to->seq == 0)
        return;
    if (lsn != 0 && !is_refused) {
        durable_confirm(&here->commits, lsn, to->session, to->seq);
    } else if (to->session.shard != here->shard->id) {
        mail_confirm(here, &run);
    } else {
        session = session_find(here, to->session.slot, to->session.generation);
        if (session && memories_here(here) && session == &memories_here(here)->session)
            memory_answer_later(here, to->seq, is_refused);
        else if (session)
            session_answered(session, to->seq, 1, is_refused);
    }
}

/* Nothing is waited for. Confirms to other shards leave together, when the turn ends. */
static void confirm(struct broker_shard *here, const struct publisher *to)
{
    if (to->seq != 0 && to->session.shard != here->shard->id)
        mail_confirm_later(here, to->session, to->seq, false);
    else
        tell(here, to, 0, false);
}

static void add_publisher(struct publisher **publishers, const struct publisher *by)
{
    struct publisher *publisher;

    if (by->seq == 0)
        return;
    publisher = mem_alloc(sizeof *publisher);
    *publisher = *by;
    publisher->next = *publishers;
    *publishers = publisher;
}

void memory_add_askers(struct publisher **publishers, const struct askers *by)
{
    add_publisher(publishers, &by->commit);
    add_publisher(publishers, &by->client);
}

void memory_add_duplicate(struct publisher **publishers, const struct askers *by)
{
    struct askers marked = *by;

    marked.client.is_of_duplicate = marked.commit.is_of_duplicate = true;
    memory_add_askers(publishers, &marked);
}

void memory_forget_publishers(struct publisher *publishers)
{
    while (publishers) {
        struct publisher *next = publishers->next;
        mem_free(publishers);
        publishers = next;
    }
}

void memory_answer_all(struct broker_shard *here, struct publisher *publishers, lsn_t lsn,
                       bool is_refused)
{
    for (const struct publisher *to = publishers; to; to = to->next)
        tell(here, to, lsn, is_refused && !to->ignores_refusal);
    memory_forget_publishers(publishers);
}

static const struct publisher *publishers_of(const struct relayed *one)
{
    return one->transit ? one->transit->publishers : one->publishers;
}

/* The whole publish needs the takers of each part, because another part may be refused. */
static void report_takers(struct broker_shard *here, struct relayed *one, bool is_refused)
{
    if (!is_refused) {
        takers_fini(&one->takers);
        takers_add(&one->takers, &one->only_target, one->only_target != 0);
    }
    for (const struct publisher *to = publishers_of(one); to; to = to->next)
        if (one->takers.count > 0 && !to->is_of_duplicate)
            takers_tell(here, to->session, to->seq, &one->takers);
    takers_fini(&one->takers);
}

static void answer(struct broker_shard *here, struct relayed *one, bool is_refused)
{
    struct exchange_memory *memory = memory_find(here, one->incarnation);
    struct publisher *publishers = one->publishers;
    lsn_t lsn = 0;

    if (UNLIKELY(one->only_target != 0 || one->takers.count > 0))
        report_takers(here, one, is_refused);
    if (memory && one->position != NO_POSITION && is_refused)
        message_keys_forget(memory->keys, one->position);
    else if (memory && one->position != NO_POSITION)
        lsn = memory_log_key(here, memory, one->position);
    one->is_answered = true;
    one->publishers = NULL;
    if (UNLIKELY(one->transit != NULL))
        transit_relayed(here, one->transit, is_refused);
    one->transit = NULL;
    memory_answer_all(here, publishers, lsn, is_refused);
}

static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer how)
{
    struct exchange_memories *memories = CONTAINER_OF(session, struct exchange_memories, session);

    for (uint64_t n = how == CONFIRM_ALL_UP_TO ? memories->first : tag; n <= tag; n++)
        if (!relayed_at(memories, n)->is_answered)
            answer(session->broker, relayed_at(memories, n), how == CONFIRM_REFUSED);
    while (memories->count > 0 && relayed_at(memories, memories->first)->is_answered) {
        memories->first++;
        memories->count--;
    }
}

static void on_overflowed(struct session *session, uint64_t tag, struct str queue)
{
    struct exchange_memories *memories = CONTAINER_OF(session, struct exchange_memories, session);

    for (const struct publisher *to = publishers_of(relayed_at(memories, tag)); to; to = to->next)
        overflow_tell(session->broker, to->session, to->seq, queue);
}

static void on_taken(struct session *session, uint64_t tag, const struct takers *takers)
{
    struct exchange_memories *memories = CONTAINER_OF(session, struct exchange_memories, session);

    if (tag >= memories->first && !relayed_at(memories, tag)->is_answered)
        takers_add(&relayed_at(memories, tag)->takers, takers->ids, takers->count);
}

static const struct session_events events = {
    .confirm = on_confirm, .overflowed = on_overflowed, .taken = on_taken};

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
    session_open(&memories->session, here, NULL, NULL, NULL, &events);
    memories->session.is_confirming = true;
    memories->first = memories->session.confirms.next;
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
    for (uint64_t n = memories->first; n < memories->first + memories->count; n++) {
        memory_forget_publishers(relayed_at(memories, n)->publishers);
        takers_fini(&relayed_at(memories, n)->takers);
    }
    timer_stop(&here->shard->timers, &memories->sharing_timer);
    memory_requests_free(here);
    session_end(&memories->session);
    mem_free(memories->by_incarnation.slots);
    mem_free(memories->turn.answers.items);
    mem_free(memories->relayed);
    mem_free(memories);
    here->services[SERVICE_EXCHANGE_MEMORIES] = NULL;
}

/* ---- publishing ---- */

/* So many steps of routing take as long as one copy of a message. */
#define STEPS_PER_COPY 4U

/* Several queues count their references on a descriptor: the bytes may belong to another shard. */
static void share(struct broker_shard *here, struct message *message)
{
    if (!(message->flags & MESSAGE_SHARED) && message->spare > 0) {
        block_unref(here->shard, message->block, message->spare);
        message->spare = 0;
    }
    message_share(message, &here->queues.descriptors);
}

/* It has its times since it was published. */
static void read_relayed(const struct message *message, struct publication *out)
{
    publication_read_again(message, out);
    out->ttl_ms = UINT64_MAX;
    out->due_ms = 0;
}

static void drop(struct broker_shard *here, const struct message *message)
{
    message_unref(here->shard, &here->queues.descriptors, message);
}

/* Returns askers that stand for the last relayed publish, and must be answered `parts` times. */
static struct askers await_parts(struct exchange_memories *memories, uint32_t parts)
{
    return (struct askers){.client = {.session = memories->session.ref,
                                      .seq = confirms_add(&memories->session.confirms, parts)}};
}

/* An answer does not say which target has refused, so each target of the session's route gets a publish of its own. */
static COLD void send_to_each(struct broker_shard *here, const struct publication *publication,
                              struct message *message, const struct itinerary *itinerary)
{
    struct exchange_memories *memories = memories_here(here);
    const struct route_cache *route = memories->session.route;
    const uint32_t count = route->count;
    const struct askers whole = await_parts(memories, count);
    struct queue_ref *targets = mem_alloc(count * sizeof *targets);

    memcpy(targets, route->targets, count * sizeof *targets);
    for (uint32_t i = 0; i < count; i++) {
        struct relayed part = {.position = NO_POSITION, .only_target = targets[i].incarnation};
        struct message copy = message_reference(here->shard, message);

        message_separate(here->shard, &here->queues.descriptors, &copy);
        memory_add_askers(&part.publishers, &whole);
        add_relayed(memories, &part);
        session_set_route(&memories->session, route->vhost, &targets[i], 1);
        publication_send_step(&memories->session, publication, &copy, itinerary);
    }
    drop(here, message);
    mem_free(targets);
}

static COLD void send_reported(struct broker_shard *here, const struct publication *publication,
                               struct message *message, struct itinerary *itinerary)
{
    struct session *session = &memories_here(here)->session;

    itinerary_advance(itinerary, session);
    if (session->route->count > 1)
        send_to_each(here, publication, message, itinerary);
    else
        publication_send_step(session, publication, message, itinerary);
}

/* In no transaction: what is remembered of a message cannot be undone with it. */
static void send_on(struct broker_shard *here, const struct relayed *one,
                    const struct publication *publication, struct message *message,
                    struct itinerary *itinerary)
{
    struct exchange_memories *memories = memories_of(here);
    uint64_t transaction = here->stage.transaction;
    uint32_t count = memories->session.route->count;

    if (count > 1)
        share(here, message);
    here->stage.transaction = 0;
    memories->turn.copies += count + 1 + itinerary->count / STEPS_PER_COPY;
    memories->turn.widest = MAX(memories->turn.widest, count + 1ULL);
    add_relayed(memories, one);
    memories->turn.is_publishing = true;
    if (UNLIKELY(itinerary->reports_takers))
        send_reported(here, publication, message, itinerary);
    else
        publication_send_along(&memories->session, publication, message, itinerary);
    memories->turn.is_publishing = false;
    here->stage.transaction = transaction;
}

static void set_route(struct broker_shard *here, const struct vhost *vhost,
                      const struct queue_ref *queues, uint32_t count)
{
    uint64_t transaction = here->stage.transaction;

    here->stage.transaction = 0; /* so that what waits for a leader goes first */
    session_set_route(&memories_of(here)->session, vhost, queues, count);
    here->stage.transaction = transaction;
}

void memory_publish(struct broker_shard *here, const struct vhost *vhost,
                    const struct queue_ref *queues, uint32_t count, const struct relayed *one,
                    struct message *message)
{
    struct publication publication;
    struct itinerary itinerary;

    itinerary_take(here, message, &itinerary);
    itinerary.needs_queue = false; /* The queues have the original of this duplicate. */
    read_relayed(message, &publication);
    set_route(here, vhost, queues, count);
    send_on(here, one, &publication, message, &itinerary);
    itinerary_fini(&itinerary);
}

void memory_pass_on(struct broker_shard *here, struct message *message,
                    struct publisher *publishers)
{
    const struct relayed one = {.position = NO_POSITION, .publishers = publishers};

    memory_publish(here, NULL, NULL, 0, &one, message);
}

struct askers memory_split_askers(struct broker_shard *here, const struct askers *by)
{
    struct exchange_memories *memories = memories_of(here);
    struct relayed both = {.position = NO_POSITION};

    memory_add_askers(&both.publishers, by);
    add_relayed(memories, &both);
    return await_parts(memories, 2);
}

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

/* The publisher gets a nack. */
static COLD void refuse_relayed(struct broker_shard *here, const struct relayed *one,
                                struct message *message)
{
    struct exchange_memories *memories = memories_of(here);

    add_relayed(memories, one);
    session_publish_refused(&memories->session, message);
}

void memory_relay(struct broker_shard *here, const struct vhost *vhost,
                  const struct vhost_view *view, const struct exchange *exchange,
                  struct relayed one, struct message *message)
{
    struct publication publication;
    const uint64_t history = taker_of_history(exchange->incarnation);
    const bool is_kept_now = exchange_keeps_messages(exchange) && !itinerary_has(message, history);
    struct itinerary itinerary;
    bool is_routed;

    one.incarnation = exchange->incarnation;
    itinerary_take(here, message, &itinerary);
    if (itinerary.reports_takers && is_kept_now)
        takers_add(&one.takers, &history, 1);
    read_relayed(message, &publication);
    is_routed = publication_route_onward(here, view, exchange, &publication, itinerary.count > 0);
    memories_of(here)->turn.copies += here->route.steps / STEPS_PER_COPY;
    if (UNLIKELY(!is_routed) ||
        !share_copies_fit(vhost, message,
                          route_count_copies(here->node, here->route.queues, here->route.count))) {
        drops_note(here->node, DROP_TOO_COSTLY, vhost->name, publication.exchange);
        refuse_relayed(here, &one, message);
    } else {
        set_route(here, vhost, here->route.queues, here->route.count);
        if (itinerary.count == 0 && memories_here(here)->session.route->paths_meet)
            itinerary_exclude(&itinerary, exchange->incarnation);
        itinerary.holds_key |= exchange->type == EXCHANGE_DEDUPLICATION;
        send_on(here, &one, &publication, message, &itinerary);
    }
    itinerary_fini(&itinerary);
}

/* The exchange was deleted, perhaps not durably yet. */
static void drop_late(struct broker_shard *here, const struct message *message,
                      const struct askers *by)
{
    bool waits = (message->flags & MESSAGE_PERSISTENT) && late_publish_must_wait_for_catalog(here);

    drop(here, message);
    if (waits && by->client.seq != 0)
        late_publish_confirm(here, by->client.session, by->client.seq, 1);
    else
        confirm(here, &by->client);
    confirm(here, &by->commit); /* its record comes behind that of the deletion */
}

static COLD void take_without_exchange(struct broker_shard *here, struct message *message,
                                       const struct askers *by)
{
    if (itinerary_peek(message).needs_queue) {
        struct relayed one = {.position = NO_POSITION};

        memory_add_askers(&one.publishers, by);
        refuse_relayed(here, &one, message);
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
        confirm(here, &by->client);
        confirm(here, &by->commit);
    }
}

void memory_drop_duplicate(struct broker_shard *here, const struct exchange_memory *memory,
                           uint64_t position, const struct message *message,
                           const struct askers *by)
{
    drop(here, message);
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
              !itinerary_has(&message, taker_of_history(incarnation));
    if (is_kept && UNLIKELY(sharing_begins(here, memory, view))) {
        if (is_history)
            shared_history_take(here, memory, view, exchange, &message, by);
        else
            shared_keys_take(here, memory, exchange, &message, by);
        return;
    }
    if (is_history && is_kept) {
        recent_add(here, memory, exchange, &message);
    } else if (!is_history && memory_has_key(here, memory, exchange, &message, &position)) {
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
