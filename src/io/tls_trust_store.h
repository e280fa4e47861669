/* SPDX-License-Identifier: Apache-2.0 */
/* A trust store holds client certificates that are accepted without an authority, as in RabbitMQ's plugin. */
#ifndef TOKKI_IO_TLS_TRUST_STORE_H
#define TOKKI_IO_TLS_TRUST_STORE_H

#include "io/tls.h"
#include "io/tls_trust_provider.h"

/* Either source may be NULL. */
struct trust_store {
    const char *directory; /* of PEM files */
    struct trust_provider *provider;
};

/* Works as tls_context_new. If `store` is not NULL, every client must show a certificate that is in it or that the
 * authorities have signed. The store is read again with the other files, and outlives the context. */
MUST_CHECK int tls_context_new_trusting(const struct tls_settings *settings,
                                        const struct trust_store *store, struct tls_context **out,
                                        char error[TLS_ERROR_MAX]);

/* Returns the context's store, or NULL. */
const struct trust_store *tls_context_trust_store(const struct tls_context *context);

/* Calls `each` with the file name or the id of each certificate. Returns 0 or -errno. */
typedef void tls_trusted_visitor(void *context, const char *file, const struct tls_facts *facts);
MUST_CHECK int tls_trust_store_list(const struct trust_store *store, tls_trusted_visitor *each,
                                    void *context);

#endif
