/* SPDX-License-Identifier: Apache-2.0 */
/* Operations that a frame waits for. */
#include "proto/amqp10/progress.h"

/* What an operation counts towards CONN_WORK_MAX: a declare costs as much as some hundred publishes. */
#define OPERATION_WORK 256U

struct operation progress_operation(struct progress *progress, enum progress_stage next)
{
    struct operation operation = client_operation(progress->client, progress_done);

    progress->next_stage = next;
    progress->client->broker->work += OPERATION_WORK;
    operation.context = progress;
    return operation;
}

void progress_done(struct operation *operation, struct broker_shard *here)
{
    struct progress *progress = operation->context;

    (void)here;
    if (operation->refusal.code == REFUSAL_NONE)
        progress->stage = progress->next_stage;
    else if (operation->refusal.code == REFUSAL_LATER)
        client_ask(progress->client);
    else
        progress->refusal = operation->refusal;
    client_go_on(progress->client);
}

struct str progress_queue_name(struct progress *progress, struct str prefix)
{
    if (progress->name.len == 0)
        progress->name = name_generate(prefix, progress->name_text);
    return progress->name;
}
