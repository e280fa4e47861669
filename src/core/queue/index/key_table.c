/* SPDX-License-Identifier: Apache-2.0 */
/* Keys are appended to an array and chained into hash buckets. A full array is compacted and indexed again. */
#include "core/queue/index/key_table.h"

#include "base/bug.h"
#include "base/mem.h"

#define SPARE_SLOTS 8U

static uint32_t *bucket_of(const struct key_table *table, const uint64_t word[2])
{
    return &table->buckets[(word[1] * table->multiplier >> 32) * table->capacity >> 32];
}

static void link_slot(struct key_table *table, uint32_t slot)
{
    uint32_t *bucket = bucket_of(table, table->slots[slot].word);

    table->slots[slot].older = *bucket;
    *bucket = slot + 1;
}

/* A third of the slots is free afterwards, so the cost for each added key is constant. Clients can compute the words of a
 * key but not the multiplier, so they cannot aim at one bucket. */
static void compact(struct key_table *table)
{
    uint32_t kept = 0;

    for (uint32_t i = table->first; i < table->used; i++)
        if (!table->slots[i].is_removed)
            table->slots[kept++] = table->slots[i];
    table->first = 0;
    table->used = kept;
    table->capacity = kept + kept / 2 + SPARE_SLOTS;
    table->slots = mem_resize(table->slots, table->capacity * sizeof *table->slots);
    mem_free(table->buckets);
    table->buckets = mem_alloc_zero(table->capacity * sizeof *table->buckets);
    table->multiplier = str_hash(STR("buckets"), (uintptr_t)table->buckets) | 1;
    for (uint32_t i = 0; i < kept; i++)
        link_slot(table, i);
}

/* ---- changes ---- */

void key_table_add(struct key_table *table, const struct lane_key *key)
{
    BUG_ON(table->used > 0 && key->position <= key_table_last(table)->position,
           "the key at position %llu is out of order", (unsigned long long)key->position);
    if (table->used == table->capacity)
        compact(table);
    table->slots[table->used] = *key;
    link_slot(table, table->used++);
    table->count++;
}

void key_table_remove(struct key_table *table, struct lane_key *key)
{
    key->is_removed = true;
    table->count--;
    while (table->first < table->used && table->slots[table->first].is_removed)
        table->first++;
}

void key_table_cut(struct key_table *table, uint64_t first, uint64_t end)
{
    for (struct lane_key *key = key_table_from(table, first); key && key->position < end;
         key = key_table_after(table, key))
        key_table_remove(table, key);
}

void key_table_shrink(struct key_table *table)
{
    if (table->count == 0)
        key_table_clear(table);
    else if (table->count + SPARE_SLOTS < table->capacity / 2)
        compact(table);
}

void key_table_clear(struct key_table *table)
{
    mem_free(table->slots);
    mem_free(table->buckets);
    *table = (struct key_table){0};
}

size_t key_table_bytes(const struct key_table *table)
{
    return table->capacity * (sizeof *table->slots + sizeof *table->buckets);
}

/* ---- searches by position ---- */

static uint32_t first_slot_from(const struct key_table *table, uint64_t position)
{
    uint32_t low = table->first;
    uint32_t high = table->used;

    while (low < high && table->slots[low].position < position) {
        uint32_t middle = low + (high - low) / 2;

        if (table->slots[middle].position < position)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct lane_key *skip_removed(const struct key_table *table, uint32_t slot)
{
    while (slot < table->used && table->slots[slot].is_removed)
        slot++;
    return slot < table->used ? &table->slots[slot] : NULL;
}

struct lane_key *key_table_at(const struct key_table *table, uint64_t position)
{
    uint32_t slot = first_slot_from(table, position);
    struct lane_key *key = slot < table->used ? &table->slots[slot] : NULL;

    return key && key->position == position && !key->is_removed ? key : NULL;
}

struct lane_key *key_table_from(const struct key_table *table, uint64_t position)
{
    return skip_removed(table, first_slot_from(table, position));
}

struct lane_key *key_table_after(const struct key_table *table, const struct lane_key *key)
{
    return skip_removed(table, (uint32_t)(key - table->slots) + 1);
}

/* ---- searches by value ---- */

/* The search unlinks removed keys, so a value that is replaced again and again keeps a short chain. */
static struct lane_key *search_chain(struct key_table *table, uint32_t *link,
                                     const uint64_t word[2])
{
    while (*link > table->first) {
        struct lane_key *key = &table->slots[*link - 1];

        if (key->is_removed)
            *link = key->older;
        else if (key->word[0] == word[0] && key->word[1] == word[1])
            return key;
        else
            link = &key->older;
    }
    return NULL;
}

struct lane_key *key_table_find(struct key_table *table, const uint64_t word[2])
{
    return table->count > 0 ? search_chain(table, bucket_of(table, word), word) : NULL;
}

struct lane_key *key_table_find_older(struct key_table *table, struct lane_key *key)
{
    return search_chain(table, &key->older, key->word);
}
