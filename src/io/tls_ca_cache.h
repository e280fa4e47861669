/* SPDX-License-Identifier: Apache-2.0 */
/* A file of CA certificates that is parsed once for all connections of a client, and again when the file changes. */
#ifndef TOKKI_IO_TLS_CA_CACHE_H
#define TOKKI_IO_TLS_CA_CACHE_H

struct x509_store_st;

/* Owner: a client. Thread: any that may wait for a file. Freed by: tls_ca_cache_free. */
struct tls_ca_cache;

struct tls_ca_cache *tls_ca_cache_new(void);
void tls_ca_cache_free(struct tls_ca_cache *cache);

/* Adds the certificates and revocation lists of the file to `store`. With a NULL `cache` the file is parsed anew.
 * After a failure, OpenSSL's list of errors says why. */
bool tls_ca_cache_load(struct tls_ca_cache *cache, const char *path, struct x509_store_st *store);

#endif
