/* SPDX-License-Identifier: Apache-2.0 */
/* Passive declarations count the consumers of the remote queues, a batch at a time, until one has none. */
#include "broker/ops/divided_consume.h"

#include "base/mem.h"
#include "broker/exchange/divided.h"
#include "broker/ops/operation_queue.h"
#include "broker/session/far.h"

#define BATCH_MAX 64U

/* Owner: its questions. Thread: the session's shard. Freed by: consume_best. */
struct choice {
    struct consume request; /* Its `queue_name` is the best queue so far. */
    struct str exchange;
    uint64_t least;     /* That queue has so many consumers. */
    bool is_stream;     /* The protocol has prepared the request for a stream, or for a queue. */
    uint32_t visited;   /* So many of the exchange's bindings have been looked at. */
    uint32_t under_way; /* It counts the questions, and 1 while more are asked. */
    bool is_last_batch;
    char best[DIVIDED_NAME_MAX];
    char text[];
};

static void ask_batch(struct choice *choice, struct broker_shard *here);

static void set_best(struct choice *choice, struct str queue, uint64_t consumers)
{
    char *at = choice->best;

    choice->request.queue_name = str_place(queue, &at);
    choice->least = consumers;
}

static void consume_best(struct choice *choice, struct broker_shard *here)
{
    consume_start(here, &choice->request);
    mem_free(choice);
}

static void end_one(struct choice *choice, struct broker_shard *here)
{
    if (--choice->under_way > 0)
        return;
    if (choice->is_last_batch || choice->least == 0)
        consume_best(choice, here);
    else
        ask_batch(choice, here);
}

/* A queue that gives no answer is passed over. Of two with as many consumers, this node's stays the best. */
static void on_counted(struct operation *operation, struct broker_shard *here)
{
    const struct queue_declare *declare = CONTAINER_OF(operation, struct queue_declare, operation);
    struct choice *choice = operation->context;

    if (operation->refusal.code == REFUSAL_NONE && declare->consumer_count < choice->least)
        set_best(choice, declare->name, declare->consumer_count);
    end_one(choice, here);
}

static bool is_worth_asking(const struct choice *choice, const struct node *node,
                            const struct binding *binding)
{
    struct queue_ref queue = binding->target.queue;

    return divided_has_made(binding) && queue.shard == node_link_shard(node) &&
           !far_is_unlinked(node, queue) && (queue.type == QUEUE_STREAM) == choice->is_stream;
}

static void ask_batch(struct choice *choice, struct broker_shard *here)
{
    struct vhost *vhost = choice->request.session->vhost;
    const struct exchange *exchange =
        view_find_exchange(broker_view(here, vhost), choice->exchange);
    struct queue_declare question = {
        .operation = {.done = on_counted, .context = choice}, .vhost = vhost, .passive = true};
    const struct binding *binding = NULL;
    struct hamt_iter iter;
    uint32_t index = 0;

    choice->under_way = 1;
    if (exchange)
        hamt_iter_init(&iter, &exchange->bindings_from);
    while (exchange && choice->under_way <= BATCH_MAX && (binding = view_next_binding(&iter))) {
        if (index++ < choice->visited || !is_worth_asking(choice, here->node, binding))
            continue;
        choice->under_way++;
        question.name = binding->destination;
        queue_declare_start(here, &question);
    }
    choice->visited = index;
    choice->is_last_batch = !binding;
    end_one(choice, here);
}

/* Returns the request's queue if another node may have a better one, or else NULL. */
static const struct queue_record *find_doubtful(struct broker_shard *here,
                                                const struct consume *request,
                                                struct str asked_name)
{
    const struct queue_record *queue;

    if (LIKELY(!here->node->agreed || str_equals(request->queue_name, asked_name)))
        return NULL;
    queue = view_find_queue(broker_view(here, request->session->vhost), request->queue_name);
    return queue && divided_rank(here->node, queue->ref) > 0 ? queue : NULL;
}

void divided_consume_start(struct broker_shard *here, const struct consume *request,
                           struct str asked_name)
{
    const struct queue_record *queue = find_doubtful(here, request, asked_name);
    struct choice *choice;
    char *at;

    if (!queue) {
        consume_start(here, request);
        return;
    }
    choice =
        mem_alloc_zero(sizeof *choice + asked_name.len + request->tag.len + request->arguments.len);
    at = choice->text;
    choice->request = *request;
    choice->request.tag = str_place(request->tag, &at);
    choice->request.arguments = str_place(request->arguments, &at);
    choice->exchange = str_place(asked_name, &at);
    choice->is_stream = queue->ref.type == QUEUE_STREAM;
    set_best(choice, queue->name, divided_rank(here->node, queue->ref));
    ask_batch(choice, here);
}
