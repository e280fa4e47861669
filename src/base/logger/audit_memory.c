/* SPDX-License-Identifier: Apache-2.0 */
/* A list of series is enough: each has at least one line, and the memory holds a few thousand lines. */
#include "base/logger/audit_memory.h"

#include "base/mem.h"

/* Sizes are compared in such steps. Among many small owners, and among an owner's rare actions, the oldest line goes. */
#define STEP_BYTES (8U * 1024U)

struct audit_line {
    struct audit_line *newer;
    uint64_t number;
    size_t len;
    char text[];
};

/* Freed by: drop_oldest, with the owner's last line. */
struct audit_owner {
    uint64_t hash;
    size_t bytes;
};

/* The lines of one action of one owner; never empty. Freed by: drop_oldest. */
struct audit_series {
    struct audit_series *next;
    struct audit_owner *owner;
    uint64_t action;
    struct audit_line *oldest;
    struct audit_line *newest;
    size_t bytes;
};

static struct audit_series *open_series(struct audit_memory *memory, uint64_t hash, uint64_t action)
{
    struct audit_owner *owner = NULL;
    struct audit_series *series;

    for (series = memory->first; series; series = series->next) {
        if (series->owner->hash != hash)
            continue;
        if (series->action == action)
            return series;
        owner = series->owner;
    }
    if (!owner) {
        owner = mem_alloc(sizeof *owner);
        *owner = (struct audit_owner){.hash = hash};
    }
    series = mem_alloc(sizeof *series);
    *series = (struct audit_series){.next = memory->first, .owner = owner, .action = action};
    memory->first = series;
    return series;
}

static bool loses_before(const struct audit_series *a, const struct audit_series *b)
{
    if (a->owner->bytes / STEP_BYTES != b->owner->bytes / STEP_BYTES)
        return a->owner->bytes > b->owner->bytes;
    if (a->bytes / STEP_BYTES != b->bytes / STEP_BYTES)
        return a->bytes > b->bytes;
    return a->oldest->number < b->oldest->number;
}

static void drop_oldest(struct audit_memory *memory, struct audit_series **link)
{
    struct audit_series *series = *link;
    struct audit_line *line = series->oldest;

    series->oldest = line->newer;
    series->bytes -= line->len + 1;
    series->owner->bytes -= line->len + 1;
    memory->bytes -= line->len + 1;
    mem_free(line);
    if (series->oldest)
        return;
    *link = series->next;
    if (series->owner->bytes == 0)
        mem_free(series->owner);
    mem_free(series);
}

static void make_room(struct audit_memory *memory, size_t bytes)
{
    while (memory->first && memory->bytes + bytes > AUDIT_MEMORY_BYTES) {
        struct audit_series **loser = &memory->first;
        for (struct audit_series **link = &(*loser)->next; *link; link = &(*link)->next)
            if (loses_before(*link, *loser))
                loser = link;
        drop_oldest(memory, loser);
    }
}

void audit_memory_add(struct audit_memory *memory, uint64_t owner, uint64_t action, struct str line)
{
    struct audit_line *kept = mem_alloc(sizeof *kept + line.len);
    struct audit_series *series;

    *kept = (struct audit_line){.number = ++memory->added, .len = line.len};
    memcpy(kept->text, line.data, line.len);
    make_room(memory, line.len + 1);
    series = open_series(memory, owner, action);
    if (series->oldest)
        series->newest->newer = kept;
    else
        series->oldest = kept;
    series->newest = kept;
    series->bytes += line.len + 1;
    series->owner->bytes += line.len + 1;
    memory->bytes += line.len + 1;
}

void audit_memory_copy(const struct audit_memory *memory, char **at)
{
    for (const struct audit_series *series = memory->first; series; series = series->next) {
        for (const struct audit_line *line = series->oldest; line; line = line->newer) {
            (void)str_place(str_of(line->text, line->len), at);
            *(*at)++ = '\n';
        }
    }
}
