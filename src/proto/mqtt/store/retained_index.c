/* SPDX-License-Identifier: Apache-2.0 */
/* Each level of a topic is a node that is found by hash and lists its children. */
#include "proto/mqtt/store/retained_index.h"

#include "base/mem.h"
#include "core/catalog/catalog.h"
#include "proto/mqtt/codec/topic.h"

/* A level at this depth has all the rest of a key as its name. That bounds the recursion, and the memory for a key. */
#define DEPTH_MAX (SHORT_KEY_WORDS_MAX + 1U)

/* A level lives while it has a message, children or pins. */
struct level {
    struct hamt_item item; /* key: `name`; the hash includes the parent */
    const struct vhost *vhost;
    struct level *parent; /* NULL: the root of a vhost */
    struct list sibling;
    struct list children;
    struct retained_facts facts;
    struct short_form *short_form; /* while it has the message of a long key */
    uint32_t pins;                 /* searches that go on here */
    char name[];
};

/* It stands among the levels, with the vhost as its owner. Freed by: the end of its level's message. */
struct short_form {
    struct hamt_item item;
    struct level *level;
    char key[UINT8_MAX];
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

static void add_short_form(struct retained_index *index, struct level *level, struct str long_key)
{
    struct short_form *form = mem_alloc_zero(sizeof *form);
    struct str key = long_key_shorten(long_key, form->key);

    form->item = (struct hamt_item){hash_of(index, level->vhost, key), key};
    form->level = level;
    level->short_form = form;
    hamt_put(&index->levels, &index->edit, &form->item);
    index->bytes += sizeof *form;
}

static void remove_short_form(struct retained_index *index, struct level *level)
{
    struct short_form *form = level->short_form;

    index->bytes -= sizeof *form;
    hamt_remove(&index->levels, &index->edit, form->item.hash, form->item.key);
    mem_free(form);
    level->short_form = NULL;
}

static struct level *ensure_key(struct retained_index *index, const struct vhost *vhost,
                                struct str key)
{
    const struct hamt_item *form = mqtt_key_is_shortened(key)
                                       ? hamt_find(&index->levels, hash_of(index, vhost, key), key)
                                       : NULL;
    struct str rest = key;
    struct level *level;

    if (form)
        return CONTAINER_OF(form, const struct short_form, item)->level;
    level = ensure_level(index, vhost, NULL, STR(""));
    for (uint32_t depth = 1; rest.data && depth < DEPTH_MAX; depth++)
        level = ensure_level(index, vhost, level, mqtt_key_next_level(&rest));
    if (rest.data)
        level = ensure_level(index, vhost, level, rest);
    if (key.len > UINT8_MAX && !level->short_form)
        add_short_form(index, level, key);
    return level;
}

static void set_facts(struct retained_index *index, struct level *level,
                      const struct retained_facts *facts)
{
    index->count += (uint64_t)((facts->size_bytes > 0) - (level->facts.size_bytes > 0));
    index->bytes += facts->size_bytes - level->facts.size_bytes;
    level->facts = *facts;
    if (level->short_form && facts->size_bytes == 0)
        remove_short_form(index, level);
}

static void remove_level(struct retained_index *index, struct level *level)
{
    LIST_FOR_EACH_SAFE (link, &level->children)
        remove_level(index, level_at(link));
    set_facts(index, level, &(struct retained_facts){0});
    if (level->pins > 0 || !list_is_empty(&level->children))
        return; /* the search removes it when it moves on */
    index->bytes -= sizeof *level + level->item.key.len;
    list_remove(&level->sibling);
    hamt_remove(&index->levels, &index->edit, level->item.hash, level->item.key);
    mem_free(level);
}

static void remove_unused(struct retained_index *index, struct level *level)
{
    while (level && level->pins == 0 && level->facts.size_bytes == 0 &&
           list_is_empty(&level->children)) {
        struct level *parent = level->parent;
        remove_level(index, level);
        level = parent;
    }
}

struct retained_facts retained_index_set(struct retained_index *index, const struct vhost *vhost,
                                         struct str key, const struct retained_facts *facts)
{
    struct level *level = ensure_key(index, vhost, key);
    struct retained_facts before = level->facts;

    set_facts(index, level, facts);
    remove_unused(index, level);
    return before;
}

void retained_index_list_vhosts(const struct retained_index *index, struct ring *vhosts)
{
    LIST_FOR_EACH (link, &index->roots)
        *RING_PUSH(vhosts, const struct vhost *) = level_at(link)->vhost;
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
    /* What children must match, by their parent's depth. No data: the pattern has ended. */
    struct str wanted[DEPTH_MAX + 1];
    uint32_t depth; /* 0: the root */
};

static void split_pattern(struct walk *walk, struct str pattern)
{
    struct str wanted = STR("");

    for (size_t depth = 0; depth < ARRAY_LEN(walk->wanted); depth++) {
        if (!str_equals(wanted, STR("#")))
            wanted = pattern.data ? mqtt_key_next_level(&pattern) : str_of(NULL, 0);
        if (wanted.data && depth + 1 == DEPTH_MAX)
            wanted = STR("#"); /* The subscriber compares the rest of the topic. */
        walk->wanted[depth] = wanted;
    }
}

static bool is_wildcard(struct str wanted)
{
    return str_equals(wanted, STR("#")) || str_equals(wanted, STR("*"));
}

static struct level *first_child(const struct walk *walk, struct level *level)
{
    struct str wanted = walk->wanted[walk->depth];

    if (!wanted.data || list_is_empty(&level->children))
        return NULL;
    return is_wildcard(wanted) ? level_at(level->children.next)
                               : find_level(walk->index, level, wanted);
}

/* Depth first. NULL: the walk has ended. */
static struct level *next_level(struct walk *walk, struct level *level)
{
    struct level *child = first_child(walk, level);

    if (child) {
        walk->depth++;
        return child;
    }
    for (; level->parent; level = level->parent, walk->depth--)
        if (is_wildcard(walk->wanted[walk->depth - 1]) &&
            level->sibling.next != &level->parent->children)
            return level_at(level->sibling.next);
    return NULL;
}

static void visit_level(const struct level *level, retained_visit *visit, void *context)
{
    char path[UINT8_MAX + 1]; /* filled from its end: each level with a dot before it */
    size_t start = sizeof path;

    if (level->short_form) {
        visit(context, level->short_form->item.key, &level->facts);
        return;
    }
    for (const struct level *at = level; at->parent; at = at->parent) {
        start -= at->item.key.len;
        memcpy(path + start, at->name, at->item.key.len);
        path[--start] = '.';
    }
    visit(context, str_of(path + start + 1, sizeof path - start - 1), &level->facts);
}

static void move_cursor(struct retained_index *index, struct retained_cursor *cursor,
                        struct level *to)
{
    if (to)
        to->pins++;
    if (cursor->next)
        cursor->next->pins--;
    remove_unused(index, cursor->next);
    cursor->next = to;
}

bool retained_index_continue(struct retained_index *index, struct retained_cursor *cursor,
                             uint64_t steps, retained_visit *visit, void *context)
{
    struct level *level = cursor->next ? cursor->next : find_level(index, cursor->vhost, STR(""));
    struct walk walk = {.index = index, .depth = cursor->depth};

    split_pattern(&walk, cursor->pattern);
    for (; level && steps > 0; level = next_level(&walk, level), steps--) {
        struct str wanted = walk.wanted[walk.depth];
        if (level->facts.size_bytes > 0 && (!wanted.data || str_equals(wanted, STR("#"))))
            visit_level(level, visit, context);
    }
    cursor->depth = walk.depth;
    move_cursor(index, cursor, level);
    return level != NULL;
}
