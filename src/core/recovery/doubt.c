/* SPDX-License-Identifier: Apache-2.0 */
/* A record that no checksum vouches for must fit what is known of its queue.
 *
 * A wrong sequence number or position would make the replay ignore the whole records behind it, so both may leap only as far
 * as lost records explain. A record that may be hit is taken only if it adds something. One that was searched for may be a
 * client's bytes, so it must name a sequence number, and never changes the catalog. */
#include "core/recovery/doubt.h"

#include "core/lane_key.h"
#include "core/stream/change.h"
#include "core/stream/state.h"
#include "storage/log/salvage.h"
#include "storage/stream/chunk.h"

/* No record with a sequence number is shorter. */
#define SEQUENCED_BYTES_MIN 32U
/* Transient messages, queues and transactions take numbers and leave no records. So many are believed. */
#define UNLOGGED_MAX (1U << 20)
#define BODY_IN_ENQUEUE (RECORD_COMMAND_BYTES + 16U)
#define IMAGE_LENGTH_IN_REF (RECORD_COMMAND_BYTES + 24U)
/* No node counts so many messages or transactions. */
#define COUNT_MAX (UINT64_C(1) << 48)

/* ---- is it a record? ---- */

static bool check_crc(uint32_t difference, struct record_check *out)
{
    *out = (struct record_check){true, difference != 0, difference};
    return true;
}

static bool inspect_body(const uint8_t *at, uint32_t bytes, struct record_check *out)
{
    uint32_t difference;

    return record_body_compare(at, bytes, &difference) == 0 && check_crc(difference, out);
}

/* Only a chunk in one piece can be checked here. The replay of its stream checks the others. */
static bool inspect_stream(struct str payload, struct record_check *out)
{
    struct tape_change change;

    if (tape_change_read(payload, &change) != 0)
        return false;
    out->is_checked = change.kind == CHANGE_PIECE && change.numbers[1] == change.bytes.len;
    out->is_hit = out->is_checked && !chunk_is_whole(change.bytes, change.numbers[0]);
    return true;
}

/* No checksum covers these small records, but zeros or garbage over their ends show. */
static bool is_reference(const uint8_t *payload, uint32_t bytes)
{
    return bytes == RECORD_REF_BYTES && load_u32(payload + IMAGE_LENGTH_IN_REF) != 0 &&
           load_u32(payload + bytes - 4) == 0;
}

static bool is_count(const uint8_t *at)
{
    return load_u64(at) > 0 && load_u64(at) < COUNT_MAX;
}

static bool inspect(const struct record_header *header, const uint8_t *payload,
                    struct record_check *out)
{
    uint32_t bytes = header->bytes;

    if (header->kind == 0 || header->kind >= ARRAY_LEN(record_versions) ||
        header->version < FORMAT_FIRST || header->version > FORMAT_NEWEST || bytes == 0)
        return false;
    switch (header->kind) {
    case RECORD_ENQUEUE:
        return bytes > BODY_IN_ENQUEUE &&
               inspect_body(payload + BODY_IN_ENQUEUE, bytes - BODY_IN_ENQUEUE, out);
    case RECORD_BODY:
        return inspect_body(payload, bytes, out);
    case RECORD_CHUNK:
        return bytes > RECORD_CHUNK_FIXED && check_crc(record_chunk_compare(payload, bytes), out);
    case RECORD_PAGE:
        return bytes >= RECORD_PAGE_FIXED && check_crc(record_page_compare(payload, bytes), out);
    case RECORD_STREAM:
        return inspect_stream(str_of(payload, bytes), out);
    case RECORD_ENQUEUE_REF:
        return is_reference(payload, bytes);
    case RECORD_SETTLE:
        return bytes == RECORD_COMMAND_BYTES + 16 && is_count(payload + bytes - 8);
    case RECORD_LANE_KEY: /* Its flags come last, and only persistent keys are stored. */
        return bytes == RECORD_COMMAND_BYTES + LANE_KEY_BYTES &&
               (payload[bytes - 1] & LANE_KEY_PERSISTENT);
    case RECORD_COMMIT:
        return bytes == 8 && is_count(payload);
    default:
        return true;
    }
}

/* ---- does it fit? ---- */

static bool may_follow(uint64_t last, uint64_t sequence, const struct record_doubt *doubt)
{
    return sequence <= last + 1 + doubt->lost_bytes / SEQUENCED_BYTES_MIN;
}

static bool is_near_transaction(const struct recovery *recovery, uint64_t transaction)
{
    return transaction <= recovery->last_transaction + UNLOGGED_MAX;
}

/* In all but a SPAN, a position follows the command. */
static bool command_fits(const struct recovery *recovery, enum record_kind kind, struct cursor *in,
                         const struct record_doubt *doubt)
{
    static const struct recovered_queue unseen;
    const struct record_command command = record_command_read(in);
    const struct recovered_queue *lane = recovery_find(recovery, command.incarnation);
    uint64_t position = kind == RECORD_SPAN ? 0 : cursor_u64(in);
    uint64_t leap;

    if (!lane && (command.incarnation & LANE_REST) > recovery->last_incarnation + UNLOGGED_MAX)
        return false;
    lane = lane ? lane : &unseen;
    if (in->failed || command.sequence <= lane->sequence ||
        !may_follow(lane->sequence, command.sequence, doubt) ||
        !is_near_transaction(recovery, command.transaction))
        return false;
    if (doubt->may_be_hit && lane->sequence > 0 && command.epoch != lane->epoch)
        return false;
    leap = doubt->may_be_hit ? command.sequence - lane->sequence - 1 : UNLOGGED_MAX;
    return position <= MAX(lane->tail, lane->named) + leap;
}

/* Zeros that begin within a reference cannot have reached its position or its message: is_reference has seen a length
 * behind those. */
static bool reference_fits(const struct recovery *recovery, struct cursor *in,
                           struct record_doubt doubt)
{
    doubt.may_be_hit &= !doubt.is_before_padding;
    return !doubt.may_be_hit && command_fits(recovery, RECORD_ENQUEUE_REF, in, &doubt);
}

static bool change_fits(const struct recovery *recovery, struct str payload,
                        const struct record_doubt *doubt)
{
    struct tape_change change;

    if (tape_change_read(payload, &change) != 0 ||
        (doubt->may_be_hit && change.kind != CHANGE_PIECE))
        return false;
    return may_follow(stream_replay_last_sequence(recovery->streams, change.incarnation),
                      change.sequence, doubt);
}

static bool admits(void *context, const struct record_header *header, const uint8_t *payload,
                   const struct record_doubt *doubt)
{
    const struct recovery *recovery = context;
    struct cursor in = cursor_of(payload, header->bytes);

    switch (header->kind) {
    case RECORD_ENQUEUE:
    case RECORD_HOLD:
        return command_fits(recovery, header->kind, &in, doubt);
    case RECORD_ENQUEUE_REF:
        return reference_fits(recovery, &in, *doubt);
    case RECORD_SETTLE:
    case RECORD_EXPIRE:
    case RECORD_RETURN:
    case RECORD_RETIRE:
    case RECORD_SPAN:
    case RECORD_RECEIPT:
    case RECORD_LANE_KEY:
        return !doubt->may_be_hit && command_fits(recovery, header->kind, &in, doubt);
    case RECORD_STREAM:
        return change_fits(recovery, str_of(payload, header->bytes), doubt);
    case RECORD_COMMIT:
        return is_near_transaction(recovery, cursor_u64(&in));
    default:
        return !doubt->may_be_hit && !doubt->was_searched;
    }
}

void recovery_salvage_from(struct recovery *recovery, struct log *log)
{
    recovery->log = log;
    log_set_salvage_rules(log, &(struct salvage_rules){inspect, admits, recovery});
}
