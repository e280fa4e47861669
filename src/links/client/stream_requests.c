/* SPDX-License-Identifier: Apache-2.0 */
/* All frames have version 1, which every server knows. */
#include "links/client/stream_requests.h"

#include "base/bug.h"

struct writer stream_frame_begin(uint8_t *bytes, enum rsp_key key)
{
    struct writer w = writer_of(bytes, STREAM_FRAME_MAX);

    BUG_ON(!bytes, "a stream frame has no buffer");
    rsp_put_header(&w, key, 1, 0);
    return w;
}

struct writer stream_frame_request(uint8_t *bytes, enum rsp_key key, uint32_t correlation)
{
    struct writer w = stream_frame_begin(bytes, key);

    writer_u32(&w, correlation);
    return w;
}

struct writer stream_frame_of_handshake(uint8_t *bytes, enum rsp_key key, const struct uri *uri)
{
    struct writer w = stream_frame_request(bytes, key, 0);
    char login[URI_PLAIN_MAX];

    if (key == RSP_PEER_PROPERTIES) {
        writer_u32(&w, 1);
        rsp_put_string(&w, STR("connection_name"));
        rsp_put_string(&w, STR("TokkiMQ migration"));
    } else if (key == RSP_SASL_AUTHENTICATE) {
        rsp_put_string(&w, STR("PLAIN"));
        writer_longstr(&w, uri_plain_response(uri, login));
    } else if (key == RSP_OPEN) {
        rsp_put_string(&w, str_from_c(uri->vhost));
    }
    return w;
}

struct writer stream_frame_close(uint8_t *bytes)
{
    struct writer w = stream_frame_request(bytes, RSP_CLOSE, 0);

    writer_u16(&w, RSP_OK);
    rsp_put_string(&w, STR("done"));
    return w;
}

struct writer stream_frame_tune(uint8_t *bytes, uint32_t frame_max, uint32_t heartbeat_s)
{
    struct writer w = stream_frame_begin(bytes, RSP_TUNE);

    writer_u32(&w, frame_max);
    writer_u32(&w, heartbeat_s);
    return w;
}

struct writer stream_frame_subscribe(uint8_t *bytes, uint8_t id, struct str stream, int64_t offset)
{
    struct writer w = stream_frame_request(bytes, RSP_SUBSCRIBE, id);

    writer_u8(&w, id);
    rsp_put_string(&w, stream);
    writer_u16(&w, offset < 0 ? RSP_FROM_FIRST : RSP_FROM_OFFSET);
    if (offset >= 0)
        writer_u64(&w, (uint64_t)offset);
    writer_u16(&w, STREAM_CLIENT_CREDIT);
    writer_u32(&w, 0); /* no properties */
    return w;
}

struct writer stream_frame_credit(uint8_t *bytes, uint8_t id)
{
    struct writer w = stream_frame_begin(bytes, RSP_CREDIT);

    writer_u8(&w, id);
    writer_u16(&w, 1);
    return w;
}

struct str stream_frame_finish(const struct writer *frame)
{
    store_u32(frame->start, (uint32_t)(writer_len(frame) - RSP_SIZE_BYTES));
    return writer_text(frame);
}
