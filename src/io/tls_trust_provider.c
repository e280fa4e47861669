/* SPDX-License-Identifier: Apache-2.0 */
/* The server answers {"certificates": [{"id": ID, "path": PATH}, ...]}, and has each PEM file at URL/PATH. As in RabbitMQ, a
 * certificate is downloaded once for its id. */
#include "io/tls_trust_provider.h"

#include "base/chore.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

#include <jansson.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>

#define LIST_MAX_BYTES (64U << 20)
#define CERTIFICATE_MAX_BYTES (256U << 10)
#define NUMBER_TEXT_MAX 24U
#define STATUS_OK 200

struct trust_provider {
    struct trust_provider_settings settings;
    struct http_client *client;
    struct chore chore; /* `run` is NULL if there is no thread */
    bool has_waited;    /* Only the chore's thread uses this. */
    _Atomic bool stops;
    _Atomic uint32_t version;
    pthread_mutex_t
        refreshing; /* Visitors do not take this one, so they never wait for the server. */
    pthread_mutex_t visiting;
    json_t *certificates; /* PEM texts by id; a change needs both mutexes */
};

static X509 *parse_certificate(const char *pem)
{
    BIO *text = BIO_new_mem_buf(pem, -1);
    X509 *certificate = text ? PEM_read_bio_X509(text, NULL, NULL, NULL) : NULL;

    BIO_free(text);
    ERR_clear_error();
    return certificate;
}

/* ---- the list ---- */

/* Returns false if the entry is invalid. */
static bool add_path(json_t *paths, const json_t *entry)
{
    const json_t *id = json_object_get(entry, "id");
    json_t *path = json_object_get(entry, "path");
    char number[NUMBER_TEXT_MAX];

    (void)snprintf(number, sizeof number, "%" JSON_INTEGER_FORMAT, json_integer_value(id));
    return json_is_string(path) &&
           json_object_set(paths, json_is_integer(id) ? number : json_string_value(id), path) == 0;
}

/* Returns the paths by id, or NULL if the document is invalid. */
static json_t *parse_list(const struct http_reply *reply)
{
    json_t *document = json_loadb(reply->body, reply->len, 0, NULL);
    const json_t *entries = json_object_get(document, "certificates");
    json_t *paths = json_is_array(entries) ? json_object() : NULL;

    /* One bad entry must not keep the other changes out, since a removal revokes a client. */
    for (size_t i = 0; i < json_array_size(entries); i++)
        if (!add_path(paths, json_array_get(entries, i)))
            log_warn_rarely(
                "an entry of the trust store's list is ignored; give it an id and a path",
                "index=%zu", i);
    json_decref(document);
    return paths;
}

static json_t *download_list(const struct trust_provider *self, char error[HTTP_ERROR_MAX])
{
    struct http_reply reply = {.most = LIST_MAX_BYTES};
    json_t *paths = NULL;

    if (http_client_ask(self->client, self->settings.url, NULL, &reply) != 0) {
        memcpy(error, reply.error, HTTP_ERROR_MAX);
    } else if (reply.status != STATUS_OK) {
        (void)snprintf(error, HTTP_ERROR_MAX, "the server answers with the status %ld",
                       reply.status);
    } else {
        paths = parse_list(&reply);
        if (!paths)
            (void)snprintf(error, HTTP_ERROR_MAX,
                           "the answer is no JSON object with a list 'certificates'");
    }
    http_reply_fini(&reply);
    return paths;
}

/* ---- the certificates ---- */

/* `pem` NULL removes the certificate. */
static void set_certificate(struct trust_provider *self, const char *id, const char *pem)
{
    pthread_mutex_lock(&self->visiting);
    if (pem)
        json_object_set_new(self->certificates, id, json_string_nocheck(pem));
    else
        json_object_del(self->certificates, id);
    self->version++;
    pthread_mutex_unlock(&self->visiting);
}

static void remove_unlisted(struct trust_provider *self, const json_t *paths)
{
    for (void *at = json_object_iter(self->certificates); at;) {
        const char *id = json_object_iter_key(at);

        at = json_object_iter_next(self->certificates, at);
        if (!json_object_get(paths, id))
            set_certificate(self, id, NULL);
    }
}

/* The caller frees the URL. */
static char *join_url(const char *base, const char *path)
{
    size_t base_len = strlen(base);
    size_t size = base_len + strlen(path) + sizeof "/";
    char *url = mem_alloc(size);

    while (base_len > 0 && base[base_len - 1] == '/')
        base_len--;
    (void)snprintf(url, size, "%.*s/%s", (int)base_len, base, path + strspn(path, "/"));
    return url;
}

static void keep_certificate(struct trust_provider *self, const char *id,
                             const struct http_reply *reply)
{
    X509 *certificate =
        reply->status == STATUS_OK && reply->body ? parse_certificate(reply->body) : NULL;

    if (certificate)
        set_certificate(self, id, reply->body);
    else
        log_warn_rarely("the trust store's server has no PEM certificate for an entry of its list; "
                        "correct the entry",
                        "id='%s' status=%ld", id, reply->status);
    X509_free(certificate);
}

/* A request without an answer ends the round, because each further one might wait for its timeout, too. */
static int download_new(struct trust_provider *self, json_t *paths, char error[HTTP_ERROR_MAX])
{
    int rc = 0;

    for (void *at = json_object_iter(paths); at && rc == 0 && !self->stops;
         at = json_object_iter_next(paths, at)) {
        struct http_reply reply = {.most = CERTIFICATE_MAX_BYTES};
        const char *id = json_object_iter_key(at);
        char *url;

        if (json_object_get(self->certificates, id))
            continue;
        url = join_url(self->settings.url, json_string_value(json_object_iter_value(at)));
        rc = http_client_ask(self->client, url, NULL, &reply);
        if (rc == 0)
            keep_certificate(self, id, &reply);
        else
            (void)snprintf(error, HTTP_ERROR_MAX, "certificate '%.60s': %.170s", id, reply.error);
        http_reply_fini(&reply);
        mem_free(url);
    }
    return rc;
}

int trust_provider_refresh(struct trust_provider *self, char error[HTTP_ERROR_MAX])
{
    int rc = ERR_REFUSED;
    json_t *paths;

    pthread_mutex_lock(&self->refreshing);
    paths = download_list(self, error);
    if (paths) {
        remove_unlisted(self, paths);
        rc = download_new(self, paths, error);
    }
    pthread_mutex_unlock(&self->refreshing);
    json_decref(paths);
    return rc;
}

uint32_t trust_provider_version(const struct trust_provider *self)
{
    return self->version;
}

void trust_provider_visit(struct trust_provider *self, trusted_certificate_visitor *visit,
                          void *context)
{
    pthread_mutex_lock(&self->visiting);
    for (void *at = json_object_iter(self->certificates); at;
         at = json_object_iter_next(self->certificates, at)) {
        X509 *certificate = parse_certificate(json_string_value(json_object_iter_value(at)));

        if (certificate)
            visit(context, json_object_iter_key(at), certificate);
        X509_free(certificate);
    }
    pthread_mutex_unlock(&self->visiting);
}

/* ---- life ---- */

static void refresh_or_log(struct trust_provider *self)
{
    char error[HTTP_ERROR_MAX];

    if (trust_provider_refresh(self, error) != 0 && !self->stops)
        log_error("cannot refresh the trust store, so its known certificates stay in use; check "
                  "trust_store.url",
                  "error=\"%s\"", error);
}

static uint32_t refresh_periodically(void *context)
{
    struct trust_provider *self = context;

    if (self->has_waited)
        refresh_or_log(self);
    self->has_waited = true;
    return (uint32_t)MIN(self->settings.interval_s * UINT64_C(1000), (uint64_t)INT32_MAX);
}

static int start_thread(struct trust_provider *self, char error[HTTP_ERROR_MAX])
{
    int rc;

    self->chore =
        (struct chore){.name = "trust-store", .run = refresh_periodically, .context = self};
    rc = chore_start(&self->chore);
    if (rc != 0) {
        self->chore.run = NULL;
        (void)snprintf(error, HTTP_ERROR_MAX, "cannot start a thread: %s", err_text(rc));
    }
    return rc;
}

int trust_provider_start(const struct trust_provider_settings *settings,
                         struct trust_provider **out, char error[HTTP_ERROR_MAX])
{
    struct trust_provider *self = mem_alloc_zero(sizeof *self);
    const struct http_client_settings client = {.total_ms = settings->timeout_ms,
                                                .tls = settings->tls,
                                                .redirects = REDIRECTS_NO_DOWNGRADE,
                                                .stops = &self->stops};
    int rc = http_client_new(&client, &self->client, error);

    self->settings = *settings;
    self->certificates = json_object();
    pthread_mutex_init(&self->refreshing, NULL);
    pthread_mutex_init(&self->visiting, NULL);
    if (rc == 0)
        refresh_or_log(self);
    if (rc == 0 && settings->interval_s > 0)
        rc = start_thread(self, error);
    *out = rc == 0 ? self : NULL;
    if (rc != 0)
        trust_provider_stop(self);
    return rc;
}

void trust_provider_stop(struct trust_provider *self)
{
    if (!self)
        return;
    self->stops = true;
    if (self->chore.run)
        chore_stop(&self->chore);
    http_client_free(self->client);
    json_decref(self->certificates);
    pthread_mutex_destroy(&self->refreshing);
    pthread_mutex_destroy(&self->visiting);
    mem_free(self);
}
