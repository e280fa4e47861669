/* SPDX-License-Identifier: Apache-2.0 */
/* Reference-counted byte blocks: what sockets receive into and messages point into. */
#ifndef TOKKI_IO_BLOCK_H
#define TOKKI_IO_BLOCK_H

#include "base/bug.h"
#include "base/str.h"

#include <stdatomic.h>
#include <stdint.h>

struct shard;

/* Size of a receive block (slab). Larger gains nothing (physical-limits 2), smaller moves the
 * partial message at its end more often. */
#define BLOCK_RECEIVE_BYTES (1024U * 1024U)

/* Owner: the shard that made it. Thread: any may read the bytes it was handed; `refs`, `used`
 * and the links belong to the owner alone, so counting needs no atomics: other shards send
 * their releases home over the mailbox (block_unref does). Freed by: the last block_unref. */
struct block {
    union {
        struct block *next_free;
        _Atomic uint32_t remote_refs; /* Other shards added these, and `refs` still lacks them. */
    };
    uint32_t refs;
    uint32_t capacity; /* bytes behind the header */
    uint32_t used;     /* receive blocks: bytes filled so far */
    uint16_t shard;    /* immutable */
    bool is_receive;   /* 1 MiB, recycled by the shard instead of freed */
    uint8_t data[];
};

/* One shard's blocks. Freed receive blocks are recycled last in, first out. */
struct block_store {
    struct block *free_receive;
    uint32_t free_receive_count;
    uint32_t receive_in_use;  /* receive blocks with references: what relocation keeps small */
    struct block *free_large; /* other large blocks, kept for messages of the same size */
    uint64_t free_large_bytes;
    uint64_t bytes_in_use; /* all blocks with references */
};

/* A block with one reference; `block_new` holds `capacity` bytes, the other 1 MiB. Thread: the
 * shard's own. */
MUST_CHECK __attribute__((returns_nonnull)) struct block *block_new(struct shard *shard,
                                                                    uint32_t capacity);
MUST_CHECK __attribute__((returns_nonnull)) struct block *block_new_receive(struct shard *shard);
/* Returns a new block that has one reference and is filled with `bytes`. */
MUST_CHECK struct block *block_copy_of(struct shard *shard, struct str bytes);

/* A block of `block_new` with one reference gets another capacity. Its bytes stay, and its address may change. */
MUST_CHECK struct block *block_resize(struct shard *shard, struct block *block, uint32_t capacity);

/* Add `n` references. Thread: the block's owner. */
static inline void block_ref(struct block *block, uint32_t n)
{
    DEBUG_BUG_ON(block->refs == 0, "reference to a freed block");
    block->refs += n;
}

/* Adds a reference for `shard` (the calling thread's), which already holds one. Unless the shard owns the block, this is an
 * atomic operation on the owner's memory, which pays only if it saves a large copy. Returns `block`. */
struct block *block_hold(const struct shard *shard, struct block *block);

/* Returns true if the caller's reference is the only one. Thread: the block's owner. */
static inline bool block_is_unshared(const struct block *block)
{
    return block->refs == 1 && atomic_load_explicit(&block->remote_refs, memory_order_relaxed) == 0;
}

/* Drop `n` references that `shard` (the calling thread's) holds. Not the owner: the release is
 * collected and travels with this turn's mail. */
void block_unref(struct shard *shard, struct block *block, uint32_t n);

/* Owner's part of a release. */
void block_release(struct shard *owner, struct block *block, uint32_t n);

/* Free the large blocks that are kept for reuse. Thread: the owner. */
void block_store_trim(struct block_store *store);

/* Free every recycled block. Thread: the owner, at the end of its life. */
void block_store_fini(struct block_store *store);

#endif
