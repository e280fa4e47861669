/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP provider of a trust store keeps a copy of the certificates that a web server lists. */
#ifndef TOKKI_IO_TLS_TRUST_PROVIDER_H
#define TOKKI_IO_TLS_TRUST_PROVIDER_H

#include "io/http_client.h"

/* The texts outlive the provider. Errors never name the URL, which may hold a password. */
struct trust_provider_settings {
    const char *url;
    uint32_t interval_s; /* 0: only trust_provider_refresh downloads again */
    uint32_t timeout_ms; /* of each request */
    struct tls_client_options tls;
};

/* Owner: whoever started it, for longer than its TLS contexts. Thread: any that may wait. */
struct trust_provider;

/* Waits for the first download. If that fails, the provider logs the cause and begins without certificates. */
MUST_CHECK int trust_provider_start(const struct trust_provider_settings *settings,
                                    struct trust_provider **out, char error[HTTP_ERROR_MAX]);
/* Frees the provider, which may be NULL. */
void trust_provider_stop(struct trust_provider *self);

/* Downloads the list and its new certificates. Without a valid list the known certificates stay. Returns 0 or ERR_REFUSED. */
MUST_CHECK int trust_provider_refresh(struct trust_provider *self, char error[HTTP_ERROR_MAX]);
/* Returns a number that rises whenever the certificates change. */
uint32_t trust_provider_version(const struct trust_provider *self);

/* The visitor borrows each certificate, and must not call the provider. */
struct x509_st;
typedef void trusted_certificate_visitor(void *context, const char *name,
                                         struct x509_st *certificate);
void trust_provider_visit(struct trust_provider *self, trusted_certificate_visitor *visit,
                          void *context);

#endif
