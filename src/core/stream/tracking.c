/* SPDX-License-Identifier: Apache-2.0 */
/* Clients choose the names, so they are in a balanced tree: no choice of names makes that slow. */
#include "core/stream/tracking.h"

#include "base/bug.h"
#include "base/mem.h"
#include "core/sender.h"

#include <search.h>

/* What the tree and the heap add to each name. */
#define OVERHEAD_BYTES 48U

static int compare(const void *left, const void *right)
{
    const struct tracked *a = left;
    const struct tracked *b = right;

    if (a->kind != b->kind)
        return (int)a->kind - (int)b->kind;
    if (a->kind == TRACKED_SENDER)
        return memcmp(a->name.data, b->name.data, TRACKED_SOURCE_BYTES);
    return str_compare(a->name, b->name);
}

static struct tracked *find(const struct tracking *tracking, const struct tracked *key)
{
    struct tracked **node = tfind(key, &tracking->tree, compare);
    return node ? *node : NULL;
}

const struct tracked *tracking_find(const struct tracking *tracking, enum tracked_kind kind,
                                    struct str name)
{
    return find(tracking, &(struct tracked){.kind = kind, .name = name});
}

const struct tracked *tracking_find_evicted(const struct tracking *tracking, enum tracked_kind kind,
                                            struct str name)
{
    if (tracking->counts[kind] < TRACKING_NAMES_MAX || tracking_find(tracking, kind, name))
        return NULL;
    return CONTAINER_OF(tracking->by_age[kind].next, struct tracked, link);
}

static size_t bytes_of(const struct tracked *tracked)
{
    return sizeof *tracked + tracked->name.len + OVERHEAD_BYTES;
}

static void forget_oldest(struct tracking *tracking, enum tracked_kind kind)
{
    struct tracked *oldest = CONTAINER_OF(tracking->by_age[kind].next, struct tracked, link);

    list_remove(&oldest->link);
    (void)tdelete(oldest, &tracking->tree, compare);
    tracking->counts[kind]--;
    *tracking->bytes -= bytes_of(oldest);
    tracking->own_bytes -= bytes_of(oldest);
    mem_free(oldest);
}

static struct tracked *add(struct tracking *tracking, const struct tracked *key)
{
    struct tracked *tracked = mem_alloc(sizeof *tracked + key->name.len);
    char *text = (char *)(tracked + 1);
    void *node;

    if (tracking->counts[key->kind] == TRACKING_NAMES_MAX)
        forget_oldest(tracking, key->kind);
    *tracked = (struct tracked){.kind = key->kind, .name = str_place(key->name, &text)};
    list_init(&tracked->link);
    node = tsearch(tracked, &tracking->tree, compare);
    BUG_ON(!node, "out of memory");
    tracking->counts[key->kind]++;
    *tracking->bytes += bytes_of(tracked);
    tracking->own_bytes += bytes_of(tracked);
    return tracked;
}

static void set(struct tracking *tracking, const struct tracked *entry)
{
    struct tracked *tracked = find(tracking, entry);

    if (!tracked)
        tracked = add(tracking, entry);
    else if (entry->kind == TRACKED_SENDER)
        memcpy(tracked + 1, entry->name.data, entry->name.len);
    tracked->value = entry->value;
    list_remove(&tracked->link);
    list_push_back(&tracking->by_age[entry->kind], &tracked->link);
}

void tracking_apply(struct tracking *tracking, struct str trailer)
{
    struct cursor in = cursor_of_str(trailer);

    while (cursor_left(&in) > 0) {
        struct tracked entry = {.kind = cursor_u8(&in)};
        entry.name = cursor_shortstr(&in);
        entry.value = cursor_u64(&in);
        if (in.failed || entry.kind >= TRACKED_ALL_KINDS ||
            (entry.kind == TRACKED_SENDER && entry.name.len != sizeof(struct sender_id)))
            return;
        set(tracking, &entry);
    }
}

void tracked_write(struct writer *w, const struct tracked *tracked)
{
    writer_u8(w, (uint8_t)tracked->kind);
    writer_shortstr(w, tracked->name);
    writer_u64(w, tracked->value);
}

void tracking_emit(const struct tracking *tracking, void (*each)(void *context, struct str trailer),
                   void *context)
{
    uint8_t trailer[TRACKING_EMIT_MAX];
    struct writer w = writer_of(trailer, sizeof trailer);

    for (size_t kind = 0; kind < TRACKED_ALL_KINDS; kind++)
        LIST_FOR_EACH (link, &tracking->by_age[kind]) {
            tracked_write(&w, CONTAINER_OF(link, struct tracked, link));
            if (writer_len(&w) + TRACKING_ENTRY_MAX <= sizeof trailer &&
                link->next != &tracking->by_age[kind])
                continue;
            each(context, writer_text(&w));
            w = writer_of(trailer, sizeof trailer);
        }
}

void tracking_init(struct tracking *tracking, uint64_t *bytes)
{
    *tracking = (struct tracking){.bytes = bytes};
    for (size_t kind = 0; kind < TRACKED_ALL_KINDS; kind++)
        list_init(&tracking->by_age[kind]);
}

void tracking_clear(struct tracking *tracking)
{
    for (enum tracked_kind kind = 0; kind < TRACKED_ALL_KINDS; kind++)
        while (tracking->counts[kind] > 0)
            forget_oldest(tracking, kind);
}
