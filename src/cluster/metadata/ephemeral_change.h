/* SPDX-License-Identifier: Apache-2.0 */
/* Changes of ephemeral queues as bytes: what their node tells the other nodes directly, without etcd. */
#ifndef TOKKI_CLUSTER_EPHEMERAL_CHANGE_H
#define TOKKI_CLUSTER_EPHEMERAL_CHANGE_H

#include "core/catalog/command_codec.h"

/* A queue or a binding with longer arguments is not ephemeral, so every change fits in one frame of a link. */
#define EPHEMERAL_ARGUMENTS_MAX (64U * 1024U)

enum ephemeral_step {
    EPHEMERAL_COMMAND,
    EPHEMERAL_CONTINUATION, /* a command that readers must see together with the one before */
    EPHEMERAL_SET_END,      /* no command: those before it were all that the node has */
    EPHEMERAL_STEPS,
};

struct ephemeral_change {
    enum ephemeral_step step;
    uint64_t
        number;     /* rises with each change of its node; all of a set have that of the last one */
    uint64_t place; /* how far that node had applied the agreement */
    struct catalog_command command;
};

/* Encoded changes, each a long string. All 0: empty. Owner: who embeds it. Freed by: mem_free(changes.bytes). */
struct ephemeral_changes {
    uint8_t *bytes;
    size_t len;
    size_t capacity;
};

void ephemeral_changes_add(struct ephemeral_changes *changes,
                           const struct ephemeral_change *change);
void ephemeral_changes_add_encoded(struct ephemeral_changes *changes, struct str change);

/* Each cursor_longstr returns one encoded change. */
static inline struct cursor ephemeral_changes_cursor(const struct ephemeral_changes *changes)
{
    return cursor_of(changes->bytes, changes->len);
}

/* As catalog_command_decode. The command comes with `is_ephemeral` set. */
MUST_CHECK int ephemeral_change_decode(struct str bytes, struct ephemeral_change *out,
                                       struct catalog_command_scratch *scratch);

#endif
