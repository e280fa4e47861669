/* SPDX-License-Identifier: Apache-2.0 */
/* Expressions that read and change settings. Their first two values are the application and the key. */
#include "admin/json/json.h"
#include "base/escape.h"
#include "base/text.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/eval/evaluation.h"
#include "tools/ctl/format/terms.h"

#include <stdlib.h>

#define SETTING_ROUTE "/api/node/settings/$1"

/* The node refuses a path that is too long for this buffer, so none is cut short unnoticed. */
static int ask_setting(const struct evaluation *self, const char *method, const json_t *body,
                       json_t **answer)
{
    const struct pattern_values *values = &self->values;
    char path[300];

    (void)snprintf(path, sizeof path, "%s%s%s", values->all[0], values->count > 1 ? "." : "",
                   values->count > 1 ? values->all[1] : "");
    return evaluation_ask(self, method, SETTING_ROUTE, path, body, answer);
}

/* The login service has its own list of these users. */
static bool names_loopback_users(const struct evaluation *self)
{
    return self->values.count > 1 && strcmp(self->values.all[0], "rabbit") == 0 &&
           strcmp(self->values.all[1], "loopback_users") == 0;
}

/* ---- reading ---- */

/* `otherwise` is printed for a setting without a value. If it is NULL, such a setting is an error. */
static int print_setting(const struct evaluation *self, bool is_tagged, const char *otherwise)
{
    json_t *answer;
    int code = names_loopback_users(self)
                   ? evaluation_ask(self, "GET", "/api/node/loopback-users", NULL, NULL, &answer)
                   : ask_setting(self, "GET", NULL, &answer);
    const json_t *term = json_object_get(answer, "term");

    if (code != EXIT_SUCCESS)
        return code;
    if (term || json_is_array(answer)) {
        (void)fputs(is_tagged ? "{ok," : "", stdout);
        if (term)
            escape_print_lines(stdout, json_text(term));
        else
            term_print(answer, stdout);
        code = evaluation_print(is_tagged ? "}" : "");
    } else if (otherwise) {
        code = evaluation_print(otherwise);
    } else {
        print_error("{badmatch,undefined}");
        code = EXIT_SOFTWARE;
    }
    json_decref(answer);
    return code;
}

static int get_env(const struct evaluation *self)
{
    return print_setting(self, true, "undefined");
}

static int get_value(const struct evaluation *self)
{
    return print_setting(self, false, self->values.count > 2 ? self->values.all[2] : NULL);
}

static int get_watermark(const struct evaluation *self)
{
    json_t *answer;
    int code = evaluation_ask(self, "GET", SETTING_ROUTE, "rabbit.vm_memory_high_watermark", NULL,
                              &answer);

    if (code == EXIT_SUCCESS)
        code = evaluation_print(json_string_in(answer, "term"));
    json_decref(answer);
    return code;
}

static int is_permitted(const struct evaluation *self)
{
    json_t *answer;
    int code =
        evaluation_ask(self, "GET", "/api/node/settings/rabbit.permit_deprecated_features.$1",
                       self->values.all[0], NULL, &answer);

    if (code == EXIT_SUCCESS)
        code = evaluation_print_truth(strcmp(json_string_in(answer, "term"), "false") != 0);
    json_decref(answer);
    return code;
}

/* ---- changing ---- */

static int set_loopback_users(const struct evaluation *self)
{
    json_t *names = json_array();
    json_t *body = json_pack("{s:o}", "users", names);
    int code = EXIT_DATA;

    for (unsigned i = 0; i < self->values.count; i++)
        json_array_append_new(names, json_string(self->values.all[i]));
    if (json_array_size(names) == self->values.count)
        code = evaluation_ask(self, "PUT", "/api/node/loopback-users", NULL, body, NULL);
    else
        print_error("a user's name is not valid UTF-8");
    json_decref(body);
    return code == EXIT_SUCCESS ? evaluation_print("ok") : code;
}

/* Without a third value, this is unset_env. */
static int set_env(const struct evaluation *self)
{
    json_t *body;
    json_t *answer;
    int code;

    if (names_loopback_users(self)) {
        print_errorf("loopback_users must be a list of at most %u names", PATTERN_VALUES_MAX);
        return EXIT_UNAVAILABLE;
    }
    body = json_pack("{s:s}", "term", self->values.count > 2 ? self->values.all[2] : "undefined");
    if (!body) {
        print_error("the value is not valid UTF-8");
        return EXIT_DATA;
    }
    code = ask_setting(self, "PUT", body, &answer);
    for (struct str rest = str_from_c(json_string_in(answer, "warnings")); rest.len > 0;) {
        struct str line = text_cut(&rest, '\n');
        escape_print_line(stderr, "Warning: %.*s", STR_ARG(line));
    }
    json_decref(answer);
    json_decref(body);
    return code == EXIT_SUCCESS ? evaluation_print("ok") : code;
}

const struct expression setting_expressions[] = {
    {"application:get_env($atom, $atom).", get_env},
    {"application:get_env($atom, $atom, $term).", get_value},
    {"rabbit_misc:get_env($atom, $atom, $term).", get_value},
    {"{ok, V} = application:get_env($atom, $atom), V.", get_value},
    {"element(2, application:get_env($atom, $atom)).", get_value},
    {"application:get_all_env($atom).", get_value},
    {"vm_memory_monitor:get_vm_memory_high_watermark().", get_watermark},
    {"rabbit_deprecated_features:is_permitted($atom).", is_permitted},
    {"application:set_env(rabbit, loopback_users, $texts).", set_loopback_users},
    {"application:set_env($atom, $atom, $term).", set_env},
    {"application:set_env($atom, $atom, $term, [{persistent, $atom}]).", set_env},
    {"application:unset_env($atom, $atom).", set_env},
    {NULL, NULL},
};
