/* SPDX-License-Identifier: Apache-2.0 */
/* Each object takes a request of its own, so some may be changed and others not. */
#include "tools/rabbitmqadmin/v2_bulk.h"

#include "admin/json/json.h"
#include "admin/json/json_print.h"
#include "auth/user/pattern.h"
#include "base/bug.h"
#include "base/escape.h"
#include "base/text.h"
#include "tools/rabbitmqadmin/v2_request.h"
#include "tools/rabbitmqadmin/v2_table.h"

#include <ctype.h>
#include <stdlib.h>

/* ---- deleting by a pattern ---- */

static bool is_default_vhost(const struct v2_call *call, const json_t *row)
{
    return strcmp(call->command->path, "/vhosts") == 0 &&
           str_equals(json_text(json_object_get(row, "name")), STR("/"));
}

/* The caller owns `*rows`, also after an error. */
static int find_matching(const struct v2_call *call, json_t **rows)
{
    struct pattern pattern;
    char error[200];
    int code;

    if (pattern_init_utf8(&pattern, str_from_c(v2_text(call, "name_pattern")), error,
                          sizeof error) != 0) {
        (void)fprintf(stderr, "--name-pattern is not a valid regular expression: %s\n", error);
        pattern_fini(&pattern);
        *rows = NULL;
        return V2_EXIT_USAGE;
    }
    code = v2_get_rows(call, call->command->path, rows);
    for (size_t i = json_array_size(*rows); i-- > 0;) {
        const json_t *row = json_array_get(*rows, i);
        if (!pattern_matches(&pattern, json_text(json_object_get(row, "name"))) ||
            (v2_is_on(call, "dry_run") && is_default_vhost(call, row)))
            json_array_remove(*rows, i);
    }
    pattern_fini(&pattern);
    return code;
}

/* Returns its row of the report. */
static json_t *delete_one(struct v2_call *call, const json_t *row)
{
    json_t *name = json_object_get(row, "name");
    struct v2_answer answer;
    json_t *result;
    char path[100];

    if (is_default_vhost(call, row))
        return json_pack("{s:O, s:s, s:{s:s, s:s}}", "name", name, "outcome", "skipped", "reason",
                         "kind", "protected", "reason", "default virtual host");
    (void)snprintf(path, sizeof path, "%s/{name}", call->command->path);
    json_object_set(call->values, "name", name);
    answer = v2_exchange(call, "DELETE", path, NULL);
    if (answer.status / 100 == 2 || (answer.status == 404 && v2_is_on(call, "idempotently")))
        result = json_pack("{s:O, s:s}", "name", name, "outcome", "succeeded");
    else
        result = json_pack("{s:O, s:s, s:o}", "name", name, "outcome", "failed", "error",
                           v2_describe_failure(&answer));
    json_decref(answer.body);
    return result;
}

static json_int_t count_outcome(const json_t *results, const char *outcome)
{
    json_int_t count = 0;

    for (size_t i = 0; i < json_array_size(results); i++)
        count += strcmp(json_string_in(json_array_get(results, i), "outcome"), outcome) == 0;
    return count;
}

static void print_json_report(const struct v2_call *call, const json_t *rows, json_t *results)
{
    json_t *preview = v2_is_on(call, "dry_run") ? json_array() : NULL;
    json_t *report;

    for (size_t i = 0; preview && i < json_array_size(rows); i++)
        json_array_append(preview, json_object_get(json_array_get(rows, i), "name"));
    report =
        json_pack("{s:b, s:o*, s:I, s:I, s:I, s:I, s:O}", "dry_run", preview != NULL, "preview",
                  preview, "attempted", (json_int_t)json_array_size(results), "succeeded",
                  count_outcome(results, "succeeded"), "failed", count_outcome(results, "failed"),
                  "skipped", count_outcome(results, "skipped"), "results", results);
    json_print(stdout, report, JSON_INDENT(2));
    putchar('\n');
    json_decref(report);
}

static void print_report(const struct v2_call *call, const json_t *rows, const json_t *results)
{
    if (v2_is_on(call, "dry_run") && json_array_size(rows) > 0)
        v2_table_print(call, rows);
    if (option_is_on(&call->settings, OPTION_QUIET))
        return;
    for (size_t i = 0; i < json_array_size(results); i++) {
        const json_t *result = json_array_get(results, i);
        const char *name = json_string_in(result, "name");
        if (json_object_get(result, "reason"))
            escape_print_line(stderr, "skipped %s: protected: default virtual host", name);
        else if (json_object_get(result, "error"))
            escape_print_line(stderr, "failed %s: %s", name, json_string_in(result, "error"));
    }
}

/* That only some have failed counts as success, unless an option says otherwise. */
static int exit_code_of(const struct v2_call *call, const json_t *results)
{
    if (count_outcome(results, "failed") == 0)
        return 0;
    if (count_outcome(results, "succeeded") == 0 || v2_is_on(call, "strict"))
        return V2_EXIT_DATA;
    return v2_is_on(call, "detailed_exit_codes") ? V2_EXIT_PARTIAL : 0;
}

int v2_delete_multiple(struct v2_call *call)
{
    bool deletes = !v2_is_on(call, "dry_run");
    bool wants_json = strcmp(v2_text(call, "output"), "json") == 0;
    json_t *results;
    json_t *rows;
    int code;

    if (!wants_json && strcmp(v2_text(call, "output"), "table") != 0)
        return v2_refuse(V2_EXIT_SYNTAX, "error: --output must be one of: table json");
    if (deletes && !v2_is_on(call, "approve") &&
        !option_is_on(&call->settings, OPTION_NON_INTERACTIVE))
        return v2_refuse(V2_EXIT_DATA,
                         "Nothing was deleted: add --approve, or --dry-run to see the names");
    code = find_matching(call, &rows);
    results = json_array();
    for (size_t i = 0; code == 0 && deletes && i < json_array_size(rows); i++) {
        json_t *result = delete_one(call, json_array_get(rows, i));
        json_array_append_new(results, result);
        deletes = !v2_is_on(call, "fail_fast") || !json_object_get(result, "error");
    }
    if (code == 0 && wants_json)
        print_json_report(call, rows, results);
    else if (code == 0)
        print_report(call, rows, results);
    if (code == 0)
        code = exit_code_of(call, results);
    json_decref(results);
    json_decref(rows);
    return code;
}

/* ---- TLS peer verification ---- */

/* The options that give a URI its files. Commands that turn verification off have none of them. */
static const struct {
    const char *key;
    const char *option;
} tls_files[] = {
    {"cacertfile", "node_local_ca_certificate_bundle_path"},
    {"certfile", "node_local_client_certificate_file_path"},
    {"keyfile", "node_local_client_private_key_file_path"},
};

static bool is_replaced(const struct v2_call *call, struct str pair)
{
    struct str key = text_cut(&pair, '=');

    for (size_t i = 0; i < ARRAY_LEN(tls_files); i++)
        if (v2_text(call, tls_files[i].option) && str_equals(key, str_from_c(tls_files[i].key)))
            return true;
    return key.len == 0 || str_equals(key, STR("verify"));
}

/* Slashes stay, as people write them in these paths. */
static void print_file(const char *key, const char *path, FILE *to)
{
    (void)fprintf(to, "&%s=", key);
    for (const unsigned char *at = (const unsigned char *)path; *at; at++)
        (void)fprintf(to, isalnum(*at) || strchr("/._-~", *at) ? "%c" : "%%%02X", *at);
}

/* All else in the URI stays as it was written. */
static void set_verification(const struct v2_call *call, json_t *uri)
{
    bool verifies = v2_text(call, tls_files[0].option) != NULL;
    struct str query = json_text(uri);
    struct str address = text_cut(&query, '?');
    char *text = NULL;
    size_t len = 0;
    FILE *to = open_memstream(&text, &len);

    BUG_ON(!to, "out of memory");
    (void)fprintf(to, "%.*s?", STR_ARG(address));
    while (query.len > 0) {
        struct str pair = text_cut(&query, '&');
        if (!is_replaced(call, pair))
            (void)fprintf(to, "%.*s&", STR_ARG(pair));
    }
    (void)fputs(verifies ? "verify=verify_peer" : "verify=verify_none", to);
    for (size_t i = 0; verifies && i < ARRAY_LEN(tls_files); i++)
        print_file(tls_files[i].key, v2_text(call, tls_files[i].option), to);
    BUG_ON(fclose(to) != 0, "out of memory");
    json_string_setn(uri, text, len);
    free(text);
}

int v2_set_peer_verification(struct v2_call *call)
{
    json_t *parameters;
    int code = v2_get_rows(call, call->command->path, &parameters);
    char path[100];

    (void)snprintf(path, sizeof path, "%s/{vhost}/{name}", call->command->path);
    for (size_t i = 0; code == 0 && i < json_array_size(parameters); i++) {
        json_t *parameter = json_array_get(parameters, i);
        json_t *uris = json_object_get(json_object_get(parameter, "value"), call->command->body);
        if (json_is_string(uris))
            set_verification(call, uris);
        for (size_t k = 0; k < json_array_size(uris); k++)
            set_verification(call, json_array_get(uris, k));
        json_object_set(call->values, "vhost", json_object_get(parameter, "vhost"));
        json_object_set(call->values, "name", json_object_get(parameter, "name"));
        code = v2_send(call, "PUT", path, parameter, NULL);
    }
    json_decref(parameters);
    return code;
}
