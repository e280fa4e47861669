/* SPDX-License-Identifier: Apache-2.0 */
/* Reach: which nodes of a cluster have a part in an operation. */
#ifndef TOKKI_ADMIN_REACH_H
#define TOKKI_ADMIN_REACH_H

#include "admin/request/operations.h"

/* A node asks another by the way of the tools, and says for whom: "caller=tool", "caller=monitor" (all rows, as over TCP),
 * "caller=user:TAGS:NAME", or "caller=relayed:JSON" (relayed_user.h).
 * What it gets are rows as they are: the node that was asked first filters, sorts and cuts them. */
#define REACH_ARGUMENT "caller"

/* Is the request another node's? Fills the caller. */
void reach_take_caller(struct request *request);

/* Before the handler. True: another node has answered the request. */
bool reach_pass_on(const struct admin_operation *operation, struct request *request);
/* Returns false, and refuses the request, if the queue of its path is replicated and has no steady leader on this node. */
bool reach_finds_leader(enum operation_reach reach, struct request *request);
/* After that refusal, by any node, this pauses and takes the refusal back. Returns whether to handle the request again. */
bool reach_awaits_leader(struct request *request, uint64_t began_ms);
/* The same by this node. False: it does not answer, or is none of the cluster's. */
bool reach_node(const struct admin_operation *operation, struct request *request, const char *node);
/* The handler is to give all its rows: others have some, too. */
bool reach_gathers(const struct admin_operation *operation, const struct request *request);
/* Behind the handler: what other nodes have to say. */
void reach_finish(const struct admin_operation *operation, struct request *request);

/* GET `path`, an operation for tools, from all other nodes that run. Returns the rows of all answers in one array, the
 * caller's. NULL outside a cluster, and when a tool asks: tools show no figures of the cluster. */
json_t *reach_collect(const struct request *request, const char *path);
/* The same for every caller; outside a cluster the array is empty. */
json_t *reach_read_rows(const struct request *request, const char *path);
/* Adds to `rows` what reach_collect gets for "PATH=INCARNATION". The handler of that route calls reach_number, which
 * returns 0 for an argument that is absent. */
void reach_extend(const struct request *request, const char *path, uint64_t incarnation,
                  json_t *rows);
uint64_t reach_number(const struct request *request, const char *argument);

/* GET the request's own address from all other nodes, as a tool, and add their rows. */
void reach_add_rows(const struct request *request, json_t *rows);
/* DELETE `address` on all other nodes of the cluster, as a tool. It waits only a few seconds for one that hangs. */
void reach_delete(const struct program_access *program, const char *address);

#endif
