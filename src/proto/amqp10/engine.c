/* SPDX-License-Identifier: Apache-2.0 */
/* Bytes to and from Proton's driver; the connection and its sessions. */
#include "proto/amqp10/engine_internal.h"

#include "base/bug.h"
#include "base/mem.h"

/* ---- bytes ---- */

struct cursor engine_peek(struct engine *engine)
{
    pn_bytes_t bytes = pn_connection_driver_write_buffer(&engine->driver);

    return cursor_of(bytes.start, bytes.size);
}

void engine_drop_output(struct engine *engine)
{
    pn_bytes_t bytes = pn_connection_driver_write_buffer(&engine->driver);

    while (bytes.size > 0)
        bytes = pn_connection_driver_write_done(&engine->driver, bytes.size);
}

void engine_flush(struct engine *engine)
{
    pn_bytes_t bytes = pn_connection_driver_write_buffer(&engine->driver);

    while (bytes.size > 0) {
        engine->output(engine->context, str_of(bytes.start, bytes.size));
        bytes = pn_connection_driver_write_done(&engine->driver, bytes.size);
    }
}

bool engine_feed(struct engine *engine, const struct frame *frame)
{
    pn_transport_t *transport = engine->driver.transport;
    uint8_t bytes[FRAME_STRIPPED_MAX];
    struct str stripped = frame_strip(frame, bytes);
    const char *text;

    if (engine->failure)
        return false;
    pn_transport_push(transport, stripped.data, stripped.len);
    if (LIKELY(!pn_connection_driver_read_closed(&engine->driver)))
        return true;
    engine_flush(engine);
    text = pn_condition_get_description(pn_transport_condition(transport));
    engine->failure = text ? text : "protocol error";
    return false;
}

/* ---- the connection ---- */

static void put_capabilities(pn_data_t *data)
{
    const struct str names[] = {STR("LINK_PAIR_V1_0"), STR("ANONYMOUS-RELAY")};

    pn_data_put_array(data, false, PN_SYMBOL);
    pn_data_enter(data);
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        pn_data_put_symbol(data, pn_bytes(names[i].len, names[i].data));
    pn_data_exit(data);
}

static void set_offer(pn_connection_driver_t *driver, const struct engine_offer *offer)
{
    struct str container = str_dup(offer->container);

    pn_transport_set_max_frame(driver->transport, offer->frame_max);
    pn_transport_set_channel_max(driver->transport, offer->channel_max);
    pn_transport_set_idle_timeout(driver->transport, offer->idle_ms);
    pn_connection_set_container(driver->connection, container.data);
    pn_data_decode(pn_connection_properties(driver->connection), offer->properties.data,
                   offer->properties.len);
    put_capabilities(pn_connection_offered_capabilities(driver->connection));
    str_free(container);
}

struct engine *engine_new(const struct frame *open, const struct engine_offer *offer,
                          engine_output_fn *output, void *context)
{
    struct engine *engine = mem_alloc(sizeof *engine);
    pn_connection_driver_t *driver = &engine->driver;

    *engine = (struct engine){.output = output, .context = context};
    BUG_ON(pn_connection_driver_init(driver, NULL, NULL) != 0, "no memory for a connection");
    pn_collector_release(driver->collector); /* no events: they are costly, and we need none */
    set_offer(driver, offer);
    pn_connection_driver_bind(driver);
    engine_drop_output(engine); /* its header */
    pn_transport_push(driver->transport, AMQP10_PROTOCOL_HEADER.data, AMQP10_PROTOCOL_HEADER.len);
    engine_feed(engine, open);
    return engine;
}

void engine_open(struct engine *engine)
{
    pn_connection_open(engine->driver.connection);
    engine_flush(engine);
}

void engine_free(struct engine *engine)
{
    if (engine)
        pn_connection_driver_destroy(&engine->driver);
    mem_free(engine);
}

const char *engine_failure(const struct engine *engine)
{
    return engine->failure;
}

void engine_set_error(pn_condition_t *condition, const struct amqp10_error *error)
{
    if (error)
        pn_condition_format(condition, error->condition, "%.*s", STR_ARG(frame_error_text(error)));
}

void engine_close(struct engine *engine, const struct amqp10_error *error)
{
    engine_set_error(pn_connection_condition(engine->driver.connection), error);
    pn_connection_close(engine->driver.connection);
    engine_flush(engine);
}

/* ---- sessions ---- */

pn_session_t *engine_begin(struct engine *engine, const struct frame *begin, uint16_t *channel)
{
    pn_session_t *session;
    struct cursor output;

    if (!engine_feed(engine, begin))
        return NULL;
    session = engine->last_session ? pn_session_next(engine->last_session, PN_LOCAL_UNINIT)
                                   : pn_session_head(engine->driver.connection, PN_LOCAL_UNINIT);
    engine->last_session = session;
    pn_session_open(session);
    output = engine_peek(engine);
    cursor_bytes(&output, AMQP10_FRAME_HEADER - sizeof *channel);
    *channel = cursor_u16(&output);
    engine_drop_output(engine);
    return session;
}

void engine_end(struct engine *engine, pn_session_t *session, const struct amqp10_error *error)
{
    engine_set_error(pn_session_condition(session), error);
    pn_session_close(session);
    engine_flush(engine);
}

void engine_ended(struct engine *engine, pn_session_t *session, const struct frame *end)
{
    engine_feed(engine, end);
    engine_end(engine, session, NULL);
    if (engine->last_session == session)
        engine->last_session = NULL;
    if (engine->last_link && pn_link_session(engine->last_link) == session)
        engine->last_link = NULL;
    pn_session_free(session);
    engine_flush(engine);
}
