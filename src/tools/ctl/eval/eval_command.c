/* SPDX-License-Identifier: Apache-2.0 */
/* An expression is looked up in the tables. It never reaches the node, which gets ordinary requests. */
#include "tools/ctl/eval/eval_command.h"

#include "admin/json/json.h"
#include "tools/ctl/cli/help.h"
#include "tools/ctl/client/ask.h"
#include "tools/ctl/eval/evaluation.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static const struct expression *find_expression(const char *text, struct pattern_values *values)
{
    static const struct expression *const tables[] = {node_expressions, cluster_expressions,
                                                      setting_expressions, status_expressions};

    for (size_t i = 0; i < ARRAY_LEN(tables); i++)
        for (const struct expression *row = tables[i]; row->pattern; row++)
            if (pattern_match(row->pattern, text, values))
                return row;
    return NULL;
}

static int evaluate(struct invocation *invocation, const struct command *command, const char *text)
{
    struct evaluation self = {.invocation = invocation, .command = command};
    const struct expression *expression;
    json_t *node;
    int code;

    if (invocation->format != FORMAT_TABLE && invocation->format != FORMAT_ERLANG)
        return refuse_usage(invocation, command, "The only formatter of this command is erlang.");
    if (text[0] == '\0')
        return refuse_usage(invocation, command, "Expression must not be blank");
    expression = find_expression(text, &self.values);
    if (!expression)
        return evaluation_refuse();
    code = ask_node(invocation, command, &node);
    if (code == EXIT_SUCCESS) {
        self.node = node;
        self.is_running = strcmp(json_string_in(node, "state"), "running") == 0;
        code = expression->answer(&self);
    }
    json_decref(node);
    pattern_values_fini(&self.values);
    return code;
}

static int evaluate_file(struct invocation *invocation, const struct command *command, FILE *file)
{
    char *text = NULL;
    size_t cap = 0;
    ssize_t len = getdelim(&text, &cap, '\0', file);
    int code = EXIT_DATA;

    if (len <= 0)
        print_error("Expression to evaluate is not provided via argument or stdin");
    else if (text[len - 1] == '\0') /* What stands behind a NUL byte would go unnoticed. */
        code = evaluation_refuse();
    else
        code = evaluate(invocation, command, text);
    if (text)
        explicit_bzero(text, cap);
    free(text);
    return code;
}

int run_eval(struct invocation *invocation, const struct command *command)
{
    if (invocation->count == 0)
        return evaluate_file(invocation, command, stdin);
    return evaluate(invocation, command, invocation->arguments[0]);
}

int run_eval_file(struct invocation *invocation, const struct command *command)
{
    FILE *file = fopen(invocation->arguments[0], "re");
    char detail[300];
    int code;

    if (!file) {
        (void)snprintf(detail, sizeof detail, "The file cannot be read: %s", strerror(errno));
        return refuse_usage(invocation, command, detail);
    }
    code = evaluate_file(invocation, command, file);
    (void)fclose(file);
    return code;
}
