/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the engine share. */
#ifndef TOKKI_SRC_PROTO_AMQP10_ENGINE_INTERNAL_H
#define TOKKI_SRC_PROTO_AMQP10_ENGINE_INTERNAL_H

#include "proto/amqp10/engine.h"

#define PN_USE_DEPRECATED_API 1 /* pn_work_head */
#include <proton/connection_driver.h>
#include <proton/engine.h>

struct engine {
    pn_connection_driver_t driver;
    engine_output_fn *output;
    void *context;
    const char *failure;
    uint32_t unsettled;   /* of those that we have sent */
    uint32_t abandoned;   /* unfinished deliveries, which Proton keeps until the connection ends */
    uint32_t batch_count; /* small messages that wait for the next flush */
};

/* Give Proton a frame. False: the engine has failed. */
bool engine_feed(struct engine *engine, const struct frame *frame);
/* `text` is static. */
void engine_fail(struct engine *engine, const char *condition, const char *text);
/* The link is about to be freed. */
void engine_forget_link(struct engine *engine, pn_link_t *link);
void engine_set_error(pn_condition_t *condition, const struct engine_error *error);
void engine_drop_output(struct engine *engine);
/* The beginning of the output that is pending. Only there Proton tells which channel or handle it has chosen. */
struct cursor engine_peek(struct engine *engine);

#endif
