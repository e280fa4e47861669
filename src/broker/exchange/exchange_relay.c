/* SPDX-License-Identifier: Apache-2.0 */
/* The broker's own publishes behind exchanges that remember, and the way of their answers back to the publishers. */
#include "broker/exchange/sharing.h"

#include "base/mem.h"
#include "broker/commit/durable.h"
#include "broker/limits/share_growth.h"
#include "broker/session/deliver.h"
#include "broker/session/mail.h"
#include "broker/session/overflow.h"
#include "broker/state/drops.h"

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

/* Confirms to other shards leave together, when the turn ends. */
void memory_confirm(struct broker_shard *here, const struct publisher *to)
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

/* Tells the publishers which queues have the message. A confirmed publish does so too, because another branch of the same
 * message may be refused, and the retry must then skip these queues. */
static void report_takers(struct broker_shard *here, struct relayed *one, bool is_refused)
{
    if (!is_refused && one->taker_if_confirmed != 0)
        takers_add(&one->takers, &one->taker_if_confirmed, 1);
    for (const struct publisher *to = publishers_of(one); to; to = to->next)
        if (one->takers.count > 0 && !to->is_of_duplicate && !one->hides_takers)
            takers_tell(here, to->session, to->seq, &one->takers);
    takers_fini(&one->takers);
}

/* Returns the key that the exchange remembers when this publish is confirmed, or NULL. */
static const struct message_key *key_of(const struct exchange_memory *memory,
                                        const struct relayed *one)
{
    const struct message_key *key = one->transit ? &one->transit->key : NULL;

    if (one->position != NO_POSITION)
        key = message_keys_at(memory->keys, one->position);
    return key && key->word[0] != 0 ? key : NULL;
}

static COLD void note_outcome(struct broker_shard *here, struct exchange_memory *memory,
                              const struct relayed *one, bool is_refused)
{
    const struct message_key *key = key_of(memory, one);

    memory->refused.expects_refusals |= is_refused;
    if (key && !is_refused)
        refused_keys_remove(here, memory, key);
    else if (key && one->keeps_takers)
        refused_keys_add(here, memory, key, &one->takers);
}

static void answer(struct broker_shard *here, struct relayed *one, bool is_refused)
{
    struct exchange_memory *memory = memory_find(here, one->incarnation);
    struct publisher *publishers = one->publishers;
    lsn_t lsn = 0;

    if (memory && UNLIKELY(is_refused || memory->refused.bytes > 0))
        note_outcome(here, memory, one, is_refused);
    if (UNLIKELY(one->taker_if_confirmed != 0 || one->takers.count > 0))
        report_takers(here, one, is_refused);
    if (memory && one->position != NO_POSITION && (is_refused || one->forgets_key))
        message_keys_forget(memory->keys, one->position);
    else if (memory && one->position != NO_POSITION)
        lsn = memory_log_key(here, memory, one->position);
    one->is_answered = true;
    one->publishers = NULL;
    if (UNLIKELY(one->transit != NULL)) {
        one->transit->forgets_key = one->forgets_key;
        transit_relayed(here, one->transit, is_refused);
    }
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

void memory_relay_init(struct broker_shard *here, struct exchange_memories *memories)
{
    session_open(&memories->session, here, NULL, NULL, NULL, &events);
    memories->session.is_confirming = true;
    memories->first = memories->session.confirms.next;
}

void memory_relay_fini(struct exchange_memories *memories)
{
    for (uint64_t n = memories->first; n < memories->first + memories->count; n++) {
        memory_forget_publishers(relayed_at(memories, n)->publishers);
        takers_fini(&relayed_at(memories, n)->takers);
    }
    session_end(&memories->session);
    mem_free(memories->relayed);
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
        struct relayed part = {.position = NO_POSITION};
        struct message copy = message_reference(here->shard, message);

        message_separate(here->shard, &here->queues.descriptors, &copy);
        part.taker_if_confirmed = targets[i].slot == MEMORY_SLOT ? 0 : targets[i].incarnation;
        memory_add_askers(&part.publishers, &whole);
        add_relayed(memories, &part);
        session_set_route(&memories->session, route->vhost, &targets[i], 1);
        publication_send_step(&memories->session, publication, &copy, itinerary);
    }
    message_unref(here->shard, &here->queues.descriptors, message);
    mem_free(targets);
}

static COLD void send_reported(struct broker_shard *here, const struct publication *publication,
                               struct message *message, struct itinerary *itinerary)
{
    struct session *session = &memories_here(here)->session;

    itinerary_advance(itinerary, session);
    if (session->route->count > 0)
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

/* The publisher gets a nack. */
static COLD void refuse_relayed(struct broker_shard *here, const struct relayed *one,
                                struct message *message)
{
    struct exchange_memories *memories = memories_of(here);

    add_relayed(memories, one);
    session_publish_refused(&memories->session, message);
}

void memory_refuse(struct broker_shard *here, const struct askers *by, struct message *message)
{
    struct relayed one = {.position = NO_POSITION};

    memory_add_askers(&one.publishers, by);
    refuse_relayed(here, &one, message);
}

static bool has_only_memories(const struct route_result *route)
{
    for (uint32_t i = 0; i < route->count; i++)
        if (route->queues[i].slot != MEMORY_SLOT)
            return false;
    return true;
}

/* Tries the whole way behind the exchange, which overwrites the shard's route. */
static COLD bool reaches_queue(struct broker_shard *here, const struct vhost_view *view,
                               const struct exchange *exchange,
                               const struct publication *publication)
{
    bool is_routed;

    here->route.passes_memories = true;
    is_routed = publication_route(here, view, exchange, publication);
    here->route.passes_memories = false;
    return is_routed && here->route.count > 0;
}

/* The takers of a message with pending memories would include queues that are not behind this exchange, and those must get
 * its duplicates. */
static void track_takers(struct broker_shard *here, const struct vhost_view *view,
                         const struct exchange *exchange, struct relayed *one,
                         struct itinerary *itinerary)
{
    const struct route_cache *route = memories_here(here)->session.route;
    struct exchange_memory *memory = memory_find(here, exchange->incarnation);
    const struct message_key *key;

    if (!memory || itinerary->pending > 0 ||
        !refused_keys_are_tracked(here, memory, view, exchange) || !(key = key_of(memory, one)))
        return;
    refused_keys_skip_takers(here, memory, exchange, key, itinerary);
    one->keeps_takers = true;
    one->hides_takers = !itinerary->reports_takers;
    itinerary->reports_takers |= route->count > 1 || route->memory_count > 0;
}

void memory_relay(struct broker_shard *here, const struct vhost *vhost,
                  const struct vhost_view *view, const struct exchange *exchange,
                  struct relayed one, struct message *message)
{
    struct publication publication;
    const uint64_t remembered = taker_of_memory(exchange->incarnation);
    const bool is_new = !itinerary_has(message, remembered);
    struct itinerary itinerary;
    bool is_routed;

    one.incarnation = exchange->incarnation;
    itinerary_take(here, message, &itinerary);
    read_relayed(message, &publication);
    is_routed = publication_route_onward(here, view, exchange, &publication, itinerary.count > 0);
    if (UNLIKELY(itinerary.must_arrive) && exchange->type == EXCHANGE_DEDUPLICATION && is_routed &&
        has_only_memories(&here->route)) {
        one.forgets_key = !reaches_queue(here, view, exchange, &publication);
        is_routed =
            publication_route_onward(here, view, exchange, &publication, itinerary.count > 0);
    }
    /* A history has the message whatever its queues say, but a key is forgotten after a refusal. */
    if (itinerary.reports_takers && is_new && exchange_keeps_messages(exchange))
        takers_add(&one.takers, &remembered, 1);
    else if (itinerary.reports_takers && is_new && !one.forgets_key)
        one.taker_if_confirmed = remembered;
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
        if (exchange->type == EXCHANGE_DEDUPLICATION) {
            itinerary.holds_key = true;
            track_takers(here, view, exchange, &one, &itinerary);
        }
        send_on(here, &one, &publication, message, &itinerary);
    }
    itinerary_fini(&itinerary);
}
