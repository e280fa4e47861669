/* SPDX-License-Identifier: Apache-2.0 */
/* Where this machine keeps its certificate authorities. OpenSSL knows only the places of the distribution that built it. */
#ifndef TOKKI_IO_TLS_MACHINE_H
#define TOKKI_IO_TLS_MACHINE_H

/* Both are borrowed from the environment, or static. */
struct tls_machine {
    const char *bundle;    /* One file with all authorities; NULL: there is none. */
    const char *directory; /* A file for each, named by its hash; NULL: there is none. */
};

/* $SSL_CERT_FILE and $SSL_CERT_DIR come first. */
struct tls_machine tls_machine_find(void);

#endif
