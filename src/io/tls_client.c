/* SPDX-License-Identifier: Apache-2.0 */
/* The options of an outgoing connection become settings of an OpenSSL context. */
#include "io/tls_client.h"

#include "base/bug.h"
#include "io/tls_der.h"
#include "io/tls_internal.h"
#include "io/tls_machine.h"

#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>

/* A machine need not have any authority: then no server is trusted. */
static void use_machine_authorities(const struct tls_client_options *options, SSL_CTX *ssl)
{
    struct tls_machine machine = tls_machine_find();
    bool needs_bundle =
        !options->skips_bundle || !machine.directory || getenv(X509_get_default_cert_file_env());

    if (machine.bundle && needs_bundle)
        (void)tls_ca_cache_load(options->ca_cache, machine.bundle, SSL_CTX_get_cert_store(ssl));
    if (machine.directory)
        (void)SSL_CTX_load_verify_dir(ssl, machine.directory);
    ERR_clear_error();
}

static int use_authorities(const struct tls_client_options *options, SSL_CTX *ssl, char *error)
{
    X509_STORE *store = X509_STORE_new();

    /* The store is replaced, because libcurl may have put authorities of its own into it. */
    BUG_ON(!store, "OpenSSL makes no certificate store");
    SSL_CTX_set_cert_store(ssl, store);
    tls_tell_namesakes_apart(store);
    /* Every certificate of the file is trusted, also one that is not self-signed. */
    (void)X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    if (options->der.authorities)
        return tls_der_use_authorities(ssl, options->der.authorities)
                   ? 0
                   : tls_complain(error, "cannot use the CA certificates", "cacerts");
    if (options->ca_file)
        return tls_ca_cache_load(options->ca_cache, options->ca_file, store)
                   ? 0
                   : tls_complain(error, "cannot use the CA certificates", options->ca_file);
    use_machine_authorities(options, ssl);
    return 0;
}

/* A context cannot hold the server name indication, so each connection takes it from the expected name. */
static void indicate_name(const SSL *connection, int event, int value)
{
    SSL *ssl = (SSL *)(uintptr_t)connection;

    (void)value;
    if (event & SSL_CB_HANDSHAKE_START)
        (void)SSL_set_tlsext_host_name(
            ssl, (void *)(uintptr_t)X509_VERIFY_PARAM_get0_host(SSL_get0_param(ssl), 0));
}

static void expect_name(SSL_CTX *ssl, const char *name)
{
    X509_VERIFY_PARAM *rules = SSL_CTX_get0_param(ssl);

    if (X509_VERIFY_PARAM_set1_ip_asc(rules, name) == 1)
        return;
    BUG_ON(X509_VERIFY_PARAM_set1_host(rules, name, 0) != 1, "OpenSSL takes no host name");
    SSL_CTX_set_info_callback(ssl, indicate_name);
}

int tls_client_equip(const struct tls_client_options *options, const char *host, SSL_CTX *ssl,
                     char error[TLS_ERROR_MAX])
{
    const struct tls_settings own = {.der = options->der,
                                     .authorities_file = options->ca_file,
                                     .certificate_file = options->cert_file,
                                     .key_file = options->key_file,
                                     .password = options->key_password,
                                     .ciphers = options->ciphers,
                                     .suites = options->suites};
    int rc = 0;

    ERR_clear_error();
    tls_use_versions(ssl, options->versions);
    if (options->server_name)
        host = strcmp(options->server_name, "disable") == 0 ? NULL : options->server_name;
    if (host)
        expect_name(ssl, host);
    if (options->has_depth)
        SSL_CTX_set_verify_depth(ssl, (int)options->depth);
    SSL_CTX_set_verify(ssl, options->trusts_anyone ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    if (!options->trusts_anyone)
        rc = use_authorities(options, ssl, error);
    if (rc == 0 && !options->trusts_anyone)
        rc = tls_use_revocations(ssl, &options->revocations, NULL, error);
    if (rc == 0)
        rc = tls_use_ciphers(ssl, &own, error);
    if (rc == 0 && options->cert_file)
        rc = tls_use_certificate(ssl, &own, error);
    /* With verification, OpenSSL finds the intermediate CAs in the store. */
    if (rc == 0 && options->cert_file && options->trusts_anyone)
        (void)tls_complete_chain(ssl, &own);
    return rc;
}

int tls_client_context_new(const struct tls_client_options *options, const char *host,
                           struct tls_context **out, char error[TLS_ERROR_MAX])
{
    SSL_CTX *ssl = SSL_CTX_new(TLS_client_method());
    int rc;

    BUG_ON(!ssl, "OpenSSL makes no context");
    rc = tls_client_equip(options, host, ssl, error);
    *out = rc == 0 ? tls_context_of(ssl) : NULL;
    if (rc != 0)
        SSL_CTX_free(ssl);
    return rc;
}

int tls_client_check(const struct tls_client_options *options, char error[TLS_ERROR_MAX])
{
    struct tls_client_options named_files = *options;
    struct tls_context *context;
    int rc;

    if (!options->ca_file && !options->cert_file && options->revocations.count == 0 &&
        !options->ciphers && !options->suites)
        return 0;
    named_files.skips_bundle = true;
    rc = tls_client_context_new(&named_files, NULL, &context, error);
    tls_context_free(context);
    return rc;
}
