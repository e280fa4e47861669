/* SPDX-License-Identifier: Apache-2.0 */
/* One request of an administrator, as its handler sees it, and how a handler answers. */
#ifndef TOKKI_ADMIN_REQUEST_H
#define TOKKI_ADMIN_REQUEST_H

#include "admin/json/columns.h"
#include "admin/json/json.h"
#include "admin/request/caller.h"
#include "admin/request/program.h"
#include "base/attr.h"
#include "base/lines.h"
#include "broker/control/administration.h"
#include "broker/policy/argument_rules.h"

#include <netinet/in.h>

#define REQUEST_NAMES_MAX 4U

struct MHD_Connection;
struct http_policy;
struct open_ports;
struct route_table;
struct policy_cache;
struct policy_match;

/* An answer that is made piece by piece while it is sent. Owner: the request. */
struct answer_source {
    /* Fill at most `max` bytes; 0: that was all. The node may be gone. */
    size_t (*read)(struct answer_source *source, char *out, size_t max);
    void (*free)(struct answer_source *source);
};

/* Ports of one role; 0: closed. */
struct http_numbers {
    uint16_t plain;
    uint16_t tls;
    char address[INET6_ADDRSTRLEN]; /* "": all addresses */
    char tls_address[INET6_ADDRSTRLEN];
};

/* Owner: the thread that serves it. A handler ends with exactly one of the functions below. */
struct request {
    struct node *node; /* NULL only for operations that need none */
    const struct program_access *program;
    const struct route_table *const *routes;
    struct open_ports *ports;         /* open_ports.h */
    const struct http_policy *policy; /* of the port that it came to; NULL for the tools */
    struct jobs *jobs;                /* jobs.h */
    struct traces *traces;            /* traces.h */
    struct backups *backups;          /* backups.h */
    struct findings *findings;        /* findings.h */
    struct lookups *host_names;       /* reverse_dns.h */
    uint64_t began_ms;
    json_t *missing_nodes; /* missing_nodes.h */
    enum node_state state;
    struct http_numbers management;
    struct http_numbers metrics;
    struct http_numbers far_tools;
    struct caller caller;
    struct str names[REQUEST_NAMES_MAX]; /* what stands for each '*' of the operation's path */
    const json_t *body;                  /* an object; NULL when there is none */
    bool must_be_new;                    /* If-None-Match: * */
    bool if_unused;                      /* ?if-unused=true */
    bool if_empty;                       /* ?if-empty=true */
    struct columns columns;              /* ?columns=name,messages_details.rate; else all */
    bool wants_values;                   /* ?values=true: rows are arrays of values */
    const char *sort;                    /* ?sort=messages_details.rate; NULL: none */
    bool skips_unchanged;                /* ?skip-if-unchanged=true */
    uint64_t limit;                      /* ?limit=10; 0: none */
    uint32_t timeout_ms;                 /* ?timeout=100; 0: none is named */
    struct str reason;                   /* X-Reason; "": none */
    struct str raw;                      /* the body's bytes, when the operation `takes_any` */
    const char *address;                 /* path and arguments, as they came */
    struct MHD_Connection *connection;   /* http.c's */

    /* This holds the names that object_name_meant has changed. */
    char mended_names[REQUEST_NAMES_MAX][256];

    bool must_ask; /* what the caller may do has to be found out, then the handler begins again */

    unsigned status;              /* of the answer */
    bool is_part;                 /* rows are to stay as they are: more are added (reach.h) */
    bool is_paged;                /* page.h has seen to it */
    bool ends_program;            /* once the answer is sent */
    json_t *answer;               /* NULL: it has no body, or a text */
    char *text;                   /* heap; a body that is no JSON */
    struct answer_source *source; /* likewise; or NULL */
    const void *bytes;            /* likewise; not freed */
    size_t bytes_len;
    const char *type; /* of a body that is no JSON */
    struct request_header {
        const char *name;
        char *value; /* heap */
    } * headers;     /* heap */
    size_t header_count;
};

/* What follows the '?' of the path: NULL when `name` is not there. Borrowed. */
const char *request_argument(const struct request *request, const char *name);
#define REQUEST_ACCOUNT_MAX 64U
#define REQUEST_ACCOUNT_ARGUMENT "x-account"
/* Returns the operating system's account of a local tool, in `room`, also if its node has passed the request on. Returns "" for
 * a remote tool and for a user. */
struct str request_account(const struct request *request, char room[REQUEST_ACCOUNT_MAX]);
/* One that may be there several times; fills `values` and returns their number. */
size_t request_arguments(const struct request *request, const char *name, const char **values,
                         size_t max);
/* Is it there, as "true"? */
bool request_has_flag(const struct request *request, const char *name);
/* A safeguard, such as if-empty, does harm if it is ignored. So it also counts as "True", "1", "yes" or "on". */
bool request_has_safeguard(const struct request *request, const char *name);
/* Does the URL or the body have the safeguard dry_run? */
bool request_is_dry_run(const struct request *request);
/* A header of the request; NULL: it has none. Borrowed. */
const char *request_header(const struct request *request, const char *name);

/* 200. Takes `answer`. */
void request_answer(struct request *request, json_t *answer);

/* 200, with a body that is no JSON. Takes `text` (mem_alloc). */
void request_answer_text(struct request *request, const char *type, char *text);
/* The same with bytes that stay for ever. */
void request_answer_bytes(struct request *request, const char *type, const void *bytes, size_t len);
/* 200, with a body that is no JSON and may be long. Takes `source`. */
void request_answer_source(struct request *request, const char *type, struct answer_source *source);
/* The answer gets a header. */
PRINTF_LIKE(3, 4)
void request_add_header(struct request *request, const char *name, const char *format, ...);

/* Only the first of `rows`; 404 when there is none. Takes `rows`. */
void request_answer_first(struct request *request, json_t *rows);

/* Answers a health check: 200 if the array `failures` is empty, otherwise 503 with `reason` and the array under `name`. The
 * caller keeps its reference. */
void request_answer_check(struct request *request, const char *reason, const char *name,
                          json_t *failures);

/* How the tools know errors apart (by the word, and their exit codes follow from it). Over TCP the words are
 * RabbitMQ's. */
enum request_error {
    REQUEST_BAD,            /* 400 bad_request */
    REQUEST_NOT_AUTHORISED, /* 401 not_authorised */
    REQUEST_NO_SUCH_USER,   /* 404 no_such_user */
    REQUEST_NO_SUCH_VHOST,  /* 404 no_such_vhost */
    REQUEST_NOT_FOUND,      /* 404 not_found */
    REQUEST_NOT_SUPPORTED,  /* 404 not_supported */
    REQUEST_NO_METHOD,      /* 405 method_not_allowed */
    REQUEST_EXISTS,         /* 412 exists */
    REQUEST_NOT_ALLOWED,    /* 412 not_allowed */
    REQUEST_UNAVAILABLE,    /* 503 unavailable */
    REQUEST_STOPPED,        /* 503 stopped: by stop_app */
    REQUEST_TIMEOUT,        /* 504 timeout: it may still happen */
};
PRINTF_LIKE(3, 4)
void request_refuse(struct request *request, enum request_error error, const char *format, ...);
/* Replace the reason of a refused request by a list of reasons, one on each line. */
void request_list_reasons(struct request *request, struct lines *reasons);

/* The word with which an answer is refused for its size. */
#define REQUEST_TOO_LARGE "answer_too_large"

/* 400, with a word that only this refusal has. */
PRINTF_LIKE(3, 4)
void request_refuse_as(struct request *request, const char *word, const char *format, ...);

/* The end of a change: `rc` is what broker/control/administration.h returned. 204, or a refusal. */
void request_end(struct request *request, int rc);

/* The same of a parameter or policy: 201 when it is new, and a refusal when there was none to delete. */
void request_end_put(struct request *request, int rc, bool was_there);
void request_end_delete(struct request *request, int rc);

/* Is there such a user, or vhost? If not, the request is refused. */
bool request_finds_user(struct request *request, struct str user);
bool request_finds_vhost(struct request *request, struct str vhost);

/* False: the request has "If-None-Match: *", the setting exists, and the request is refused. `vhost` is NULL for a
 * setting of the whole cluster. */
bool request_may_put(struct request *request, enum setting_kind kind, const struct str *vhost,
                     struct str name, struct str second);

/* Is a listing to have this column? Over TCP also what says whose a row is, and what it is sorted by: page.c leaves out what
 * was not asked for. */
bool request_wants(const struct request *request, const char *column);
/* Add `arguments` to a row, if that column is asked for: as JSON, a client's table may take 50 times its bytes. */
void request_add_arguments(const struct request *request, json_t *row, struct str arguments);

/* Add to the row of a queue (of its `type`) which policies it has and what they say together, if that is asked for. */
void request_add_policies(const struct request *request, json_t *row, struct policy_cache *cache,
                          const struct vhost_view *view, enum type_bit type, struct str name);

/* What a policy and an operator policy say together, as an object. The caller's. */
json_t *policies_merged_json(const struct policy_match *match);

/* The string `name` of the body. False: there is none, and the request is refused. Borrowed. */
bool request_text(struct request *request, const char *name, struct str *out);

/* ---- listings of settings ---- */

/* A row, or NULL for none. */
typedef json_t *describe_setting(struct str vhost, const struct setting *setting);
/* All settings of a kind; with `vhost` or `name` not NULL, only those. The caller's. */
json_t *request_list_settings(const struct request *request, enum setting_kind kind,
                              const struct str *vhost, const struct str *name,
                              describe_setting *describe);
/* The same for parameters. `name` counts only together with `component`. */
json_t *request_list_parameters(const struct request *request, const struct str *vhost,
                                const struct str *component, const struct str *name,
                                describe_setting *describe);

/* Returns the level that is in effect, or the configured one while no node runs. */
const struct compatibility *request_compatibility(const struct request *request);
/* Returns whether that level tells clients this version of RabbitMQ, such as "4.1", or a later one. */
bool request_claims_version(const struct request *request, const char *version);

#endif
