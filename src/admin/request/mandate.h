/* SPDX-License-Identifier: Apache-2.0 */
/* Mandate: on whose behalf, and in which vhost, work goes on after its request was answered. */
#ifndef TOKKI_ADMIN_MANDATE_H
#define TOKKI_ADMIN_MANDATE_H

#include "admin/request/caller.h"
#include "broker/session/access.h"
#include "core/refusal.h"

/* A later user or vhost of the same name is another one, and does not renew a mandate. Every node has all users, permissions
 * and vhosts, so it does not matter through which node they were changed.
 *
 * Owner: the job or trace, by value. Thread: any that is no shard; it never changes. Freed by: mandate_fini. */
struct mandate {
    struct node *node;
    struct caller caller;
    unsigned needed_tag; /* enum caller_tag */
    uint64_t user_birth; /* of the user's setting; 0: the caller is no internal user */
    const struct vhost
        *vhost; /* the catalog keeps the handle of a deleted one; NULL: there was none */
};

void mandate_init(struct mandate *mandate, struct node *node, const struct caller *caller,
                  enum caller_tag needed_tag, struct str vhost);
void mandate_fini(struct mandate *mandate);

bool mandate_has_vhost(const struct mandate *mandate);
bool mandate_has_user(const struct mandate *mandate);

/* These return 0 or ERR_REFUSED. All but the first wait for the user's backend if its last answer is too old. For a user who
 * has logged in at another node they refuse with REFUSAL_LATER instead, and the caller asks again. */

/* Do vhost and user still exist, does the user have the tag, and has the login not expired? */
MUST_CHECK int mandate_check(const struct mandate *mandate, struct refusal *refusal);
MUST_CHECK int mandate_check_reading(const struct mandate *mandate, struct str queue,
                                     struct refusal *refusal);
/* Topic permissions count too, unless `key` is NULL. */
MUST_CHECK int mandate_check_exchange(const struct mandate *mandate, enum permission what,
                                      struct str exchange, const struct str *key,
                                      struct refusal *refusal);
MUST_CHECK int mandate_check_writing(const struct mandate *mandate, struct str exchange,
                                     const struct str *key, struct refusal *refusal);

#endif
