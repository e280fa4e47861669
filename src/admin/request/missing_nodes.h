/* SPDX-License-Identifier: Apache-2.0 */
/* Reading from other nodes, and naming those whose figures an answer lacks. */
#ifndef TOKKI_ADMIN_MISSING_NODES_H
#define TOKKI_ADMIN_MISSING_NODES_H

#include "admin/request/request.h"
#include "base/cursor.h"

/* request->missing_nodes is a set of names, kept as the keys of an object. A node in the set is not asked again for the same
 * request, by this node or by those that it asks, so a node that hangs delays an answer only once. */

void missing_nodes_begin(struct request *request);
/* Names the missing nodes in the header X-Missing-Nodes and, if the answer is an object, in "missing_nodes". Frees the set. */
void missing_nodes_end(struct request *request);

void missing_nodes_add(const struct request *request, struct str node);
bool missing_nodes_have(const struct request *request, struct str node);
/* Appends the set to the query of a request that is passed on. */
void missing_nodes_write(const struct request *request, struct writer *query);

/* Sends a GET to each of `nodes`, an array of names; NULL means all other nodes. Returns an object with the "status" and
 * "body" of each answer by the node's name, which the caller owns. Nodes that are down, hang or fail become missing. */
json_t *nodes_read(const struct request *request, const json_t *nodes, const char *path);

#endif
