/* SPDX-License-Identifier: Apache-2.0 */
/* A hash table from 64-bit numbers to pointers, for one thread. */
#ifndef TOKKI_BASE_ID_MAP_H
#define TOKKI_BASE_ID_MAP_H

#include <stdint.h>

struct id_slot {
    uint64_t id;
    void *value; /* NULL: the slot is free */
};

/* All 0: empty. To walk it, look at all `capacity` slots. Owner: who embeds it. Freed by: mem_free(map.slots). */
struct id_map {
    struct id_slot *slots;
    uint32_t count;
    uint32_t capacity; /* a power of two, at least twice `count` */
};

/* NULL: it is not there. */
void *id_map_find(const struct id_map *map, uint64_t id);
/* `id` is not there yet, and `value` is not NULL. */
void id_map_add(struct id_map *map, uint64_t id, void *value);
/* Returns its value, or NULL. */
void *id_map_remove(struct id_map *map, uint64_t id);
/* Keep the entries for which `keeps` is true. It may free the others' values, but must not use the map. */
void id_map_filter(struct id_map *map, bool (*keeps)(void *context, struct id_slot slot),
                   void *context);
/* For values on the heap: free them and the slots. The map is empty then. */
void id_map_free_values(struct id_map *map);

#endif
