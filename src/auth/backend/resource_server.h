/* SPDX-License-Identifier: Apache-2.0 */
/* The resource servers that the broker stands for, and the identity providers whose tokens they trust. */
#ifndef TOKKI_AUTH_RESOURCE_SERVER_H
#define TOKKI_AUTH_RESOURCE_SERVER_H

#include "auth/backend/key_ring.h"

/* All texts of both structs outlive the backend. */
struct oauth2_provider {
    const char *name;             /* NULL for the one that the keys at the top level describe */
    struct auth_pairs algorithms; /* none means all that are known */
    struct key_ring_settings keys;
    /* The management page sends its users to these two, which may be NULL. */
    const char *issuer;
    const char *end_session_url;
};

struct resource_server {
    const char *id;
    const char *type;          /* of the rich authorization requests that count, or NULL */
    const char *scope_prefix;  /* of the scopes that count */
    const char *more_scopes;   /* the claims that also hold scopes, between spaces, or NULL */
    bool checks_audience;      /* a token must have `id` in its audience */
    struct auth_pairs aliases; /* a scope, and those that it stands for, between spaces */
    struct auth_pairs names;   /* the claims that may hold the user's name, the best first */
    /* Only its keys sign tokens for this server. NULL means that there are no such keys. */
    const struct oauth2_provider *provider;
};

/* Finds the one server that a token with the claim `audience` is for. If the claim names none, that is the only server
 * that does not check the audience. Returns NULL if there is none, or more than one, which `is_ambiguous` tells. */
const struct resource_server *resource_server_find(const struct resource_server *servers,
                                                   size_t count, const json_t *audience,
                                                   bool *is_ambiguous);

#endif
