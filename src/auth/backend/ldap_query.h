/* SPDX-License-Identifier: Apache-2.0 */
/* Queries of RabbitMQ's LDAP plugin, as terms: {in_group, "cn=${vhost}-users,ou=groups,dc=shop"}. */
#ifndef TOKKI_AUTH_LDAP_QUERY_H
#define TOKKI_AUTH_LDAP_QUERY_H

#include "auth/backend/ldap_client.h"
#include "base/config/term.h"

/* What stands for "${name}" in texts. */
struct ldap_variable {
    const char *name;
    struct str value;
};

/* Whoever asks, with a connection that may search. */
struct ldap_asker {
    struct ldap_link *link;
    struct arena *arena;
    const struct ldap_variable *variables;
    size_t variable_count;
    struct str user_dn;
    struct str groups_base; /* of in_group_nested */
};

/* 1: yes, 0: no. ERR_NOT_FOUND: a group does not exist, or no case of a `for` applies; that is a no which `not` does
 * not turn into a yes. ERR_STOPPED: the directory does not answer (link->error); ERR_CORRUPT: it is no query. */
MUST_CHECK int ldap_query_ask(const struct ldap_asker *asker, const struct term *query);

/* What a pattern stands for. It decides how values are escaped, so that no client changes a query by its names. */
enum ldap_use {
    LDAP_AS_TEXT,
    LDAP_AS_NAME, /* of an entry, or for a bind */
    LDAP_AS_REGEX,
};

/* `pattern` with values in their places. A variable that the asker lacks stays as it is written. */
struct str ldap_fill(const struct ldap_asker *asker, struct str pattern, enum ldap_use use);

/* Does the text hold a query that is known? */
MUST_CHECK int ldap_query_parse(struct arena *arena, const char *text, struct term **out,
                                char error[LDAP_TEXT_MAX]);

#endif
