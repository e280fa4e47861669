/* SPDX-License-Identifier: Apache-2.0 */
/* Transfers and dispositions: all that Proton does for each message. */
#include "proto/amqp10/engine_internal.h"

/* A delivery keeps its buffer until the connection ends, so Proton gets no larger payload. */
#define COPIED_MAX 256U
#define BATCH_MAX 16U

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

/* Proton gets the first `len` bytes. */
static void put_piece(struct engine *engine, pn_link_t *link, const struct engine_piece *piece,
                      size_t len)
{
    pn_delivery_t *delivery = pn_link_current(link);
    char tag[sizeof piece->tag];

    store_u64(tag, piece->tag);
    if (!delivery)
        delivery = pn_delivery(link, pn_dtag(tag, sizeof tag));
    pn_link_send(link, piece->bytes.data, len);
    if (piece->is_last && piece->is_settled) {
        pn_delivery_settle(delivery);
    } else if (piece->is_last) {
        pn_link_advance(link);
        engine->unsettled++;
    }
}

/* Proton writes a frame with one byte of payload. We append the others, and correct its size. */
static void send_spliced(struct engine *engine, pn_link_t *link, const struct engine_piece *piece)
{
    struct str rest = str_of(piece->bytes.data + 1, piece->bytes.len - 1);
    char new_size[sizeof(uint32_t)];
    struct cursor output;
    struct str frame;
    uint32_t size;

    engine_flush(engine);
    put_piece(engine, link, piece, 1);
    output = engine_peek(engine);
    size = cursor_u32(&output);
    frame = cursor_str(&output, size - (uint32_t)sizeof size);
    if (output.failed || pn_link_queued(link) > 0) {
        engine_fail(engine, "amqp:internal-error", "a transfer was held back in spite of credit");
        return;
    }
    store_u32(new_size, size + (uint32_t)rest.len);
    engine->output(engine->context, str_of(new_size, sizeof new_size));
    engine->output(engine->context, frame);
    engine->output(engine->context, rest);
    pn_transport_pop(engine->driver.transport, size);
}

void engine_send(struct engine *engine, pn_link_t *link, const struct engine_piece *piece)
{
    if (piece->bytes.len > COPIED_MAX) {
        send_spliced(engine, link, piece);
        return;
    }
    put_piece(engine, link, piece, piece->bytes.len);
    if (++engine->batch_count == BATCH_MAX || !piece->is_last)
        engine_flush(engine);
}

bool engine_is_stuck(pn_link_t *link)
{
    return pn_link_credit(link) == 0 || pn_link_queued(link) >= (int)BATCH_MAX;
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
    pn_delivery_t *next;

    if (!engine_feed(engine, disposition))
        return;
    for (pn_delivery_t *delivery = pn_work_head(engine->driver.connection); delivery;
         delivery = next) {
        next = pn_work_next(delivery);
        if (!pn_delivery_updated(delivery) || pn_link_is_receiver(pn_delivery_link(delivery)))
            continue;
        pn_delivery_clear(delivery);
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
