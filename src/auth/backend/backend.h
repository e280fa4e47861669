/* SPDX-License-Identifier: Apache-2.0 */
/* Backend: who else than the catalog knows users and what they may do: a service, a directory, a token. */
#ifndef TOKKI_AUTH_BACKEND_H
#define TOKKI_AUTH_BACKEND_H

#include "auth/backend/retry_queue.h"
#include "auth/user/user.h"

#include <stdatomic.h>

/* A backend gives up on a server that shows no sign of life for this long, so that another server can still answer within
 * the 10 s of a client's handshake. */
#define BACKEND_SILENCE_MS 4000U

enum question_kind {
    QUESTION_LOGIN,    /* is this his password, or what he shows in its place? */
    QUESTION_VHOST,    /* may he enter it? */
    QUESTION_RESOURCE, /* may he do this to a queue or exchange? */
    QUESTION_TOPIC,    /* ... to messages or bindings with this key? */
};

/* All strings are borrowed. */
struct question {
    enum question_kind kind;
    struct str user;
    struct str tags;     /* words; not of a login */
    struct str memory;   /* what the backend gave at the login; likewise */
    struct str password; /* of a login; data NULL: the client has shown a certificate */
    struct str address;  /* the client's, without the port */
    struct str vhost;    /* of a login: "" unless the client has named it already */
    struct str resource; /* "queue", "exchange" or "topic" */
    struct str name;
    enum permission permission;
    struct str routing_key;
    struct str client_id; /* MQTT's, or "" */
    bool doubts_login;    /* the answer is no if the account was disabled since the login */
};

enum verdict {
    VERDICT_NO,
    VERDICT_YES,
    VERDICT_UNKNOWN, /* nobody has an answer: the backend is broken, or was not asked yet */
};

#define ANSWER_TEXT_MAX 512U

/* A zeroed one says no. */
struct answer {
    enum verdict verdict;
    char reason[ANSWER_TEXT_MAX]; /* for the log */
    bool is_disclosed;            /* The reason of this refusal is for the client too. */
    /* The verdict is unknown because the server is down, hangs, is overloaded or reports a failure of its own. Any other reply that cannot
     * be understood, such as status 403 or a locked account, may be meant as a denial. */
    bool is_outage;

    /* Of a login. */
    char user[256];             /* who it is; "": as he said */
    char tags[ANSWER_TEXT_MAX]; /* words */
    struct str memory;          /* heap; comes with all later questions */
    uint64_t expires_s;         /* since 1970; 0: never */
};

struct auth_backend;

struct auth_backend_ops {
    const char *name;
    /* Fill the zeroed `answer`. May wait, within the limits of the settings. Threads: several at a time. */
    void (*ask)(struct auth_backend *backend, const struct question *question,
                struct answer *answer);
    /* Nobody asks any more. */
    void (*free)(struct auth_backend *backend);
};

/* Implementations begin with it.
 * Owner: the chain. Thread: any. Freed by: auth_chain_close. */
struct auth_backend {
    const struct auth_backend_ops *ops;
    struct workers *workers; /* those that wait for this one, and for no other */
    uint32_t requests_max; /* Its server takes so many at a time. 0 means that it needs no burst. */
    bool is_instant;       /* it answers all but logins at once, so a shard may ask */
    bool authorizes_tags;  /* its tags count even if another backend checks the password */
    _Atomic bool stops;    /* who waits gives up */
    _Atomic uint64_t answered_ms; /* when it last answered a question about a permission */
    struct retry_queue retries;   /* of logins whose last request hung */
};

/* Ask; once the backend stops nobody knows. `answer` is filled, and to be given back by answer_fini. */
void backend_ask(struct auth_backend *backend, const struct question *question,
                 struct answer *answer);
/* A client that has waited for `backend` since `began_ms` is gone. A long wait is logged, because the connection's own line
 * can only say that its handshake timed out. */
void backend_note_abandoned(const struct auth_backend *backend, struct str user, uint64_t began_ms);
void answer_fini(struct answer *answer);
/* Its reason, for a backend's own file. */
PRINTF_LIKE(3, 4)
void answer_set(struct answer *answer, enum verdict verdict, const char *format, ...);

#endif
