/* SPDX-License-Identifier: Apache-2.0 */
/* JSON and metrics repeat so much that zlib's fastest level is enough. */
#include "admin/http/gzip.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/mem.h"
#include "base/text.h"

#include <stdlib.h>
#include <strings.h>
#include <zlib.h>

#define WITH_GZIP_HEADER 16
#define MEMORY_LEVEL 8
#define INPUT_BYTES 65536U

bool gzip_is_accepted(const struct request *request)
{
    struct str codings = str_from_c(request_header(request, "Accept-Encoding"));

    while (codings.len > 0) {
        struct str weight = text_cut(&codings, ',');
        struct str name = text_trim(text_cut(&weight, ';'));
        if (name.len != strlen("gzip") || strncasecmp(name.data, "gzip", name.len) != 0)
            continue;
        weight = text_trim(weight);
        return !text_skip(&weight, STR("q=")) || strtod(weight.data, NULL) > 0;
    }
    return false;
}

static void begin_stream(z_stream *stream)
{
    int rc = deflateInit2(stream, Z_BEST_SPEED, Z_DEFLATED, MAX_WBITS + WITH_GZIP_HEADER,
                          MEMORY_LEVEL, Z_DEFAULT_STRATEGY);

    BUG_ON(rc != Z_OK, "zlib has no memory");
}

char *gzip_compress(struct str plain, size_t *len)
{
    z_stream stream = {.next_in = (z_const Bytef *)plain.data, .avail_in = (uInt)plain.len};
    /* The buffer grows in steps, because zlib's upper bound would double a large answer's memory. */
    uInt step = (uInt)(plain.len / 8) + GZIP_BODY_MIN;
    char *packed = NULL;
    size_t capacity = 0;

    begin_stream(&stream);
    do {
        ARRAY_RESERVE(packed, capacity, stream.total_out + step, 1);
        stream.next_out = (Bytef *)packed + stream.total_out;
        stream.avail_out = step;
    } while (deflate(&stream, Z_FINISH) == Z_OK);
    *len = stream.total_out;
    (void)deflateEnd(&stream);
    return packed;
}

/* ---- answers that are made while they are sent ---- */

struct gzip_source {
    struct answer_source base;
    struct answer_source *plain;
    bool has_read_all;
    z_stream stream;
    char input[INPUT_BYTES];
};

static size_t read_compressed(struct answer_source *source, char *out, size_t max)
{
    struct gzip_source *self = CONTAINER_OF(source, struct gzip_source, base);
    z_stream *stream = &self->stream;
    int rc = Z_OK;

    stream->next_out = (Bytef *)out;
    stream->avail_out = (uInt)max;
    while (rc == Z_OK && stream->avail_out > 0) {
        if (stream->avail_in == 0 && !self->has_read_all) {
            stream->next_in = (Bytef *)self->input;
            stream->avail_in = (uInt)self->plain->read(self->plain, self->input, INPUT_BYTES);
            self->has_read_all = stream->avail_in == 0;
        }
        rc = deflate(stream, self->has_read_all ? Z_FINISH : Z_NO_FLUSH);
    }
    return max - stream->avail_out;
}

static void free_source(struct answer_source *source)
{
    struct gzip_source *self = CONTAINER_OF(source, struct gzip_source, base);

    (void)deflateEnd(&self->stream);
    self->plain->free(self->plain);
    mem_free(self);
}

struct answer_source *gzip_source_new(struct answer_source *plain)
{
    struct gzip_source *self = mem_alloc_zero(sizeof *self);

    self->base = (struct answer_source){.read = read_compressed, .free = free_source};
    self->plain = plain;
    begin_stream(&self->stream);
    return &self->base;
}
