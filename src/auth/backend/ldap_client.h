/* SPDX-License-Identifier: Apache-2.0 */
/* Questions to a directory by LDAP, on threads that may wait. */
#ifndef TOKKI_AUTH_LDAP_CLIENT_H
#define TOKKI_AUTH_LDAP_CLIENT_H

#include "auth/backend/key_ring.h"
#include "base/arena.h"

/* Texts outlive the client; NULL: the usual. */
struct ldap_client_settings {
    struct auth_pairs servers; /* A new connection begins with the server that answered last. */
    uint32_t port;
    bool uses_tls; /* from the first byte */
    bool starts_tls;
    struct tls_client_options tls;
    uint32_t timeout_ms; /* of each request */
    uint32_t
        idle_ms; /* A connection that was idle for longer is not used again. 0 means no limit. */
    uint32_t logs_requests;
    const _Atomic bool *stops; /* when it becomes true, requests fail soon */
};

/* Keeps connections for the next question. Owner: a backend. Thread: any. */
struct ldap_client;

#define LDAP_TEXT_MAX 256U
/* ERR_USAGE: `error` says why there can be none. */
MUST_CHECK int ldap_client_new(const struct ldap_client_settings *settings,
                               struct ldap_client **out, char error[LDAP_TEXT_MAX]);
void ldap_client_free(struct ldap_client *client);

/* A connection that somebody uses. Owner: who took it. Thread: the owner's. */
struct ldap_link {
    struct ldap_client *client;
    struct ldap_line *line; /* NULL: none is open */
    bool is_broken;
    bool is_busy;              /* the server's last result was "busy" or "unavailable" */
    char error[LDAP_TEXT_MAX]; /* of the last request that failed */
};

/* Be `dn` from now on; "" is nobody. ERR_REFUSED: the password is wrong; ERR_STOPPED: no answer. */
MUST_CHECK int ldap_link_bind(struct ldap_client *client, struct ldap_link *link, struct str dn,
                              struct str password);
/* Other questions may use the connection. */
void ldap_link_give(struct ldap_link *link);

enum ldap_depth { LDAP_ITSELF, LDAP_CHILDREN, LDAP_ALL_BELOW };

struct ldap_question {
    struct str base;
    enum ldap_depth depth;
    const char *filter;
    const char *attribute; /* NULL: only which entries there are */
};

struct ldap_entry {
    struct ldap_entry *next;
    struct str dn;
    struct str *values; /* of the attribute */
    size_t value_count;
};

/* The entries that fit, in `arena`. ERR_NOT_FOUND: there is no such base; ERR_STOPPED: no answer. */
MUST_CHECK int ldap_link_search(struct ldap_link *link, const struct ldap_question *question,
                                struct arena *arena, struct ldap_entry **out);

/* `text` as it must stand in a filter, or in a name (RFC 4515, RFC 4514). */
struct str ldap_escape_filter(struct arena *arena, struct str text);
struct str ldap_escape_name(struct arena *arena, struct str text);

#endif
