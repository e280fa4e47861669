/* SPDX-License-Identifier: Apache-2.0 */
/* A span's confirms are its answers without its refusals. */
#include "broker/session/confirm_spans.h"

#include "base/mem.h"
#include "broker/session/published.h"

static struct confirm_span *closed_at(const struct confirm_spans *spans, uint32_t i)
{
    return RING_AT(&spans->closed, struct confirm_span, i);
}

static struct confirm_span *update_current(const struct session *session)
{
    struct confirm_span *span = &session->route->spans.current;

    span->last = session->confirms.next - 1;
    span->exchange = session->published;
    return span;
}

/* Returns whether the span has all its answers. */
static bool count_span(struct session *session, struct confirm_span *span,
                       confirms_counter *counter)
{
    uint64_t answered = confirms_answered(&session->confirms, span->after + 1, span->last + 1);

    if (answered > span->counted && span->exchange)
        counter(session, span->exchange, answered - span->counted);
    span->counted = MAX(answered, span->counted);
    return answered == span->last - span->after;
}

void confirm_spans_close(struct session *session, confirms_counter *counter)
{
    struct confirm_spans *spans = &session->route->spans;
    struct confirm_span *span = update_current(session);

    if (span->last == span->after)
        return;
    if (span->last < session->confirms.low) {
        (void)count_span(session, span, counter);
    } else if (span->exchange) {
        span->exchange->holders++;
        *RING_PUSH(&spans->closed, struct confirm_span) = *span;
    }
    *span = (struct confirm_span){.after = span->last};
    while (spans->closed.count > 0 && closed_at(spans, 0)->last < session->confirms.low) {
        (void)count_span(session, closed_at(spans, 0), counter);
        published_release(closed_at(spans, 0)->exchange);
        ring_pop(&spans->closed);
    }
}

void confirm_spans_count(struct session *session, confirms_counter *counter)
{
    struct confirm_spans *spans = &session->route->spans;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < spans->closed.count; i++) {
        struct confirm_span *span = closed_at(spans, i);
        if (count_span(session, span, counter))
            published_release(span->exchange);
        else
            *closed_at(spans, kept++) = *span;
    }
    spans->closed.count = kept;
    if (kept == 0)
        confirm_spans_free(spans);
    (void)count_span(session, update_current(session), counter);
}

void confirm_spans_refuse(struct session *session, uint64_t number)
{
    struct confirm_spans *spans = session->route ? &session->route->spans : NULL;
    uint32_t low = 0;
    uint32_t end = spans ? spans->closed.count : 0;

    if (spans && number > spans->current.after)
        spans->current.counted++;
    while (low < end) {
        uint32_t middle = low + (end - low) / 2;
        struct confirm_span *span = closed_at(spans, middle);

        if (number > span->last) {
            low = middle + 1;
        } else if (number <= span->after) {
            end = middle;
        } else {
            span->counted++;
            return;
        }
    }
}

void confirm_spans_free(struct confirm_spans *spans)
{
    for (uint32_t i = 0; i < spans->closed.count; i++)
        published_release(closed_at(spans, i)->exchange);
    mem_free(spans->closed.items);
    spans->closed = (struct ring){0};
}
