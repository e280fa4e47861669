/* SPDX-License-Identifier: Apache-2.0 */
/* The protocol describes its connection only when a record is written, so other requests pay nothing for that. */
#include "broker/events/client_audit.h"

#include "broker/state/connection_name.h"

void client_audit_write(const struct broker_shard *here, const struct connection *connection,
                        struct audit_record record)
{
    struct connection_description description;
    char host[INET6_ADDRSTRLEN] = "";

    record.node = here->node->settings.name;
    record.address = host;
    record.via = "broker";
    record.is_of_client = true;
    if (connection) {
        connection->events->describe(connection, &description);
        record.via = description.protocol;
        if (description.direct_id == 0)
            (void)address_host(description.peer, host);
        if (record.user.len == 0)
            record.user = identity_name(&connection->identity);
    }
    audit_write(&record);
}

void client_audit_refused_login(const struct broker_shard *here,
                                const struct connection *connection, struct str user,
                                const char *cause)
{
    client_audit_write(here, connection,
                       (struct audit_record){.user = user,
                                             .action = "login",
                                             .details = {{"cause", str_from_c(cause)}},
                                             .outcome = AUDIT_REFUSED});
}

enum audit_outcome client_audit_outcome(const struct refusal *refusal)
{
    switch (refusal->code) {
    case REFUSAL_NONE:
        return AUDIT_DONE;
    case REFUSAL_ACCESS_REFUSED:
        return AUDIT_REFUSED;
    case REFUSAL_INTERNAL_ERROR:
        return AUDIT_UNKNOWN;
    default:
        return AUDIT_FAILED;
    }
}

void client_audit_operation(const struct operation *operation, const struct broker_shard *here,
                            struct audit_record record)
{
    record.outcome = client_audit_outcome(&operation->refusal);
    client_audit_write(here, operation->by.connection, record);
}
