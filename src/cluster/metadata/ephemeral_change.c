/* SPDX-License-Identifier: Apache-2.0 */
/* Layout, big-endian:
 *
 *     | step u8 | number u64 | place u64 | incarnation of a binding's exchange u64 | proposal (proposal.c) |
 *
 * The end of a set has no proposal. */
#include "cluster/metadata/ephemeral_change.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/err.h"
#include "cluster/metadata/proposal.h"

#define HEADER_BYTES 25U

/* Returns the room for a change of `size` bytes, which the caller fills. */
static struct writer append(struct ephemeral_changes *changes, size_t size)
{
    struct writer w;

    ARRAY_RESERVE(changes->bytes, changes->capacity, changes->len + 4 + size, 256);
    w = writer_of(changes->bytes + changes->len, 4 + size);
    changes->len += 4 + size;
    writer_u32(&w, (uint32_t)size);
    return w;
}

void ephemeral_changes_add(struct ephemeral_changes *changes, const struct ephemeral_change *change)
{
    const struct catalog_command *command = &change->command;
    bool has_command = change->step != EPHEMERAL_SET_END;
    struct writer w = append(changes, HEADER_BYTES + (has_command ? proposal_size(command) : 0));

    writer_u8(&w, (uint8_t)change->step);
    writer_u64(&w, change->number);
    writer_u64(&w, change->place);
    writer_u64(&w, command->kind == CATALOG_BIND ? command->binding.source_incarnation : 0);
    if (has_command)
        proposal_encode(command, &w);
    BUG_ON(w.failed, "an ephemeral command of kind %u cannot be written", command->kind);
}

void ephemeral_changes_add_encoded(struct ephemeral_changes *changes, struct str change)
{
    struct writer w = append(changes, change.len);

    writer_str(&w, change);
}

static bool can_be_ephemeral(const struct catalog_command *command)
{
    switch (command->kind) {
    case CATALOG_QUEUE_DECLARE:
        return command->queue_declare.exclusive &&
               incarnation_is_ephemeral(command->queue_declare.incarnation);
    case CATALOG_QUEUES_DELETE:
        return true;
    case CATALOG_BIND:
    case CATALOG_UNBIND:
        return command->binding.kind == DESTINATION_QUEUE;
    default:
        return false;
    }
}

int ephemeral_change_decode(struct str bytes, struct ephemeral_change *out,
                            struct catalog_command_scratch *scratch)
{
    struct cursor in = cursor_of_str(bytes);
    unsigned step = cursor_u8(&in);
    uint64_t source;

    *out = (struct ephemeral_change){.number = cursor_u64(&in)};
    out->place = cursor_u64(&in);
    source = cursor_u64(&in);
    if (in.failed || step >= EPHEMERAL_STEPS)
        return ERR_CORRUPT;
    out->step = (enum ephemeral_step)step;
    if (step == EPHEMERAL_SET_END)
        return cursor_is_done(&in) && source == 0 ? 0 : ERR_CORRUPT;
    if (proposal_decode(cursor_str(&in, cursor_left(&in)), &out->command, scratch) != 0 ||
        !can_be_ephemeral(&out->command) || (source != 0) != (out->command.kind == CATALOG_BIND))
        return ERR_CORRUPT;
    out->command.is_ephemeral = true;
    if (source != 0)
        out->command.binding.source_incarnation = source;
    return 0;
}
