/* SPDX-License-Identifier: Apache-2.0 */
/* Proton gives the session channel 0 and the link handle 0, and starts the counters of both at 0. */
#include "links/client/amqp10_sender.h"

#include "base/mem.h"
#include "io/block.h"
#include "io/stream.h"

/* A shorter payload is copied behind its head, so that many frames leave as one piece. */
#define COPIED_BYTES_MAX 256U

struct unsent_message {
    struct block *block;
    uint32_t len;
};

static void drop_first(struct amqp10_sender *self)
{
    block_unref(self->stream->shard, RING_AT(&self->unsent, struct unsent_message, 0)->block, 1);
    ring_pop(&self->unsent);
    self->sent_bytes = 0;
}

static void write_payload(struct amqp10_sender *self, struct block *block, uint32_t len)
{
    if (len <= COPIED_BYTES_MAX) {
        stream_write(self->stream, block->data + self->sent_bytes, len);
    } else {
        block_ref(block, 1);
        stream_write_block(self->stream, block, block->data + self->sent_bytes, len);
    }
    self->sent_bytes += len;
}

static void write_transfer(struct amqp10_sender *self)
{
    const struct unsent_message *message = RING_AT(&self->unsent, struct unsent_message, 0);
    uint32_t left = message->len - self->sent_bytes;
    uint32_t len = MIN(left, self->frame_max - TRANSFER_HEAD_BYTES);

    if (self->sent_bytes == 0) {
        self->credit--;
        self->deliveries++;
        if (!self->is_presettled)
            *RING_PUSH(&self->unsettled, bool) = true;
    }
    self->window--;
    self->transfers++;
    frame_put_transfer(stream_reserve(self->stream, TRANSFER_HEAD_BYTES),
                       &(struct transfer){.id = (uint32_t)(self->deliveries - 1),
                                          .payload_bytes = len,
                                          .is_settled = self->is_presettled,
                                          .has_more = len < left});
    stream_commit(self->stream, TRANSFER_HEAD_BYTES);
    write_payload(self, message->block, len);
    if (len == left)
        drop_first(self);
}

static void write_transfers(struct amqp10_sender *self)
{
    while (self->unsent.count > 0 && self->window > 0 && (self->sent_bytes > 0 || self->credit > 0))
        write_transfer(self);
}

void amqp10_sender_send(struct amqp10_sender *sender, struct block *block, uint32_t len)
{
    *RING_PUSH(&sender->unsent, struct unsent_message) = (struct unsent_message){block, len};
    write_transfers(sender);
}

uint64_t amqp10_sender_unsent_bytes(const struct amqp10_sender *sender)
{
    uint64_t bytes = sender->stream->out_bytes;

    for (uint32_t i = 0; i < sender->unsent.count; i++)
        bytes += RING_AT(&sender->unsent, struct unsent_message, i)->len;
    return bytes - sender->sent_bytes;
}

/* A server whose counter is ahead of ours has nothing in flight, and must not stall the link. */
static uint32_t left_of(const struct frame *flow, unsigned granted_field, unsigned seen_field,
                        uint32_t count)
{
    uint32_t seen = frame_number(flow, seen_field);

    return allowance_left(frame_number(flow, granted_field),
                          count - seen > INT32_MAX ? count : seen, count);
}

static void take_flow(struct amqp10_sender *self, const struct frame *flow)
{
    self->window = left_of(flow, FLOW_INCOMING_WINDOW, FLOW_NEXT_INCOMING, self->transfers);
    if (frame_has(flow, FLOW_HANDLE))
        self->credit = left_of(flow, FLOW_CREDIT, FLOW_DELIVERY_COUNT, (uint32_t)self->deliveries);
    write_transfers(self);
}

static void write_settlement(struct amqp10_sender *self, uint32_t id, enum composite outcome)
{
    uint8_t bytes[FRAME_SIZE_MIN];
    struct str frame = frame_of_disposition(
        bytes, 0, &(struct disposition){.first = id, .count = 1, .outcome = outcome});

    stream_write(self->stream, frame.data, frame.len);
}

/* The range may wrap, and may include ids that are settled or were never used. `settled` may send more messages. */
static void take_disposition(struct amqp10_sender *self, const struct frame *frame)
{
    uint64_t oldest = self->deliveries - self->unsettled.count;
    uint32_t first = frame_number(frame, DISPOSITION_FIRST);
    int64_t from = (int32_t)(first - (uint32_t)oldest);
    int64_t to = (int32_t)(frame_number_or(frame, DISPOSITION_LAST, first) - (uint32_t)oldest);
    int64_t end = MIN(to + 1, (int64_t)self->unsettled.count);
    bool is_settled = frame_number(frame, DISPOSITION_SETTLED);
    struct fields state;

    fields_read(&frame->fields.at[DISPOSITION_STATE], &state);
    if (!is_settled && state.kind < OUTCOME_ACCEPTED)
        return;
    for (int64_t i = MAX(from, (int64_t)0); i < end; i++) {
        bool *awaits_outcome = RING_AT(&self->unsettled, bool, (uint64_t)i);

        if (!*awaits_outcome)
            continue;
        *awaits_outcome = false;
        if (!is_settled)
            write_settlement(self, (uint32_t)(oldest + (uint64_t)i), state.kind);
        self->settled(self, oldest + (uint64_t)i + 1, state.kind);
    }
    while (self->unsettled.count > 0 && !*RING_AT(&self->unsettled, bool, 0))
        ring_pop(&self->unsettled);
}

void amqp10_sender_take_frame(struct amqp10_sender *sender, const struct frame *frame)
{
    if (frame->fields.kind == AMQP10_OPEN)
        sender->frame_max = frame_number_or(frame, OPEN_FRAME_MAX, UINT32_MAX);
    else if (frame->fields.kind == AMQP10_FLOW)
        take_flow(sender, frame);
    else if (frame->fields.kind == AMQP10_DISPOSITION &&
             frame_number(frame, DISPOSITION_IS_RECEIVER))
        take_disposition(sender, frame);
}

void amqp10_sender_fini(struct amqp10_sender *sender)
{
    while (sender->unsent.count > 0)
        drop_first(sender);
    mem_free(sender->unsent.items);
    mem_free(sender->unsettled.items);
}
