/* SPDX-License-Identifier: Apache-2.0 */
/* The limits of the user that a request names first, for the routes that take them in another body. */
#ifndef TOKKI_ADMIN_API_ACCESS_LIMITS_H
#define TOKKI_ADMIN_API_ACCESS_LIMITS_H

#include "admin/request/request.h"

/* False: the request is refused. */
MUST_CHECK bool user_limits_check(struct request *request, const json_t *limits);
/* The limits that `limits` does not name stay. Errors: those of setting_put. */
MUST_CHECK int user_limits_add(const struct request *request, const json_t *limits);

#endif
