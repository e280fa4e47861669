/* SPDX-License-Identifier: Apache-2.0 */
/* As in version 2, a change that succeeds prints nothing. */
#include "tools/rabbitmqadmin/v2_actions.h"

#include "admin/json/json.h"
#include "admin/json/json_print.h"
#include "auth/user/password.h"
#include "base/bug.h"
#include "base/escape.h"
#include "base/mem.h"
#include "tools/rabbitmqadmin/files.h"
#include "tools/rabbitmqadmin/request.h"
#include "tools/rabbitmqadmin/v2_request.h"
#include "tools/rabbitmqadmin/v2_table.h"
#include "tools/rabbitmqadmin/v2_transformations.h"

#include <stdlib.h>

int v2_run_request(struct v2_call *call)
{
    json_t *answer = NULL;
    int code = v2_send_command(call, call->command->columns ? &answer : NULL);
    json_t *shown = call->command->is_vertical ? json_incref(answer) : v2_rows_of(call, answer);

    if (code == 0 && call->command->columns)
        v2_table_print(call, shown);
    json_decref(shown);
    json_decref(answer);
    return code;
}

/* ---- the node ---- */

int v2_check_health(struct v2_call *call)
{
    int code = v2_send_command(call, NULL);

    if (code == 0 && !option_is_on(&call->settings, OPTION_QUIET))
        puts("health check passed");
    return code;
}

int v2_list_plugins(struct v2_call *call)
{
    json_t *rows = json_array();
    json_t *nodes;
    int code = v2_get_rows(call, call->command->path, &nodes);

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        const json_t *plugins = json_object_get(node, "enabled_plugins");
        for (size_t k = 0; k < json_array_size(plugins); k++)
            json_array_append_new(rows, json_pack("{s:O, s:O, s:s}", "node",
                                                  json_object_get(node, "name"), "name",
                                                  json_array_get(plugins, k), "state", "Enabled"));
    }
    if (code == 0)
        v2_table_print(call, rows);
    json_decref(nodes);
    json_decref(rows);
    return code;
}

int v2_show_endpoint(struct v2_call *call)
{
    char *url = request_url(&call->settings, "");

    escape_print_line(stdout, "Using endpoint: %s", url);
    free(url);
    return 0;
}

/* ---- users ---- */

/* Gives the options the values that the API wants: the algorithm's long name, and a hash instead of a password. */
static int hash_password(struct v2_call *call)
{
    const char *algorithm = v2_text(call, "hashing_algorithm");
    const char *password = v2_text(call, "password");
    bool is_512 = strcasecmp(algorithm, "SHA512") == 0 || strcasecmp(algorithm, "SHA-512") == 0;
    enum password_hashing hashing = is_512 ? PASSWORD_SHA512 : PASSWORD_SHA256;
    char hash[PASSWORD_HASH_MAX];

    if (!is_512 && strcasecmp(algorithm, "SHA256") != 0 && strcasecmp(algorithm, "SHA-256") != 0)
        return v2_refuse(V2_EXIT_USAGE, "--hashing-algorithm must be SHA256 or SHA512");
    json_object_set_new(call->values, "hashing_algorithm",
                        json_of_text(password_hashing_name(hashing)));
    if (password && *password)
        json_object_set_new(call->values, "password_hash",
                            json_of_text(password_hash(hashing, str_from_c(password), hash)));
    return 0;
}

int v2_declare_user(struct v2_call *call)
{
    bool has_password = json_string_length(json_object_get(call->values, "password")) > 0;
    bool has_hash = json_string_length(json_object_get(call->values, "password_hash")) > 0;
    int code;

    if (has_password == has_hash)
        return v2_refuse(V2_EXIT_USAGE, "Give either --password or --password-hash");
    code = hash_password(call);
    return code != 0 ? code : v2_send_command(call, NULL);
}

int v2_hash_password(struct v2_call *call)
{
    int code = hash_password(call);

    if (code == 0 && !v2_text(call, "password_hash"))
        code = v2_refuse(V2_EXIT_DATA, "The password must not be empty");
    if (code == 0)
        v2_table_print(call, call->values);
    return code;
}

/* ---- bindings ---- */

/* Only the broker knows the key by which a binding with arguments is deleted. */
int v2_delete_binding(struct v2_call *call)
{
    json_t *rows;
    int code = v2_get_rows(call, call->command->path, &rows);
    json_t *key = json_object_get(json_array_get(rows, 0), "properties_key");
    char path[200];

    if (code == 0 && key) {
        json_object_set(call->values, "properties_key", key);
        (void)snprintf(path, sizeof path, "%s/{properties_key}", call->command->path);
        code = v2_send(call, call->command->method, path, NULL, NULL);
    } else if (code == 0 && !v2_is_on(call, "idempotently")) {
        code = v2_refuse(V2_EXIT_DATA,
                         "Not Found: no binding has this routing key and these arguments");
    }
    json_decref(rows);
    return code;
}

/* ---- files ---- */

/* "-" is standard input. The caller frees the bytes with mem_free. NULL: the reason is printed. */
static char *read_input(const char *path, size_t *len)
{
    return strcmp(path, "-") == 0 ? files_read_all(stdin, len) : files_read(path, len);
}

int v2_publish(struct v2_call *call)
{
    const char *file = v2_text(call, "payload_file");
    json_t *answer;
    int code;

    json_object_set_new(call->values, "payload_encoding", json_string("string"));
    if (v2_text(call, "exchange")[0] == '\0')
        json_object_set_new(call->values, "exchange", json_string("amq.default"));
    if (file) {
        size_t len;
        char *data = read_input(file, &len);
        if (!data)
            return V2_EXIT_DATA;
        files_set_payload(call->values, data, len);
        mem_free(data);
    }
    code = v2_send_command(call, &answer);
    if (code == 0)
        puts(json_is_true(json_object_get(answer, "routed"))
                 ? "Message published and routed successfully"
                 : "Message published but NOT routed");
    json_decref(answer);
    return code;
}

int v2_export(struct v2_call *call)
{
    const char *file = v2_text(call, "file");
    json_t *definitions;
    int code = v2_send_command(call, &definitions);

    if (code == 0 && !v2_transform(definitions, str_from_c(v2_text(call, "transformations"))))
        code = V2_EXIT_USAGE;
    if (code == 0 && (strcmp(file, "-") == 0 || v2_is_on(call, "stdout"))) {
        json_print(stdout, definitions, JSON_COMPACT);
        putchar('\n');
    } else if (code == 0) {
        char *text = json_dumps(definitions, JSON_COMPACT);
        BUG_ON(!text, "out of memory");
        code = files_write(file, text, strlen(text)) ? 0 : V2_EXIT_DATA;
        free(text);
    }
    json_decref(definitions);
    return code;
}

int v2_import(struct v2_call *call)
{
    const char *file = v2_is_on(call, "stdin") ? "-" : v2_text(call, "file");
    json_t *definitions;
    json_error_t error;
    size_t len;
    char *data;
    int code = V2_EXIT_DATA;

    if (!file)
        return v2_refuse(V2_EXIT_USAGE, "Give either --file or --stdin");
    data = read_input(file, &len);
    if (!data)
        return V2_EXIT_DATA;
    definitions = json_loadb(data, len, JSON_ALLOW_NUL, &error);
    if (definitions)
        code = v2_send(call, call->command->method, call->command->path, definitions, NULL);
    else
        (void)fprintf(stderr, "The definitions are not valid JSON: see line %d, column %d\n",
                      error.line, error.column);
    json_decref(definitions);
    mem_free(data);
    return code;
}
