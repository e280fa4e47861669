/* SPDX-License-Identifier: Apache-2.0 */
/* Its gRPC gateway speaks JSON: bytes are base64, 64-bit numbers are strings, a watch is a line for each answer. */
#include "cluster/etcd/etcd.h"

#include "base/array.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/url_secrets.h"
#include "cluster/net/door.h"
#include "io/http_client.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

/* A missing machine may not cost more when another one would answer. */
#define CONNECT_MS 1000U
/* A request that etcd has passed to a dead leader gets no answer, not even after the election. */
#define RESEND_MS 150U
#define RESEND_BYTES_MAX (64U << 10)
#define URL_MAX 512U
/* Only against nonsense: the largest answers are those that we ask for. */
#define ANSWER_MAX (64U << 20)

struct etcd {
    struct etcd_settings settings;
    struct http_client *http;
    uint32_t at;              /* the endpoint that is asked first */
    uint64_t last_request_ms; /* how long the last one took */
    char error[ETCD_ERROR_MAX];
    char refusal[ETCD_ERROR_MAX];
    json_t *authorization; /* the header with the token of that endpoint; NULL: not logged in */
};

static bool ask_for_member(void *context, struct ssl_ctx_st *ssl)
{
    (void)context;
    return tls_ask_for(ssl, DOOR_CLIENTS);
}

int etcd_new(const struct etcd_settings *settings, struct etcd **out, char error[ETCD_ERROR_MAX])
{
    const struct http_client_settings http = {
        .connect_ms = CONNECT_MS,
        .total_ms = settings->total_ms,
        .tls = settings->tls,
        .equip = settings->is_behind_door ? ask_for_member : NULL,
        .stops = settings->stops,
    };
    struct etcd *etcd;
    struct http_client *client;

    *out = NULL;
    if (settings->endpoint_count == 0) {
        snprintf(error, ETCD_ERROR_MAX, "no etcd endpoint is configured");
        return ERR_USAGE;
    }
    if (http_client_new(&http, &client, error) != 0)
        return ERR_USAGE;
    etcd = mem_alloc_zero(sizeof *etcd);
    etcd->settings = *settings;
    etcd->http = client;
    *out = etcd;
    return 0;
}

void etcd_free(struct etcd *etcd)
{
    if (!etcd)
        return;
    http_client_free(etcd->http);
    json_decref(etcd->authorization);
    mem_free(etcd);
}

const char *etcd_error(const struct etcd *etcd)
{
    return etcd->error;
}

const char *etcd_refusal(const struct etcd *etcd)
{
    return etcd->refusal;
}

/* ---- keys, values and numbers ---- */

json_t *etcd_bytes(struct str bytes)
{
    char *text = mem_alloc((bytes.len + 2) / 3 * 4 + 1);
    int len =
        EVP_EncodeBlock((unsigned char *)text, (const unsigned char *)bytes.data, (int)bytes.len);
    json_t *string = json_stringn_nocheck(text, (size_t)len);

    mem_free(text);
    return string;
}

json_t *etcd_number(uint64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%llu", (unsigned long long)number);
    return json_string(text);
}

struct str etcd_read_bytes(const json_t *object, const char *name)
{
    const json_t *string = json_object_get(object, name);
    const char *text = json_string_value(string);
    size_t len = json_string_length(string);
    char *bytes = mem_alloc(len / 4 * 3 + 4);
    int got = EVP_DecodeBlock((unsigned char *)bytes, (const unsigned char *)text, (int)len);

    /* OpenSSL counts what stands for the padding, too. */
    for (size_t i = len; got > 0 && i > 0 && text[i - 1] == '='; i--)
        got--;
    return str_of(bytes, got > 0 ? (size_t)got : 0);
}

uint64_t etcd_read_number(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text ? strtoull(text, NULL, 10) : 0;
}

uint64_t etcd_revision(const json_t *answer)
{
    return etcd_read_number(json_object_get(answer, "header"), "revision");
}

/* ---- requests ---- */

static void describe(const struct etcd *etcd, const char *call, char url[URL_MAX])
{
    snprintf(url, URL_MAX, "%s/v3/%s", etcd->settings.endpoints[etcd->at], call);
}

static void log_out(struct etcd *etcd)
{
    json_decref(etcd->authorization);
    etcd->authorization = NULL;
}

static void turn_to_next(struct etcd *etcd)
{
    log_out(etcd);
    etcd->at = (etcd->at + 1) % etcd->settings.endpoint_count;
}

/* Both mean that the revision is not there: it went by compaction, or with all of etcd's data. */
static bool is_revision_missing(const char *error)
{
    return strstr(error, "revision has been compacted") || strstr(error, "is a future revision");
}

/* Other errors come from the gateway, or say that the member cannot serve just now. */
static bool is_refusal(const json_t *body, const char *error)
{
    enum { CANCELLED = 1, DEADLINE_EXCEEDED = 4, UNAVAILABLE = 14 }; /* codes of gRPC */
    json_int_t code = json_integer_value(json_object_get(body, "code"));

    return (strstr(error, "etcdserver: ") || strstr(error, "auth: ")) && code != CANCELLED &&
           code != DEADLINE_EXCEEDED && code != UNAVAILABLE && !strstr(error, "learner");
}

static int read_answer(struct etcd *etcd, const struct http_reply *reply, json_t **answer)
{
    json_t *body = json_loadb(reply->body, reply->len, 0, NULL);
    /* etcd 3.6 has only the latter. */
    const char *error = json_string_value(
        json_object_get(body, json_object_get(body, "error") ? "error" : "message"));
    int rc = ERR_REFUSED;

    if (reply->status == 200 && json_is_object(body) && !error) {
        *answer = body;
        return 0;
    }
    if (error && is_revision_missing(error))
        rc = ERR_NOT_FOUND;
    else if (error && is_refusal(body, error))
        snprintf(etcd->refusal, sizeof etcd->refusal, "%s", error);
    snprintf(etcd->error, sizeof etcd->error, "%s: status %ld, %s",
             etcd->settings.endpoints[etcd->at], reply->status,
             error ? error : "the response is not etcd's JSON");
    url_secrets_hide_in(etcd->error, sizeof etcd->error);
    json_decref(body);
    return rc;
}

static int post_once(struct etcd *etcd, const char *call, struct str body, uint64_t timeout_ms,
                     json_t **answer)
{
    struct http_reply reply = {.most = ANSWER_MAX};
    char url[URL_MAX];
    const struct http_request request = {
        .url = url,
        .post = body,
        .total_ms = (uint32_t)timeout_ms,
        .headers = (const char *[]){json_string_value(etcd->authorization), NULL}};
    int rc;

    describe(etcd, call, url);
    rc = http_client_send(etcd->http, &request, &reply);
    if (rc == 0)
        rc = read_answer(etcd, &reply, answer);
    else
        snprintf(etcd->error, sizeof etcd->error, "%.100s: %.150s",
                 etcd->settings.endpoints[etcd->at], reply.error);
    url_secrets_hide_in(etcd->error, sizeof etcd->error);
    http_reply_fini(&reply);
    return rc;
}

/* Short tries get the first half of the time. An etcd that is just slow gets longer ones, or a single one. */
static int post(struct etcd *etcd, const char *call, struct str body, json_t **answer)
{
    bool resends = etcd->settings.resends && body.len <= RESEND_BYTES_MAX;
    uint64_t short_ms = RESEND_MS + 4 * etcd->last_request_ms;
    uint64_t total_ms = etcd->settings.total_ms;
    uint64_t began_ms = clock_mono_ms();
    uint64_t spent_ms = 0;
    bool has_timed_out;
    int rc;

    do {
        uint64_t end_ms =
            resends && spent_ms + short_ms <= total_ms / 2 ? spent_ms + short_ms : total_ms;
        rc = post_once(etcd, call, body, end_ms - spent_ms, answer);
        spent_ms = clock_mono_ms() - began_ms;
        has_timed_out = rc == ERR_REFUSED && spent_ms + 1 >= end_ms; /* libcurl rounds, too */
    } while (has_timed_out && spent_ms + 1 < total_ms);
    etcd->last_request_ms = spent_ms;
    return rc;
}

static int log_in(struct etcd *etcd)
{
    const struct etcd_login *login = &etcd->settings.login;
    json_t *answer = NULL;
    const char *token;
    json_t *request;
    char *body;
    int rc;

    if (!login->user || etcd->authorization)
        return 0;
    request = json_pack("{s:s, s:s?}", "name", login->user, "password", login->password);
    body = json_dumps(request, JSON_COMPACT);
    rc = post(etcd, "auth/authenticate", str_from_c(body), &answer);
    token = json_string_value(json_object_get(answer, "token"));
    if (token)
        etcd->authorization = json_sprintf("Authorization: %s", token);
    json_decref(answer);
    json_decref(request);
    free(body);
    return rc;
}

static int ask_one(struct etcd *etcd, const char *call, struct str body, json_t **answer)
{
    int rc = log_in(etcd);

    if (rc == 0)
        rc = post(etcd, call, body, answer);
    if (rc != ERR_REFUSED || !strstr(etcd->error, "invalid auth token"))
        return rc;
    log_out(etcd); /* it has expired */
    rc = log_in(etcd);
    return rc == 0 ? post(etcd, call, body, answer) : rc;
}

int etcd_ask(struct etcd *etcd, const char *call, json_t *request, json_t **answer)
{
    char *body = json_dumps(request, JSON_COMPACT);
    char telling[ETCD_ERROR_MAX] = "";
    int rc = ERR_REFUSED;

    *answer = NULL;
    etcd->refusal[0] = '\0';
    json_decref(request);
    for (uint32_t i = 0; i < etcd->settings.endpoint_count && rc == ERR_REFUSED; i++) {
        if (i > 0)
            turn_to_next(etcd);
        rc = ask_one(etcd, call, str_from_c(body), answer);
        if (etcd->refusal[0] != '\0' && telling[0] == '\0')
            memcpy(telling, etcd->error, sizeof telling);
    }
    if (rc == ERR_REFUSED)
        turn_to_next(etcd);
    else
        etcd->refusal[0] = '\0';
    if (etcd->refusal[0] != '\0') /* a refusal says more than a later endpoint that is down */
        memcpy(etcd->error, telling, sizeof telling);
    free(body);
    return rc;
}

int etcd_tell(struct etcd *etcd, const char *call, json_t *request)
{
    json_t *answer;
    int rc = etcd_ask(etcd, call, request, &answer);

    json_decref(answer);
    return rc;
}

/* ---- the watch ---- */

struct watching {
    const struct etcd_watch *watch;
    char *line; /* heap: what came of the next answer */
    size_t len;
    size_t capacity;
    int end; /* 0: it goes on */
};

static void read_events(struct watching *watching, const json_t *result)
{
    const json_t *event;
    size_t i;

    json_array_foreach(json_object_get(result, "events"), i, event)
    {
        if (!json_object_get(event, "type")) /* else "DELETE" */
            watching->watch->put(watching->watch->context, json_object_get(event, "kv"));
    }
}

static void read_line(struct watching *watching, struct str line)
{
    json_t *answer = json_loadb(line.data, line.len, 0, NULL);
    const json_t *result = json_object_get(answer, "result");

    if (json_is_true(json_object_get(result, "canceled")))
        watching->end =
            etcd_read_number(result, "compact_revision") > 0 ? ERR_NOT_FOUND : ERR_REFUSED;
    else if (result)
        read_events(watching, result);
    else if (line.len > 0)
        watching->end = ERR_REFUSED;
    json_decref(answer);
}

static void keep(struct watching *watching, struct str bytes)
{
    if (bytes.len == 0)
        return;
    ARRAY_RESERVE(watching->line, watching->capacity, watching->len + bytes.len, 0);
    memcpy(watching->line + watching->len, bytes.data, bytes.len);
    watching->len += bytes.len;
}

static bool on_bytes(void *context, struct str bytes)
{
    struct watching *watching = context;
    const char *newline;

    while (watching->end == 0 && bytes.len > 0 &&
           (newline = memchr(bytes.data, '\n', bytes.len)) != NULL) {
        size_t len = (size_t)(newline - bytes.data);
        keep(watching, str_of(bytes.data, len));
        read_line(watching, str_of(watching->line, watching->len));
        watching->len = 0;
        bytes = str_of(newline + 1, bytes.len - len - 1);
    }
    if (watching->end == 0)
        keep(watching, bytes);
    return watching->end == 0 && watching->len <= ANSWER_MAX;
}

static bool on_second(void *context)
{
    const struct watching *watching = context;
    return watching->watch->goes_on(watching->watch->context);
}

/* Without "fragment" the gateway would give all that is waiting as one answer, whatever its size. */
static char *watch_request(const struct etcd_watch *watch)
{
    json_t *request =
        json_pack("{s:{s:o, s:o, s:o, s:b, s:[s]}}", "create_request", "key",
                  etcd_bytes(watch->first), "range_end", etcd_bytes(watch->end), "start_revision",
                  etcd_number(watch->revision), "fragment", 1, "filters", "NODELETE");
    char *text = json_dumps(request, JSON_COMPACT);

    json_decref(request);
    return text;
}

int etcd_watch(struct etcd *etcd, const struct etcd_watch *watch)
{
    struct watching watching = {.watch = watch};
    struct http_reply reply = {.most = 0};
    char url[URL_MAX];
    char *body = watch_request(watch);
    int rc = log_in(etcd);
    const struct http_request request = {
        .url = url,
        .post = str_from_c(body),
        .headers = (const char *[]){json_string_value(etcd->authorization), NULL},
        .is_endless = true,
        .arrived = on_bytes,
        .goes_on = on_second,
        .context = &watching,
    };

    describe(etcd, "watch", url);
    if (rc == 0 && http_client_send(etcd->http, &request, &reply) != 0)
        snprintf(etcd->error, sizeof etcd->error, "%.100s: %.150s",
                 etcd->settings.endpoints[etcd->at], reply.error);
    url_secrets_hide_in(etcd->error, sizeof etcd->error);
    turn_to_next(etcd);
    http_reply_fini(&reply);
    mem_free(watching.line);
    free(body);
    return watching.end == ERR_NOT_FOUND ? ERR_NOT_FOUND : ERR_REFUSED;
}
