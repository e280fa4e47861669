/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes frames through our check and then Proton, which must neither abort nor leak. */
#include "proto/amqp10/engine.h"

#define HANDLES 4U

/* One session, on channel 0. Like a connection it knows which handles are in use, and little more. */
struct peer {
    struct engine *engine;
    struct pn_session_t *session;
    struct pn_link_t *links[HANDLES];
    bool is_outgoing[HANDLES];
};

static void drop_output(void *context, struct str bytes)
{
    (void)context;
    (void)bytes;
}

static void drop_tag(void *context, uint64_t tag)
{
    (void)context;
    (void)tag;
}

static void on_attach(struct peer *peer, const struct frame *frame)
{
    uint32_t handle = frame_number(frame, ATTACH_HANDLE);
    struct engine_answer answer = {.source.is_there = true};
    struct fields source;

    if (handle >= HANDLES || peer->links[handle] ||
        !(peer->links[handle] = engine_attach(peer->engine, frame)))
        return;
    peer->is_outgoing[handle] = frame_number(frame, ATTACH_IS_RECEIVER);
    fields_read(&frame->fields.at[ATTACH_SOURCE], &source);
    answer.source.address = source.at[TERMINUS_ADDRESS].bytes;
    answer.filter = source.at[SOURCE_FILTER].encoded;
    engine_answer(peer->engine, peer->links[handle], &answer);
}

/* The bits of a field that the engine ignores say what the broker does next. */
static void on_flow(struct peer *peer, const struct frame *frame, uint32_t handle)
{
    uint32_t bits = frame_number(frame, FLOW_OUTGOING_WINDOW);
    struct pn_link_t *link = peer->links[handle];

    engine_flow(peer->engine, frame);
    if (!peer->is_outgoing[handle])
        engine_grant(link, bits);
    else if (bits & 4)
        engine_drained(peer->engine, link);
    else if (!engine_is_stuck(link))
        engine_send(peer->engine, link,
                    &(struct engine_piece){1, STR("piece"), bits & 1, bits & 2});
    if (bits & 8)
        engine_detach(peer->engine, link, NULL);
}

static void on_link_frame(struct peer *peer, const struct frame *frame)
{
    uint32_t handle = frame_number(frame, frame->fields.kind == AMQP10_FLOW ? FLOW_HANDLE : 0);
    struct pn_delivery_t *delivery;

    if (handle >= HANDLES || !peer->links[handle])
        return;
    if (frame->fields.kind == AMQP10_FLOW) {
        on_flow(peer, frame, handle);
    } else if (frame->fields.kind == AMQP10_DETACH) {
        engine_detached(peer->engine, peer->links[handle], frame);
        peer->links[handle] = NULL;
    } else if ((delivery = engine_receive(peer->engine, peer->links[handle], frame)) &&
               !frame_number(frame, TRANSFER_MORE) && frame->payload.len % 2 == 0) {
        engine_settle(delivery, OUTCOME_REJECTED, &(struct engine_error){"a", "b"});
    }
}

static void on_frame(struct peer *peer, const struct frame *frame)
{
    enum composite kind = frame->fields.kind;

    if (!peer->engine) {
        if (kind == AMQP10_OPEN)
            peer->engine =
                engine_new(frame, &(struct engine_offer){.frame_max = 4096}, drop_output, NULL);
    } else if (!peer->session) {
        if (kind == AMQP10_BEGIN)
            peer->session = engine_begin(peer->engine, frame, &(uint16_t){0});
    } else if (kind == AMQP10_END) {
        engine_ended(peer->engine, peer->session, frame);
        *peer = (struct peer){.engine = peer->engine};
    } else if (kind == AMQP10_ATTACH) {
        on_attach(peer, frame);
    } else if (kind == AMQP10_DISPOSITION && frame_number(frame, DISPOSITION_IS_RECEIVER)) {
        engine_dispose(peer->engine, frame, OUTCOME_MODIFIED, drop_tag, NULL);
    } else if (kind == AMQP10_FLOW || kind == AMQP10_TRANSFER || kind == AMQP10_DETACH) {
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
