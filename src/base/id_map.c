/* SPDX-License-Identifier: Apache-2.0 */
/* Linear probing. A removal moves later entries up, so there are no tombstones. */
#include "base/id_map.h"
#include "base/mem.h"

#define CAPACITY_MIN 16U
/* Smaller tables do not shrink: they would grow again with the next burst. */
#define SHRINKS_ABOVE 32768U

static uint32_t home_of(const struct id_map *map, uint64_t id)
{
    return (uint32_t)((id * 0x9E3779B97F4A7C15ULL) >> (64 - __builtin_ctz(map->capacity)));
}

/* Where it is, or the free slot where it would be. */
static uint32_t probe(const struct id_map *map, uint64_t id)
{
    uint32_t i = home_of(map, id);

    while (map->slots[i].value && map->slots[i].id != id)
        i = (i + 1) & (map->capacity - 1);
    return i;
}

static void rebuild(struct id_map *map, uint32_t capacity)
{
    struct id_map old = *map;

    map->capacity = capacity;
    map->slots = mem_alloc_zero(capacity * sizeof *map->slots);
    for (uint32_t i = 0; i < old.capacity; i++)
        if (old.slots[i].value)
            map->slots[probe(map, old.slots[i].id)] = old.slots[i];
    mem_free(old.slots);
}

void *id_map_find(const struct id_map *map, uint64_t id)
{
    return map->count > 0 ? map->slots[probe(map, id)].value : NULL;
}

void id_map_add(struct id_map *map, uint64_t id, void *value)
{
    if (2 * ++map->count > map->capacity)
        rebuild(map, MAX(2 * map->capacity, CAPACITY_MIN));
    map->slots[probe(map, id)] = (struct id_slot){id, value};
}

static void close_gap(struct id_map *map, uint32_t gap)
{
    uint32_t mask = map->capacity - 1;

    for (uint32_t i = (gap + 1) & mask; map->slots[i].value; i = (i + 1) & mask) {
        if (((i - home_of(map, map->slots[i].id)) & mask) < ((i - gap) & mask))
            continue; /* its home lies behind the gap */
        map->slots[gap] = map->slots[i];
        gap = i;
    }
    map->slots[gap].value = NULL;
}

void *id_map_remove(struct id_map *map, uint64_t id)
{
    void *value = id_map_find(map, id);

    if (!value)
        return NULL;
    close_gap(map, probe(map, id));
    if (--map->count < map->capacity / 16 && map->capacity > SHRINKS_ABOVE)
        rebuild(map, map->capacity / 2);
    return value;
}

void id_map_filter(struct id_map *map, bool (*keeps)(void *context, struct id_slot slot),
                   void *context)
{
    uint32_t before = map->count;

    for (uint32_t i = 0; i < map->capacity; i++) {
        if (!map->slots[i].value || keeps(context, map->slots[i]))
            continue;
        map->slots[i].value = NULL;
        map->count--;
    }
    if (map->count < before)
        rebuild(map, map->capacity);
}

void id_map_free_values(struct id_map *map)
{
    for (uint32_t i = 0; i < map->capacity; i++)
        mem_free(map->slots[i].value);
    mem_free(map->slots);
    *map = (struct id_map){0};
}
