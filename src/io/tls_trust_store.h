/* SPDX-License-Identifier: Apache-2.0 */
/* A trust store is a directory of client certificates that are accepted without an authority, as in RabbitMQ's plugin. */
#ifndef TOKKI_IO_TLS_TRUST_STORE_H
#define TOKKI_IO_TLS_TRUST_STORE_H

#include "io/tls.h"

/* Works as tls_context_new. If `directory` is not NULL, every client must show a certificate that is in one of its PEM
 * files or that the authorities have signed. The directory is read again with the other files, and its name outlives
 * the context. */
MUST_CHECK int tls_context_new_trusting(const struct tls_settings *settings, const char *directory,
                                        struct tls_context **out, char error[TLS_ERROR_MAX]);

/* Returns the context's directory, or NULL. */
const char *tls_context_trust_store(const struct tls_context *context);

/* Calls `each` with the name of each file in the directory that has a certificate. Returns 0 or -errno. */
typedef void tls_trusted_visitor(void *context, const char *file, const struct tls_facts *facts);
MUST_CHECK int tls_trust_store_list(const char *directory, tls_trusted_visitor *each,
                                    void *context);

#endif
