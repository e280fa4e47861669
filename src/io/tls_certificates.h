/* SPDX-License-Identifier: Apache-2.0 */
/* The certificates of a port, for those who watch when they expire. */
#ifndef TOKKI_IO_TLS_CERTIFICATES_H
#define TOKKI_IO_TLS_CERTIFICATES_H

#include "base/arena.h"
#include "io/tls.h"

struct x509_st;

/* These are seconds since 1970. */
struct tls_period {
    int64_t begins_s;
    int64_t ends_s;
};

struct tls_certificate {
    struct tls_certificate *next;
    int64_t begins_s; /* since 1970 */
    int64_t ends_s;
    struct str pem;
};

struct tls_certificate_file {
    const char *name;              /* NULL: the port has no such file */
    struct tls_certificate *first; /* NULL: the file cannot be read, or holds no certificate */
};

struct tls_certificates {
    /* This is the chain that new clients get. It is not the file's if that was replaced by one that cannot be used. */
    struct tls_certificate_file own;
    struct tls_certificate_file authorities;
    /* This is the first file or directory of revocation lists. It is NULL unless an outdated list refuses clients. */
    const char *lists;
    struct tls_period first_list; /* Of each issuer's newest list, this one ends first. */
};

struct tls_period tls_period_of(const struct x509_st *certificate);

/* Everything that `out` points to is in `arena`. `context` is one of tls_context_new. Any thread that may read files. */
void tls_certificates_read(struct tls_context *context, struct arena *arena,
                           struct tls_certificates *out);

#endif
