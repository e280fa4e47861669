/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries: a method frame made from a prepared prefix, then the publisher's own frames. Small
 * contents are copied, large ones sent from where they are. They are cut again when the consumer's
 * frames are smaller. */
#include "proto/amqp091/deliver.h"

#include "base/bug.h"
#include "base/log.h"
#include "base/mem.h"
#include "core/content.h"
#include "core/mqtt_names.h"
#include "core/table.h"
#include "broker/limits/share.h"

/* Contents up to this size are copied into the output. Measured: at 1 KiB copying is cheaper, at 16
 * KiB sending them from where they are. */
#define COPY_MAX (8U * 1024U)

/* The beginning of a basic.deliver frame, which is the same for all deliveries to a consumer: frame
 * header, class and method id, consumer tag. */
struct deliver_prefix {
    uint32_t len;
    uint8_t bytes[AMQP_FRAME_HEADER_SIZE + 4 + 256];
};

void *deliver_prefix_new(uint16_t channel, struct str tag)
{
    struct deliver_prefix *prefix = mem_alloc(sizeof *prefix);
    struct writer w = writer_of(prefix->bytes, sizeof prefix->bytes);

    /* The size differs from delivery to delivery: put_method fills it in. */
    amqp_frame_start(&w, AMQP_FRAME_METHOD, channel, 0);
    writer_u32(&w, AMQP_BASIC_DELIVER);
    writer_shortstr(&w, tag);
    prefix->len = (uint32_t)writer_len(&w);
    return prefix;
}

/* Can the content go in one copy? So short, its header frame fits, too. */
static inline bool is_short(const struct amqp_conn *conn, uint32_t content_len)
{
    return content_len <= MIN(COPY_MAX, conn->frame_max);
}

static bool fits_frames(const struct amqp_conn *conn, const struct message *message)
{
    return (message->flags & (MESSAGE_ONE_FRAME | MESSAGE_CHAINED)) == MESSAGE_ONE_FRAME &&
           message->body_bytes + AMQP_FRAME_OVERHEAD <= conn->frame_max;
}

/* A message of MQTT from before storage format 9 has private headers among the others. Like every image that the broker has
 * written, and unlike a client's, it has the channel 0. */
static inline bool may_have_mqtt_headers(const struct message *message)
{
    return load_u16(message_content(message) + 1) == 0 &&
           mqtt_names_may_be_private(message_properties(message));
}

/* These must be cut off: the origin of a message of AMQP 1.0, and hidden or private headers. */
static inline bool may_have_private_parts(const struct message *message)
{
    uint16_t flags = load_u16(message_properties(message).data);

    return (flags & (CONTENT_HAS_ORIGIN | CONTENT_HAS_HEADERS)) &&
           ((flags & CONTENT_HAS_ORIGIN) || UNLIKELY(may_have_mqtt_headers(message)));
}

static inline bool goes_in_one_copy(const struct amqp_conn *conn, const struct message *message)
{
    return fits_frames(conn, message) && is_short(conn, message_content_len(message)) &&
           !may_have_private_parts(message);
}

/* Copy a header frame and at most one body frame to `to`, and put this channel's number in. */
static inline void copy_content(uint8_t *to, const uint8_t *content, uint32_t len, uint16_t channel)
{
    uint32_t header_len = load_u32(content + 3) + AMQP_FRAME_OVERHEAD;

    memcpy(to, content, len);
    store_u16(to + 1, channel);
    if (header_len < len)
        store_u16(to + header_len + 1, channel);
}

/* ---- contents that do not go in one copy ---- */

static void write_frame_header(struct stream *stream, uint8_t type, uint16_t channel, uint32_t size)
{
    struct writer w =
        writer_of(stream_reserve(stream, AMQP_FRAME_HEADER_SIZE), AMQP_FRAME_HEADER_SIZE);
    amqp_frame_start(&w, type, channel, size);
    stream_commit(stream, AMQP_FRAME_HEADER_SIZE);
}

static void write_end(struct stream *stream)
{
    uint8_t end = AMQP_FRAME_END;
    stream_write(stream, &end, 1);
}

/* Writes a body as frames of the size that the consumer takes. */
struct body_run {
    struct amqp_conn *conn;
    struct message *message;
    uint16_t channel;
    uint32_t frame_left; /* bytes to come in the body frame that was begun */
    uint64_t body_left;  /* bytes for further frames */
    bool copies;
};

static void open_frame(struct body_run *run)
{
    uint32_t max = run->conn->frame_max - AMQP_FRAME_OVERHEAD;
    run->frame_left = (uint32_t)MIN(run->body_left, (uint64_t)max);
    run->body_left -= run->frame_left;
    write_frame_header(&run->conn->stream, AMQP_FRAME_BODY, run->channel, run->frame_left);
}

/* Returns true if the output has borrowed from a chunk, which the caller must then keep until it is sent. */
static bool write_run(struct body_run *run, bool is_chunk, const uint8_t *data, size_t len)
{
    struct stream *stream = &run->conn->stream;
    struct shard *shard = stream->shard;
    bool has_borrowed = false;

    while (len > 0) {
        size_t part;
        if (run->frame_left == 0)
            open_frame(run);
        part = MIN(len, (size_t)run->frame_left);
        if (part <= COPY_MAX || run->copies) {
            stream_write(stream, data, part);
        } else if (is_chunk) {
            stream_write_borrowed(stream, data, part);
            has_borrowed = true;
        } else {
            stream_write_block(stream, message_hold(shard, run->message), data, part);
        }
        run->frame_left -= (uint32_t)part;
        if (run->frame_left == 0)
            write_end(stream);
        data += part;
        len -= part;
    }
    return has_borrowed;
}

static uint64_t body_size_of(const struct message *message)
{
    return load_u64(message_header_payload(message).data + 4);
}

static void write_chain(struct body_run *run)
{
    struct shard *shard = run->conn->stream.shard;
    const struct message_shared *shared = run->message->shared;

    for (uint32_t i = 0; i < shared->chunk_count; i++) {
        struct block *held = message_hold_chunk(shard, run->message, i);
        if (write_run(run, true, held->data, shared->chunks[i].length))
            stream_unref_when_sent(&run->conn->stream, held);
        else
            block_unref(shard, held, 1);
    }
}

/* Output that is sent in place keeps the whole block of its message, with the messages of other consumers. So a vhost
 * with max-bytes gets copies, whose memory it can count. So does a connection that is full, if the message came from
 * another node, because many more can follow it (broker/session/byte_window.h). */
static bool needs_copy(const struct amqp_conn *conn, const struct message *message)
{
    const struct block *block = message_block(message);

    if (message_image_len(message) >= MIN(block->capacity, BLOCK_RECEIVE_BYTES) / 2)
        return false;
    return share_if_limited(conn->base.vhost) ||
           (conn->flow.is_output_full && block->shard == node_link_shard(conn->broker->node));
}

static void write_image_body(struct body_run *run, uint32_t header_len)
{
    const uint8_t *content = message_content(run->message);
    uint32_t len = message_content_len(run->message);

    run->copies = needs_copy(run->conn, run->message);
    for (uint32_t at = header_len; at < len;) {
        uint32_t size = load_u32(content + at + 3);
        (void)write_run(run, false, content + at + AMQP_FRAME_HEADER_SIZE, size);
        at += size + AMQP_FRAME_OVERHEAD;
    }
}

static void write_header_frame(struct stream *stream, uint16_t channel, struct str payload)
{
    uint8_t start[MESSAGE_HEADER_FIXED + sizeof(uint16_t)];

    memcpy(start, payload.data, sizeof start);
    start[sizeof start - 1] &= (uint8_t)~CONTENT_HAS_ORIGIN;
    write_frame_header(stream, AMQP_FRAME_HEADER, channel, (uint32_t)payload.len);
    stream_write(stream, start, sizeof start);
    stream_write(stream, payload.data + sizeof start, payload.len - sizeof start);
    write_end(stream);
}

/* Copy those of `headers`, in their order, that fit in `room` bytes and are not private. */
static struct str copy_fitting(struct writer *w, struct str headers, size_t room)
{
    struct table_iter iter;
    struct table_value value;
    struct str name;
    const char *at = headers.data;

    table_iter_init(&iter, headers);
    while (table_next(&iter, &name, &value)) {
        size_t len = (size_t)((const char *)iter.in.pos - at);
        if (writer_len(w) + len <= room && (value.tag == 'S' || !mqtt_names_private_header(name)))
            writer_bytes(w, at, len);
        at += len;
    }
    return str_of(w->start, writer_len(w));
}

/* A link would publish a message with fewer headers, and then have this broker drop the whole one. Without acknowledgements
 * that is gone already, so the link gets as much as it can read. */
static uint32_t header_room(const struct amqp_conn *conn, bool no_ack)
{
    if (!conn->takes_large_headers)
        return conn->frame_max - AMQP_FRAME_OVERHEAD;
    return no_ack ? AMQP_LINK_PAYLOAD_MAX : UINT32_MAX;
}

static void warn_of_cut(const struct amqp_conn *conn, size_t header_bytes)
{
    log_warn_rarely(
        "a message is delivered without some of its headers, because they exceed the "
        "client's frame_max; raise that in the client and the broker, or send smaller headers",
        "vhost='%.*s' user='%.*s' header_bytes=%zu frame_max=%u", STR_ARG(conn->base.vhost->name),
        STR_ARG(identity_name(&conn->base.identity)), header_bytes, conn->frame_max);
}

/* The properties have private headers, or do not fit into a frame of this consumer, and AMQP has no second frame for them. Headers have no limit
 * (dead letters list where they died, with all keys), everything else is short: so the largest headers stay
 * away. To send nothing would leave the message in its queue for good. */
static COLD void write_cut_header(struct amqp_conn *conn, uint16_t channel, struct str payload,
                                  uint32_t room)
{
    uint32_t max = MIN(room, (uint32_t)payload.len);
    uint8_t *bytes = mem_alloc(2 * (size_t)max);
    struct writer headers = writer_of(bytes, max);
    struct writer w = writer_of(bytes + max, max);
    struct content_props props;

    BUG_ON(content_props_parse(
               str_of(payload.data + MESSAGE_HEADER_FIXED, payload.len - MESSAGE_HEADER_FIXED),
               &props) != 0,
           "a queued message has broken properties");
    if (payload.len > max)
        warn_of_cut(conn, payload.len);
    props.headers = copy_fitting(&headers, props.headers, max - (payload.len - props.headers.len));
    writer_bytes(&w, payload.data, MESSAGE_HEADER_FIXED);
    content_props_write(&w, &props);
    BUG_ON(w.failed, "properties without headers take more than %u bytes", max);
    write_header_frame(&conn->stream, channel, str_of(w.start, writer_len(&w)));
    mem_free(bytes);
}

static COLD void write_pieces(struct amqp_conn *conn, uint16_t channel, struct message *message,
                              bool no_ack)
{
    uint32_t room = header_room(conn, no_ack);
    struct str header = message_header_payload(message);
    struct str sent =
        str_of(header.data, header.len - content_origin_len(message_properties(message)));
    struct body_run run = {.conn = conn, .message = message, .channel = channel};

    run.body_left = body_size_of(message);
    if (sent.len <= room && !mqtt_names_may_be_private(sent))
        write_header_frame(&conn->stream, channel, sent);
    else
        write_cut_header(conn, channel, sent, room);
    if (message->flags & MESSAGE_CHAINED)
        write_chain(&run);
    else
        write_image_body(&run, (uint32_t)header.len + AMQP_FRAME_OVERHEAD);
}

void content_write(struct amqp_conn *conn, uint16_t channel, struct message *message)
{
    uint32_t len = message_content_len(message);

    if (goes_in_one_copy(conn, message)) {
        copy_content(stream_reserve(&conn->stream, len), message_content(message), len, channel);
        stream_commit(&conn->stream, len);
    } else {
        write_pieces(conn, channel, message, false);
    }
}

/* ---- basic.deliver ---- */

/* Write the method frame to `out`. */
static inline void put_method(uint8_t *out, const struct deliver_prefix *prefix,
                              const struct message *message, uint64_t tag)
{
    uint8_t *at = out + prefix->len;

    memcpy(out, prefix->bytes, prefix->len);
    store_u32(out + 3, prefix->len - AMQP_FRAME_HEADER_SIZE + 9 + message->names_len);
    store_u64(at, tag);
    at[8] = (message->flags & MESSAGE_REDELIVERED) != 0;
    memcpy(at + 9, message_image(message), message->names_len);
    at[9 + message->names_len] = AMQP_FRAME_END;
}

HOT void amqp_deliver(struct subscription *subscription, struct message *message, uint64_t tag)
{
    struct amqp_channel *channel = CHANNEL_OF(subscription->session);
    struct amqp_conn *conn = channel->conn;
    const struct deliver_prefix *prefix = subscription->context;
    struct stream *stream = &conn->stream;
    uint32_t content_len = message_content_len(message);
    size_t method_len = prefix->len + 10U + message->names_len;

    if (LIKELY(goes_in_one_copy(conn, message))) {
        uint8_t *out = stream_reserve(stream, method_len + content_len);
        put_method(out, prefix, message, tag);
        copy_content(out + method_len, message_content(message), content_len, channel->number);
        stream_commit(stream, method_len + content_len);
    } else {
        put_method(stream_reserve(stream, method_len), prefix, message, tag);
        stream_commit(stream, method_len);
        write_pieces(conn, channel->number, message, subscription->no_ack);
    }
    flow_note_output(&conn->flow, stream);
}
