/* SPDX-License-Identifier: Apache-2.0 */
/* A login token holds a name and a password, encrypted with management.credential_encryption_secret.
 * A client keeps it in place of the password. Every request with it is still a full login. */
#ifndef TOKKI_ADMIN_LOGIN_TOKEN_H
#define TOKKI_ADMIN_LOGIN_TOKEN_H

#include "admin/http/http_policy.h"

/* Returns a token as a JSON string, or NULL if OpenSSL fails. It expires after management.login_session_timeout.
 * The policy must have a secret. */
json_t *login_token_issue(const struct http_policy *policy, const char *name, const char *password);

/* Returns false unless `token` was made with the policy's secret and is still valid. `policy` may be NULL.
 * The caller gives the name and the password to http_forget. */
MUST_CHECK bool login_token_open(const struct http_policy *policy, const char *token, char **name,
                                 char **password);

#endif
