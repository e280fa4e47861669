/* SPDX-License-Identifier: Apache-2.0 */
/* A row is described as JSON, filtered by its name, sorted by one value and cut down to its columns, in this order. */
#include "admin/request/page.h"

#include "admin/json/json_meter.h"
#include "admin/json/json_text.h"
#include "auth/user/pattern.h"
#include "base/mem.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* Longer ones cost whoever asks an error, not a search. */
#define PATTERN_MAX 1000U

/* What the request says. Freed by: wish_fini. */
struct wish {
    uint64_t page; /* 0: everything */
    uint64_t size;
    const char *name; /* part of the names that are wanted, in any case; NULL: all */
    bool has_pattern;
    struct pattern pattern; /* likewise, as a regular expression */
    const char *sort;       /* messages_details.rate; NULL: as they come */
    bool is_reversed;
    bool
        is_missing_zero; /* Null counts as 0 too. Otherwise it sorts above all numbers, as in RabbitMQ. */
};

/* False: it is there and no number. */
static bool read_number(const struct request *request, const char *name, uint64_t *out)
{
    const char *text = request_argument(request, name);
    char *end;

    if (!text)
        return true;
    *out = strtoull(text, &end, 10);
    return *text >= '0' && *text <= '9' && *end == '\0';
}

static bool read_name(const struct request *request, struct wish *out)
{
    const char *name = request_argument(request, "name");
    char text[PATTERN_MAX];
    char error[128];

    if (!name || name[0] == '\0')
        return true;
    if (!request_has_flag(request, "use_regex")) {
        out->name = name;
        return true;
    }
    out->has_pattern = true;
    return snprintf(text, sizeof text, "(?i)%s", name) < (int)sizeof text &&
           pattern_init(&out->pattern, str_from_c(text), error, sizeof error) == 0;
}

static void wish_fini(struct wish *wish)
{
    if (wish->has_pattern)
        pattern_fini(&wish->pattern);
}

/* False: the request is refused. */
static bool wish_read(struct request *request, struct wish *out)
{
    uint64_t size = PAGE_SIZE_DEFAULT;

    *out = (struct wish){.sort = request->sort,
                         .is_reversed = request_has_flag(request, "sort_reverse"),
                         .is_missing_zero = request_has_flag(request, "missing_as_zero")};
    if (!request_argument(request, "page"))
        return true;
    if (!read_number(request, "page", &out->page) || !read_number(request, "page_size", &size) ||
        !read_name(request, out)) {
        wish_fini(out);
        request_refuse(request, REQUEST_BAD, "Pagination parameters are invalid");
        return false;
    }
    out->size = size;
    if (out->page > 0 && size > 0 && size <= PAGE_SIZE_MAX)
        return true;
    wish_fini(out);
    request_refuse_as(request, "invalid_pagination_parameters",
                      "Invalid pagination parameters: page number %llu, page size %llu",
                      (unsigned long long)out->page, (unsigned long long)size);
    return false;
}

/* ---- values ---- */

/* What stands at a.b.c, or at the first of such columns; NULL: nothing. Borrowed. */
static json_t *value_at(json_t *row, const char *path)
{
    while (row && *path && *path != ',') {
        size_t len = strcspn(path, ".,");
        row = json_object_getn(row, path, len);
        path += len + (path[len] == '.');
    }
    return row;
}

static bool has_part(struct str name, const char *part)
{
    size_t len = strlen(part);

    for (size_t i = 0; i + len <= name.len; i++)
        if (strncasecmp(name.data + i, part, len) == 0)
            return true;
    return false;
}

static bool is_wanted(const struct wish *wish, struct str name)
{
    if (wish->has_pattern)
        return pattern_matches(&wish->pattern, name);
    return !wish->name || has_part(name, wish->name);
}

/* A connection is found by the name that its client gave it, too, and by its MQTT client id. */
static bool is_called(const struct wish *wish, const json_t *row)
{
    const json_t *name = json_object_get(row, "user_provided_name");
    const json_t *id = json_object_get(row, "client_id");

    return (name && is_wanted(wish, json_text(name))) || (id && is_wanted(wish, json_text(id)));
}

struct sorted {
    json_t *row; /* NULL: not described yet */
    struct page_value value;
    size_t place; /* before */
    bool is_reversed;
};

/* A value that a row lacks counts as 0, as in RabbitMQ. */
static struct page_value read_value(const json_t *value)
{
    if (json_is_string(value))
        return (struct page_value){.kind = PAGE_TEXT, .text = json_text(value)};
    if (!value || json_is_number(value))
        return (struct page_value){.kind = PAGE_NUMBER, .number = json_number_value(value)};
    return (struct page_value){.kind = PAGE_OTHER, .number = json_is_true(value)};
}

static int compare_values(const struct page_value *a, const struct page_value *b)
{
    if (a->kind != b->kind)
        return (int)a->kind - (int)b->kind;
    if (a->kind == PAGE_TEXT)
        return str_compare(a->text, b->text);
    return (a->number > b->number) - (a->number < b->number);
}

static int compare(const void *one, const void *other)
{
    const struct sorted *a = one;
    const struct sorted *b = other;
    int order = compare_values(&a->value, &b->value);

    if (order == 0)
        order = (a->place > b->place) - (a->place < b->place);
    return a->is_reversed ? -order : order;
}

/* ---- columns ---- */

/* Copy what stands at `path` (of `len` bytes) to the same place of `to`. */
static void copy_column(json_t *to, const json_t *from, const char *path, size_t len)
{
    size_t part = strcspn(path, ".,");
    const json_t *value = json_object_getn(from, path, part);
    json_t *inner;

    if (!value)
        return;
    if (part >= len) {
        json_object_setn(to, path, part, (json_t *)(uintptr_t)value);
        return;
    }
    inner = json_object_getn(to, path, part);
    if (!json_is_object(inner)) {
        inner = json_object();
        json_object_setn_new(to, path, part, inner);
    }
    copy_column(inner, value, path + part + 1, len - part - 1);
}

/* Takes `row`. */
static json_t *cut_columns(const char *columns, json_t *row)
{
    json_t *cut = json_object();

    for (const char *at = columns; *at; at += *at == ',') {
        size_t len = strcspn(at, ",");
        copy_column(cut, row, at, len);
        at += len;
    }
    json_decref(row);
    return cut;
}

/* The columns' values in their order; null for what a row has not. Takes `row`. */
static json_t *take_values(const char *columns, json_t *row)
{
    json_t *values = json_array();

    for (const char *at = columns; *at; at += *at == ',') {
        json_t *value = *at == ',' ? NULL : value_at(row, at);
        json_array_append_new(values, value ? json_incref(value) : json_null());
        at += strcspn(at, ",");
    }
    json_decref(row);
    return values;
}

/* ---- pages ---- */

/* False: the caller does not see it. */
static bool look_at(const struct wish *wish, const struct request *request,
                    const struct page_rows *from, size_t i, struct sorted *out, struct str *name)
{
    enum page_glance glance =
        from->look ? from->look(request, from->context, i, name, &out->value) : PAGE_UNKNOWN;

    if (glance != PAGE_UNKNOWN)
        return glance == PAGE_SEEN;
    out->row = from->describe(request, from->context, i);
    *name = json_text(json_object_get(out->row, "name"));
    if (wish->sort)
        out->value = read_value(value_at(out->row, wish->sort));
    return out->row != NULL;
}

/* The places of the rows that are wanted, in their order. `*total`: of all. The caller's (heap). */
static struct sorted *choose(const struct wish *wish, const struct request *request,
                             const struct page_rows *from, size_t *wanted, size_t *total)
{
    struct sorted *rows = mem_alloc((from->count + 1) * sizeof *rows);

    *wanted = *total = 0;
    for (size_t i = 0; i < from->count && !json_meter_is_spent(); i++) {
        struct sorted row = {.place = i, .is_reversed = wish->is_reversed};
        struct str name;
        if (!look_at(wish, request, from, i, &row, &name))
            continue;
        ++*total;
        if (wish->is_missing_zero && row.value.kind == PAGE_OTHER)
            row.value.kind = PAGE_NUMBER;
        if (is_wanted(wish, name) || is_called(wish, row.row))
            rows[(*wanted)++] = row;
        else
            json_decref(row.row);
    }
    if (wish->sort || wish->is_reversed)
        qsort(rows, *wanted, sizeof *rows, compare);
    return rows;
}

/* Which of `wanted` rows are on the page? False: none, and the request is refused. */
static bool find_page(struct request *request, const struct wish *wish, size_t wanted,
                      size_t *first, size_t *end)
{
    *first = 0;
    *end = wanted;
    if (wish->page == 0)
        return true;
    *first = wish->page - 1 <= wanted / wish->size ? (wish->page - 1) * wish->size : wanted;
    *end = MIN(wanted, *first + wish->size);
    if (*first < wanted || wish->page == 1)
        return true;
    request_refuse_as(request, "page_out_of_range",
                      "Page out of range, page: %llu page size: %llu, len: %zu",
                      (unsigned long long)wish->page, (unsigned long long)wish->size, wanted);
    return false;
}

static bool prepare(struct request *request, const struct page_rows *from,
                    const struct sorted *rows, size_t count)
{
    size_t *places;
    bool is_ready;

    if (!from->prepare || count == 0)
        return true;
    places = mem_alloc(count * sizeof *places);
    for (size_t i = 0; i < count; i++)
        places[i] = rows[i].place;
    is_ready = from->prepare(request, from->context, places, count);
    mem_free(places);
    return is_ready;
}

/* Takes `row`, if there is one. */
static size_t write_row(const struct request *request, struct json_text *out, json_t *row,
                        bool is_first)
{
    const char *columns = request->columns.text;

    if (!row)
        return 0;
    if (columns)
        row = request->wants_values ? take_values(columns, row) : cut_columns(columns, row);
    if (!is_first)
        json_text_print(out, ",");
    json_text_add(out, row);
    json_decref(row);
    return 1;
}

static void write_members(struct json_text *out, const struct page_rows *from)
{
    json_t *members = json_object();
    const char *name;
    json_t *value;

    if (from->add)
        from->add(members, from->context);
    json_object_foreach(members, name, value)
    {
        json_text_print(out, ",\"%s\":", name);
        json_text_add(out, value);
    }
    json_decref(members);
}

/* Rows that were described to choose them have no other columns: they are made anew, if `describe_again`. */
static void write_rows(struct request *request, const struct wish *wish,
                       const struct page_rows *from, struct sorted *rows, size_t count,
                       bool describe_again, size_t wanted, size_t total)
{
    struct json_text out = {0};
    size_t written = 0;

    json_text_print(&out, wish->page ? "{\"items\":[" : "[");
    for (size_t i = 0; i < count && !json_meter_is_spent(); i++) {
        json_t *row = describe_again ? from->describe(request, from->context, rows[i].place)
                                     : json_incref(rows[i].row);
        written += write_row(request, &out, row, written == 0);
    }
    json_text_print(&out, "]");
    if (wish->page)
        write_members(&out, from);
    if (wish->page)
        json_text_print(&out,
                        ",\"total_count\":%zu,\"item_count\":%zu,\"filtered_count\":%zu,"
                        "\"page\":%llu,\"page_size\":%llu,\"page_count\":%llu}",
                        total, written, wanted, (unsigned long long)wish->page,
                        (unsigned long long)wish->size,
                        (unsigned long long)((wanted + wish->size - 1) / wish->size));
    request_answer_text(request, "application/json", json_text_end(&out));
}

static void answer(struct request *request, const struct wish *wish, const struct page_rows *from,
                   bool describe_again)
{
    const struct columns columns = request->columns;
    struct sorted *rows;
    size_t wanted;
    size_t total;
    size_t first;
    size_t end;

    if (describe_again) /* request_wants adds what belongs to every row, and the sort column */
        request->columns = columns_of("");
    rows = choose(wish, request, from, &wanted, &total);
    request->columns = columns;
    if (find_page(request, wish, wanted, &first, &end) &&
        prepare(request, from, rows + first, end - first))
        write_rows(request, wish, from, rows + first, end - first, describe_again, wanted, total);
    for (size_t i = 0; i < wanted; i++)
        json_decref(rows[i].row);
    mem_free(rows);
    request->is_paged = true;
}

/* All rows, with what each needs. Filter, order and page come when others have added theirs. */
static void answer_part(struct request *request, const struct page_rows *from)
{
    size_t *places = mem_alloc((from->count + 1) * sizeof *places);
    json_t *rows = json_array();

    for (size_t i = 0; i < from->count; i++)
        places[i] = i;
    if (!from->prepare || from->count == 0 ||
        from->prepare(request, from->context, places, from->count)) {
        for (size_t i = 0; i < from->count && !json_meter_is_spent(); i++) {
            json_t *row = from->describe(request, from->context, i);
            if (row)
                json_array_append_new(rows, row);
        }
        request_answer(request, json_incref(rows));
    }
    json_decref(rows);
    mem_free(places);
}

void page_answer(struct request *request, const struct page_rows *from)
{
    struct wish wish;

    if (request->is_part) {
        answer_part(request, from);
        return;
    }
    if (!wish_read(request, &wish))
        return;
    answer(request, &wish, from, true);
    wish_fini(&wish);
}

static json_t *row_of(const struct request *request, void *context, size_t i)
{
    (void)request;
    return json_incref(json_array_get(context, i));
}

void page_finish(struct request *request)
{
    json_t *whole = request->answer;
    struct wish wish;

    if (request->is_paged || request->is_part || request->status != 200)
        return;
    if (json_is_object(whole) && request->columns.text) {
        request->answer = cut_columns(request->columns.text, whole);
    } else if (json_is_array(whole) && wish_read(request, &wish)) {
        const struct page_rows from = {
            .count = json_array_size(whole), .describe = row_of, .context = whole};
        request->answer = NULL;
        answer(request, &wish, &from, false);
        wish_fini(&wish);
        json_decref(whole);
    }
}
