/* SPDX-License-Identifier: Apache-2.0 */
/* Subscribe and Unsubscribe: the life of a consumer, its reader and its member of a group. */
#include "proto/stream/consumer.h"

#include "base/mem.h"
#include "broker/control/super_stream.h"
#include "broker/ops/operation_consume.h"
#include "core/table.h"

#include <stdio.h>

/* A consumer without credit holds its prefetch in memory, STREAM_DELIVERY_BYTES each. With 2 the stream reads one
 * delivery while the other is sent. Those beyond RSP_FEW_SUBSCRIPTIONS get 1 each. */
#define PREFETCH 2U
#define PROPERTIES_MAX_BYTES (32U * 1024U)

/* ---- subscriptions of the session ---- */

void rsp_set_role(struct subscription *subscription, struct rsp_role role)
{
    if (!subscription->context)
        subscription->context = mem_alloc(sizeof role);
    *(struct rsp_role *)subscription->context = role;
    if (role.kind == ROLE_NONE)
        rsp_review_later(RSP_OF(subscription->session, session));
}

static void release(struct subscription **subscription)
{
    if (*subscription)
        rsp_set_role(*subscription, (struct rsp_role){.kind = ROLE_NONE});
    *subscription = NULL;
}

static void on_cancel_done(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    (void)rsp_resume(operation);
}

void rsp_cancel_unused(struct rsp_conn *conn)
{
    LIST_FOR_EACH_SAFE (link, &conn->session.subscriptions) {
        struct cancel cancel = {.subscription = CONTAINER_OF(link, struct subscription, link)};
        const struct rsp_role *role = cancel.subscription->context;
        if (!role || role->kind != ROLE_NONE || cancel.subscription->is_cancelling)
            continue;
        cancel.operation = rsp_operation(conn, on_cancel_done);
        cancel_start(conn->client.broker, &cancel);
    }
}

static void lose(struct rsp_consumer *consumer)
{
    consumer->is_lost = true;
    rsp_review_later(consumer->conn);
}

void rsp_on_cancelled(struct subscription *subscription)
{
    struct rsp_role *role = subscription->context;

    if (role->kind == ROLE_PROBE)
        rsp_end_probe(RSP_OF(subscription->session, session), role, STR(""));
    else if (role->kind == ROLE_READER)
        role->consumer->reader = NULL;
    else if (role->kind == ROLE_MEMBER)
        role->consumer->turn.member = NULL;
    if (role->consumer)
        lose(role->consumer);
}

/* ---- starting ---- */

/* While the subscription was on its way, the consumer may have ended (NULL), or its turn. */
static void adopt(struct rsp_conn *conn, struct rsp_consumer *consumer, struct subscription *made)
{
    if (consumer && conn->current.key == RSP_SUBSCRIBE && consumer->facts.group.len > 0) {
        consumer->turn.member = made;
        rsp_set_role(made, (struct rsp_role){.kind = ROLE_MEMBER, .consumer = consumer});
    } else if (consumer && consumer->facts.is_active) {
        consumer->reader = made;
        rsp_set_role(made, (struct rsp_role){.kind = ROLE_READER, .consumer = consumer});
    } else {
        release(&made);
    }
}

static void on_consuming(struct operation *operation, struct broker_shard *here)
{
    struct subscription *made = CONTAINER_OF(operation, struct consume, operation)->subscription;
    struct rsp_conn *conn = rsp_resume(operation);
    struct rsp_consumer *consumer = conn->consuming.consumers[conn->current.id];
    enum rsp_code code = rsp_code_of(conn, &operation->refusal);

    (void)here;
    /* The stream existed a moment ago. */
    if (code == RSP_NO_STREAM || !consumer ||
        (made && made->queue.incarnation != consumer->facts.incarnation))
        code = RSP_STREAM_UNAVAILABLE;
    if (made)
        adopt(conn, code == RSP_OK ? consumer : NULL, made);
    if (conn->current.key == RSP_SUBSCRIBE)
        rsp_answer(conn, code);
    if (conn->current.key == RSP_SUBSCRIBE && code == RSP_OK)
        rsp_delay_first_chunk(consumer);
    if (code == RSP_OK || !consumer)
        return;
    if (conn->current.key == RSP_SUBSCRIBE)
        rsp_consumer_end(consumer);
    else
        lose(consumer);
}

/* Takes `arguments`. The consumer may be gone after this. */
static void consume(struct rsp_consumer *consumer, struct str arguments, uint32_t prefetch)
{
    struct rsp_conn *conn = consumer->conn;
    struct consume request = {.session = &conn->session,
                              .queue_name = consumer->facts.stream,
                              .arguments = arguments,
                              .prefetch = prefetch};
    char tag[32];

    snprintf(tag, sizeof tag, "stream.subid-%u", consumer->id);
    request.tag = str_from_c(tag);
    request.operation = rsp_operation(conn, on_consuming);
    conn->current.id = consumer->id;
    consume_start(conn->client.broker, &request);
    str_free(arguments);
}

void rsp_reader_start(struct rsp_consumer *consumer, struct rsp_start start)
{
    consumer->facts.is_active = true;
    consume(consumer,
            rsp_reader_arguments(start, consumer->facts.properties, consumer->facts.group.len == 0),
            consumer->conn->session.places.count < RSP_FEW_SUBSCRIPTIONS ? PREFETCH : 1);
}

static void join_group(struct rsp_consumer *consumer)
{
    consume(consumer, rsp_member_arguments(&consumer->facts), PREFETCH);
}

void rsp_reader_stop(struct rsp_consumer *consumer)
{
    consumer->facts.is_active = false;
    release(&consumer->reader);
    rsp_drop_chunks(consumer);
}

/* ---- consumers ---- */

void rsp_count_consumers(struct rsp_consuming *all, int change)
{
    struct writer w = writer_of(all->details, sizeof all->details);

    all->count = (uint16_t)(all->count + change);
    table_put_i32(&w, STR("subscriptions"), all->count);
    all->details_len = (uint8_t)writer_len(&w);
}

/* Fills `group` (borrowed) and `partition`. */
static enum rsp_code read_group(struct rsp_conn *conn, const struct rsp_request *request,
                                struct rsp_consumer_facts *facts)
{
    struct str super_stream = rsp_property(request->properties, STR("super-stream"));

    if (!str_equals(rsp_property(request->properties, STR("single-active-consumer")), STR("true")))
        return RSP_OK;
    facts->group = rsp_property(request->properties, STR("name"));
    if (super_stream.len > 0)
        facts->partition = super_stream_place(rsp_view(conn), super_stream, request->stream);
    return facts->group.len > 0 && facts->group.len <= RSP_REFERENCE_MAX ? RSP_OK
                                                                         : RSP_PRECONDITION_FAILED;
}

static enum rsp_code check_subscription(struct rsp_conn *conn, const struct rsp_request *request,
                                        struct rsp_consumer_facts *facts)
{
    struct queue_ref leader;
    enum rsp_code code = rsp_find_led(conn, PERMISSION_READ, request->stream, &leader);

    *facts = (struct rsp_consumer_facts){
        .incarnation = leader.incarnation, .credit = request->credit, .partition = -1};
    if (code != RSP_OK)
        return code;
    if (conn->consuming.consumers[request->id])
        return RSP_SUBSCRIPTION_EXISTS;
    if (request->properties.bytes.len > PROPERTIES_MAX_BYTES)
        return RSP_PRECONDITION_FAILED;
    return read_group(conn, request, facts);
}

static struct rsp_consumer *consumer_new(struct rsp_conn *conn, const struct rsp_request *request,
                                         const struct rsp_consumer_facts *facts)
{
    struct rsp_consumer *consumer = mem_alloc(sizeof *consumer);

    *consumer = (struct rsp_consumer){
        .facts = *facts, .conn = conn, .start = request->start, .id = request->id};
    consumer->facts.stream = str_dup(request->stream);
    consumer->facts.group = str_dup(facts->group);
    consumer->facts.properties = rsp_properties_table(request->properties);
    list_init(&consumer->ready);
    rsp_turn_init(consumer);
    conn->consuming.consumers[request->id] = consumer;
    rsp_count_consumers(&conn->consuming, 1);
    return consumer;
}

void rsp_consumer_end(struct rsp_consumer *consumer)
{
    consumer->conn->consuming.consumers[consumer->id] = NULL;
    rsp_unwatch_stream(consumer->conn, consumer->facts.incarnation);
    rsp_count_consumers(&consumer->conn->consuming, -1);
    rsp_reader_stop(consumer);
    release(&consumer->turn.member);
    rsp_turn_fini(consumer);
    str_free(consumer->facts.stream);
    str_free(consumer->facts.group);
    str_free(consumer->facts.properties);
    mem_free(consumer->held.items);
    mem_free(consumer);
}

void rsp_on_subscribe(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct rsp_consumer_facts facts;
    enum rsp_code code = check_subscription(conn, request, &facts);

    if (code != RSP_OK)
        rsp_answer(conn, code);
    else if (facts.group.len > 0)
        join_group(consumer_new(conn, request, &facts));
    else
        rsp_reader_start(consumer_new(conn, request, &facts), request->start);
}

void rsp_on_unsubscribe(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct rsp_consumer *consumer = conn->consuming.consumers[request->id];

    rsp_answer(conn, consumer ? RSP_OK : RSP_NO_SUBSCRIPTION);
    if (!consumer)
        return;
    rsp_consumer_end(consumer);
    rsp_cancel_unused(conn);
}
