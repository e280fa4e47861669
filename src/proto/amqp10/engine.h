/* SPDX-License-Identifier: Apache-2.0 */
/* The seam to Qpid Proton, which keeps the state of sessions, links and deliveries and writes their frames. */
#ifndef TOKKI_SRC_PROTO_AMQP10_ENGINE_H
#define TOKKI_SRC_PROTO_AMQP10_ENGINE_H

#include "proto/amqp10/frame.h"

/* Only engine*.c include Proton. It trusts its peer (README.md), so it gets only frames that
 * frame_read has checked and frame_strip has cut down, for channels and handles that the caller knows.
 *
 * Owner: the connection. Thread: its shard's. Freed by: engine_free, with all its objects. */
struct engine;
struct pn_session_t;
struct pn_link_t;
struct pn_delivery_t;

/* About what Proton allocates for an unsettled delivery. */
#define ENGINE_DELIVERY_BYTES 2048U
/* The payload of one of our frames. */
#define ENGINE_PIECE_MAX 16384U
/* What Proton offers as its incoming and outgoing window. */
#define ENGINE_WINDOW 2147483647U

struct engine_error {
    const char *condition;
    const char *text;
};

/* ---- connection and sessions (engine.c) ---- */

struct engine_offer {
    uint32_t frame_max;
    uint16_t channel_max;
    uint32_t idle_ms;
    struct str container;
    struct str properties; /* an encoded map */
};

typedef void engine_output_fn(void *context, struct str bytes);

/* Answers the client's `open`. The protocol headers were exchanged before. */
MUST_CHECK struct engine *engine_new(const struct frame *open, const struct engine_offer *offer,
                                     engine_output_fn *output, void *context);
void engine_free(struct engine *engine);
/* Write what is pending. Only engine_settle, engine_grant and engine_send leave that to the caller. */
void engine_flush(struct engine *engine);
/* Not NULL: it has sent a close for this reason, and takes no more frames. */
const char *engine_failure(const struct engine *engine);
/* `error` may be NULL, here and below. */
void engine_close(struct engine *engine, const struct engine_error *error);

/* Answers a `begin` on a channel that is not in use, and fills our channel. NULL: it has failed. */
struct pn_session_t *engine_begin(struct engine *engine, const struct frame *begin,
                                  uint16_t *channel);
/* Send our `end`. Afterwards the session takes only the client's. */
void engine_end(struct engine *engine, struct pn_session_t *session,
                const struct engine_error *error);
/* The client's `end`, which is answered if need be. Frees the session with its links. */
void engine_ended(struct engine *engine, struct pn_session_t *session, const struct frame *end);
void engine_flow(struct engine *engine, const struct frame *flow);

/* ---- links (engine_link.c) ---- */

struct engine_terminus {
    bool is_there;
    bool is_dynamic;
    uint32_t durable;
    struct str address; /* without data: null */
};

/* A zeroed one refuses the link. */
struct engine_answer {
    struct engine_terminus source;
    struct engine_terminus target;
    enum send_mode mode;
    uint64_t message_max;
    struct str filter; /* an encoded map, or empty */
    bool copies;       /* the distribution mode */
    bool is_paired;
};

/* An `attach` with a handle that is not in use. NULL: it has failed. */
struct pn_link_t *engine_attach(struct engine *engine, const struct frame *attach);
/* Returns our handle. */
uint32_t engine_answer(struct engine *engine, struct pn_link_t *link,
                       const struct engine_answer *answer);
void engine_detach(struct engine *engine, struct pn_link_t *link, const struct engine_error *error);
/* The client's `detach`, which is answered if need be. Frees the link with its deliveries. */
void engine_detached(struct engine *engine, struct pn_link_t *link, const struct frame *detach);

/* ---- transfers (engine_transfer.c) ---- */

/* The client may send `credit` messages from now on. */
void engine_grant(struct pn_link_t *link, uint32_t credit);
/* The delivery that a `transfer` belongs to. After its last frame it must be settled. NULL: it has failed. */
struct pn_delivery_t *engine_receive(struct engine *engine, struct pn_link_t *link,
                                     const struct frame *transfer);
/* Frees it. The client is told `outcome`, unless it has settled. */
void engine_settle(struct pn_delivery_t *delivery, enum composite outcome,
                   const struct engine_error *error);

/* One frame of a message. The caller minds credit, session window and frame size. */
struct engine_piece {
    uint64_t tag;
    struct str bytes;
    bool is_last;
    bool is_settled;
};
void engine_send(struct engine *engine, struct pn_link_t *link, const struct engine_piece *piece);
/* Would Proton hold the next piece back? It does when credit is taken back in the middle of a message. */
bool engine_is_stuck(struct pn_link_t *link);
/* Give the rest of the credit back. False: there was none, so the client was not told. */
bool engine_drained(struct engine *engine, struct pn_link_t *link);

typedef void engine_tag_fn(void *context, uint64_t tag);
/* Settle the complete messages that a receiver's `disposition` names, and call `settled` for each,
 * which must not use the engine. */
void engine_dispose(struct engine *engine, const struct frame *disposition, enum composite outcome,
                    engine_tag_fn *settled, void *context);
/* Call `visit` for each message that was sent completely and is not settled. */
void engine_each_unsettled(struct pn_link_t *link, engine_tag_fn *visit, void *context);
/* How many these are, on all links. */
uint32_t engine_unsettled(const struct engine *engine);

#endif
