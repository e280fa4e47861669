/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a reader of a consumer's arguments. */
#include "base/clock.h"
#include "base/mem.h"
#include "core/stream/sharing.h"

/* ---- where it begins ---- */

enum start_kind { START_NEXT, START_LAST, START_OFFSET, START_TIME, START_INVALID };

struct start {
    enum start_kind kind;
    uint64_t target;
};

static struct start start_of_word(struct str word)
{
    uint64_t now_ms = clock_wall_ms();
    uint64_t age_ms;

    if (str_equals(word, STR("first")))
        return (struct start){START_OFFSET, 0};
    if (str_equals(word, STR("last")))
        return (struct start){START_LAST, 0};
    if (stream_parse_age(word, &age_ms))
        return (struct start){START_TIME, now_ms - MIN(age_ms, now_ms)};
    return (struct start){str_equals(word, STR("next")) ? START_NEXT : START_INVALID, 0};
}

static struct start start_of(const struct table_value *value)
{
    if (value->tag == 'S')
        return start_of_word(value->bytes);
    if (value->tag == 'T')
        return (struct start){START_TIME, MIN(value->timestamp, UINT64_MAX / 1000) * 1000};
    if (table_tag_is_integer(value->tag))
        return (struct start){START_OFFSET, (uint64_t)MAX(value->integer, 0)};
    return (struct start){START_INVALID, 0};
}

bool stream_offset_is_valid(const struct table_value *value)
{
    return start_of(value).kind != START_INVALID;
}

static struct start find_start(struct str arguments)
{
    struct table_value value;
    int64_t ms;

    if (table_find_integer(arguments, STR(STREAM_FROM_MS), &ms))
        return (struct start){START_TIME, (uint64_t)MAX(ms, 0)};
    return table_find(arguments, STR("x-stream-offset"), &value) ? start_of(&value)
                                                                 : (struct start){START_NEXT, 0};
}

/* An offset or a time behind the end means "next". The end counts, not the commit: a follower learns of a commit later
 * than the publisher does. */
static void go_to(struct stream_reader *reader, struct start start)
{
    const struct tape_point *end = &reader->cursor.stream->tape.end;

    if (reader->mark != STREAM_NONE && reader->mark >= end->offset)
        start = (struct start){START_OFFSET, 0};
    if (start.kind == START_TIME && start.target <= end->time_ms) {
        reader->from_ms = start.target;
        tape_cursor_seek(&reader->cursor, SEEK_TIME, start.target);
        return;
    }
    if (start.kind != START_OFFSET)
        start.target = start.kind == START_LAST ? end->last_chunk : STREAM_NONE;
    reader->from_offset = MIN(start.target, end->offset);
    tape_cursor_seek(&reader->cursor, SEEK_OFFSET, reader->from_offset);
}

/* ---- what it wants ---- */

/* Returns how many values there are; 0: the argument is not valid. */
static uint32_t hash_values(const struct table_value *filter,
                            uint64_t hashes[STREAM_FILTER_VALUES_MAX])
{
    struct table_value value;
    struct table_iter iter;
    uint32_t count = 0;

    if (filter->tag == 'S')
        hashes[count++] = chunk_filter_hash(filter->bytes);
    table_iter_init(&iter, filter->tag == 'A' ? filter->bytes : STR(""));
    while (array_next(&iter, &value)) {
        if (value.tag != 'S' || count == STREAM_FILTER_VALUES_MAX)
            return 0;
        hashes[count++] = chunk_filter_hash(value.bytes);
    }
    return count;
}

bool stream_filter_is_valid(const struct table_value *value)
{
    uint64_t hashes[STREAM_FILTER_VALUES_MAX];
    return hash_values(value, hashes) > 0;
}

static struct stream_reader *reader_new(struct str arguments)
{
    uint64_t hashes[STREAM_FILTER_VALUES_MAX + 1];
    struct table_value filter;
    uint32_t count =
        table_find(arguments, STR("x-stream-filter"), &filter) ? hash_values(&filter, hashes) : 0;
    struct stream_reader *reader;
    int64_t mark = -1;

    if (count > 0 && table_is_true(arguments, STR("x-stream-match-unfiltered")))
        hashes[count++] = CHUNK_UNFILTERED;
    reader = mem_alloc_zero(sizeof *reader + count * sizeof *hashes);
    memcpy(reader->filters, hashes, count * sizeof *hashes);
    reader->filter_count = count;
    reader->wants_chunks = table_is_true(arguments, STR(STREAM_AS_CHUNKS));
    reader->is_unlisted = table_is_true(arguments, STR(STREAM_UNLISTED));
    reader->wants_times = table_find_integer(arguments, STR(STREAM_MARK), &mark);
    reader->mark = mark >= 0 ? (uint64_t)mark : STREAM_NONE;
    reader->within.position = STREAM_NONE;
    return reader;
}

/* ---- life ---- */

void stream_reader_begin(struct consumer *consumer, struct str arguments,
                         const struct compatibility *level)
{
    struct stream_reader *reader = consumer->reader = reader_new(arguments);
    struct str group;

    reader->consumer = consumer;
    list_init(&reader->paused);
    reader->joins_data = !level->has_amqp10_plugin;
    reader->cursor.stream = stream_of(consumer->queue);
    reader->cursor.stream->unlisted_readers += reader->is_unlisted;
    stream_close_chunk(reader->cursor.stream);
    if (table_find_longstr(arguments, STR(STREAM_GROUP), &group))
        stream_group_join(reader, group, table_number(arguments, STR(STREAM_PARTITION)));
    else
        go_to(reader, find_start(arguments));
    if (reader->group || reader->wants_chunks)
        consumer_ignore_max_prefetch(consumer);
}

static bool has_read_all(const struct stream_reader *reader)
{
    return reader->cursor.position >= reader->cursor.stream->tape.committed.position;
}

uint64_t stream_reader_available(const struct consumer *consumer)
{
    const struct stream_reader *reader = consumer->reader;
    const struct tape_point *committed = &reader->cursor.stream->tape.committed;
    uint64_t next = MAX(reader->within.offset, reader->from_offset);

    if (reader->group || has_read_all(reader))
        return 0;
    return committed->offset > next ? committed->offset - next : 1;
}

/* Returns the offset at which the consumer would resume, or STREAM_NONE. If its x-stream-offset was a timestamp, that is
 * unknown until it has read an entry or reached the end of the stream. */
static uint64_t next_offset_of(const struct stream_reader *reader)
{
    if (reader->group)
        return STREAM_NONE;
    if (has_read_all(reader))
        return MAX(reader->cursor.stream->tape.committed.offset, reader->from_offset);
    if (reader->within.position == STREAM_NONE && reader->from_ms != 0)
        return STREAM_NONE;
    return MAX(reader->within.offset, reader->from_offset);
}

void stream_reader_end(struct consumer *consumer)
{
    consumer->next_offset = next_offset_of(consumer->reader);
    if (consumer->reader->group)
        stream_group_leave(consumer->reader);
    consumer->reader->cursor.stream->unlisted_readers -= consumer->reader->is_unlisted;
    sharing_forget(consumer->reader->cursor.stream);
    queue_mark_dirty(&consumer->reader->cursor.stream->queue); /* others may wait for its reads */
    tape_cursor_close(&consumer->reader->cursor);
    list_remove(&consumer->reader->paused);
    mem_free(consumer->reader);
    consumer->reader = NULL;
}

/* The readers are gathered first, because a session that is told may cancel its other consumers. */
void stream_evict_idle_readers(struct stream_queue *stream)
{
    struct list idle;

    list_init(&idle);
    LIST_FOR_EACH_SAFE (link, &stream->queue.consumers) {
        if (!has_read_all(CONTAINER_OF(link, struct consumer, link)->reader))
            continue;
        list_remove(link);
        list_push_back(&idle, link);
    }
    while (!list_is_empty(&idle))
        consumer_evict(CONTAINER_OF(idle.next, struct consumer, link));
}
