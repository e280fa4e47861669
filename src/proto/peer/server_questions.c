/* SPDX-License-Identifier: Apache-2.0 */
/* What another node asks becomes an operation of the broker here, and its end the answer. */
#include "base/mem.h"
#include "broker/ops/operation_barrier.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/operation_delivery.h"
#include "broker/ops/operation_queue.h"
#include "broker/ops/operation_stream.h"
#include "broker/remote/claim_request.h"
#include "broker/session/places.h"
#include "proto/peer/server.h"
#include "broker/limits/share.h"

/* More consumers over one link are none of ours. */
#define CONSUMERS_MAX (1U << 24)

/* The operation's context. Freed by: answer. */
struct asked {
    struct peer_server *server;
    uint32_t id;
    uint32_t consumer;
    uint32_t places; /* for a new consumer */
    bool keeps_turn;
};

/* ---- answering ---- */

static void send_answer(struct peer_server *server, const struct peer_answer *answer)
{
    uint8_t bytes[PEER_ANSWER_MAX + CLAIMS_PER_REQUEST];
    struct writer w = writer_of(bytes, sizeof bytes);

    if (!link_is_open(&server->wire))
        return;
    peer_answer_write(&w, answer);
    stream_write(&server->wire.stream, bytes, writer_len(&w));
}

static struct peer_answer answer_of(const struct peer_server *server, uint32_t id)
{
    return (struct peer_answer){.id = id, .place = links_place(server->links)};
}

/* The operation has ended with these numbers. */
static void answer(struct operation *operation, uint32_t first, uint32_t second)
{
    struct asked *asked = operation->context;
    struct peer_answer out = answer_of(asked->server, asked->id);

    out.is_gone = operation->refusal.code == REFUSAL_NOT_FOUND;
    out.code = out.is_gone ? 0 : (uint16_t)operation->refusal.code;
    out.text = str_of(operation->refusal.text, out.code ? strlen(operation->refusal.text) : 0);
    out.first = first;
    out.second = second;
    send_answer(asked->server, &out);
    server_question_done(asked->server);
    mem_free(asked);
}

/* The operation was not refused, and its answer has this text. */
static void answer_with(struct operation *operation, uint64_t tag, struct str text)
{
    struct asked *asked = operation->context;
    struct peer_answer out = answer_of(asked->server, asked->id);

    out.first = asked->places;
    out.tag = tag;
    out.text = text;
    send_answer(asked->server, &out);
    server_question_done(asked->server);
    mem_free(asked);
}

static void on_counted(struct operation *operation, struct broker_shard *here)
{
    const struct queue_declare *declare = CONTAINER_OF(operation, struct queue_declare, operation);

    (void)here;
    answer(operation, declare->message_count, declare->consumer_count);
}

static void on_purged(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    answer(operation, CONTAINER_OF(operation, struct queue_purge, operation)->message_count, 0);
}

static void on_deleted(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    answer(operation, CONTAINER_OF(operation, struct queue_delete, operation)->message_count, 0);
}

static void on_done(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    answer(operation, 0, 0);
}

static void on_consuming(struct operation *operation, struct broker_shard *here)
{
    struct subscription *subscription =
        CONTAINER_OF(operation, struct consume, operation)->subscription;
    const struct asked *asked = operation->context;
    uint8_t standing[PEER_STANDING_BYTES];
    struct writer w = writer_of(standing, sizeof standing);
    uint32_t *number;

    if (!subscription) {
        on_done(operation, here);
        return;
    }
    number = mem_alloc(sizeof *number);
    *number = asked->consumer;
    subscription->context = number; /* freed with it */
    asked->server->consumers[asked->consumer] = subscription;
    server_tell_activity(subscription);
    /* The mail for the queue leaves before the answer does, and deliveries come behind the answer. */
    if ((asked->places > 0 || asked->keeps_turn) && link_is_open(&asked->server->wire))
        places_relay(subscription, asked->places, asked->keeps_turn);
    if (asked->server->wire.version >= PEER_VERSION_0_12)
        peer_standing_write(&w, &subscription->standing);
    answer_with(operation, 0, writer_text(&w));
}

/* For the ledger each claim that is granted is a delivery like others: it goes back when the link ends. */
static void on_claimed(struct operation *operation, struct broker_shard *here)
{
    struct claim_request *request = CONTAINER_OF(operation, struct claim_request, operation);
    struct session *session = &((struct asked *)operation->context)->server->session;
    uint8_t text[PEER_STANDING_BYTES + CLAIMS_PER_REQUEST];
    struct writer w = writer_of(text, sizeof text);
    uint64_t first_tag = session->next_tag + 1;

    peer_standing_write(&w, &(struct consumer_standing){.epoch = request->leader_epoch,
                                                        .is_kept = request->is_committed});
    for (uint32_t i = 0; i < request->count; i++) {
        const struct delivery_claim *claim = &request->claims[i];
        writer_u8(&w, claim->outcome);
        if (claim->outcome != CLAIM_GRANTED)
            continue;
        ledger_add(&session->ledger, ++session->next_tag, request->queue, request->consumer,
                   claim->position);
        if (request->consumer.generation != 0)
            places_take(session);
    }
    mem_free(request->claims);
    if (operation->refusal.code != 0)
        on_done(operation, here);
    else
        answer_with(operation, first_tag, writer_text(&w));
}

/* For the ledger it is a delivery like others: it goes back when the link ends. */
static uint64_t note_got(struct session *session, const struct get *get)
{
    uint64_t tag = ++session->next_tag;

    if (!get->no_ack)
        ledger_add(&session->ledger, tag, get->queue, (struct consumer_ref){0}, get->position);
    return tag;
}

static void count_in_transit(struct peer_server *server, const struct get *get)
{
    struct share *share = share_if_limited(get->vhost);
    struct byte_ping ping = {.bytes = get->message.body_bytes,
                             .budget = share ? &share->output.budget : NULL};

    byte_ping_charge(ping);
    transit_add(&server->transit, &server->wire, ping);
}

static void on_got(struct operation *operation, struct broker_shard *here)
{
    struct get *get = CONTAINER_OF(operation, struct get, operation);
    struct asked *asked = operation->context;
    struct peer_server *server = asked->server;
    struct peer_answer out = answer_of(server, asked->id);
    uint8_t head[PEER_ANSWER_MAX];
    struct writer w = writer_of(head, sizeof head);
    uint8_t text[PEER_STANDING_BYTES + PEER_NAME_BYTES];
    struct writer naming = writer_of(text, sizeof text);

    if (!get->found) {
        answer(operation, get->message_count, 0);
        return;
    }
    if (get->epoch != 0 && server->wire.version >= PEER_VERSION_0_12) {
        peer_standing_write(&naming, &(struct consumer_standing){.epoch = get->epoch});
        peer_name_write(&naming, get->name);
    }
    out.text = writer_text(&naming);
    out.has_message = true;
    out.first = get->message_count;
    out.tag = note_got(&server->session, get);
    peer_answer_write(&w, &out);
    link_send_message(&server->wire, PEER_ANSWER,
                      str_of(head + PEER_FRAME_HEADER, writer_len(&w) - PEER_FRAME_HEADER),
                      &get->message, 0);
    count_in_transit(server, get);
    message_unref(here->shard, &here->queues.descriptors, &get->message);
    server_question_done(server);
    mem_free(asked);
}

static void on_queried(struct operation *operation, struct broker_shard *here)
{
    uint8_t facts[sizeof(struct stream_facts)];
    struct writer w = writer_of(facts, sizeof facts);

    if (operation->refusal.code != 0) {
        on_done(operation, here);
        return;
    }
    peer_stream_facts_write(&w, &CONTAINER_OF(operation, struct stream_query, operation)->facts);
    answer_with(operation, 0, writer_text(&w));
}

/* ---- asking the broker ---- */

static struct operation operation_for(struct peer_server *server,
                                      const struct peer_question *question, operation_step done)
{
    struct asked *asked = mem_alloc(sizeof *asked);

    *asked = (struct asked){.server = server, .id = question->id, .consumer = question->consumer};
    server->questions++;
    return (struct operation){.done = done, .context = asked};
}

static bool has(const struct peer_question *question, enum peer_question_flag flag)
{
    return (question->flags & flag) != 0;
}

static bool make_room(struct peer_server *server, uint32_t number)
{
    uint32_t capacity = MAX(server->consumer_capacity, 64U);

    if (number >= CONSUMERS_MAX)
        return false;
    while (capacity <= number)
        capacity *= 2;
    if (capacity == server->consumer_capacity)
        return true;
    server->consumers = mem_resize(server->consumers, capacity * sizeof(struct subscription *));
    for (uint32_t i = server->consumer_capacity; i < capacity; i++)
        server->consumers[i] = NULL;
    server->consumer_capacity = capacity;
    return true;
}

static enum link_progress start_consumer(struct peer_server *server, struct vhost *vhost,
                                         const struct peer_question *question)
{
    struct consume consume = {
        .session = &server->session,
        .vhost = vhost,
        .queue_name = question->queue,
        .tag = question->tag,
        .arguments = question->arguments,
        .no_ack = has(question, PEER_NO_ACK),
        .exclusive = has(question, PEER_EXCLUSIVE),
        .if_unused = has(question, PEER_IF_UNREAD),
        .priority = question->priority,
        .prefetch = question->prefetch,
        .standing = question->standing,
    };

    if (!make_room(server, question->consumer) || server->consumers[question->consumer])
        return LINK_BROKEN;
    consume.operation = operation_for(server, question, on_consuming);
    ((struct asked *)consume.operation.context)->keeps_turn = has(question, PEER_KEEPS_TURN);
    if (has(question, PEER_LENDS_PLACES))
        ((struct asked *)consume.operation.context)->places = FAR_FIRST_WINDOW;
    consume_start(server->links->here, &consume);
    return LINK_TAKEN;
}

static void answer_gone(struct peer_server *server, const struct peer_question *question)
{
    struct peer_answer out = answer_of(server, question->id);

    out.is_gone = true;
    send_answer(server, &out);
}

static void end_consumer(struct peer_server *server, const struct peer_question *question)
{
    struct cancel cancel = {.is_leaving = has(question, PEER_IS_LEAVING)};

    if (question->consumer < server->consumer_capacity)
        cancel.subscription = server->consumers[question->consumer];
    if (!cancel.subscription) { /* its queue has ended at the same time */
        answer_gone(server, question);
        return;
    }
    server->consumers[question->consumer] = NULL;
    cancel.operation = operation_for(server, question, on_done);
    cancel_start(server->links->here, &cancel);
}

static void on_probed(struct operation *operation, struct broker_shard *here)
{
    const struct probe *probe = CONTAINER_OF(operation, struct probe, operation);

    (void)here;
    answer(operation, probe->available, probe->is_active);
}

static const struct subscription *find_consumer(const struct peer_server *server,
                                                const struct peer_question *question)
{
    return question->consumer < server->consumer_capacity ? server->consumers[question->consumer]
                                                          : NULL;
}

static void probe_consumer(struct peer_server *server, const struct peer_question *question)
{
    const struct subscription *subscription = find_consumer(server, question);

    if (!subscription) {
        answer_gone(server, question);
        return;
    }
    probe_start(server->links->here,
                &(struct probe){.operation = operation_for(server, question, on_probed),
                                .queue = subscription->queue,
                                .consumer = subscription->consumer});
}

static void annotate(struct peer_server *server, const struct peer_question *question)
{
    struct peer_answer out = answer_of(server, question->id);

    session_annotate(&server->session, question->incarnation, question->arguments,
                     (question->flags & PEER_FOR_ANY_QUEUE) != 0);
    send_answer(server, &out);
}

static void pass_barrier(struct peer_server *server, const struct peer_question *question)
{
    struct barrier barrier = {.session = &server->session};

    barrier.operation = operation_for(server, question, on_done);
    barrier_start(server->links->here, &barrier);
}

/* ---- about a queue ---- */

static void count(struct peer_server *server, struct vhost *vhost,
                  const struct peer_question *question)
{
    /* The asker has checked the owner, if its request needs that. */
    struct queue_declare declare = {.vhost = vhost,
                                    .name = question->queue,
                                    .passive = true,
                                    .ignores_owner = true,
                                    .renews = !has(question, PEER_ONLY_LOOKS)};

    declare.operation = operation_for(server, question, on_counted);
    queue_declare_start(server->links->here, &declare);
}

static void purge(struct peer_server *server, struct vhost *vhost,
                  const struct peer_question *question)
{
    struct queue_purge purge = {.vhost = vhost,
                                .name = question->queue,
                                .ignores_owner = str_equals(question->tag, TOOL_NAME)};

    purge.operation = operation_for(server, question, on_purged);
    queue_purge_start(server->links->here, &purge);
}

static void delete_queue(struct peer_server *server, struct vhost *vhost,
                         const struct peer_question *question)
{
    struct queue_delete delete = {.vhost = vhost,
                                  .name = question->queue,
                                  .if_unused = has(question, PEER_IF_UNUSED),
                                  .if_empty = has(question, PEER_IF_EMPTY)};

    delete.operation = operation_for(server, question, on_deleted);
    delete.operation.by.name = question->tag; /* An older node names no user. */
    delete.ignores_owner = str_equals(question->tag, TOOL_NAME);
    queue_delete_start(server->links->here, &delete);
}

static void get(struct peer_server *server, struct vhost *vhost,
                const struct peer_question *question)
{
    struct get get = {
        .vhost = vhost, .queue_name = question->queue, .no_ack = has(question, PEER_NO_ACK)};

    get.operation = operation_for(server, question, on_got);
    get_start(server->links->here, &get);
}

static void query_stream(struct peer_server *server, struct vhost *vhost,
                         const struct peer_question *question)
{
    struct stream_query query = {.vhost = vhost, .stream = question->queue, .name = question->tag};

    query.operation = operation_for(server, question, on_queried);
    stream_query_start(server->links->here, &query);
}

static enum link_progress claim(struct peer_server *server, struct vhost *vhost,
                                const struct peer_question *question)
{
    struct broker_shard *here = server->links->here;
    const struct subscription *subscription = find_consumer(server, question);
    struct cursor in = cursor_of_str(question->arguments);
    struct claim_request request = {
        .queue = view_find_any_queue(broker_view(here, vhost), question->queue)->ref,
        .vhost = question->vhost,
        .queue_name = question->queue,
        .epoch = question->standing.epoch,
        .count = (uint32_t)(question->arguments.len / (PEER_NAME_BYTES + 1))};

    if (request.count > CLAIMS_PER_REQUEST || question->arguments.len % (PEER_NAME_BYTES + 1) != 0)
        return LINK_BROKEN;
    if (has(question, PEER_HAS_CONSUMER)) {
        if (!subscription || !queue_ref_equals(subscription->queue, request.queue)) {
            answer_gone(server, question);
            return LINK_TAKEN;
        }
        request.consumer = subscription->consumer;
    }
    request.claims =
        request.count > 0 ? mem_alloc_zero(request.count * sizeof *request.claims) : NULL;
    for (uint32_t i = 0; i < request.count; i++) {
        request.claims[i].name = peer_name_read(&in);
        request.claims[i].was_redelivered = cursor_u8(&in) != 0;
    }
    server->session.touched |= 1ULL << request.queue.shard;
    request.operation = operation_for(server, question, on_claimed);
    claim_request_start(here, &request);
    return LINK_TAKEN;
}

static void look_for_requester(struct peer_server *server, struct vhost *vhost,
                               const struct peer_question *question)
{
    struct reply_address_check check = {.vhost = vhost, .address = question->queue};

    check.operation = operation_for(server, question, on_done);
    reply_address_check_start(server->links->here, &check);
}

/* ---- */

/* Is it this queue that the catalog has under the name, and is it ours? */
static bool is_here(struct broker_shard *here, const struct vhost *vhost,
                    const struct peer_question *question)
{
    const struct queue_record *queue =
        vhost ? view_find_any_queue(broker_view(here, vhost), question->queue) : NULL;

    if (vhost && question->kind == FAR_REPLY_ADDRESS)
        return true;
    return queue && queue->ref.incarnation == question->incarnation &&
           queue->ref.shard != here->shard->id;
}

static enum link_progress ask_queue(struct peer_server *server, struct vhost *vhost,
                                    const struct peer_question *question)
{
    static void (*const kinds[FAR_KINDS])(struct peer_server *, struct vhost *,
                                          const struct peer_question *) = {
        [FAR_COUNT] = count,
        [FAR_PURGE] = purge,
        [FAR_DELETE] = delete_queue,
        [FAR_GET] = get,
        [FAR_REPLY_ADDRESS] = look_for_requester,
        [FAR_STREAM] = query_stream,
    };

    if (question->kind == FAR_CONSUME)
        return start_consumer(server, vhost, question);
    if (question->kind == FAR_CLAIM)
        return claim(server, vhost, question);
    if (question->kind >= FAR_KINDS || !kinds[question->kind])
        return LINK_BROKEN;
    kinds[question->kind](server, vhost, question);
    return LINK_TAKEN;
}

enum link_progress server_on_question(struct peer_server *server, struct cursor *in)
{
    static void (*const without_queue[FAR_KINDS])(struct peer_server *,
                                                  const struct peer_question *) = {
        [FAR_CANCEL] = end_consumer,
        [FAR_BARRIER] = pass_barrier,
        [FAR_PROBE] = probe_consumer,
        [FAR_ANNOTATE] = annotate,
    };
    struct peer_question question;
    struct vhost *vhost;

    if (peer_question_read(in, &question) != 0)
        return LINK_BROKEN;
    if (question.kind < FAR_KINDS && without_queue[question.kind]) {
        without_queue[question.kind](server, &question);
        return LINK_TAKEN;
    }
    vhost = catalog_find_vhost(server->node->catalog, question.vhost);
    if (is_here(server->links->here, vhost, &question))
        return ask_queue(server, vhost, &question);
    if (!links_know(server->links, server->place))
        return LINK_WAITS;
    answer_gone(server, &question);
    return LINK_TAKEN;
}
