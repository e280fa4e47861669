/* SPDX-License-Identifier: Apache-2.0 */
/* What the answers to all expressions share. */
#include "tools/ctl/eval/evaluation.h"

#include "base/escape.h"
#include "tools/ctl/client/ask.h"

#include <stdio.h>
#include <stdlib.h>

int evaluation_ask(const struct evaluation *self, const char *method, const char *path,
                   const char *name, const json_t *body, json_t **answer)
{
    struct invocation invocation = *self->invocation;

    invocation.arguments[0] = name;
    invocation.count = name != NULL;
    return ask_path(&invocation, self->command, method, path, body, answer);
}

int evaluation_print(const char *term)
{
    escape_print_line(stdout, "%s", term);
    return EXIT_SUCCESS;
}

int evaluation_print_truth(bool is_true)
{
    return evaluation_print(is_true ? "true" : "false");
}

/* The expression is not repeated, because it may hold a password. */
int evaluation_refuse(void)
{
    print_error("this expression is not supported: it needs Erlang, which TokkiMQ does not use. "
                "The manual's page 'Works with' lists the expressions that 'eval' knows");
    return EXIT_UNAVAILABLE;
}
