/* SPDX-License-Identifier: Apache-2.0 */
/* An authority for TLS that everybody makes of the cookie: who has the same one shows the same certificate. */
#ifndef TOKKI_CLUSTER_AUTHORITY_H
#define TOKKI_CLUSTER_AUTHORITY_H

#include "cluster/net/cookie.h"

#include <pthread.h>

struct ssl_ctx_st;

/* Have connections of `ssl`, a server's or a client's, show the certificate of this cookie and demand it. Takes a twentieth
 * of a second and 32 MiB, on purpose: who saw a certificate could else try cookies. False: OpenSSL cannot, because its
 * configuration forbids these ciphers (FIPS), or memory is short. */
MUST_CHECK bool authority_equip(const struct cookie *cookie, struct ssl_ctx_st *ssl);

/* A node has many uses for its cookie's key, and derives it only for the first.
 * Owner: the cookie's owner, who initializes the mutex. Thread: any. */
struct authority_cache {
    pthread_mutex_t mutex;
    bool has_seed;
    unsigned char seed[32];
};

/* What authority_issue writes: PEM, mode 0600. */
#define AUTHORITY_FILE "authority.pem"
#define AUTHORITY_NODE_FILE "node.pem"
#define AUTHORITY_KEY_FILE "node-key.pem"

/* For a program that has no cookie: the authority's certificate, and a new one with its key that the authority signed. It is
 * for who is called as one of `hosts` (names or addresses; the last is NULL), and for clients. Old files are replaced. As
 * slow as authority_equip. Errors: ERR_REFUSED (OpenSSL cannot), -errno. */
MUST_CHECK int authority_issue(const struct cookie *cookie, const char *const hosts[],
                               const char *directory);

#endif
