/* SPDX-License-Identifier: Apache-2.0 */
/* Frames, read and checked before Proton sees them, and written (AMQP 1.0, 2.3 and 2.7). */
#ifndef TOKKI_SRC_PROTO_AMQP10_FRAME_H
#define TOKKI_SRC_PROTO_AMQP10_FRAME_H

#include "core/amqp10/types.h"

#define AMQP10_PROTOCOL_HEADER STR("AMQP\0\1\0\0")
#define AMQP10_SASL_HEADER STR("AMQP\3\1\0\0")
#define AMQP10_EMPTY_FRAME STR("\0\0\0\x08\2\0\0\0") /* a heartbeat */
#define AMQP10_FRAME_HEADER 8U
#define FRAME_SIZE_MIN 512U
#define FRAME_FIELDS_MAX 14U
#define FRAME_NAME_MAX 1024U /* of a link */

/* Described lists, by their codes. */
enum composite {
    UNKNOWN_COMPOSITE = 0, /* of a frame: it is empty */
    AMQP10_OPEN = 0x10,
    AMQP10_BEGIN,
    AMQP10_ATTACH,
    AMQP10_FLOW,
    AMQP10_TRANSFER,
    AMQP10_DISPOSITION,
    AMQP10_DETACH,
    AMQP10_END,
    AMQP10_CLOSE,
    AMQP10_ERROR = 0x1D,
    STATE_RECEIVED = 0x23,
    OUTCOME_ACCEPTED,
    OUTCOME_REJECTED,
    OUTCOME_RELEASED,
    OUTCOME_MODIFIED,
    TERMINUS_SOURCE,
    TERMINUS_TARGET,
    TERMINUS_COORDINATOR = 0x30,
    AMQP10_SASL_MECHANISMS = 0x40,
    AMQP10_SASL_INIT,
    AMQP10_SASL_CHALLENGE,
    AMQP10_SASL_RESPONSE,
    AMQP10_SASL_OUTCOME,
};

/* The fields that we read. */
enum {
    OPEN_CONTAINER,
    OPEN_HOSTNAME,
    OPEN_FRAME_MAX,
    OPEN_CHANNEL_MAX,
    OPEN_IDLE_MS,
    OPEN_PROPERTIES = 9
};
enum { BEGIN_NEXT_OUTGOING = 1, BEGIN_INCOMING_WINDOW, BEGIN_OUTGOING_WINDOW, BEGIN_HANDLE_MAX };
enum {
    ATTACH_NAME,
    ATTACH_HANDLE,
    ATTACH_IS_RECEIVER,
    ATTACH_SEND_MODE,
    ATTACH_RECEIVE_MODE,
    ATTACH_SOURCE,
    ATTACH_TARGET,
    ATTACH_UNSETTLED,
    ATTACH_DELIVERY_COUNT = 9,
    ATTACH_MESSAGE_MAX,
    ATTACH_PROPERTIES = 13
};
enum {
    FLOW_NEXT_INCOMING,
    FLOW_INCOMING_WINDOW,
    FLOW_OUTGOING_WINDOW = 3,
    FLOW_HANDLE,
    FLOW_DELIVERY_COUNT,
    FLOW_CREDIT,
    FLOW_DRAIN = 8,
    FLOW_ECHO,
    FLOW_PROPERTIES
};
enum {
    TRANSFER_HANDLE,
    TRANSFER_ID,
    TRANSFER_TAG,
    TRANSFER_FORMAT,
    TRANSFER_SETTLED,
    TRANSFER_MORE,
    TRANSFER_RESUME = 8,
    TRANSFER_ABORTED
};
enum {
    DISPOSITION_IS_RECEIVER,
    DISPOSITION_FIRST,
    DISPOSITION_LAST,
    DISPOSITION_SETTLED,
    DISPOSITION_STATE
};
enum { DETACH_HANDLE, DETACH_CLOSED, DETACH_ERROR };
enum { MODIFIED_FAILED, MODIFIED_UNDELIVERABLE, MODIFIED_ANNOTATIONS };
enum {
    TERMINUS_ADDRESS,
    TERMINUS_DURABLE,
    TERMINUS_DYNAMIC = 4,
    TERMINUS_NODE_PROPERTIES,
    TARGET_CAPABILITIES = 6,
    SOURCE_DISTRIBUTION = 6,
    SOURCE_FILTER,
    SOURCE_OUTCOMES = 9,
    SOURCE_CAPABILITIES
};
enum { SASL_INIT_MECHANISM, SASL_INIT_RESPONSE };

enum send_mode { SEND_UNSETTLED, SEND_SETTLED, SEND_MIXED };

/* Each field is null or has the type that the standard gives it. All is borrowed. */
struct fields {
    enum composite kind;
    struct amqp10_value at[FRAME_FIELDS_MAX];
};

struct frame {
    uint32_t size;
    uint16_t channel;
    struct str payload;
    struct fields fields;
};

struct amqp10_error {
    const char *condition;
    const char *text;
};

enum frame_status { FRAME_COMPLETE, FRAME_INCOMPLETE, FRAME_BAD_HEADER, FRAME_BAD_BODY };

enum frame_status frame_read(struct str input, uint32_t size_max, struct frame *out);
/* A terminus or an outcome. False: it is unknown or malformed, and all its fields are null. */
bool fields_read(const struct amqp10_value *value, struct fields *out);

/* Why the peer ends something. Both are empty when it gives no reason. */
struct frame_error {
    struct str condition;
    struct str text;
};

/* Is it a detach, an end or a close? Only then `error` is filled. */
bool frame_is_end(const struct frame *frame, struct frame_error *error);

/* The frame as the engine gets it: no payload, and only the numbers and names that it needs. */
#define FRAME_STRIPPED_MAX (FRAME_NAME_MAX + 128U)
struct str frame_strip(const struct frame *frame, uint8_t bytes[FRAME_STRIPPED_MAX]);

/* Begin a terminus, an outcome or an error; amqp10_end ends it. */
size_t fields_begin(struct writer *w, enum composite kind);
/* Write a frame at the start of `w`: its `count` fields stand between these two. */
void frame_begin(struct writer *w, enum composite kind, uint16_t channel);
struct str frame_end(struct writer *w, uint32_t count);
/* The text, cut so that its frame fits FRAME_SIZE_MIN. */
struct str frame_error_text(const struct amqp10_error *error);

/* One frame of a message. Its delivery-id is also its delivery-tag. */
struct transfer {
    uint16_t channel;
    uint32_t handle;
    uint32_t id;
    uint32_t payload_bytes;
    bool is_settled;
    bool has_more;
};

/* Write all that stands before the payload. */
#define TRANSFER_HEAD_BYTES 33U
void frame_put_transfer(uint8_t head[TRANSFER_HEAD_BYTES], const struct transfer *transfer);

/* Settles the deliveries from `first` on. */
struct disposition {
    bool is_receiver; /* the role of the side that sends this frame */
    bool is_unsettled;
    uint32_t first;
    uint32_t count;
    enum composite outcome;
    const struct amqp10_error *error; /* of OUTCOME_REJECTED; or NULL */
    const char *reason;               /* for the info of an error with a short text; or NULL */
    struct str queue;                 /* beside the reason; or empty */
};

struct str frame_of_disposition(uint8_t bytes[FRAME_SIZE_MIN], uint16_t channel,
                                const struct disposition *disposition);

static inline bool frame_has(const struct frame *frame, unsigned field)
{
    return frame->fields.at[field].type != AMQP10_NULL;
}

/* 0 or false when it is not set. */
static inline uint32_t frame_number(const struct frame *frame, unsigned field)
{
    return (uint32_t)frame->fields.at[field].number;
}

static inline uint32_t frame_number_or(const struct frame *frame, unsigned field, uint32_t fallback)
{
    return frame_has(frame, field) ? frame_number(frame, field) : fallback;
}

/* Returns the window or credit that is left. The peer `granted` it when our counter was at `seen`;
 * the counter is now at `count`. Counters wrap. */
static inline uint32_t allowance_left(uint32_t granted, uint32_t seen, uint32_t count)
{
    return granted - MIN(granted, count - seen);
}

#endif
