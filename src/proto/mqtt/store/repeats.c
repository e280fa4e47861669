/* SPDX-License-Identifier: Apache-2.0 */
/* A short list of fingerprints, from which those go that cannot come again. */
#include "proto/mqtt/store/repeats.h"

#include "base/mem.h"
#include "core/image.h"
#include "proto/mqtt/store/tokens.h"

#include <isa-l/crc64.h>

/* In place of a publisher that has begun a later generation or batch. */
#define COMMITTED UINT32_MAX
#define PUBLISHER_BITS (64 - TOKEN_PUBLISHER_SHIFT)

struct received_message {
    uint64_t fingerprint;
    uint32_t
        publisher; /* For a token by id, the low byte of its generation stands above these bits. */
};

/* A CRC does not depend on how the body is cut into parts. */
struct fingerprints repeats_fingerprints(const struct message *message, uint64_t token)
{
    uint64_t hash = str_hash(message_routing_key(message), token | TOKEN_BEGINS_BATCH);
    struct body_reader reader = {.message = message};
    uint8_t bytes[sizeof hash];
    struct str part;

    while (body_next(&reader, &part))
        hash = crc64_ecma_refl(hash, (const unsigned char *)part.data, part.len);
    store_u64(bytes, hash);
    return (struct fingerprints){
        .current = str_hash_pair(str_of(bytes, sizeof bytes), token | TOKEN_BEGINS_BATCH),
        .former = hash};
}

bool repeats_have(const struct repeats *repeats, struct fingerprints fingerprints)
{
    for (uint32_t i = 0; i < repeats->count; i++)
        if (repeats->all[i].fingerprint == fingerprints.current ||
            repeats->all[i].fingerprint == fingerprints.former)
            return true;
    return false;
}

static void append(struct repeats *repeats, uint64_t fingerprint, uint32_t publisher)
{
    if (repeats->count == REPEATS_MAX)
        memmove(repeats->all, repeats->all + 1, --repeats->count * sizeof *repeats->all);
    repeats->all = mem_resize(repeats->all, (repeats->count + 1) * sizeof *repeats->all);
    repeats->all[repeats->count++] = (struct received_message){fingerprint, publisher};
}

static uint32_t publisher_of(uint64_t token)
{
    uint8_t generation = token & TOKEN_BY_ID ? (uint8_t)(token >> TOKEN_GENERATION_SHIFT) : 0;

    return (uint32_t)generation << PUBLISHER_BITS | (uint32_t)(token >> TOKEN_PUBLISHER_SHIFT);
}

/* Does `token` show that the publisher of an earlier message will not repeat that message? */
static bool supersedes(uint64_t token, uint32_t earlier)
{
    uint32_t difference = publisher_of(token) ^ earlier;

    if (difference % (1U << PUBLISHER_BITS) != 0)
        return false;
    return difference != 0 || (token & TOKEN_BEGINS_BATCH);
}

void repeats_add(struct repeats *repeats, uint64_t fingerprint, uint64_t token, uint32_t recent)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < repeats->count; i++) {
        struct received_message one = repeats->all[i];
        if (supersedes(token, one.publisher))
            one.publisher = COMMITTED;
        if (one.publisher != COMMITTED || i + recent >= repeats->count)
            repeats->all[kept++] = one;
    }
    repeats->count = kept;
    append(repeats, fingerprint, publisher_of(token));
}

size_t repeats_size(const struct repeats *repeats)
{
    return 2 + 12 * (size_t)repeats->count;
}

void repeats_write(const struct repeats *repeats, struct writer *w)
{
    writer_u16(w, (uint16_t)repeats->count);
    for (uint32_t i = 0; i < repeats->count; i++) {
        writer_u64(w, repeats->all[i].fingerprint);
        writer_u32(w, repeats->all[i].publisher);
    }
}

void repeats_read(struct repeats *repeats, struct cursor *in)
{
    uint32_t count = cursor_u16(in);

    in->failed |= count > REPEATS_MAX;
    for (uint32_t i = 0; i < count && !in->failed; i++) {
        uint64_t fingerprint = cursor_u64(in);
        append(repeats, fingerprint, cursor_u32(in));
    }
}
