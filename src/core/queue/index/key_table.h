/* SPDX-License-Identifier: Apache-2.0 */
/* A table of keys that are found by position or by value. One value may stand at several positions. */
#ifndef TOKKI_CORE_QUEUE_INDEX_KEY_TABLE_H
#define TOKKI_CORE_QUEUE_INDEX_KEY_TABLE_H

#include "core/lane_key.h"

/* Unlike message_keys.h, the table takes no memory for positions without a key, and does not depend on the lane's chunks.
 * A removed key keeps its slot until the next compaction, so only key_table_add and key_table_shrink invalidate pointers.
 *
 * A zeroed table is empty. Owner: the struct that embeds it. Freed by: key_table_clear. */
struct key_table {
    struct lane_key *slots; /* sorted by position */
    uint32_t *buckets;      /* 1 + the newest slot of a chain that continues in lane_key.older */
    uint64_t multiplier;    /* of the hash function */
    uint32_t capacity;      /* of both arrays */
    uint32_t used;          /* slots */
    uint32_t first;         /* All slots before this one are removed. */
    uint32_t count;         /* of the keys that are not removed */
};

/* Returns the key that was added last, even if it is removed. Returns NULL if no slot is used. */
static inline const struct lane_key *key_table_last(const struct key_table *table)
{
    return table->used > 0 ? &table->slots[table->used - 1] : NULL;
}

/* The key's position must be above that of key_table_last. */
void key_table_add(struct key_table *table, const struct lane_key *key);
void key_table_remove(struct key_table *table, struct lane_key *key);
/* Removes the keys at the positions [first, end). */
void key_table_cut(struct key_table *table, uint64_t first, uint64_t end);
/* Frees memory if less than half of it is in use. */
void key_table_shrink(struct key_table *table);
void key_table_clear(struct key_table *table);
size_t key_table_bytes(const struct key_table *table);

/* All searches skip removed keys, and return NULL if they find none. */
struct lane_key *key_table_at(const struct key_table *table, uint64_t position);
/* These two walk the keys in the order of positions. */
struct lane_key *key_table_from(const struct key_table *table, uint64_t position);
struct lane_key *key_table_after(const struct key_table *table, const struct lane_key *key);
/* These two walk the keys with one value, from the newest to the oldest. */
struct lane_key *key_table_find(struct key_table *table, const uint64_t word[2]);
struct lane_key *key_table_find_older(struct key_table *table, struct lane_key *key);

#endif
