/* SPDX-License-Identifier: Apache-2.0 */
/* Spans: how the positions of one copy of a lane map to the names that all copies share. */
#ifndef TOKKI_CORE_QUEUE_SPANS_H
#define TOKKI_CORE_QUEUE_SPANS_H

#include <stdint.h>

/* All copies call a message (term, sequence): the term names the leader that took it, and sequences rise through all terms.
 * Positions are private to a copy and never used twice. So when a copy cuts off messages that a new leader does not have, it
 * does not go back: it drops them and begins a new span.
 *
 *     position   0 1 2 3 4 5 6 7 8
 *     sequence   0 1 2 3 - - 4 5 6      - : cut off
 *     term       '--A--'     '-B-'
 */
struct span {
    uint64_t term;     /* 0: nothing has come since a cut */
    uint64_t first;    /* sequence */
    uint64_t end;      /* of the last span: UINT64_MAX, since it grows with the lane */
    uint64_t position; /* of `first` */
};

/* In the order of sequences and of positions. {0}: the lane was never replicated.
 * Owner: who embeds it. Freed by: mem_free(items). */
struct spans {
    struct span *items;
    uint32_t count;
};

static inline uint32_t epoch_of_term(uint64_t term)
{
    return (uint32_t)(term >> 32);
}

/* Add a span behind the others, as it is. */
void spans_push(struct spans *spans, const struct span *span);
/* From `position` on, messages are (term, first), (term, first + 1) ... Older spans lose the sequences from `first` on. */
void spans_begin(struct spans *spans, uint64_t term, uint64_t first, uint64_t position);

/* There must be one. */
static inline const struct span *spans_last(const struct spans *spans)
{
    return &spans->items[spans->count - 1];
}

static inline uint64_t span_sequence(const struct span *span, uint64_t position)
{
    return span->first + (position - span->position);
}

static inline uint64_t span_position(const struct span *span, uint64_t sequence)
{
    return span->position + (sequence - span->first);
}

/* The sequence behind its last one. `tail`: the lane's next position. */
static inline uint64_t span_end(const struct span *span, uint64_t tail)
{
    return span->end == UINT64_MAX ? span_sequence(span, tail) : span->end;
}

/* The last span that begins at or before `position`; NULL when there is none. */
const struct span *spans_at(const struct spans *spans, uint64_t position);
/* Translate a border: the messages before `position` are those before the returned sequence. */
uint64_t spans_sequence_of(const struct spans *spans, uint64_t position);
/* And back; at most `tail`. */
uint64_t spans_position_of(const struct spans *spans, uint64_t sequence, uint64_t tail);

#endif
