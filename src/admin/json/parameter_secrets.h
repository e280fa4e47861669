/* SPDX-License-Identifier: Apache-2.0 */
/* Passwords in the parameters of shovels and federation, and the hashes of users: readers get *** in their place. */
#ifndef TOKKI_SRC_ADMIN_PARAMETER_SECRETS_H
#define TOKKI_SRC_ADMIN_PARAMETER_SECRETS_H

#include <jansson.h>

/* Both change `value`, an object or an array. */
void parameter_secrets_hide(json_t *value);
/* The same for the hashes of passwords in a user, a list of users or a page of that list. An empty hash stays empty. */
void user_secrets_hide(json_t *value);
/* Put back what was hidden of `stored` (NULL: nothing). False: *** is left, in a text that `stored` does not have. A
 * changed URI never gets the old password, since it may name another server. */
bool parameter_secrets_restore(json_t *value, json_t *stored);
/* Do the two values differ at most in how a link works, and not in which messages it takes or where it brings them? */
bool parameter_has_same_reach(const json_t *value, const json_t *other);

#endif
