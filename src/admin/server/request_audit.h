/* SPDX-License-Identifier: Apache-2.0 */
/* The one place that writes the audit record of a request over HTTP or from a tool. */
#ifndef TOKKI_ADMIN_REQUEST_AUDIT_H
#define TOKKI_ADMIN_REQUEST_AUDIT_H

#include "admin/request/operations.h"

/* Call it once, when `request` has its status. `names` are those of the whole path. Nothing is written for a request that
 * another node has passed on, or whose caller has not logged in. */
void request_audit(const struct admin_operation *operation, const struct request *request,
                   const struct str names[REQUEST_NAMES_MAX], struct str node);

#endif
