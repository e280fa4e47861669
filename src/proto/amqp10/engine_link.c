/* SPDX-License-Identifier: Apache-2.0 */
/* Attaching and detaching links. */
#include "proto/amqp10/engine_internal.h"

static pn_link_t *newest_link(struct engine *engine)
{
    pn_link_t *link = engine->last_link ? pn_link_next(engine->last_link, PN_LOCAL_UNINIT) : NULL;

    if (!link)
        link = pn_link_head(engine->driver.connection, PN_LOCAL_UNINIT);
    for (engine->last_link = NULL; link; link = pn_link_next(link, PN_LOCAL_UNINIT))
        engine->last_link = link;
    return engine->last_link;
}

pn_link_t *engine_attach(struct engine *engine, const struct frame *attach)
{
    return engine_feed(engine, attach) ? newest_link(engine) : NULL;
}

static void set_terminus(pn_terminus_t *terminus, const struct engine_terminus *to)
{
    struct str address = to->address.data ? str_dup(to->address) : to->address;

    if (!to->is_there)
        pn_terminus_set_type(terminus, PN_UNSPECIFIED);
    pn_terminus_set_address(terminus, address.data);
    pn_terminus_set_dynamic(terminus, to->is_dynamic);
    pn_terminus_set_durability(terminus, to->durable > 0 ? PN_CONFIGURATION : PN_NONDURABLE);
    if (to->is_dynamic)
        pn_terminus_set_expiry_policy(terminus, PN_EXPIRE_WITH_LINK);
    if (to->capability)
        pn_data_fill(pn_terminus_capabilities(terminus), "@T[s]", PN_SYMBOL, to->capability);
    str_free(address);
}

/* A long attach is not all there, so only its beginning is read. */
static uint32_t read_handle(struct cursor attach)
{
    const uint8_t list8 = 0xC0;
    struct amqp10_value field;

    cursor_bytes(&attach, AMQP10_FRAME_HEADER + 1);
    amqp10_read(&attach, &field); /* the descriptor */
    cursor_bytes(&attach, cursor_u8(&attach) == list8 ? 2 : 8);
    for (unsigned i = 0; i <= ATTACH_HANDLE; i++)
        amqp10_read(&attach, &field);
    return (uint32_t)field.number;
}

uint32_t engine_answer(struct engine *engine, pn_link_t *link, const struct engine_answer *answer)
{
    pn_terminus_t *source = pn_link_source(link);
    uint32_t handle;

    set_terminus(source, &answer->source);
    set_terminus(pn_link_target(link), &answer->target);
    if (pn_link_is_sender(link))
        pn_terminus_set_distribution_mode(source,
                                          answer->copies ? PN_DIST_MODE_COPY : PN_DIST_MODE_MOVE);
    if (answer->filter.len > 0 &&
        pn_data_decode(pn_terminus_filter(source), answer->filter.data, answer->filter.len) < 0)
        pn_data_clear(pn_terminus_filter(source));
    if (answer->is_paired)
        pn_data_fill(pn_link_properties(link), "{so}", "paired", true);
    pn_link_set_snd_settle_mode(link, (pn_snd_settle_mode_t)answer->mode);
    pn_link_set_rcv_settle_mode(link, answer->settles_second ? PN_RCV_SECOND : PN_RCV_FIRST);
    pn_link_set_max_message_size(link, answer->message_max);
    pn_link_open(link);
    handle = read_handle(engine_peek(engine));
    engine_flush(engine);
    return handle;
}

void engine_detach(struct engine *engine, pn_link_t *link, const struct amqp10_error *error)
{
    engine_set_error(pn_link_condition(link), error);
    pn_link_close(link);
    engine_flush(engine);
}

void engine_detached(struct engine *engine, pn_link_t *link, const struct frame *detach)
{
    engine_feed(engine, detach);
    if (frame_number(detach, DETACH_CLOSED))
        pn_link_close(link);
    else
        pn_link_detach(link);
    engine_flush(engine);
    if (engine->last_link == link)
        engine->last_link = NULL;
    pn_link_free(link);
    engine_flush(engine);
}
