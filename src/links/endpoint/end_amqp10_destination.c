/* SPDX-License-Identifier: Apache-2.0 */
/* A sending link: parcels become transfers, and outcomes become confirms. */
#include "links/endpoint/end_amqp10.h"

#include "base/mem.h"
#include "core/amqp10/convert.h"
#include "core/amqp10/data_sections.h"

/* Proton reuses its deliveries and never shrinks their buffers, so it gets a message in pieces of this size. */
#define PIECE_BYTES 16384U

static void update_flow(struct amqp10_end *self)
{
    uint64_t bytes = pn_session_outgoing_bytes(pn_link_session(self->link)) +
                     self->client.socket.stream.out_bytes;

    end_set_full(&self->end, self->unsent.count > 0 || pn_link_credit(self->link) <= 0 ||
                                 bytes > END_BUFFER_BYTES);
}

/* The tag of a delivery is the number of its publish. Proton can settle a delivery only at its last piece, and RabbitMQ
 * refuses frames of one message that disagree about this. So a message of several pieces always waits for its outcome. */
static void send_piece(struct amqp10_end *self, size_t most_bytes)
{
    struct str message = *RING_AT(&self->unsent, struct str, 0);
    size_t len = MIN(message.len - self->sent_bytes, most_bytes);
    pn_delivery_t *delivery = pn_link_current(self->link);

    if (!delivery) {
        self->published++;
        delivery = pn_delivery(self->link,
                               pn_dtag((const char *)&self->published, sizeof self->published));
    }
    pn_link_send(self->link, message.data + self->sent_bytes, len);
    amqp10_client_wake(&self->client);
    self->sent_bytes += len;
    if (self->sent_bytes < message.len) {
        amqp10_client_flush(&self->client);
        return;
    }
    pn_link_advance(self->link);
    if (self->is_presettled && len == message.len)
        pn_delivery_settle(delivery);
    str_free(message);
    ring_pop(&self->unsent);
    self->sent_bytes = 0;
}

void amqp10_end_send(struct amqp10_end *self)
{
    while (self->unsent.count > 0 && self->client.socket.stream.out_bytes <= END_BUFFER_BYTES &&
           (self->sent_bytes == 0 || pn_delivery_pending(pn_link_current(self->link)) == 0))
        send_piece(self, PIECE_BYTES);
    update_flow(self);
}

void amqp10_end_send_rest(struct amqp10_end *self)
{
    while (self->unsent.count > 0)
        send_piece(self, SIZE_MAX);
}

/* The result is on the heap. */
static struct str join_sections(struct str head, const struct message_draft *message,
                                struct str footer)
{
    struct str layout = amqp10_layout_of(message->properties);
    size_t room = head.len + layout.len + message->body.len + footer.len;
    struct writer w = writer_of(mem_alloc(room), room);

    writer_str(&w, head);
    writer_str(&w, message->body);
    if (layout.len > 0)
        amqp10_split_data(&w, layout, message->body.len);
    writer_str(&w, footer);
    return writer_text(&w);
}

static void add_unsent(struct amqp10_end *self, const struct parcel *parcel, struct str headers)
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
    *RING_PUSH(&self->unsent, struct str) =
        join_sections(writer_text(&head), &parcel->message, footer);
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
    add_unsent(self, parcel, props.headers);
    amqp10_end_send(self);
}

/* An exchange releases what no queue wants. Over AMQP 0-9-1 it confirms that, too. */
void amqp10_end_take_outcome(struct amqp10_end *self, pn_delivery_t *delivery)
{
    uint64_t state = pn_delivery_remote_state(delivery);
    bool is_taken = state == PN_ACCEPTED || (state == PN_RELEASED && self->is_exchange);
    pn_delivery_tag_t tag = pn_delivery_tag(delivery);
    uint64_t number;

    if (tag.size != sizeof number || !pn_delivery_updated(delivery) ||
        (!pn_delivery_settled(delivery) && (state == 0 || state == PN_RECEIVED)))
        return;
    if (delivery == pn_link_current(self->link)) {
        amqp10_client_fail(&self->client, "the server settled a message before its last frame");
        return;
    }
    memcpy(&number, tag.start, sizeof number);
    pn_delivery_clear(delivery);
    pn_delivery_settle(delivery);
    if (!self->is_presettled)
        end_confirm(&self->end, number, false, is_taken ? QUEUE_SETTLE_ACK : QUEUE_SETTLE_REQUEUE);
}
