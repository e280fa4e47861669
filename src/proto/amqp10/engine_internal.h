/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the engine share. */
#ifndef TOKKI_SRC_PROTO_AMQP10_ENGINE_INTERNAL_H
#define TOKKI_SRC_PROTO_AMQP10_ENGINE_INTERNAL_H

#include "proto/amqp10/engine.h"

#include <proton/connection_driver.h>
#include <proton/engine.h>

struct engine {
    pn_connection_driver_t driver;
    engine_output_fn *output;
    void *context;
    const char *failure;
    /* Proton appends new sessions and links to one list, so the search for the next one begins at these. NULL: it has ended. */
    pn_session_t *last_session;
    pn_link_t *last_link;
};

/* Give Proton a frame. False: the engine has failed. */
bool engine_feed(struct engine *engine, const struct frame *frame);
void engine_set_error(pn_condition_t *condition, const struct amqp10_error *error);
void engine_flush(struct engine *engine);
void engine_drop_output(struct engine *engine);
/* The beginning of the output that is pending. Only there Proton tells which channel or handle it has chosen. */
struct cursor engine_peek(struct engine *engine);

#endif
