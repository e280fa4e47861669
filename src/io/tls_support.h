/* SPDX-License-Identifier: Apache-2.0 */
/* Which TLS versions and cipher suites the OpenSSL of this process has. The words are RabbitMQ's. */
#ifndef TOKKI_IO_TLS_SUPPORT_H
#define TOKKI_IO_TLS_SUPPORT_H

struct tls_suite {
    const char *name; /* OpenSSL's, as the option "ciphers" takes it */
    const char *key_exchange;
    const char *cipher;
    const char *mac;
    const char *prf;
};

/* Calls `each` with the versions that a port can be given, the newest first. */
void tls_support_versions(void (*each)(void *context, const char *version), void *context);
/* Calls `each` with the suites of a port without options, or with all that can be configured. */
void tls_support_suites(bool wants_all, void (*each)(void *context, const struct tls_suite *suite),
                        void *context);

#endif
