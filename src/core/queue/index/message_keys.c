/* SPDX-License-Identifier: Apache-2.0 */
/* Keys by chunk, and an index from key to position. */
#include "core/queue/index/message_keys.h"

#include "base/mem.h"
#include "core/queue/index/page.h"

#include <string.h>

#define CHUNKS_MIN 4U
#define INDEX_MIN 64U

/* ---- chunks ---- */

static bool is_none(const struct message_key *key)
{
    return (key->word[0] | key->word[1]) == 0;
}

/* The place of the first chunk with this number or a higher one. */
static uint32_t find_place(const struct message_keys *keys, uint64_t number)
{
    uint32_t low = keys->first;
    uint32_t high = keys->first + keys->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (keys->chunks[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct keyed_chunk *message_keys_next(const struct message_keys *keys, uint64_t number)
{
    uint32_t at = keys ? find_place(keys, number) : 0;
    return keys && at < keys->first + keys->count ? &keys->chunks[at] : NULL;
}

static struct message_key *key_at(const struct message_keys *keys, uint64_t position)
{
    uint64_t number = position / ENTRIES_PER_CHUNK;
    const struct keyed_chunk *chunk = message_keys_next(keys, number);

    return chunk && chunk->number == number ? &chunk->keys[position % ENTRIES_PER_CHUNK] : NULL;
}

const struct message_key *message_keys_at(const struct message_keys *keys, uint64_t position)
{
    return keys ? key_at(keys, position) : NULL;
}

/* Chunks come at the end and mostly go at the beginning, which moves nothing. */
static void make_room(struct message_keys *keys)
{
    if (keys->first + keys->count < keys->capacity)
        return;
    if (keys->first > keys->count) {
        memmove(keys->chunks, keys->chunks + keys->first, keys->count * sizeof *keys->chunks);
        keys->first = 0;
        return;
    }
    keys->capacity = MAX(keys->capacity * 2, CHUNKS_MIN);
    keys->chunks = mem_resize(keys->chunks, keys->capacity * sizeof *keys->chunks);
}

static struct message_key *add_chunk(struct message_keys *keys, uint64_t position)
{
    uint64_t number = position / ENTRIES_PER_CHUNK;
    uint32_t at;

    make_room(keys);
    at = find_place(keys, number);
    memmove(&keys->chunks[at + 1], &keys->chunks[at],
            (keys->first + keys->count - at) * sizeof *keys->chunks);
    keys->count++;
    keys->chunks[at] = (struct keyed_chunk){
        number, mem_alloc_zero(ENTRIES_PER_CHUNK * sizeof(struct message_key))};
    return &keys->chunks[at].keys[position % ENTRIES_PER_CHUNK];
}

/* ---- the index ---- */

/* The place of the key, or the free one where it belongs. */
static uint32_t find_key(const struct message_keys *keys, const struct message_key *key)
{
    uint32_t at = (uint32_t)key->word[1] & (keys->index_size - 1);

    for (; keys->index[at].position != 0; at = (at + 1) & (keys->index_size - 1)) {
        const struct message_key *other;
        if (keys->index[at].start != key->word[0])
            continue;
        other = key_at(keys, keys->index[at].position - 1);
        if (other && other->word[1] == key->word[1])
            break;
    }
    return at;
}

static uint32_t home_of(const struct message_keys *keys, uint32_t at)
{
    return (uint32_t)key_at(keys, keys->index[at].position - 1)->word[1] & (keys->index_size - 1);
}

/* Free the place, and move back those behind it that would not be found any more. */
static void free_place(struct message_keys *keys, uint32_t hole)
{
    uint32_t mask = keys->index_size - 1;

    keys->index_used--;
    for (uint32_t at = (hole + 1) & mask; keys->index[at].position != 0; at = (at + 1) & mask)
        if (((at - home_of(keys, at)) & mask) >= ((at - hole) & mask)) {
            keys->index[hole] = keys->index[at];
            hole = at;
        }
    keys->index[hole].position = 0;
}

static void resize_index(struct message_keys *keys, uint32_t size)
{
    struct keyed_position *old = keys->index;
    uint32_t old_size = keys->index_size;

    keys->index = mem_alloc_zero(size * sizeof *old);
    keys->index_size = size;
    for (uint32_t i = 0; i < old_size; i++)
        if (old[i].position != 0)
            keys->index[find_key(keys, key_at(keys, old[i].position - 1))] = old[i];
    mem_free(old);
}

static void shrink_index(struct message_keys *keys)
{
    if (keys->index_size > INDEX_MIN && keys->index_used < keys->index_size / 8)
        resize_index(keys, keys->index_size / 2);
}

bool message_keys_find(const struct message_keys *keys, const struct message_key *key,
                       uint64_t *position)
{
    uint32_t at;

    if (!keys)
        return false;
    at = find_key(keys, key);
    *position = keys->index[at].position - 1;
    return keys->index[at].position != 0;
}

/* The index has no key that is not in a chunk, and each key once. */
static void forget(struct message_keys *keys, struct message_key *key, uint64_t position)
{
    uint32_t at;

    if (is_none(key))
        return;
    at = find_key(keys, key);
    if (keys->index[at].position == position + 1)
        free_place(keys, at);
    *key = (struct message_key){{0, 0}, 0};
}

/* ---- changes ---- */

struct message_keys *message_keys_set(struct message_keys *keys, uint64_t position,
                                      const struct message_key *key)
{
    struct message_key *place;
    uint32_t at;

    if (!keys) {
        keys = mem_alloc_zero(sizeof *keys);
        resize_index(keys, INDEX_MIN);
    }
    place = key_at(keys, position);
    if (!place)
        place = add_chunk(keys, position);
    forget(keys, place, position);
    if (2 * (keys->index_used + 1) >= keys->index_size)
        resize_index(keys, 2 * keys->index_size);
    at = find_key(keys, key);
    keys->index_used += keys->index[at].position == 0;
    keys->index[at] = (struct keyed_position){key->word[0], position + 1};
    *place = *key;
    return keys;
}

void message_keys_forget(struct message_keys *keys, uint64_t position)
{
    struct message_key *key = keys ? key_at(keys, position) : NULL;

    if (key)
        forget(keys, key, position);
}

struct message_keys *message_keys_drop(struct message_keys *keys, uint64_t number)
{
    uint32_t at = keys ? find_place(keys, number) : 0;

    if (!keys || at == keys->first + keys->count || keys->chunks[at].number != number)
        return keys;
    for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++)
        forget(keys, &keys->chunks[at].keys[i], number * ENTRIES_PER_CHUNK + i);
    mem_free(keys->chunks[at].keys);
    keys->count--;
    if (at == keys->first)
        keys->first++;
    else
        memmove(&keys->chunks[at], &keys->chunks[at + 1],
                (keys->first + keys->count - at) * sizeof *keys->chunks);
    if (keys->count == 0) {
        message_keys_free(keys);
        return NULL;
    }
    shrink_index(keys);
    return keys;
}

struct message_keys *message_keys_expire(struct message_keys *keys, uint64_t number,
                                         uint64_t wall_ms, uint64_t *earliest_ms)
{
    const uint64_t first = number * ENTRIES_PER_CHUNK;
    struct message_key *chunk = keys ? key_at(keys, first) : NULL;
    bool has_key = false;

    for (uint32_t i = 0; chunk && i < ENTRIES_PER_CHUNK; i++) {
        if (chunk[i].expires_ms != 0 && chunk[i].expires_ms <= wall_ms)
            forget(keys, &chunk[i], first + i);
        else if (chunk[i].expires_ms != 0)
            *earliest_ms = MIN(*earliest_ms, chunk[i].expires_ms);
        has_key |= !is_none(&chunk[i]);
    }
    if (!has_key)
        return message_keys_drop(keys, number);
    shrink_index(keys);
    return keys;
}

size_t message_keys_bytes(const struct message_keys *keys)
{
    if (!keys)
        return 0;
    return keys->count * ENTRIES_PER_CHUNK * sizeof(struct message_key) +
           keys->capacity * sizeof *keys->chunks + keys->index_size * sizeof *keys->index;
}

void message_keys_free(struct message_keys *keys)
{
    if (!keys)
        return;
    for (uint32_t i = 0; i < keys->count; i++)
        mem_free(keys->chunks[keys->first + i].keys);
    mem_free(keys->chunks);
    mem_free(keys->index);
    mem_free(keys);
}
