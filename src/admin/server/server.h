/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP server of administrators: a socket in the data directory for the tools, ports for users who log in. */
#ifndef TOKKI_ADMIN_SERVER_H
#define TOKKI_ADMIN_SERVER_H

#include "admin/http/http.h"
#include "admin/request/program.h"
#include "broker/state/node.h"
#include "io/tls_client.h"

/* Its name in the data directory. */
#define ADMIN_SOCKET "admin.sock"

/* Has threads of its own. Owner: main. Freed by: admin_server_stop. */
struct admin_server;

/* Listen in `data_dir`, which the caller has locked: a socket that is there already was left by a crash. No node runs yet:
 * who needs one waits. Errors: -errno. */
MUST_CHECK int admin_server_start(const struct program_access *program, const char *data_dir,
                                  struct admin_server **out);
/* Serve tools and nodes of other machines, too, whom `tls` admits: those that come at `address` and `port`, where somebody else accepts, and
 * are passed to admin_server_admit. `tls` is taken. Once. */
void admin_server_open_far(struct admin_server *server, const char *address, uint16_t port,
                           struct tls_context *tls);
/* Takes `fd`. `server` is a struct admin_server. */
void admin_server_admit(void *server, int fd, const struct sockaddr_storage *peer);
/* Serve a port, too, one for each role. Errors: -errno (-EADDRINUSE: another program has it). This and the next three: one
 * thread at a time. */
MUST_CHECK int admin_server_listen(struct admin_server *server, enum http_role role,
                                   const struct http_place *place,
                                   const struct http_policy *policy);
/* How the port for metrics is served. While it is closed. */
void admin_server_set_metrics_rules(struct admin_server *server, const struct metrics_rules *rules);
bool admin_server_is_open(const struct admin_server *server, enum http_role role);
/* Waits for requests that are being served there. */
void admin_server_close_port(struct admin_server *server, enum http_role role);
/* 0: it is closed. Any thread. */
struct http_numbers admin_server_numbers(struct admin_server *server, enum http_role role);
/* Those of the port that a second admin_server_listen for HTTP_MANAGEMENT has opened. */
struct http_numbers admin_server_second_numbers(struct admin_server *server);
/* Read certificates again whose files have changed. Any thread. */
void admin_server_refresh(struct admin_server *server);
/* Calls `change` as the one change that may be under way. It is not called while a request makes another. */
void admin_server_try_change(struct admin_server *server, void (*change)(void *context),
                             void *context);
/* The node has started, or is to stop (NULL): waits for requests that use it, under the guard. A server NULL is fine. */
void admin_server_set_node(struct admin_server *server, struct node *node);
/* Looks for findings until the node is to stop (findings/findings.h). A server NULL is fine. */
void admin_server_start_findings(struct admin_server *server, struct node *node,
                                 const char *webhook_url, const struct tls_client_options *tls);
/* Waits for requests that are being served; before the node stops. The server stays allocated if the guard has abandoned
 * a thread. NULL is fine. */
void admin_server_stop(struct admin_server *server);

#endif
