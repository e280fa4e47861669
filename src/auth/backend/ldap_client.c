/* SPDX-License-Identifier: Apache-2.0 */
/* OpenLDAP's library, loaded by the first client: it brings many other libraries, and most brokers need none of them. */
#include "auth/backend/ldap_client.h"

#include "auth/backend/backend.h"
#include "base/clock.h"
#include "base/connect_race.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <ldap.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openldap.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#define IDLE_MAX 16U
/* How often who waits looks whether the node stops. */
#define LOOK_MS 200
/* Bytes for one request: a million groups have room. */
#define ANSWER_MAX (64U * 1024U * 1024U)
/* A bind that has no answer after this time makes the client probe the server, which gets the same time again. */
#define PROBE_MS (BACKEND_SILENCE_MS / 2)
/* The library would replace a broken connection by itself, and without TLS. Nothing can listen at this address. */
#define NO_SERVER "ldapi://%2Fdev%2Fnull"

/* X(member, function) */
#define FUNCTIONS(X)                                                                               \
    X(initialize, ldap_init_fd)                                                                    \
    X(set_option, ldap_set_option)                                                                 \
    X(get_option, ldap_get_option)                                                                 \
    X(extended, ldap_extended_operation)                                                           \
    X(bind, ldap_sasl_bind)                                                                        \
    X(search, ldap_search_ext)                                                                     \
    X(result, ldap_result)                                                                         \
    X(parse_result, ldap_parse_result)                                                             \
    X(first_entry, ldap_first_entry)                                                               \
    X(next_entry, ldap_next_entry)                                                                 \
    X(get_dn, ldap_get_dn)                                                                         \
    X(get_values, ldap_get_values_len)                                                             \
    X(free_values, ldap_value_free_len)                                                            \
    X(free_message, ldap_msgfree)                                                                  \
    X(free_text, ldap_memfree)                                                                     \
    X(why, ldap_err2string)                                                                        \
    X(unbind, ldap_unbind_ext)                                                                     \
    X(add_layer, ber_sockbuf_add_io)                                                               \
    X(control, ber_sockbuf_ctrl)

struct ldap_functions {
#define MEMBER(member, function) typeof(function) *member;
    FUNCTIONS(MEMBER)
#undef MEMBER
};

struct ldap_client {
    struct ldap_functions ldap;
    struct ldap_client_settings settings;
    char *servers; /* "ldap://a:389 ldap://b:389" */
    struct arena texts;
    const char **hosts;
    _Atomic size_t first_host; /* New connections try this host first. */
    pthread_mutex_t mutex;
    struct ldap_line *idle[IDLE_MAX]; /* under the mutex */
    uint32_t idle_count;
    _Atomic bool has_made_handle;
};

/* An open connection.
 * Owner: who asks, else the client. Thread: the owner's. Freed by: line_close. */
struct ldap_line {
    struct ldap_client *client;
    LDAP *handle;
    int fd;
    size_t host; /* This is the index of the server that has accepted the connection. */
    struct sockaddr_storage address;
    socklen_t address_len;
    SSL *tls;                    /* NULL while the connection is plain */
    char failure[TLS_ERROR_MAX]; /* why TLS has failed, or "" */
    uint64_t until_ms;           /* for the request under way: nothing is read any more */
    uint64_t idle_since_ms;
    size_t received; /* for it */
};

/* ---- the library ---- */

static int load(struct ldap_functions *ldap, char *error)
{
    static const char *const names[] = {"libldap-2.5.so.0", "libldap.so.2"}; /* Debian 12, 13 */
    void *library = NULL;
    const struct {
        const char *name;
        void *to;
    } functions[] = {
#define ROW(member, function) {#function, &ldap->member},
        FUNCTIONS(ROW)
#undef ROW
    };

    for (size_t i = 0; i < ARRAY_LEN(names) && !library; i++)
        library = dlopen(names[i], RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
    for (size_t i = 0; i < ARRAY_LEN(functions); i++) {
        void *function = library ? dlsym(library, functions[i].name) : NULL;
        if (!function) {
            snprintf(error, LDAP_TEXT_MAX, "libldap cannot be loaded (package libldap): %s",
                     dlerror());
            return ERR_USAGE;
        }
        memcpy(functions[i].to, &function, sizeof function);
    }
    return 0;
}

static char *list_servers(const struct ldap_client_settings *settings)
{
    size_t cap = 1;
    size_t len = 0;
    char *text;

    for (size_t i = 0; i < settings->servers.count; i++)
        cap += strlen(settings->servers.all[i].value) + 32;
    text = mem_alloc_zero(cap);
    for (size_t i = 0; i < settings->servers.count; i++)
        len += (size_t)snprintf(text + len, cap - len, "%sldap://%s:%u", i ? " " : "",
                                settings->servers.all[i].value, settings->port);
    return text;
}

/* An IPv6 address may stand in brackets, as in a URL. */
static void list_hosts(struct ldap_client *client)
{
    const struct auth_pairs *servers = &client->settings.servers;

    client->hosts = arena_take(&client->texts, (servers->count + 1) * sizeof *client->hosts);
    for (size_t i = 0; i < servers->count; i++) {
        const char *host = servers->all[i].value;

        host += host[0] == '[';
        client->hosts[i] = arena_copy(&client->texts, str_of(host, strcspn(host, "]"))).data;
    }
}

int ldap_client_new(const struct ldap_client_settings *settings, struct ldap_client **out,
                    char error[LDAP_TEXT_MAX])
{
    struct ldap_client *client = mem_alloc_zero(sizeof *client);
    int rc = load(&client->ldap, error);

    *out = NULL;
    if (rc != 0) {
        mem_free(client);
        return rc;
    }
    client->settings = *settings;
    client->settings.tls.ca_cache = tls_ca_cache_new();
    client->servers = list_servers(settings);
    list_hosts(client);
    pthread_mutex_init(&client->mutex, NULL);
    *out = client;
    return 0;
}

static void line_close(struct ldap_line *line)
{
    (void)line->client->ldap.unbind(line->handle, NULL, NULL);
    SSL_free(line->tls);
    mem_free(line);
}

void ldap_client_free(struct ldap_client *client)
{
    if (!client)
        return;
    while (client->idle_count > 0)
        line_close(client->idle[--client->idle_count]);
    tls_ca_cache_free(client->settings.tls.ca_cache);
    pthread_mutex_destroy(&client->mutex);
    mem_free(client->servers);
    arena_fini(&client->texts);
    mem_free(client);
}

/* ---- patience ---- */

/* The library waits without an end for the rest of a message, and keeps all that a server sends. So each connection has a
 * layer of ours, which waits for bytes for a limited time and counts them. That layer also speaks TLS: the library's own
 * TLS would not follow io/tls_client.h, so the library believes that every connection is plain. */

static void begin(struct ldap_line *line, uint32_t timeout_ms)
{
    line->until_ms = clock_mono_ms() + timeout_ms;
    line->received = 0;
}

static bool has_time(const struct ldap_line *line)
{
    return clock_mono_ms() < line->until_ms && !atomic_load(line->client->settings.stops);
}

/* False means that the time is over; errno says so then. */
static bool await_socket(const struct ldap_line *line, short events)
{
    struct pollfd socket = {.fd = line->fd, .events = events};

    while (has_time(line))
        if (poll(&socket, 1, LOOK_MS) > 0)
            return true;
    errno = ETIMEDOUT;
    return false;
}

/* Waits for what a call of OpenSSL that returned `result` needs. False means that the call has failed for good. */
static bool await_tls(struct ldap_line *line, int result)
{
    int need = SSL_get_error(line->tls, result);

    if (need == SSL_ERROR_WANT_READ || need == SSL_ERROR_WANT_WRITE)
        return await_socket(line, need == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT);
    if (need == SSL_ERROR_SSL)
        tls_tell_failure(line->tls, line->failure);
    errno = ECONNRESET;
    return false;
}

static bool shake_hands(struct ldap_line *line)
{
    struct tls_context *context;
    int result;

    if (tls_client_context_new(&line->client->settings.tls, line->client->hosts[line->host],
                               &context, line->failure) != 0)
        return false;
    line->tls = tls_connection_new(context);
    tls_context_free(context); /* the connection keeps what it needs */
    SSL_set_read_ahead(line->tls,
                       0); /* the library polls the socket for what SSL_pending does not show */
    if (fcntl(line->fd, F_SETFL, O_NONBLOCK) != 0 || SSL_set_fd(line->tls, line->fd) != 1)
        return false;
    while ((result = SSL_connect(line->tls)) != 1)
        if (!await_tls(line, result))
            return false;
    line->failure[0] = '\0';
    return true;
}

static int layer_setup(Sockbuf_IO_Desc *layer, void *line)
{
    layer->sbiod_pvt = line;
    return 0;
}

static int layer_end(Sockbuf_IO_Desc *layer)
{
    (void)layer;
    return 0;
}

static int layer_control(Sockbuf_IO_Desc *layer, int option, void *value)
{
    const struct ldap_line *line = layer->sbiod_pvt;

    if (option == LBER_SB_OPT_DATA_READY && line->tls && SSL_pending(line->tls) > 0)
        return 1;
    return LBER_SBIOD_CTRL_NEXT(layer, option, value);
}

static ber_slen_t read_tls(struct ldap_line *line, void *to, size_t size)
{
    size_t got;

    ERR_clear_error();
    while (SSL_read_ex(line->tls, to, size, &got) != 1)
        if (!await_tls(line, 0))
            return -1;
    return (ber_slen_t)got;
}

static ber_slen_t layer_read(Sockbuf_IO_Desc *layer, void *to, ber_len_t size)
{
    struct ldap_line *line = layer->sbiod_pvt;
    ber_slen_t got = -1;

    if (line->received > ANSWER_MAX)
        errno = EMSGSIZE;
    else if (line->tls)
        got = read_tls(line, to, size);
    else if (await_socket(line, POLLIN))
        got = LBER_SBIOD_READ_NEXT(layer, to, size);
    line->received += got > 0 ? (size_t)got : 0;
    return got;
}

static ber_slen_t layer_write(Sockbuf_IO_Desc *layer, void *from, ber_len_t size)
{
    struct ldap_line *line = layer->sbiod_pvt;
    size_t sent;

    if (!line->tls)
        return LBER_SBIOD_WRITE_NEXT(layer, from, size);
    ERR_clear_error();
    while (SSL_write_ex(line->tls, from, size, &sent) != 1)
        if (!await_tls(line, 0))
            return -1;
    return (ber_slen_t)sent;
}

static bool add_layer(struct ldap_line *line)
{
    static Sockbuf_IO layer = {layer_setup, layer_end,   layer_control,
                               layer_read,  layer_write, layer_end};
    const struct ldap_functions *ldap = &line->client->ldap;
    ber_len_t most = ANSWER_MAX;
    Sockbuf *socket;

    if (ldap->get_option(line->handle, LDAP_OPT_SOCKBUF, &socket) != LDAP_OPT_SUCCESS)
        return false;
    (void)ldap->control(socket, LBER_SB_OPT_SET_MAX_INCOMING, &most);
    return ldap->add_layer(socket, &layer, LBER_SBIOD_LEVEL_PROVIDER + 1, line) == 0;
}

/* ---- connections ---- */

/* The library or our layer may know more than the code says. */
static int fail(struct ldap_link *link, int code)
{
    const struct ldap_functions *ldap = &link->client->ldap;
    const char *more = link->line ? link->line->failure : "";
    char *message = NULL;

    if (link->line && !*more)
        (void)ldap->get_option(link->line->handle, LDAP_OPT_DIAGNOSTIC_MESSAGE, &message);
    if (message)
        more = message;
    (void)snprintf(link->error, sizeof link->error, "%.80s: %.40s%s%.120s", link->client->servers,
                   ldap->why(code), *more ? ", " : "", more);
    ldap->free_text(message);
    link->is_broken = true;
    return ERR_STOPPED;
}

static LDAPMessage *await(struct ldap_link *link, int id, int *code);

/* Returns a result code of the library. */
static int start_tls(struct ldap_link *link)
{
    const struct ldap_functions *ldap = &link->client->ldap;
    LDAP *handle = link->line->handle;
    LDAPMessage *answer = NULL;
    int code = LDAP_OTHER;
    int id = 0;
    int rc = ldap->extended(handle, LDAP_EXOP_START_TLS, NULL, NULL, NULL, &id);

    if (rc == LDAP_SUCCESS)
        answer = await(link, id, &rc);
    if (answer)
        rc = ldap->parse_result(handle, answer, &code, NULL, NULL, NULL, NULL, 1);
    if (rc != LDAP_SUCCESS || code != LDAP_SUCCESS)
        return rc != LDAP_SUCCESS ? rc : code;
    return shake_hands(link->line) ? LDAP_SUCCESS : LDAP_CONNECT_ERROR;
}

/* libldap sets up its global state with its first handle, and no other thread may use it meanwhile. */
static int make_handle(struct ldap_client *client, int fd, LDAP **out)
{
    bool may_be_first = !atomic_load(&client->has_made_handle);
    int rc;

    if (may_be_first)
        pthread_mutex_lock(&client->mutex);
    rc = client->ldap.initialize(fd, LDAP_PROTO_TCP, NO_SERVER, out);
    if (may_be_first) {
        atomic_store(&client->has_made_handle, true);
        pthread_mutex_unlock(&client->mutex);
    }
    return rc;
}

/* Takes `fd`, which is connected to server number `host`. The TLS handshake gets `timeout_ms`. */
static int open_link(struct ldap_link *link, int fd, size_t host, uint32_t timeout_ms)
{
    struct ldap_client *client = link->client;
    const struct ldap_functions *ldap = &client->ldap;
    const int on = 1;
    int version = LDAP_VERSION3;
    struct ldap_line *line;
    LDAP *handle = NULL;
    int rc;

    fd = socket_make_blocking(fd, client->settings.timeout_ms);
    if (fd < 0)
        return fail(link, LDAP_SERVER_DOWN);
    rc = make_handle(client, fd, &handle);
    if (rc != LDAP_SUCCESS) {
        close(fd);
        return fail(link, rc);
    }
    link->line = line = mem_alloc(sizeof *line);
    *line = (struct ldap_line){.client = client,
                               .handle = handle,
                               .fd = fd,
                               .host = host,
                               .address_len = sizeof line->address};
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    (void)ldap->set_option(handle, LDAP_OPT_PROTOCOL_VERSION, &version);
    (void)ldap->set_option(handle, LDAP_OPT_REFERRALS, LDAP_OPT_OFF);
    begin(line, timeout_ms);
    if (getpeername(fd, (struct sockaddr *)&line->address, &line->address_len) != 0 ||
        !add_layer(line) || (client->settings.uses_tls && !shake_hands(line)))
        return fail(link, LDAP_SERVER_DOWN);
    if (client->settings.starts_tls && !client->settings.uses_tls)
        rc = start_tls(link);
    return rc == LDAP_SUCCESS ? 0 : fail(link, rc);
}

static void close_link(struct ldap_link *link)
{
    if (link->line)
        line_close(link->line);
    link->line = NULL;
    link->is_broken = false;
}

static void pop_idle(struct ldap_link *link)
{
    struct ldap_client *client = link->client;

    pthread_mutex_lock(&client->mutex);
    if (client->idle_count > 0)
        link->line = client->idle[--client->idle_count];
    pthread_mutex_unlock(&client->mutex);
}

/* A firewall may have dropped an old connection in silence, and a request would wait for its timeout. */
static void take_idle(struct ldap_link *link)
{
    uint32_t idle_ms = link->client->settings.idle_ms;

    pop_idle(link);
    while (link->line && idle_ms > 0 && clock_mono_ms() - link->line->idle_since_ms > idle_ms) {
        close_link(link);
        pop_idle(link);
    }
}

static void close_idle(struct ldap_link *link)
{
    do {
        close_link(link);
        pop_idle(link);
    } while (link->line);
}

void ldap_link_give(struct ldap_link *link)
{
    struct ldap_client *client = link->client;

    if (!link->line)
        return;
    pthread_mutex_lock(&client->mutex);
    if (!link->is_broken && client->idle_count < IDLE_MAX) {
        link->line->idle_since_ms = clock_mono_ms();
        client->idle[client->idle_count++] = link->line;
        link->line = NULL;
    }
    pthread_mutex_unlock(&client->mutex);
    close_link(link);
}

/* ---- requests ---- */

/* The answer to request `id`; the caller's. NULL: there is none, `*code` says why. */
static LDAPMessage *await(struct ldap_link *link, int id, int *code)
{
    const struct ldap_client *client = link->client;
    struct timeval look = {.tv_usec = LOOK_MS * 1000};
    LDAPMessage *message = NULL;
    int rc = 0;

    while (rc == 0 && has_time(link->line)) {
        struct timeval wait = look;
        rc = client->ldap.result(link->line->handle, id, LDAP_MSG_ALL, &wait, &message);
    }
    *code = rc > 0 ? LDAP_SUCCESS : rc == 0 ? LDAP_TIMEOUT : LDAP_SERVER_DOWN;
    if (rc > 0)
        return message;
    client->ldap.free_message(message);
    return NULL;
}

static bool is_running(void *context)
{
    const struct ldap_client *client = context;

    return !atomic_load(client->settings.stops);
}

/* A probe is an anonymous bind on a connection of its own, and a refusal counts as an answer. Takes `fd`, which may be an error. */
static bool answers_probe(struct ldap_client *client, int fd, size_t host)
{
    struct ldap_link probe = {.client = client};
    LDAPMessage *answer = NULL;
    int code;
    int id;

    if (open_link(&probe, fd, host, PROBE_MS) == 0 &&
        client->ldap.bind(probe.line->handle, "", LDAP_SASL_SIMPLE, &(struct berval){0}, NULL, NULL,
                          &id) == LDAP_SUCCESS)
        answer = await(&probe, id, &code);
    client->ldap.free_message(answer);
    close_link(&probe);
    return answer != NULL;
}

/* This tells a server that hangs from one that is slow to check a password. */
static bool does_server_hang(const struct ldap_line *line)
{
    struct ldap_client *client = line->client;
    struct connect_race race = {.timeout_ms = PROBE_MS, .goes_on = is_running, .context = client};
    uint64_t until_ms = clock_mono_ms() + PROBE_MS;
    int fd = race_try(&race, (const struct sockaddr *)&line->address, line->address_len);

    if (fd < 0)
        fd = race_next(&race);
    race_fini(&race);
    return !answers_probe(client, fd, line->host) && clock_mono_ms() >= until_ms;
}

static bool is_unanswered(void *context)
{
    const struct ldap_line *line = context;

    return has_time(line) && poll(&(struct pollfd){.fd = line->fd, .events = POLLIN}, 1, 0) == 0;
}

static bool leads_to_same_server(const struct ldap_line *line, int fd)
{
    struct sockaddr_storage address;
    socklen_t len = sizeof address;

    return getpeername(fd, (struct sockaddr *)&address, &len) == 0 && len == line->address_len &&
           memcmp(&address, &line->address, len) == 0;
}

/* To leave a slow server for one that is down, or as slow, would only cost the login, or count a wrong password twice. */
static bool does_another_server_answer(struct ldap_line *line)
{
    struct ldap_client *client = line->client;
    struct connect_race race = {
        .hosts = client->hosts,
        .host_count = client->settings.servers.count,
        .first_host = line->host + 1,
        .port = (uint16_t)client->settings.port,
        .timeout_ms = PROBE_MS,
        .goes_on = is_unanswered,
        .context = line,
    };
    bool answers = false;
    int fd;

    while (!answers && is_unanswered(line) && (fd = race_next(&race)) >= 0) {
        if (leads_to_same_server(line, fd))
            close(fd);
        else
            answers = answers_probe(client, fd, race.winner);
    }
    race_fini(&race);
    return answers;
}

/* Returns true if neither the request under way nor a probe gets an answer, although another server gives one. */
static bool is_waiting_in_vain(struct ldap_line *line)
{
    struct pollfd socket = {.fd = line->fd, .events = POLLIN};

    for (uint32_t waited_ms = 0; waited_ms < PROBE_MS; waited_ms += LOOK_MS)
        if (!has_time(line) || poll(&socket, 1, LOOK_MS) != 0)
            return false;
    return does_another_server_answer(line) && does_server_hang(line) && is_unanswered(line);
}

static bool means_busy(int code)
{
    return code == LDAP_BUSY || code == LDAP_UNAVAILABLE;
}

/* If another server could be asked, a server that hangs does not get the whole timeout. */
static int bind_once(struct ldap_link *link, struct str dn, struct str password, bool has_others)
{
    const struct ldap_functions *ldap = &link->client->ldap;
    struct berval secret = {.bv_len = password.len, .bv_val = (char *)(uintptr_t)password.data};
    char *name = (char *)(uintptr_t)str_dup(dn).data;
    LDAPMessage *answer = NULL;
    int id = 0;
    int code = LDAP_OTHER;
    int rc;

    begin(link->line, link->client->settings.timeout_ms);
    rc = ldap->bind(link->line->handle, name, LDAP_SASL_SIMPLE, &secret, NULL, NULL, &id);
    mem_free(name);
    if (rc == LDAP_SUCCESS && has_others && is_waiting_in_vain(link->line))
        rc = LDAP_TIMEOUT;
    if (rc == LDAP_SUCCESS)
        answer = await(link, id, &rc);
    if (answer)
        rc = ldap->parse_result(link->line->handle, answer, &code, NULL, NULL, NULL, NULL, 1);
    if (rc != LDAP_SUCCESS)
        return fail(link, rc);
    link->is_busy = means_busy(code);
    if (link->client->settings.logs_requests)
        log_info("LDAP bind", "dn='%.*s' result='%s'", STR_ARG(dn), ldap->why(code));
    if (code == LDAP_SUCCESS)
        return 0;
    snprintf(link->error, sizeof link->error, "%s", ldap->why(code));
    if (code == LDAP_INVALID_CREDENTIALS || code == LDAP_INVALID_DN_SYNTAX ||
        code == LDAP_NO_SUCH_OBJECT)
        return ERR_REFUSED;
    return ERR_STOPPED;
}

/* Tries the servers and their addresses until one of them answers the bind. */
static int bind_anew(struct ldap_link *link, struct str dn, struct str password)
{
    struct ldap_client *client = link->client;
    uint32_t timeout_ms = client->settings.timeout_ms;
    struct connect_race race = {
        .hosts = client->hosts,
        .host_count = client->settings.servers.count,
        .first_host = atomic_load(&client->first_host),
        .port = (uint16_t)client->settings.port,
        .timeout_ms = timeout_ms,
        .goes_on = is_running,
        .context = client,
    };
    int fd = race_next(&race);
    int rc;

    do {
        bool has_others = race_has_more(&race);

        close_link(link);
        rc = open_link(link, fd, race.winner,
                       has_others ? MIN(timeout_ms, BACKEND_SILENCE_MS) : timeout_ms);
        if (rc == 0)
            rc = bind_once(link, dn, password, has_others);
    } while (link->is_broken && is_running(client) && (fd = race_next(&race)) >= 0);
    if (!link->is_broken)
        atomic_store(&client->first_host, race.winner);
    race_fini(&race);
    return rc;
}

/* The server of an open connection may have closed it, or may have vanished without a word. */
static int bind_again(struct ldap_link *link, struct str dn, struct str password)
{
    struct ldap_client *client = link->client;
    size_t host_count = client->settings.servers.count;
    uint64_t began_ms = clock_mono_ms();
    int rc;

    socket_limit_silence(link->line->fd, BACKEND_SILENCE_MS);
    rc = bind_once(link, dn, password, host_count > 1);
    socket_limit_silence(link->line->fd, 0);
    if (link->is_broken && clock_mono_ms() - began_ms >= PROBE_MS) {
        /* The server is silent, so each of the idle connections would make a login wait as long. */
        atomic_store(&client->first_host, (link->line->host + 1) % host_count);
        close_idle(link);
    }
    return rc;
}

int ldap_link_bind(struct ldap_client *client, struct ldap_link *link, struct str dn,
                   struct str password)
{
    link->client = client;
    if (link->is_broken)
        close_link(link);
    if (!link->line)
        take_idle(link);
    if (link->line) {
        int rc = bind_again(link, dn, password);

        if (link->line && !link->is_broken)
            return rc;
    }
    return bind_anew(link, dn, password);
}

static void copy_values(struct ldap_link *link, LDAPMessage *message, const char *attribute,
                        struct arena *arena, struct ldap_entry *entry)
{
    const struct ldap_functions *ldap = &link->client->ldap;
    struct berval **values = ldap->get_values(link->line->handle, message, attribute);

    while (values && values[entry->value_count])
        entry->value_count++;
    entry->values = arena_take(arena, (entry->value_count + 1) * sizeof *entry->values);
    for (size_t i = 0; i < entry->value_count; i++)
        entry->values[i] = arena_copy(arena, str_of(values[i]->bv_val, values[i]->bv_len));
    if (values)
        ldap->free_values(values);
}

static struct ldap_entry *copy_entries(struct ldap_link *link, LDAPMessage *answer,
                                       const char *attribute, struct arena *arena)
{
    const struct ldap_functions *ldap = &link->client->ldap;
    struct ldap_entry *entries = NULL;

    for (LDAPMessage *message = ldap->first_entry(link->line->handle, answer); message;
         message = ldap->next_entry(link->line->handle, message)) {
        struct ldap_entry *entry = arena_take(arena, sizeof *entry);
        char *dn = ldap->get_dn(link->line->handle, message);
        entry->dn = arena_copy(arena, str_from_c(dn));
        ldap->free_text(dn);
        if (attribute)
            copy_values(link, message, attribute, arena, entry);
        entry->next = entries;
        entries = entry;
    }
    return entries;
}

int ldap_link_search(struct ldap_link *link, const struct ldap_question *question,
                     struct arena *arena, struct ldap_entry **out)
{
    static const int scopes[] = {LDAP_SCOPE_BASE, LDAP_SCOPE_ONELEVEL, LDAP_SCOPE_SUBTREE};
    const struct ldap_functions *ldap = &link->client->ldap;
    const char *attribute = question->attribute ? question->attribute : LDAP_NO_ATTRS;
    char *attributes[] = {(char *)(uintptr_t)attribute, NULL};
    LDAPMessage *answer = NULL;
    int id = 0;
    int code = LDAP_SUCCESS;
    int rc;

    *out = NULL;
    begin(link->line, link->client->settings.timeout_ms);
    rc = ldap->search(link->line->handle, arena_copy(arena, question->base).data,
                      scopes[question->depth], question->filter, attributes, 0, NULL, NULL, NULL, 0,
                      &id);
    if (rc == LDAP_SUCCESS)
        answer = await(link, id, &rc);
    if (answer)
        rc = ldap->parse_result(link->line->handle, answer, &code, NULL, NULL, NULL, NULL, 0);
    if (rc == LDAP_SUCCESS && code == LDAP_SUCCESS)
        *out = copy_entries(link, answer, question->attribute, arena);
    ldap->free_message(answer);
    if (rc != LDAP_SUCCESS)
        return fail(link, rc);
    link->is_busy = means_busy(code);
    if (link->client->settings.logs_requests)
        log_info("LDAP search", "base='%.*s' filter='%s' result='%s' found=%s",
                 STR_ARG(question->base), question->filter, ldap->why(code), *out ? "yes" : "no");
    if (code == LDAP_SUCCESS)
        return 0;
    snprintf(link->error, sizeof link->error, "%s", ldap->why(code));
    return code == LDAP_NO_SUCH_OBJECT || code == LDAP_INVALID_DN_SYNTAX ? ERR_NOT_FOUND
                                                                         : ERR_STOPPED;
}

/* ---- escaping ---- */

static char *put_hex(char *to, char byte)
{
    static const char digits[] = "0123456789abcdef";

    *to++ = '\\';
    *to++ = digits[(uint8_t)byte >> 4];
    *to++ = digits[(uint8_t)byte & 15];
    return to;
}

/* Bytes of `special`, and NUL, as a backslash and two digits, which both formats know. */
static struct str escape(struct arena *arena, struct str text, const char *special, bool is_name)
{
    char *out = arena_take(arena, 3 * text.len + 1);
    char *at = out;

    for (size_t i = 0; i < text.len; i++) {
        char byte = text.data[i];
        bool is_edge =
            is_name && ((byte == ' ' && (i == 0 || i + 1 == text.len)) || (byte == '#' && i == 0));
        if (byte == '\0' || is_edge || strchr(special, byte))
            at = put_hex(at, byte);
        else
            *at++ = byte;
    }
    return str_of(out, (size_t)(at - out));
}

struct str ldap_escape_filter(struct arena *arena, struct str text)
{
    return escape(arena, text, "*()\\", false);
}

struct str ldap_escape_name(struct arena *arena, struct str text)
{
    return escape(arena, text, "\"+,;<>=\\\n\r", true);
}
