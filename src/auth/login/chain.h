/* SPDX-License-Identifier: Apache-2.0 */
/* Chain: which backends say who a user is and what he may do, one rule after the other (auth_backends.N). */
#ifndef TOKKI_AUTH_CHAIN_H
#define TOKKI_AUTH_CHAIN_H

#include "auth/backend/backend_cache.h"
#include "auth/backend/backend_http.h"
#include "auth/backend/backend_ldap.h"
#include "auth/backend/backend_oauth2.h"
#include "auth/backend/workers.h"
#include "auth/login/rights.h"

struct login;

#define AUTH_RULES_MAX 16U
#define AUTH_BACKENDS_MAX 8U

/* Names of backends, as in the configuration: "internal" is the catalog. */
struct auth_rule_setting {
    const char *authn; /* who it is */
    const char *authz; /* what he may do */
};

/* All texts outlive the chain. */
struct auth_settings {
    struct auth_rule_setting rules[AUTH_RULES_MAX];
    uint32_t rule_count;                                 /* 0: internal alone */
    struct auth_rule_setting http_rules[AUTH_RULES_MAX]; /* for logins to the HTTP API */
    uint32_t http_rule_count;                            /* 0: those of `rules` */
    struct auth_rule_setting cached; /* what "cache" stands for; NULL: internal */
    struct cache_settings cache;
    struct http_backend_settings http;
    struct oauth2_settings oauth2;
    struct ldap_backend_settings ldap;
};

/* RabbitMQ's. */
#define AUTH_SETTINGS_DEFAULT                                                                      \
    {                                                                                              \
        .cache = {.ttl_ms = 15000},                                                                \
        .ldap = {.client = {.port = 389, .timeout_ms = 10000},                                     \
                 .user_dn = "${username}",                                                         \
                 .lookup = {.kind = "as_user"},                                                    \
                 .other = {.kind = "as_user"},                                                     \
                 .vhost_query = "{constant, true}",                                                \
                 .resource_query = "{constant, true}",                                             \
                 .topic_query = "{constant, true}",                                                \
                 .tag_queries = "[]"},                                                             \
        .oauth2 = {.needs_expiry = true}, .http = {                                                \
            .user_url = "http://localhost:8000/auth/user",                                         \
            .vhost_url = "http://localhost:8000/auth/vhost",                                       \
            .resource_url = "http://localhost:8000/auth/resource",                                 \
            .topic_url = "http://localhost:8000/auth/topic",                                       \
            .method = "get",                                                                       \
            .client = {.total_ms = 15000},                                                         \
        }                                                                                          \
    }

/* NULL is the catalog. */
struct auth_rule {
    struct auth_backend *authn;
    struct auth_backend *authz;
    bool is_for_loopback; /* only clients of this machine log in by it */
};

/* Owner: the login service. Thread: immutable while it is open. Freed by: auth_chain_close. */
struct auth_chain {
    struct auth_rule rules[2 * AUTH_RULES_MAX];
    uint32_t rule_count;
    uint32_t protocol_rule_count; /* the rules behind these, if any, are those of the HTTP API */
    struct auth_backend *backends[AUTH_BACKENDS_MAX];
    uint32_t backend_count;
};

#define AUTH_ERROR_MAX 512U
/* ERR_USAGE: `error` says what does not work; the chain is closed. */
MUST_CHECK int auth_chain_open(struct auth_chain *chain, const struct auth_settings *settings,
                               char error[AUTH_ERROR_MAX]);
/* Who waits for a backend gives up. */
void auth_chain_stop(struct auth_chain *chain);
/* After auth_chain_stop, when nobody asks any more. */
void auth_chain_close(struct auth_chain *chain);

/* One login, tried with one rule: the part that may wait.
 * Owner: who started it, again when `done` is called. Thread: a worker's. */
struct attempt {
    struct work work;
    const struct auth_rule *rule;     /* one that is not the catalog's alone */
    const struct user *internal_user; /* counts if the catalog has compared the password */
    struct question question;
    void (*done)(struct attempt *attempt); /* on the worker's thread */
    const _Atomic bool *is_forgotten;      /* when it is true, nobody waits any more */
    struct login *login;                   /* the starter's */

    uint64_t began_ms;
    struct answer answer;
    struct rights *rights; /* when the answer is yes; NULL: the catalog has them */
};

/* Who it is by password the catalog has said already, if it is to say so. */
void attempt_start(struct attempt *attempt);
/* Give back what it has found; it may start again. */
void attempt_fini(struct attempt *attempt);

#endif
