/* SPDX-License-Identifier: Apache-2.0 */
/* Errors are objects with a word for programs and a reason for people, as in RabbitMQ's HTTP API. */
#include "admin/request/request.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/state/node.h"
#include "core/catalog/catalog.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

void request_answer(struct request *request, json_t *answer)
{
    request->status = 200;
    request->answer = answer;
}

void request_answer_text(struct request *request, const char *type, char *text)
{
    request->status = 200;
    request->type = type;
    request->text = text;
}

void request_answer_bytes(struct request *request, const char *type, const void *bytes, size_t len)
{
    request->status = 200;
    request->type = type;
    request->bytes = bytes;
    request->bytes_len = len;
}

void request_answer_source(struct request *request, const char *type, struct answer_source *source)
{
    request->status = 200;
    request->type = type;
    request->source = source;
}

void request_add_header(struct request *request, const char *name, const char *format, ...)
{
    char *value;
    va_list args;

    va_start(args, format);
    BUG_ON(vasprintf(&value, format, args) < 0, "out of memory for the header %s", name);
    va_end(args);
    request->headers =
        mem_resize(request->headers, (request->header_count + 1) * sizeof *request->headers);
    request->headers[request->header_count++] = (struct request_header){name, value};
}

void request_answer_check(struct request *request, const char *reason, const char *name,
                          json_t *failures)
{
    if (json_array_size(failures) == 0) {
        request_answer(request, json_pack("{s:s}", "status", "ok"));
        return;
    }
    request_answer(request, json_pack("{s:s, s:s, s:O}", "status", "failed", "reason", reason, name,
                                      failures));
    request->status = 503;
}

void request_answer_first(struct request *request, json_t *rows)
{
    json_t *first = json_array_get(rows, 0);

    if (first)
        request_answer(request, json_incref(first));
    else
        request_refuse(request, REQUEST_NOT_FOUND, "Not Found");
    json_decref(rows);
}

void request_refuse(struct request *request, enum request_error error, const char *format, ...)
{
    /* RabbitMQ has fewer words, and for what is not there always the same reason. */
    static const struct {
        unsigned status;
        const char *word;
        const char *rabbitmq_word;
    } errors[] = {
        [REQUEST_BAD] = {400, "bad_request", "bad_request"},
        [REQUEST_NOT_AUTHORISED] = {401, "not_authorised", "not_authorised"},
        [REQUEST_NO_SUCH_USER] = {404, "no_such_user", NULL},
        [REQUEST_NO_SUCH_VHOST] = {404, "no_such_vhost", NULL},
        [REQUEST_NOT_FOUND] = {404, "not_found", NULL},
        [REQUEST_NOT_SUPPORTED] = {404, "not_supported", NULL},
        [REQUEST_NO_METHOD] = {405, "method_not_allowed", "method_not_allowed"},
        [REQUEST_EXISTS] = {412, "exists", "precondition_failed"},
        [REQUEST_NOT_ALLOWED] = {412, "not_allowed", "precondition_failed"},
        [REQUEST_UNAVAILABLE] = {503, "unavailable", "unavailable"},
        [REQUEST_STOPPED] = {503, "stopped", "unavailable"},
        [REQUEST_TIMEOUT] = {504, "timeout", "timeout"},
    };
    const char *word = request->caller.is_local ? errors[error].word : errors[error].rabbitmq_word;
    char reason[700];
    va_list args;

    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    request->status = errors[error].status;
    json_decref(request->answer);
    request->answer = json_pack("{s:s, s:o}", "error", word ? word : "Object Not Found", "reason",
                                json_of_text(str_from_c(word ? reason : "Not Found")));
}

void request_list_reasons(struct request *request, struct lines *reasons)
{
    json_object_set_new(request->answer, "reason", json_of_text(lines_end(reasons)));
    if (request->caller.is_local) /* the tools escape the newlines of any other reason */
        json_object_set_new(request->answer, "is_list", json_true());
}

void request_refuse_as(struct request *request, const char *word, const char *format, ...)
{
    char reason[700];
    va_list args;

    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    request->status = 400;
    json_decref(request->answer);
    request->answer =
        json_pack("{s:s, s:o}", "error", word, "reason", json_of_text(str_from_c(reason)));
}

static void refuse_unagreed(struct request *request)
{
    struct agreement_trouble trouble = {0};

    if (request->node && request->node->agreed)
        agreed_trouble(request->node->agreed, &trouble);
    if (trouble.is_refusal)
        request_refuse(request, REQUEST_UNAVAILABLE,
                       "etcd refuses changes (%s); the change may still happen later",
                       trouble.text);
    else
        request_refuse(request, REQUEST_UNAVAILABLE,
                       "No majority of the cluster's nodes answers; the change may still happen "
                       "when they are back");
}

void request_end(struct request *request, int rc)
{
    switch (rc) {
    case 0:
        request->status = 204;
        return;
    case ERR_EXISTS:
        request_refuse(request, REQUEST_EXISTS, "The object already exists");
        return;
    case ERR_NOT_FOUND:
        request_refuse(request, REQUEST_NOT_FOUND, "The object does not exist");
        return;
    case ERR_REFUSED:
        request_refuse(request, REQUEST_NOT_ALLOWED, "The object is protected");
        return;
    case ERR_STOPPED:
        request_refuse(request, REQUEST_UNAVAILABLE, "The node is stopping");
        return;
    case ERR_AGAIN:
        refuse_unagreed(request);
        return;
    case -E2BIG:
        request_refuse(request, REQUEST_BAD,
                       "Too many samples: ask for a shorter time, fewer of them, or one object");
        return;
    case -ETIMEDOUT:
        request_refuse(request, REQUEST_TIMEOUT,
                       "The node timed out (is its disk full?); the change may still happen");
        return;
    default:
        request_refuse(request, REQUEST_BAD, "Invalid request: %s", err_text(rc));
    }
}

void request_end_put(struct request *request, int rc, bool was_there)
{
    request_end(request, rc);
    if (rc == 0 && !was_there)
        request->status = 201;
}

void request_end_delete(struct request *request, int rc)
{
    if (rc == ERR_NOT_FOUND)
        request_refuse(request, REQUEST_NOT_FOUND, "Parameter does not exist");
    else
        request_end(request, rc);
}

bool request_finds_user(struct request *request, struct str user)
{
    struct reclaim_pin pin;
    bool is_there;

    reclaim_pin(request->node->reclaim, &pin);
    is_there = settings_find(catalog_settings(request->node->catalog), SETTING_USER, user,
                             STR("")) != NULL;
    reclaim_unpin(request->node->reclaim, &pin);
    if (!is_there)
        request_refuse(request, REQUEST_NO_SUCH_USER, "User \"%.*s\" does not exist",
                       STR_ARG(user));
    return is_there;
}

bool request_may_put(struct request *request, enum setting_kind kind, const struct str *vhost,
                     struct str name, struct str second)
{
    const struct catalog *catalog = request->node->catalog;
    const struct vhost *found;
    struct reclaim_pin pin;
    bool exists;

    if (!request->must_be_new)
        return true;
    reclaim_pin(request->node->reclaim, &pin);
    found = vhost ? catalog_find_vhost(catalog, *vhost) : NULL;
    if (vhost)
        exists = found && settings_find(catalog_view(found)->settings, kind, name, second);
    else
        exists = settings_find(catalog_settings(catalog), kind, name, second) != NULL;
    reclaim_unpin(request->node->reclaim, &pin);
    if (exists)
        request_end(request, ERR_EXISTS);
    return !exists;
}

bool request_finds_vhost(struct request *request, struct str vhost)
{
    struct reclaim_pin pin;
    bool is_there;

    reclaim_pin(request->node->reclaim, &pin);
    is_there = catalog_find_vhost(request->node->catalog, vhost) != NULL;
    reclaim_unpin(request->node->reclaim, &pin);
    if (!is_there)
        request_refuse(request, REQUEST_NO_SUCH_VHOST, "Virtual host '%.*s' does not exist",
                       STR_ARG(vhost));
    return is_there;
}

bool request_wants(const struct request *request, const char *column)
{
    if (!request->columns.text || columns_have(&request->columns, column))
        return true;
    return !request->caller.is_local &&
           (strcmp(column, "name") == 0 || strcmp(column, "vhost") == 0 ||
            strcmp(column, "user") == 0 || strcmp(column, "channel_details") == 0 ||
            (request->sort && column_begins(request->sort, column)));
}

void request_add_arguments(const struct request *request, json_t *row, struct str arguments)
{
    if (request_wants(request, "arguments"))
        json_object_set_new(row, "arguments", json_of_table(arguments));
}

bool request_text(struct request *request, const char *name, struct str *out)
{
    const json_t *value = json_object_get(request->body, name);

    if (!json_is_string(value)) {
        request_refuse(request, REQUEST_BAD, "The body needs a string '%s'", name);
        return false;
    }
    *out = json_text(value);
    return true;
}

/* ---- listings of settings ---- */

/* NULL stands for any. */
struct setting_query {
    enum setting_kind kind;
    const struct str *vhost;
    const struct str *name;
    const struct str *second;
    describe_setting *describe;
};

static void add_setting(json_t *rows, const struct setting_query *query, struct str vhost,
                        const struct setting *setting)
{
    json_t *row = setting ? query->describe(vhost, setting) : NULL;

    if (row)
        json_array_append_new(rows, row);
}

static void add_settings(json_t *rows, const struct setting_query *query, struct str vhost,
                         const struct setting_set *settings)
{
    struct str second = query->second ? *query->second : STR("");
    const struct setting *setting;
    struct hamt_iter iter;

    if (query->name && (query->second || !setting_kind_has_second(query->kind))) {
        add_setting(rows, query, vhost, settings_find(settings, query->kind, *query->name, second));
        return;
    }
    settings_iter_init(&iter, settings, query->kind);
    while ((setting = setting_next(&iter)))
        if (!query->name || str_equals(setting->name, *query->name))
            add_setting(rows, query, vhost, setting);
}

static json_t *query_settings(const struct node *node, const struct setting_query *query)
{
    json_t *rows = json_array();
    struct reclaim_pin pin;
    struct hamt_iter iter;
    const struct vhost *each;

    reclaim_pin(node->reclaim, &pin);
    if (!setting_kind_is_of_vhost(query->kind)) {
        add_settings(rows, query, STR(""), catalog_settings(node->catalog));
    } else if (query->vhost) {
        each = catalog_find_vhost(node->catalog, *query->vhost);
        if (each)
            add_settings(rows, query, each->name, catalog_view(each)->settings);
    } else {
        hamt_iter_init(&iter, catalog_vhosts(node->catalog));
        while ((each = catalog_next_vhost(&iter)))
            add_settings(rows, query, each->name, catalog_view(each)->settings);
    }
    reclaim_unpin(node->reclaim, &pin);
    return rows;
}

json_t *request_list_settings(const struct request *request, enum setting_kind kind,
                              const struct str *vhost, const struct str *name,
                              describe_setting *describe)
{
    return query_settings(request->node,
                          &(struct setting_query){kind, vhost, name, NULL, describe});
}

json_t *request_list_parameters(const struct request *request, const struct str *vhost,
                                const struct str *component, const struct str *name,
                                describe_setting *describe)
{
    return query_settings(request->node, &(struct setting_query){SETTING_PARAMETER, vhost,
                                                                 component, name, describe});
}

const struct compatibility *request_compatibility(const struct request *request)
{
    return request->node ? node_compatibility(request->node)
                         : compatibility_of(request->program->level);
}

bool request_claims_version(const struct request *request, const char *version)
{
    return strverscmp(request_compatibility(request)->version, version) >= 0;
}
