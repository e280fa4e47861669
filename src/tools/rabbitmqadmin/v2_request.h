/* SPDX-License-Identifier: Apache-2.0 */
/* The requests of rabbitmqadmin 2, made from the row of a command and its options. */
#ifndef TOKKI_TOOLS_RABBITMQADMIN_V2_REQUEST_H
#define TOKKI_TOOLS_RABBITMQADMIN_V2_REQUEST_H

#include "base/str.h"
#include "tools/rabbitmqadmin/v2_commands.h"

/* NULL: the option was not given. */
static inline const char *v2_text(const struct v2_call *call, const char *option)
{
    return json_string_value(json_object_get(call->values, option));
}

static inline bool v2_is_on(const struct v2_call *call, const char *option)
{
    return json_is_true(json_object_get(call->values, option));
}

/* Prints the text as an error, and returns `code`. */
int v2_refuse(int code, const char *text);

/* The object that the `body` of the command describes, or NULL. The caller owns it. */
json_t *v2_body_of(const struct v2_call *call);

/* Owner: who asked. Freed by: json_decref(body). */
struct v2_answer {
    long status;      /* 0: there is no answer, and the reason is printed */
    bool has_no_path; /* that reason: a name in the path is empty */
    json_t *body;     /* NULL: it is no JSON */
};

/* Sends a request to `pattern`, which is written like v2_command.path. `body` may be NULL. */
struct v2_answer v2_exchange(const struct v2_call *call, const char *method, const char *pattern,
                             const json_t *body);
/* Words for an answer that is no success. The caller owns the string. */
json_t *v2_describe_failure(const struct v2_answer *answer);

/* These print a failure, and return the exit code. `answer` may be NULL. The caller owns `*answer`, also after an error. */
int v2_send(const struct v2_call *call, const char *method, const char *pattern, const json_t *body,
            json_t **answer);
int v2_send_command(const struct v2_call *call, json_t **answer);

/* The rows of an answer that pass the command's filter. It is a list, a page of one, or one object. The caller owns them. */
json_t *v2_rows_of(const struct v2_call *call, json_t *answer);
/* The same for a GET of `pattern`. `*rows` is an array, also after an error. */
int v2_get_rows(const struct v2_call *call, const char *pattern, json_t **rows);

#endif
