/* SPDX-License-Identifier: Apache-2.0 */
/* A user of LDAP, OAuth or an HTTP backend whose request another node has to answer. */
#ifndef TOKKI_ADMIN_RELAYED_USER_H
#define TOKKI_ADMIN_RELAYED_USER_H

#include "admin/request/request.h"

/* Only the node where the user has logged in asks his backend. His password or token stays there, and the other node learns
 * no more than the verdicts that this one request needs:
 *
 *     node of the login                                    node of the queue
 *         request, name and tags, no verdicts      ---->
 *                                                  <----   428: may he read queue q?
 *         the same request, "read queue q: yes"    ---->
 *                                                  <----   200
 *
 * He never has the permissions of an internal user of the same name. */
#define RELAYED_QUESTION_STATUS 428U

/* ---- at the node of the login ---- */

/* What goes along with the request. The caller's. */
json_t *relayed_user_new(const struct caller *caller);
/* Add the verdict on `question`, the body of a 428. Waits for the backend. */
void relayed_user_add_verdict(json_t *user, const struct caller *caller, json_t *question);
/* Sets the verdict in `question` itself. False: it is no question. Waits for the backend. */
bool relayed_user_decide(struct rights *rights, json_t *question);

/* ---- at the other node ---- */

/* Fill `caller`. A text that cannot be read makes one without any rights. */
void relayed_user_read(const char *text, struct caller *caller);
/* Behind the handler: if it lacked a verdict, the question becomes the answer. */
void relayed_user_ask(struct request *request);
/* For a job (jobs/sponsor.h): takes `verdict`, which may be NULL, and returns the next open question or NULL. The caller's. */
json_t *relayed_user_exchange(struct rights *rights, const json_t *verdict);

#endif
