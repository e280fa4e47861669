/* SPDX-License-Identifier: Apache-2.0 */
/* Questions as forms; answers "allow", "allow TAG TAG", "deny" or "deny REASON". All else is no answer. */
#include "auth/backend/backend_http.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/text.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#define REPLY_MAX 65536U

struct http_backend {
    struct auth_backend base;
    bool posts;
    struct http_backend_settings settings;
    struct http_client *client;
};

/* ---- the question ---- */

static char *put_escaped(char *to, struct str text)
{
    static const char digits[] = "0123456789ABCDEF";

    for (size_t i = 0; i < text.len; i++) {
        uint8_t byte = (uint8_t)text.data[i];
        uint8_t letter = byte | 0x20;
        if ((letter >= 'a' && letter <= 'z') || (byte >= '0' && byte <= '9') ||
            (byte != '\0' && strchr("-_.~", byte))) {
            *to++ = (char)byte;
            continue;
        }
        *to++ = '%';
        *to++ = digits[byte >> 4];
        *to++ = digits[byte & 15];
    }
    return to;
}

struct field {
    const char *name;
    struct str value;
};

static void put(char **at, const char *text)
{
    (void)str_place(str_from_c(text), at);
}

/* "name=value&...", behind `begin` and what joins them. The caller's. */
static char *make_form(const char *begin, const char *joint, const struct field *fields,
                       size_t count)
{
    size_t len = strlen(begin) + strlen(joint) + 1;
    char *form;
    char *at;

    for (size_t i = 0; i < count; i++)
        len += strlen(fields[i].name) + 2 + 3 * fields[i].value.len;
    form = mem_alloc(len);
    at = form;
    put(&at, begin);
    put(&at, joint);
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            *at++ = '&';
        put(&at, fields[i].name);
        put(&at, "=");
        at = put_escaped(at, fields[i].value);
    }
    *at = '\0';
    return form;
}

#define FIELDS_MAX 10U

/* Fills `fields` and returns their number. The names are RabbitMQ's. */
static size_t list_fields(const struct question *question, struct field fields[FIELDS_MAX])
{
    bool is_login = question->kind == QUESTION_LOGIN;
    bool is_topic = question->kind == QUESTION_TOPIC;
    size_t count = 0;

#define FIELD(name, value) fields[count++] = (struct field){name, value}
    FIELD("username", question->user);
    if (is_login && question->password.data)
        FIELD("password", question->password);
    if (!is_login || question->vhost.len > 0)
        FIELD("vhost", question->vhost);
    if (question->kind == QUESTION_VHOST)
        FIELD("ip", question->address);
    if (question->kind == QUESTION_RESOURCE || is_topic) {
        FIELD("resource", question->resource);
        FIELD("name", question->name);
        FIELD("permission", str_from_c(permission_name(question->permission)));
    }
    if (!is_login)
        FIELD("tags", question->tags);
    if (is_topic) {
        FIELD("routing_key", question->routing_key);
        FIELD("variable_map.username", question->user);
        FIELD("variable_map.vhost", question->vhost);
    }
    if (question->client_id.len > 0)
        FIELD(is_topic ? "variable_map.client_id" : "client_id", question->client_id);
#undef FIELD
    return count;
}

static const char *url_of(const struct http_backend_settings *settings, enum question_kind kind)
{
    const char *const urls[] = {
        [QUESTION_LOGIN] = settings->user_url,
        [QUESTION_VHOST] = settings->vhost_url,
        [QUESTION_RESOURCE] = settings->resource_url,
        [QUESTION_TOPIC] = settings->topic_url,
    };
    return urls[kind];
}

/* ---- the answer ---- */

static void read_body(const struct question *question, char *body, bool discloses,
                      struct answer *answer)
{
    char *text = text_trim_in_place(body);
    char *more = text + strcspn(text, " \t");
    bool has_more = *more != '\0';

    *more = '\0';
    more = text_trim_in_place(more + has_more);
    answer->is_disclosed =
        discloses && has_more && question->kind != QUESTION_LOGIN && strcasecmp(text, "deny") == 0;
    if (answer->is_disclosed)
        answer_set(answer, VERDICT_NO, " by backend rabbit_auth_backend_http: %s", more);
    else if (strcasecmp(text, "deny") == 0)
        answer_set(answer, VERDICT_NO, "- the HTTP auth service denied access: %s",
                   has_more ? more : "deny");
    else if (strcasecmp(text, "allow") != 0 || (has_more && question->kind != QUESTION_LOGIN))
        answer_set(answer, VERDICT_UNKNOWN,
                   "the HTTP auth service answered neither allow nor deny");
    else if (strlen(more) >= sizeof answer->tags)
        answer_set(answer, VERDICT_UNKNOWN, "the HTTP auth service returned too many tags");
    else
        answer->verdict = VERDICT_YES;
    /* RabbitMQ reads the whole answer in lower case, so "Administrator" is a tag, too. */
    for (size_t i = 0; answer->verdict == VERDICT_YES && more[i]; i++)
        answer->tags[i] = (char)tolower((unsigned char)more[i]);
}

static void http_ask(struct auth_backend *base, const struct question *question,
                     struct answer *answer)
{
    struct http_backend *backend = CONTAINER_OF(base, struct http_backend, base);
    const char *url = url_of(&backend->settings, question->kind);
    struct http_reply reply = {.most = REPLY_MAX};
    struct field fields[FIELDS_MAX];
    size_t count = list_fields(question, fields);
    char *form = backend->posts ? make_form("", "", fields, count)
                                : make_form(url, strchr(url, '?') ? "&" : "?", fields, count);
    int rc = http_client_ask(backend->client, backend->posts ? url : form,
                             backend->posts ? form : NULL, &reply);
    if (rc != 0)
        answer_set(answer, VERDICT_UNKNOWN, "%s: %s", url, reply.error);
    else if ((reply.status != 200 && reply.status != 201) || !reply.body)
        answer_set(answer, VERDICT_UNKNOWN, "%s answers with status %ld", url, reply.status);
    else
        read_body(question, reply.body, backend->settings.discloses_reasons, answer);
    answer->is_outage =
        rc != 0 || reply.status >= 500 || reply.status == 408 || reply.status == 429;
    http_reply_fini(&reply);
    explicit_bzero(form, strlen(form));
    mem_free(form);
}

/* ---- life ---- */

static void http_free(struct auth_backend *base)
{
    struct http_backend *backend = CONTAINER_OF(base, struct http_backend, base);

    http_client_free(backend->client);
    mem_free(backend);
}

static const struct auth_backend_ops http_ops = {
    .name = "http", .ask = http_ask, .free = http_free};

int http_backend_new(const struct http_backend_settings *settings, struct auth_backend **out,
                     char error[HTTP_ERROR_MAX])
{
    struct http_backend *backend = mem_alloc_zero(sizeof *backend);
    struct http_client_settings client = settings->client;
    int rc;

    backend->base.ops = &http_ops;
    backend->base.requests_max = UINT32_MAX;
    backend->settings = *settings;
    backend->posts = strcasecmp(settings->method, "post") == 0;
    client.redirects = REDIRECTS_NO_DOWNGRADE;
    client.silence_ms = BACKEND_SILENCE_MS;
    client.stops = &backend->base.stops;
    rc = http_client_new(&client, &backend->client, error);
    *out = rc == 0 ? &backend->base : NULL;
    if (rc != 0)
        mem_free(backend);
    return rc;
}
