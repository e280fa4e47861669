/* SPDX-License-Identifier: Apache-2.0 */
/* HTTP requests that wait for their answer, on threads that may wait. */
#ifndef TOKKI_IO_HTTP_CLIENT_H
#define TOKKI_IO_HTTP_CLIENT_H

#include "base/attr.h"
#include "base/str.h"
#include "io/tls_client.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

/* Which redirects a client follows. */
enum http_redirects {
    REDIRECTS_NONE,
    REDIRECTS_TO_HTTPS,
    REDIRECTS_NO_DOWNGRADE, /* all but those from HTTPS to HTTP */
};

/* Texts outlive the client; NULL: the usual. */
struct http_client_settings {
    uint32_t connect_ms; /* 0: total_ms */
    uint32_t total_ms;
    /* If the server's machine acknowledges nothing for this long, a request on a kept connection is sent again on a new one,
     * and any other request fails. 0 leaves the limit to the system. */
    uint32_t silence_ms;
    struct tls_client_options tls;
    const char *proxy;            /* HOST:PORT or a URL; NULL: requests go straight to the server */
    const char *proxy_exclusions; /* hosts and domains that need no proxy, with commas between */
    bool is_client; /* Its sockets count as those of clients, which leave the node its reserve. */
    enum http_redirects redirects;
    /* Adds to the TLS of each connection. Without tls.ca_file only authorities that it adds count, and the name in the server's
     * certificate does not. NULL: nothing is added. */
    tls_equip *equip;
    void *equip_context;
    const _Atomic bool *stops; /* when it becomes true, requests fail within a second */
    /* With a scope, which is "aws:amz:REGION:SERVICE", each request gets AWS's signature of version 4. */
    struct {
        const char *scope;
        const char *key_id;
        const char *secret;
    } aws;
};

/* Keeps connections for the next request. Owner: a backend. Thread: any. */
struct http_client;

#define HTTP_ERROR_MAX 256U
/* ERR_USAGE: `error` says why there can be none. */
MUST_CHECK int http_client_new(const struct http_client_settings *settings,
                               struct http_client **out, char error[HTTP_ERROR_MAX]);
void http_client_free(struct http_client *client);

/* Owner: the caller. Freed by: http_reply_fini. */
struct http_reply {
    long status;
    char *body; /* heap, with a NUL behind it */
    size_t len;
    size_t most; /* a longer one is an error */
    char error[HTTP_ERROR_MAX];
    bool is_untrusted; /* the error is that the server's certificate was not accepted */
};

/* What is 0 or NULL is as usual. Borrowed for the call. */
struct http_request {
    const char *url;
    const char *socket;         /* a Unix socket; the URL's host does not count then */
    const char *method;         /* NULL: as `post` says */
    struct str post;            /* `data` NULL: GET */
    const char *const *headers; /* "Name: value", up to the first NULL */
    uint32_t total_ms;          /* 0: the client's */
    bool is_endless; /* the answer may go on for ever: the client's total_ms is not for it */
    /* Gets the answer as it comes, instead of `reply->body`. False: that is enough, which is an error, too. */
    bool (*arrived)(void *context, struct str bytes);
    /* Asked about once a second while the request waits. False: give up. */
    bool (*goes_on)(void *context);
    void *context;
};

/* ERR_REFUSED: there is no answer, or no whole one; `reply->error` says why. */
MUST_CHECK int http_client_send(struct http_client *client, const struct http_request *request,
                                struct http_reply *reply);

/* GET, or with `form` POST of what a browser's form would send. */
MUST_CHECK static inline int http_client_ask(struct http_client *client, const char *url,
                                             const char *form, struct http_reply *reply)
{
    const struct http_request request = {.url = url, .post = str_from_c(form)};
    return http_client_send(client, &request, reply);
}
void http_reply_fini(struct http_reply *reply);

#endif
