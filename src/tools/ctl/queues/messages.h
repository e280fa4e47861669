/* SPDX-License-Identifier: Apache-2.0 */
/* Commands for the messages of a queue that do more than one request. */
#ifndef TOKKI_MAIN_CTL_MESSAGES_H
#define TOKKI_MAIN_CTL_MESSAGES_H

#include "tools/ctl/cli/commands.h"

int browse_messages(struct invocation *invocation, const struct command *command);
/* Start the job that the command names, and wait for its end. */
int run_job(struct invocation *invocation, const struct command *command);
/* The same two for delayed messages, which with --exchange are those of an exchange. */
int browse_delayed(struct invocation *invocation, const struct command *command);
int run_delayed_job(struct invocation *invocation, const struct command *command);

/* Bodies of requests that start a job. */
json_t *move_body(const struct invocation *invocation);
json_t *copy_body(const struct invocation *invocation);
json_t *delete_body(const struct invocation *invocation);
json_t *deliver_now_body(const struct invocation *invocation);
json_t *return_body(const struct invocation *invocation);
/* Of a job with purged or acknowledged messages. */
json_t *past_body(const struct invocation *invocation);

#endif
