/* SPDX-License-Identifier: Apache-2.0 */
/* The page that names every operation of the HTTP API; the table of operations has all that it says. */
#include "admin/api/node/reference.h"

#include "admin/api/routes.h"
#include "base/mem.h"

#include <stdio.h>
#include <stdlib.h>

static const char begin[] =
    "<!DOCTYPE html><html lang=\"en\"><head><meta charset=\"utf-8\">"
    "<meta name=\"viewport\" content=\"width=device-width\"><title>TokkiMQ: HTTP API</title>"
    "<style>body{font:16px/1.5 system-ui,sans-serif;margin:2rem auto;max-width:70rem;padding:0 "
    "1rem;"
    "color-scheme:light dark}table{border-collapse:collapse;width:100%}td,th{text-align:left;"
    "vertical-align:top;padding:.3rem .8rem .3rem 0;border-top:1px solid "
    "#8884}code{white-space:nowrap}"
    "</style></head><body><h1>HTTP API</h1>"
    "<p>Log in with a user's name and password (HTTP Basic). Names in paths are percent-encoded: "
    "the virtual "
    "host / is %2F. Lists take ?page, page_size, name, use_regex, sort, sort_reverse and "
    "columns.</p>"
    "<table><tr><th>Request</th><th>For users with the tag</th><th></th></tr>";

static const char *const tags[] = {
    [FOR_EVERYBODY] = "no login",           [FOR_MANAGEMENT] = "management",
    [FOR_POLICYMAKERS] = "policymaker",     [FOR_MONITORS] = "monitoring",
    [FOR_ADMINISTRATORS] = "administrator",
};

/* Help texts have quotes and no markup, but a reader of the table may add some. */
static void add_escaped(FILE *page, const char *text)
{
    for (; *text; text++) {
        const char *entity = *text == '<' ? "&lt;" : *text == '&' ? "&amp;" : NULL;
        if (entity)
            fprintf(page, "%s", entity);
        else
            fprintf(page, "%c", *text);
    }
}

/* "/api/queues/{vhost}/{name}" */
static void add_path(FILE *page, const struct admin_operation *operation)
{
    uint8_t star = 0;

    for (const char *at = operation->path; *at; at++) {
        if (*at != '*')
            fprintf(page, "%c", *at);
        else
            fprintf(page, "{%s}", ++star == operation->vhost ? "vhost" : "name");
    }
}

static void add_row(FILE *page, const struct admin_operation *operation)
{
    if (!operation->help || operation->access == FOR_SCRAPERS)
        return;
    fprintf(page, "<tr><td><code>%s ", operation->method);
    add_path(page, operation);
    fprintf(page, "</code></td><td>%s</td><td>", tags[operation->access]);
    add_escaped(page, operation->help);
    fputs("</td></tr>", page);
}

static void write_page(FILE *page, const struct route_table *const *routes)
{
    fputs(begin, page);
    for (; *routes; routes++)
        for (size_t i = 0; i < (*routes)->count; i++)
            add_row(page, &(*routes)->rows[i]);
    fputs("</table></body></html>", page);
}

void get_reference(struct request *request)
{
    size_t len = 0;
    char *text = NULL;
    FILE *page = open_memstream(&text, &len);
    char *copy;

    if (page) {
        write_page(page, request->routes);
        fclose(page);
    }
    copy = mem_alloc(len + 1);
    memcpy(copy, text ? text : "", len + 1);
    free(text);
    request_answer_text(request, "text/html; charset=utf-8", copy);
}

/* ---- routes ---- */

static const struct admin_operation reference_operations[] = {
    ROUTE("GET", "/api/index.html", get_reference, FOR_EVERYBODY, .restriction = RESTRICT_REFERENCE,
          .need = NEEDS_NOTHING, .help = "this page"),
};
const struct route_table reference_routes = ROUTE_TABLE(reference_operations);
