/* SPDX-License-Identifier: Apache-2.0 */
/* The set-up of libcurl that rabbitmqctl and rabbitmqadmin share. */
#include "tools/http_call.h"

#include "base/bug.h"
#include "io/http_connect.h"
#include "io/http_errors.h"

#include <stdio.h>
#include <stdlib.h>

void http_call_init(struct http_call *call, const char *method, const char *url, long timeout_s)
{
    *call = (struct http_call){.curl = curl_easy_init(),
                               .timeout_ms = (uint32_t)MIN(timeout_s, INT32_MAX / 1000L) * 1000U};
    BUG_ON(!call->curl, "cannot initialize libcurl");
    curl_easy_setopt(call->curl, CURLOPT_URL, url);
    curl_easy_setopt(call->curl, CURLOPT_PATH_AS_IS, 1L); /* A queue may be called "..". */
    curl_easy_setopt(call->curl, CURLOPT_PROXY, "");
    curl_easy_setopt(call->curl, CURLOPT_CUSTOMREQUEST, method);
    http_call_add_header(call, "Expect:"); /* A large body does not wait for "100 Continue". */
}

void http_call_add_header(struct http_call *call, const char *line)
{
    call->headers = curl_slist_append(call->headers, line);
    BUG_ON(!call->headers, "out of memory");
}

CURLcode http_call_perform(struct http_call *call, struct str body)
{
    FILE *reply = open_memstream(&call->reply, &call->reply_len);
    const struct http_connect how = {
        .set = curl_easy_setopt, .perform = curl_easy_perform, .total_ms = call->timeout_ms};
    CURLcode code;

    BUG_ON(!reply, "out of memory");
    curl_easy_setopt(call->curl, CURLOPT_HTTPHEADER, call->headers);
    curl_easy_setopt(call->curl, CURLOPT_WRITEDATA, reply);
    if (body.data) {
        curl_easy_setopt(call->curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body.len);
        curl_easy_setopt(call->curl, CURLOPT_POSTFIELDS, body.data);
    }
    code = http_connect_and_perform(call->curl, &how, &call->os_error);
    BUG_ON(fclose(reply) != 0, "out of memory");
    curl_easy_getinfo(call->curl, CURLINFO_RESPONSE_CODE, &call->status);
    if (call->os_error == 0)
        curl_easy_getinfo(call->curl, CURLINFO_OS_ERRNO, &call->os_error);
    return code;
}

const char *http_call_error(const struct http_call *call, CURLcode code)
{
    const char *text = http_error_text(code, call->os_error);

    return text ? text : curl_easy_strerror(code);
}

void http_call_fini(struct http_call *call)
{
    curl_easy_cleanup(call->curl);
    curl_slist_free_all(call->headers);
    free(call->reply);
}
