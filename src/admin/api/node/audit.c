/* SPDX-License-Identifier: Apache-2.0 */
/* Searching the recent audit records of all nodes. Each node filters its own, and the one that was asked merges them. */
#include "admin/api/routes.h"
#include "admin/request/missing_nodes.h"
#include "base/logger/audit.h"
#include "base/mem.h"
#include "base/percent.h"
#include "base/text.h"
#include "broker/state/peers.h"

#include <stdio.h>
#include <stdlib.h>

#define RECORDS_DEFAULT 100U
#define RECORDS_MAX 1000U
#define SEARCH_MAX_BYTES 1000U
/* A node that is frozen holds up the search no longer than this. */

/* ---- this node's records ---- */

static bool has_text(const json_t *value, const char *word)
{
    return json_is_string(value) && strcasestr(json_string_value(value), word);
}

static bool has_word(json_t *object, const char *word)
{
    const char *name;
    json_t *value;

    json_object_foreach(object, name, value)
    {
        if (has_text(value, word))
            return true;
    }
    return false;
}

static bool has_all_words(json_t *record, struct str search)
{
    char word[SEARCH_MAX_BYTES + 1];

    while (search.len > 0) {
        struct str next = text_cut(&search, ' ');
        (void)snprintf(word, sizeof word, "%.*s", STR_ARG(next));
        if (!has_word(record, word) && !has_word(json_object_get(record, "details"), word))
            return false;
    }
    return true;
}

static void add_own_records(json_t *records, struct str search)
{
    const struct str all = audit_copy_recent();

    for (struct str rest = all; rest.len > 0;) {
        struct str line = text_cut(&rest, '\n');
        json_t *record = json_loadb(line.data, line.len, JSON_ALLOW_NUL, NULL);
        if (record && has_all_words(record, search))
            json_array_append(records, record);
        json_decref(record);
    }
    str_free(all);
}

/* ---- those of other nodes ---- */

static void add_missing(json_t *missing, struct str node, const char *reason)
{
    json_array_append_new(missing,
                          json_pack("{s:o, s:s}", "node", json_of_text(node), "reason", reason));
}

static void add_records_of_others(const struct request *request, struct str search, uint64_t limit,
                                  json_t *records, json_t *missing)
{
    char encoded[3 * SEARCH_MAX_BYTES];
    char path[sizeof encoded + 64];
    struct writer w = writer_of(encoded, sizeof encoded);
    const char *name;
    json_t *answers;
    json_t *answer;

    percent_encode(&w, search);
    (void)snprintf(path, sizeof path, "/api/audit?caller=tool&limit=%u&search=%.*s",
                   (unsigned)limit, STR_ARG(writer_text(&w)));
    answers = nodes_read(request, NULL, path);
    json_object_foreach(answers, name, answer)
    {
        if (json_count(answer, "status") == 404)
            add_missing(missing, str_from_c(name), "too_old");
        json_array_extend(records, json_object_get(json_object_get(answer, "body"), "records"));
    }
    json_object_foreach(request->missing_nodes, name, answer)
    {
        add_missing(missing, str_from_c(name), "down");
    }
    json_decref(answers);
}

/* ---- the answer ---- */

/* Times are in UTC and of equal length, so their texts have their order. */
static int compare_newest_first(const void *a, const void *b)
{
    const json_t *first = *(json_t *const *)a;
    const json_t *second = *(json_t *const *)b;
    int order = str_compare(json_text(json_object_get(second, "time")),
                            json_text(json_object_get(first, "time")));

    if (order != 0)
        return order;
    return (json_count(second, "seq") > json_count(first, "seq")) -
           (json_count(second, "seq") < json_count(first, "seq"));
}

/* Takes `records`. */
static json_t *keep_newest(json_t *records, uint64_t limit)
{
    size_t count = json_array_size(records);
    json_t **all = mem_alloc((count + 1) * sizeof(json_t *));
    json_t *newest = json_array();

    for (size_t i = 0; i < count; i++)
        all[i] = json_array_get(records, i);
    qsort(all, count, sizeof(json_t *), compare_newest_first);
    for (size_t i = 0; i < count && i < limit; i++)
        json_array_append(newest, all[i]);
    mem_free(all);
    json_decref(records);
    return newest;
}

static void search_audit_log(struct request *request)
{
    struct str search = str_from_c(request_argument(request, "search"));
    uint64_t limit = request->limit > 0 ? MIN(request->limit, RECORDS_MAX) : RECORDS_DEFAULT;
    json_t *records;
    json_t *missing;

    if (search.len > SEARCH_MAX_BYTES) {
        request_refuse(request, REQUEST_BAD, "'search' must not be longer than %u bytes",
                       SEARCH_MAX_BYTES);
        return;
    }
    records = json_array();
    missing = json_array();
    add_own_records(records, search);
    if (request->node->agreed && !request->is_part)
        add_records_of_others(request, search, limit, records, missing);
    request_answer(request, json_pack("{s:o, s:o}", "records", keep_newest(records, limit),
                                      "missing_nodes", missing));
}

/* ---- routes ---- */

static const struct admin_operation audit_operations[] = {
    ROUTE("GET", "/api/audit", search_audit_log, FOR_ADMINISTRATORS,
          .help =
              "the newest audit records of all nodes; ?search (words that all must occur), limit"),
};
const struct route_table audit_routes = ROUTE_TABLE(audit_operations);
