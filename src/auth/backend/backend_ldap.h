/* SPDX-License-Identifier: Apache-2.0 */
/* A backend that asks a directory by LDAP, as RabbitMQ's does: the password by a bind, all else by queries. */
#ifndef TOKKI_AUTH_BACKEND_LDAP_H
#define TOKKI_AUTH_BACKEND_LDAP_H

#include "auth/backend/backend.h"
#include "auth/backend/ldap_client.h"

/* As whom the directory is asked. */
struct ldap_identity {
    const char *kind; /* "as_user", "anon"; NULL: with this name */
    const char *dn;
    const char *password;
};

/* All texts outlive it. */
struct ldap_backend_settings {
    struct ldap_client_settings client;
    uint32_t pool_size;    /* limits the connections of a burst of logins; 0: not set */
    const char *user_dn;   /* "cn=${username},ou=people,dc=shop" */
    const char *user_bind; /* the same for logins only; or NULL */
    const char
        *lookup_attribute; /* the user's entry is looked for by this; NULL: user_dn is its name */
    const char *lookup_base;
    struct ldap_identity lookup;
    struct ldap_identity other; /* for queries */
    const char *groups_base;    /* NULL: lookup_base */
    const char *vhost_query;
    const char *resource_query;
    const char *topic_query;
    const char *tag_queries; /* [{administrator, QUERY}] */
};

/* ERR_USAGE: `error` says why not. */
MUST_CHECK int ldap_backend_new(const struct ldap_backend_settings *settings,
                                struct auth_backend **out, char error[LDAP_TEXT_MAX]);

#endif
