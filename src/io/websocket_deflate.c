/* SPDX-License-Identifier: Apache-2.0 */
/* Raw deflate streams that last for one part of a message when sending, and for one message when receiving. */
#include "io/websocket_deflate.h"

#include "base/bug.h"
#include "base/mem.h"

#define ZLIB_CONST
#include <zlib.h>

/* zlib clears its hash table for each part, so the table is kept small. */
#define MEMORY_LEVEL 5

struct str websocket_deflate(struct str part, bool is_last, int window_bits,
                             uint8_t room[DEFLATE_ROOM])
{
    z_stream stream = {.next_in = (const uint8_t *)part.data, .avail_in = (uInt)part.len};
    int rc = deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, -window_bits, MEMORY_LEVEL,
                          Z_DEFAULT_STRATEGY);

    BUG_ON(rc != Z_OK, "zlib cannot start compressing: %d", rc);
    stream.next_out = room;
    stream.avail_out = DEFLATE_ROOM;
    rc = deflate(&stream, Z_SYNC_FLUSH);
    BUG_ON(rc != Z_OK || stream.avail_out == 0, "zlib cannot compress %zu bytes: %d", part.len, rc);
    (void)deflateEnd(&stream); /* It reports that the stream has no final block, as intended. */
    return str_of(room, stream.total_out - (is_last ? DEFLATE_TAIL.len : 0));
}

static z_stream *new_inflate_stream(void)
{
    z_stream *stream = mem_alloc_zero(sizeof *stream);
    int rc = inflateInit2(stream, -MAX_WBITS);

    BUG_ON(rc != Z_OK, "zlib cannot start decompressing: %d", rc);
    return stream;
}

bool websocket_inflate(struct websocket_inflater *self, struct str *input, struct writer *out)
{
    z_stream *stream = self->stream ? self->stream : new_inflate_stream();
    int rc;

    self->stream = stream;
    stream->next_in = (const uint8_t *)input->data;
    stream->avail_in = (uInt)input->len;
    stream->next_out = out->pos;
    stream->avail_out = (uInt)(out->end - out->pos);
    /* More blocks may follow one that is marked as final (RFC 7692, section 7.2.3.4). */
    while ((rc = inflate(stream, Z_SYNC_FLUSH)) == Z_STREAM_END)
        (void)inflateReset(stream);
    self->message_bytes += (uint64_t)(stream->next_out - out->pos);
    out->pos = stream->next_out;
    *input = str_of(stream->next_in, stream->avail_in);
    return rc == Z_OK || rc == Z_BUF_ERROR;
}

void websocket_inflater_reset(struct websocket_inflater *self)
{
    if (self->stream)
        (void)inflateEnd(self->stream);
    mem_free(self->stream);
    *self = (struct websocket_inflater){0};
}
