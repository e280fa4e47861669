/* SPDX-License-Identifier: Apache-2.0 */
/* Key ring: an issuer's keys by their names, from the configuration and from where the issuer publishes them. */
#ifndef TOKKI_AUTH_KEY_RING_H
#define TOKKI_AUTH_KEY_RING_H

#include "auth/backend/token_key.h"
#include "io/http_client.h"

/* A setting whose name the user chooses. */
struct auth_pair {
    const char *name;
    const char *value;
};
struct auth_pairs {
    const struct auth_pair *all;
    size_t count;
};

enum key_form {
    KEY_IN_FILE, /* the text is the path of a PEM file */
    KEY_AS_PEM,
    KEY_AS_JSON,
};

struct configured_key {
    const char *name;
    enum key_form form;
    const char *text;
};

/* All texts outlive the ring. */
struct key_ring_settings {
    const struct configured_key *configured;
    size_t configured_count;
    const char *default_key;   /* of tokens that name none; NULL: the only one */
    const char *url;           /* of a JSON Web Key Set; NULL: the issuer says it */
    const char *discovery_url; /* of the issuer's OpenID configuration; NULL: no issuer is asked */
    struct http_client_settings client;
};

static inline bool key_ring_has_source(const struct key_ring_settings *settings)
{
    return settings->configured_count > 0 || settings->url || settings->discovery_url;
}

/* A thread of the ring downloads the published keys again every few minutes, once a login has needed them.
 * Owner: a backend. Thread: any. Freed by: key_ring_free. */
struct key_ring;

/* ERR_USAGE: `error` says why not. */
MUST_CHECK int key_ring_new(const struct key_ring_settings *settings, struct key_ring **out,
                            char error[HTTP_ERROR_MAX]);
void key_ring_free(struct key_ring *ring);

/* Is one of the configured keys a shared secret? */
bool key_ring_has_secret(const struct key_ring *ring);

/* The key of this name ("": the token names none). One that is new is asked for, which may wait. NULL: there is none, `error`
 * says why. The caller's (EVP_PKEY_free).
 * `suspect` is NULL, or the previous result if a signature did not fit it. A published key then counts as missing, because the
 * issuer may have replaced it under the same name. Any other key is returned again. */
MUST_CHECK EVP_PKEY *key_ring_find(struct key_ring *ring, struct str name, const EVP_PKEY *suspect,
                                   char error[HTTP_ERROR_MAX]);

#endif
