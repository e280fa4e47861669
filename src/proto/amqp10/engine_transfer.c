/* SPDX-License-Identifier: Apache-2.0 */
/* Transfers and dispositions: all that Proton does for each message. */
#include "proto/amqp10/engine_internal.h"

/* ---- from the client ---- */

void engine_grant(pn_link_t *link, uint32_t credit)
{
    pn_link_flow(link,
                 (int)(credit + (uint32_t)pn_link_queued(link) - (uint32_t)pn_link_credit(link)));
}

pn_delivery_t *engine_receive(struct engine *engine, pn_link_t *link, const struct frame *transfer)
{
    pn_delivery_t *delivery = NULL;

    /* Proton 0.37 aborts on a first transfer without a delivery-id, and takes one on a link of either role. */
    if (pn_link_is_receiver(link) && (pn_link_current(link) || frame_has(transfer, TRANSFER_ID)) &&
        engine_feed(engine, transfer))
        delivery = pn_link_current(link);
    if (!delivery)
        engine_fail(engine, "amqp:invalid-field",
                    "a transfer needs the next delivery-id, and a link that sends");
    else if (!pn_delivery_partial(delivery))
        pn_link_advance(link);
    return delivery;
}

void engine_settle(pn_delivery_t *delivery, enum composite outcome,
                   const struct engine_error *error)
{
    if (!pn_delivery_settled(delivery)) {
        engine_set_error(pn_disposition_condition(pn_delivery_local(delivery)), error);
        pn_delivery_update(delivery, outcome);
    }
    pn_delivery_settle(delivery);
}

/* ---- to the client ---- */

void engine_send(struct engine *engine, pn_link_t *link, const struct engine_piece *piece)
{
    pn_delivery_t *delivery = pn_link_current(link);
    char tag[sizeof piece->tag];

    store_u64(tag, piece->tag);
    if (!delivery)
        delivery = pn_delivery(link, pn_dtag(tag, sizeof tag));
    pn_link_send(link, piece->bytes.data, piece->bytes.len);
    if (piece->is_last && piece->is_settled) {
        pn_delivery_settle(delivery);
    } else if (piece->is_last) {
        pn_link_advance(link);
        engine->unsettled++;
    }
    engine_flush(engine);
}

bool engine_is_stuck(pn_link_t *link)
{
    pn_delivery_t *delivery = pn_link_current(link);

    return pn_link_queued(link) > 0 || (delivery && pn_delivery_pending(delivery) > 0);
}

bool engine_drained(struct engine *engine, pn_link_t *link)
{
    int credit = pn_link_drained(link);

    engine_flush(engine);
    return credit > 0;
}

static uint64_t tag_of(pn_delivery_t *delivery)
{
    return load_u64(pn_delivery_tag(delivery).start);
}

void engine_dispose(struct engine *engine, const struct frame *disposition, enum composite outcome,
                    engine_tag_fn *settled, void *context)
{
    pn_event_t *event;

    engine_next(engine, PN_EVENT_NONE);
    if (!engine_feed(engine, disposition))
        return;
    while ((event = engine_next(engine, PN_DELIVERY))) {
        pn_delivery_t *delivery = pn_event_delivery(event);
        if (pn_delivery_partial(delivery) || pn_delivery_buffered(delivery))
            continue;
        settled(context, tag_of(delivery));
        engine_settle(delivery, outcome, NULL);
        engine->unsettled--;
    }
    engine_flush(engine);
}

void engine_each_unsettled(pn_link_t *link, engine_tag_fn *visit, void *context)
{
    for (pn_delivery_t *delivery = pn_unsettled_head(link); delivery;
         delivery = pn_unsettled_next(delivery))
        if (!pn_delivery_partial(delivery))
            visit(context, tag_of(delivery));
}

uint32_t engine_unsettled(const struct engine *engine)
{
    return engine->unsettled;
}
