/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries wait here until the client has credit; their chunks go out by reference. */
#include "proto/stream/consumer.h"

#include "core/image.h"
#include "storage/stream/chunk.h"

/* Shorter runs are copied: one send takes only 64 runs. */
#define COPY_BELOW 2048U
/* Node's client runs the application's handler before declareConsumer has returned, if answer and chunk come in one
 * read. Handlers that use their consumer fail then. RabbitMQ is slow enough to hide that. */
#define HEAD_START_MS 5U

/* An item of rsp_consumer.held: unsent bytes of a delivery. A long delivery has several. */
struct held_part {
    struct str bytes;
    struct block *block; /* one reference; NULL: a later part has the one for both */
    uint64_t tag;        /* of the delivery, in its last part; else 0 */
};

static struct held_part *part_at(const struct rsp_consumer *consumer, uint32_t i)
{
    return RING_AT(&consumer->held, struct held_part, i);
}

void rsp_finish_delivery(struct rsp_conn *conn, uint64_t tag)
{
    if (tag == 0)
        return;
    *RING_PUSH(&conn->consuming.finished, uint64_t) = tag;
    rsp_settle_later(conn);
}

static void finish_withheld(struct rsp_consumer *consumer)
{
    rsp_finish_delivery(consumer->conn, consumer->withheld_tag);
    consumer->withheld_tag = 0;
}

/* An acknowledgement brings the next delivery, which would wait here for as long as the client gives no credit. */
static void finish_or_withhold(struct rsp_consumer *consumer, uint64_t tag)
{
    if (consumer->facts.credit == 0 && consumer->withheld_tag == 0 &&
        consumer->conn->consuming.count > RSP_FEW_SUBSCRIPTIONS)
        consumer->withheld_tag = tag;
    else
        rsp_finish_delivery(consumer->conn, tag);
}

static void set_held_bytes(struct rsp_consumer *consumer, size_t bytes)
{
    struct client *client = &consumer->conn->client;

    client->flow.held_output_bytes += (uint64_t)bytes - consumer->held_bytes;
    consumer->held_bytes = bytes;
    consumer->progress_ms = client->broker->shard->now_ms;
}

uint64_t rsp_stalled_bytes(struct client *client, uint64_t for_ms)
{
    const struct rsp_consuming *all = &RSP_OF(client, client)->consuming;
    uint64_t bytes = 0;

    for (size_t id = 0; id < ARRAY_LEN(all->consumers); id++) {
        const struct rsp_consumer *one = all->consumers[id];

        if (one && client->broker->shard->now_ms >= one->progress_ms + for_ms)
            bytes += one->held_bytes;
    }
    return bytes;
}

static void drop_first(struct rsp_consumer *consumer)
{
    const struct held_part *part = part_at(consumer, 0);

    if (part->block)
        stream_unref_when_sent(&consumer->conn->client.stream, part->block);
    finish_or_withhold(consumer, part->tag);
    set_held_bytes(consumer, consumer->held_bytes - part->bytes.len);
    ring_pop(&consumer->held);
}

void rsp_drop_chunks(struct rsp_consumer *consumer)
{
    while (consumer->held.count > 0)
        drop_first(consumer);
    flow_count_output(&consumer->conn->client.flow);
    finish_withheld(consumer);
    list_remove(&consumer->ready);
    timer_stop(&consumer->conn->client.broker->shard->timers, &consumer->head_start);
}

/* ---- sending ---- */

static struct chunk_header first_header(const struct rsp_consumer *consumer)
{
    uint8_t bytes[CHUNK_HEADER_BYTES] = {0};
    struct writer w = writer_of(bytes, sizeof bytes);

    for (uint32_t i = 0; i < consumer->held.count && writer_len(&w) < sizeof bytes; i++) {
        struct str part = part_at(consumer, i)->bytes;
        writer_bytes(&w, part.data, MIN(part.len, sizeof bytes - writer_len(&w)));
    }
    return chunk_header_read(bytes);
}

static void send_head(const struct rsp_consumer *consumer, size_t chunk_size)
{
    struct stream *socket = &consumer->conn->client.stream;
    uint16_t version = consumer->conn->consuming.deliver_version;
    size_t size = RSP_HEADER_BYTES + (version == 1 ? 1 : 9);
    struct writer w = writer_of(stream_reserve(socket, size), size);

    rsp_put_header(&w, RSP_DELIVER, version, size - RSP_HEADER_BYTES + chunk_size);
    writer_u8(&w, consumer->id);
    if (version > 1)
        writer_u64(&w, consumer->facts.committed);
    stream_commit(socket, size);
}

static void send_held(struct rsp_consumer *consumer, size_t size)
{
    struct stream *socket = &consumer->conn->client.stream;

    BUG_ON(size > consumer->held_bytes, "a stream has delivered %zu bytes of a chunk of %zu",
           consumer->held_bytes, size);
    set_held_bytes(consumer, consumer->held_bytes - size);
    while (size > 0) {
        struct str *bytes = &part_at(consumer, 0)->bytes;
        size_t n = MIN(size, bytes->len);
        if (n < COPY_BELOW)
            stream_write(socket, bytes->data, n);
        else
            stream_write_borrowed(socket, bytes->data, n);
        *bytes = str_of(bytes->data + n, bytes->len - n);
        size -= n;
        if (bytes->len == 0)
            drop_first(consumer);
    }
}

static void send_chunk(struct rsp_consumer *consumer)
{
    struct chunk_header header = first_header(consumer);
    size_t size = (size_t)CHUNK_HEADER_BYTES + header.entry_bytes;

    send_head(consumer, size);
    consumer->facts.credit--;
    send_held(consumer, size);
    consumer->facts.offset = header.offset;
    consumer->facts.consumed += header.records;
    consumer->conn->consuming.delivered += header.records;
}

static void line_up(struct rsp_consumer *consumer)
{
    if (consumer->facts.credit > 0 && consumer->held_bytes > 0 &&
        !list_is_linked(&consumer->ready) && !timer_is_running(&consumer->head_start))
        list_push_back(&consumer->conn->consuming.ready, &consumer->ready);
}

HOT void rsp_send_chunks(struct client *client)
{
    struct list *ready = &RSP_OF(client, client)->consuming.ready;

    while (client->state == CLIENT_OPEN && !client->flow.is_output_full && !list_is_empty(ready)) {
        struct rsp_consumer *consumer =
            CONTAINER_OF(list_pop_front(ready), struct rsp_consumer, ready);
        send_chunk(consumer);
        line_up(consumer);
        flow_note_output(&client->flow, &client->stream);
    }
}

static void on_head_start_over(struct timer *timer)
{
    struct rsp_consumer *consumer = CONTAINER_OF(timer, struct rsp_consumer, head_start);

    line_up(consumer);
    rsp_send_chunks(&consumer->conn->client);
}

void rsp_delay_first_chunk(struct rsp_consumer *consumer)
{
    struct shard *shard = consumer->conn->client.broker->shard;

    timer_init(&consumer->head_start, on_head_start_over);
    timer_start(&shard->timers, &consumer->head_start, shard->now_ms + HEAD_START_MS);
}

/* ---- credit ---- */

static void refuse_credit(struct rsp_conn *conn, uint8_t id, enum rsp_code code)
{
    struct rsp_frame frame;
    struct writer *w = rsp_begin(&frame, RSP_CREDIT | RSP_RESPONSE, 3);

    rsp_put_code(conn, w, code);
    writer_u8(w, id);
    rsp_send(conn, &frame);
}

/* An inactive consumer keeps its credit for its next turn. */
void rsp_on_credit(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct rsp_consumer *consumer = conn->consuming.consumers[request->id];

    if (!consumer) {
        refuse_credit(conn, request->id, RSP_NO_SUBSCRIPTION);
        return;
    }
    consumer->facts.credit += request->credit;
    finish_withheld(consumer);
    line_up(consumer);
    rsp_send_chunks(&conn->client);
}

/* ---- deliveries ---- */

static void hold_part(struct rsp_consumer *consumer, struct str bytes, struct block *block)
{
    *RING_PUSH(&consumer->held, struct held_part) = (struct held_part){bytes, block, 0};
    set_held_bytes(consumer, consumer->held_bytes + bytes.len);
}

static void hold_body(struct rsp_consumer *consumer, struct message *message)
{
    struct shard *shard = consumer->conn->client.broker->shard;
    struct body_reader reader = {.message = message};
    struct block *block;
    struct str bytes;

    if (UNLIKELY(message->flags & MESSAGE_CHAINED)) {
        for (uint32_t i = 0; i < message->shared->chunk_count; i++) {
            block = message_hold_chunk(shard, message, i);
            hold_part(consumer, str_of(block->data, message->shared->chunks[i].length), block);
        }
        return;
    }
    block = message_hold(shard, message);
    while (body_next(&reader, &bytes))
        hold_part(consumer, bytes, NULL);
    part_at(consumer, consumer->held.count - 1)->block = block;
}

static void take_chunks(struct rsp_consumer *consumer, struct message *message, uint64_t tag)
{
    uint32_t first = consumer->held.count;
    struct cursor in;

    hold_body(consumer, message);
    part_at(consumer, consumer->held.count - 1)->tag = tag;
    in = cursor_of_str(part_at(consumer, first)->bytes);
    consumer->facts.committed = cursor_u64(&in);
    set_held_bytes(consumer, consumer->held_bytes - sizeof consumer->facts.committed);
    part_at(consumer, first)->bytes = cursor_str(&in, cursor_left(&in));
    line_up(consumer);
    rsp_send_chunks(&consumer->conn->client);
    flow_count_output(&consumer->conn->client.flow);
}

void rsp_on_delivery(struct subscription *subscription, struct message *message, uint64_t tag)
{
    struct rsp_conn *conn = RSP_OF(subscription->session, session);
    struct rsp_role *role = subscription->context;
    struct str begin = {0};

    if (LIKELY(role->kind == ROLE_READER)) {
        take_chunks(role->consumer, message, tag);
        return;
    }
    /* A queue that has taken a deleted stream's name gets its message back when the session ends. */
    if (subscription->queue.type != QUEUE_STREAM)
        return;
    (void)body_next(&(struct body_reader){.message = message}, &begin);
    if (role->kind == ROLE_PROBE)
        rsp_end_probe(conn, role, begin);
    if (role->kind == ROLE_MEMBER)
        rsp_take_turn(role->consumer, begin, tag);
    else
        rsp_finish_delivery(conn, tag);
}
