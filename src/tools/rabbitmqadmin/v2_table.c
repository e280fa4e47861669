/* SPDX-License-Identifier: Apache-2.0 */
/* A table is first made as an array of rows of strings, with the titles in the first row. */
#include "tools/rabbitmqadmin/v2_table.h"

#include "admin/json/json.h"
#include "admin/json/json_print.h"
#include "base/bug.h"
#include "base/escape.h"
#include "base/mem.h"
#include "base/text.h"
#include "tools/cell_width.h"

#include <stdlib.h>

/* ---- cells ---- */

static void print_value(const json_t *value, FILE *to)
{
    const char *separator = "";
    const json_t *part;
    const char *name;

    if (json_is_string(value)) {
        escape_print(to, json_text(value));
    } else if (json_is_array(value)) {
        for (size_t i = 0; i < json_array_size(value); i++) {
            (void)fputs(i > 0 ? "," : "", to);
            print_value(json_array_get(value, i), to);
        }
    } else if (json_is_object(value)) {
        json_object_foreach((json_t *)(uintptr_t)value, name, part)
        {
            (void)fputs(separator, to);
            escape_print(to, str_from_c(name));
            (void)fputs(": ", to);
            json_print(to, part, JSON_COMPACT | JSON_ENCODE_ANY);
            separator = ",";
        }
    } else if (value && !json_is_null(value)) {
        json_print(to, value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    }
}

/* `column` is TITLE=MEMBER or NAME. */
static json_t *cell_of(const json_t *row, struct str column)
{
    struct str title = text_cut(&column, '=');
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);
    json_t *cell;

    BUG_ON(!to, "out of memory");
    for (struct str path = column.len > 0 ? column : title; path.len > 0;) {
        struct str name = text_cut(&path, '.');
        row = json_object_getn(row, name.data, name.len);
    }
    print_value(row, to);
    BUG_ON(fclose(to) != 0, "out of memory");
    cell = json_stringn_nocheck(text, len);
    free(text);
    return cell;
}

static json_t *title_of(struct str column)
{
    struct str title = text_cut(&column, '=');

    return json_stringn(title.data, title.len);
}

/* Adds a column to the titles and to the row of each object. */
static void add_column(json_t *table, const json_t *objects, struct str column)
{
    json_array_append_new(json_array_get(table, 0), title_of(column));
    for (size_t i = 0; i < json_array_size(objects); i++)
        json_array_append_new(json_array_get(table, i + 1),
                              cell_of(json_array_get(objects, i), column));
}

/* With an empty `wanted` it adds all. */
static void add_columns(json_t *table, const json_t *objects, struct str columns, struct str wanted)
{
    while (columns.len > 0) {
        struct str column = text_cut(&columns, ' ');
        struct str rest = column;
        if (wanted.len == 0 || str_equals(text_cut(&rest, '='), wanted))
            add_column(table, objects, column);
    }
}

static json_t *horizontal_table(const struct v2_call *call, const json_t *objects)
{
    struct str chosen = json_text(json_object_get(call->values, "columns"));
    json_t *table = json_array();

    for (size_t i = 0; i <= json_array_size(objects); i++)
        json_array_append_new(table, json_array());
    do
        add_columns(table, objects, str_from_c(call->command->columns),
                    text_trim(text_cut(&chosen, ',')));
    while (chosen.len > 0);
    return table;
}

static json_t *vertical_table(const struct v2_call *call, const json_t *object)
{
    json_t *table = json_pack("[[ss]]", "key", "value");

    for (struct str columns = str_from_c(call->command->columns); columns.len > 0;) {
        struct str column = text_cut(&columns, '|');
        json_array_append_new(table, json_pack("[oo]", title_of(column), cell_of(object, column)));
    }
    return table;
}

/* ---- styles ---- */

/* A line across the table. There is none if `fill` is NULL. */
struct rule {
    const char *left;
    const char *middle;
    const char *right;
    const char *fill;
};

static const struct style {
    const char *name;
    struct rule row; /* Its `fill` stands before each cell. */
    struct rule top;
    struct rule under_titles;
    struct rule bottom;
    bool separates_rows;
} styles[] = {
    {"modern",
     {"│", "│", "│", " "},
     {"┌", "┬", "┐", "─"},
     {"├", "┼", "┤", "─"},
     {"└", "┴", "┘", "─"},
     true},
    {"sharp",
     {"│", "│", "│", " "},
     {"┌", "┬", "┐", "─"},
     {"├", "┼", "┤", "─"},
     {"└", "┴", "┘", "─"},
     false},
    {"ascii",
     {"|", "|", "|", " "},
     {"+", "+", "+", "-"},
     {"+", "+", "+", "-"},
     {"+", "+", "+", "-"},
     true},
    {"dots",
     {":", ":", ":", " "},
     {".", ".", ".", "."},
     {":", ":", ":", "."},
     {":", ":", ":", "."},
     true},
    {"markdown", {"|", "|", "|", " "}, .under_titles = {"|", "|", "|", "-"}},
    {"psql", {"", "|", "", " "}, .under_titles = {"", "+", "", "-"}},
    {"borderless", .row = {"", "", "", " "}},
};

static const struct style *style_of(const struct v2_call *call)
{
    static const struct style for_scripts = {.row = {"", "", "", ""}};
    const char *name = call->settings.value[OPTION_TABLE_STYLE];

    if (option_is_on(&call->settings, OPTION_NON_INTERACTIVE))
        return &for_scripts;
    for (size_t i = 0; i < ARRAY_LEN(styles); i++)
        if (!name || strcasecmp(styles[i].name, name) == 0)
            return &styles[i];
    return NULL;
}

bool v2_table_check_style(const struct v2_call *call)
{
    if (style_of(call))
        return true;
    (void)fputs("error: --table-style must be one of:", stderr);
    for (size_t i = 0; i < ARRAY_LEN(styles); i++)
        (void)fprintf(stderr, " %s", styles[i].name);
    (void)fputc('\n', stderr);
    return false;
}

/* ---- printing ---- */

static size_t width_of(const json_t *cell)
{
    return cell_width_of(json_string_value(cell));
}

static void print_rule(const struct rule *rule, const size_t *widths, size_t columns)
{
    if (!rule->fill)
        return;
    for (size_t i = 0; i < columns; i++) {
        (void)fputs(i == 0 ? rule->left : rule->middle, stdout);
        for (size_t k = 0; k < widths[i] + 2; k++)
            (void)fputs(rule->fill, stdout);
    }
    puts(rule->right);
}

static void print_row(const struct rule *rule, const size_t *widths, const json_t *row)
{
    for (size_t i = 0; i < json_array_size(row); i++) {
        const json_t *cell = json_array_get(row, i);
        printf("%s%s%s%*s ", i == 0 ? rule->left : rule->middle, rule->fill,
               json_string_value(cell), (int)(widths[i] - width_of(cell)), "");
    }
    puts(rule->right);
}

void v2_table_print(const struct v2_call *call, const json_t *answer)
{
    const struct style *style = style_of(call);
    json_t *table =
        call->command->is_vertical ? vertical_table(call, answer) : horizontal_table(call, answer);
    size_t columns = json_array_size(json_array_get(table, 0));
    size_t first = option_is_on(&call->settings, OPTION_NON_INTERACTIVE) ? 1 : 0;
    size_t *widths = mem_alloc_zero((columns + 1) * sizeof *widths);

    for (size_t row = first; row < json_array_size(table); row++)
        for (size_t i = 0; i < columns; i++)
            widths[i] = MAX(widths[i], width_of(json_array_get(json_array_get(table, row), i)));
    print_rule(&style->top, widths, columns);
    for (size_t row = first; row < json_array_size(table); row++) {
        if (row == 1 || (row > 1 && style->separates_rows))
            print_rule(&style->under_titles, widths, columns);
        print_row(&style->row, widths, json_array_get(table, row));
    }
    print_rule(&style->bottom, widths, columns);
    mem_free(widths);
    json_decref(table);
}
