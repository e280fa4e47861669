/* SPDX-License-Identifier: Apache-2.0 */
/* libmicrohttpd calls on_request for the head, then for parts of the body, then once more for the answer. */
#include "admin/http/http.h"

#include "admin/http/access_log.h"
#include "admin/http/answer_budget.h"
#include "admin/http/body_budget.h"
#include "admin/http/client_slots.h"
#include "admin/http/gzip.h"
#include "admin/http/local_socket.h"
#include "admin/http/request_head.h"
#include "admin/http/silence_watch.h"
#include "admin/http/tls_door.h"
#include "admin/http/upload.h"
#include "admin/json/json_document.h"
#include "admin/json/json_text.h"
#include "admin/request/operations.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/descriptors.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text.h"
#include "io/accept_thread.h"
#include "io/listener.h"
#include "io/tls.h"

#include <errno.h>
#include <limits.h>
#include <microhttpd.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/un.h>
#include <unistd.h>

/* The port for tools also serves the other nodes, which open several connections for the requests of their own clients.
 * It may use this part of the limit of open files. */
#define TOOLS_PART 16U
#define TOOLS_MIN 64U
/* Above this many connections the port turns keep-alive off, so that the idle connections of other nodes never fill it. */
#define TOOLS_KEPT_MAX 32U
#define CLIENTS_MAX 1000U
/* So many connections above the limit are still accepted, to be told why they are refused. */
#define REFUSED_CLIENTS_MAX 64U
#define REFUSED_IDLE_SECONDS 5U
/* Answers of the metrics port under way. They need no login, and a page of many queues keeps megabytes until it is read. */
#define SCRAPES_MAX 32U
/* Of the threads that answer, as nice(1) counts. */
#define PRIORITY 10
/* Of an answer that is made while it is sent. */
#define PIECE_BYTES 65536U
/* A refused request's body is read to its end, or some clients do not see the answer; but not for longer than this. */
#define REFUSED_BODY_MAX (32U << 20)
/* The library writes the head of an answer into the memory that the request's head has left, so a connection has this much more. */
#define ANSWER_HEAD_BYTES 8192U

struct http_port {
    const struct http_events *events;
    enum http_role role;
    const struct http_policy *policy; /* NULL: for the tools */
    uint16_t number;
    struct MHD_Daemon *daemon;
    struct accept_thread *acceptor; /* NULL: there is no plain port */
    struct local_socket *socket;    /* the tools' */
    struct tls_door *door;          /* to the same server over TLS; NULL: there is none */
    /* libmicrohttpd holds this many sockets, including those that have no thread yet. */
    _Atomic unsigned sockets;
    struct client_slots connections;
    struct client_slots scrapes;
    struct body_budget bodies;
    struct answer_budget answers;
    struct silence_watch silences;
    struct keep_alive_rules keep_alive;
    struct keep_alive_rules tls_keep_alive;
    struct access_log *access_log; /* NULL: there is none */
};

/* Owner: its connection. Freed by: on_connection. */
struct http_connection {
    struct client_slot slot;
    const struct keep_alive_rules *keep_alive;
    struct watched_socket watched;
    uint64_t requests; /* that have begun */
};

/* A request on its way. Owner: its connection. Freed by: on_end. */
struct arrival {
    struct request request;
    const struct admin_operation *operation;
    const char *prefix; /* what stood before request.address, or NULL */
    bool has_begun;
    bool has_unread_body; /* it was answered before its body came */
    struct client_slot scrape;
    struct body_claim claim;
    struct answer_claim answer_claim;
    size_t received; /* all that came, also what was too much */
    size_t len;      /* of the body */
    size_t max;      /* of the body */
    char *body;      /* heap */
    size_t capacity;
    char *text; /* holds request.names; behind `path` */
    char path
        []; /* as it came: names may have a '/' in them, so segments are decoded one by one (operation_find) */
};

/* ---- connections ---- */

static struct http_connection *state_of(struct MHD_Connection *connection)
{
    return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

/* The kernel ends a connection whose client takes nothing for so long. That fails for the socket pair of a connection with
 * TLS, whose door has a limit of its own. */
static void limit_sending(int fd, unsigned seconds)
{
    int ms = (int)MIN(seconds * 1000ULL, (unsigned long long)INT32_MAX);

    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}

/* The silence counts from now: the library restarts its clock when a connection without a timeout gets one. */
static void allow_silence(struct http_port *port, struct MHD_Connection *connection,
                          struct http_connection *state, bool has_request)
{
    unsigned seconds = state->slot.is_taken ? keep_alive_seconds(state->keep_alive, has_request)
                                            : REFUSED_IDLE_SECONDS;
    int fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    unsigned taken;

    (void)MHD_set_connection_option(connection, MHD_CONNECTION_OPTION_TIMEOUT, 0U);
    (void)MHD_set_connection_option(connection, MHD_CONNECTION_OPTION_TIMEOUT, seconds);
    taken = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_TIMEOUT)
                ->connection_timeout;
    silence_watch_set(&port->silences, &state->watched, fd, taken == seconds ? 0 : seconds);
    if (taken != seconds && has_request)
        limit_sending(fd, seconds);
}

/* It is the broker's turn. The watch cannot see whether the client reads the answer. */
static void stop_watching(struct http_port *port, struct http_connection *state)
{
    silence_watch_set(&port->silences, &state->watched, -1, 0);
}

/* The watch can only shorten the library's time, so that is the longest of the port. 0: none. */
static unsigned longest_silence(const struct http_port *port)
{
    uint64_t ms =
        MAX(keep_alive_longest_ms(&port->keep_alive), keep_alive_longest_ms(&port->tls_keep_alive));

    return ms == UINT64_MAX ? 0 : (unsigned)((ms + 999) / 1000);
}

/* ---- answers ---- */

static ssize_t read_source(void *context, uint64_t position, char *out, size_t max)
{
    struct answer_source *source = context;
    size_t len = source->read(source, out, max);

    (void)position;
    return len > 0 ? (ssize_t)len : MHD_CONTENT_READER_END_OF_STREAM;
}

static void free_source(void *context)
{
    struct answer_source *source = context;
    source->free(source);
}

/* Takes `text`, which `free_text` frees. */
static struct MHD_Response *respond_with_text(struct request *request, char *text,
                                              void (*free_text)(void *), bool compresses,
                                              size_t *len)
{
    char *packed;

    *len = strlen(text);
    if (!compresses || *len < GZIP_BODY_MIN || *len > UINT32_MAX)
        return MHD_create_response_from_buffer_with_free_callback(*len, text, free_text);
    packed = gzip_compress(str_of(text, *len), len);
    free_text(text);
    request_add_header(request, "Content-Encoding", "gzip");
    return MHD_create_response_from_buffer_with_free_callback(*len, packed, mem_free);
}

/* `*len` is that of the body, or 0 if it is not known yet. */
static struct MHD_Response *make_response(struct request *request, bool compresses, size_t *len)
{
    char *text;

    *len = 0;
    if (request->source && compresses) {
        request->source = gzip_source_new(request->source);
        request_add_header(request, "Content-Encoding", "gzip");
    }
    if (request->source)
        return MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, PIECE_BYTES, read_source,
                                                 request->source, free_source);
    if (request->bytes) {
        *len = request->bytes_len;
        return MHD_create_response_from_buffer(*len, (void *)request->bytes,
                                               MHD_RESPMEM_PERSISTENT);
    }
    if (request->text)
        return respond_with_text(request, request->text, mem_free, compresses, len);
    text = request->answer ? json_dumps(request->answer, JSON_ANSWER_FLAGS) : NULL;
    if (text)
        return respond_with_text(request, text, free, compresses, len);
    return MHD_create_response_from_buffer(0, (void *)"", MHD_RESPMEM_PERSISTENT);
}

static void add_header(void *response, const char *name, const char *value)
{
    MHD_add_response_header(response, name, value);
}

static bool has_header(const struct request *request, const char *name)
{
    for (size_t i = 0; i < request->header_count; i++)
        if (strcmp(request->headers[i].name, name) == 0)
            return true;
    return false;
}

static void add_headers(const struct request *request, const struct http_port *port,
                        struct MHD_Response *response)
{
    if (request->type || request->answer)
        MHD_add_response_header(response, "Content-Type",
                                request->type ? request->type : "application/json");
    for (size_t i = 0; i < request->header_count; i++)
        MHD_add_response_header(response, request->headers[i].name, request->headers[i].value);
    if (!port->policy)
        return;
    http_policy_headers(port->policy, request, add_header, response);
    if (!has_header(request, "Cache-Control"))
        MHD_add_response_header(response, "Cache-Control", "no-cache");
    MHD_add_response_header(response, "Vary", "accept, accept-encoding, origin");
    /* The page has a login of its own, and a challenge would open the browser's. */
    if (request->status == MHD_HTTP_UNAUTHORIZED && !request_header(request, "X-Tokki-Page"))
        MHD_add_response_header(response, "WWW-Authenticate",
                                port->role == HTTP_METRICS ? "Basic realm=\"RabbitMQ Prometheus\""
                                                           : "Basic realm=\"RabbitMQ Management\"");
}

/* Arguments may hold tokens, and one route has a password in its path. */
static struct str path_without_secrets(const char *address)
{
    static const char before_password[] = "/auth/hash_password/";
    size_t len = strcspn(address, "?");
    const char *found = memmem(address, len, before_password, strlen(before_password));

    return str_of(address, found ? (size_t)(found - address) + strlen(before_password) : len);
}

/* A refused login has the name that the client claimed. */
static void log_access(const struct http_port *port, const struct arrival *arrival,
                       struct access_entry entry)
{
    const struct request *request = &arrival->request;
    char *password = NULL;
    char *claimed = MHD_basic_auth_get_username_password(request->connection, &password);

    http_peer(request, &entry.peer);
    entry.user = identity_text(&request->caller.identity)[0]
                     ? identity_text(&request->caller.identity)
                     : claimed;
    entry.prefix = arrival->prefix;
    entry.path = path_without_secrets(request->address);
    entry.status = request->status;
    entry.referrer = request_header(request, "Referer");
    entry.agent = request_header(request, "User-Agent");
    access_log_write(port->access_log, &entry);
    http_forget(claimed);
    http_forget(password);
}

static bool ends_connection(struct http_port *port, const struct http_connection *state)
{
    return keep_alive_ends(state->keep_alive, state->requests) ||
           (port->role == HTTP_TOOLS && client_slots_count(&port->connections) > TOOLS_KEPT_MAX);
}

static enum MHD_Result send_answer(struct http_port *port, struct arrival *arrival,
                                   const char *method, const char *version)
{
    struct request *request = &arrival->request;
    const struct http_connection *state = state_of(request->connection);
    /* An ETag stands for exactly one sequence of bytes. */
    bool compresses = port->policy && !state->keep_alive->never_compresses &&
                      gzip_is_accepted(request) && !has_header(request, "ETag");
    size_t len;
    struct MHD_Response *response = make_response(request, compresses, &len);
    enum MHD_Result result;

    request->text = NULL; /* the response has it */
    request->source = NULL;
    if (!response)
        return MHD_NO;
    add_headers(request, port, response);
    if (ends_connection(port, state) && !has_header(request, "Connection"))
        MHD_add_response_header(response, "Connection", "close");
    if (port->access_log)
        log_access(port, arrival,
                   (struct access_entry){.method = method, .version = version, .body_bytes = len});
    result = MHD_queue_response(request->connection, request->status, response);
    MHD_destroy_response(response);
    return result;
}

/* ---- requests ---- */

/* Messages come first: where there are fewer cores than work, a long list takes its time, not theirs. It is the thread's own
 * priority, and cannot be raised again. The requests of a joining node share a connection, whose thread keeps its priority:
 * the first admission starts etcd and the cluster's threads, which inherit it. */
static void step_back(const char *address)
{
    static const char *const of_joining[] = {"/api/cluster/roll", "/api/node/cookie-hash",
                                             "/api/cluster/admit"};

    for (size_t i = 0; i < ARRAY_LEN(of_joining); i++)
        if (strcmp(address, of_joining[i]) == 0)
            return;
    if (getpriority(PRIO_PROCESS, 0) < PRIORITY)
        (void)setpriority(PRIO_PROCESS, 0, PRIORITY);
}

/* Before all else: the only place where the path is not decoded yet. */
static void *on_address(void *context, const char *address, struct MHD_Connection *connection)
{
    const struct http_port *port = context;
    const char *prefix = port->role == HTTP_MANAGEMENT ? port->policy->path_prefix : NULL;
    struct arrival *arrival;
    size_t bytes;
    size_t len;

    address = text_path_of_target(str_from_c(address)).data;
    step_back(address);
    if (prefix && strncmp(address, prefix, strlen(prefix)) == 0 && address[strlen(prefix)] == '/')
        address += strlen(prefix);
    else
        prefix = NULL;
    len = strcspn(address, "?");
    if (port->policy && len > 1 &&
        address[len - 1] == '/') /* "/api/users/": some clients have it */
        len--;
    bytes = strlen(address) + 1;
    arrival = mem_alloc_zero(sizeof *arrival + 2 * (len + 1) + bytes);
    memcpy(arrival->path, address, len);
    arrival->text = arrival->path + len + 1;
    arrival->request.address = memcpy(arrival->text + len + 1, address, bytes);
    arrival->request.connection = connection;
    arrival->prefix = prefix;
    return arrival;
}

static uint32_t body_max(const struct http_port *port, const struct admin_operation *operation)
{
    if (port->policy && port->policy->body_max > 0)
        return port->policy->body_max;
    if (operation && operation->body_max > 0)
        return operation->body_max;
    return port->role == HTTP_TOOLS ? BODY_MAX_DEFINITIONS : BODY_MAX_DEFAULT;
}

/* What is allowed, for browsers that ask before they send a page's request; they send no password with that. */
static void answer_options(struct request *request, const char *methods)
{
    request->status = methods[0] ? 200 : 404;
    if (methods[0])
        request_add_header(request, "Allow", "HEAD, OPTIONS, %s", methods);
}

static bool take_slot(struct client_slots *slots, struct client_slot *slot, const char *what,
                      struct request *request)
{
    struct sockaddr_storage peer;

    http_peer(request, &peer);
    if (client_slot_take(slots, slot, &peer))
        return true;
    request_refuse(request, REQUEST_UNAVAILABLE,
                   "This port has too many %s: the limit is %u, and %u for one client address",
                   what, slots->max, slots->max_per_address);
    request_add_header(request, "Retry-After", "1");
    request_add_header(request, "Connection", "close");
    log_warn_rarely("an HTTP request was refused, because its port is at a limit; look for clients "
                    "that keep connections open or read slowly",
                    "of='%s' limit=%u limit_per_address=%u", what, slots->max,
                    slots->max_per_address);
    return false;
}

/* False: the request is refused. */
static bool take_slots(struct http_port *port, struct arrival *arrival)
{
    struct request *request = &arrival->request;
    struct client_slot *of_connection = &state_of(request->connection)->slot;

    return take_slot(&port->connections, of_connection, "connections", request) &&
           (port->role != HTTP_METRICS ||
            take_slot(&port->scrapes, &arrival->scrape, "scrapes under way", request));
}

/* Each connection has a thread, so a user who is no administrator gets only a share of them. */
static void take_share(struct http_port *port, struct arrival *arrival)
{
    struct request *request = &arrival->request;
    struct str user = identity_name(&request->caller.identity);

    if (port->role == HTTP_TOOLS || user.len == 0 || caller_is_administrator(&request->caller) ||
        client_slot_assign(&port->connections, &state_of(request->connection)->slot, user))
        return;
    request_refuse(request, REQUEST_UNAVAILABLE,
                   "This port has too many connections: the limit is %u for one user, and a "
                   "part of all is kept for administrators and other users",
                   client_slots_share(&port->connections));
    request_add_header(request, "Retry-After", "1");
    request_add_header(request, "Connection", "close");
    log_warn_rarely("an HTTP request was refused, because its user has no share of connections "
                    "left; look for clients that keep connections open",
                    "user='%.*s'", STR_ARG(user));
}

/* Browsers drop "." and ".." from a path, however they are encoded. With ?padded-dots=true a name that has only dots comes
 * with two more. */
static void unpad_names(struct request *request)
{
    for (size_t i = 0; i < REQUEST_NAMES_MAX; i++) {
        struct str *name = &request->names[i];
        size_t dots = 0;
        while (dots < name->len && name->data[dots] == '.')
            dots++;
        if (dots == name->len && dots > 2)
            name->len -= 2;
    }
}

/* With management.path_prefix, nothing is served outside the prefix. The UI's addresses are relative, so a browser must
 * come with the slash behind it. */
static void answer_outside_prefix(struct request *request, const char *path, const char *prefix)
{
    if (strcmp(path, "/") != 0 && strcmp(path, "/mgmt") != 0 && strcmp(path, prefix) != 0) {
        request_refuse(request, REQUEST_NOT_FOUND, "There is no such path");
        return;
    }
    request->status = MHD_HTTP_MOVED_PERMANENTLY;
    request_add_header(request, "Location", "%s/", prefix);
}

static void begin(struct http_port *port, struct arrival *arrival, const char *method)
{
    struct request *request = &arrival->request;
    char methods[OPERATION_METHODS_MAX];
    char metrics_path[METRICS_PATH_MAX];
    const char *path = arrival->path;
    size_t line_bytes = strlen(method) + str_from_c(arrival->prefix).len +
                        strlen(request->address) + strlen("  HTTP/1.1");

    arrival->has_begun = true;
    request->policy = port->policy;
    if (!take_slots(port, arrival) ||
        !request_head_fits(request, state_of(request->connection)->keep_alive, line_bytes))
        return;
    if (port->role == HTTP_MANAGEMENT && port->policy->path_prefix && !arrival->prefix) {
        answer_outside_prefix(request, path, port->policy->path_prefix);
        return;
    }
    request_read_head(request);
    if (port->role == HTTP_METRICS) {
        metrics_rules_read_path(&port->events->metrics, path, metrics_path);
        path = metrics_path;
    }
    arrival->operation =
        operation_find(port->events->routes, strcmp(method, "HEAD") == 0 ? "GET" : method, path,
                       arrival->text, request->names, methods);
    if (arrival->operation && request_has_flag(request, "padded-dots"))
        unpad_names(request);
    arrival->max = body_max(port, arrival->operation);
    if (strcmp(method, "OPTIONS") == 0)
        answer_options(request, methods);
    else if (port->policy && strcmp(method, "GET") != 0 &&
             !(arrival->operation && arrival->operation->is_for_portals) &&
             http_policy_is_foreign(port->policy, request))
        request_refuse(request, REQUEST_BAD,
                       "cross-origin request refused; add the origin to "
                       "management.cors.allow_origins to allow it");
    else
        port->events->admit(port->events->context, port->role, arrival->operation, methods,
                            request);
}

static void refuse_length(struct arrival *arrival)
{
    request_refuse(&arrival->request, REQUEST_BAD, "The body is longer than %zu bytes",
                   arrival->max);
}

/* True: the Content-Length is above the limit, and the request is refused before its body comes. */
static bool refuse_by_length(struct arrival *arrival)
{
    uint64_t len;

    if (!text_to_number(str_from_c(request_header(&arrival->request, "Content-Length")), UINT64_MAX,
                        &len) ||
        len <= arrival->max)
        return false;
    if (arrival->request.status == 0)
        refuse_length(arrival);
    arrival->has_unread_body = true;
    return true;
}

/* To close a socket with unread input resets it, and a client that is still sending would not see the answer. */
static void discard_unread_body(struct MHD_Connection *connection)
{
    struct pollfd peer = {
        .fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd,
        .events = POLLIN};
    uint64_t until_ms = clock_mono_ms() + KEEP_ALIVE_IDLE_SECONDS * 1000ULL;
    char bytes[16 * 1024];
    ssize_t n = 0;

    for (size_t total = 0; total <= REFUSED_BODY_MAX && clock_mono_ms() < until_ms;
         total += (size_t)n)
        if (poll(&peer, 1, REFUSED_IDLE_SECONDS * 1000) <= 0 ||
            (n = recv(peer.fd, bytes, sizeof bytes, MSG_DONTWAIT)) <= 0)
            break;
}

static size_t head_bytes_max(const struct http_port *port)
{
    return MAX(keep_alive_memory_bytes(&port->keep_alive),
               keep_alive_memory_bytes(&port->tls_keep_alive));
}

/* The library closes the connection if it has no memory left for the head of an answer, so this refusal bypasses it. */
static enum MHD_Result refuse_long_head(struct MHD_Connection *connection)
{
    static const char answer[] = "HTTP/1.1 431 Request Header Fields Too Large\r\n"
                                 "Connection: close\r\nContent-Length: 0\r\n\r\n";
    int fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;

    if (send(fd, answer, sizeof answer - 1, MSG_NOSIGNAL) > 0 && shutdown(fd, SHUT_WR) == 0)
        discard_unread_body(connection);
    return MHD_NO;
}

static void drop_body(struct http_port *port, struct arrival *arrival)
{
    if (arrival->body)
        explicit_bzero(arrival->body, arrival->len); /* perhaps a password */
    mem_free(arrival->body);
    arrival->body = NULL;
    arrival->capacity = 0;
    arrival->len = 0;
    body_claim_release(&port->bodies, &arrival->claim);
}

static enum MHD_Result take_body(struct http_port *port, struct arrival *arrival, const char *data,
                                 size_t len)
{
    struct request *request = &arrival->request;

    arrival->received += len;
    if (request->status != 0) /* it is refused already */
        return arrival->received > REFUSED_BODY_MAX ? MHD_NO : MHD_YES;
    if (arrival->received > arrival->max)
        refuse_length(arrival);
    if (request->status != 0 ||
        !body_claim_text(&port->bodies, &arrival->claim, arrival->received, request)) {
        drop_body(port, arrival);
        return MHD_YES;
    }
    ARRAY_RESERVE(arrival->body, arrival->capacity, arrival->received, 1);
    memcpy(arrival->body + arrival->len, data, len);
    arrival->len = arrival->received;
    return MHD_YES;
}

static bool unpack_file(struct arrival *arrival)
{
    struct saved_text body = {arrival->body, arrival->len};
    bool is_good = upload_unpack(&arrival->request, &body);

    arrival->body = body.data;
    arrival->len = body.len;
    return is_good;
}

/* The whole request is here. */
static void serve(struct http_port *port, struct arrival *arrival)
{
    struct request *request = &arrival->request;
    const struct admin_operation *operation = arrival->operation;
    bool is_file = operation->body_max == BODY_MAX_DEFINITIONS;
    json_error_t error = {0};
    json_t *body = NULL;

    if (is_file && !unpack_file(arrival))
        return;
    request->raw = str_of(arrival->body, arrival->len);
    if (!body_claim_values(&port->bodies, &arrival->claim, request->raw, is_file, request))
        return;
    if (is_file || (arrival->len > 0 && !operation->takes_any && !operation->is_redirect)) {
        body = is_file ? json_document_parse(request->raw, &error)
                       : json_loadb(arrival->body, arrival->len, 0, &error);
        if (!body)
            request_refuse(request, REQUEST_BAD, "The body is not valid JSON: line %d: %s",
                           error.line, error.text);
        else if (!json_is_object(body))
            request_refuse(request, REQUEST_BAD, "The body must be a JSON object");
    }
    request->body = body;
    if (port->role != HTTP_METRICS)
        answer_claim_begin(&port->answers, &arrival->answer_claim, operation, request);
    if (request->status == 0)
        port->events->serve(port->events->context, operation, request);
    answer_claim_end(&arrival->answer_claim, request);
    request->body = NULL;
    json_decref(body);
}

static enum MHD_Result on_request(void *context, struct MHD_Connection *connection,
                                  const char *path, const char *method, const char *version,
                                  const char *data, size_t *len, void **state)
{
    struct http_port *port = context;
    struct arrival *arrival = *state;

    (void)path;
    if (!arrival->has_begun) {
        stop_watching(port, state_of(connection)); /* a login may wait for its backend */
        if (request_head_bytes(&arrival->request) > head_bytes_max(port))
            return refuse_long_head(connection);
        begin(port, arrival, method);
        take_share(port, arrival);
        state_of(connection)->requests++;
        allow_silence(port, connection, state_of(connection), true);
        if (!refuse_by_length(arrival))
            return MHD_YES;
    } else if (*len > 0) {
        enum MHD_Result result = take_body(port, arrival, data, *len);
        *len = 0;
        allow_silence(port, connection, state_of(connection), true);
        return result;
    }
    stop_watching(port, state_of(connection));
    if (arrival->request.status == 0)
        serve(port, arrival); /* else it was refused before */
    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
        log_info("management API request", "method=%s path=%s status=%u user='%s'", method,
                 arrival->path, arrival->request.status,
                 identity_text(&arrival->request.caller.identity));
    return send_answer(port, arrival, method, version);
}

static void on_end(void *context, struct MHD_Connection *connection, void **state,
                   enum MHD_RequestTerminationCode code)
{
    struct http_port *port = context;
    struct arrival *arrival = *state;

    if (!arrival)
        return;
    client_slot_release(&port->scrapes, &arrival->scrape);
    if (arrival->has_unread_body && code == MHD_REQUEST_TERMINATED_COMPLETED_OK)
        discard_unread_body(connection);
    if (code == MHD_REQUEST_TERMINATED_COMPLETED_OK)
        allow_silence(port, connection, state_of(connection), false);
    if (arrival->request.ends_program)
        port->events->end(port->events->context);
    drop_body(port, arrival);
    for (size_t i = 0; i < arrival->request.header_count; i++)
        mem_free(arrival->request.headers[i].value);
    mem_free(arrival->request.headers);
    identity_fini(&arrival->request.caller.identity);
    json_decref(arrival->request.answer);
    mem_free(arrival->request.text);
    if (arrival->request.source)
        free_source(arrival->request.source);
    answer_claim_release(&arrival->answer_claim);
    mem_free(arrival);
    *state = NULL;
}

/* ---- ports ---- */

static void on_connection(void *context, struct MHD_Connection *connection, void **kept,
                          enum MHD_ConnectionNotificationCode code)
{
    struct http_port *port = context;
    struct http_connection *state = *kept;
    struct sockaddr_storage peer;

    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        state = *kept = mem_alloc_zero(sizeof *state);
        list_init(&state->watched.link);
        state->keep_alive =
            http_connection_has_tls(connection) ? &port->tls_keep_alive : &port->keep_alive;
        http_connection_peer(connection, &peer);
        (void)client_slot_take(&port->connections, &state->slot, &peer);
        allow_silence(port, connection, state, false);
    } else if (state) {
        stop_watching(port, state);
        client_slot_release(&port->connections, &state->slot);
        mem_free(state);
        port->sockets--;
    }
}

/* libmicrohttpd tells only its logger that a connection got no thread. Its other messages are about the faults of clients. */
static void on_library_message(void *context, const char *format, va_list arguments)
{
    (void)context;
    (void)arguments;
    if (strstr(format, "Failed to create") && strstr(format, "thread"))
        log_warn_rarely("cannot start a thread, so a connection of a tool or an HTTP client is "
                        "closed. Raise the limit of processes (TasksMax, pids.max or ulimit -u)",
                        "%s", "");
}

/* poll: a broker has more descriptors than select can name. */
#define DAEMON_FLAGS                                                                               \
    (MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL |              \
     MHD_USE_ERROR_LOG)
#define DAEMON_OPTIONS(self)                                                                       \
    MHD_OPTION_EXTERNAL_LOGGER, on_library_message, NULL, MHD_OPTION_CONNECTION_TIMEOUT,           \
        longest_silence(self), MHD_OPTION_NOTIFY_COMPLETED, on_end, self,                          \
        MHD_OPTION_URI_LOG_CALLBACK, on_address, self, MHD_OPTION_NOTIFY_CONNECTION,               \
        on_connection, self, MHD_OPTION_CONNECTION_LIMIT, UINT_MAX,                                \
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, head_bytes_max(self) + ANSWER_HEAD_BYTES

static struct http_port *make_port(const struct http_events *events, enum http_role role)
{
    struct http_port *self = mem_alloc_zero(sizeof *self);
    unsigned tools_max = MIN(MAX(descriptor_limit() / TOOLS_PART, TOOLS_MIN), CLIENTS_MAX);

    self->events = events;
    self->role = role;
    self->bodies.watermark = self->answers.watermark = events->watermark;
    self->bodies.context = self->answers.context = events->context;
    /* With half of the slots, one address cannot keep health checks out. */
    if (role == HTTP_TOOLS)
        client_slots_init(&self->connections, tools_max, tools_max);
    else
        client_slots_init(&self->connections, CLIENTS_MAX, CLIENTS_MAX / 2);
    client_slots_init(&self->scrapes, SCRAPES_MAX, SCRAPES_MAX / 2);
    silence_watch_init(&self->silences);
    return self;
}

/* The port enforces its limit itself. libmicrohttpd 0.9.75 stops serving for good if a burst exceeds the library's own. */
static void add_connection(struct http_port *self, int fd, const void *peer, socklen_t peer_len)
{
    if (self->sockets++ >= self->connections.max + REFUSED_CLIENTS_MAX) {
        close(fd);
        self->sockets--;
    } else if (MHD_add_connection(self->daemon, fd, peer, peer_len) != MHD_YES) {
        self->sockets--; /* The library has closed the socket. */
    }
}

/* An address is asked for, though nobody looks at it. */
static void take_connection(void *context, int fd)
{
    const struct sockaddr_un address = {.sun_family = AF_UNIX};

    add_connection(context, fd, &address, sizeof address);
}

int http_port_open_tools(const struct http_events *events, const char *data_dir, const char *name,
                         struct http_port **out)
{
    struct http_port *self = make_port(events, HTTP_TOOLS);
    int rc = -EIO;

    *out = NULL;
    self->daemon = MHD_start_daemon(DAEMON_FLAGS | MHD_USE_NO_LISTEN_SOCKET, 0, NULL, NULL,
                                    on_request, self, DAEMON_OPTIONS(self), MHD_OPTION_END);
    if (self->daemon)
        rc = local_socket_open(data_dir, name, take_connection, self, &self->socket);
    if (rc != 0) {
        http_port_close(self);
        return rc;
    }
    *out = self;
    return 0;
}

/* The library does not accept by itself, because it would use up the node's reserve of descriptors. */
static int start_daemon(struct http_port *self, uint64_t clients_max)
{
    self->connections.max = (unsigned)MIN(self->connections.max, clients_max);
    errno = 0;
    self->daemon =
        MHD_start_daemon(DAEMON_FLAGS | MHD_USE_NO_LISTEN_SOCKET, 0, NULL, NULL, on_request, self,
                         DAEMON_OPTIONS(self), MHD_OPTION_PER_IP_CONNECTION_LIMIT,
                         self->connections.max_per_address + REFUSED_CLIENTS_MAX, MHD_OPTION_END);
    if (self->daemon)
        return 0;
    return errno ? -errno : -EIO;
}

static void take_plain(void *context, int fd, const struct sockaddr_storage *peer)
{
    socklen_t len =
        peer->ss_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);

    add_connection(context, fd, peer, len);
}

void http_port_open_far_tools(struct http_port *self, uint16_t port, struct tls_context *tls)
{
    self->door = tls_door_new(port, tls, take_plain, self);
}

void http_port_admit(struct http_port *self, int fd, const struct sockaddr_storage *peer)
{
    tls_door_admit(self->door, fd, peer);
}

int http_port_open(const struct http_events *events, enum http_role role,
                   const struct http_place *place, const struct http_policy *policy,
                   struct http_port **out)
{
    struct http_port *self = make_port(events, role);
    int fd = -1;
    int rc = 0;

    self->policy = policy;
    self->keep_alive = place->keep_alive;
    self->tls_keep_alive = place->tls_keep_alive;
    self->access_log = place->access_log;
    if (!place->is_only_tls)
        rc = listener_open_socket(place->address, place->port, &place->socket, &fd, &self->number);
    if (rc == 0)
        rc = start_daemon(self, place->clients_max);
    if (rc != 0 && fd >= 0)
        close(fd);
    else if (fd >= 0)
        rc = accept_thread_start(fd, "http-accept", take_plain, self, &self->acceptor);
    if (rc == 0 && place->tls)
        rc = tls_door_open(place->tls_address, place->tls_port, &place->tls_socket, place->tls,
                           keep_alive_longest_ms(&place->tls_keep_alive), take_plain, self,
                           &self->door);
    else if (rc != 0)
        tls_context_free(place->tls);
    *out = rc == 0 ? self : NULL;
    if (rc != 0)
        http_port_close(self);
    return rc;
}

uint16_t http_port_number(const struct http_port *self)
{
    return self->number;
}

uint16_t http_port_tls_number(const struct http_port *self)
{
    return self->door ? tls_door_port(self->door) : 0;
}

struct tls_context *http_port_tls(const struct http_port *self)
{
    return self->door ? tls_door_context(self->door) : NULL;
}

void http_port_refresh(const struct http_port *self)
{
    if (self->door)
        tls_door_refresh(self->door);
}

void http_port_close(struct http_port *self)
{
    if (!self)
        return;
    accept_thread_stop(self->acceptor);
    local_socket_close(self->socket);
    tls_door_close(self->door);
    if (self->daemon)
        MHD_stop_daemon(self->daemon);
    access_log_close(self->access_log);
    client_slots_fini(&self->connections);
    client_slots_fini(&self->scrapes);
    silence_watch_fini(&self->silences);
    mem_free(self);
}
