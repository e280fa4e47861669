/* SPDX-License-Identifier: Apache-2.0 */
/* Writing the headers of a message that died, in RabbitMQ's form. */
#include "core/death.h"

#include "base/bug.h"
#include "base/mem.h"

#include <stdlib.h>

/* ---- earlier deaths ---- */

/* An entry that has a queue, a reason, a count and a time is longer than this. */
#define ENTRY_BYTES_MIN 32U

struct earlier {
    struct str entry;
    struct str queue;
    struct str reason;
    bool is_own;
    bool is_repeated; /* a more recent entry has the same queue and reason */
};

static bool read_earlier(const struct table_value *entry, struct earlier *out)
{
    struct table_value unused;

    *out = (struct earlier){.entry = entry->bytes};
    return entry->tag == 'F' && table_find_longstr(entry->bytes, STR("queue"), &out->queue) &&
           table_find_longstr(entry->bytes, STR("reason"), &out->reason) &&
           table_find(entry->bytes, STR("count"), &unused) &&
           table_find(entry->bytes, STR("time"), &unused);
}

static int compare_places(const void *a, const void *b)
{
    const struct earlier *one = a;
    const struct earlier *other = b;

    return (one->entry.data > other->entry.data) - (one->entry.data < other->entry.data);
}

static int compare_causes(const struct earlier *one, const struct earlier *other)
{
    int order = str_compare(one->queue, other->queue);

    return order != 0 ? order : str_compare(one->reason, other->reason);
}

static int compare_causes_and_places(const void *a, const void *b)
{
    int order = compare_causes(a, b);

    return order != 0 ? order : compare_places(a, b);
}

/* A client may send thousands of entries, so they are sorted and not compared in pairs. */
static void mark_repeated(struct earlier *all, size_t count)
{
    qsort(all, count, sizeof *all, compare_causes_and_places);
    for (size_t i = 1; i < count; i++)
        all[i].is_repeated = compare_causes(&all[i - 1], &all[i]) == 0;
    qsort(all, count, sizeof *all, compare_places);
}

/* Fills `all` with the entries of `deaths` that are complete, in their order. Returns their number. */
static size_t read_all_earlier(struct str deaths, const struct death *death, struct earlier *all)
{
    struct table_iter iter;
    struct table_value entry;
    size_t count = 0;

    table_iter_init(&iter, deaths);
    for (uint32_t place = 0; array_next(&iter, &entry); place++) {
        bool is_own = place < death->own_deaths;
        if ((is_own || !death->forgets_others) && read_earlier(&entry, &all[count]))
            all[count++].is_own = is_own;
    }
    mark_repeated(all, count);
    return count;
}

/* Returns how many of the entries remain. */
static size_t forget_oldest(const struct earlier *all, size_t count, size_t excess_bytes)
{
    for (size_t saved_bytes = 0; count > 0 && saved_bytes < excess_bytes; count--)
        saved_bytes += all[count - 1].entry.len;
    return count;
}

/* Returns the entry of an earlier death in the same queue for the same reason, or NULL. */
static const struct earlier *find_same(const struct earlier *all, size_t count,
                                       const struct death *death)
{
    for (size_t i = 0; i < count; i++)
        if (str_equals(all[i].queue, death->queue) && str_equals(all[i].reason, death->reason))
            return &all[i];
    return NULL;
}

/* ---- entries of x-death ---- */

static void write_keys(struct writer *w, struct str headers, const struct death *death)
{
    size_t mark = table_begin_nested(w, STR("routing-keys"), 'A');
    struct table_value copies;
    struct table_value key;
    struct table_iter iter;

    array_put_longstr(w, death->routing_key);
    if (!death->omits_copies && table_find(headers, STR("CC"), &copies) && copies.tag == 'A') {
        table_iter_init(&iter, copies.bytes);
        while (array_next(&iter, &key))
            if (key.tag == 'S')
                array_put_longstr(w, key.bytes);
    }
    table_end(w, mark);
}

static void write_first_time(struct writer *w, struct str headers, const struct death *death)
{
    table_put_i64(w, STR("count"), 1);
    table_put_longstr(w, STR("exchange"), death->exchange);
    if (death->expiration.len > 0)
        table_put_longstr(w, STR("original-expiration"), death->expiration);
    table_put_longstr(w, STR("queue"), death->queue);
    table_put_longstr(w, STR("reason"), death->reason);
    write_keys(w, headers, death);
    table_put_timestamp(w, STR("time"), death->time_s);
}

/* All but the count stays as it was the first time. A client may have sent any count. */
static void write_once_more(struct writer *w, struct str entry)
{
    int64_t count = 0;

    (void)table_find_integer(entry, STR("count"), &count);
    table_put_i64(w, STR("count"), count + (count < INT64_MAX));
    table_copy_without(w, entry, &STR("count"), 1);
}

/* Returns the new value of `own_deaths`. */
static uint32_t write_deaths(struct writer *w, struct str headers, struct str deaths,
                             const struct death *death)
{
    struct earlier *all = mem_alloc((deaths.len / ENTRY_BYTES_MIN + 1) * sizeof *all);
    size_t count = forget_oldest(all, read_all_earlier(deaths, death, all), death->excess_bytes);
    const struct earlier *same = find_same(all, count, death);
    size_t mark = table_begin_nested(w, STR("x-death"), 'A');
    size_t entry_mark = array_begin_nested(w, 'F');
    uint32_t own = 1;

    if (same)
        write_once_more(w, same->entry);
    else
        write_first_time(w, headers, death);
    table_end(w, entry_mark);
    for (size_t i = 0; i < count; i++) {
        if (&all[i] == same || all[i].is_repeated)
            continue;
        array_put(w, &(struct table_value){.tag = 'F', .bytes = all[i].entry});
        own += all[i].is_own;
    }
    table_end(w, mark);
    mem_free(all);
    return own;
}

/* ---- the other headers ---- */

static void write_summary(struct writer *w, const struct death *death, const struct str names[3])
{
    table_put_longstr(w, names[0], death->reason);
    table_put_longstr(w, names[1], death->queue);
    table_put_longstr(w, names[2], death->exchange);
}

static const struct str first_names[3] = {
    {"x-first-death-reason", 20}, {"x-first-death-queue", 19}, {"x-first-death-exchange", 22}};
static const struct str last_names[3] = {
    {"x-last-death-reason", 19}, {"x-last-death-queue", 18}, {"x-last-death-exchange", 21}};

static bool is_one_of(struct str name, const struct str names[3])
{
    return str_equals(name, names[0]) || str_equals(name, names[1]) || str_equals(name, names[2]);
}

uint32_t death_write_headers(struct writer *w, struct str headers, const struct death *death)
{
    struct table_value deaths;
    struct table_value value;
    struct table_iter iter;
    struct str name;
    bool is_first = !table_find(headers, STR("x-death"), &deaths) ||
                    (deaths.tag != 'A' && !table_find(headers, first_names[1], &value)) ||
                    (death->forgets_others && death->own_deaths == 0);
    bool has_deaths = !is_first && deaths.tag == 'A'; /* clients may turn them into a text */
    uint32_t own = write_deaths(w, headers, has_deaths ? deaths.bytes : (struct str){0}, death);

    if (is_first)
        write_summary(w, death, first_names);
    write_summary(w, death, last_names);
    table_iter_init(&iter, headers);
    while (table_next(&iter, &name, &value))
        if (!str_equals(name, STR("x-death")) && !is_one_of(name, last_names) &&
            !(is_first && is_one_of(name, first_names)))
            table_put(w, name, &value);
    BUG_ON(w->failed, "the headers of a dead letter are longer than expected");
    return own;
}
