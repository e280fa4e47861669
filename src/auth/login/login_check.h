/* SPDX-License-Identifier: Apache-2.0 */
/* What is known of a user before his password is compared. On a shard, or under a pin of the catalog. */
#ifndef TOKKI_AUTH_LOGIN_CHECK_H
#define TOKKI_AUTH_LOGIN_CHECK_H

#include "auth/login/login.h"
#include "auth/user/loopback_users.h"

/* Fill `user`, or say why the catalog does not let him in. `password` NULL: none is needed. */
const char *login_check_user(const struct login_settings *settings, struct str name,
                             const struct str *password, struct user *user);
/* Why nobody of this name may come from there, whoever knows him; or NULL. */
const char *login_check_place(const struct login_settings *settings,
                              struct loopback_users *only_local, struct str name,
                              const struct sockaddr_storage *peer);

#endif
