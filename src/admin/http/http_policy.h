/* SPDX-License-Identifier: Apache-2.0 */
/* What browsers are told: which pages may use the API, and the headers that protect our own page. */
#ifndef TOKKI_ADMIN_HTTP_POLICY_H
#define TOKKI_ADMIN_HTTP_POLICY_H

#include "admin/request/request.h"

#define HTTP_ORIGINS_MAX 16U

/* Single sign-on to the page, by OAuth 2. */
struct sign_on {
    const char *rules; /* what GET /api/auth tells the page, as JSON; NULL: it is off */
    bool takes_tokens; /* a portal may send a token to /login */
    bool asks_https;   /* the page sends requests to a provider */
    bool asks_http;    /* to one without TLS */
};

/* From the configuration: management.*. Owner: the settings. NULL: not set. */
struct http_policy {
    struct str origins[HTTP_ORIGINS_MAX]; /* whose pages may send requests; "*": all */
    uint32_t origin_count;
    uint32_t cors_max_age_s;
    const char *content_security;
    const char *transport_security;
    const char *frame_options;
    const char *content_type_options;
    const char *xss_protection;
    const char *referrer_policy;
    const char *path_prefix;  /* "/broker": before every path */
    const char *token_secret; /* login_token.h */
    uint32_t body_max;        /* bytes; 0: each operation has its own limit */
    uint32_t session_minutes; /* after which the page logs its user out; 0: never */
    bool refuses_passwords;   /* only tokens log in */
    bool hides_methods;       /* a 405 has no Allow header */
    bool guards_reference;    /* the list of operations needs a login */
    bool locks_operator_policies;
    bool locks_replicas;        /* the members of quorum queues cannot be changed */
    bool hides_statistics;      /* statistics_switch.h */
    bool has_no_collector;      /* another key with the same effect */
    uint32_t denies_statistics; /* and a third one */
    bool keeps_queue_totals;
    bool needs_json_extension; /* of a file of definitions that a form uploads */
    struct sign_on sign_on;
};

/* May a page from the request's Origin send it? One without that header comes from no page. */
bool http_policy_allows(const struct http_policy *policy, const struct request *request);

/* Does a browser send it for a page from elsewhere, which may not? It adds a password that it remembers by itself. */
bool http_policy_is_foreign(const struct http_policy *policy, const struct request *request);

typedef void http_policy_take(void *context, const char *name, const char *value);
/* All headers of an answer to this request. */
void http_policy_headers(const struct http_policy *policy, const struct request *request,
                         http_policy_take *take, void *context);

#endif
