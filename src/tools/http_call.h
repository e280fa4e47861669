/* SPDX-License-Identifier: Apache-2.0 */
/* One HTTP request of a command-line tool. The broker has io/http_client.h instead, which loads
 * libcurl late and does not let its callers set libcurl's options or see its errors. */
#ifndef TOKKI_TOOLS_HTTP_CALL_H
#define TOKKI_TOOLS_HTTP_CALL_H

#include "base/attr.h"
#include "base/str.h"

#include <curl/curl.h>

/* Owner: the caller. Thread: one. Freed by: http_call_fini. */
struct http_call {
    CURL *curl; /* The caller may set more options, such as those of TLS. */
    uint32_t timeout_ms;
    struct curl_slist *headers;
    long status;
    long os_error; /* the errno of a failure, or 0 */
    char *reply; /* It ends with a NUL. A caller that sets it to NULL keeps it, and must free it. */
    size_t reply_len;
};

/* The path of `url` is sent as it is, and no proxy is used. A timeout of 0 means no limit. */
void http_call_init(struct http_call *call, const char *method, const char *url, long timeout_s);
/* `line` is "Name: value", and is copied. */
void http_call_add_header(struct http_call *call, const char *line);
/* Sends the request, once, and waits for the reply. It has no body if `body.data` is NULL. */
MUST_CHECK CURLcode http_call_perform(struct http_call *call, struct str body);
/* Says in an operator's words why http_call_perform has returned `code`. */
const char *http_call_error(const struct http_call *call, CURLcode code);
void http_call_fini(struct http_call *call);

#endif
