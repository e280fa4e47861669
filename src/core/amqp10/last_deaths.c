/* SPDX-License-Identifier: Apache-2.0 */
/* The header is a long string of items, the newest first:  hash of the queue and the reason:64 | time:64 */
#include "core/amqp10/last_deaths.h"

#include "core/table.h"

#define HEADER STR("last-deaths")
#define ITEMS_MAX 16U
#define ITEM_BYTES (2 * sizeof(uint64_t))

static struct str text_of(struct str table, struct str name)
{
    struct str text;

    return table_find_longstr(table, name, &text) ? text : STR("");
}

static uint64_t cause_of(struct str entry)
{
    return str_hash(text_of(entry, STR("queue")), str_hash(text_of(entry, STR("reason")), 0));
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

static void put_items(struct writer *w, struct str older, uint64_t cause, uint64_t time_s)
{
    uint8_t bytes[ITEMS_MAX * ITEM_BYTES];
    struct writer items = writer_of(bytes, sizeof bytes);

    writer_u64(&items, cause);
    writer_u64(&items, time_s);
    for (size_t at = 0; at + ITEM_BYTES <= older.len && items.pos < items.end; at += ITEM_BYTES)
        if (load_u64(older.data + at) != cause)
            writer_bytes(&items, older.data + at, ITEM_BYTES);
    table_put_longstr(w, HEADER, writer_text(&items));
}

bool last_deaths_write(struct writer *w, const struct content_props *props, uint64_t time_s)
{
    struct str entry = newest_entry(props->headers);

    if (table_number(entry, STR("count")) < 2)
        return false;
    put_items(w, text_of(props->hidden, HEADER), cause_of(entry), time_s);
    table_copy_without(w, props->hidden, &HEADER, 1);
    return true;
}

uint64_t last_deaths_find(struct str hidden, struct str entry)
{
    struct str items = text_of(hidden, HEADER);
    uint64_t cause = items.len > 0 ? cause_of(entry) : 0;

    for (size_t at = 0; at + ITEM_BYTES <= items.len; at += ITEM_BYTES)
        if (load_u64(items.data + at) == cause)
            return load_u64(items.data + at + sizeof cause);
    return 0;
}
