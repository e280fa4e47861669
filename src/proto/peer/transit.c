/* SPDX-License-Identifier: Apache-2.0 */
/* Each ping leaves a mark at the end of the link's output, and is released when the link has sent that far. */
#include "proto/peer/transit.h"

#include "base/mem.h"

/* The output of a link that has sent nothing for this long does not count. A frozen node would otherwise hold up the
 * vhost's consumers on the healthy nodes. */
#define SILENT_MS 1000U

struct mark {
    uint64_t end; /* The deliveries are sent when stream.sent_total reaches this. */
    uint64_t added_ms;
    struct byte_ping ping;
};

void transit_add(struct transit *transit, const struct peer_link *link, struct byte_ping ping)
{
    const struct stream *stream = &link->stream;

    if (!link_is_open(link))
        byte_ping_release(ping);
    else if (ping.budget)
        *RING_PUSH(&transit->marks, struct mark) =
            (struct mark){stream->sent_total + stream->out_bytes, stream->shard->now_ms, ping};
}

static const struct mark *first_mark(const struct transit *transit)
{
    return RING_AT(&transit->marks, struct mark, 0);
}

void transit_review(struct transit *transit, const struct stream *stream)
{
    for (; transit->marks.count > 0; ring_pop(&transit->marks)) {
        const struct mark *mark = first_mark(transit);

        if (stream->sent_total < mark->end &&
            stream->shard->now_ms < MAX(stream->last_sent_ms, mark->added_ms) + SILENT_MS)
            return;
        byte_ping_release(mark->ping);
    }
}

void transit_clear(struct transit *transit)
{
    for (; transit->marks.count > 0; ring_pop(&transit->marks))
        byte_ping_release(first_mark(transit)->ping);
    mem_free(transit->marks.items);
    *transit = (struct transit){0};
}
