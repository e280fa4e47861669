/* SPDX-License-Identifier: Apache-2.0 */
/* Chunks that double in size, so that there are few of them. */
#include "base/arena.h"

#include "base/mem.h"

#include <stdarg.h>
#include <stdio.h>

#define CHUNK_MIN 1024U

struct arena_chunk {
    struct arena_chunk *next;
    size_t capacity;
    alignas(max_align_t) uint8_t data[];
};

static void add_chunk(struct arena *arena, size_t bytes)
{
    size_t capacity = arena->chunks ? arena->chunks->capacity * 2 : CHUNK_MIN;
    struct arena_chunk *chunk;

    capacity = MAX(capacity, bytes);
    chunk = mem_alloc_zero(sizeof *chunk + capacity);
    chunk->next = arena->chunks;
    chunk->capacity = capacity;
    arena->chunks = chunk;
    arena->used = 0;
}

void *arena_take(struct arena *arena, size_t bytes)
{
    size_t whole = (bytes + alignof(max_align_t) - 1) / alignof(max_align_t);
    void *taken;

    bytes = whole * alignof(max_align_t);
    if (!arena->chunks || arena->chunks->capacity - arena->used < bytes)
        add_chunk(arena, bytes);
    taken = arena->chunks->data + arena->used;
    arena->used += bytes;
    return taken;
}

struct str arena_copy(struct arena *arena, struct str text)
{
    char *copy = arena_take(arena, text.len + 1);

    if (text.len > 0)
        memcpy(copy, text.data, text.len);
    return str_of(copy, text.len);
}

struct str arena_print(struct arena *arena, const char *format, ...)
{
    va_list args;
    int len;
    char *text;

    va_start(args, format);
    len = vsnprintf(NULL, 0, format, args);
    va_end(args);
    text = arena_take(arena, (size_t)len + 1);
    va_start(args, format);
    (void)vsnprintf(text, (size_t)len + 1, format, args);
    va_end(args);
    return str_of(text, (size_t)len);
}

void arena_fini(struct arena *arena)
{
    while (arena->chunks) {
        struct arena_chunk *chunk = arena->chunks;
        arena->chunks = chunk->next;
        mem_free(chunk);
    }
    arena->used = 0;
}
