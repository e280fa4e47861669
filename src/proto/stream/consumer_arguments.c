/* SPDX-License-Identifier: Apache-2.0 */
/* What a subscription asks for, as arguments of the broker's consumers (core/stream/requests.h). */
#include "proto/stream/consumer.h"

#include "base/mem.h"
#include "core/stream/requests.h"
#include "core/table.h"

/* For all entries but the client's strings. */
#define FIXED_BYTES 200U

static void put_start(struct writer *w, struct rsp_start start)
{
    static const char *const words[] = {[RSP_FROM_NONE] = "next",
                                        [RSP_FROM_FIRST] = "first",
                                        [RSP_FROM_LAST] = "last",
                                        [RSP_FROM_NEXT] = "next"};

    if (start.from == RSP_FROM_TIME)
        table_put_i64(w, STR(STREAM_FROM_MS), start.value > INT64_MAX ? 0 : (int64_t)start.value);
    else if (start.from == RSP_FROM_OFFSET)
        table_put_i64(w, STR("x-stream-offset"), (int64_t)MIN(start.value, (uint64_t)INT64_MAX));
    else
        table_put_longstr(w, STR("x-stream-offset"), str_from_c(words[start.from]));
}

static bool next_filter(struct table_iter *iter, struct table_value *value)
{
    struct str name;

    while (table_next(iter, &name, value))
        if (str_starts_with(name, STR("filter.")))
            return true;
    return false;
}

static void put_filters(struct writer *w, struct str properties)
{
    struct table_iter iter;
    struct table_value value;
    struct str unfiltered;
    size_t mark;

    table_iter_init(&iter, properties);
    if (!next_filter(&iter, &value))
        return;
    mark = table_begin_nested(w, STR("x-stream-filter"), 'A');
    do
        array_put(w, &value);
    while (next_filter(&iter, &value));
    table_end(w, mark);
    if (table_find_longstr(properties, STR("match-unfiltered"), &unfiltered))
        table_put_bool(w, STR("x-stream-match-unfiltered"), str_equals(unfiltered, STR("true")));
}

static void put_properties(struct writer *w, struct str properties)
{
    table_put(w, STR(STREAM_PROPERTIES), &(struct table_value){.tag = 'F', .bytes = properties});
}

struct str rsp_reader_arguments(struct rsp_start start, struct str properties, bool is_listed)
{
    size_t size = FIXED_BYTES + 2 * properties.len;
    struct writer w = writer_of(mem_alloc(size), size);

    table_put_bool(&w, STR(STREAM_AS_CHUNKS), true);
    put_start(&w, start);
    put_filters(&w, properties);
    if (is_listed)
        put_properties(&w, properties);
    else
        table_put_bool(&w, STR(STREAM_UNLISTED), true);
    return writer_text(&w);
}

struct str rsp_member_arguments(const struct rsp_consumer_facts *facts)
{
    size_t size = FIXED_BYTES + facts->group.len + facts->properties.len;
    struct writer w = writer_of(mem_alloc(size), size);

    table_put_longstr(&w, STR(STREAM_GROUP), facts->group);
    put_properties(&w, facts->properties);
    if (facts->partition >= 0)
        table_put_i32(&w, STR(STREAM_PARTITION), facts->partition);
    return writer_text(&w);
}
