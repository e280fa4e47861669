/* SPDX-License-Identifier: Apache-2.0 */
/* The expressions that 'rabbitmqctl eval' knows, and what their answers have to work with. */
#ifndef TOKKI_TOOLS_CTL_EVALUATION_H
#define TOKKI_TOOLS_CTL_EVALUATION_H

#include "tools/ctl/cli/commands.h"
#include "tools/ctl/eval/pattern.h"

/* One expression that is being answered. The node's process has responded already. */
struct evaluation {
    struct invocation *invocation;
    const struct command *command;
    struct pattern_values values;
    const json_t *node; /* the answer to GET /api/node */
    bool is_running;    /* It is false after stop_app, during a start, and in a paused minority. */
};

struct expression {
    const char *pattern; /* see pattern.h */
    /* It prints the value as an Erlang term, or an error, and returns the exit code. */
    int (*answer)(const struct evaluation *self);
};

/* The tables end with a row of NULLs. */
extern const struct expression node_expressions[];
extern const struct expression cluster_expressions[];
extern const struct expression setting_expressions[];
extern const struct expression status_expressions[];

/* Sends one request, in whose path $1 is `name`. `body` and `answer` may be NULL. An error is printed; the result is the
 * exit code. */
int evaluation_ask(const struct evaluation *self, const char *method, const char *path,
                   const char *name, const json_t *body, json_t **answer);
/* Prints a term and returns EXIT_SUCCESS. */
int evaluation_print(const char *term);
int evaluation_print_truth(bool is_true);
/* Says that the expression cannot be answered without Erlang, and returns the exit code. */
int evaluation_refuse(void);

#endif
