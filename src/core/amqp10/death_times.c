/* SPDX-License-Identifier: Apache-2.0 */
/* The header is a long string of items, the newest first:  cause:64 | first time:64 | last time:64 */
#include "core/amqp10/death_times.h"

#include "core/amqp10/convert_internal.h"
#include "core/table.h"

#define HEADER STR("death-times")

static struct str text_of(struct str table, struct str name)
{
    struct str text;

    return table_find_longstr(table, name, &text) ? text : STR("");
}

static uint64_t cause_of(struct str queue, struct str reason)
{
    return str_hash(queue, str_hash(reason, 0));
}

static struct str newest_entry(struct str headers)
{
    struct table_value value;
    struct table_iter iter;

    if (!table_find(headers, STR("x-death"), &value) || value.tag != 'A')
        return STR("");
    table_iter_init(&iter, value.bytes);
    return array_next(&iter, &value) && value.tag == 'F' ? value.bytes : STR("");
}

static void read_annotation(struct str annotations, struct death_times *out)
{
    struct amqp10_value map = amqp10_decode(annotations);
    struct amqp10_value deaths = amqp10_find(&map, ANNOTATION_DEATHS);
    struct amqp10_items items = amqp10_items_of(&deaths);

    while (out->count < DEATH_TIMES_MAX && amqp10_next(&items, &map))
        out->all[out->count++] = (struct death_time){
            .cause = cause_of(amqp10_find(&map, STR("queue")).bytes,
                              amqp10_find(&map, STR("reason")).bytes),
            .first_ms = amqp10_find(&map, STR("first-time")).number,
            .last_ms = amqp10_find(&map, STR("last-time")).number,
        };
}

void death_times_read(const struct content_props *props, struct death_times *out)
{
    struct cursor in = cursor_of_str(text_of(props->hidden, HEADER));

    out->count = 0;
    while (out->count < DEATH_TIMES_MAX && cursor_left(&in) >= sizeof(struct death_time)) {
        struct death_time *time = &out->all[out->count++];

        time->cause = cursor_u64(&in);
        time->first_ms = cursor_u64(&in);
        time->last_ms = cursor_u64(&in);
    }
    if (out->count == 0 && props->origin.len > 0)
        read_annotation(origin_read(props->origin).annotations, out);
}

struct death_time death_times_find(const struct death_times *times, struct str entry)
{
    uint64_t cause = cause_of(text_of(entry, STR("queue")), text_of(entry, STR("reason")));
    struct table_value time;
    uint64_t first_s =
        table_find(entry, STR("time"), &time) && time.tag == 'T' ? time.timestamp : 0;

    for (uint32_t i = 0; i < times->count; i++)
        if (times->all[i].cause == cause && times->all[i].first_ms / 1000 == first_s)
            return times->all[i];
    return (struct death_time){cause, first_s * 1000, first_s * 1000};
}

static void put_time(struct writer *w, const struct death_time *time)
{
    writer_u64(w, time->cause);
    writer_u64(w, time->first_ms);
    writer_u64(w, time->last_ms);
}

void death_times_write(struct writer *w, const struct content_props *props, uint64_t now_ms)
{
    struct str entry = newest_entry(props->headers);
    struct death_times older;
    uint8_t bytes[sizeof older.all];
    struct writer items = writer_of(bytes, sizeof bytes);
    struct death_time newest;

    death_times_read(props, &older);
    newest = death_times_find(&older, entry);
    newest.last_ms = now_ms;
    if (table_number(entry, STR("count")) < 2)
        newest.first_ms = now_ms;
    put_time(&items, &newest);
    for (uint32_t i = 0; i < older.count && items.pos < items.end; i++)
        if (older.all[i].cause != newest.cause)
            put_time(&items, &older.all[i]);
    table_put_longstr(w, HEADER, writer_text(&items));
    table_copy_without(w, props->hidden, &HEADER, 1);
}
