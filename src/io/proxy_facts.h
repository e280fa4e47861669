/* SPDX-License-Identifier: Apache-2.0 */
/* What a load balancer's header says besides the client's address. It serves only listings, events and the log. */
#ifndef TOKKI_IO_PROXY_FACTS_H
#define TOKKI_IO_PROXY_FACTS_H

#include "base/str.h"

/* These are constants, and RabbitMQ's words. */
struct tls_words {
    const char *protocol;
    const char *key_exchange;
    const char *cipher;
    const char *hash;
};

/* All 0: the header says nothing, or there is none. */
struct proxy_facts {
    struct tls_words tls; /* If `protocol` is set, the balancer has ended the client's TLS. */
    uint8_t server[16];   /* The client has connected to this address of `family`. */
    uint16_t port;
    uint16_t family;
};

/* `version` is like "TLSv1.2", and `suite` like "ECDHE-RSA-AES128-GCM-SHA256". Any other text gives "unknown". */
struct tls_words proxy_tls_words(struct str version, struct str suite);

#endif
