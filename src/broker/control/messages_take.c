/* SPDX-License-Identifier: Apache-2.0 */
/* Messages are taken one after the other, as basic.get does it, and copied. Those that go back do so together at the end: else
 * the first would be taken again and again. */
#include "broker/control/messages.h"

#include "base/array.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/ops/operation_consume.h"
#include "broker/session/deliver.h"
#include "broker/state/memory_use.h"
#include "broker/stats/sampler.h"
#include "io/call.h"

#include <errno.h>
#include "broker/events/biography.h"

/* Headers can take about so many times their bytes once the answer has them as JSON values. */
#define PROPERTIES_GROWTH 48U
/* The JSON object of an empty message takes about so much. */
#define OBJECT_BYTES 2048U
/* A body exists as a copy, as a JSON value, and twice as text while that grows. A control character takes six bytes there. */
#define BODY_GROWTH 5U
#define CONTROL_GROWTH 10U
/* One request, and all requests together, may expect so much memory even beyond the watermark. */
#define ALLOWED_FOR_ONE (1ULL << 20)
#define ALLOWED_FOR_ALL (32ULL << 20)

#define TIMEOUT_MS 60000U

/* Owner: who asked, or when he has given up the call. Freed by: its owner. */
struct take_call {
    struct call call;
    bool is_broker;
    struct identity identity;
    struct str vhost;
    struct message_taking taking;
    struct taken_messages taken;
    uint64_t capacity;
    uint64_t bytes;
    struct queue_ref queue; /* where the last message came from */
    uint64_t given_back;    /* so many of `taken` */
    struct message message; /* is being copied; its block is NULL when none is */
    uint32_t next_part;     /* of its body */
    bool is_getting;        /* get_start has not returned */
    bool is_waiting;        /* for its answer */
    bool is_over;
    struct refusal refusal;
    char text[];
};

void taken_messages_free(struct taken_messages *taken)
{
    for (uint64_t i = 0; i < taken->count; i++)
        mem_free(taken->list[i].copy);
    mem_free(taken->list);
    if (taken->node)
        (void)memory_use_expect(taken->node, -(int64_t)taken->expected_bytes);
    *taken = (struct taken_messages){0};
}

static void free_call(struct take_call *ask)
{
    taken_messages_free(&ask->taken);
    identity_fini(&ask->identity);
    mem_free(ask);
}

static void on_given_up(struct call *call)
{
    free_call(CONTAINER_OF(call, struct take_call, call));
}

/* ---- memory ---- */

static uint64_t memory_for_body(struct str bytes)
{
    uint64_t controls = 0;

    for (size_t i = 0; i < bytes.len; i++)
        controls += (uint8_t)bytes.data[i] < ' ';
    return BODY_GROWTH * bytes.len + CONTROL_GROWTH * controls;
}

/* A response with messages that were removed cannot be refused afterwards. So the request stops taking them before the
 * responses of all requests would raise the memory alarm. */
static void expect_memory(struct take_call *ask, uint64_t bytes)
{
    struct node *node = ask->taken.node;
    uint64_t sum = memory_use_expect(node, (int64_t)bytes);

    ask->taken.expected_bytes += bytes;
    if (ask->taken.expected_bytes > ALLOWED_FOR_ONE && sum > ALLOWED_FOR_ALL &&
        node_memory_used(node) + sum > node_limits(node)->memory_bytes / 4 * 3)
        ask->is_over = true;
}

/* ---- copying ---- */

/* Copy a part of the message's body; after the last one let go of the message. */
static void copy_part(struct take_call *ask, struct broker_shard *here)
{
    struct message_copy *copy = ask->taken.list[ask->taken.count - 1].copy;
    size_t before = copy->body.len;

    if (message_copy_part(copy, &ask->message, ask->next_part++)) {
        expect_memory(ask,
                      memory_for_body(str_of(copy->body.data + before, copy->body.len - before)));
        return;
    }
    message_unref(here->shard, &here->queues.descriptors, &ask->message);
    ask->message.block = NULL;
}

static void add_message(struct take_call *ask, const struct get *get)
{
    struct taken_messages *taken = &ask->taken;
    struct message_copy *copy = message_copy_new(message_whole_image(&get->message),
                                                 get->message.names_len, ask->taking.body_max);

    ARRAY_RESERVE(taken->list, ask->capacity, taken->count + 1, 16);
    taken->list[taken->count++] =
        (struct taken_message){.copy = copy,
                               .is_redelivered = get->message.flags & MESSAGE_REDELIVERED,
                               .messages_left = get->message_count,
                               .position = get->position};
    ask->message = get->message;
    ask->next_part = 0;
    ask->queue = get->queue;
    ask->bytes +=
        sizeof *copy + PROPERTIES_GROWTH * copy->properties.len + copy->body.len + copy->room;
    ask->is_over = taken->count == ask->taking.count || ask->bytes >= TAKEN_BYTES_MAX;
    expect_memory(ask, OBJECT_BYTES + PROPERTIES_GROWTH * copy->properties.len +
                           memory_for_body(copy->body));
}

/* ---- taking ---- */

static void go_on(struct call *call, struct shard *shard);

static void give_back(struct take_call *ask, struct broker_shard *here)
{
    enum queue_settle_how how =
        ask->taking.how == TAKE_AND_REJECT ? QUEUE_SETTLE_REJECT : QUEUE_SETTLE_REQUEUE;
    struct ledger_run run = {.queue = ask->queue, .count = 1};

    while (ask->taking.how != TAKE_AND_REMOVE && ask->given_back < ask->taken.count) {
        run.position = ask->taken.list[ask->given_back++].position;
        settle_run(here, &run, how);
    }
}

static void count_get(const struct take_call *ask, const struct get *get, struct broker_shard *here)
{
    enum counter taken = get->no_ack ? COUNTER_GET_NO_ACK : COUNTER_GET;
    struct counters counted = {0};

    counted.values[get->found ? taken : COUNTER_GET_EMPTY] = 1;
    counted.values[COUNTER_REDELIVER] = get->found && (get->message.flags & MESSAGE_REDELIVERED);
    sampler_add_request(here, ask->vhost, &counted);
}

static void on_got(struct operation *operation, struct broker_shard *here)
{
    struct take_call *ask = operation->context;
    const struct get *get = CONTAINER_OF(operation, struct get, operation);

    ask->is_waiting = false;
    ask->refusal = operation->refusal;
    if (operation->refusal.code == 0)
        count_get(ask, get, here);
    /* At another leader the earlier positions would name other messages. */
    if (!queue_ref_equals(ask->queue, get->queue))
        give_back(ask, here);
    if (operation->refusal.code != 0 || !get->found)
        ask->is_over = true;
    else
        add_message(ask, get);
    if (operation->refusal.code == 0 && get->found)
        biography_deliver(
            here, &(struct biography_client){get->vhost, operation->by.identity, BIOGRAPHY_BY_API},
            get->queue_name, &get->message);
    if (!ask->is_getting)
        call_go_on(&ask->call, here->shard, go_on);
}

/* False: the answer comes later. */
static bool take_next(struct take_call *ask, struct broker_shard *here, struct vhost *vhost)
{
    ask->is_waiting = true;
    ask->is_getting = true;
    get_start(here, &(struct get){
                        .operation = {.by = {.identity = ask->is_broker ? NULL : &ask->identity},
                                      .done = on_got,
                                      .context = ask},
                        .vhost = vhost,
                        .queue_name = ask->taking.queue,
                        .no_ack = ask->taking.how == TAKE_AND_REMOVE});
    ask->is_getting = false;
    return !ask->is_waiting;
}

/* The queue may be deleted while messages are taken: what was taken counts. */
static void end(struct take_call *ask, bool has_vhost)
{
    int status = has_vhost ? 0 : ERR_NOT_FOUND;

    if (ask->refusal.code != 0)
        status = ERR_REFUSED;
    call_end(&ask->call, ask->taken.count > 0 ? 0 : status);
}

static void go_on(struct call *call, struct shard *shard)
{
    struct take_call *ask = CONTAINER_OF(call, struct take_call, call);
    struct broker_shard *here = broker_of(shard);
    struct vhost *vhost = catalog_find_vhost(here->node->catalog, ask->vhost);

    while (call_has_time(shard)) {
        if (ask->message.block) {
            copy_part(ask, here);
        } else if (ask->is_over || !vhost) {
            give_back(ask, here);
            end(ask, vhost != NULL);
            return;
        } else if (!take_next(ask, here, vhost)) {
            return;
        }
    }
    call_go_on(call, shard, go_on);
}

int messages_take(struct node *node, const struct identity *by, struct str vhost,
                  const struct message_taking *taking, struct taken_messages *out,
                  struct refusal *refusal)
{
    struct take_call *ask = mem_alloc_zero(sizeof *ask + vhost.len + taking->queue.len);
    char *at = ask->text;
    int rc;

    ask->call.ended = on_given_up;
    ask->taken.node = node;
    ask->is_broker = !by;
    if (by)
        ask->identity = identity_copy(by);
    ask->vhost = str_place(vhost, &at);
    ask->taking = *taking;
    ask->taking.queue = str_place(taking->queue, &at);
    ask->is_over = taking->count == 0;
    *out = (struct taken_messages){0};
    rc = call_wait(&ask->call, node->shards->shards[CATALOG_SHARD], go_on, TIMEOUT_MS);
    if (rc == -ETIMEDOUT)
        return rc; /* and `ask` is the call's */
    *refusal = ask->refusal;
    *out = ask->taken;
    ask->taken = (struct taken_messages){0};
    free_call(ask);
    return rc;
}
