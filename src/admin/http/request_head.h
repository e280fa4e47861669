/* SPDX-License-Identifier: Apache-2.0 */
/* What the HTTP server reads of a request's head. Handlers use the functions in request.h and http.h. */
#ifndef TOKKI_ADMIN_REQUEST_HEAD_H
#define TOKKI_ADMIN_REQUEST_HEAD_H

#include "admin/http/keep_alive.h"
#include "admin/request/request.h"

#include <sys/socket.h>

struct MHD_Connection;

/* Fills the members of the request that come from arguments and headers which all routes share. */
void request_read_head(struct request *request);

/* Returns how much of its connection's memory the request's head takes in the library. */
size_t request_head_bytes(const struct request *request);

/* Refuses the request and returns false if its head exceeds a configured limit. */
bool request_head_fits(struct request *request, const struct keep_alive_rules *rules,
                       size_t line_bytes);

/* The family is AF_UNSPEC for a tool on the local socket. */
void http_connection_peer(struct MHD_Connection *connection, struct sockaddr_storage *out);
bool http_connection_has_tls(struct MHD_Connection *connection);

#endif
