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
#define ACQUIRED_HEADER STR("x-acquired-count")
/* What the headers add at most: the size of a new table, and for each of two a short string, a tag and a number. The hidden
 * one is no larger, with its own table. */
#define COUNT_HEADER_BYTES (4 + 2 * (1 + 16 + 1 + 8))

/* ---- counting ---- */

/* False: the message came back more often than it may. */
static bool count_return(struct lane *lane, struct returned_run *run, uint64_t position,
                         bool is_kept, enum queue_settle_how how)
{
    uint32_t returns = lane_returns_after(lane, position, how);

    if (returns == RETURNS_TOO_MANY &&
        lane->queue->settings.effective.delivery_limit != QUEUE_NO_LIMIT) {
        if (has_dead_letters(lane))
            lane_keep_failures(lane, position, how == QUEUE_SETTLE_FAILED);
        else if (lane->host->events->poisoned)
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

/* The counts take the place of those that the publisher sent. */
static struct str with_counts(struct writer w, struct str headers, const struct lane *lane,
                              struct returns returns)
{
    bool has_two = queue_quorum_rules(&lane->queue->settings)->limits_failures;
    const struct str names[] = {COUNT_HEADER,
                                has_two ? ACQUIRED_HEADER : STR(AMQP10_RELEASES_HEADER)};

    table_copy_without(&w, headers, names, ARRAY_LEN(names));
    if (has_two)
        table_put_i64(&w, ACQUIRED_HEADER, returns.all);
    if (delivery_count_of(lane, returns) > 0)
        table_put_i64(&w, COUNT_HEADER, delivery_count_of(lane, returns));
    return writer_text(&w);
}

/* Returns how many deliveries of a dead letter have failed in earlier queues. */
static uint32_t earlier_failures(const struct content_props *props)
{
    return (uint32_t)MIN(table_number(props->hidden, STR(AMQP10_FAILURES_HEADER)),
                         (uint64_t)RETURNS_MAX);
}

/* The hidden header has the failures in all queues. It is left out if x-delivery-count says the same. */
static struct str with_failures(struct writer w, const struct content_props *props,
                                const struct lane *lane, uint32_t failures, bool is_visible)
{
    const struct queue_host_events *events = lane->host->events;
    const struct str name = STR(AMQP10_FAILURES_HEADER);
    int64_t earlier = earlier_failures(props);

    table_copy_without(&w, props->hidden, &name, 1);
    if (earlier > 0 ||
        (!is_visible && events->allow_hidden_headers && events->allow_hidden_headers(lane->host)))
        table_put_i64(&w, name, earlier + failures);
    return writer_text(&w);
}

static void show_earlier_failures(struct lane *lane, struct message *message)
{
    struct queue_host *host = lane->host;
    struct content_props props;
    struct writer w;

    message_separate(host->shard, &host->descriptors, message);
    if (content_props_parse(message_properties(message), &props) != 0 ||
        earlier_failures(&props) == 0)
        return;
    w = writer_of(mem_alloc(props.headers.len + COUNT_HEADER_BYTES),
                  props.headers.len + COUNT_HEADER_BYTES);
    props.headers =
        with_counts(w, props.headers, lane, (struct returns){.all = earlier_failures(&props)});
    props.flags |= CONTENT_HAS_HEADERS;
    image_replace_properties(host->shard, &host->descriptors, message, &props, COUNT_HEADER_BYTES);
    message->flags |= MESSAGE_REDELIVERED;
    mem_free(w.start);
}

COLD void tell_returns(struct lane *lane, uint64_t position, struct message *message)
{
    struct returns returns = lane_read_returns(lane, position);
    uint32_t failures = returns.all - returns.releases;
    bool is_visible = tells_returns(lane->queue) && delivery_count_of(lane, returns) == failures;
    struct queue_host *host = lane->host;
    struct content_props props;
    uint8_t *tables;
    bool had_hidden;
    size_t room;

    lane_apply_annotations(lane, position, message);
    if (lane->queue->is_outbox) /* It passes on the headers of the publisher. */
        return;
    if (returns.all == 0 && may_show_earlier_failures(lane, message))
        show_earlier_failures(lane, message);
    if (returns.all == 0 || returns.all > RETURNS_MAX || hides_returns(lane->queue))
        return;
    message_separate(host->shard, &host->descriptors, message);
    if (content_props_parse(message_properties(message), &props) != 0)
        return;
    had_hidden = props.hidden.len > 0;
    room = MAX(props.headers.len, props.hidden.len) + COUNT_HEADER_BYTES;
    tables = mem_alloc(2 * room);
    if (tells_returns(lane->queue)) {
        props.headers = with_counts(writer_of(tables, room), props.headers, lane, returns);
        props.flags |= CONTENT_HAS_HEADERS;
    }
    props.hidden =
        with_failures(writer_of(tables + room, room), &props, lane, failures, is_visible);
    if (tells_returns(lane->queue) || props.hidden.len > 0 || had_hidden)
        image_replace_properties(host->shard, &host->descriptors, message, &props,
                                 COUNT_HEADER_BYTES);
    mem_free(tables);
}

COLD void tell_failures(struct lane *lane, uint64_t position, struct message *message)
{
    uint32_t failures = lane_failures_of_dead(lane, position);
    struct queue_host *host = lane->host;
    struct content_props props;
    struct writer w;

    if (failures == 0)
        return;
    message_separate(host->shard, &host->descriptors, message);
    if (content_props_parse(message_properties(message), &props) != 0)
        return;
    w = writer_of(mem_alloc(props.hidden.len + COUNT_HEADER_BYTES),
                  props.hidden.len + COUNT_HEADER_BYTES);
    props.hidden = with_failures(w, &props, lane, failures, false);
    image_replace_properties(host->shard, &host->descriptors, message, &props, COUNT_HEADER_BYTES);
    mem_free(w.start);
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
