/* SPDX-License-Identifier: Apache-2.0 */
/* A route of the HTTP API, as a row of a table, and how the row of a request is found. */
#ifndef TOKKI_ADMIN_OPERATIONS_H
#define TOKKI_ADMIN_OPERATIONS_H

#include "admin/request/request.h"

#define OPERATION_METHODS_MAX 64U

typedef void operation_handler(struct request *request);

enum operation_need {
    NEEDS_NODE,    /* a node that runs */
    NEEDS_NOTHING, /* request->node may be NULL */
    NEEDS_PROGRAM, /* request->node is NULL: it may stop the node, which waits for all that use it */
};

/* Who may have it over TCP, by the tags of users (caller.h). The tools, which use the socket in the data directory, may
 * have everything. */
enum operation_access {
    FOR_TOOLS,     /* nobody over TCP */
    FOR_EVERYBODY, /* without a login */
    FOR_SCRAPERS,  /* without a login, at the port for metrics only */
    FOR_MANAGEMENT,
    FOR_POLICYMAKERS,
    FOR_MONITORS,
    FOR_ADMINISTRATORS,
};

/* How to see whose a row of a list is. One that does not tell is left out, unless the caller is an administrator. */
enum operation_rows {
    ROWS_IN_VHOSTS, /* "vhost" says in which it is; not needed when the path has named one (.vhost) */
    ROWS_OF_USERS,   /* "user", or that of its channel_details, says whose; monitors see all */
    ROWS_ARE_VHOSTS, /* monitors see all */
    ROWS_ARE_PUBLIC,
};

/* Who may use a route for a vhost in which they have no permissions. */
enum operation_outsiders {
    OUTSIDERS_USUAL,    /* administrators, unless the route is FOR_MANAGEMENT and is not a GET */
    OUTSIDERS_MONITORS, /* administrators and monitoring users */
    OUTSIDERS_NONE,     /* nobody, because the route reads messages or stands for a client */
};

/* In a cluster (reach.h). */
enum operation_reach {
    REACH_HERE,         /* this node: what it has itself, or what all have */
    REACH_ROWS,         /* a list to which each node adds what it has */
    REACH_HOME,         /* the node that has the queue; the path begins with vhost and queue */
    REACH_HOME_OR_HERE, /* the same; this node when that one is down */
    REACH_DELAYED,      /* the node that has an exchange's delayed messages */
    REACH_ANY,          /* the node that has the thing */
    REACH_ALL,          /* each node does it */
};

/* What the configuration can forbid at the management port (http_policy.h). */
enum operation_restriction {
    RESTRICT_NOTHING,
    RESTRICT_REFERENCE,
    RESTRICT_PASSWORDS,
    RESTRICT_OPERATOR_POLICIES,
    RESTRICT_PARAMETERS, /* the first '*' is a component, and operator policies are one */
    RESTRICT_REPLICAS,
};

/* One row of the table: everything that the server must know about an operation. */
struct admin_operation {
    const char *method;
    const char *path; /* a '*' is any one segment */
    operation_handler *handler;
    enum operation_access access;
    enum operation_need need;
    enum operation_rows rows;
    enum operation_outsiders outsiders;
    enum operation_reach reach;
    enum operation_restriction restriction;
    const char *
        order; /* over TCP, the columns by which its list is sorted before ?sort counts; NULL: none */
    operation_handler *merge; /* REACH_ROWS: mends the rows before they are sorted; or NULL */
    uint8_t
        vhost; /* which '*' is a vhost that the user must see, or to change something, enter; from 1. 0: none */
    uint8_t any_text;    /* which '*' is not a name, and may have any length; from 1. 0: none */
    bool is_parallel;    /* it changes no setting, so it need not wait for other changes */
    bool is_urgent;      /* it runs even if the change before it does not end */
    bool stops_node;     /* A start that waits for other nodes gives up for this request. */
    bool needs_leader;   /* it waits out a change of the queue's leader (reach_finds_leader) */
    bool is_shared;      /* a long list, which may be a second old (shared_answers.h) */
    bool only_reads;     /* it changes nothing, although it is not a GET (answer_budget.h) */
    bool is_for_portals; /* a page from any other site may send it */
    bool is_redirect;    /* It also answers the methods that no earlier row has, except OPTIONS. */
    bool takes_any;      /* its body need not be a JSON object */
    bool
        is_of_node; /* the first '*' is a node, which must be this one; the handler gets the names behind it */
    const char *help; /* for api/node/reference.c: what it does or, of a body, an example */
    operation_handler
        *gathered; /* REACH_ROWS: completes the answer once it has the rows of all nodes; or NULL */
    uint32_t body_max; /* over TCP; 0: BODY_MAX_DEFAULT */
};

#define BODY_MAX_DEFAULT (1U << 20)
#define BODY_MAX_MESSAGE (20U << 20)
#define BODY_MAX_DEFINITIONS (256U << 20)

#define BY_NAME "vhost,name"
#define BY_USER "vhost,user,exchange"
#define BY_SOURCE "vhost,source,destination_type,destination,routing_key,properties_key"

#define ROUTE(verb, where, function, who, ...)                                                     \
    {                                                                                              \
        .method = verb, .path = where, .handler = function, .access = who, ##__VA_ARGS__           \
    }

/* The routes of one subject. A list of tables ends with NULL. */
struct route_table {
    const struct admin_operation *rows;
    size_t count;
};
#define ROUTE_TABLE(rows)                                                                          \
    {                                                                                              \
        rows, ARRAY_LEN(rows)                                                                      \
    }

/* The operation for `method` and `path`, whose segments are decoded into `text` (at least as long as the path) and
 * those that stand for a '*' named in `names`. NULL: there is none, and `methods`, which has room for them, names those
 * that the path has ("GET, PUT"; "": there is no such path). */
const struct admin_operation *operation_find(const struct route_table *const *routes,
                                             const char *method, const char *path, char *text,
                                             struct str names[REQUEST_NAMES_MAX],
                                             char methods[OPERATION_METHODS_MAX]);

#endif
