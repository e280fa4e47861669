/* SPDX-License-Identifier: Apache-2.0 */
/* Clients use the streaming format of each compression. Each decoder fails if its output does not fit. */
#include "links/endpoint/stream_batch.h"

#include "base/mem.h"
#include "core/content.h"
#include "core/stream/raw_entry.h"
#include "core/table.h"
#include "links/endpoint/snappy.h"

#define ZLIB_CONST
#include <lz4frame.h>
#include <zlib.h>
#include <zstd.h>

#define PLAIN_BYTES_FIRST (256U << 10)
#define PLAIN_BYTES_MAX (64U << 20)
#define GZIP_OR_ZLIB (MAX_WBITS + 32)

static bool decode_gzip(struct str packed, struct writer *out)
{
    z_stream z = {.next_in = (const Bytef *)packed.data,
                  .avail_in = (uInt)packed.len,
                  .next_out = out->pos,
                  .avail_out = (uInt)(out->end - out->pos)};
    bool is_whole = inflateInit2(&z, GZIP_OR_ZLIB) == Z_OK && inflate(&z, Z_FINISH) == Z_STREAM_END;

    out->pos = z.next_out;
    (void)inflateEnd(&z);
    return is_whole;
}

static bool decode_lz4(struct str packed, struct writer *out)
{
    size_t len = (size_t)(out->end - out->pos);
    LZ4F_dctx *context = NULL;
    bool is_whole = !LZ4F_isError(LZ4F_createDecompressionContext(&context, LZ4F_VERSION)) &&
                    LZ4F_decompress(context, out->pos, &len, packed.data, &packed.len, NULL) == 0;

    (void)LZ4F_freeDecompressionContext(context);
    return is_whole && writer_reserve(out, len);
}

static bool decode_zstd(struct str packed, struct writer *out)
{
    size_t len = ZSTD_decompress(out->pos, (size_t)(out->end - out->pos), packed.data, packed.len);

    return !ZSTD_isError(len) && writer_reserve(out, len);
}

static bool decode(struct str encoding, struct str packed, struct writer *out)
{
    if (str_equals(encoding, STR("gzip")))
        return decode_gzip(packed, out);
    if (str_equals(encoding, STR("snappy")))
        return snappy_decode(packed, out);
    if (str_equals(encoding, STR("lz4")))
        return decode_lz4(packed, out);
    if (str_equals(encoding, STR("zstd")))
        return decode_zstd(packed, out);
    writer_str(out, packed);
    return !out->failed;
}

static bool has_records(struct str plain, int64_t count)
{
    struct cursor in = cursor_of_str(plain);

    while (count-- > 0)
        (void)cursor_longstr(&in);
    return !in.failed && cursor_left(&in) == 0;
}

enum batch_result stream_batch_unpack(const struct message_draft *message, struct stream_batch *out)
{
    struct content_props props;

    if (content_props_parse(message->properties, &props) != 0 ||
        !table_find_integer(props.headers, RAW_ENTRY_BATCH_HEADER, &out->count) ||
        !table_find_integer(props.headers, STR("x-stream-offset"), &out->offset) ||
        out->count < 1 || out->count > UINT16_MAX || out->offset < 0 ||
        out->offset > INT64_MAX - out->count)
        return BATCH_NONE;
    /* The message does not tell the plain size. */
    for (size_t room = PLAIN_BYTES_FIRST; room <= PLAIN_BYTES_MAX; room *= 4) {
        struct writer plain = writer_of(mem_alloc(room), room);
        if (decode(props.content_encoding, message->body, &plain) &&
            has_records(writer_text(&plain), out->count)) {
            out->records = writer_text(&plain);
            return BATCH_UNPACKED;
        }
        mem_free(plain.start);
    }
    return BATCH_UNREADABLE;
}
