/* SPDX-License-Identifier: Apache-2.0 */
/* Who a connection is, and what it may do. */
#ifndef TOKKI_AUTH_IDENTITY_H
#define TOKKI_AUTH_IDENTITY_H

#include "auth/login/rights.h"
#include "auth/user/grants.h"
#include "base/err.h"

/* A user who has logged in (login.h). His permissions are in the catalog, or another backend has them.
 * Owner: the connection, by value. Thread: its shard. Freed by: identity_fini. */
struct identity {
    char *user;     /* heap; NULL before a login. Read it by identity_name or identity_text */
    unsigned tags;  /* enum user_tag */
    bool is_broker; /* no user, but a shovel or federation link: it may do everything */
    struct rights *rights; /* of another backend; NULL: the catalog has them */
    struct str client_id;  /* MQTT's, borrowed from the connection */
    struct grants *grants; /* in the vhost that the connection is in; NULL: in none */
};

#define IDENTITY_NAME_MAX 255U

/* The user's name, borrowed; empty before a login. */
static inline const char *identity_text(const struct identity *identity)
{
    return identity->user ? identity->user : "";
}

static inline struct str identity_name(const struct identity *identity)
{
    return str_from_c(identity_text(identity));
}

/* Copies at most IDENTITY_NAME_MAX bytes. */
void identity_set_name(struct identity *identity, struct str name);

/* A copy that lives on its own. It is in no vhost. */
struct identity identity_copy(const struct identity *identity);
void identity_fini(struct identity *identity);

/* All questions: 0 or ERR_REFUSED; ERR_AGAIN: another backend has to be asked first. Who can wait has `identity->rights` find
 * out (rights.h), and asks again. */

/* May the identity open `vhost`? */
MUST_CHECK int auth_may_enter(const struct identity *identity, const struct vhost *vhost);

/* From here to identity_leave questions about `vhost` are answered by grants of `table`, which the shard's connections
 * share. About other vhosts, and without this, each answer compiles the patterns. */
void identity_enter(struct identity *identity, struct grants_table *table,
                    const struct vhost *vhost);
/* Not in one: nothing. */
void identity_leave(struct identity *identity, struct grants_table *table);

/* May it do `what` to `name` of `vhost`? `kind` is "queue" or "exchange". */
MUST_CHECK int auth_may(const struct identity *identity, const struct vhost *vhost,
                        enum permission what, const char *kind, struct str name);

/* Likewise to messages or bindings with `key` of the topic exchange `exchange`. */
MUST_CHECK int auth_may_topic(const struct identity *identity, const struct vhost *vhost,
                              enum permission what, struct str exchange, struct str key);

#endif
