/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and reads the records of streams. */
#include "core/stream/change.h"

#include "base/err.h"
#include "core/record.h"

#define FIXED_BYTES 17U

static const uint8_t number_counts[CHANGE_KINDS] = {
    [CHANGE_PIECE] = 3, [CHANGE_STORED] = 8,      [CHANGE_TRIMMED] = 1,    [CHANGE_CUT] = 1,
    [CHANGE_RESET] = 2, [CHANGE_NAMED] = 1,       [CHANGE_TERM] = 2,       [CHANGE_REFERENCE] = 3,
    [CHANGE_END] = 2,   [CHANGE_TRANSACTION] = 2, [CHANGE_RENUMBERED] = 1, [CHANGE_FILED] = 9,
};

uint8_t tape_change_format(const struct tape_change *change)
{
    if (change->kind >= CHANGE_FILED)
        return 9;
    return change->kind >= CHANGE_TRANSACTION ? 8 : record_versions[RECORD_STREAM];
}

uint32_t tape_change_size(const struct tape_change *change)
{
    return FIXED_BYTES + 8U * number_counts[change->kind] + (uint32_t)change->bytes.len;
}

void tape_change_write(uint8_t *payload, const struct tape_change *change)
{
    struct writer w = writer_of(payload, tape_change_size(change));

    writer_u64(&w, change->incarnation);
    writer_u64(&w, change->sequence);
    writer_u8(&w, (uint8_t)change->kind);
    for (size_t i = 0; i < number_counts[change->kind]; i++)
        writer_u64(&w, change->numbers[i]);
    writer_str(&w, change->bytes);
}

int tape_change_read(struct str payload, struct tape_change *out)
{
    struct cursor in = cursor_of_str(payload);

    *out = (struct tape_change){.incarnation = cursor_u64(&in)};
    out->sequence = cursor_u64(&in);
    out->kind = cursor_u8(&in);
    if (out->kind == 0 || out->kind >= CHANGE_KINDS)
        return ERR_CORRUPT;
    for (size_t i = 0; i < number_counts[out->kind]; i++)
        out->numbers[i] = cursor_u64(&in);
    out->bytes = cursor_str(&in, cursor_left(&in));
    return in.failed ? ERR_CORRUPT : 0;
}
