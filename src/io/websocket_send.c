/* SPDX-License-Identifier: Apache-2.0 */
/* Sending on a WebSocket: many small messages are gathered into one write. */
#include "io/websocket_internal.h"

#include "base/mem.h"

#include <errno.h>

/* wslay makes the control frames. The headers of data frames are written here, because wslay wants a copy of each whole
 * message, and ours lie in pieces in the stream. */
#define HEADER_MAX 10U
#define FINAL_FRAME 0x80U
#define COMPRESSED_MESSAGE 0x40U
/* Shorter messages gain too little from compression. */
#define COMPRESSED_MIN 512U
#define LENGTH_16 126U
#define LENGTH_64 127U
#define BATCH_BYTES (64U * 1024U)

void websocket_buffer_add(struct websocket_buffer *buffer, const void *data, size_t len)
{
    if (len == 0)
        return;
    buffer->data = mem_resize(buffer->data, buffer->end + len);
    memcpy(buffer->data + buffer->end, data, len);
    buffer->end += len;
}

void websocket_buffer_drop(struct websocket_buffer *buffer, size_t len)
{
    buffer->start += len;
    if (buffer->start < buffer->end)
        return;
    mem_free(buffer->data);
    *buffer = (struct websocket_buffer){0};
}

static bool has_control_frames(const struct websocket *self)
{
    return self->frames && self->frame_left == 0 && wslay_event_want_write(self->frames);
}

bool websocket_holds_output(const struct transport *transport)
{
    const struct websocket *self = CONTAINER_OF(transport, const struct websocket, transport);
    const struct transport *lower = transport->lower;

    return self->unsent.data || has_control_frames(self) ||
           (lower && lower->ops->holds_output(lower));
}

/* Errors, here and below: -errno. */
static int flush(struct websocket *self, int fd)
{
    struct websocket_buffer *unsent = &self->unsent;
    ssize_t n = transport_send_below(&self->transport, fd, unsent->data + unsent->start,
                                     unsent->end - unsent->start);

    if (n < 0)
        return (int)n;
    websocket_buffer_drop(unsent, (size_t)n);
    return 0;
}

static int flush_with_control_frames(struct websocket *self, int fd)
{
    int rc = flush(self, fd);

    if (rc != 0 || self->unsent.data || !has_control_frames(self))
        return rc;
    return wslay_event_send(self->frames) == 0 ? flush(self, fd) : -EPIPE;
}

/* RFC 6455, section 5.2. */
static void write_header(struct writer *w, unsigned first_byte, uint64_t len)
{
    writer_u8(w, (uint8_t)first_byte);
    if (len < LENGTH_16) {
        writer_u8(w, (uint8_t)len);
    } else if (len <= UINT16_MAX) {
        writer_u8(w, LENGTH_16);
        writer_u16(w, (uint16_t)len);
    } else {
        writer_u8(w, LENGTH_64);
        writer_u64(w, len);
    }
}

/* Begin the message at `offset` of the stream's output. */
static void begin_message(struct websocket *self, struct writer *w, uint64_t offset)
{
    const struct stream *stream = self->transport.stream;
    struct websocket_mark mark = {.end = stream->sent_total + stream->out_bytes};

    if (self->marks.count > 0) {
        mark = *RING_AT(&self->marks, struct websocket_mark, 0);
        ring_pop(&self->marks);
    }
    self->frame_left = mark.end - offset;
    self->next_opcode = mark.is_text ? WSLAY_TEXT_FRAME : WSLAY_BINARY_FRAME;
    self->is_compressing = self->window_bits != 0 && self->frame_left >= COMPRESSED_MIN;
    if (!self->is_compressing)
        write_header(w, FINAL_FRAME | self->next_opcode, self->frame_left);
}

/* This function and the next take the front of `part`, and return its length. */
static size_t write_plain(struct writer *w, struct str part)
{
    part.len = MIN(part.len, BATCH_BYTES - writer_len(w));
    writer_str(w, part);
    return part.len;
}

static size_t write_compressed(struct websocket *self, struct writer *w, struct str part)
{
    uint8_t room[DEFLATE_ROOM];
    size_t len = MIN(part.len, (size_t)DEFLATE_PART_MAX);
    bool is_last = len == self->frame_left;
    struct str packed = websocket_deflate(str_of(part.data, len), is_last, self->window_bits, room);
    unsigned start = self->next_opcode;

    if (start != WSLAY_CONTINUATION_FRAME)
        start |= COMPRESSED_MESSAGE;
    write_header(w, is_last ? start | FINAL_FRAME : start, packed.len);
    writer_str(w, packed);
    self->next_opcode = WSLAY_CONTINUATION_FRAME;
    return len;
}

/* The runs of one send, and how far they are taken. */
struct source {
    const struct iovec *run;
    const struct iovec *end;
    size_t in_run;
    size_t taken;
};

/* The batch ends early at the end of a frame when a control frame waits. */
static void fill_batch(struct websocket *self, struct writer *w, struct source *source)
{
    size_t spare = HEADER_MAX + (self->window_bits != 0 ? DEFLATE_ROOM : 0);

    while (source->run < source->end && writer_len(w) + spare < BATCH_BYTES &&
           !has_control_frames(self)) {
        struct str rest = str_of((const uint8_t *)source->run->iov_base + source->in_run,
                                 source->run->iov_len - source->in_run);
        size_t part;
        if (self->frame_left == 0)
            begin_message(self, w, self->transport.stream->sent_total + source->taken);
        rest.len = (size_t)MIN((uint64_t)rest.len, self->frame_left);
        part = self->is_compressing ? write_compressed(self, w, rest) : write_plain(w, rest);
        self->frame_left -= part;
        source->taken += part;
        source->in_run += part;
        if (source->in_run == source->run->iov_len) {
            source->run++;
            source->in_run = 0;
        }
    }
}

static int send_batch(struct websocket *self, int fd, struct source *source)
{
    uint8_t batch[BATCH_BYTES];
    struct writer w = writer_of(batch, sizeof batch);
    ssize_t n;

    fill_batch(self, &w, source);
    n = transport_send_below(&self->transport, fd, batch, writer_len(&w));
    if (n < 0)
        return (int)n;
    websocket_buffer_add(&self->unsent, batch + n, writer_len(&w) - (size_t)n);
    return self->unsent.data ? 0 : flush_with_control_frames(self, fd);
}

/* No data may follow a close frame. The output is dropped without an error, so that the protocol can still handle what
 * the client sent before it closed. */
static void skip_runs(struct source *source)
{
    for (; source->run < source->end; source->run++)
        source->taken += source->run->iov_len;
    source->taken -= source->in_run;
}

ssize_t websocket_send(struct transport *transport, int fd, const struct iovec *runs, size_t count)
{
    struct websocket *self = CONTAINER_OF(transport, struct websocket, transport);
    struct source source = {.run = runs, .end = runs + count};
    int rc = flush_with_control_frames(self, fd);

    while (rc == 0 && !self->unsent.data && source.run < source.end) {
        if (!self->frames || wslay_event_get_close_sent(self->frames))
            skip_runs(&source);
        else
            rc = send_batch(self, fd, &source);
    }
    if (self->marks.count == 0) { /* an idle connection owns no buffer */
        mem_free(self->marks.items);
        self->marks = (struct ring){0};
    }
    return rc != 0 ? rc : (ssize_t)source.taken;
}

void websocket_shutdown(struct transport *transport, int fd)
{
    struct websocket *self = CONTAINER_OF(transport, struct websocket, transport);

    /* Neither failure matters: a close frame was sent already, or the socket's end has to do. */
    if (self->frames)
        (void)wslay_event_queue_close(self->frames, WSLAY_CODE_NORMAL_CLOSURE, NULL, 0);
    (void)flush_with_control_frames(self, fd);
    if (transport->lower)
        transport->lower->ops->shutdown(transport->lower, fd);
}
