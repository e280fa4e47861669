/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes frames through our check and then Proton, which must neither abort nor leak. */
#include "proto/amqp10/engine.h"

#define HANDLES 4U

/* One session, on channel 0. Like a connection it knows which handles are in use, and little more. */
struct peer {
    struct engine *engine;
    struct pn_session_t *session;
    struct pn_link_t *links[HANDLES];
};

static void drop_output(void *context, struct str bytes)
{
    (void)context;
    (void)bytes;
}

static void on_attach(struct peer *peer, const struct frame *frame)
{
    uint32_t handle = frame_number(frame, ATTACH_HANDLE);

    if (handle >= HANDLES || peer->links[handle] ||
        !(peer->links[handle] = engine_attach(peer->engine, frame)))
        return;
    (void)engine_accept(peer->engine, peer->links[handle]);
}

/* The engine gets no transfers. Here one makes the broker detach first. */
static void on_link_frame(struct peer *peer, const struct frame *frame)
{
    uint32_t handle = frame_number(frame, DETACH_HANDLE);

    if (handle >= HANDLES || !peer->links[handle])
        return;
    if (frame->fields.kind == AMQP10_TRANSFER) {
        engine_detach(peer->engine, peer->links[handle], &(struct amqp10_error){"a", "b"});
    } else {
        engine_detached(peer->engine, peer->links[handle], frame);
        peer->links[handle] = NULL;
    }
}

static void on_frame(struct peer *peer, const struct frame *frame)
{
    enum composite kind = frame->fields.kind;

    if (!peer->engine) {
        if (kind == AMQP10_OPEN)
            peer->engine =
                engine_new(frame, &(struct engine_offer){.frame_max = 4096}, drop_output, NULL);
        if (peer->engine)
            engine_open(peer->engine);
    } else if (!peer->session) {
        if (kind == AMQP10_BEGIN)
            peer->session = engine_begin(peer->engine, frame, &(uint16_t){0});
    } else if (kind == AMQP10_END) {
        engine_ended(peer->engine, peer->session, frame);
        *peer = (struct peer){.engine = peer->engine};
    } else if (kind == AMQP10_ATTACH) {
        on_attach(peer, frame);
    } else if (kind == AMQP10_TRANSFER || kind == AMQP10_DETACH) {
        on_link_frame(peer, frame);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct peer peer = {0};
    struct frame frame;

    for (size_t at = 0; frame_read(str_of(data + at, size - at), 4096, &frame) == FRAME_COMPLETE;
         at += frame.size) {
        frame.channel = 0;
        on_frame(&peer, &frame);
    }
    engine_free(peer.engine);
    return 0;
}
