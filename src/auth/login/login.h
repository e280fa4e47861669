/* SPDX-License-Identifier: Apache-2.0 */
/* Login: whether a name and password are those of a user, found out beside the shards. */
#ifndef TOKKI_AUTH_LOGIN_H
#define TOKKI_AUTH_LOGIN_H

#include "auth/login/chain.h"
#include "auth/login/identity.h"
#include "auth/user/attempts.h"
#include "io/shard.h"

#include <sys/socket.h>

struct login;
struct loopback_users;

/* A thread that compares passwords, since a digest must not hold a shard. Other backends have threads of their own
 * (chain.h).
 * Owner: the node. Thread: see the functions. Freed by: login_service_free. */
struct login_service;

struct login_settings {
    struct str node_name; /* borrowed for good */
    const struct catalog *catalog;
    const struct str *loopback_users; /* who may connect from this machine only; they are copied */
    size_t loopback_user_count;
    const struct auth_settings *backends; /* borrowed for good; NULL: the catalog alone */
};

/* Errors: -errno; ERR_USAGE: a backend cannot work, and `error` says why. */
MUST_CHECK int login_service_start(const struct login_settings *settings,
                                   struct login_service **out, char error[AUTH_ERROR_MAX]);
/* The shards have ended, and with them all who could ask. NULL is fine. */
void login_service_free(struct login_service *service);

/* How many there were. Any thread. */
struct attempts *login_attempts(struct login_service *service);
/* Forgets what the cache backend remembers. Any thread. */
void login_clear_caches(struct login_service *service);
/* Tokens that this key has signed count until the node stops. ERR_USAGE: `error` says why not. Any thread. */
MUST_CHECK int login_add_signing_key(struct login_service *service,
                                     const struct configured_key *key, char error[HTTP_ERROR_MAX]);

/* `identity` is the receiver's; NULL when the login as `name` is refused. Why is for the log, never for the client:
 * words behind the name. */
typedef void login_done(void *context, struct str name, const struct identity *identity,
                        const char *reason);

/* What a client shows when it logs in. All of it is borrowed, and login_start copies it. */
struct login_request {
    struct str name;
    const struct str *password; /* NULL: `name` is from a verified certificate */
    const struct sockaddr_storage *peer;
    const char *label; /* of the protocol, under which the attempt is counted; a constant text */
    bool is_over_http; /* the HTTP API may have backends of its own */
    /* Other backends are told these two, if the client names them together with its credentials. */
    struct str vhost;
    struct str client_id; /* MQTT's */
};

/* `done` is called on this shard in a later turn, after wrong passwords perhaps seconds later. Thread: a shard's. */
MUST_CHECK struct login *login_start(struct login_service *service, struct shard *here,
                                     const struct login_request *request, login_done *done,
                                     void *context);
/* May this user connect from this machine only? Any thread. */
bool login_is_only_local(struct login_service *service, struct str name);
/* All such users; at first those of the settings. Any thread. */
struct loopback_users *login_loopback_users(struct login_service *service);
/* The client is gone: `done` is not called any more. Before that, on the same shard. If the login is refused
 * afterwards, its audit record names `protocol`, a constant text. */
void login_forget(struct login *login, const char *protocol);

#endif
