/* SPDX-License-Identifier: Apache-2.0 */
/* Definitions of the node, or of one vhost: all at once. */
#include "admin/api/access/vhosts.h"
#include "admin/api/routes.h"
#include "admin/definitions/definitions.h"
#include "admin/json/json.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/percent.h"

#include <stdio.h>
#include <stdlib.h>

/* A name that is more than a plain word is percent-encoded, as RFC 6266 has it. */
static void offer_as_file(struct request *request, struct str name)
{
    size_t len = percent_encoded_len(name);
    struct writer w = writer_of(mem_alloc(len), len);

    percent_encode(&w, name);
    request_add_header(request, "Content-Disposition", "attachment; filename%s%.*s",
                       len == name.len ? "=" : "*=UTF-8''", STR_ARG(writer_text(&w)));
    mem_free(w.start);
}

/* Answers round numbers to 15 digits, which shows 0.1 as it was written. An export must not change any number. */
static bool needs_all_digits(const json_t *json)
{
    const char *key;
    json_t *member;
    char text[32];
    size_t i;

    json_array_foreach(json, i, member) if (needs_all_digits(member)) return true;
    json_object_foreach((json_t *)json, key, member) if (needs_all_digits(member)) return true;
    if (!json_is_real(json))
        return false;
    (void)snprintf(text, sizeof text, "%.15g", json_real_value(json));
    return strtod(text, NULL) != json_real_value(json);
}

/* Who has the same already, by its ETag, gets no copy. Takes `definitions`. */
static void answer(struct request *request, json_t *definitions)
{
    const char *known = request_header(request, "If-None-Match");
    const char *name = request_argument(request, "download");
    char *text = json_dumps(definitions, JSON_COMPACT | JSON_SORT_KEYS);
    char tag[24];

    (void)snprintf(tag, sizeof tag, "\"%016llx\"",
                   (unsigned long long)str_hash(str_from_c(text ? text : ""), 0));
    free(text);
    request_add_header(request, "ETag", "%s", tag);
    if (name) /* a browser saves it under this name */
        offer_as_file(request, str_from_c(name));
    if (known && strcmp(known, tag) == 0) {
        json_decref(definitions);
        request->status = 304;
    } else if (needs_all_digits(definitions)) {
        request_answer_text(request, "application/json", json_dumps(definitions, JSON_COMPACT));
        json_decref(definitions);
    } else {
        request_answer(request, definitions);
    }
}

static void get_definitions(struct request *request)
{
    answer(request, definitions_describe(request->node, NULL));
}

static void get_definitions_of_vhost(struct request *request)
{
    json_t *definitions = definitions_describe(request->node, &request->names[0]);

    if (definitions)
        answer(request, definitions);
    else
        (void)request_finds_vhost(request, request->names[0]);
}

/* All that is wrong: more than one sentence has room for. */
static void refuse_all(struct request *request, struct lines *errors)
{
    request->status = 400;
    request->answer = json_pack("{s:s}", "error", "bad_request");
    request_list_reasons(request, errors);
}

static void answer_import(struct request *request, int rc, struct definitions *definitions)
{
    if (rc == ERR_CORRUPT)
        refuse_all(request, &definitions->errors);
    else if (rc == ERR_IN_USE)
        request_refuse(request, REQUEST_UNAVAILABLE, "Another import is still running");
    else if (rc != 0 || definitions->notes.count == 0)
        request_end(request, rc);
    else
        request_answer(request,
                       json_pack("{s:o}", "notes", json_of_text(lines_end(&definitions->notes))));
}

/* Returns the names of the document's vhosts that do not exist. */
static json_t *list_new_vhosts(const struct request *request)
{
    json_t *names = json_array();
    struct reclaim_pin pin;
    json_t *entry;
    size_t i;

    reclaim_pin(request->node->reclaim, &pin);
    json_array_foreach(json_object_get(request->body, "vhosts"), i, entry)
    {
        json_t *name = json_object_get(entry, "name");
        if (name && !catalog_find_vhost(request->node->catalog, json_text(name)))
            json_array_append(names, name);
    }
    reclaim_unpin(request->node->reclaim, &pin);
    return names;
}

static void import(struct request *request, const struct str *vhost)
{
    json_t *new_vhosts = list_new_vhosts(request);
    json_t *document = definitions_without_stale_positions(request->node, vhost, request->body);
    struct definitions definitions;
    int rc = 0;

    /* The body is read as it was sent, so that errors in its start times are reported too. */
    definitions_read(&request->body, 1, vhost, &request->node->settings, request->node,
                     &definitions);
    if (definitions.errors.count == 0 && !json_equal(document, request->body)) {
        definitions_fini(&definitions);
        definitions_read((const json_t *[]){document}, 1, vhost, &request->node->settings,
                         request->node, &definitions);
    }
    definitions.must_fit = true;
    if (!request->skips_unchanged ||
        definitions_have_changed(&definitions, request->node, &request->body, 1))
        rc = definitions_import(&definitions, request->node, caller_identity(&request->caller));
    for (size_t i = 0; rc == 0 && i < json_array_size(new_vhosts); i++)
        rc = vhost_grant_to_creator(request, json_text(json_array_get(new_vhosts, i)));
    json_decref(new_vhosts);
    answer_import(request, rc, &definitions);
    definitions_fini(&definitions);
    json_decref(document);
}

static void post_definitions(struct request *request)
{
    import(request, NULL);
}

static void post_definitions_of_vhost(struct request *request)
{
    if (request_finds_vhost(request, request->names[0]))
        import(request, &request->names[0]);
}

/* ---- routes ---- */

static const struct admin_operation definitions_operations[] = {
    ROUTE("GET", "/api/definitions", get_definitions, FOR_ADMINISTRATORS,
          .help = "export definitions; ?download=FILE"),
    ROUTE("POST", "/api/definitions", post_definitions, FOR_ADMINISTRATORS,
          .help = "import definitions; nothing is imported if they have an error",
          .body_max = BODY_MAX_DEFINITIONS),
    ROUTE("GET", "/api/all-configuration", get_definitions, FOR_ADMINISTRATORS,
          .help = "an older name of /api/definitions"),
    ROUTE("POST", "/api/all-configuration", post_definitions, FOR_ADMINISTRATORS,
          .help = "an older name of /api/definitions", .body_max = BODY_MAX_DEFINITIONS),
    ROUTE("GET", "/api/definitions/*", get_definitions_of_vhost, FOR_ADMINISTRATORS,
          .help = "export the definitions of a virtual host", .vhost = 1),
    ROUTE("POST", "/api/definitions/*", post_definitions_of_vhost, FOR_ADMINISTRATORS,
          .help = "import definitions into a virtual host", .vhost = 1,
          .body_max = BODY_MAX_DEFINITIONS),
};
const struct route_table definitions_routes = ROUTE_TABLE(definitions_operations);
