/* SPDX-License-Identifier: Apache-2.0 */
/* Only its owner frees a block. Other shards release their references by mail. */
#include "io/block.h"

#include "base/bug.h"
#include "base/mem.h"
#include "io/shard.h"

/* Recycled blocks kept per shard; what is beyond goes back to the heap. Fresh pages cost as much
 * as the network path (physical-limits 8.10), so a busy shard keeps 16 MiB at hand. */
#define FREE_RECEIVE_MAX 16
/* The heap gets a block of this size from the kernel each time, and the page faults cost more than the message's way through
 * the network. So the last ones that were freed are kept, too, and as much of them as of receive blocks. */
#define LARGE_FROM (192U * 1024U)
#define FREE_LARGE_BYTES (16U * 1024U * 1024U)

static struct block *block_init(struct shard *shard, struct block *block, uint32_t capacity)
{
    *block = (struct block){.remote_refs = 0, .refs = 1, .capacity = capacity, .shard = shard->id};
    shard->blocks.bytes_in_use += capacity;
    return block;
}

static struct block *take_large(struct block_store *store, struct block **link)
{
    struct block *block = *link;

    *link = block->next_free;
    store->free_large_bytes -= block->capacity;
    return block;
}

/* A block that is a little larger will do. */
static struct block *find_large(struct block_store *store, uint32_t capacity)
{
    for (struct block **link = &store->free_large; *link; link = &(*link)->next_free)
        if ((*link)->capacity >= capacity && (*link)->capacity - capacity < capacity / 16)
            return take_large(store, link);
    return NULL;
}

/* The newest stands first, and the oldest ones make room. */
static void keep_large(struct block_store *store, struct block *block)
{
    block->next_free = store->free_large;
    store->free_large = block;
    store->free_large_bytes += block->capacity;
    while (store->free_large_bytes > FREE_LARGE_BYTES) {
        struct block **link = &store->free_large;
        while ((*link)->next_free)
            link = &(*link)->next_free;
        mem_free(take_large(store, link));
    }
}

struct block *block_new(struct shard *shard, uint32_t capacity)
{
    struct block *block =
        UNLIKELY(capacity >= LARGE_FROM) ? find_large(&shard->blocks, capacity) : NULL;

    assert_on_shard(shard);
    if (block && block->capacity !=
                     capacity) /* it shrinks in place, so that what is counted is what it takes */
        block = mem_resize(block, sizeof *block + capacity);
    return block_init(shard, block ? block : mem_alloc(sizeof *block + capacity), capacity);
}

struct block *block_copy_of(struct shard *shard, struct str bytes)
{
    struct block *block = block_new(shard, (uint32_t)bytes.len);

    memcpy(block->data, bytes.data, bytes.len);
    block->used = (uint32_t)bytes.len;
    return block;
}

struct block *block_resize(struct shard *shard, struct block *block, uint32_t capacity)
{
    BUG_ON(!block_is_unshared(block) || block->is_receive, "a block with %u references moves",
           block->refs);
    shard->blocks.bytes_in_use -= block->capacity;
    return block_init(shard, mem_resize(block, sizeof *block + capacity), capacity);
}

struct block *block_new_receive(struct shard *shard)
{
    struct block_store *store = &shard->blocks;
    struct block *block = store->free_receive;

    assert_on_shard(shard);
    if (block) {
        store->free_receive = block->next_free;
        store->free_receive_count--;
    } else {
        block = mem_alloc(sizeof *block + BLOCK_RECEIVE_BYTES);
    }
    block_init(shard, block, BLOCK_RECEIVE_BYTES);
    block->is_receive = true;
    store->receive_in_use++;
    return block;
}

static void block_free(struct shard *owner, struct block *block)
{
    struct block_store *store = &owner->blocks;

    store->bytes_in_use -= block->capacity;
    if (block->is_receive) {
        store->receive_in_use--;
        if (store->free_receive_count < FREE_RECEIVE_MAX) {
            block->next_free = store->free_receive;
            store->free_receive = block;
            store->free_receive_count++;
            return;
        }
    } else if (UNLIKELY(block->capacity >= LARGE_FROM) && block->capacity <= FREE_LARGE_BYTES / 2) {
        keep_large(store, block);
        return;
    }
    mem_free(block);
}

struct block *block_hold(const struct shard *shard, struct block *block)
{
    if (LIKELY(block->shard == shard->id))
        block_ref(block, 1);
    else
        atomic_fetch_add_explicit(&block->remote_refs, 1, memory_order_relaxed);
    return block;
}

/* Another shard adds a reference only while it holds one, and releases both by later mail. The mailbox orders these
 * steps, so the owner sees every addition before its own count could reach zero. */
void block_release(struct shard *owner, struct block *block, uint32_t n)
{
    if (block->refs <= n && atomic_load_explicit(&block->remote_refs, memory_order_relaxed) > 0)
        block->refs += atomic_exchange_explicit(&block->remote_refs, 0, memory_order_relaxed);
    BUG_ON(block->refs < n, "block of shard %u: %u references released, %u held", block->shard, n,
           block->refs);
    block->refs -= n;
    if (block->refs == 0)
        block_free(owner, block);
}

void block_unref(struct shard *shard, struct block *block, uint32_t n)
{
    if (LIKELY(block->shard == shard->id))
        block_release(shard, block, n);
    else
        shard_release_remote(shard, block, n);
}

void block_store_trim(struct block_store *store)
{
    while (store->free_large)
        mem_free(take_large(store, &store->free_large));
}

void block_store_fini(struct block_store *store)
{
    while (store->free_receive) {
        struct block *next = store->free_receive->next_free;
        mem_free(store->free_receive);
        store->free_receive = next;
    }
    store->free_receive_count = 0;
    block_store_trim(store);
}
