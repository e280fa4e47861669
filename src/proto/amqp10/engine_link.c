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

uint32_t engine_accept(struct engine *engine, pn_link_t *link)
{
    uint32_t handle;

    pn_link_open(link);
    handle = read_handle(engine_peek(engine));
    engine_drop_output(engine);
    return handle;
}

void engine_refuse(struct engine *engine, pn_link_t *link)
{
    pn_terminus_set_type(pn_link_source(link), PN_UNSPECIFIED);
    pn_terminus_set_type(pn_link_target(link), PN_UNSPECIFIED);
    pn_link_open(link);
    engine_flush(engine);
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
