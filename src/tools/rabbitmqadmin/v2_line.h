/* SPDX-License-Identifier: Apache-2.0 */
/* The command line of rabbitmqadmin 2: [OPTION]... GROUP COMMAND [OPTION]... */
#ifndef TOKKI_TOOLS_RABBITMQADMIN_V2_LINE_H
#define TOKKI_TOOLS_RABBITMQADMIN_V2_LINE_H

#include "tools/rabbitmqadmin/v2_commands.h"

/* Both versions have commands such as "list queues". Those are version 1's, unless an option or an environment variable
 * that only version 2 has comes with them. */
bool v2_line_is_meant(int argc, char **argv);

/* Returns 0 or, after it has printed an error, the exit code. With --help it prints the help, and leaves `out->command` NULL.
 * Passwords and URIs are overwritten in `argv`. v2_call_fini is due in any case. */
MUST_CHECK int v2_line_read(int argc, char **argv, struct v2_call *out);
void v2_call_fini(struct v2_call *call);

/* Lists the commands of a group with their options; NULL means all groups. */
void v2_print_commands(const char *group);
/* Prints the completion script for --shell, and returns the exit code. */
int v2_print_completion(struct v2_call *call);

#endif
