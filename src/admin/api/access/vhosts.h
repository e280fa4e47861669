/* SPDX-License-Identifier: Apache-2.0 */
/* What the other routes that make vhosts share with those of vhosts.c. */
#ifndef TOKKI_ADMIN_API_ACCESS_VHOSTS_H
#define TOKKI_ADMIN_API_ACCESS_VHOSTS_H

#include "admin/request/request.h"

/* Who makes a vhost over HTTP may use it, as in RabbitMQ. This leaves alone permissions that exist, and callers who are no
 * internal users. Errors: those of permissions_put. */
MUST_CHECK int vhost_grant_to_creator(const struct request *request, struct str vhost);

#endif
