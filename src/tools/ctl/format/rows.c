/* SPDX-License-Identifier: Apache-2.0 */
/* Rows stay the node's text until they are printed: parsed, a hundred thousand of them would take longer than all else. */
#include "tools/ctl/format/rows.h"

#include "base/array.h"
#include "base/compare.h"
#include "base/escape.h"
#include "base/mem.h"
#include "tools/cell_width.h"
#include "tools/ctl/format/boxes.h"
#include "tools/ctl/format/terms.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- columns ---- */

static void read_column(const char *text, int len, struct column *out)
{
    const char *equals = memchr(text, '=', (size_t)len);
    int title = equals ? (int)(equals - text) : len;

    *out = (struct column){0};
    snprintf(out->title, sizeof out->title, "%.*s", title, text);
    if (!equals)
        snprintf(out->key, sizeof out->key, "%.*s", len, text);
    else if (equals[1] == '\'')
        snprintf(out->value, sizeof out->value, "%.*s", len - title - 2, equals + 2);
    else
        snprintf(out->key, sizeof out->key, "%.*s", len - title - 1, equals + 1);
}

void columns_read(const char *text, struct columns *out)
{
    out->count = 0;
    out->keeps_order = false;
    while (*text && out->count < COLUMNS_MAX) {
        size_t len = strcspn(text, " ");
        read_column(text, (int)len, &out->all[out->count++]);
        text += len + (text[len] == ' ');
    }
}

static const struct column *find_column(const struct columns *known, const char *name)
{
    for (size_t i = 0; i < known->count; i++)
        if (strcmp(known->all[i].title, name) == 0)
            return &known->all[i];
    return NULL;
}

bool columns_choose(const struct columns *known, const char *const *names, size_t count,
                    struct columns *out, char *unknown, size_t cap)
{
    const char *wrong[ARGUMENTS_MAX];
    size_t wrong_count = 0;
    size_t len = 0;

    out->count = 0;
    out->keeps_order = false;
    for (size_t i = 0; i < count; i++) {
        const struct column *column = find_column(known, names[i]);
        if (column)
            out->all[out->count++] = *column;
        else
            wrong[wrong_count++] = names[i];
    }
    qsort(wrong, wrong_count, sizeof *wrong, compare_c_strings);
    for (size_t i = 0; i < wrong_count && len < cap; i++)
        len += (size_t)snprintf(unknown + len, cap - len, "%s%s", i > 0 ? "," : "", wrong[i]);
    return wrong_count == 0;
}

/* ---- rows ---- */

struct row {
    const char *key;   /* its first two columns as text, by which it is sorted */
    const char *cells; /* cell_next */
};

/* All rows of an answer. Freed by: list_fini. */
struct list {
    const struct columns *columns;
    struct row *rows;
    size_t count;
    size_t capacity;
    char *keys;
};

/* A vhost may have many policies, so the second column counts, too. */
static void write_key(const struct list *list, const char *cells, FILE *to)
{
    for (size_t i = 0; i < MIN(list->columns->count, 2U); i++) {
        cell_print(cell_next(&cells), &list->columns->all[i], to);
        fputc('\t', to);
    }
    fputc('\0', to);
}

static void add_row(struct list *list, const char *cells)
{
    ARRAY_RESERVE(list->rows, list->capacity, list->count + 1, 100);
    list->rows[list->count++] = (struct row){.cells = cells};
}

static int compare_rows(const void *a, const void *b)
{
    return strcmp(((const struct row *)a)->key, ((const struct row *)b)->key);
}

/* `text` is [[1,"x"],[2,"y"]], and must stay. */
static void list_init(struct list *list, const char *text, const struct columns *columns)
{
    size_t len;
    FILE *keys;
    const char *key;

    *list = (struct list){.columns = columns};
    keys = open_memstream(&list->keys, &len);
    if (!keys)
        abort(); /* out of memory */
    for (text++; *text == '['; (void)cell_next(&text)) {
        add_row(list, text + 1);
        write_key(list, text + 1, keys);
    }
    fclose(keys);
    key = list->keys;
    for (size_t i = 0; i < list->count; i++) {
        list->rows[i].key = key;
        key += strlen(key) + 1;
    }
    if (list->count > 0 && !columns->keeps_order)
        qsort(list->rows, list->count, sizeof *list->rows, compare_rows);
}

static void list_fini(struct list *list)
{
    free(list->keys);
    mem_free(list->rows);
}

/* ---- formats ---- */

/* The caller frees it. */
static char *text_of(struct str cell, const struct column *column)
{
    char *text = NULL;
    size_t len;
    FILE *to = open_memstream(&text, &len);

    if (!to)
        abort(); /* out of memory */
    cell_print(cell, column, to);
    fclose(to);
    return text;
}

static void print_header(const struct columns *columns, enum format format)
{
    for (size_t i = 0; i < columns->count; i++) {
        if (i > 0)
            putchar(format == FORMAT_CSV ? ',' : '\t');
        if (format == FORMAT_CSV)
            escape_print_csv(stdout, str_from_c(columns->all[i].title), false);
        else
            fputs(columns->all[i].title, stdout);
    }
    putchar('\n');
}

static void print_padded_cell(struct str cell, const struct column *column)
{
    char *text = text_of(cell, column);
    size_t width = strlen(column->title);

    printf("%s%*s", text, (int)(width - MIN(width, cell_width_of(text))), "");
    free(text);
}

static void print_table_row(const char *cells, const struct columns *columns, bool pads)
{
    for (size_t i = 0; i < columns->count; i++) {
        if (i > 0)
            putchar('\t');
        if (pads)
            print_padded_cell(cell_next(&cells), &columns->all[i]);
        else
            cell_print(cell_next(&cells), &columns->all[i], stdout);
    }
    putchar('\n');
}

static void print_csv_cell(struct str cell, const struct column *column, bool escapes_formulas)
{
    bool is_negative_number = str_starts_with(cell, STR("-"));
    char *text = text_of(cell, column);

    escape_print_csv(stdout, str_from_c(text), escapes_formulas && !is_negative_number);
    free(text);
}

static void print_csv_row(const char *cells, const struct columns *columns, bool escapes_formulas)
{
    for (size_t i = 0; i < columns->count; i++) {
        if (i > 0)
            putchar(',');
        print_csv_cell(cell_next(&cells), &columns->all[i], escapes_formulas);
    }
    putchar('\n');
}

static void print_json_row(const char *cells, const struct columns *columns, bool is_first)
{
    fputs(is_first ? "{" : ",{", stdout);
    for (size_t i = 0; i < columns->count; i++) {
        printf("%s\"%s\":", i > 0 ? "," : "", columns->all[i].title);
        cell_print_json(cell_next(&cells), &columns->all[i], stdout);
    }
    puts("}");
}

static void print_terms(const struct list *list)
{
    json_t *rows = json_array();

    for (size_t row = 0; row < list->count; row++) {
        const char *cells = list->rows[row].cells;
        json_t *object = json_object();
        for (size_t i = 0; i < list->columns->count; i++) {
            const struct column *column = &list->columns->all[i];
            json_object_set_new(object, column->title, cell_value(cell_next(&cells), column));
        }
        json_array_append_new(rows, object);
    }
    term_print_rows(rows);
    json_decref(rows);
}

/* Nothing at all for no rows. */
static void print_boxes(const struct list *list)
{
    const struct columns *columns = list->columns;
    char **texts = mem_alloc((list->count + 1) * columns->count * sizeof *texts);
    char **text = texts;

    for (size_t i = 0; i < columns->count; i++)
        *text++ = strdup(columns->all[i].title);
    for (size_t row = 0; row < list->count; row++) {
        const char *cells = list->rows[row].cells;
        for (size_t i = 0; i < columns->count; i++)
            *text++ = text_of(cell_next(&cells), &columns->all[i]);
    }
    if (list->count > 0)
        boxes_print(texts, columns->count, list->count + 1);
    while (text > texts)
        free(*--text);
    mem_free(texts);
}

static void print_lines(const struct list *list, const struct invocation *invocation)
{
    enum format format = invocation->format;

    for (size_t i = 0; i < list->count; i++) {
        const char *cells = list->rows[i].cells;
        if (format == FORMAT_JSON)
            print_json_row(cells, list->columns, i == 0 || invocation->is_json_stream);
        else if (format == FORMAT_CSV)
            print_csv_row(cells, list->columns, invocation->escapes_formulas);
        else
            print_table_row(cells, list->columns, invocation->pads_to_header);
    }
}

void rows_print_text(const char *text, const struct columns *columns,
                     const struct invocation *invocation, bool has_header)
{
    enum format format = invocation->format;
    struct list list;

    list_init(&list, text, columns);
    if (format == FORMAT_PRETTY) {
        print_boxes(&list);
    } else if (format == FORMAT_ERLANG) {
        print_terms(&list);
    } else if (invocation->is_json_stream) {
        print_lines(&list, invocation);
    } else if (format == FORMAT_JSON) {
        puts("[");
        print_lines(&list, invocation);
        puts("]");
    } else {
        if (has_header && list.count > 0)
            print_header(columns, format);
        print_lines(&list, invocation);
    }
    list_fini(&list);
}

void rows_print(const json_t *rows, const struct columns *columns,
                const struct invocation *invocation, bool has_header)
{
    json_t *list = json_array();
    const json_t *row;
    char *text;
    size_t at;

    json_array_foreach(rows, at, row)
    {
        json_t *values = json_array();
        for (size_t i = 0; i < columns->count; i++) {
            json_t *value = json_object_get(row, columns->all[i].key);
            json_array_append_new(values, value ? json_incref(value) : json_null());
        }
        json_array_append_new(list, values);
    }
    text = json_dumps(list, JSON_COMPACT);
    rows_print_text(text, columns, invocation, has_header);
    free(text);
    json_decref(list);
}

/* ---- objects whose keys are the titles ---- */

/* Prints a line with what `row` has for each key of `titles`, or with those keys if `row` is NULL. */
static void print_csv_object(json_t *titles, const json_t *row, bool escapes_formulas)
{
    const struct column column = {.key = "any"};

    for (void *at = json_object_iter(titles); at; at = json_object_iter_next(titles, at)) {
        const char *title = json_object_iter_key(at);
        char *cell = json_dumps(json_object_get(row, title),
                                JSON_ENCODE_ANY | JSON_COMPACT | JSON_REAL_PRECISION(15));
        if (at != json_object_iter(titles))
            putchar(',');
        if (row)
            print_csv_cell(str_from_c(cell ? cell : "null"), &column, escapes_formulas);
        else
            escape_print_csv(stdout, str_from_c(title), escapes_formulas);
        free(cell);
    }
    putchar('\n');
}

bool rows_print_as_csv(const json_t *rows, const struct invocation *invocation)
{
    json_t *first = json_array_get(rows, 0);

    if (invocation->format != FORMAT_CSV)
        return false;
    if (first)
        print_csv_object(first, NULL, invocation->escapes_formulas);
    for (size_t i = 0; i < json_array_size(rows); i++)
        print_csv_object(first, json_array_get(rows, i), invocation->escapes_formulas);
    return true;
}
