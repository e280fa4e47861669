/* SPDX-License-Identifier: Apache-2.0 */
/* Findings: what is wrong with the broker and its clients (README.md). */
#ifndef TOKKI_ADMIN_FINDINGS_H
#define TOKKI_ADMIN_FINDINGS_H

#include "admin/findings/finding_rows.h"
#include "admin/request/request.h"
#include "io/tls_client.h"

#define FINDINGS_PEER_PATH "/api/cluster/findings"

/* It has a thread while the node runs. Owner: the server. Thread: any, but one at a time starts and stops it. */
struct findings;

struct findings *findings_new(const struct program_access *program, struct open_ports *ports);
void findings_free(struct findings *findings);

/* `webhook_url` may be NULL. The node and the texts of `tls` stay until findings_stop, which forgets all findings. */
void findings_start(struct findings *findings, struct node *node, const char *webhook_url,
                    const struct tls_client_options *tls);
void findings_stop(struct findings *findings);

/* Returns the rows of all nodes, which the caller owns. */
json_t *findings_of_cluster(const struct request *request, const struct row_choice *choice);
/* Returns the answer of FINDINGS_PEER_PATH. */
json_t *findings_for_peer(const struct request *request, const struct row_choice *choice);

/* Counts this node's findings by their type. What each node finds by itself counts on only one, so that sums are right. */
void findings_count(const struct request *request, uint64_t counts[FINDING_TYPES]);

#endif
