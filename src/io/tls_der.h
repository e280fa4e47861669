/* SPDX-License-Identifier: Apache-2.0 */
/* Gives OpenSSL the members of a struct tls_der. */
#ifndef TOKKI_IO_TLS_DER_H
#define TOKKI_IO_TLS_DER_H

#include <openssl/ssl.h>

/* Returns NULL unless all of `hex` is certificates. The caller frees them with sk_X509_pop_free. */
STACK_OF(X509) * tls_der_certificates(const char *hex);
/* Returns a private key, or with the type "DH" parameters. The caller frees it. NULL means that `hex` is neither. */
EVP_PKEY *tls_der_key(const char *hex, const char *type);

/* These return false if OpenSSL refuses the bytes. */
bool tls_der_use_chain(SSL_CTX *ssl, const char *hex);
bool tls_der_use_key(SSL_CTX *ssl, const char *hex);
bool tls_der_use_authorities(SSL_CTX *ssl, const char *hex);

#endif
