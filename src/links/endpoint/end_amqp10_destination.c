/* SPDX-License-Identifier: Apache-2.0 */
/* A sending link: parcels become transfers, and outcomes become confirms. */
#include "links/endpoint/end_amqp10.h"

#include "base/mem.h"
#include "core/amqp10/convert.h"
#include "core/amqp10/data_sections.h"

void amqp10_end_update_flow(struct amqp10_end *self)
{
    const struct amqp10_sender *sender = &self->client.sender;

    end_set_full(&self->end, sender->unsent.count > 0 || sender->credit == 0 ||
                                 sender->stream->out_bytes > END_BUFFER_BYTES);
}

static void send_joined(struct amqp10_end *self, struct str head,
                        const struct message_draft *message, struct str footer)
{
    struct str layout = amqp10_layout_of(message->properties);
    uint32_t room = (uint32_t)(head.len + layout.len + message->body.len + footer.len);
    struct block *block = block_new(end_shard(&self->end), room);
    struct writer w = writer_of(block->data, room);

    writer_str(&w, head);
    writer_str(&w, message->body);
    if (layout.len > 0)
        amqp10_split_data(&w, layout, message->body.len);
    writer_str(&w, footer);
    amqp10_sender_send(&self->client.sender, block, (uint32_t)writer_len(&w));
}

static void send_sections(struct amqp10_end *self, const struct parcel *parcel, struct str headers)
{
    const struct amqp10_outgoing outgoing = {.draft = parcel->message,
                                             .body_bytes = parcel->message.body.len,
                                             .is_redelivered = parcel->is_redelivered};
    size_t more = amqp10_additions_max(&self->additions);
    size_t room = amqp10_head_max(&parcel->message) + more;
    uint8_t *bytes = mem_alloc(2 * room);
    struct writer head = writer_of(bytes, room);
    struct str footer = amqp10_write_head(&head, &outgoing);

    if (more > 0) {
        struct str plain = writer_text(&head);
        head = writer_of(bytes + room, room);
        amqp10_additions_apply(&self->additions, plain, headers, &head);
    }
    BUG_ON(head.failed, "sections outgrew %zu bytes", room);
    send_joined(self, writer_text(&head), &parcel->message, footer);
    mem_free(bytes);
}

void amqp10_end_publish(struct end *end, const struct parcel *parcel)
{
    struct amqp10_end *self = amqp10_end_of(end);
    struct content_props props;

    if (end->is_closed)
        return;
    if (content_props_parse(parcel->message.properties, &props) != 0) {
        end_fail(end, "a message has malformed properties");
        return;
    }
    send_sections(self, parcel, props.headers);
    amqp10_client_wake(&self->client);
    amqp10_end_update_flow(self);
}

/* An exchange releases what no queue wants. Over AMQP 0-9-1 it confirms that, too. */
void amqp10_end_take_outcome(struct amqp10_sender *sender, uint64_t number, enum composite outcome)
{
    struct amqp10_end *self = CONTAINER_OF(sender, struct amqp10_end, client.sender);
    bool is_taken =
        outcome == OUTCOME_ACCEPTED || (outcome == OUTCOME_RELEASED && self->is_exchange);

    end_confirm(&self->end, number, false, is_taken ? QUEUE_SETTLE_ACK : QUEUE_SETTLE_REQUEUE);
}
