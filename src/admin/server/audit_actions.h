/* SPDX-License-Identifier: Apache-2.0 */
/* What the audit log calls each route, and which routes it leaves out. */
#ifndef TOKKI_ADMIN_AUDIT_ACTIONS_H
#define TOKKI_ADMIN_AUDIT_ACTIONS_H

#include "admin/request/operations.h"

/* A route that is no GET is recorded whether or not it has such a row; only a row can exempt it. */
struct audit_action {
    const char *method; /* NULL: all but GET; `name` then gets the suffix ".set" or ".delete" */
    /* The route's path, with a word in braces for each '*'. {vhost} and {object} fill these fields of the record, {} is left
     * out, and any other word names a detail. */
    const char *path;
    const char *name; /* NULL: the route is not recorded */
    const char
        *members; /* of the body, between spaces, that become details; none may hold a secret */
    bool needs_secrets; /* it is recorded only if its answer shows a password or the hash of one */
};

/* Returns NULL if the route has no row. */
const struct audit_action *audit_action_find(const struct admin_operation *operation);

#endif
