/* SPDX-License-Identifier: Apache-2.0 */
/* Passive declarations count the consumers of the remote queues, a batch at a time, until one has none.
 * A queue that seemed to have none takes the consumer only if that is still so. Otherwise the choice is made again. */
#include "broker/ops/divided_consume.h"

#include "base/mem.h"
#include "broker/exchange/divided.h"
#include "broker/ops/divided_balance.h"
#include "broker/ops/operation_queue.h"
#include "broker/session/far.h"
#include "broker/state/names.h"

#define BATCH_MAX 64U

/* Owner: its operations. Thread: the session's shard. Freed by: on_consuming. */
struct choice {
    struct consume request; /* Its `queue_name` is the best queue so far. */
    struct str exchange;
    uint64_t least;     /* That queue has so many consumers. */
    bool is_stream;     /* The protocol has prepared the request for a stream, or for a queue. */
    uint32_t visited;   /* So many of the exchange's bindings have been looked at. */
    uint32_t under_way; /* It counts the questions, and 1 while more are asked. */
    uint32_t unused;    /* So many of the remote queues have no consumer. */
    uint64_t refused;   /* It is the hash of the last queue's name that has refused. */
    bool is_last_batch;
    char best[DIVIDED_NAME_MAX];
    char text[];
};

static void ask_batch(struct choice *choice, struct broker_shard *here);
static void choose(struct choice *choice, struct broker_shard *here);

static void set_best(struct choice *choice, struct str queue, uint64_t consumers)
{
    char *at = choice->best;

    choice->request.queue_name = str_place(queue, &at);
    choice->least = consumers;
}

static void on_consuming(struct operation *operation, struct broker_shard *here)
{
    struct choice *choice = operation->context;
    const struct consume *consume = CONTAINER_OF(operation, struct consume, operation);

    if (consume->if_unused && operation->refusal.code == REFUSAL_RESOURCE_LOCKED) {
        choice->refused = str_hash(choice->request.queue_name, 0);
        choose(choice, here);
        return;
    }
    if (consume->subscription && !consume->exclusive && !choice->is_stream)
        divided_balance_add(consume->subscription, choice->exchange);
    operation->context = choice->request.operation.context;
    choice->request.operation.done(operation, here);
    mem_free(choice);
}

/* A queue that still seems unused after its refusal had another reason, which the client is to hear. */
static void consume_best(struct choice *choice, struct broker_shard *here)
{
    struct consume request = choice->request;

    request.operation.done = on_consuming;
    request.operation.context = choice;
    request.if_unused = choice->least == 0 && str_hash(request.queue_name, 0) != choice->refused;
    consume_start(here, &request);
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

/* A queue that gives no answer is passed over. Of two with as many consumers, this node's stays the best. Among
 * unused remote queues chance decides, so that consumers that start together seldom meet. */
static void on_counted(struct operation *operation, struct broker_shard *here)
{
    const struct queue_declare *declare = CONTAINER_OF(operation, struct queue_declare, operation);
    struct choice *choice = operation->context;

    if (operation->refusal.code == REFUSAL_NONE &&
        (declare->consumer_count == 0 ? token_generate() % ++choice->unused == 0
                                      : declare->consumer_count < choice->least))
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

/* If the exchange has lost its queues meanwhile, its own name is the best, and the request gets the usual refusal. */
static void choose(struct choice *choice, struct broker_shard *here)
{
    uint64_t rank;
    struct str best =
        divided_rank_queues(here, choice->request.session->vhost, choice->exchange, &rank);

    set_best(choice, best, rank);
    choice->visited = choice->unused = 0;
    if (choice->least > 0 && here->node->agreed)
        ask_batch(choice, here);
    else
        consume_best(choice, here);
}

void divided_consume_start(struct broker_shard *here, const struct consume *request)
{
    struct str asked_name = request->queue_name;
    struct str likely_name = divided_queue_to_read(here, request->session->vhost, asked_name);
    const struct queue_record *queue;
    struct choice *choice;
    char *at;

    if (LIKELY(str_equals(likely_name, asked_name))) {
        consume_start(here, request);
        return;
    }
    queue = view_find_queue(broker_view(here, request->session->vhost), likely_name);
    choice =
        mem_alloc_zero(sizeof *choice + asked_name.len + request->tag.len + request->arguments.len);
    at = choice->text;
    choice->request = *request;
    choice->request.tag = str_place(request->tag, &at);
    choice->request.arguments = str_place(request->arguments, &at);
    choice->exchange = str_place(asked_name, &at);
    choice->is_stream = queue && queue->ref.type == QUEUE_STREAM;
    choose(choice, here);
}
