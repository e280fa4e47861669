/* SPDX-License-Identifier: Apache-2.0 */
/* libcurl, loaded by the first client: it brings thirty libraries, and a broker that asks nobody starts without them. */
#include "io/http_client.h"

#include "base/clock.h"
#include "base/descriptors.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "io/http_connect.h"
#include "io/http_errors.h"
#include "io/http_signed.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <strings.h>

#define LIBRARY "libcurl.so.4"
#define IDLE_MAX 16U
#define REDIRECTS_MAX 5U
#define STALL_BYTES_PER_S 100L

struct curl_functions {
    typeof(curl_global_init) *global_init;
    typeof(curl_easy_init) *init;
    typeof(curl_easy_setopt) *set;
    typeof(curl_easy_perform) *perform;
    typeof(curl_easy_getinfo) *get;
    typeof(curl_easy_strerror) *why;
    typeof(curl_easy_cleanup) *cleanup;
    typeof(curl_easy_header) *header;
};

struct http_client {
    struct curl_functions curl;
    struct http_client_settings settings;
    pthread_mutex_t mutex;
    CURL *idle[IDLE_MAX]; /* under the mutex: each with its open connections */
    uint32_t idle_count;
};

/* ---- the library ---- */

static int load(struct curl_functions *curl, char *error)
{
    /* Never unloaded: its own libraries do not take that well. */
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
    const struct {
        const char *name;
        void *to;
    } functions[] = {
        {"curl_global_init", &curl->global_init}, {"curl_easy_init", &curl->init},
        {"curl_easy_setopt", &curl->set},         {"curl_easy_perform", &curl->perform},
        {"curl_easy_getinfo", &curl->get},        {"curl_easy_strerror", &curl->why},
        {"curl_easy_cleanup", &curl->cleanup},    {"curl_easy_header", &curl->header},
    };

    for (size_t i = 0; i < ARRAY_LEN(functions); i++) {
        void *function = library ? dlsym(library, functions[i].name) : NULL;
        if (!function) {
            snprintf(error, HTTP_ERROR_MAX, "%s cannot be loaded (package libcurl4): %s", LIBRARY,
                     dlerror());
            return ERR_USAGE;
        }
        memcpy(functions[i].to, &function, sizeof function);
    }
    return curl->global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? 0 : ERR_USAGE;
}

int http_client_new(const struct http_client_settings *settings, struct http_client **out,
                    char error[HTTP_ERROR_MAX])
{
    struct http_client *client = mem_alloc_zero(sizeof *client);
    int rc = load(&client->curl, error);

    *out = NULL;
    if (rc != 0) {
        mem_free(client);
        return rc;
    }
    client->settings = *settings;
    client->settings.tls.ca_cache = tls_ca_cache_new();
    pthread_mutex_init(&client->mutex, NULL);
    *out = client;
    return 0;
}

void http_client_free(struct http_client *client)
{
    if (!client)
        return;
    while (client->idle_count > 0)
        client->curl.cleanup(client->idle[--client->idle_count]);
    tls_ca_cache_free(client->settings.tls.ca_cache);
    pthread_mutex_destroy(&client->mutex);
    mem_free(client);
}

/* ---- one request ---- */

/* A request under way. */
struct exchange {
    const struct http_client *client;
    const struct http_request *request;
    struct http_reply *reply;
    char tls_error[TLS_ERROR_MAX]; /* why a file of the options cannot be used, or "" */
};

static size_t on_body(char *data, size_t size, size_t count, void *context)
{
    const struct exchange *exchange = context;
    const struct http_request *request = exchange->request;
    struct http_reply *reply = exchange->reply;
    size_t more = size * count;

    if (request->arrived)
        return request->arrived(request->context, str_of(data, more)) ? more : 0;
    if (reply->len + more > reply->most)
        return 0; /* ends the request */
    reply->body = mem_resize(reply->body, reply->len + more + 1);
    memcpy(reply->body + reply->len, data, more);
    reply->len += more;
    reply->body[reply->len] = '\0';
    return more;
}

static bool is_wanted(void *context)
{
    const struct exchange *exchange = context;
    const struct http_request *request = exchange->request;
    const _Atomic bool *stops = exchange->client->settings.stops;

    return !(stops && atomic_load(stops)) &&
           (!request->goes_on || request->goes_on(request->context));
}

/* libcurl calls it about once a second. Not 0: give up. */
static int on_progress(void *context, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
    (void)a;
    (void)b;
    (void)c;
    (void)d;
    return !is_wanted(context);
}

/* Does the owner's function alone say whom to trust? */
static bool has_own_trust(const struct http_client_settings *settings)
{
    return settings->equip && !settings->tls.ca_file;
}

static CURLcode equip(CURL *handle, void *ssl, void *context)
{
    struct exchange *exchange = context;
    const struct http_client_settings *settings = &exchange->client->settings;

    (void)handle;
    if (!has_own_trust(settings) &&
        tls_client_equip(&settings->tls, NULL, ssl, exchange->tls_error) != 0)
        return CURLE_SSL_CERTPROBLEM;
    if (settings->equip && !settings->equip(settings->equip_context, ssl))
        return CURLE_SSL_CERTPROBLEM;
    return CURLE_OK;
}

/* libcurl loads no file itself. It only compares the certificate with the host of the URL. */
static void set_tls(const struct http_client *client, CURL *handle)
{
    const struct curl_functions *curl = &client->curl;
    const struct http_client_settings *settings = &client->settings;
    bool verifies = !settings->tls.trusts_anyone;
    bool verifies_host = verifies && !settings->tls.server_name && !has_own_trust(settings);

    curl->set(handle, CURLOPT_CAINFO, NULL);
    curl->set(handle, CURLOPT_CAPATH, NULL);
    /* libcurl would keep the first connection's authorities for a day, although their file changes. */
    curl->set(handle, CURLOPT_CA_CACHE_TIMEOUT, 0L);
    /* A resumed session would skip the check of a certificate that has expired or was revoked since. */
    curl->set(handle, CURLOPT_SSL_SESSIONID_CACHE, 0L);
    curl->set(handle, CURLOPT_SSL_VERIFYPEER, verifies ? 1L : 0L);
    curl->set(handle, CURLOPT_SSL_VERIFYHOST, verifies_host ? 2L : 0L);
    curl->set(handle, CURLOPT_SSL_CTX_FUNCTION, equip);
    if (settings->equip) /* else libcurl's own protocol names would come, too */
        curl->set(handle, CURLOPT_SSL_ENABLE_ALPN, 0L);
}

static CURL *new_handle(struct http_client *client)
{
    const struct curl_functions *curl = &client->curl;
    CURL *handle = curl->init();
    const struct http_client_settings *settings = &client->settings;

    if (!handle)
        return NULL;
    curl->set(handle, CURLOPT_NOSIGNAL, 1L); /* signals are the main thread's */
    /* A restarted pod has a new address, and libcurl would try the old one for a minute. */
    curl->set(handle, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
    curl->set(handle, CURLOPT_PROTOCOLS_STR, "http,https");
    /* These two keep libcurl from looking at the environment. */
    curl->set(handle, CURLOPT_PROXY, settings->proxy ? settings->proxy : "");
    curl->set(handle, CURLOPT_NOPROXY,
              settings->proxy_exclusions ? settings->proxy_exclusions : "");
    curl->set(handle, CURLOPT_WRITEFUNCTION, on_body);
    curl->set(handle, CURLOPT_NOPROGRESS, 0L);
    curl->set(handle, CURLOPT_XFERINFOFUNCTION, on_progress);
    set_tls(client, handle);
    return handle;
}

static CURL *take_handle(struct http_client *client)
{
    CURL *handle = NULL;

    pthread_mutex_lock(&client->mutex);
    if (client->idle_count > 0)
        handle = client->idle[--client->idle_count];
    pthread_mutex_unlock(&client->mutex);
    return handle ? handle : new_handle(client);
}

static void give_handle(struct http_client *client, CURL *handle)
{
    pthread_mutex_lock(&client->mutex);
    if (client->idle_count < IDLE_MAX) {
        client->idle[client->idle_count++] = handle;
        handle = NULL;
    }
    pthread_mutex_unlock(&client->mutex);
    if (handle)
        client->curl.cleanup(handle);
}

/* The handle may come from another request: each option is set every time. */
static void describe(CURL *handle, struct exchange *exchange)
{
    const struct curl_functions *curl = &exchange->client->curl;
    const struct http_request *request = exchange->request;

    curl->set(handle, CURLOPT_URL, request->url);
    curl->set(handle, CURLOPT_UNIX_SOCKET_PATH, request->socket);
    curl->set(handle, CURLOPT_CUSTOMREQUEST, request->method);
    curl->set(handle, CURLOPT_WRITEDATA, exchange);
    curl->set(handle, CURLOPT_XFERINFODATA, exchange);
    curl->set(handle, CURLOPT_SSL_CTX_DATA, exchange);
    if (request->post.data) {
        curl->set(handle, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->post.len);
        curl->set(handle, CURLOPT_POSTFIELDS, request->post.data);
    } else {
        curl->set(handle, CURLOPT_HTTPGET, 1L);
    }
}

static CURLcode perform(CURL *handle, struct exchange *exchange, long *os_error)
{
    const struct http_client_settings *settings = &exchange->client->settings;
    const struct http_request *request = exchange->request;
    uint32_t total_ms = request->total_ms ? request->total_ms : settings->total_ms;
    const struct http_connect how = {
        .set = exchange->client->curl.set,
        .perform = exchange->client->curl.perform,
        .connect_ms = settings->connect_ms ? settings->connect_ms : settings->total_ms,
        .total_ms = request->is_endless ? 0 : total_ms,
        .silence_ms = settings->silence_ms,
        .user = settings->is_client ? DESCRIPTOR_CLIENT : DESCRIPTOR_OWN,
        .goes_on = is_wanted,
        .context = exchange,
    };

    return http_connect_and_perform(handle, &how, os_error);
}

/* libcurl only reads the list, so it can point to the caller's lines. For mem_free. */
static struct curl_slist *list_headers(const char *const *lines)
{
    struct curl_slist *list;
    size_t count = 0;

    while (lines && lines[count])
        count++;
    list = count > 0 ? mem_alloc(count * sizeof *list) : NULL;
    for (size_t i = 0; i < count; i++)
        list[i] =
            (struct curl_slist){(char *)(uintptr_t)lines[i], i + 1 < count ? &list[i + 1] : NULL};
    return list;
}

/* A libcurl without these signatures would send the secret as a password. */
static void sign_for_aws(const struct curl_functions *curl, CURL *handle, const char *scope,
                         const char *key_id, const char *secret)
{
    if (curl->set(handle, CURLOPT_AWS_SIGV4, scope) != CURLE_OK)
        return;
    curl->set(handle, CURLOPT_USERNAME, key_id);
    curl->set(handle, CURLOPT_PASSWORD, secret);
}

static void set_signing(const struct curl_functions *curl, CURL *handle,
                        const struct http_signed *signing)
{
    sign_for_aws(curl, handle, signing->scope, signing->key_id, signing->secret);
    curl->set(handle, CURLOPT_LOW_SPEED_LIMIT, STALL_BYTES_PER_S);
    curl->set(handle, CURLOPT_LOW_SPEED_TIME, (long)signing->stall_s);
    /* libcurl may hash the body of the handle's last request, even for a GET. */
    curl->set(handle, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)0);
    curl->set(handle, CURLOPT_POSTFIELDS, "");
}

static void copy_header(const struct curl_functions *curl, CURL *handle, const char *name,
                        char *out, size_t capacity)
{
    struct curl_header *header;
    bool is_there = curl->header(handle, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK;

    snprintf(out, capacity, "%s", is_there ? header->value : "");
}

/* Nothing in libcurl's code for a failure tells that it was the proxy's. With exclusions, a request may not have used it. */
static void explain_failure(const struct exchange *exchange, CURLcode code, long os_error,
                            long tunnel_status)
{
    const struct http_client *client = exchange->client;
    const char *exclusions = client->settings.proxy_exclusions;
    bool has_proxy = client->settings.proxy && !(exclusions && exclusions[0]);
    const char *why =
        exchange->tls_error[0] ? exchange->tls_error : http_error_text(code, os_error);
    struct http_reply *reply = exchange->reply;

    reply->is_untrusted = code == CURLE_PEER_FAILED_VERIFICATION;
    if (tunnel_status >= 300)
        snprintf(reply->error, sizeof reply->error, "the proxy answers with status %ld; check %s",
                 tunnel_status,
                 tunnel_status == 407 ? "its user and password" : "that it may reach the server");
    else if (has_proxy && code == CURLE_COULDNT_CONNECT)
        snprintf(reply->error, sizeof reply->error, "cannot reach the proxy: %.200s", why);
    else
        snprintf(reply->error, sizeof reply->error, "%.250s", why ? why : client->curl.why(code));
}

/* `signing` may be NULL. If the answer is a redirect, `*location` gets its absolute URL, for str_free. */
static int send_once(struct http_client *client, const struct http_request *request,
                     struct http_signed *signing, struct http_reply *reply, struct str *location)
{
    const struct curl_functions *curl = &client->curl;
    struct exchange exchange = {client, request, reply, ""};
    CURL *handle = take_handle(client);
    CURLcode code = CURLE_FAILED_INIT;
    long os_error = 0;
    long tunnel_status = 0;

    if (handle) {
        struct curl_slist *headers = list_headers(request->headers);
        const char *url = NULL;
        if (signing)
            set_signing(curl, handle, signing);
        describe(handle, &exchange);
        curl->set(handle, CURLOPT_HTTPHEADER, headers);
        if (client->settings.aws.scope)
            sign_for_aws(curl, handle, client->settings.aws.scope, client->settings.aws.key_id,
                         client->settings.aws.secret);
        code = perform(handle, &exchange, &os_error);
        mem_free(headers);
        curl->get(handle, CURLINFO_REDIRECT_URL, &url);
        if (code == CURLE_OK && url)
            *location = str_dup(str_from_c(url));
        curl->get(handle, CURLINFO_RESPONSE_CODE, &reply->status);
        curl->get(handle, CURLINFO_HTTP_CONNECTCODE, &tunnel_status);
        if (os_error == 0)
            curl->get(handle, CURLINFO_OS_ERRNO, &os_error);
        if (signing) {
            copy_header(curl, handle, "ETag", signing->etag, sizeof signing->etag);
            copy_header(curl, handle, "Date", signing->date, sizeof signing->date);
            copy_header(curl, handle, "Retry-After", signing->retry_after,
                        sizeof signing->retry_after);
        }
        give_handle(client, handle);
    }
    if (code == CURLE_OK)
        return 0;
    explain_failure(&exchange, code, os_error, tunnel_status);
    return ERR_REFUSED;
}

int http_client_send_signed(struct http_client *client, const struct http_request *request,
                            struct http_signed *signing, struct http_reply *reply)
{
    struct str location = {0};
    int rc = send_once(client, request, signing, reply, &location);

    str_free(location);
    return rc;
}

/* ---- redirects ----
 *
 * libcurl could follow them, but it has one list of protocols for all steps, which would allow HTTP after HTTPS. */

static bool is_https(const char *url)
{
    return strncasecmp(url, "https://", strlen("https://")) == 0;
}

/* Returns why the redirect must not be followed, or NULL. */
static const char *check_redirect(enum http_redirects rule, const char *from, const char *to,
                                  unsigned count)
{
    if (count > REDIRECTS_MAX)
        return "too many redirects";
    if (!is_https(to) && (rule == REDIRECTS_TO_HTTPS || is_https(from)))
        return "a redirect to an address without HTTPS is not followed";
    return NULL;
}

int http_client_send(struct http_client *client, const struct http_request *request,
                     struct http_reply *reply)
{
    const struct http_client_settings *settings = &client->settings;
    uint32_t total_ms = request->total_ms ? request->total_ms : settings->total_ms;
    uint64_t began_ms = clock_mono_ms();
    struct http_request step = *request;
    struct str followed = {0}; /* holds step.url after a redirect */
    struct str location = {0};
    int rc = send_once(client, &step, NULL, reply, &location);

    for (unsigned count = 1; location.data && settings->redirects != REDIRECTS_NONE; count++) {
        const char *why = check_redirect(settings->redirects, step.url, location.data, count);
        uint64_t spent_ms = clock_mono_ms() - began_ms;
        if (why) {
            snprintf(reply->error, sizeof reply->error, "%s", why);
            rc = ERR_REFUSED;
            break;
        }
        str_free(followed);
        followed = location;
        location = (struct str){0};
        step.url = followed.data;
        if (total_ms > 0)
            step.total_ms = spent_ms < total_ms ? total_ms - (uint32_t)spent_ms : 1;
        /* Only these two repeat a POST (RFC 9110, 15.4). */
        if (reply->status != 307 && reply->status != 308)
            step.post = (struct str){0};
        http_reply_fini(reply);
        reply->len = 0;
        rc = send_once(client, &step, NULL, reply, &location);
    }
    str_free(followed);
    str_free(location);
    return rc;
}

void http_reply_fini(struct http_reply *reply)
{
    mem_free(reply->body);
    reply->body = NULL;
}
