/* SPDX-License-Identifier: Apache-2.0 */
/* One page per tool; one file per shell, for all tools. */
#include "tools/ctl/table/manual.h"

#include "base/escape.h"
#include "tools/ctl/cli/help.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- manual pages ---- */

/* For roff: a line must not begin with a dot, and a hyphen is to be copied as one. */
static void print_roff(const char *text)
{
    for (; *text; text++) {
        if (*text == '\\')
            fputs("\\e", stdout);
        else if (*text == '-')
            fputs("\\-", stdout);
        else
            putchar(*text);
    }
}

static void print_entry(const struct command *command)
{
    printf(".TP\n.B ");
    print_roff(command->name);
    if (command->usage[0]) {
        fputs(" \\fR", stdout);
        print_roff(command->usage);
    }
    fputs("\n\\&", stdout);
    print_roff(command->help);
    putchar('\n');
}

int print_manual(struct invocation *invocation, const struct command *command)
{
    const char *name = invocation->arguments[0];
    unsigned tools = tools_of(name);

    if (escape_is_needed(str_from_c(name)))
        return refuse_usage(invocation, command, "The name of a tool has no control characters.");
    printf(
        ".TH %s 8 \"\" \"TokkiMQ " TOKKIMQ_VERSION "\"\n.SH NAME\n%s \\- administer a TokkiMQ "
        "broker\n.SH SYNOPSIS\n.B %s\n[options] command [arguments]\n.SH DESCRIPTION\n"
        "The broker is found by its data directory: \\-\\-data\\-dir, $TOKKI_DATA_DIR, or ./data;\n"
        "or by its name: \\-\\-node.\n"
        "Names, options, output and exit codes are those of RabbitMQ's tool.\n",
        name, name, name);
    for (const struct command_table *const *table = command_tables; *table; table++) {
        bool has_title = false;
        for (size_t i = 0; i < (*table)->count; i++) {
            if (!(command_tools(&(*table)->rows[i]) & tools))
                continue;
            if (!has_title)
                printf(".SH %s\n", (*table)->subject);
            has_title = true;
            print_entry(&(*table)->rows[i]);
        }
    }
    puts(".SH EXIT STATUS\n"
         "0: success. 64: invalid usage. 65: invalid data. 67: no such user. 69: the node is "
         "unavailable, or a check failed. 70: error. 75: timeout. 78: configuration error.");
    return EXIT_SUCCESS;
}

/* ---- completion ---- */

static const char *const tools[] = {"tokkictl",         "rabbitmqctl",     "rabbitmq-diagnostics",
                                    "rabbitmq-plugins", "rabbitmq-queues", "rabbitmq-streams",
                                    "rabbitmq-upgrade"};

static void print_words(const char *tool)
{
    const struct command *command = NULL;

    while ((command = command_next(command)))
        if (command_tools(command) & tools_of(tool))
            printf(" %s", command->name);
}

static void complete_bash(const char *tool)
{
    printf("complete -o default -W '");
    print_words(tool);
    printf("' %s\n", tool);
}

static void complete_zsh(const char *tool)
{
    printf("compctl -k '(");
    print_words(tool);
    printf(")' %s\n", tool);
}

static void complete_fish(const char *tool)
{
    const struct command *command = NULL;

    while ((command = command_next(command))) {
        if (!(command_tools(command) & tools_of(tool)))
            continue;
        printf("complete -c %s -n __fish_use_subcommand -a %s -d \"", tool, command->name);
        for (const char *at = command->help; *at; at++)
            printf(strchr("\"\\$", *at) ? "\\%c" : "%c", *at);
        puts("\"");
    }
}

int print_completion(struct invocation *invocation, const struct command *command)
{
    const struct {
        const char *shell;
        void (*complete)(const char *tool);
    } shells[] = {{"bash", complete_bash}, {"zsh", complete_zsh}, {"fish", complete_fish}};

    (void)command;
    for (size_t i = 0; i < ARRAY_LEN(shells); i++) {
        if (strcmp(shells[i].shell, invocation->arguments[0]) != 0)
            continue;
        for (size_t tool = 0; tool < ARRAY_LEN(tools); tool++)
            shells[i].complete(tools[tool]);
        return EXIT_SUCCESS;
    }
    escape_print_line(stderr, "Error: the shell must be bash, zsh or fish, not '%s'",
                      invocation->arguments[0]);
    return EXIT_USAGE;
}
