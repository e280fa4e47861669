/* SPDX-License-Identifier: Apache-2.0 */
/* TLS between a stream and its socket, by OpenSSL. */
#ifndef TOKKI_IO_TLS_H
#define TOKKI_IO_TLS_H

#include "base/attr.h"
#include "io/socket_place.h"

#include <stddef.h>
#include <stdint.h>

struct ssl_ctx_st;
struct stream;
struct transport;

#define TLS_ERROR_MAX 400U
#define TLS_NAME_MAX 512U

/* Bits of tls_settings.versions. */
enum tls_version { TLS_1_0 = 1, TLS_1_1 = 2, TLS_1_2 = 4, TLS_1_3 = 8 };

/* Which certificates are looked up in the revocation lists: the values of crl_check. The root is never looked up. */
enum tls_revocation {
    TLS_REVOCATION_CHAIN,       /* "true": all, and each needs a current list of its issuer */
    TLS_REVOCATION_PEER,        /* "peer": likewise, but only the peer's own */
    TLS_REVOCATION_BEST_EFFORT, /* all, but one without a usable list is accepted */
};

/* Where revocation lists come from. A zeroed struct checks nothing. */
struct tls_revocations {
    const char *const *paths; /* files, and directories that "openssl rehash" has prepared */
    uint32_t count;
    uint32_t
        download_ms; /* the time for a download from a distribution point; 0 means that there is none */
    enum tls_revocation check;
};

/* What the configuration holds itself, as hexadecimal DER. Where a member is not NULL, the name of the matching file
 * is only used in messages. */
struct tls_der {
    const char *certificates;
    const char *key;
    const char *authorities;
    const char *parameters;
};

/* What a port offers and demands. Owner: who made it; all strings stay as long as the context. */
struct tls_settings {
    struct tls_der der;
    struct socket_place place;    /* Erlang takes these socket options among those of TLS, too. */
    const char *certificate_file; /* with the chain behind it */
    const char *key_file;         /* NULL: in the certificate's file */
    const char *password;         /* of the key; NULL: it has none */
    const char *authorities_file; /* who may sign the certificates of clients; NULL: nobody */
    const char *ciphers;          /* up to TLS 1.2, with ':' between; NULL: OpenSSL's */
    const char *suites;           /* TLS 1.3; likewise */
    const char *curves;           /* likewise */
    const char *parameters_file;  /* for Diffie-Hellman; NULL: those that fit the key */
    uint32_t versions;            /* enum tls_version; 0: 1.2 and 1.3 */
    uint32_t depth;               /* authorities between a client's certificate and ours */
    bool asks_client;             /* for a certificate, which must be good */
    bool needs_client;            /* and there must be one */
    bool server_chooses;          /* the cipher, by our order */
    bool resumes_sessions;        /* without a full handshake */
    bool withholds_tickets;       /* Sessions of TLS 1.3 are not resumed. */
    struct tls_revocations revocations;
};

/* Certificates and rules of ports, loaded. Any thread. Freed by: tls_context_free, after all transports. */
struct tls_context;

/* ERR_USAGE: `error` says which file or name is wrong. */
MUST_CHECK int tls_context_new(const struct tls_settings *settings, struct tls_context **out,
                               char error[TLS_ERROR_MAX]);
/* Without files: `equip` adds certificate and rules when the first client connects, as that takes time. False: it cannot, and
 * the client gets no connection. `context` stays. */
typedef bool tls_equip(void *context, struct ssl_ctx_st *ssl);
struct tls_context *tls_context_new_late(tls_equip *equip, void *context);
/* Read the files again; connections from now on get what they hold. On an error the certificate stays as it was, and
 * so does the rest unless only the certificate or its key is unusable. */
MUST_CHECK int tls_context_reload(struct tls_context *context, char error[TLS_ERROR_MAX]);
/* The same if one of them has changed since, with a line in the log. Cheap. */
void tls_context_refresh(struct tls_context *context);
void tls_context_free(struct tls_context *context); /* NULL is fine */

/* Have clients of `ssl` ask for this protocol (ALPN), of 1 to 100 letters, and else for HTTP. False: memory is short. */
MUST_CHECK bool tls_ask_for(struct ssl_ctx_st *ssl, const char *protocol);

/* For a client that has just connected. */
struct transport *tls_transport_new(struct tls_context *context);
/* With a context of tls_client.h; the stream is read once at the start. */
struct transport *tls_transport_to_server(struct tls_context *context);
/* Between nodes, with a context of tls_context_new_late: the end that was called, or the client's, which begins: its stream is
 * read once at the start. NULL: `equip` has failed. */
struct transport *tls_transport_to_peer(struct tls_context *context, bool is_client);

/* For a thread that serves one client: OpenSSL's connection, the caller's. NULL: `equip` has failed. */
struct ssl_st *tls_connection_new(struct tls_context *context);
/* Why its handshake failed. */
void tls_tell_failure(const struct ssl_st *ssl, char out[TLS_ERROR_MAX]);

/* Is the handshake over, or was there none? */
bool tls_is_ready(const struct stream *stream);
/* Returns true if the server has ended the handshake with the alert no_application_protocol. */
bool tls_is_protocol_refused(const struct stream *stream);

/* ---- what a connection has agreed on; thread: its shard's ---- */

/* Words are those of RabbitMQ's listings. */
struct tls_facts {
    const char *protocol; /* "tlsv1.3" */
    const char *key_exchange;
    const char *cipher;
    const char *hash;
    char subject[TLS_NAME_MAX]; /* of the client's certificate; "": it has shown none */
    char issuer[TLS_NAME_MAX];
    char validity[64];
    char serial[64]; /* hexadecimal */
};
/* False: the stream is plain, or its handshake is not over. */
bool tls_facts_read(const struct stream *stream, struct tls_facts *out);
/* The same for listings and events, where the TLS that a load balancer has ended counts too (proxy.h). */
bool tls_facts_to_show(const struct stream *stream, struct tls_facts *out);

/* Where the name of a user stands in his certificate. */
enum tls_name_source {
    TLS_DISTINGUISHED_NAME,
    TLS_COMMON_NAME,
    TLS_SAN_DNS,
    TLS_SAN_IP,
    TLS_SAN_EMAIL,
    TLS_SAN_URI,
    TLS_SAN_OTHER,
};
/* `index` counts alternative names of that kind, from 0. NULL: `out` is the name; else why there is none. */
const char *tls_user_name(const struct stream *stream, enum tls_name_source source, uint32_t index,
                          char out[TLS_NAME_MAX]);

#endif
