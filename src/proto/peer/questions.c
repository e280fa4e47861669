/* SPDX-License-Identifier: Apache-2.0 */
/* Operations that another node must answer: asked, waited for, refused when it is down. None is forgotten. */
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/session/places.h"
#include "proto/peer/client.h"
#include "proto/peer/transactions.h"

/* A barrier asks all nodes at once. */
struct passing {
    struct operation *operation;
    far_answered *answered;
    uint64_t transaction;
    uint32_t left; /* nodes that have not answered, plus 1 while it asks */
};

/* Owner: links->questions. Freed by: finish. */
struct peer_request {
    struct list link; /* in links->waiting, with its answer */
    uint32_t id;
    struct peer_client *client;
    struct operation *operation; /* NULL: a part of `passing` */
    far_answered *answered;
    struct passing *passing;
    struct far_question
        asked; /* its strings are the operation's; the rest of what it points to is gone */
    struct consumer_ref consumer; /* of FAR_CONSUME and FAR_CANCEL */
    struct far_answer answer;
    uint64_t place; /* of the answer */
};

/* ---- the end ---- */

static void pass(struct peer_links *links, struct passing *passing)
{
    if (--passing->left > 0)
        return;
    far_transaction_end(links, passing->transaction, passing->operation, passing->answered);
    mem_free(passing);
}

/* It may be gone already, with its queue or its link, and its number another one's. */
static void drop_consumer(struct peer_links *links, struct consumer_ref consumer)
{
    if (far_consumer_find(links, consumer))
        far_consumer_free(links, consumer.slot);
}

static void finish(struct peer_links *links, struct peer_request *question)
{
    bool is_refused = question->operation && question->operation->refusal.code != 0;
    enum far_kind kind = question->asked.kind;

    list_remove(&question->link);
    slot_table_remove(&links->questions, question->id);
    if (kind == FAR_CANCEL || (kind == FAR_CONSUME && is_refused))
        drop_consumer(links, question->consumer);
    if (question->passing)
        pass(links, question->passing);
    else
        question->answered(question->operation, links->here, &question->answer);
    mem_free(question);
}

/* ---- asking ---- */

static uint8_t flags_of(const struct far_question *asked)
{
    return (uint8_t)((asked->no_ack ? PEER_NO_ACK : 0) | (asked->exclusive ? PEER_EXCLUSIVE : 0) |
                     (asked->if_unused ? PEER_IF_UNUSED : 0) |
                     (asked->if_unread ? PEER_IF_UNREAD : 0) |
                     (asked->if_empty ? PEER_IF_EMPTY : 0) |
                     (asked->is_for_any_queue ? PEER_FOR_ANY_QUEUE : 0) |
                     (asked->only_looks ? PEER_ONLY_LOOKS : 0) |
                     (asked->is_leaving ? PEER_IS_LEAVING : 0));
}

static uint8_t places_flag_of(const struct peer_request *question)
{
    if (question->client->version < PEER_VERSION_0_12)
        return 0;
    return (uint8_t)((question->asked.lends_places ? PEER_LENDS_PLACES : 0) |
                     (question->asked.keeps_turn ? PEER_KEEPS_TURN : 0));
}

static uint8_t claim_flags_of(const struct peer_request *question)
{
    const struct far_question *asked = &question->asked;

    if (asked->standing.epoch == 0 || question->client->version < PEER_VERSION_0_12)
        return 0;
    return (uint8_t)(PEER_HAS_STANDING |
                     (asked->kind == FAR_CLAIM && asked->consumer.generation != 0
                          ? PEER_HAS_CONSUMER
                          : 0));
}

/* Returns bytes on the heap. */
static struct str write_claims(const struct far_question *asked)
{
    size_t room = asked->claim_count * (PEER_NAME_BYTES + 1UL);
    struct writer w = writer_of(mem_alloc(room), room);

    for (uint32_t i = 0; i < asked->claim_count; i++) {
        peer_name_write(&w, asked->claims[i].name);
        writer_u8(&w, asked->claims[i].was_redelivered); /* Leaders before 0.12.0 use it. */
    }
    return writer_text(&w);
}

static void send_question(const struct peer_request *question)
{
    const struct far_question *asked = &question->asked;
    struct stream *stream = &question->client->wire.stream;
    struct peer_question wire = {
        .id = question->id,
        .kind = (uint8_t)asked->kind,
        .flags = flags_of(asked) | places_flag_of(question) | claim_flags_of(question),
        .incarnation = asked->kind == FAR_ANNOTATE
                           ? (asked->position & LANE_REST) - question->client->base
                           : asked->queue.incarnation,
        .consumer = question->consumer.slot,
        .priority = asked->priority,
        .prefetch = asked->prefetch,
        .vhost = asked->vhost,
        .queue = asked->name,
        .tag = asked->tag,
        .arguments = asked->claim_count > 0 ? write_claims(asked) : asked->arguments,
        .standing = asked->standing,
    };
    size_t room = PEER_QUESTION_MAX + wire.arguments.len;
    uint8_t *bytes = mem_alloc(room);
    struct writer w = writer_of(bytes, room);

    client_tell_place(question->client);
    peer_question_write(&w, &wire);
    stream_write(stream, bytes, writer_len(&w));
    mem_free(bytes);
    if (asked->claim_count > 0)
        str_free(wire.arguments);
}

static struct peer_request *question_new(struct peer_client *client,
                                         const struct far_question *asked)
{
    struct peer_request *question = mem_alloc_zero(sizeof *question);

    question->client = client;
    question->asked = *asked;
    question->id = slot_table_add(&client->links->questions, question);
    list_init(&question->link);
    return question;
}

static struct consumer_ref consumer_new(struct peer_client *client,
                                        const struct consumer_owner *owner)
{
    struct peer_links *links = client->links;
    struct far_consumer *consumer = mem_alloc(sizeof *consumer);

    links->generation = links->generation == UINT32_MAX ? 1 : links->generation + 1;
    *consumer = (struct far_consumer){client, *owner, links->generation};
    return (struct consumer_ref){slot_table_add(&links->consumers, consumer), consumer->generation};
}

static void ask_all(struct peer_links *links, struct operation *operation,
                    const struct far_question *asked, far_answered *answered)
{
    struct passing *passing = mem_alloc(sizeof *passing);

    *passing = (struct passing){operation, answered, asked->transaction, 1};
    LIST_FOR_EACH (link, &links->clients) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);
        struct peer_request *question;
        if (!client->is_up)
            continue;
        question = question_new(client, asked);
        question->passing = passing;
        passing->left++;
        send_question(question);
    }
    pass(links, passing);
}

/* The consumer is gone already, with its queue or its link; or the home is down. */
static void answer_alone(struct peer_links *links, const struct peer_client *client,
                         struct operation *operation, const struct far_question *asked,
                         far_answered *answered)
{
    const struct far_answer none = {0};

    if (asked->kind != FAR_CANCEL)
        far_refuse_down(&operation->refusal, client ? client->name : STR(""), asked);
    answered(operation, links->here, &none);
}

static bool can_answer(const struct peer_client *client, const struct far_question *asked)
{
    bool is_of_amqp10 = asked->kind == FAR_PROBE || asked->kind == FAR_ANNOTATE;

    if (is_of_amqp10 && client->version < PEER_VERSION_AMQP10)
        return false;
    if (asked->kind == FAR_CLAIM)
        return client->version >= PEER_VERSION_0_12 &&
               (asked->consumer.generation == 0 ||
                far_consumer_find(client->links, asked->consumer));
    if (asked->kind == FAR_ANNOTATE) /* A delivery of an earlier link has gone back to its queue. */
        return asked->position > client->base;
    return !(is_of_amqp10 || asked->kind == FAR_CANCEL) ||
           far_consumer_find(client->links, asked->consumer);
}

void question_ask(struct broker_shard *here, struct operation *operation,
                  const struct far_question *asked, far_answered *answered)
{
    struct peer_links *links = links_of(here);
    struct peer_client *client;
    struct peer_request *question;

    if (asked->kind == FAR_BARRIER) {
        ask_all(links, operation, asked, answered);
        return;
    }
    client = asked->kind == FAR_REPLY_ADDRESS ? client_by_home(links, asked->home)
                                              : client_by_number(links, asked->queue.slot);
    /* Another node's question is never passed on. Its queue has just moved, and that node asks the new leader itself. */
    if (!client || !client->is_up || operation->origin == here->shard->id ||
        !can_answer(client, asked)) {
        answer_alone(links, client, operation, asked, answered);
        return;
    }
    question = question_new(client, asked);
    question->operation = operation;
    question->answered = answered;
    if (asked->kind == FAR_CONSUME)
        question->consumer = consumer_new(client, asked->owner);
    else
        question->consumer = asked->consumer;
    send_question(question);
}

/* ---- answers ---- */

static bool is_due(const struct peer_request *question)
{
    return links_know(question->client->links, question->place);
}

/* What the client is told of a change must be true here, too: for that the answer waits. */
static bool tells_of_change(const struct peer_request *question)
{
    return (question->answer.is_gone && question->asked.kind != FAR_CLAIM) ||
           question->asked.kind == FAR_DELETE;
}

/* Without a majority this node's catalog does not get to the place of the answer. True: it waits no more, and is refused if
 * it tells of a change. */
static bool time_out(const struct peer_links *links, struct peer_request *question)
{
    if (question->place == 0 || !question->operation || !links->node->agreed ||
        !(links->is_stopping || agreed_is_alone(links->node->agreed)))
        return false;
    if (!tells_of_change(question))
        return true;
    question->answer.is_gone = false;
    agreed_refuse_pending(links->node, &question->operation->refusal);
    return true;
}

void questions_go_on(struct peer_links *links)
{
    struct list waiting;
    struct list *link;

    list_take_all(&waiting, &links->waiting);
    while ((link = list_pop_front(&waiting))) {
        struct peer_request *question = CONTAINER_OF(link, struct peer_request, link);
        if (is_due(question) || time_out(links, question))
            finish(links, question);
        else
            list_push_back(&links->waiting, &question->link);
    }
}

/* A client that has declared a stream reads it next, from this node's replica if the catalog here shows that in sync. */
static bool precedes_reading(const struct peer_request *question)
{
    return question->asked.kind == FAR_COUNT && question->asked.queue.type == QUEUE_STREAM;
}

static void fill(struct peer_request *question, const struct peer_answer *read)
{
    question->answer = (struct far_answer){
        .is_gone = read->is_gone,
        .messages = read->first,
        .consumers = read->second,
        .found = read->has_message,
        .position = question->client->base + read->tag,
    };
    question->answer.consumer = question->consumer;
    if (places_flag_of(question))
        question->answer.places = MIN(read->first, FAR_FIRST_WINDOW);
    if (question->asked.kind == FAR_STREAM)
        question->answer.facts = peer_stream_facts_read(read->text);
    /* The answer may wait, and the link break meanwhile: that must find no consumer to cancel. */
    if (question->asked.kind == FAR_CONSUME && (read->code != 0 || read->is_gone))
        drop_consumer(question->client->links, question->consumer);
    if (tells_of_change(question) || precedes_reading(question))
        question->place = read->place;
    if (read->code != 0 && question->operation)
        refuse(&question->operation->refusal, (enum refusal_code)read->code, "%.*s",
               STR_ARG(read->text));
}

/* Settles that were sent over an older link may not have arrived, so this answer says nothing of them. */
static void read_outcomes(struct peer_request *question, struct cursor *in)
{
    const struct far_question *asked = &question->asked;
    struct peer_client *client = question->client;
    uint64_t position = question->answer.position;

    question->answer.standing.is_kept &= asked->position > client->base;
    for (uint32_t i = 0; i < asked->claim_count; i++) {
        asked->claims[i].outcome = cursor_u8(in);
        in->failed |= asked->claims[i].outcome > CLAIM_GONE;
        if (asked->claims[i].outcome != CLAIM_GRANTED)
            continue;
        client->last = MAX(client->last, position);
        asked->claims[i].position = position++;
    }
}

/* False: no peer writes this. */
static bool read_standing(struct peer_request *question, const struct peer_answer *read)
{
    enum far_kind kind = question->asked.kind;
    struct cursor in = cursor_of_str(read->text);

    if (read->code != 0 || read->is_gone ||
        !(kind == FAR_CLAIM || (read->text.len > 0 && (kind == FAR_CONSUME || kind == FAR_GET))))
        return true;
    question->answer.standing = peer_standing_read(&in);
    if (kind == FAR_GET)
        question->answer.name = peer_name_read(&in);
    if (kind == FAR_CLAIM)
        read_outcomes(question, &in);
    return cursor_is_done(&in);
}

enum link_progress question_on_answer(struct peer_client *client, struct cursor *in)
{
    struct peer_links *links = client->links;
    struct peer_answer read;
    struct peer_request *question;

    if (peer_answer_read(in, &read) != 0)
        return LINK_BROKEN;
    question = slot_table_get(&links->questions, read.id);
    if (!question || question->client != client || list_is_linked(&question->link) ||
        (read.has_message && question->asked.kind != FAR_GET))
        return LINK_BROKEN;
    fill(question, &read);
    if (!read_standing(question, &read))
        return LINK_BROKEN;
    if (read.has_message) {
        if (link_take_message(&client->wire, &read.message, &question->answer.message) != 0)
            return LINK_BROKEN;
        client->last = MAX(client->last, question->answer.position);
    }
    list_push_back(&links->waiting, &question->link);
    if (is_due(question))
        finish(links, question);
    return LINK_TAKEN;
}

void questions_refuse(struct peer_client *client)
{
    struct peer_links *links = client->links;

    for (uint32_t i = 0; i < links->questions.capacity; i++) {
        struct peer_request *question = slot_table_get(&links->questions, i);
        if (!question || question->client != client)
            continue;
        if (list_is_linked(&question->link))
            continue; /* it has its answer */
        question->answer = (struct far_answer){0};
        if (question->operation && question->asked.kind != FAR_CANCEL)
            far_refuse_down(&question->operation->refusal, client->name, &question->asked);
        finish(links, question);
    }
    questions_go_on(links);
}
