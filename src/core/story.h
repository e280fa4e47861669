/* SPDX-License-Identifier: Apache-2.0 */
/* The mark of a message whose biography is written, and what the message is found by. */
#ifndef TOKKI_CORE_STORY_H
#define TOKKI_CORE_STORY_H

#include "core/message.h"

/* The mark is a header, so it goes wherever the message goes: to the disk, to other nodes, into its dead letter. Its value is
 * "TRACE-SPAN", ids of W3C Trace Context. */
#define MARK_HEADER "x-biography"
#define TRACE_ID_LEN 32U
#define SPAN_ID_LEN 16U
#define MARK_LEN (TRACE_ID_LEN + 1 + SPAN_ID_LEN)

bool is_mark(struct str text);

/* Owner: who asked for it. Freed by: mem_free. */
struct story {
    size_t len;
    char table[]; /* trace_id, span_id, message_id, correlation_id, headers */
};

#define STORY_BYTES_MAX 1280U

/* NULL: the message has no mark, or is not in memory. */
struct story *story_of(const struct message *message);

#endif
