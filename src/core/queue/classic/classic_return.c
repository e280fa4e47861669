/* SPDX-License-Identifier: Apache-2.0 */
/* Quorum queues, and classic ones with a limit, count how often a message came back. Consumers get the number in a
 * header. */
#include "base/mem.h"
#include "core/amqp10/annotate.h"
#include "core/content.h"
#include "core/image.h"
#include "core/queue/classic/annotations.h"
#include "core/queue/classic/classic_internal.h"
#include "core/queue/lane/dead.h"
#include "core/queue/model/consumer.h"
#include "core/table.h"

#define COUNT_HEADER STR("x-delivery-count")
/* What the headers add at most: the size of a new table, and for each a short string, a tag and a number. */
#define COUNT_HEADER_BYTES (4 + 2 * (1 + 16 + 1 + 8))

/* ---- counting ---- */

/* False: the message came back more often than it may. */
static bool count_return(struct lane *lane, struct returned_run *run, uint64_t position,
                         bool is_kept, enum queue_settle_how how)
{
    uint32_t returns = lane_returns_after(lane, position, how);

    if (returns == RETURNS_TOO_MANY &&
        lane->queue->settings.effective.delivery_limit != QUEUE_NO_LIMIT) {
        if (!has_dead_letters(lane) && lane->host->events->poisoned)
            lane->host->events->poisoned(lane->queue);
        return false;
    }
    entries_set_returns(&lane->entries, &lane->host->store, position, returns);
    if (is_kept || lane->queue->copy)
        note_returned(lane, run, position, returns);
    return true;
}

COLD bool count_entry_return(struct lane *lane, struct returned_run *run, uint64_t position,
                             const struct message *message, enum queue_settle_how how)
{
    return count_return(lane, run, position, is_kept(lane, message), how);
}

COLD struct entry_bits count_page_returns(struct lane *lane, struct returned_run *run,
                                          const struct entry_page *page, uint64_t number,
                                          const struct entry_bits *bits, enum queue_settle_how how)
{
    bool has_log = stage_keeps(lane->host->stage);
    struct entry_bits too_often = {0};

    for (uint32_t i = bits_next(bits, 0); i < ENTRIES_PER_CHUNK; i = bits_next(bits, i + 1))
        if (!count_return(lane, run, number * ENTRIES_PER_CHUNK + i,
                          has_log && bits_has(&page->kept, i), how))
            bits_set(&too_often, i);
    return too_often;
}

/* ---- telling ---- */

/* The table with the header, which takes the place of one that the publisher sent. */
static struct str with_count(struct str headers, struct returns returns, struct writer *w)
{
    struct table_iter iter;
    struct table_value value;
    struct str name;

    table_iter_init(&iter, headers);
    while (table_next(&iter, &name, &value))
        if (!str_equals(name, COUNT_HEADER) && !str_equals(name, STR(AMQP10_RELEASES_HEADER)))
            table_put(w, name, &value);
    table_put_i64(w, COUNT_HEADER, returns.all);
    if (returns.releases > 0)
        table_put_i64(w, STR(AMQP10_RELEASES_HEADER), returns.releases);
    return str_of(w->start, writer_len(w));
}

COLD void tell_returns(struct lane *lane, uint64_t position, struct message *message)
{
    struct returns returns = lane_read_returns(lane, position);
    struct queue_host *host = lane->host;
    struct content_props props;
    struct writer w;
    uint8_t *table;

    lane_apply_annotations(lane, position, message);
    if (returns.all == 0 || returns.all > RETURNS_MAX)
        return;
    message_separate(host->shard, &host->descriptors, message);
    if (content_props_parse(message_properties(message), &props) != 0)
        return;
    table = mem_alloc(props.headers.len + COUNT_HEADER_BYTES);
    w = writer_of(table, props.headers.len + COUNT_HEADER_BYTES);
    props.headers = with_count(props.headers, returns, &w);
    props.flags |= CONTENT_HAS_HEADERS;
    image_replace_properties(host->shard, &host->descriptors, message, &props, COUNT_HEADER_BYTES);
    mem_free(table);
}

COLD void deliver_returned(struct lane *lane, struct consumer *consumer, uint64_t position,
                           struct message *message)
{
    struct message copy = message_reference(lane->host->shard, message);

    tell_returns(lane, position, &copy);
    consumer->events->deliver(consumer, &copy, position_with_lane(lane, position));
    message_unref(lane->host->shard, &lane->host->descriptors, &copy);
}

/* ---- after a start ---- */

void lane_restore_returns(struct lane *lane, const struct return_counts *counts)
{
    const struct returned_chunk *chunk = return_counts_next(counts, 0);

    for (; chunk; chunk = return_counts_next(counts, chunk->number + 1))
        for (uint32_t i = 0; i < ENTRIES_PER_CHUNK; i++) {
            uint64_t position = chunk->number * ENTRIES_PER_CHUNK + i;
            struct entry_page *page = entries_page(&lane->entries, position);
            struct message *message = entries_at(&lane->entries, position);
            if (!returned_chunk_has(chunk, i) || !(message || (page && bits_has(&page->live, i))))
                continue;
            if (message)
                message->flags |= MESSAGE_REDELIVERED;
            else
                bits_set(&page->redelivered, i);
            entries_set_returns(&lane->entries, &lane->host->store, position, chunk->returns[i]);
            lane_keep_annotations(lane, position, return_counts_annotations(counts, position));
        }
}
