/* SPDX-License-Identifier: Apache-2.0 */
/* A lane gets back what the log had, at a start. */
#include "core/queue/lane/lane.h"

#include "core/queue/index/expiry.h"
#include "core/queue/lane/ready.h"
#include "core/queue/lane/unconfirmed.h"

void lane_init(struct lane *lane, struct queue *queue, struct queue_host *host,
               uint64_t incarnation, uint32_t number)
{
    lane->queue = queue;
    lane->host = host;
    lane->number = number;
    lane->incarnation = incarnation | (uint64_t)number << LANE_SHIFT;
    lane->entries.gauge = queue->gauge;
    lane->deferred_from = NOTHING_DEFERRED;
    list_init(&lane->unmoved);
}

/* The cleaner counts messages, and takes a page for as many. */
void lane_disown_page(const struct lane *lane, struct entry_chunk *chunk)
{
    const struct stage *stage = chunk->page & SPILLED ? lane->host->spill : lane->host->stage;

    if (chunk->page != 0)
        log_settled(stage->stream, ENTRIES_PER_CHUNK);
    chunk->page = 0;
}

struct entry_bits lane_held_in(const struct lane *lane, uint64_t number)
{
    const struct holds *holds = entries_holds(&lane->entries, number * ENTRIES_PER_CHUNK);
    return holds ? holds->held : (struct entry_bits){{0, 0}};
}

/* All messages are ready, since no consumer is left. */
void lane_restore(struct lane *lane, uint64_t position, uint64_t body,
                  const struct message *message)
{
    struct entry_store *store = &lane->host->store;
    struct entry_chunk *chunk;

    entries_skip_to(&lane->entries, store, position);
    (void)entries_push(&lane->entries, store, message);
    entries_set_body(&lane->entries, store, position, body);
    if (message->flags & MESSAGE_OUT) {
        chunk = entries_chunk(&lane->entries, position);
        chunk->out++;
        chunk->out_bytes += queue_out_bytes(message);
    }
    lane->ready++;
    lane->ready_bytes += message->body_bytes;
    lane->host->messages++;
    if (message->expires_ms != 0)
        start_entry_expiry(lane, position, message->expires_ms);
}

void lane_restore_page(struct lane *lane, uint64_t first, const struct entry_page *page)
{
    struct entry_store *store = &lane->host->store;
    uint32_t live = bits_count(&page->live);
    struct entry_page copy = *page;

    if (page->expires_ms != 0) {
        copy.expiry =
            page_expiry_unread(store, &lane->entries, first / ENTRIES_PER_CHUNK, page->expires_ms);
        expiry_wake(store, &copy.expiry->timer, page->expires_ms);
    }
    entries_push_page(&lane->entries, store, first, &copy);
    lane->ready += live;
    lane->ready_bytes += page_ready_bytes(page);
    lane->host->messages += live;
}

/* Between the positions there may be gaps. */
void lane_restore_end(struct lane *lane, uint64_t tail, uint64_t sequence)
{
    struct entries *entries = &lane->entries;

    lane->sequence = sequence;
    if (tail > entries->tail)
        entries_skip_to(entries, &lane->host->store, tail);
    lane->next = entries_next_live(entries, 0);
    lane->has_gaps = lane->next < entries->tail;
    lane->restored = entries->tail;
    lane->dated_below = entries->tail;
}
