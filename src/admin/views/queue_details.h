/* SPDX-License-Identifier: Apache-2.0 */
/* What the HTTP API says of a queue beyond the columns of the tools: who owns it, how full and how busy it is. */
#ifndef TOKKI_ADMIN_QUEUE_DETAILS_H
#define TOKKI_ADMIN_QUEUE_DETAILS_H

#include "admin/request/live.h"

/* The connections that have exclusive queues, as a listing for queue_owner. NULL: the request is refused. The caller's. */
struct listing *queue_owners_list(struct request *request);
/* "owner_pid_details": name, peer_host and peer_port; null when the connection has just ended. The caller's. */
json_t *queue_owner(const struct request *request, const struct listing *owners,
                    uint64_t connection);

/* How full and how busy it is, as a row needs it. */
struct queue_pace {
    uint64_t ready;
    enum queue_type type;
    const struct queue_measure *measure; /* NULL: not asked for */
    const struct statistics *statistics;
};
/* messages_paged_out and message_bytes_paged_out, backing_queue_status. */
void row_add_queue_pace(const struct request *request, json_t *row, const struct queue_pace *pace);

#endif
