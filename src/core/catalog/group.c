/* SPDX-License-Identifier: Apache-2.0 */
/* Groups as values and as bytes. Layout, big-endian:
 *
 *     group    | revision u64 | epoch u32 | leader u32 | its run u64 | flags u8 | claim | count u8 | member ... |
 *     claim    | node u32 | term u64 | end u64 |
 *     member   | node u32 | u8: bit 0 is joining, 1 is unchecked (since 0.8.0) | copy u64 |
 *     flags    bit 0 allows unsynced, 1 is moving, 2 was handed over, 3 a claim is made, 4 is ending,
 *             5 is growing (since 0.8.0), 6 has expired and 7 is new (both since 0.12.0) */
#include "core/catalog/group.h"

#define FIXED_BYTES 46U
#define MEMBER_BYTES 13U

enum {
    ALLOWS_UNSYNCED = 1,
    IS_MOVING = 2,
    WAS_HANDED_OVER = 4,
    HAS_CLAIM = 8,
    IS_ENDING = 16,
    IS_GROWING = 32,
    HAS_EXPIRED = 64,
    IS_NEW = 128
};

enum { IS_JOINING = 1, IS_UNCHECKED = 2, MEMBER_FLAGS = 3 };

/* group->count: it is no member. */
static uint32_t index_of(const struct replica_group *group, uint32_t node)
{
    uint32_t i = 0;

    while (i < group->count && group->members[i].node != node)
        i++;
    return i;
}

const struct group_member *group_find(const struct replica_group *group, uint32_t node)
{
    uint32_t i = index_of(group, node);
    return i < group->count ? &group->members[i] : NULL;
}

bool group_add(struct replica_group *group, uint32_t node, bool is_joining)
{
    if (group->count == GROUP_MEMBERS_MAX || group_find(group, node))
        return false;
    group->members[group->count++] = (struct group_member){.node = node, .is_joining = is_joining};
    return true;
}

void group_remove(struct replica_group *group, uint32_t node)
{
    uint32_t i = index_of(group, node);

    if (i == group->count)
        return;
    for (group->count--; i < group->count; i++)
        group->members[i] = group->members[i + 1];
}

void group_set_copy(struct replica_group *group, uint32_t node, uint64_t copy)
{
    uint32_t i = index_of(group, node);

    if (i == group->count)
        return;
    group->members[i].copy = copy;
    if (copy != 0)
        group->members[i].is_joining = false;
}

uint64_t group_copy_of(const struct replica_group *group, uint32_t node)
{
    const struct group_member *member = group_find(group, node);
    return member ? member->copy : 0;
}

uint32_t group_in_sync_count(const struct replica_group *group)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < group->count; i++)
        count += group->members[i].copy != 0;
    return count;
}

uint32_t group_majority(const struct replica_group *group)
{
    return group_majority_with(group, 0);
}

uint32_t group_majority_with(const struct replica_group *group, uint32_t witnesses)
{
    uint32_t voters = witnesses;

    for (uint32_t i = 0; i < group->count; i++)
        voters += !group->members[i].is_joining;
    return voters / 2 > witnesses ? voters / 2 + 1 - witnesses : 1;
}

/* A mirror that is not in sync must neither lead a quorum queue, nor make its publishers wait for a majority. */
void group_convert(struct replica_group *group, bool to_quorum)
{
    group->revision++;
    group->is_growing = to_quorum;
    group->is_new = false;
    group->allows_unsynced = false;
    group->claim = (struct group_claim){0};
    for (uint32_t i = 0; i < group->count; i++)
        group->members[i].is_joining = to_quorum && group->members[i].copy == 0;
}

/* By their bytes: the structs have padding. */
bool group_equals(const struct replica_group *a, const struct replica_group *b)
{
    uint8_t bytes[2][FIXED_BYTES + GROUP_MEMBERS_MAX * MEMBER_BYTES];
    struct writer first = writer_of(bytes[0], sizeof bytes[0]);
    struct writer second = writer_of(bytes[1], sizeof bytes[1]);

    group_write(&first, a);
    group_write(&second, b);
    return a->count == b->count && memcmp(bytes[0], bytes[1], writer_len(&first)) == 0;
}

/* ---- bytes ---- */

size_t group_size(const struct replica_group *group)
{
    return FIXED_BYTES + group->count * MEMBER_BYTES;
}

void group_write(struct writer *w, const struct replica_group *group)
{
    writer_u64(w, group->revision);
    writer_u32(w, group->epoch);
    writer_u32(w, group->leader);
    writer_u64(w, group->leader_run);
    writer_u8(w,
              (uint8_t)((group->allows_unsynced ? ALLOWS_UNSYNCED : 0) |
                        (group->is_moving ? IS_MOVING : 0) |
                        (group->was_handed_over ? WAS_HANDED_OVER : 0) |
                        (group->is_ending ? IS_ENDING : 0) | (group->is_growing ? IS_GROWING : 0) |
                        (group->has_expired ? HAS_EXPIRED : 0) | (group->is_new ? IS_NEW : 0) |
                        (group->claim.is_made ? HAS_CLAIM : 0)));
    writer_u32(w, group->claim.node);
    writer_u64(w, group->claim.term);
    writer_u64(w, group->claim.end);
    writer_u8(w, (uint8_t)group->count);
    for (uint32_t i = 0; i < group->count; i++) {
        writer_u32(w, group->members[i].node);
        writer_u8(w, (uint8_t)((group->members[i].is_joining ? IS_JOINING : 0) |
                               (group->members[i].is_unchecked ? IS_UNCHECKED : 0)));
        writer_u64(w, group->members[i].copy);
    }
}

static void read_member(struct cursor *in, struct replica_group *group)
{
    uint32_t node = cursor_u32(in);
    uint8_t flags = cursor_u8(in);
    uint64_t copy = cursor_u64(in);

    if (flags > MEMBER_FLAGS || !group_add(group, node, flags & IS_JOINING)) {
        in->failed = true;
        return;
    }
    group->members[group->count - 1].is_unchecked = flags & IS_UNCHECKED;
    group->members[group->count - 1].copy = copy;
}

void group_read(struct cursor *in, struct replica_group *out)
{
    uint8_t flags;

    *out = (struct replica_group){.revision = cursor_u64(in)};
    out->epoch = cursor_u32(in);
    out->leader = cursor_u32(in);
    out->leader_run = cursor_u64(in);
    flags = cursor_u8(in);
    out->allows_unsynced = flags & ALLOWS_UNSYNCED;
    out->is_moving = flags & IS_MOVING;
    out->was_handed_over = flags & WAS_HANDED_OVER;
    out->is_ending = flags & IS_ENDING;
    out->has_expired = flags & HAS_EXPIRED;
    out->is_growing = flags & IS_GROWING;
    out->is_new = flags & IS_NEW;
    out->claim.is_made = flags & HAS_CLAIM;
    out->claim.node = cursor_u32(in);
    out->claim.term = cursor_u64(in);
    out->claim.end = cursor_u64(in);
    for (uint32_t left = cursor_u8(in); left > 0 && !in->failed; left--)
        read_member(in, out);
}
