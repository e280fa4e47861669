/* SPDX-License-Identifier: Apache-2.0 */
/* The TLS set-up of every outgoing connection, whichever library speaks the protocol on top of it. */
#ifndef TOKKI_IO_TLS_CLIENT_H
#define TOKKI_IO_TLS_CLIENT_H

#include "io/tls.h"
#include "io/tls_ca_cache.h"

/* A zeroed struct verifies the server with the machine's authorities. The strings outlive every connection. */
struct tls_client_options {
    struct tls_der der;
    const char *ca_file; /* the only authorities that count; NULL means the machine's */
    const char *cert_file;
    const char *key_file; /* NULL means that the key is in cert_file */
    const char *key_password;
    /* The name that the server's certificate must have. NULL means the host, and "disable" any name. */
    const char *server_name;
    const char *ciphers; /* These two are as in tls_settings. */
    const char *suites;
    struct tls_revocations revocations;
    uint32_t versions; /* enum tls_version; 0 means 1.2 and 1.3 */
    uint32_t depth;    /* the most intermediate authorities, if has_depth is set */
    bool has_depth;
    bool trusts_anyone; /* verify_none */
    /* Of the machine's authorities only the directory is read, if there is one: the bundle takes long for a shard. */
    bool skips_bundle;
    struct tls_ca_cache *ca_cache; /* NULL: each context parses the CA file or the bundle anew */
};

/* Applies the options to a context for one connection to `host`. If `host` is NULL and the options have no
 * server_name, the caller has to verify the name. ERR_USAGE: `error` says which file cannot be used. */
MUST_CHECK int tls_client_equip(const struct tls_client_options *options, const char *host,
                                struct ssl_ctx_st *ssl, char error[TLS_ERROR_MAX]);

/* Makes such a context, for tls_transport_to_server or tls_connection_new. Errors are as above. */
MUST_CHECK int tls_client_context_new(const struct tls_client_options *options, const char *host,
                                      struct tls_context **out, char error[TLS_ERROR_MAX]);

/* Tells whether the files of the options can be used. Errors are as above. */
MUST_CHECK int tls_client_check(const struct tls_client_options *options,
                                char error[TLS_ERROR_MAX]);

#endif
