/* SPDX-License-Identifier: Apache-2.0 */
/* The seam to Qpid Proton, which opens and closes the connection, its sessions and its links. */
#ifndef TOKKI_SRC_PROTO_AMQP10_ENGINE_H
#define TOKKI_SRC_PROTO_AMQP10_ENGINE_H

#include "proto/amqp10/frame.h"

/* Only engine*.c include Proton. It trusts its peer (README.md), so it gets only frames that
 * frame_read has checked and frame_strip has cut down, for channels and handles that the caller knows.
 * It sees no flow, transfer or disposition. Each function writes its frames before it returns.
 *
 * Owner: the connection. Thread: its shard's. Freed by: engine_free, with all its objects. */
struct engine;
struct pn_session_t;
struct pn_link_t;

/* ---- connection and sessions (engine.c) ---- */

struct engine_offer {
    uint32_t frame_max;
    uint16_t channel_max;
    uint32_t idle_ms;
    struct str container;
    struct str properties; /* an encoded map */
};

typedef void engine_output_fn(void *context, struct str bytes);

/* Takes the client's `open`. The protocol headers were exchanged before. */
MUST_CHECK struct engine *engine_new(const struct frame *open, const struct engine_offer *offer,
                                     engine_output_fn *output, void *context);
/* Answers the `open`. engine_close does that, too, if it comes first. */
void engine_open(struct engine *engine);
void engine_free(struct engine *engine);
/* Not NULL: it has sent a close for this reason, and takes no more frames. */
const char *engine_failure(const struct engine *engine);
/* `error` may be NULL, here and below. */
void engine_close(struct engine *engine, const struct amqp10_error *error);

/* Takes a `begin` on a channel that is not in use, and fills our channel. The caller answers, because
 * it keeps the windows. NULL: the engine has failed. */
struct pn_session_t *engine_begin(struct engine *engine, const struct frame *begin,
                                  uint16_t *channel);
/* Send our `end`. Afterwards the session takes only the client's. */
void engine_end(struct engine *engine, struct pn_session_t *session,
                const struct amqp10_error *error);
/* The client's `end`, which is answered if need be. Frees the session with its links. */
void engine_ended(struct engine *engine, struct pn_session_t *session, const struct frame *end);

/* ---- links (engine_link.c) ---- */

/* An `attach` with a handle that is not in use, and below 2^31. NULL: it has failed. */
struct pn_link_t *engine_attach(struct engine *engine, const struct frame *attach);
/* Returns our handle. The caller answers, because Proton cannot write all fields of an attach. */
uint32_t engine_accept(struct engine *engine, struct pn_link_t *link);
/* Answers without a source and a target. engine_detach must follow. */
void engine_refuse(struct engine *engine, struct pn_link_t *link);
void engine_detach(struct engine *engine, struct pn_link_t *link, const struct amqp10_error *error);
/* The client's `detach`, which is answered if need be. Frees the link. */
void engine_detached(struct engine *engine, struct pn_link_t *link, const struct frame *detach);

#endif
