/* SPDX-License-Identifier: Apache-2.0 */
/* The management page: its files lie packed in the program. */
#include "admin/api/node/reference.h"
#include "admin/api/routes.h"
#include "admin/http/gzip.h"
#include "admin/http/http_policy.h"
#include "admin/http/web_files.h"
#include "base/bug.h"
#include "base/mem.h"

#include <zlib.h>

/* No script, style or request but our own, and nobody may show the page inside his. */
#define PAGE_MAY                                                                                   \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src "        \
    "'self'%s; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

/* Only a provider's discovery document names its token endpoint, which is often on another host. */
static const char *sources_of_providers(const struct http_policy *policy)
{
    if (!policy || !policy->sign_on.asks_https)
        return "";
    return policy->sign_on.asks_http ? " https: http:" : " https:";
}

static const struct web_file *find_file(struct str name)
{
    for (size_t i = 0; i < web_file_count; i++)
        if (str_equals(name, str_from_c(web_files[i].name)))
            return &web_files[i];
    return NULL;
}

/* For curl and the like. */
static char *unpack(const struct web_file *file)
{
    char *text = mem_alloc(file->len + 1);
    z_stream stream = {
        .next_in = (z_const Bytef *)file->gzip,
        .avail_in = file->gzip_len,
        .next_out = (Bytef *)text,
        .avail_out = file->len,
    };
    int rc = inflateInit2(&stream, MAX_WBITS + 16); /* 16: gzip's header */

    if (rc == Z_OK)
        rc = inflate(&stream, Z_FINISH);
    BUG_ON(rc != Z_STREAM_END, "%s in this program is damaged", file->name);
    (void)inflateEnd(&stream);
    text[file->len] = '\0';
    return text;
}

static void answer_file(struct request *request, const struct web_file *file)
{
    if (gzip_is_accepted(request)) {
        request_answer_bytes(request, file->type, file->gzip, file->gzip_len);
        request_add_header(request, "Content-Encoding", "gzip");
    } else {
        request_answer_text(request, file->type, unpack(file));
    }
}

static void get_web_page(struct request *request)
{
    const struct web_file *page = find_file(STR("index.html"));

    if (!page) {
        get_reference(request);
        return;
    }
    answer_file(request, page);
    request_add_header(request, "Content-Security-Policy", PAGE_MAY,
                       sources_of_providers(request->policy));
}

static void get_web_file(struct request *request)
{
    const struct web_file *file = find_file(request->names[0]);

    if (!file) {
        request_refuse(request, REQUEST_NOT_FOUND, "Not Found");
        return;
    }
    answer_file(request, file);
    /* Another content has another name. */
    request_add_header(request, "Cache-Control", "public, max-age=31536000, immutable");
}

/* ---- addresses of RabbitMQ's pages that people have bookmarked ---- */

/* The address is relative, so that it holds behind a proxy that adds a prefix. */
static void move_to(struct request *request, const char *page)
{
    size_t len = strcspn(request->address, "?");

    request->status = 301;
    request_add_header(request, "Location", "%s%s", request->address[len - 1] == '/' ? "../" : "./",
                       page);
}

static void move_to_web_page(struct request *request)
{
    move_to(request, "");
}

static void move_to_reference(struct request *request)
{
    move_to(request, "api/index.html");
}

static void move_to_download_page(struct request *request)
{
    move_to(request, "cli/index.html");
}

static void move_up_to_reference(struct request *request)
{
    move_to(request, "../api/index.html");
}

/* ---- routes ---- */

static const struct admin_operation web_page_operations[] = {
    ROUTE("GET", "/", get_web_page, FOR_EVERYBODY, .need = NEEDS_NOTHING),
    ROUTE("GET", "/index.html", get_web_page, FOR_EVERYBODY, .need = NEEDS_NOTHING),
    ROUTE("GET", "/assets/*", get_web_file, FOR_EVERYBODY, .need = NEEDS_NOTHING),
    ROUTE("GET", "/api", get_reference, FOR_EVERYBODY, .restriction = RESTRICT_REFERENCE,
          .need = NEEDS_NOTHING),
    ROUTE("GET", "/api", move_to_reference, FOR_EVERYBODY, .need = NEEDS_NOTHING,
          .is_redirect = true),
    ROUTE("GET", "/mgmt", move_to_web_page, FOR_EVERYBODY, .need = NEEDS_NOTHING,
          .is_redirect = true),
    ROUTE("GET", "/cli", move_to_download_page, FOR_EVERYBODY, .need = NEEDS_NOTHING,
          .is_redirect = true),
    ROUTE("GET", "/stats", move_to_reference, FOR_EVERYBODY, .need = NEEDS_NOTHING,
          .is_redirect = true),
    ROUTE("GET", "/doc/stats.html", move_up_to_reference, FOR_EVERYBODY, .need = NEEDS_NOTHING,
          .is_redirect = true),
};
const struct route_table web_page_routes = ROUTE_TABLE(web_page_operations);
