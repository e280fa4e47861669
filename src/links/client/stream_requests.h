/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the frames that a consumer of the stream protocol sends. Shovels and tokkictl share them. */
#ifndef TOKKI_LINKS_CLIENT_STREAM_REQUESTS_H
#define TOKKI_LINKS_CLIENT_STREAM_REQUESTS_H

#include "proto/amqp091/uri.h"
#include "proto/stream/codec.h"

/* Any frame fits whose names have at most 255 bytes. */
#define STREAM_FRAME_MAX 1024U

/* Each of these begins a frame in `bytes`, which has room for STREAM_FRAME_MAX. */
struct writer stream_frame_begin(uint8_t *bytes, enum rsp_key key);
struct writer stream_frame_request(uint8_t *bytes, enum rsp_key key, uint32_t correlation);
/* `key` is that of PeerProperties, SaslHandshake, SaslAuthenticate or Open. */
struct writer stream_frame_of_handshake(uint8_t *bytes, enum rsp_key key, const struct uri *uri);
struct writer stream_frame_close(uint8_t *bytes);
struct writer stream_frame_tune(uint8_t *bytes, uint32_t frame_max, uint32_t heartbeat_s);
/* The correlation id is `id`. A negative offset asks for the first message. */
struct writer stream_frame_subscribe(uint8_t *bytes, uint8_t id, struct str stream, int64_t offset);
struct writer stream_frame_credit(uint8_t *bytes, uint8_t id);
/* A subscription has this many chunks on their way. */
#define STREAM_CLIENT_CREDIT 10U

/* Sets the frame's size, and returns its bytes. */
struct str stream_frame_finish(const struct writer *frame);

#endif
