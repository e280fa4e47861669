/* SPDX-License-Identifier: Apache-2.0 */
/* Audit records of what clients do over the messaging protocols. Requests over HTTP are recorded by admin/server. */
#ifndef TOKKI_BROKER_CLIENT_AUDIT_H
#define TOKKI_BROKER_CLIENT_AUDIT_H

#include "base/logger/audit.h"
#include "broker/commit/operation.h"

/* Adds the node and who the client is to `record`, and writes it. A user that `record` names stays. With `connection` NULL
 * the broker has acted on its own. Thread: the connection's shard. */
void client_audit_write(const struct broker_shard *here, const struct connection *connection,
                        struct audit_record record);

/* `user` is the name that the client gave, or "". `cause` is a constant text, because a backend's own words could repeat a
 * secret. */
void client_audit_refused_login(const struct broker_shard *here,
                                const struct connection *connection, struct str user,
                                const char *cause);

enum audit_outcome client_audit_outcome(const struct refusal *refusal);

/* Does an operation that has ended need a record? A lack of permission always does. */
static inline bool client_audit_is_due(const struct operation *operation)
{
    return operation->by.connection && operation->refusal.code != REFUSAL_LATER &&
           (operation->is_audited || operation->refusal.code == REFUSAL_ACCESS_REFUSED);
}

/* For operation.audit: writes `record` with the client and the outcome of `operation`. */
void client_audit_operation(const struct operation *operation, const struct broker_shard *here,
                            struct audit_record record);

#endif
