/* SPDX-License-Identifier: Apache-2.0 */
/* All of it comes from the table of commands. */
#include "tools/ctl/cli/help.h"

#include "base/escape.h"

#include <stdlib.h>
#include <string.h>

static void print_usage(const struct invocation *invocation, const struct command *command,
                        FILE *to)
{
    fprintf(to, "\nUsage\n\n%s [--data-dir <dir>] [--node <node>] [--quiet] %s%s%s\n",
            invocation->program, command->name, command->usage[0] ? " " : "", command->usage);
}

static void list_commands(const struct invocation *invocation, FILE *to)
{
    const char *subject = "";

    for (const struct command_table *const *table = command_tables; *table; table++)
        for (size_t i = 0; i < (*table)->count; i++) {
            const struct command *command = &(*table)->rows[i];
            if (!(command_tools(command) & invocation->tools))
                continue;
            if ((*table)->subject != subject)
                fprintf(to, "\n%s:\n\n", (*table)->subject);
            subject = (*table)->subject;
            fprintf(to, "  %-30s %s\n", command->name, command->help);
        }
}

void print_commands(const struct invocation *invocation, FILE *to)
{
    fprintf(to, "\nUsage\n\n%s [<option> ...] <command> [<argument> ...]\n\nAvailable commands:\n",
            invocation->program);
    list_commands(invocation, to);
    fprintf(to,
            "\nOptions:\n\n"
            "  --data-dir <dir>             data directory of a local node (default: "
            "$TOKKI_DATA_DIR or ./data)\n"
            "  -n, --node <name>            node to connect to, as name@host\n"
            "  -l, --longnames              complete a node's name with the full host name\n"
            "  --erlang-cookie <text>       cookie of a remote node (default: ~/.erlang.cookie)\n"
            "  -p, --vhost <vhost>          virtual host (default: /)\n"
            "  -t, --timeout <seconds>      timeout, or 'infinity' (default: 60)\n"
            "  -q, --quiet                  print no informational messages\n"
            "  -s, --silent                 print no informational messages or table headers\n"
            "  --no-table-headers           print no table headers\n"
            "  --formatter table|pretty_table|json|csv\n"
            "  --escape-formulas            keep spreadsheets from running names in CSV\n"
            "  --dry-run                    check the usage, but do not run the command\n"
            "  --version                    print the version\n\n"
            "Use '%s help <command>' to learn more about a specific command\n",
            invocation->program);
}

int print_help(struct invocation *invocation, const struct command *command)
{
    if (invocation->count == 0) {
        if (invocation_option(invocation, "list-commands"))
            list_commands(invocation, stdout);
        else
            print_commands(invocation, stdout);
        return EXIT_SUCCESS;
    }
    command = command_find(invocation->arguments[0], invocation->tools);
    if (!command) {
        fputs("Error:\n\n", stderr);
        escape_print_line(stderr, "Command '%s' not found.", invocation->arguments[0]);
        return EXIT_USAGE;
    }
    print_usage(invocation, command, stdout);
    printf("\n%s: %s\n", command->name, command->help);
    if (command->more_columns)
        printf("\nColumns: %s\n", command->more_columns);
    return EXIT_SUCCESS;
}

/* Returns the first of the tool's commands behind `name` in the order of the alphabet, or NULL. */
static const char *name_after(const char *name, unsigned tools)
{
    const struct command *command = NULL;
    const char *first = NULL;

    while ((command = command_next(command)))
        if ((command_tools(command) & tools) && strcmp(command->name, name) > 0 &&
            (!first || strcmp(command->name, first) < 0))
            first = command->name;
    return first;
}

int print_completions(struct invocation *invocation, const struct command *command)
{
    const char *beginning = invocation->arguments[0];
    const char *name = "";

    (void)command;
    while ((name = name_after(name, invocation->tools)))
        if (strncmp(name, beginning, strlen(beginning)) == 0)
            puts(name);
    return EXIT_SUCCESS;
}

/* ---- errors ---- */

void tell_arguments(const struct invocation *invocation, const char *detail)
{
    fputs("Error (argument validation): ", stderr);
    /* The newlines of `detail` are its own, unless the command line has some. */
    (strchr(invocation->given, '\n') ? escape_print : escape_print_lines)(stderr,
                                                                          str_from_c(detail));
    fputs("\nArguments given:\n\t", stderr);
    escape_print_line(stderr, "%s", invocation->given);
}

int refuse_usage(const struct invocation *invocation, const struct command *command,
                 const char *detail)
{
    tell_arguments(invocation, detail);
    print_usage(invocation, command, stderr);
    return EXIT_USAGE;
}

int refuse_command(const struct invocation *invocation)
{
    const char *name = invocation->command;
    const struct command *guess = command_guess(name, invocation->tools);
    const char *feature = command_missing_feature(name, invocation->tools);

    if (feature) {
        fprintf(stderr, "Error:\nthe command '%s' is not supported: it needs %s\n", name, feature);
        return EXIT_UNAVAILABLE;
    }
    fputc('\n', stderr);
    escape_print_line(stderr, "Command '%s' not found.%s", name, guess ? " " : "");
    if (guess)
        fprintf(stderr, "Did you mean '%s'?\n", guess->name);
    else
        print_commands(invocation, stderr);
    return EXIT_USAGE;
}
