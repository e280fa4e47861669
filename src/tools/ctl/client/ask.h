/* SPDX-License-Identifier: Apache-2.0 */
/* What commands say to people, and what they ask the node. */
#ifndef TOKKI_MAIN_CTL_ASK_H
#define TOKKI_MAIN_CTL_ASK_H

#include "base/attr.h"
#include "tools/ctl/cli/commands.h"
#include "tools/ctl/client/client.h"

/* Is the output a table, and not for programs? */
bool is_for_people(const struct invocation *invocation);
/* What only people read, with its places filled (commands.h); NULL is nothing. */
void print_remark(const struct invocation *invocation, const char *text);

/* The end of a command that went well: what it says then, or JSON for it. Health checks say it with --quiet, too. */
void print_result(const struct invocation *invocation, const struct command *command);

/* Is there a node to ask, running or not? Learns its name, or guesses it. Nothing is printed. */
bool node_answers(struct invocation *invocation);
/* What it says of itself, running or not (GET /api/node); the caller's. NULL: it does not answer. */
json_t *node_description(const struct invocation *invocation);
#define NODE_WAIT_TEXT_MAX 2400U
/* After begin_command. Returns true if the node's start waits for other nodes, and then `text` names them. */
bool node_describe_wait(const struct invocation *invocation, char text[NODE_WAIT_TEXT_MAX]);
/* Returns the version of RabbitMQ that the node reports, or that of the default compatibility level if `may_ask` is
 * false or no node answers. */
const char *node_rabbitmq_version(const struct invocation *invocation, bool may_ask);
/* Does it run, and not only its program? */
bool node_runs(struct invocation *invocation);

/* Learn the name of the node that answers: with --node another must not be changed by mistake. Then print the banner.
 * An error is told; returns the exit code. */
int begin_command(struct invocation *invocation, const struct command *command);
/* Tell of an answer that is an error; returns the exit code. */
int refuse_answer(const struct invocation *invocation, const struct command *command,
                  const struct answer *answer);

/* begin_command, then send the request; an error is told. Returns the exit code; `answer` is the
 * caller's, and NULL after an error. */
int ask_node(struct invocation *invocation, const struct command *command, json_t **answer);
/* One more request of a command that has begun. The places of `path` are filled. `body` and `answer` may be NULL. */
int ask_path(const struct invocation *invocation, const struct command *command, const char *method,
             const char *path, const json_t *body, json_t **answer);

/* "Error:" and one line, on stderr. The linker knows it by another name, or it would replace cmocka's print_error in
 * unit tests, and swallow their reports. */
void print_error(const char *line) __asm__("ctl_print_error");
/* The same with a format, which has no newline. */
PRINTF_LIKE(1, 2) void print_errorf(const char *format, ...);
/* What an import has left out, on stderr. */
void print_notes(const char *notes);
/* Prints an error as one JSON object on standard error, and returns the exit code. Takes `details`, further members or NULL. */
int refuse_as_json(const struct invocation *invocation, const char *reason, json_t *details);

#endif
