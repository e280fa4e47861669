/* SPDX-License-Identifier: Apache-2.0 */
/* A failure is one sentence on standard error, with the reason that the API gave. */
#include "tools/rabbitmqadmin/v2_request.h"

#include "admin/json/json.h"
#include "base/bug.h"
#include "base/escape.h"
#include "base/text.h"
#include "tools/rabbitmqadmin/objects.h"
#include "tools/rabbitmqadmin/request.h"

#include <stdlib.h>

int v2_refuse(int code, const char *text)
{
    (void)fprintf(stderr, "%s\n", text);
    return code;
}

/* ---- requests ---- */

/* Adds one member as v2_command.body describes it. */
static void add_member(const struct v2_call *call, json_t *object, struct str source)
{
    struct str member = text_cut(&source, '=');
    struct str name = text_cut(&member, '.');
    json_t *value;

    if (source.len == 0)
        source = name;
    if (text_skip(&source, STR("'")))
        value = json_stringn(source.data, source.len);
    else
        value = json_deep_copy(json_object_getn(call->values, source.data, source.len));
    if (!value)
        return;
    if (member.len > 0) {
        if (!json_object_getn(object, name.data, name.len))
            json_object_setn_new(object, name.data, name.len, json_object());
        object = json_object_getn(object, name.data, name.len);
        name = member;
    }
    json_object_setn_new(object, name.data, name.len, value);
}

/* Returns NULL if `members` is NULL. */
static json_t *object_of(const struct v2_call *call, const char *members)
{
    json_t *object = members ? json_object() : NULL;

    for (struct str rest = str_from_c(members); rest.len > 0;)
        add_member(call, object, text_cut(&rest, ' '));
    return object;
}

/* The caller frees it. NULL: a name is empty, and that is printed. */
static char *path_of(const struct v2_call *call, const char *pattern)
{
    const json_t *page = json_object_get(call->values, "page");
    const json_t *size = json_object_get(call->values, "page_size");
    char *path = action_path(&(struct action){.path = pattern}, call->values);
    char *paged;

    if (!path || (!page && !size))
        return path;
    BUG_ON(asprintf(&paged, "%s?page=%lld&page_size=%lld", path,
                    page ? json_integer_value(page) : 1, size ? json_integer_value(size) : 100) < 0,
           "out of memory");
    free(path);
    return paged;
}

struct v2_answer v2_exchange(const struct v2_call *call, const char *method, const char *pattern,
                             const json_t *body)
{
    char *path = path_of(call, pattern);
    char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
    struct v2_answer answer = {.has_no_path = !path};
    struct reply reply = {0};

    if (path && request_exchange(&call->settings, method, path, str_from_c(text), &reply)) {
        answer.status = reply.status;
        answer.body = json_loadb(reply.text, reply.len, JSON_ALLOW_NUL, NULL);
        if (option_is_on(&call->settings, OPTION_VERBOSE))
            (void)fprintf(stderr, "%s /api%s: %ld\n", method, path, reply.status);
    }
    free(reply.text);
    free(text);
    free(path);
    return answer;
}

json_t *v2_describe_failure(const struct v2_answer *answer)
{
    const char *reason = json_string_value(json_object_get(answer->body, "reason"));

    if (answer->status == 0)
        return json_string("The API did not answer");
    return json_sprintf("API responded with status code %ld%s%s", answer->status,
                        reason ? ": " : "", reason ? reason : "");
}

static int judge(const struct v2_call *call, const struct v2_answer *answer)
{
    json_t *words;

    if (answer->status == 0)
        return answer->has_no_path ? V2_EXIT_USAGE : V2_EXIT_DATA;
    if (answer->status / 100 == 2 || (answer->status == 404 && v2_is_on(call, "idempotently")))
        return 0;
    words = v2_describe_failure(answer);
    if (request_reason_is_list(call->command->path,
                               json_text(json_object_get(answer->body, "reason"))))
        escape_print_lines(stderr, json_text(words));
    else
        escape_print(stderr, json_text(words));
    (void)fputc('\n', stderr);
    json_decref(words);
    /* A script that restarts an unhealthy node must not do so for a wrong password. */
    if (answer->status == 503 &&
        str_starts_with(str_from_c(call->command->path), STR("/health/checks/")))
        return V2_EXIT_UNHEALTHY;
    return V2_EXIT_DATA;
}

int v2_send(const struct v2_call *call, const char *method, const char *pattern, const json_t *body,
            json_t **answer)
{
    struct v2_answer got = v2_exchange(call, method, pattern, body);
    int code = judge(call, &got);

    if (code == 0 && answer && !got.body && got.status != 404 && got.status != 204)
        code = v2_refuse(V2_EXIT_DATA, "The answer of the API is not JSON");
    if (answer)
        *answer = got.body;
    else
        json_decref(got.body);
    return code;
}

json_t *v2_body_of(const struct v2_call *call)
{
    return object_of(call, call->command->body);
}

int v2_send_command(const struct v2_call *call, json_t **answer)
{
    json_t *body = v2_body_of(call);
    int code = v2_send(call, call->command->method, call->command->path, body, answer);

    json_decref(body);
    return code;
}

/* ---- rows ---- */

static bool has_members(const json_t *row, json_t *wanted)
{
    const json_t *value;
    const char *name;

    json_object_foreach(wanted, name, value)
    {
        if (!json_equal(json_object_get(row, name), value))
            return false;
    }
    return true;
}

json_t *v2_rows_of(const struct v2_call *call, json_t *answer)
{
    json_t *items = json_is_array(answer) ? answer : json_object_get(answer, "items");
    json_t *wanted;
    json_t *rows;

    if (!items)
        return json_pack("[O*]", answer);
    wanted = object_of(call, call->command->filter);
    rows = json_array();
    for (size_t i = 0; i < json_array_size(items); i++)
        if (has_members(json_array_get(items, i), wanted))
            json_array_append(rows, json_array_get(items, i));
    json_decref(wanted);
    return rows;
}

int v2_get_rows(const struct v2_call *call, const char *pattern, json_t **rows)
{
    json_t *answer;
    int code = v2_send(call, "GET", pattern, NULL, &answer);
    bool has_rows = code == 0 && !json_object_get(answer, "error"); /* --idempotently takes a 404 */

    *rows = has_rows ? v2_rows_of(call, answer) : json_array();
    json_decref(answer);
    return code;
}
