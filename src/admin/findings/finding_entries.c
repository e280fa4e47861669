/* SPDX-License-Identifier: Apache-2.0 */
/* Rows become entries with sentences. Many rows of one cause become one entry, so that they hide no other. */
#include "admin/findings/finding_rows.h"

#include "admin/json/json.h"
#include "admin/request/row.h"
#include "admin/views/reasons.h"
#include "base/cursor.h"
#include "base/mem.h"
#include "base/text.h"

#include <stdlib.h>

/* So many findings of one cause have an entry each, and so many are named in the text of an entry for more. */
#define SINGLE_MAX 3U
#define SENTENCES_MAX 6000U

/* ---- sentences ---- */

struct unit {
    double size;
    const char *name;
};

/* A figure's name says what it measures. */
static void write_figure(struct writer *w, struct str name, double value)
{
    static const struct unit bytes[] = {{1e9, " GB"}, {1e6, " MB"}, {1e3, " kB"}, {1, " B"}};
    static const struct unit times[] = {{86400, " d"}, {3600, " h"}, {60, " min"}, {1, " s"}};
    static const struct unit plain = {1, ""};
    const struct unit *unit = &plain;
    char text[RATE_TEXT_MAX];

    if (memmem(name.data, name.len, "bytes", strlen("bytes")))
        unit = bytes;
    else if (memmem(name.data, name.len, "seconds", strlen("seconds")))
        unit = times;
    while (unit->size > 1 && value < unit->size)
        unit++;
    writer_str(w, str_from_c(rate_text(value / unit->size, text)));
    writer_str(w, str_from_c(unit->name));
}

static void fill(struct writer *w, const char *template, const json_t *entry)
{
    struct str rest = str_from_c(template);

    while (rest.len > 0) {
        const json_t *value;
        struct str name;

        writer_str(w, text_cut(&rest, '{'));
        name = text_cut(&rest, '}');
        value = json_object_getn(entry, name.data, name.len);
        if (!value)
            value = json_object_getn(json_object_get(entry, "evidence"), name.data, name.len);
        if (json_is_string(value))
            writer_str(w, json_text(value));
        else if (value)
            write_figure(w, name, json_number_value(value));
    }
}

static void add_sentences(json_t *entry, const struct finding_rule *rule, bool with_templates)
{
    const json_t *objects = json_object_get(entry, "objects");
    const char *title = objects ? rule->title_of_many : rule->title;
    const char *detail = json_object_get(entry, "evidence") ? rule->detail : NULL;
    char text[SENTENCES_MAX];
    struct writer w = writer_of(text, sizeof text);

    fill(&w, title, entry);
    for (size_t i = 0; i < json_array_size(objects) && i < SINGLE_MAX; i++)
        fill(&w, i == 0 ? ", among them {name}" : ", {name}", json_array_get(objects, i));
    writer_str(&w, detail ? STR(". ") : STR("."));
    if (detail)
        fill(&w, detail, entry);
    json_object_set_new(entry, "text", json_of_text(writer_text(&w)));
    json_object_set_new(entry, "advice", json_string(rule->advice));
    if (with_templates)
        json_object_set_new(entry, "templates",
                            json_pack("{s:s, s:s*}", "title", title, "detail", detail));
}

/* ---- entries ---- */

struct sorted_row {
    const struct finding_rule *rule;
    json_t *row;
};

static int compare_rows(const void *a, const void *b)
{
    const struct sorted_row *one = a;
    const struct sorted_row *two = b;
    int order;

    if (one->rule != two->rule)
        return one->rule < two->rule ? -1 : 1;
    order = strcmp(json_string_in(one->row, "name"), json_string_in(two->row, "name"));
    return order != 0 ? order
                      : strcmp(json_string_in(one->row, "id"), json_string_in(two->row, "id"));
}

static json_t *describe_last_seen(uint64_t seen_s)
{
    return seen_s == FINDING_SEEN_NOW ? NULL : row_time(seen_s);
}

static json_t *describe_object(const json_t *row)
{
    return json_pack(
        "{s:O*, s:O*, s:O*, s:O*, s:o, s:o*, s:O*}", "id", json_object_get(row, "id"), "vhost",
        json_object_get(row, "vhost"), "name", json_object_get(row, "name"), "node",
        json_object_get(row, "node"), "since", row_time(json_count(row, "since")), "last_seen",
        describe_last_seen(finding_last_seen(row)), "evidence", json_object_get(row, "evidence"));
}

static json_t *describe_many(const struct sorted_row *rows, size_t count, uint64_t limit)
{
    json_t *vhost = json_object_get(rows->row, "vhost");
    json_t *objects = json_array();
    uint64_t since_s = UINT64_MAX;
    uint64_t seen_s = 0;

    for (size_t i = 0; i < count; i++) {
        since_s = MIN(since_s, json_count(rows[i].row, "since"));
        seen_s = MAX(seen_s, finding_last_seen(rows[i].row));
        if (!json_equal(vhost, json_object_get(rows[i].row, "vhost")))
            vhost = NULL;
        if (i < limit)
            json_array_append_new(objects, describe_object(rows[i].row));
    }
    return json_pack("{s:O*, s:o, s:o*, s:o}", "vhost", vhost, "since", row_time(since_s),
                     "last_seen", describe_last_seen(seen_s), "objects", objects);
}

/* Takes `members`. */
static json_t *new_entry(const struct finding_rule *rule, uint64_t count, json_t *members,
                         bool with_templates)
{
    json_t *entry = json_pack("{s:s, s:s*, s:s, s:s, s:I}", "kind", rule->kind, "cause",
                              rule->cause, "severity", finding_severity(rule), "object",
                              finding_object_name(rule->object), "count", (json_int_t)count);

    json_object_update_new(entry, members);
    add_sentences(entry, rule, with_templates);
    return entry;
}

json_t *finding_entries(json_t *rows, uint64_t limit, bool with_templates)
{
    struct sorted_row *sorted = mem_alloc((json_object_size(rows) + 1) * sizeof *sorted);
    json_t *entries = json_array();
    size_t count = 0;
    const char *id;
    json_t *row;

    json_object_foreach(rows, id, row)
    {
        sorted[count] = (struct sorted_row){finding_rule_of_row(row), row};
        if (sorted[count].rule)
            count++;
    }
    qsort(sorted, count, sizeof *sorted, compare_rows);
    for (size_t first = 0, end = 0; first < count; first = end) {
        const struct finding_rule *rule = sorted[first].rule;
        uint64_t total = 0;

        for (; end < count && sorted[end].rule == rule; end++)
            total += 1 + json_count(sorted[end].row, "unlisted");
        if (rule->title_of_many && (total > SINGLE_MAX || total > end - first))
            json_array_append_new(
                entries, new_entry(rule, total, describe_many(sorted + first, end - first, limit),
                                   with_templates));
        else
            for (size_t i = first; i < end; i++)
                json_array_append_new(
                    entries, new_entry(rule, 1, describe_object(sorted[i].row), with_templates));
    }
    mem_free(sorted);
    return entries;
}
