/* SPDX-License-Identifier: Apache-2.0 */
/* What the commands about streams do beyond one request. All return the exit code. */
#ifndef TOKKI_MAIN_CTL_STREAMS_H
#define TOKKI_MAIN_CTL_STREAMS_H

#include "tools/ctl/queues/replicas.h"

command_runner list_stream_tracking, list_consumer_groups, list_group_consumers,
    activate_stream_consumer, reset_offset, restart_stream, refuse_retention_policy;

/* command.body of add_super_stream. */
json_t *super_stream_body(const struct invocation *invocation);

#endif
