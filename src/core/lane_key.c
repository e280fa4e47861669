/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and reads a lane's key in the layout that record.h describes. */
#include "core/lane_key.h"

void lane_key_write(struct writer *w, const struct lane_key *key, uint64_t wall_offset_ms)
{
    writer_u64(w, key->position);
    writer_u64(w, key->word[0]);
    writer_u64(w, key->word[1]);
    writer_u64(w, (uint64_t)key->order + (key->kind == LANE_KEY_ID ? wall_offset_ms : 0));
    writer_u8(w, key->kind);
    writer_u8(w, key->flags);
}

struct lane_key lane_key_read(struct cursor *in)
{
    struct lane_key key = {.position = cursor_u64(in)};

    key.word[0] = cursor_u64(in);
    key.word[1] = cursor_u64(in);
    key.order = (int64_t)cursor_u64(in);
    key.kind = cursor_u8(in);
    key.flags = cursor_u8(in);
    in->failed |= key.kind >= LANE_KEY_KINDS;
    return key;
}
