/* SPDX-License-Identifier: Apache-2.0 */
/* A source that reads a stream over the stream protocol, which alone delivers each entry as it was published. */
#include "base/mem.h"
#include "core/table.h"
#include "links/client/stream_client.h"
#include "links/endpoint/amqp10_parcel.h"

#include <zlib.h>

#define SUBSCRIPTIONS_MAX 256U
#define CHUNK_CRC_AT 32U

/* Owner: its ends. Thread: their shard. Freed by: the client's `closed`. */
struct stream_connection {
    struct stream_client client;
    struct end_site *site;
    struct list link;
    uint32_t open_ends;
    struct stream_end *ends[SUBSCRIPTIONS_MAX]; /* by subscription id */
    bool is_leaving[SUBSCRIPTIONS_MAX];         /* The server may still use this id. */
};

/* A stream needs no acks. A chunk's credit returns when its entries were handed over, so a pause stops only this end. */
struct stream_end {
    struct end end;
    struct stream_connection *connection; /* invalid once the end is closed */
    uint8_t id;
    struct str stream;     /* heap; it has no data before the subscription */
    int64_t start;         /* the offset that was asked for; -1: the first */
    struct ring chunks;    /* of struct str, on the heap */
    struct cursor entries; /* what is left of the oldest chunk; all 0 before it is begun */
    uint64_t offset;       /* of the next entry */
    uint64_t deliveries;
    struct timer resume;
    struct deferred leaving;
};

static struct stream_end *stream_end_of(struct end *end)
{
    return CONTAINER_OF(end, struct stream_end, end);
}

static struct stream_connection *connection_of(struct stream_client *client)
{
    return CONTAINER_OF(client, struct stream_connection, client);
}

/* ---- deliveries ---- */

static void begin_chunk(struct stream_end *self, const uint8_t *chunk)
{
    const struct chunk_header header = chunk_header_read(chunk);

    self->entries = cursor_of(chunk + CHUNK_HEADER_BYTES,
                              header.type == CHUNK_ENTRIES ? header.entry_bytes : 0);
    self->offset = header.offset;
    /* The stream ends before the start, so it was replaced. The owner must see that. */
    if (header.type == CHUNK_ENTRIES && (int64_t)(header.offset + header.records) <= self->start)
        self->start = -1;
}

static void deliver_entry(struct stream_end *self)
{
    const struct chunk_entry entry = chunk_entry_read(&self->entries);
    uint64_t offset = self->offset;
    struct amqp10_parcel made;

    self->offset += entry.records;
    if (self->entries.failed) {
        end_set_stuck(&self->end, "a chunk of the stream is malformed");
    } else if ((int64_t)self->offset > self->start &&
               end_admits(&self->end, NULL, entry.bytes.len)) {
        amqp10_parcel_of_entry(&made, &self->end, &entry, offset);
        self->end.owner.events->delivered(self->end.owner.context, &made.parcel,
                                          ++self->deliveries);
        amqp10_parcel_fini(&made);
    }
}

static void drop_chunk(struct stream_end *self)
{
    struct str chunk = *RING_AT(&self->chunks, struct str, 0);

    self->end.partial_bytes -= chunk.len;
    str_free(chunk);
    ring_pop(&self->chunks);
    self->entries = (struct cursor){0};
}

static void deliver(struct stream_end *self)
{
    const struct end *end = &self->end;
    uint8_t bytes[STREAM_FRAME_MAX];

    while (self->chunks.count > 0 && !end->is_stuck && !end->is_closed) {
        if (!self->entries.pos) {
            begin_chunk(self, (const uint8_t *)RING_AT(&self->chunks, struct str, 0)->data);
        } else if (cursor_left(&self->entries) > 0) {
            if (end->is_paused)
                return;
            deliver_entry(self);
        } else {
            drop_chunk(self);
            stream_client_send(&self->connection->client, stream_frame_credit(bytes, self->id));
        }
    }
}

static bool is_intact(struct cursor chunk)
{
    const uint8_t *header = cursor_bytes(&chunk, CHUNK_HEADER_BYTES);
    struct str entries = cursor_str(&chunk, header ? chunk_header_read(header).entry_bytes : 0);

    return header && !chunk.failed &&
           crc32_z(0, (const Bytef *)entries.data, entries.len) == load_u32(header + CHUNK_CRC_AT);
}

static void take_chunk(struct stream_end *self, struct cursor chunk)
{
    if (self->chunks.count == STREAM_CLIENT_CREDIT) {
        end_fail(&self->end, "the server sent a chunk without credit");
    } else if (!is_intact(chunk)) {
        end_fail(&self->end, "the server sent a damaged chunk");
    } else {
        self->end.partial_bytes += cursor_left(&chunk);
        *RING_PUSH(&self->chunks, struct str) = str_dup(cursor_str(&chunk, cursor_left(&chunk)));
        deliver(self);
    }
}

/* ---- events of the client ---- */

static void on_subscribed(struct stream_end *self, uint16_t code)
{
    if (code == RSP_OK) {
        end_answer(&self->end, &(struct end_reply){0});
    } else if (code == RSP_NO_STREAM) {
        end_fail(&self->end, "NOT_FOUND - no stream '%.*s'", STR_ARG(self->stream));
    } else if (code == RSP_STREAM_UNAVAILABLE) {
        /* Behind a load balancer, a new connection may reach a node that has a replica. */
        list_remove(&self->connection->link);
        end_fail(&self->end, "the node has no running replica of the stream");
    } else {
        end_fail(&self->end, "the stream port refuses the subscription with code %u", code);
    }
}

static void on_stream_changed(struct stream_connection *self, struct str stream)
{
    for (unsigned id = 0; id < SUBSCRIPTIONS_MAX; id++)
        if (self->ends[id] && str_equals(self->ends[id]->stream, stream))
            end_fail(&self->ends[id]->end, "the stream was deleted, or its replica has stopped");
}

/* The correlation id of each request is the id of its subscription. */
static void on_frame(struct stream_client *client, unsigned key, struct cursor fields)
{
    struct stream_connection *self = connection_of(client);
    struct stream_end *end;

    switch (key) {
    case RSP_DELIVER:
        if ((end = self->ends[cursor_u8(&fields)]))
            take_chunk(end, fields);
        break;
    case RSP_SUBSCRIBE | RSP_RESPONSE:
        if ((end = self->ends[(uint8_t)cursor_u32(&fields)]) && end->end.is_asking)
            on_subscribed(end, cursor_u16(&fields));
        break;
    case RSP_UNSUBSCRIBE | RSP_RESPONSE:
        self->is_leaving[(uint8_t)cursor_u32(&fields)] = false;
        break;
    case RSP_METADATA_UPDATE:
        (void)cursor_u16(&fields); /* the code */
        on_stream_changed(self, rsp_string(&fields));
        break;
    default:
        break;
    }
}

static void on_opened(struct stream_client *client)
{
    for (unsigned id = 0; id < SUBSCRIPTIONS_MAX; id++)
        if (connection_of(client)->ends[id])
            end_set_open(&connection_of(client)->ends[id]->end);
}

static void on_failed(struct stream_client *client, const char *reason)
{
    struct stream_connection *self = connection_of(client);

    list_remove(&self->link);
    for (unsigned id = 0; id < SUBSCRIPTIONS_MAX; id++)
        if (self->ends[id])
            end_fail(&self->ends[id]->end, "stream port %u: %s", client->address.uri.port, reason);
}

static void on_closed(struct stream_client *client)
{
    struct stream_connection *self = connection_of(client);

    BUG_ON(self->open_ends > 0, "a failed end was not closed");
    self->site->outside_ends--;
    mem_free(self);
}

/* ---- what the owner asks for ---- */

/* A stream has no length to count and no prefetch to set, so such requests succeed at once. */
static void request(struct end *end, uint32_t method, const union amqp_args *args)
{
    struct stream_end *self = stream_end_of(end);
    uint8_t bytes[STREAM_FRAME_MAX];

    if (method != AMQP_BASIC_CONSUME) {
        end_answer(end, &(struct end_reply){0});
        return;
    }
    if (!table_find_integer(args->basic_consume.arguments, STR("x-stream-offset"), &self->start))
        self->start = -1;
    self->stream = str_dup(args->basic_consume.queue);
    stream_client_send(&self->connection->client,
                       stream_frame_subscribe(bytes, self->id, self->stream, self->start));
}

static void settle(struct end *end, uint64_t tag, bool multiple, enum queue_settle_how how)
{
    (void)end;
    (void)tag;
    (void)multiple;
    (void)how;
}

static void on_resume(struct timer *timer)
{
    deliver(CONTAINER_OF(timer, struct stream_end, resume));
}

static void update_pause(struct end *end)
{
    if (!end->is_paused && !end->is_closed)
        timer_start(&end_shard(end)->timers, &stream_end_of(end)->resume, end_shard(end)->now_ms);
}

static void free_end(struct deferred *work, struct shard *shard)
{
    struct stream_end *self = CONTAINER_OF(work, struct stream_end, leaving);

    (void)shard;
    while (self->chunks.count > 0)
        drop_chunk(self);
    mem_free(self->chunks.items);
    str_free(self->stream);
    end_fini(&self->end);
    mem_free(self);
}

static void close_end(struct end *end)
{
    struct stream_end *self = stream_end_of(end);
    struct stream_connection *connection = self->connection;

    timer_stop(&end_shard(end)->timers, &self->resume);
    shard_defer(end_shard(end), &self->leaving, free_end);
    connection->ends[self->id] = NULL;
    if (--connection->open_ends == 0) {
        list_remove(&connection->link);
        stream_client_close(&connection->client);
    } else if (self->stream.data) {
        uint8_t bytes[STREAM_FRAME_MAX];
        struct writer frame = stream_frame_request(bytes, RSP_UNSUBSCRIBE, self->id);
        writer_u8(&frame, self->id);
        stream_client_send(&connection->client, frame);
        connection->is_leaving[self->id] = true;
    }
}

/* ---- opening ---- */

/* Returns SUBSCRIPTIONS_MAX if all are taken. */
static unsigned free_id(const struct stream_connection *connection)
{
    unsigned id = 0;

    while (id < SUBSCRIPTIONS_MAX && (connection->ends[id] || connection->is_leaving[id]))
        id++;
    return id;
}

static struct stream_connection *find_or_connect(struct end_site *site,
                                                 const struct address *address,
                                                 char why[END_ERROR_MAX])
{
    static const struct stream_client_events events = {on_opened, on_frame, on_failed, on_closed};
    struct stream_connection *self;

    LIST_FOR_EACH (link, &site->stream_connections) {
        self = CONTAINER_OF(link, struct stream_connection, link);
        if (self->client.address.sharing_key == address->sharing_key &&
            self->client.address.uri.port == address->uri.port && free_id(self) < SUBSCRIPTIONS_MAX)
            return self;
    }
    self = mem_alloc_zero(sizeof *self);
    if (stream_client_start(&self->client, site->broker->shard, address, &events, why) != 0) {
        mem_free(self);
        return NULL;
    }
    self->site = site;
    list_push_back(&site->stream_connections, &self->link);
    site->outside_ends++;
    return self;
}

struct end *end_open_stream(const struct end_owner *owner, const struct address *address,
                            char why[END_ERROR_MAX])
{
    static const struct end_ops ops = {
        .request = request, .settle = settle, .pause = update_pause, .close = close_end};
    struct stream_connection *connection = find_or_connect(owner->site, address, why);
    struct stream_end *self;

    if (!connection)
        return NULL;
    self = mem_alloc_zero(sizeof *self);
    end_init(&self->end, &ops, owner);
    timer_init(&self->resume, on_resume);
    self->connection = connection;
    self->id = (uint8_t)free_id(connection);
    connection->ends[self->id] = self;
    connection->open_ends++;
    if (connection->client.state == STREAM_CLIENT_OPEN)
        end_set_open(&self->end);
    return &self->end;
}
