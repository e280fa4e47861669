/* SPDX-License-Identifier: Apache-2.0 */
/* What a request says before its body: arguments, headers, the client's address and its credentials. */
#include "admin/http/request_head.h"

#include "admin/http/http.h"
#include "admin/http/local_socket.h"
#include "admin/http/login_token.h"
#include "base/clock.h"

#include <microhttpd.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- arguments and headers ---- */

const char *request_argument(const struct request *request, const char *name)
{
    return MHD_lookup_connection_value(request->connection, MHD_GET_ARGUMENT_KIND, name);
}

struct argument_search {
    const char *name;
    const char **values;
    size_t count;
    size_t max;
};

static enum MHD_Result take_argument(void *context, enum MHD_ValueKind kind, const char *name,
                                     const char *value)
{
    struct argument_search *search = context;

    (void)kind;
    if (strcmp(name, search->name) == 0 && value && search->count < search->max)
        search->values[search->count++] = value;
    return MHD_YES;
}

size_t request_arguments(const struct request *request, const char *name, const char **values,
                         size_t max)
{
    struct argument_search search = {name, values, 0, max};

    (void)MHD_get_connection_values(request->connection, MHD_GET_ARGUMENT_KIND, take_argument,
                                    &search);
    return search.count;
}

const char *request_header(const struct request *request, const char *name)
{
    return MHD_lookup_connection_value(request->connection, MHD_HEADER_KIND, name);
}

bool request_has_flag(const struct request *request, const char *name)
{
    const char *value = request_argument(request, name);
    return value && strcmp(value, "true") == 0;
}

static bool says_yes(const char *value)
{
    static const char *const spellings[] = {"true", "1", "yes", "on"};

    for (size_t i = 0; value && i < ARRAY_LEN(spellings); i++)
        if (strcasecmp(value, spellings[i]) == 0)
            return true;
    return false;
}

bool request_has_safeguard(const struct request *request, const char *name)
{
    return says_yes(request_argument(request, name));
}

bool request_is_dry_run(const struct request *request)
{
    const json_t *member = json_object_get(request->body, "dry_run");

    return request_has_safeguard(request, "dry_run") || json_is_true(member) ||
           json_integer_value(member) == 1 || says_yes(json_string_value(member));
}

/* 0: there is none. */
static uint64_t read_number(const struct request *request, const char *name)
{
    const char *value = request_argument(request, name);
    return value ? strtoull(value, NULL, 10) : 0;
}

void request_read_head(struct request *request)
{
    const char *condition = request_header(request, "If-None-Match");
    const char *reason = request_header(request, "X-Reason");

    if (!reason) /* Another node passes on no headers. */
        reason = request_argument(request, "x-reason");
    request->must_be_new = condition && strcmp(condition, "*") == 0;
    request->if_unused = request_has_safeguard(request, "if-unused");
    request->if_empty = request_has_safeguard(request, "if-empty");
    request->skips_unchanged = request_has_flag(request, "skip-if-unchanged");
    request->columns = columns_of(request_argument(request, "columns"));
    request->wants_values = request_has_flag(request, "values");
    request->sort = request_argument(request, "sort");
    request->limit = read_number(request, "limit");
    request->timeout_ms = (uint32_t)MIN(read_number(request, "timeout"), UINT32_MAX);
    request->reason = str_from_c(reason ? reason : "");
}

/* The library keeps a record of each header, argument and cookie, and a second copy of the cookies. */
size_t request_head_bytes(const struct request *request)
{
    const size_t record_bytes = 8 * sizeof(void *);
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
    int count = MHD_get_connection_values(
        request->connection, MHD_HEADER_KIND | MHD_GET_ARGUMENT_KIND | MHD_COOKIE_KIND, NULL, NULL);

    return (info ? info->header_size : 0) + (size_t)count * record_bytes +
           str_from_c(request_header(request, "Cookie")).len;
}

struct longest_header {
    size_t name;
    size_t value;
};

static enum MHD_Result measure_header(void *context, enum MHD_ValueKind kind, const char *name,
                                      const char *value)
{
    struct longest_header *longest = context;

    (void)kind;
    longest->name = MAX(longest->name, strlen(name));
    longest->value = MAX(longest->value, str_from_c(value).len);
    return MHD_YES;
}

static bool is_within(struct request *request, size_t size, uint32_t limit, const char *key,
                      unsigned status)
{
    if (limit == 0 || size <= limit)
        return true;
    request_refuse(request, REQUEST_BAD, "The request exceeds %s, which is %u", key, limit);
    request->status = status;
    return false;
}

bool request_head_fits(struct request *request, const struct keep_alive_rules *rules,
                       size_t line_bytes)
{
    const unsigned too_large = MHD_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE;
    struct longest_header longest = {0};
    int count =
        MHD_get_connection_values(request->connection, MHD_HEADER_KIND, measure_header, &longest);

    return is_within(request, line_bytes, rules->head.line, "max_request_line_length",
                     MHD_HTTP_URI_TOO_LONG) &&
           is_within(request, (size_t)count, rules->head.headers, "max_headers", too_large) &&
           is_within(request, longest.name, rules->head.name, "max_header_name_length",
                     too_large) &&
           is_within(request, longest.value, rules->head.value, "max_header_value_length",
                     too_large);
}

/* ---- the client ---- */

/* Connections with TLS come from their door by a socket pair. */
bool http_connection_has_tls(struct MHD_Connection *connection)
{
    int fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    int domain = AF_UNSPEC;
    socklen_t len = sizeof domain;

    return getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &len) == 0 && domain == AF_UNIX;
}

void http_connection_peer(struct MHD_Connection *connection, struct sockaddr_storage *out)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    const struct sockaddr *address = info->client_addr;

    *out = (struct sockaddr_storage){0};
    if (address && address->sa_family == AF_INET)
        memcpy(out, address, sizeof(struct sockaddr_in));
    else if (address && address->sa_family == AF_INET6)
        memcpy(out, address, sizeof(struct sockaddr_in6));
}

void http_peer(const struct request *request, struct sockaddr_storage *out)
{
    http_connection_peer(request->connection, out);
}

struct str request_account(const struct request *request, char room[REQUEST_ACCOUNT_MAX])
{
    const union MHD_ConnectionInfo *info;
    struct sockaddr_storage peer;

    if (!request->caller.is_local || !request->connection)
        return STR("");
    if (request->is_part) {
        (void)snprintf(room, REQUEST_ACCOUNT_MAX, "%.*s",
                       STR_ARG(str_from_c(request_argument(request, REQUEST_ACCOUNT_ARGUMENT))));
        return str_from_c(room);
    }
    http_peer(request, &peer);
    if (peer.ss_family != AF_UNSPEC)
        return STR("");
    info = MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    return local_socket_account(info->connect_fd, room, REQUEST_ACCOUNT_MAX);
}

bool http_has_tls(const struct request *request)
{
    return http_connection_has_tls(request->connection);
}

const char *http_cookie(const struct request *request, const char *name)
{
    return MHD_lookup_connection_value(request->connection, MHD_COOKIE_KIND, name);
}

bool http_peer_has_left(const struct request *request, uint64_t since_ns)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    bool has_waited = clock_mono_ns() - since_ns >= 1000000000U;
    struct pollfd peer = {.fd = info->connect_fd, .events = has_waited ? POLLRDHUP : 0};

    return poll(&peer, 1, 0) != 0;
}

/* ---- credentials ---- */

/* "Authorization: Bearer TOKEN": the token is the password, and says who it is. */
static bool take_token(const struct request *request, char **name, char **password)
{
    const char *header = request_header(request, "Authorization");

    if (!header || strncasecmp(header, "Bearer ", 7) != 0)
        return false;
    /* http_forget frees by MHD_free, which is free(). */
    if (login_token_open(request->policy, header + 7, name, password))
        return true;
    *name = strdup("");
    *password = strdup(header + 7);
    if (*name && *password)
        return true;
    http_forget(*name);
    http_forget(*password);
    return false;
}

bool http_credentials(const struct request *request, char **name, char **password)
{
    if (take_token(request, name, password))
        return true;
    *password = NULL;
    *name = MHD_basic_auth_get_username_password(request->connection, password);
    if (*name && *password)
        return true;
    http_forget(*name);
    http_forget(*password);
    return false;
}

void http_forget(char *secret)
{
    if (secret)
        explicit_bzero(secret, strlen(secret));
    MHD_free(secret);
}
