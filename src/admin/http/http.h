/* SPDX-License-Identifier: Apache-2.0 */
/* HTTP by libmicrohttpd: what arrives becomes a struct request, and its answer goes out. */
#ifndef TOKKI_ADMIN_HTTP_H
#define TOKKI_ADMIN_HTTP_H

#include "admin/http/http_policy.h"
#include "admin/http/keep_alive.h"
#include "admin/http/metrics_rules.h"
#include "io/socket_place.h"

struct access_log;
struct admin_operation;
struct route_table;
struct tls_context;

/* Whom a port serves, and so which operations it has. */
enum http_role {
    HTTP_TOOLS,      /* a socket in the data directory, and 25672 */
    HTTP_MANAGEMENT, /* 15672 */
    HTTP_METRICS,    /* 15692 */
};
#define HTTP_ROLES 3U

/* The server's part; on the thread of a connection. */
struct http_events {
    void *context;
    const struct route_table *const *routes;
    struct metrics_rules metrics;
    /* The head is there: is the caller who he says he is, and may he have `operation` (NULL: no path or method is like that;
     * `methods` as from operation_find)? Else refuse the request: its body is not looked at. */
    void (*admit)(void *context, enum http_role role, const struct admin_operation *operation,
                  const char *methods, struct request *request);
    /* All is there: answer it. */
    void (*serve)(void *context, const struct admin_operation *operation, struct request *request);
    /* The memory that large bodies may take together (body_budget.h). */
    uint64_t (*watermark)(void *context);
    /* The answer was sent to a request with ends_program. */
    void (*end)(void *context);
};

/* A port, or the tools' socket, with a thread for each connection.
 * Owner: the server. Freed by: http_port_close. */
struct http_port;

/* Errors: -errno. */
MUST_CHECK int http_port_open_tools(const struct http_events *events, const char *data_dir,
                                    const char *name, struct http_port **out);
/* The same requests come from other machines, too, by who accepts at `port`. Whom `tls` admits is trusted. `tls` is taken. */
void http_port_open_far_tools(struct http_port *self, uint16_t port, struct tls_context *tls);
/* One of them. Takes `fd`. */
void http_port_admit(struct http_port *self, int fd, const struct sockaddr_storage *peer);
/* Where a port listens: an address NULL is all, a number 0 any. */
struct http_place {
    const char *address;
    uint16_t port;
    bool is_only_tls; /* these two do not count */
    const char *tls_address;
    uint16_t tls_port;
    struct socket_place socket;
    struct socket_place tls_socket;
    struct tls_context *tls; /* NULL: there is no port with TLS. Taken, also on an error */
    uint64_t clients_max;    /* of both ports together, if that is below the built-in limit */
    struct keep_alive_rules keep_alive;
    struct keep_alive_rules tls_keep_alive;
    struct access_log *access_log; /* NULL: requests are not logged. Taken, also on an error */
};
/* `policy` stays. */
MUST_CHECK int http_port_open(const struct http_events *events, enum http_role role,
                              const struct http_place *place, const struct http_policy *policy,
                              struct http_port **out);
/* 0: there is none. */
uint16_t http_port_number(const struct http_port *self);
uint16_t http_port_tls_number(const struct http_port *self);
/* NULL: there is no port with TLS. */
struct tls_context *http_port_tls(const struct http_port *self);
/* Read certificates again whose files have changed. */
void http_port_refresh(const struct http_port *self);
/* Waits for requests that are being served. NULL is fine. */
void http_port_close(struct http_port *self);

/* Who sends it. */
void http_peer(const struct request *request, struct sockaddr_storage *out);
/* Has the client left? Over TCP that looks the same as a client that has only shut down its sending side and still waits
 * for the answer. So the end of its input counts only a second after `since_ns`. */
bool http_peer_has_left(const struct request *request, uint64_t since_ns);
/* Did it come to the port with TLS? */
bool http_has_tls(const struct request *request);
/* A cookie of the request; NULL: it has none. Borrowed. */
const char *http_cookie(const struct request *request, const char *name);
/* The name and password of its Authorization header, each for http_forget; false: there are none. */
bool http_credentials(const struct request *request, char **name, char **password);
void http_forget(char *secret);

#endif
