/* SPDX-License-Identifier: Apache-2.0 */
/* Each level of a topic is a node that is found by hash and lists its children. */
#include "proto/mqtt/retained_index.h"

#include "base/mem.h"
#include "core/catalog/catalog.h"
#include "proto/mqtt/topic.h"

/* A level lives while it has a message or children. Keys have at most 256 levels, which bounds the recursion. */
struct level {
    struct hamt_item item; /* key: `name`; the hash includes the parent */
    const struct vhost *vhost;
    struct level *parent; /* NULL: the root of a vhost */
    struct list sibling;
    struct list children;
    struct retained_facts facts;
    char name[];
};

static struct level *level_at(struct list *link)
{
    return CONTAINER_OF(link, struct level, sibling);
}

/* `owner` is the parent, or the vhost of a root. Equal names of different owners never have equal hashes. */
static uint64_t hash_of(const struct retained_index *index, const void *owner, struct str name)
{
    return str_hash(name, index->seed) ^ hamt_hash_integer((uintptr_t)owner);
}

static struct level *find_level(const struct retained_index *index, const void *owner,
                                struct str name)
{
    return (struct level *)hamt_find(&index->levels, hash_of(index, owner, name), name);
}

/* ---- changes ---- */

static struct level *ensure_level(struct retained_index *index, const struct vhost *vhost,
                                  struct level *parent, struct str name)
{
    const void *owner = parent ? (const void *)parent : vhost;
    struct level *level = find_level(index, owner, name);
    char *text;

    if (level)
        return level;
    level = mem_alloc_zero(sizeof *level + name.len);
    text = level->name;
    level->item = (struct hamt_item){hash_of(index, owner, name), str_place(name, &text)};
    level->vhost = vhost;
    level->parent = parent;
    list_init(&level->children);
    list_push_back(parent ? &parent->children : &index->roots, &level->sibling);
    hamt_put(&index->levels, &index->edit, &level->item);
    index->bytes += sizeof *level + name.len;
    return level;
}

static void set_facts(struct retained_index *index, struct level *level,
                      const struct retained_facts *facts)
{
    index->count += (uint64_t)((facts->size_bytes > 0) - (level->facts.size_bytes > 0));
    index->bytes += facts->size_bytes - level->facts.size_bytes;
    level->facts = *facts;
}

static void remove_level(struct retained_index *index, struct level *level)
{
    LIST_FOR_EACH_SAFE (link, &level->children)
        remove_level(index, level_at(link));
    set_facts(index, level, &(struct retained_facts){0});
    index->bytes -= sizeof *level + level->item.key.len;
    list_remove(&level->sibling);
    hamt_remove(&index->levels, &index->edit, level->item.hash, level->item.key);
    mem_free(level);
}

struct retained_facts retained_index_set(struct retained_index *index, const struct vhost *vhost,
                                         struct str key, const struct retained_facts *facts)
{
    struct level *level = ensure_level(index, vhost, NULL, STR(""));
    struct retained_facts before;

    while (key.data)
        level = ensure_level(index, vhost, level, mqtt_key_next_level(&key));
    before = level->facts;
    set_facts(index, level, facts);
    while (level && level->facts.size_bytes == 0 && list_is_empty(&level->children)) {
        struct level *parent = level->parent;
        remove_level(index, level);
        level = parent;
    }
    return before;
}

void retained_index_prune(struct retained_index *index)
{
    LIST_FOR_EACH_SAFE (link, &index->roots)
        if (catalog_view(level_at(link)->vhost)->deleted)
            remove_level(index, level_at(link));
}

void retained_index_init(struct retained_index *index, uint64_t seed)
{
    *index = (struct retained_index){.edit = {reclaim_new(1), 1}, .seed = seed};
    list_init(&index->roots);
}

void retained_index_fini(struct retained_index *index)
{
    LIST_FOR_EACH_SAFE (link, &index->roots)
        remove_level(index, level_at(link));
    reclaim_free(index->edit.reclaim);
}

/* ---- searching ---- */

struct walk {
    const struct retained_index *index;
    retained_visit *visit;
    void *context;
    char path[UINT8_MAX + 2]; /* the root's dot, then each level with a dot behind it */
};

static void walk_level(struct walk *walk, struct level *level, char *end, struct str pattern)
{
    struct str rest = pattern;
    struct str wanted = rest.data ? mqtt_key_next_level(&rest) : STR("");
    bool takes_all = str_equals(wanted, STR("#"));

    if (!level)
        return;
    str_place(level->item.key, &end);
    if ((!pattern.data || takes_all) && level->facts.size_bytes > 0)
        walk->visit(walk->context, str_of(walk->path + 1, (size_t)(end - walk->path) - 1),
                    &level->facts);
    *end++ = '.';
    if (takes_all || str_equals(wanted, STR("*"))) {
        LIST_FOR_EACH (link, &level->children)
            walk_level(walk, level_at(link), end, takes_all ? pattern : rest);
    } else if (pattern.data) {
        walk_level(walk, find_level(walk->index, level, wanted), end, rest);
    }
}

void retained_index_find(struct retained_index *index, const struct vhost *vhost,
                         struct str pattern, retained_visit *visit, void *context)
{
    struct walk walk = {.index = index, .visit = visit, .context = context};

    walk_level(&walk, find_level(index, vhost, STR("")), walk.path, pattern);
}
