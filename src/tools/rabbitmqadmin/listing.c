/* SPDX-License-Identifier: Apache-2.0 */
/* Objects in objects become columns such as queue_totals.messages; then all formats have the same cells. */
#include "tools/rabbitmqadmin/listing.h"

#include "base/escape.h"
#include "base/mem.h"
#include "tools/cell_width.h"
#include "tools/rabbitmqadmin/python_text.h"

#include <limits.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

struct table {
    json_t *columns; /* names */
    json_t *rows;    /* objects: texts by column */
    const char *json;
    bool has_titles;
};

/* ---- cells ---- */

static json_t *text_of(const json_t *value, bool is_json)
{
    char *text = NULL;
    size_t len;
    FILE *to = open_memstream(&text, &len);
    json_t *string;

    if (!to)
        abort(); /* out of memory */
    if (is_json)
        python_print_json(value, to);
    else
        python_print(value, to);
    fclose(to);
    string = json_stringn(text, len);
    free(text);
    return string;
}

/* The names of arguments and headers become titles. The caller frees it. */
static char *title_of(const char *prefix, const char *key)
{
    char *title = NULL;
    size_t len;
    FILE *to = open_memstream(&title, &len);

    if (!to)
        abort(); /* out of memory */
    fputs(prefix, to);
    escape_print(to, str_from_c(key));
    fclose(to);
    return title;
}

/* `depth`: how many objects in each other are opened; what is deeper is left out. */
static void flatten(const struct table *table, const char *prefix, json_t *object, long depth,
                    json_t *out)
{
    const char *key;
    json_t *value;

    json_object_foreach(object, key, value)
    {
        bool is_json = !*prefix && table->json && strcmp(table->json, key) == 0;
        char *name = title_of(prefix, key);
        if (!json_is_object(value) || is_json) {
            json_object_set_new(out, name, text_of(value, is_json));
        } else if (depth > 1) {
            char *inner;
            if (asprintf(&inner, "%s.", name) < 0)
                abort(); /* out of memory */
            flatten(table, inner, value, depth - 1, out);
            free(inner);
        }
        free(name);
    }
}

static size_t place_of(const char *name)
{
    static const char *const first[] = {
        "vhost", "name", "type", "source", "destination", "destination_type", "routing_key"};
    size_t i = 0;

    while (i < ARRAY_LEN(first) && strcmp(first[i], name) != 0)
        i++;
    return i;
}

static int compare_columns(const void *a, const void *b)
{
    const char *left = *(const char *const *)a;
    const char *right = *(const char *const *)b;
    size_t left_place = place_of(left);
    size_t right_place = place_of(right);

    return left_place != right_place ? (left_place > right_place) - (left_place < right_place)
                                     : strcmp(left, right);
}

static void find_columns(struct table *table)
{
    json_t *all = json_object();
    const char **names;
    const char *key;
    json_t *row;
    json_t *value;
    size_t count = 0;
    size_t i;

    json_array_foreach(table->rows, i, row) json_object_update(all, row);
    names = mem_alloc((json_object_size(all) + 1) * sizeof *names);
    json_object_foreach(all, key, value) names[count++] = key;
    qsort(names, count, sizeof *names, compare_columns);
    for (i = 0; i < count; i++)
        json_array_append_new(table->columns, json_string(names[i]));
    mem_free(names);
    json_decref(all);
}

static const char *title_at(const struct table *table, size_t column)
{
    return json_string_value(json_array_get(table->columns, column));
}

static void print_cell(const struct table *table, const json_t *row, size_t column)
{
    const json_t *text = json_object_get(row, title_at(table, column));

    if (text)
        fwrite(json_string_value(text), 1, json_string_length(text), stdout);
}

/* ---- formats ---- */

static void print_tsv(const struct table *table)
{
    size_t count = json_array_size(table->columns);
    json_t *row;
    size_t i;

    for (i = 0; i < count && table->has_titles; i++)
        printf("%s%s", title_at(table, i), i + 1 < count ? "\t" : "\n");
    json_array_foreach(table->rows, i, row)
    {
        for (size_t j = 0; j < count; j++) {
            print_cell(table, row, j);
            putchar(j + 1 < count ? '\t' : '\n');
        }
    }
}

static void print_kvp(const struct table *table)
{
    json_t *row;
    size_t i;

    json_array_foreach(table->rows, i, row)
    {
        for (size_t j = 0; j < json_array_size(table->columns); j++) {
            printf("%s%s=\"", j ? " " : "", title_at(table, j));
            print_cell(table, row, j);
            putchar('"');
        }
        putchar('\n');
    }
}

static void print_dashes(int count)
{
    while (count-- > 0)
        putchar('-');
}

static void print_long(const struct table *table)
{
    int width = 0;
    json_t *row;
    size_t i;

    for (i = 0; i < json_array_size(table->columns); i++)
        width = MAX(width, (int)cell_width_of(title_at(table, i)));
    putchar('\n');
    print_dashes(80);
    puts("\n");
    json_array_foreach(table->rows, i, row)
    {
        for (size_t j = 0; j < json_array_size(table->columns); j++) {
            printf("%*s%s: ", width - (int)cell_width_of(title_at(table, j)), "",
                   title_at(table, j));
            print_cell(table, row, j);
            putchar('\n');
        }
        putchar('\n');
        print_dashes(80);
        puts("\n");
    }
}

static void print_border(const int *widths, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        putchar('+');
        print_dashes(widths[i] + 2);
    }
    puts("+");
}

static int cell_width(const struct table *table, const json_t *row, size_t column)
{
    return (int)cell_width_of(json_string_value(json_object_get(row, title_at(table, column))));
}

static void print_table(const struct table *table)
{
    size_t count = json_array_size(table->columns);
    int *widths = mem_alloc_zero((count + 1) * sizeof *widths);
    json_t *row;
    size_t i;

    for (i = 0; i < count; i++)
        widths[i] = (int)cell_width_of(title_at(table, i));
    json_array_foreach(table->rows, i, row) for (size_t j = 0; j < count; j++) widths[j] =
        MAX(widths[j], cell_width(table, row, j));
    print_border(widths, count);
    for (i = 0; i < count; i++) {
        int space = widths[i] - (int)cell_width_of(title_at(table, i));
        printf("| %*s%s%*s ", space / 2, "", title_at(table, i), space - space / 2, "");
    }
    puts("|");
    print_border(widths, count);
    json_array_foreach(table->rows, i, row)
    {
        for (size_t j = 0; j < count; j++) {
            fputs("| ", stdout);
            print_cell(table, row, j);
            printf("%*s ", widths[j] - cell_width(table, row, j), "");
        }
        puts("|");
    }
    print_border(widths, count);
    mem_free(widths);
}

/* Names alone, for completion. */
static void print_names(const struct table *table)
{
    json_t *row;
    size_t i;

    for (i = 0; i < json_array_size(table->columns); i++)
        if (strcmp(title_at(table, i), "name") == 0)
            break;
    if (i == json_array_size(table->columns))
        return;
    json_array_foreach(table->rows, i, row)
        printf("%s%s", i ? " " : "", json_string_value(json_object_get(row, "name")));
    putchar('\n');
}

static const struct {
    const char *name;
    void (*print)(const struct table *table); /* NULL: the answer itself is printed */
} formats[] = {
    {"raw_json", NULL},     {"pretty_json", NULL}, {"tsv", print_tsv},    {"long", print_long},
    {"table", print_table}, {"kvp", print_kvp},    {"bash", print_names},
};

static size_t find_format(const struct admin_options *options)
{
    size_t i = 0;

    while (i < ARRAY_LEN(formats) && strcmp(formats[i].name, options->value[OPTION_FORMAT]) != 0)
        i++;
    return i;
}

bool listing_check_format(const struct admin_options *options)
{
    return find_format(options) < ARRAY_LEN(formats) ||
           refuse_words("Format %s not recognised", options->value[OPTION_FORMAT]);
}

/* ---- all together ---- */

static void print_rows(const struct admin_options *options, const json_t *list, json_t *columns,
                       const char *json)
{
    struct table table = {.columns = json_array(),
                          .rows = json_array(),
                          .json = json,
                          .has_titles = !option_is_on(options, OPTION_QUIET)};
    bool has_columns = json_array_size(columns) > 0;
    json_t *row;
    size_t i;

    for (i = 0; i < json_array_size(columns); i++) {
        char *title = title_of("", json_string_value(json_array_get(columns, i)));
        json_array_append_new(table.columns, json_string(title));
        free(title);
    }
    json_array_foreach(list, i, row)
    {
        json_t *cells = json_object();
        flatten(&table, "", row, has_columns ? LONG_MAX : options->depth, cells);
        json_array_append_new(table.rows, cells);
    }
    if (!has_columns)
        find_columns(&table);
    if (json_array_size(list) > 0)
        formats[find_format(options)].print(&table);
    else if (table.has_titles)
        puts("No items");
    json_decref(table.columns);
    json_decref(table.rows);
}

bool listing_print(const struct admin_options *options, const char *text, size_t len,
                   json_t *columns, const char *json)
{
    json_error_t error;
    json_t *answer = json_loadb(text, len, JSON_ALLOW_NUL, &error);
    json_t *list = json_is_array(answer) ? json_incref(answer) : json_pack("[O]", answer);
    const char *format = options->value[OPTION_FORMAT];

    if (!answer) {
        escape_print_line(stderr, "*** The response is not valid JSON: %s", error.text);
        fputc('\n', stderr);
        return false;
    }
    if (strcmp(format, "raw_json") == 0) {
        fputs(json_is_array(answer) ? "" : "[", stdout);
        escape_print_json(stdout, str_of(text, len));
        puts(json_is_array(answer) ? "" : "]");
    } else if (strcmp(format, "pretty_json") == 0) {
        python_print_pretty(list, stdout);
        putchar('\n');
    } else {
        print_rows(options, list, columns, json);
    }
    json_decref(list);
    json_decref(answer);
    return true;
}
