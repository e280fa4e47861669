/* SPDX-License-Identifier: Apache-2.0 */
/* The links of a deleted user must not pass to a later user of the same name. */
#ifndef TOKKI_ADMIN_LINK_AUTHORS_H
#define TOKKI_ADMIN_LINK_AUTHORS_H

#include "admin/request/request.h"

/* Gives the links that enter other vhosts by this user's permissions an author whom no user will ever match. The others stay
 * as they are, because a change would restart them. Errors: those of setting_put. */
MUST_CHECK int link_authors_retire(const struct request *request, struct str user);

#endif
