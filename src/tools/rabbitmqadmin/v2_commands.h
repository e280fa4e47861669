/* SPDX-License-Identifier: Apache-2.0 */
/* The commands of rabbitmqadmin 2, as a table. */
#ifndef TOKKI_TOOLS_RABBITMQADMIN_V2_COMMANDS_H
#define TOKKI_TOOLS_RABBITMQADMIN_V2_COMMANDS_H

#include "tools/rabbitmqadmin/options.h"

#include <jansson.h>

/* These are the exit codes of version 2, beside 0. */
enum v2_exit {
    V2_EXIT_SYNTAX = 2,
    V2_EXIT_PARTIAL = 3,
    V2_EXIT_USAGE = 64,
    V2_EXIT_DATA = 65,
    V2_EXIT_UNHEALTHY = 69
};

struct v2_command;

/* One command line, once it has been read. */
struct v2_call {
    const struct v2_command *command;
    struct admin_options settings; /* where the broker is, and how tables look */
    json_t *values;                /* the command's options by their names, and "vhost" */
};

/* The lists in a row have spaces between their items. */
struct v2_command {
    /* The group and the command. Other spellings of the same command follow after '|'. */
    const char *names;
    /* An option is NAME[/LETTER][:TYPE], followed by '!' if it is required or by =DEFAULT. A name has '_' where the command
     * line has '-'. The types are text (the default), bool, int, json, object (of JSON), flag (it takes no value),
     * word (it is positional) and list (its words are joined with commas). */
    const char *options;
    const char *method;
    const char *path; /* {name} is the value of an option */
    /* The members of the body: MEMBER=OPTION, MEMBER='TEXT, or NAME when member and option have one name. A dot in MEMBER
     * leads into an object. Options that were not given are left out. */
    const char *body;
    /* The columns of the answer: TITLE=MEMBER, or NAME. A dot in MEMBER leads into an object. NULL: nothing is printed. */
    const char *columns;
    /* Only rows are shown whose members equal these options, if those were given. It is written like `body`. */
    const char *filter;
    /* The answer is one object, shown with a row for each column. These columns have '|' between them. */
    bool is_vertical;
    /* It needs no broker, so the configuration file is not read for it. */
    bool is_local;
    /* It replaces v2_run_request, and returns the exit code. */
    int (*run)(struct v2_call *call);
};

/* The table ends with a row without names. */
extern const struct v2_command v2_commands[];

#endif
