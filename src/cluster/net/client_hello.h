/* SPDX-License-Identifier: Apache-2.0 */
/* The first bytes of a TLS connection, read before anybody answers them: which protocols the client offers (ALPN). */
#ifndef TOKKI_CLUSTER_CLIENT_HELLO_H
#define TOKKI_CLUSTER_CLIENT_HELLO_H

#include "base/attr.h"
#include "base/str.h"

/* A whole one with its header; clients send a quarter of that. */
#define CLIENT_HELLO_MAX 8192U

/* Borrowed from the bytes. */
struct client_hello {
    struct str protocols; /* as they came: a length byte before each name; "": none is offered */
};

/* `bytes` begin where the connection did. ERR_AGAIN: it goes on. ERR_CORRUPT: it is none, or too long. */
MUST_CHECK int client_hello_read(struct str bytes, struct client_hello *out);
bool client_hello_offers(const struct client_hello *hello, struct str protocol);

#endif
