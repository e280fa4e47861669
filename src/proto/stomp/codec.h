/* SPDX-License-Identifier: Apache-2.0 */
/* Frames of STOMP 1.0 to 1.2: finding their end, reading and writing their headers. No I/O, no allocation. */
#ifndef TOKKI_PROTO_STOMP_CODEC_H
#define TOKKI_PROTO_STOMP_CODEC_H

#include "base/cursor.h"

/*     COMMAND \n  name:value \n  ...  \n  body  \0
 *     '----------- the head -----------'
 *
 * A line may also end with \r\n. The body has `content-length` bytes, or ends at the first \0. */
#define STOMP_HEAD_MAX (64U * 1024U)
#define STOMP_HEADERS_MAX 128U

enum stomp_status {
    STOMP_FRAME,
    STOMP_INCOMPLETE,
    STOMP_TOO_LARGE,
    STOMP_TOO_MANY_HEADERS,
    STOMP_BAD_HEADER,
    STOMP_BAD_LENGTH,
    STOMP_BAD_END,
};

struct stomp_header {
    struct str name;
    struct str value;
};

/* Owner: the caller, on its stack. The strs borrow from the input, or from `unescaped`. */
struct stomp_frame {
    struct str command;
    struct str body;
    size_t size;           /* in the input */
    bool has_bad_escape;   /* a backslash that begins no escape; it stands for itself */
    uint32_t header_count; /* of a repeated name only the first counts */
    struct stomp_header headers[STOMP_HEADERS_MAX];
    uint8_t unescaped[STOMP_HEAD_MAX];
};

/* What is known of an incomplete frame, so that no byte is searched twice. All 0 at the start of a frame. */
struct stomp_scan {
    size_t searched;
    size_t head_size; /* 0: not known yet */
    size_t size;      /* likewise */
};

/* How many bytes at the start of `input` stand between frames: heartbeats. */
size_t stomp_padding(struct str input);
/* Read the frame at the start of `input`, which has no padding. After STOMP_INCOMPLETE or STOMP_FRAME the same `scan` may
 * be used with the same input, or a longer one. */
MUST_CHECK enum stomp_status stomp_parse(struct str input, size_t size_max, struct stomp_scan *scan,
                                         struct stomp_frame *out);
/* Clients of STOMP 1.0 may write "name: value". */
void stomp_trim_values(struct stomp_frame *frame);
/* Reads a header's value as a number, which may have a plus sign and spaces around it. */
MUST_CHECK bool stomp_number(struct str value, uint64_t max, uint64_t *out);
/* What is wrong, as a sentence. */
const char *stomp_status_text(enum stomp_status status);

/* The value of a header; its data is NULL when there is none. */
struct str stomp_header(const struct stomp_frame *frame, struct str name);
/* A header that is "true" or "false"; else `otherwise`. */
bool stomp_flag(const struct stomp_frame *frame, struct str name, bool otherwise);

/* Write a name or a value: at most twice as many bytes. \0 has no escape and is left out. */
void stomp_put_escaped(struct writer *w, struct str text);
void stomp_put_decimal(struct writer *w, uint64_t number);
void stomp_put_header(struct writer *w, struct str name, struct str value);
void stomp_put_number(struct writer *w, struct str name, uint64_t number);

#endif
