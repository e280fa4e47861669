/* SPDX-License-Identifier: Apache-2.0 */
/* Findings are kept as the JSON that --formatter json prints. */
#include "tools/ctl/move/report.h"

#include "admin/json/json.h"
#include "admin/json/json_print.h"
#include "base/escape.h"
#include "tools/ctl/move/objects.h"

/* The text names so many objects of one finding. */
#define NAMES_SHOWN 50U
#define SENTENCE_MAX 2000U

static const struct {
    const char *key;
    const char *heading;
} parts[REPORT_PARTS] = {
    [PART_BROKERS] = {"brokers", "Brokers"},
    [PART_UNSEEN] = {"unseen", "What could not be seen"},
    [PART_LACKING] = {"lacking", "What the new broker lacks"},
    [PART_CLIENTS] = {"clients", "Clients"},
    [PART_DIFFERENCES] = {"differences", "Differences that concern this system"},
    [PART_MOVES] = {"moves", "What will move"},
    [PART_CHANGES] = {"changes", "What will change on the way"},
    [PART_REPLACED] = {"replaced", "What the import replaces"},
    [PART_STAYS] = {"stays", "What stays behind"},
    [PART_LIMITS] = {"limits", "Limits"},
    [PART_STEPS] = {"steps", "Steps"},
};

PRINTF_LIKE(5, 0)
static void add(struct move_report *report, enum report_part part, bool is_warning,
                const json_t *object, const char *format, va_list values)
{
    char text[SENTENCE_MAX];
    json_t *finding;

    (void)vsnprintf(text, sizeof text, format, values);
    if (!report->parts[part])
        report->parts[part] = json_object();
    finding = json_object_get(report->parts[part], text);
    if (!finding) {
        finding = json_pack("{s:o, s:b, s:[]}", "text", json_of_text(str_from_c(text)),
                            "needs_attention", is_warning, "objects");
        json_object_set_new_nocheck(report->parts[part], text, finding);
        report->warnings += is_warning;
    }
    if (object)
        json_array_append_new(json_object_get(finding, "objects"),
                              json_pack("{s:s, s:O*, s:O*}", "name", json_string_in(object, "name"),
                                        "vhost", json_object_get(object, "vhost"), "messages",
                                        json_object_get(object, "messages")));
}

void report_note(struct move_report *report, enum report_part part, const json_t *object,
                 const char *format, ...)
{
    va_list values;

    va_start(values, format);
    add(report, part, false, object, format, values);
    va_end(values);
}

void report_warn(struct move_report *report, enum report_part part, const json_t *object,
                 const char *format, ...)
{
    va_list values;

    va_start(values, format);
    add(report, part, true, object, format, values);
    va_end(values);
}

void move_report_fini(struct move_report *report)
{
    for (size_t part = 0; part < REPORT_PARTS; part++)
        json_decref(report->parts[part]);
}

/* ---- output ---- */

static void print_object(FILE *to, const json_t *object)
{
    const char *vhost = json_string_in(object, "vhost");
    char count[40] = "";

    if (json_object_get(object, "messages"))
        snprintf(count, sizeof count, ": %lld messages", object_number(object, "messages"));
    escape_print_line(to, "      '%s%s%s'%s", json_string_in(object, "name"),
                      vhost[0] ? "' in vhost '" : "", vhost, count);
}

static void print_finding(FILE *to, const char *prefix, const json_t *finding)
{
    const json_t *objects = json_object_get(finding, "objects");
    size_t count = json_array_size(objects);

    if (count > 0)
        escape_print_line(to, "%s%s (%zu):", prefix, json_string_in(finding, "text"), count);
    else
        escape_print_line(to, "%s%s", prefix, json_string_in(finding, "text"));
    for (size_t i = 0; i < count && i < NAMES_SHOWN; i++)
        print_object(to, json_array_get(objects, i));
    if (count > NAMES_SHOWN)
        fprintf(to, "      and %zu more, which --dry-run --formatter json lists\n",
                count - NAMES_SHOWN);
}

static const char *verdict_of(const struct move_report *report)
{
    return report->warnings > 0 ? "needs attention" : "ready";
}

void report_print_text(const struct move_report *report)
{
    size_t step = 0;
    const char *text;
    json_t *finding;

    for (size_t part = 0; part < PART_STEPS; part++) {
        if (!report->parts[part])
            continue;
        puts(parts[part].heading);
        json_object_foreach(report->parts[part], text, finding)
        {
            print_finding(stdout, object_flag(finding, "needs_attention") ? "  ! " : "  - ",
                          finding);
        }
        putchar('\n');
    }
    printf("Verdict: %s%s\n\n%s\n", verdict_of(report),
           report->warnings > 0 ? "; see the lines marked with !" : "", parts[PART_STEPS].heading);
    json_object_foreach(report->parts[PART_STEPS], text, finding)
    {
        printf("  %zu. ", ++step);
        print_finding(stdout, "", finding);
    }
}

void report_print_json(const struct move_report *report, json_t *totals)
{
    json_t *all = json_pack("{s:s, s:O}", "verdict", verdict_of(report), "totals", totals);

    for (size_t part = 0; part < REPORT_PARTS; part++)
        json_object_set_new(all, parts[part].key, json_values_of(report->parts[part]));
    json_print(stdout, all, JSON_INDENT(2));
    putchar('\n');
    json_decref(all);
}

void report_print_brief(const struct move_report *report)
{
    const char *text;
    json_t *finding;

    for (size_t part = 0; part < REPORT_PARTS; part++) {
        json_object_foreach(report->parts[part], text, finding)
        {
            if (object_flag(finding, "needs_attention"))
                print_finding(stderr, "Warning: ", finding);
            else if (part == PART_BROKERS || part == PART_REPLACED || part == PART_STAYS)
                print_finding(stdout, "", finding);
        }
    }
}
