/* SPDX-License-Identifier: Apache-2.0 */
/* A sending link: parcels become transfers, and outcomes become confirms. */
#include "links/endpoint/end_amqp10.h"

#include "base/mem.h"
#include "core/amqp10/convert.h"
#include "core/amqp10/data_sections.h"

void amqp10_end_update_flow(struct amqp10_end *self)
{
    uint64_t bytes = pn_session_outgoing_bytes(pn_link_session(self->link)) +
                     self->client.socket.stream.out_bytes;

    end_set_full(&self->end, pn_link_credit(self->link) <= 0 || bytes > END_BUFFER_BYTES);
}

static void send_head_and_body(pn_link_t *link, struct str head,
                               const struct message_draft *message)
{
    struct str layout = amqp10_layout_of(message->properties);
    size_t room = head.len + layout.len + message->body.len;
    struct writer w;

    if (layout.len == 0) {
        pn_link_send(link, head.data, head.len);
        pn_link_send(link, message->body.data, message->body.len);
        return;
    }
    w = writer_of(mem_alloc(room), room);
    writer_str(&w, head);
    writer_str(&w, message->body);
    amqp10_split_data(&w, layout, message->body.len);
    pn_link_send(link, (const char *)w.start, writer_len(&w));
    mem_free(w.start);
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
    send_head_and_body(self->link, writer_text(&head), &parcel->message);
    pn_link_send(self->link, footer.data, footer.len);
    mem_free(bytes);
}

/* The tag of a delivery is the number of its publish. */
void amqp10_end_publish(struct end *end, const struct parcel *parcel)
{
    struct amqp10_end *self = amqp10_end_of(end);
    struct content_props props;
    pn_delivery_t *delivery;

    if (content_props_parse(parcel->message.properties, &props) != 0) {
        end_fail(end, "a message has malformed properties");
        return;
    }
    self->published++;
    delivery =
        pn_delivery(self->link, pn_dtag((const char *)&self->published, sizeof self->published));
    send_sections(self, parcel, props.headers);
    pn_link_advance(self->link);
    if (self->is_presettled)
        pn_delivery_settle(delivery);
    amqp10_client_wake(&self->client);
    amqp10_end_update_flow(self);
}

/* An exchange releases what no queue wants. Over AMQP 0-9-1 it confirms that, too. */
void amqp10_end_take_outcome(struct amqp10_end *self, pn_delivery_t *delivery)
{
    uint64_t state = pn_delivery_remote_state(delivery);
    bool is_taken = state == PN_ACCEPTED || (state == PN_RELEASED && self->is_exchange);
    pn_delivery_tag_t tag = pn_delivery_tag(delivery);
    uint64_t number;

    if (self->is_presettled || tag.size != sizeof number || !pn_delivery_updated(delivery) ||
        (!pn_delivery_settled(delivery) && (state == 0 || state == PN_RECEIVED)))
        return;
    memcpy(&number, tag.start, sizeof number);
    pn_delivery_clear(delivery);
    pn_delivery_settle(delivery);
    end_confirm(&self->end, number, false, is_taken ? QUEUE_SETTLE_ACK : QUEUE_SETTLE_REQUEUE);
}
