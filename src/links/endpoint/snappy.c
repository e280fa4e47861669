/* SPDX-License-Identifier: Apache-2.0 */
/* The checksums of frames are not verified, because the chunk around a batch has its own. */
#include "links/endpoint/snappy.h"

#define STREAM_START STR("\xff\x06\0\0sNaPpY")
#define CHECKSUM_BYTES 4U
/* A literal's tag has its length, or from this value on the number of bytes that have it. */
#define LONG_LITERAL 60U

enum frame_type { FRAME_COMPRESSED, FRAME_PLAIN, FRAME_FIRST_SKIPPABLE = 0x80 };
enum element_type { LITERAL, COPY_NEAR, COPY_16_BITS, COPY_32_BITS };

static size_t read_little_endian(struct cursor *in, size_t bytes)
{
    size_t number = 0;

    for (size_t i = 0; i < bytes; i++)
        number |= (size_t)cursor_u8(in) << 8 * i;
    return number;
}

/* The bytes may overlap their source, which repeats a pattern. */
static void copy_earlier(struct writer *out, size_t distance, size_t len)
{
    out->failed |= distance == 0 || distance > writer_len(out);
    for (size_t i = 0; i < len && !out->failed; i++)
        writer_u8(out, *(out->pos - distance));
}

static void decode_element(struct cursor *in, struct writer *out)
{
    uint8_t tag = cursor_u8(in);
    size_t value = tag >> 2;

    switch (tag & 3) {
    case LITERAL:
        if (value >= LONG_LITERAL)
            value = read_little_endian(in, value - LONG_LITERAL + 1);
        writer_str(out, cursor_str(in, value + 1));
        break;
    case COPY_NEAR:
        copy_earlier(out, (value >> 3) << 8 | cursor_u8(in), (value & 7) + 4);
        break;
    default:
        copy_earlier(out, read_little_endian(in, (tag & 3) == COPY_16_BITS ? 2 : 4), value + 1);
    }
}

static void decode_block(struct cursor *in, struct writer *out)
{
    uint64_t end = writer_len(out);
    uint8_t byte = 0x80;

    for (unsigned shift = 0; shift < 32 && (byte & 0x80); shift += 7) {
        byte = cursor_u8(in);
        end += (uint64_t)(byte & 0x7F) << shift;
    }
    while (cursor_left(in) > 0 && !in->failed && !out->failed)
        decode_element(in, out);
    out->failed |= in->failed || writer_len(out) != end;
}

static void decode_frame(struct cursor *in, struct writer *out)
{
    uint8_t type = cursor_u8(in);
    struct str bytes = cursor_str(in, read_little_endian(in, 3));
    struct cursor content;

    if (type >= FRAME_FIRST_SKIPPABLE)
        return;
    if (type > FRAME_PLAIN || bytes.len < CHECKSUM_BYTES) {
        out->failed = true;
        return;
    }
    content = cursor_of(bytes.data + CHECKSUM_BYTES, bytes.len - CHECKSUM_BYTES);
    if (type == FRAME_COMPRESSED)
        decode_block(&content, out);
    else
        writer_bytes(out, content.pos, cursor_left(&content));
}

bool snappy_decode(struct str packed, struct writer *out)
{
    struct cursor in = cursor_of_str(packed);

    if (!str_starts_with(packed, STREAM_START))
        decode_block(&in, out);
    while (cursor_left(&in) > 0 && !in.failed && !out->failed)
        decode_frame(&in, out);
    return !in.failed && !out->failed;
}
