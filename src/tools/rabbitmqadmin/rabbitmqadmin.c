/* SPDX-License-Identifier: Apache-2.0 */
/* The verbs. */
#include "tools/rabbitmqadmin/rabbitmqadmin.h"

#include "base/escape.h"
#include "base/mem.h"
#include "core/compatibility.h"
#include "tools/rabbitmqadmin/files.h"
#include "tools/rabbitmqadmin/help.h"
#include "tools/rabbitmqadmin/listing.h"
#include "tools/rabbitmqadmin/objects.h"
#include "tools/rabbitmqadmin/request.h"
#include "tools/rabbitmqadmin/v2_actions.h"
#include "tools/rabbitmqadmin/v2_line.h"
#include "tools/rabbitmqadmin/v2_table.h"

#include <curl/curl.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void tell_done(const struct admin_options *options, const char *text)
{
    if (!option_is_on(options, OPTION_QUIET))
        puts(text);
}

/* The caller frees it. */
static char *escape(const char *text)
{
    char *escaped = curl_easy_escape(NULL, text, 0);

    if (!escaped)
        abort(); /* out of memory */
    return escaped;
}

/* ---- list and show ---- */

static json_t *choose_columns(const struct admin_options *options, const struct listed *listed)
{
    json_t *columns = json_array();
    const char *usual = options->depth == 1 && listed->columns ? listed->columns : "";

    for (size_t i = 2; i < options->count; i++)
        json_array_append_new(columns, json_string(options->words[i]));
    while (options->count == 2 && *usual) {
        size_t len = strcspn(usual, " ");
        json_array_append_new(columns, json_stringn(usual, len));
        usual += len + (usual[len] == ' ');
    }
    return columns;
}

/* The caller frees it. */
static char *list_path(const struct admin_options *options, const struct listed *listed,
                       const json_t *columns)
{
    const char *vhost = options->value[OPTION_VHOST];
    const char *sort = options->value[OPTION_SORT];
    char separator = '?';
    char *path = NULL;
    char *escaped;
    size_t len;
    FILE *to = open_memstream(&path, &len);

    if (!to)
        abort(); /* out of memory */
    fputs(listed->path, to);
    if (listed->has_vhost && vhost && *vhost) {
        fprintf(to, "/%s", escaped = escape(vhost));
        curl_free(escaped);
    }
    for (size_t i = 0; i < json_array_size(columns); i++) {
        escaped = escape(json_string_value(json_array_get(columns, i)));
        fprintf(to, "%s%s", i ? "," : "?columns=", escaped);
        curl_free(escaped);
        separator = '&';
    }
    if (sort) {
        fprintf(to, "%csort=%s", separator, escaped = escape(sort));
        curl_free(escaped);
        separator = '&';
    }
    if (option_is_on(options, OPTION_REVERSE))
        fprintf(to, "%csort_reverse=true", separator);
    fclose(to);
    return path;
}

static int list(const struct admin_options *options)
{
    const char *verb = options->words[0];
    const struct listed *listed = options->count > 1 ? listed_find(verb, options->words[1]) : NULL;
    json_t *columns;
    char *path;
    char *text;
    size_t len;
    bool is_good;

    if (!listed) {
        refuse_words("Don't know how to %s %s", verb,
                     options->count > 1 ? options->words[1] : "nothing");
        return EXIT_FAILURE;
    }
    if (!listing_check_format(options))
        return EXIT_FAILURE;
    columns = choose_columns(options, listed);
    path = list_path(options, listed, columns);
    text = request_send(options, "GET", path, NULL, 0, &len);
    is_good = text && listing_print(options, text, len, columns, listed->json);
    free(text);
    free(path);
    json_decref(columns);
    return is_good ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* ---- verbs with key=value arguments ---- */

static const char *own_vhost(const struct admin_options *options)
{
    const char *vhost = options->value[OPTION_VHOST];

    if (!vhost || !*vhost)
        vhost = options->value[OPTION_DECLARE_VHOST];
    return vhost && *vhost ? vhost : "/";
}

/* NULL: it is told why. */
static char *send_action(const struct admin_options *options, const struct action *action,
                         const json_t *values, size_t *len)
{
    bool has_body = strcmp(action->method, "DELETE") != 0;
    char *path = action_path(action, values);
    char *body = has_body ? json_dumps(values, JSON_COMPACT) : NULL;
    char *text =
        path ? request_send(options, action->method, path, body, body ? strlen(body) : 0, len)
             : NULL;

    free(body);
    free(path);
    return text;
}

static int change(const struct admin_options *options)
{
    static const char *const done[][2] = {
        {"declare", "declared"}, {"delete", "deleted"}, {"close", "closed"}, {"purge", "purged"}};
    const char *verb = options->words[0];
    const struct action *action;
    json_t *values;
    char said[80];
    char *text;
    size_t len;
    size_t i = 0;

    if (options->count < 2)
        return refuse_words("Type not specified") ? EXIT_SUCCESS : EXIT_FAILURE;
    action = action_find(verb, options->words[1]);
    if (!action)
        return refuse_words("Type %s not recognised", options->words[1]) ? EXIT_SUCCESS
                                                                         : EXIT_FAILURE;
    values = action_read(action, options->words + 2, options->count - 2, own_vhost(options));
    if (!values)
        return EXIT_FAILURE;
    if (json_object_get(values, "queue_type")) /* a queue's type is one of its arguments */
        json_object_set(json_object_get(values, "arguments"), "x-queue-type",
                        json_object_get(values, "queue_type"));
    text = send_action(options, action, values, &len);
    json_decref(values);
    if (!text)
        return EXIT_FAILURE;
    free(text);
    while (strcmp(done[i][0], verb) != 0)
        i++;
    snprintf(said, sizeof said, "%s %s", action->name, done[i][1]);
    tell_done(options, said);
    return EXIT_SUCCESS;
}

/* Any bytes may come from there. */
static void read_payload(json_t *values)
{
    size_t len;
    char *data = files_read_all(stdin, &len);

    files_set_payload(values, data, len);
    mem_free(data);
}

static int publish(const struct admin_options *options)
{
    const struct action *action = action_find("publish", "");
    json_t *values =
        action_read(action, options->words + 1, options->count - 1, own_vhost(options));
    json_t *answer;
    char *text;
    size_t len;

    if (!values)
        return EXIT_FAILURE;
    if (!json_object_get(values, "payload"))
        read_payload(values);
    text = send_action(options, action, values, &len);
    json_decref(values);
    if (!text)
        return EXIT_FAILURE;
    answer = json_loadb(text, len, 0, NULL);
    tell_done(options, json_is_true(json_object_get(answer, "routed"))
                           ? "Message published"
                           : "Message published but NOT routed");
    json_decref(answer);
    free(text);
    return EXIT_SUCCESS;
}

/* ---- get ---- */

static bool write_payload(const char *path, const char *text, size_t len)
{
    json_t *answer = json_loadb(text, len, JSON_ALLOW_NUL, NULL);
    const json_t *message = json_array_get(answer, 0);
    const json_t *payload = json_object_get(message, "payload");
    const char *encoding = json_string_value(json_object_get(message, "payload_encoding"));
    const char *data = json_string_value(payload);
    size_t size = json_string_length(payload);
    unsigned char *bytes = mem_alloc(size + 1);
    bool is_good = true;

    if (data && encoding && strcmp(encoding, "base64") == 0 && size > 0) {
        EVP_DecodeBlock(bytes, (const unsigned char *)data, (int)size);
        size = (size_t)json_integer_value(json_object_get(message, "payload_bytes"));
        is_good = files_write(path, bytes, size);
    } else if (data) {
        is_good = files_write(path, data, size);
    }
    mem_free(bytes);
    json_decref(answer);
    return is_good;
}

static int get(const struct admin_options *options)
{
    const struct action *action = action_find("get", "");
    json_t *values =
        action_read(action, options->words + 1, options->count - 1, own_vhost(options));
    const char *path = json_string_value(json_object_get(values, "payload_file"));
    const char *count = json_string_value(json_object_get(values, "count"));
    json_t *columns = path ? json_pack("[sssss]", "routing_key", "exchange", "message_count",
                                       "payload_bytes", "redelivered")
                           : json_array();
    char *text = NULL;
    size_t len;
    bool is_good = values && listing_check_format(options);

    if (is_good && path && strcmp(count, "1") != 0)
        is_good = refuse_words("Cannot get multiple messages using payload_file");
    if (is_good && path) /* The request may remove the message from its queue. */
        is_good = files_check_writable(path);
    if (is_good)
        text = send_action(options, action, values, &len);
    is_good = text && (!path || write_payload(path, text, len)) &&
              listing_print(options, text, len, columns, NULL);
    free(text);
    json_decref(columns);
    json_decref(values);
    return is_good ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* ---- definitions ---- */

/* The caller frees it. */
static char *definitions_path(const struct admin_options *options)
{
    const char *vhost = options->value[OPTION_VHOST];
    char *escaped = escape(vhost ? vhost : "");
    char *path;

    if (asprintf(&path, "/definitions%s%s", *escaped ? "/" : "", escaped) < 0)
        abort(); /* out of memory */
    curl_free(escaped);
    return path;
}

static int export_definitions(const struct admin_options *options)
{
    char *path = definitions_path(options);
    size_t len;
    char *text = request_send(options, "GET", path, NULL, 0, &len);
    bool is_good = text && files_write(options->words[1], text, len);

    if (is_good && !option_is_on(options, OPTION_QUIET))
        escape_print_line(stdout, "Exported definitions for %s to \"%s\"",
                          options->value[OPTION_HOST], options->words[1]);
    free(text);
    free(path);
    return is_good ? EXIT_SUCCESS : EXIT_FAILURE;
}

static int import_definitions(const struct admin_options *options)
{
    char *path;
    char *data;
    char *text;
    size_t len;
    size_t answer_len;

    data = files_read(options->words[1], &len);
    if (!data)
        return EXIT_FAILURE;
    path = definitions_path(options);
    text = request_send(options, "POST", path, data, len, &answer_len);
    if (text && !option_is_on(options, OPTION_QUIET))
        escape_print_line(
            stdout,
            "Uploaded definitions from \"%s\" to %s. The import process may take some time. "
            "Consult server logs to track progress.",
            options->value[OPTION_HOST], options->words[1]);
    free(path);
    mem_free(data);
    free(text);
    return text ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* ---- all together ---- */

static const struct {
    const char *name;
    int (*run)(const struct admin_options *options);
    bool has_file;
} verbs[] = {
    {"list", list, false},
    {"show", list, false},
    {"declare", change, false},
    {"delete", change, false},
    {"close", change, false},
    {"purge", change, false},
    {"publish", publish, false},
    {"get", get, false},
    {"export", export_definitions, true},
    {"import", import_definitions, true},
};

static int run_verb(const struct admin_options *options)
{
    const char *verb = options->count > 0 ? options->words[0] : NULL;

    for (size_t i = 0; verb && i < ARRAY_LEN(verbs); i++) {
        if (strcmp(verbs[i].name, verb) != 0)
            continue;
        if (!verbs[i].has_file || options->count == 2)
            return verbs[i].run(options);
        refuse_words("Exactly one argument required");
        return EXIT_FAILURE;
    }
    if (verb && strcmp(verb, "help") == 0)
        return help_print(options->count > 1 ? options->words[1] : "");
    if (verb)
        refuse_words("Action %s not understood", verb);
    else
        refuse_words("Action not specified");
    return EXIT_FAILURE;
}

static int run(const struct admin_options *options)
{
    if (options->value[OPTION_HELP])
        return help_print("");
    if (options->value[OPTION_VERSION])
        printf("rabbitmqadmin %s\n", compatibility_of(COMPATIBILITY_3_13)->version);
    else if (options->value[OPTION_COMPLETION])
        help_print_completion();
    else
        return run_verb(options);
    return EXIT_SUCCESS;
}

static int run_version_1(int argc, char **argv)
{
    struct admin_options options;
    int code;

    if (options_parse(argc, argv, &options, &code))
        code = run(&options);
    options_fini(&options);
    return code;
}

static int run_version_2(int argc, char **argv)
{
    struct v2_call call;
    int code = v2_line_read(argc, argv, &call);

    if (code == 0 && !v2_table_check_style(&call))
        code = V2_EXIT_SYNTAX;
    if (code == 0 && call.command)
        code = (call.command->run ? call.command->run : v2_run_request)(&call);
    v2_call_fini(&call);
    return code;
}

int rabbitmqadmin_run(int argc, char **argv)
{
    int code = v2_line_is_meant(argc, argv) ? run_version_2(argc, argv) : run_version_1(argc, argv);

    if (fflush(stdout) == 0 && !ferror(stdout))
        return code;
    perror("*** The output could not be written"); /* a script must not take half a list for all */
    return EXIT_FAILURE;
}
