/* SPDX-License-Identifier: Apache-2.0 */
/* One node is asked, by its socket. */
#include "tools/ctl/client/ask.h"

#include "admin/json/json.h"
#include "admin/json/json_print.h"
#include "base/config/node_place.h"
#include "base/escape.h"
#include "base/text.h"
#include "core/compatibility.h"
#include "tools/ctl/format/terms.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

bool is_for_people(const struct invocation *invocation)
{
    return invocation->format == FORMAT_TABLE || invocation->format == FORMAT_PRETTY;
}

/* The newlines of `text` stay. Those of the names that fill its places are escaped. */
static void print_expanded(const struct invocation *invocation, const char *text)
{
    struct str rest = str_from_c(text);
    char pattern[3000];
    char line[3000];

    do {
        struct str next = text_cut(&rest, '\n');
        snprintf(pattern, sizeof pattern, "%.*s", STR_ARG(next));
        command_expand(invocation, pattern, false, line, sizeof line);
        escape_print_line(stdout, "%s", line);
    } while (rest.len > 0);
}

/* What only people read; NULL is nothing. */
void print_remark(const struct invocation *invocation, const char *text)
{
    bool is_shown = is_for_people(invocation) || invocation->format == FORMAT_ERLANG;

    if (!text || invocation->is_quiet || !is_shown)
        return;
    print_expanded(invocation, text);
    fflush(stdout);
}

static void print_json_result(const struct invocation *invocation, const char *text)
{
    json_t *result = text ? json_pack("{s:s, s:s, s:s}", "status", "ok", "node",
                                      invocation->node_name, "message", text)
                          : json_pack("{s:s, s:s}", "result", "ok", "node", invocation->node_name);

    json_print(stdout, result, JSON_COMPACT);
    putchar('\n');
    json_decref(result);
}

static void print_term_result(const char *line)
{
    json_t *text = json_string(line);

    term_print(text, stdout);
    putchar('\n');
    json_decref(text);
}

void print_result(const struct invocation *invocation, const struct command *command)
{
    bool only_looks = command->method && strcmp(command->method, "GET") == 0;
    bool is_hidden = only_looks ? invocation->is_silent : invocation->is_quiet;
    char line[3000];

    if (command->done)
        command_expand(invocation, command->done, false, line, sizeof line);
    if (invocation->format == FORMAT_JSON)
        print_json_result(invocation, command->done && !only_looks ? line : NULL);
    else if (command->done && invocation->format == FORMAT_ERLANG)
        print_term_result(line);
    else if (command->done && (command->is_never_quiet || !is_hidden))
        print_expanded(invocation, command->done);
}

/* What RabbitMQ's tools would call the node here. */
static void guess_name(struct invocation *invocation)
{
    node_name_fill(invocation->node ? invocation->node : getenv("RABBITMQ_NODENAME"),
                   invocation->node_name);
}

/* The node's state, as text that the caller frees; NULL: `answer` says why there is none, or it is not the one of
 * --node, which must not be changed by mistake. */
static char *ask_state(struct invocation *invocation, struct answer *answer)
{
    const char *name;
    const char *state;
    char meant[NODE_NAME_MAX];
    char *copy = NULL;

    node_name_fill(invocation->node, meant);
    client_request(invocation, "GET", "/api/node", NULL, false, answer);
    name = json_string_value(json_object_get(answer->body, "node"));
    state = json_string_value(json_object_get(answer->body, "state"));
    invocation->is_node_starting = state && strcmp(state, "starting") == 0;
    if (name)
        snprintf(invocation->node_name, sizeof invocation->node_name, "%s", name);
    else
        guess_name(invocation);
    if (name && invocation->node && strcmp(name, meant) != 0)
        snprintf(answer->error, sizeof answer->error,
                 "unable to perform an operation on node '%s': the node here is '%s'", meant, name);
    else if (state)
        copy = strdup(state);
    else if (!answer->error[0])
        snprintf(answer->error, sizeof answer->error, "%s", json_string_in(answer->body, "reason"));
    json_decref(answer->body);
    answer->body = NULL;
    return copy;
}

bool node_answers(struct invocation *invocation)
{
    struct answer answer;
    char *state = ask_state(invocation, &answer);

    free(state);
    return state != NULL;
}

json_t *node_description(const struct invocation *invocation)
{
    struct answer answer;

    client_request(invocation, "GET", "/api/node", NULL, false, &answer);
    return answer.body;
}

bool node_describe_wait(const struct invocation *invocation, char text[NODE_WAIT_TEXT_MAX])
{
    json_t *node = invocation->is_node_starting ? node_description(invocation) : NULL;
    const char *names = json_string_value(json_object_get(node, "waits_for"));
    const char *advice = json_string_value(json_object_get(node, "advice"));
    bool waits = names != NULL;

    if (waits)
        (void)snprintf(text, NODE_WAIT_TEXT_MAX, "the node is still starting, and waits for %s; %s",
                       names, advice ? advice : "start them, or use force_boot if they are lost");
    json_decref(node);
    return waits;
}

const char *node_rabbitmq_version(const struct invocation *invocation, bool may_ask)
{
    json_t *node = may_ask ? node_description(invocation) : NULL;
    const char *version = json_string_value(json_object_get(node, "rabbitmq_version"));
    enum compatibility_level level = compatibility_for_version(version ? version : "");

    json_decref(node);
    return compatibility_of(level)->version;
}

bool node_runs(struct invocation *invocation)
{
    struct answer answer;
    char *state = ask_state(invocation, &answer);
    bool runs = state && strcmp(state, "running") == 0;

    free(state);
    return runs;
}

/* RabbitMQ's tools have one exit code for all errors that are told as JSON. */
int refuse_as_json(const struct invocation *invocation, const char *reason, json_t *details)
{
    json_t *error = json_pack("{s:s, s:s, s:o}", "result", "error", "node", invocation->node_name,
                              "message", json_of_text(str_from_c(reason)));

    (void)json_object_update_new(error, details);
    json_print(stderr, error, JSON_COMPACT);
    fputc('\n', stderr);
    json_decref(error);
    return EXIT_UNAVAILABLE;
}

/* Some commands name users and virtual hosts without quotes. */
static void drop_quotes(const char *reason, char *out, size_t cap)
{
    size_t len = 0;

    for (; *reason && len + 1 < cap; reason++)
        if (*reason != '"' && *reason != '\'')
            out[len++] = *reason;
    out[len] = '\0';
}

void print_error(const char *line)
{
    fputs("Error:\n", stderr);
    escape_print_line(stderr, "%s", line);
}

void print_errorf(const char *format, ...)
{
    va_list values;

    fputs("Error:\n", stderr);
    va_start(values, format);
    escape_vprint_line(stderr, format, values);
    va_end(values);
}

void print_notes(const char *notes)
{
    fputs("Left out, or without effect:\n", stderr);
    escape_print_lines(stderr, str_from_c(notes));
    fputc('\n', stderr);
}

/* A list of reasons has newlines of its own, and so have a few of RabbitMQ's texts, which scripts may look for. In any
 * other reason a newline is part of a name. */
static bool has_own_lines(const struct answer *answer, const char *reason)
{
    static const char *const beginnings[] = {"Validation failed\n", "Error: failed to authenticate",
                                             "unable to perform an operation on node"};

    for (size_t i = 0; i < ARRAY_LEN(beginnings); i++)
        if (str_starts_with(str_from_c(reason), str_from_c(beginnings[i])))
            return true;
    return reason == answer->error || json_is_true(json_object_get(answer->body, "is_list"));
}

static bool is_echoed_with_newline(const struct invocation *invocation, const char *reason)
{
    for (size_t i = 0; i < invocation->count; i++)
        if (strchr(invocation->arguments[i], '\n') && strstr(reason, invocation->arguments[i]))
            return true;
    return false;
}

static void print_reason(const struct invocation *invocation, const struct answer *answer,
                         const char *reason)
{
    if (has_own_lines(answer, reason) && !is_echoed_with_newline(invocation, reason))
        escape_print_lines(stderr, str_from_c(reason));
    else
        escape_print(stderr, str_from_c(reason));
    fputc('\n', stderr);
}

int refuse_answer(const struct invocation *invocation, const struct command *command,
                  const struct answer *answer)
{
    const struct {
        const char *word; /* admin/request/request.c */
        int code;
    } codes[] = {
        {"no_such_user", EXIT_NO_USER},
        {"no_such_vhost", command->is_grant ? EXIT_UNAVAILABLE : EXIT_DATA},
        {"not_found", command->missing ? command->missing : EXIT_UNAVAILABLE},
        {"exists", EXIT_SOFTWARE},
        {"timeout", EXIT_TIMEOUT},
        {"unavailable", EXIT_UNAVAILABLE},
        {"stopped", EXIT_USAGE},
        {"not_supported", EXIT_USAGE},
    };
    const char *word = json_string_value(json_object_get(answer->body, "error"));
    const char *reason = json_string_value(json_object_get(answer->body, "reason"));

    bool is_bare = word && strcmp(word, "no_such_vhost") == 0 && !command->is_grant;
    bool is_json = invocation->format == FORMAT_JSON && !command->columns;
    char wait[NODE_WAIT_TEXT_MAX];
    char text[300 + NODE_WAIT_TEXT_MAX];

    if (!reason)
        reason = answer->error;
    if ((answer->is_late || answer->status == 503) && node_describe_wait(invocation, wait)) {
        (void)snprintf(text, sizeof text, "%.200s: %s", reason, wait);
        reason = text;
    }
    if (word && strncmp(word, "no_such", 7) == 0 && command->is_grant) {
        drop_quotes(reason, text, sizeof text);
        reason = text;
    }
    if (is_json)
        return refuse_as_json(invocation, reason, NULL);
    fputs(is_bare ? "" : "Error:\n", stderr);
    print_reason(invocation, answer, reason);
    for (size_t i = 0; word && i < ARRAY_LEN(codes); i++)
        if (strcmp(codes[i].word, word) == 0)
            return codes[i].code;
    if (command->forbidden && word && strcmp(word, "not_allowed") == 0)
        return command->forbidden;
    if (answer->is_late)
        return EXIT_TIMEOUT;
    return word && command->refused ? command->refused : EXIT_UNAVAILABLE;
}

int begin_command(struct invocation *invocation, const struct command *command)
{
    struct answer answer;
    char *state = ask_state(invocation, &answer);

    if (!state)
        return refuse_answer(invocation, command, &answer);
    free(state);
    print_remark(invocation, command->banner);
    return EXIT_SUCCESS;
}

int ask_path(const struct invocation *invocation, const struct command *command, const char *method,
             const char *path, const json_t *body, json_t **answer)
{
    char expanded[3000];
    struct answer got = {0};
    int code = EXIT_SUCCESS;

    command_expand(invocation, path, true, expanded, sizeof expanded);
    client_request(invocation, method, expanded, body, command->must_be_new, &got);
    if (got.status < 200 || got.status > 299 || got.error[0])
        code = refuse_answer(invocation, command, &got);
    if (answer)
        *answer = code == EXIT_SUCCESS ? json_incref(got.body) : NULL;
    json_decref(got.body);
    return code;
}

int ask_node(struct invocation *invocation, const struct command *command, json_t **answer)
{
    json_t *body = NULL;
    int code = begin_command(invocation, command);

    *answer = NULL;
    if (code != EXIT_SUCCESS)
        return code;
    if (command->body && !(body = command->body(invocation)))
        return EXIT_DATA;
    code = ask_path(invocation, command, command->method, command->path, body, answer);
    json_decref(body);
    return code;
}
