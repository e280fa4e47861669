/* SPDX-License-Identifier: Apache-2.0 */
/* Tells to which exchange each confirm of a session belongs, without any work for a single message. */
#ifndef TOKKI_BROKER_CONFIRM_SPANS_H
#define TOKKI_BROKER_CONFIRM_SPANS_H

#include "base/ring.h"

struct published;
struct session;

/* A span is the publishes between two changes of the exchange, by their numbers in struct confirms. */
struct confirm_span {
    uint64_t after; /* This is the number before its first. */
    uint64_t last;
    uint64_t counted; /* So many of its confirms and refusals are accounted for. */
    struct published *exchange;
};

/* Owner: the session's route. Thread: its shard. Freed by: confirm_spans_free. */
struct confirm_spans {
    struct ring
        closed; /* These still wait for answers, the oldest first. Each holds its exchange. */
    struct confirm_span current; /* Its exchange is the first of session.published. */
};

typedef void confirms_counter(struct session *session, const struct published *exchange,
                              uint64_t count);

/* These two need a session with a route whose publishes are all in session.published. The first ends the current
 * span, and counts the spans that have all their answers. The second counts every confirm so far. */
void confirm_spans_close(struct session *session, confirms_counter *counter);
void confirm_spans_count(struct session *session, confirms_counter *counter);

/* The client is told that the publish with this number was refused. */
COLD void confirm_spans_refuse(struct session *session, uint64_t number);
void confirm_spans_free(struct confirm_spans *spans);

#endif
