/* SPDX-License-Identifier: Apache-2.0 */
/* Frames of the RabbitMQ stream protocol (rsp): reading requests in place, and writing fields. */
#ifndef TOKKI_PROTO_STREAM_CODEC_H
#define TOKKI_PROTO_STREAM_CODEC_H

#include "base/cursor.h"

/*     frame     size:32 | key:16 version:16 [correlation id:32] fields
 *     string    length:16 bytes            0xFFFF: null
 *     list      count:32 items
 *
 * A response has its request's key with RSP_RESPONSE, and mostly a code:16 behind the correlation id. */
#define RSP_SIZE_BYTES 4U
#define RSP_HEADER_BYTES 8U
#define RSP_RESPONSE 0x8000U
#define RSP_NULL 0xFFFFU

enum rsp_key {
    RSP_DECLARE_PUBLISHER = 1,
    RSP_PUBLISH,
    RSP_PUBLISH_CONFIRM,
    RSP_PUBLISH_ERROR,
    RSP_QUERY_SEQUENCE,
    RSP_DELETE_PUBLISHER,
    RSP_SUBSCRIBE,
    RSP_DELIVER,
    RSP_CREDIT,
    RSP_STORE_OFFSET,
    RSP_QUERY_OFFSET,
    RSP_UNSUBSCRIBE,
    RSP_CREATE,
    RSP_DELETE,
    RSP_METADATA,
    RSP_METADATA_UPDATE,
    RSP_PEER_PROPERTIES,
    RSP_SASL_HANDSHAKE,
    RSP_SASL_AUTHENTICATE,
    RSP_TUNE,
    RSP_OPEN,
    RSP_CLOSE,
    RSP_HEARTBEAT,
    RSP_ROUTE,
    RSP_PARTITIONS,
    RSP_CONSUMER_UPDATE,
    RSP_COMMAND_VERSIONS,
    RSP_STATS,
    RSP_CREATE_SUPER_STREAM,
    RSP_DELETE_SUPER_STREAM,
    RSP_RESOLVE_OFFSET,
    RSP_KEYS,
};

enum rsp_code {
    RSP_OK = 1,
    RSP_NO_STREAM = 2,
    RSP_SUBSCRIPTION_EXISTS = 3,
    RSP_NO_SUBSCRIPTION = 4,
    RSP_STREAM_EXISTS = 5,
    RSP_STREAM_UNAVAILABLE = 6,
    RSP_UNKNOWN_MECHANISM = 7,
    RSP_LOGIN_REFUSED = 8,
    RSP_SASL_ERROR = 9,
    RSP_SASL_CHALLENGE = 10,
    RSP_ONLY_LOOPBACK = 11,
    RSP_VHOST_REFUSED = 12,
    RSP_UNKNOWN_FRAME = 13,
    RSP_FRAME_TOO_LARGE = 14,
    RSP_INTERNAL_ERROR = 15,
    RSP_ACCESS_REFUSED = 16,
    RSP_PRECONDITION_FAILED = 17,
    RSP_NO_PUBLISHER = 18,
    RSP_NO_OFFSET = 19,
    RSP_OTHER_MECHANISM = 20,
    RSP_OTHER_USER = 21,
};

enum rsp_from {
    RSP_FROM_NONE, /* in the answer to ConsumerUpdate: as the subscription said */
    RSP_FROM_FIRST,
    RSP_FROM_LAST,
    RSP_FROM_NEXT,
    RSP_FROM_OFFSET,
    RSP_FROM_TIME, /* ms since 1970, signed */
};

/* Where a consumer begins. */
struct rsp_start {
    enum rsp_from from;
    uint64_t value;
};

/* `bytes` hold exactly `count` items. */
struct rsp_list {
    uint32_t count;
    struct str bytes;
};

/* A frame from a client. Fields that its command does not have are 0. Strings borrow from the frame. */
struct rsp_request {
    enum rsp_key key;
    uint16_t version;
    uint32_t correlation;
    uint8_t id;    /* of a publisher or subscription */
    uint16_t code; /* of Close and of the answer to ConsumerUpdate */
    uint16_t credit;
    uint32_t frame_max;
    uint32_t heartbeat_s;
    uint64_t offset;
    struct rsp_start start;
    struct str stream;          /* or super stream */
    struct str name;            /* reference, routing key, mechanism, vhost or reason */
    struct str secret;          /* the SASL response */
    struct rsp_list streams;    /* strings */
    struct rsp_list keys;       /* strings */
    struct rsp_list properties; /* pairs of strings */
    struct rsp_list versions;   /* key:16 lowest:16 highest:16 */
    struct rsp_list batch;      /* of Publish. Only rsp_batch_read checks its items */
};

/* Read a frame without its size. False: it is malformed, or no command that a client sends. */
bool rsp_request_read(struct str frame, struct rsp_request *out);
/* The highest version of a command that we read; 0: clients do not send it. */
uint16_t rsp_version_max(enum rsp_key key);

struct rsp_batch_facts {
    uint64_t records;         /* messages, those in sub-entry batches included */
    uint32_t plain_bytes_max; /* what the largest sub-entry batch claims to unpack to */
    bool
        has_private_annotations; /* an entry imitates those of the broker (core/amqp10/private.h) */
};

#define RSP_ID_BYTES 8U

/* Check the entries of a Publish, and copy their publishing ids to `ids`, which has room for batch.count. */
bool rsp_batch_read(const struct rsp_request *publish, uint8_t *ids, struct rsp_batch_facts *out);

/* Copies the checked entries of a Publish without their private annotations. `w` needs room for batch.bytes. */
void rsp_batch_write_public(struct writer *w, const struct rsp_request *publish);

/* The first property of this name; without data when there is none. */
struct str rsp_property(struct rsp_list properties, struct str name);

/* Null reads as "". */
static inline struct str rsp_string(struct cursor *in)
{
    uint16_t len = cursor_u16(in);

    return cursor_str(in, len == RSP_NULL ? 0 : len);
}

static inline void rsp_put_string(struct writer *w, struct str text)
{
    writer_u16(w, (uint16_t)text.len);
    writer_str(w, text);
}

/* `bytes` follow the header. */
static inline void rsp_put_header(struct writer *w, unsigned key, uint16_t version, size_t bytes)
{
    writer_u32(w, (uint32_t)(RSP_HEADER_BYTES - RSP_SIZE_BYTES + bytes));
    writer_u16(w, (uint16_t)key);
    writer_u16(w, version);
}

#endif
