/* SPDX-License-Identifier: Apache-2.0 */
/* The global parameters in which federated exchanges store their claims (links/run/upstream_claim.h).
 *
 * No user has set them, and they name objects of all vhosts. So listings, events and restores leave them out. Exports do
 * so too, in all releases, because their names begin with "internal". */
#ifndef TOKKI_BROKER_STATE_CLAIM_NAME_H
#define TOKKI_BROKER_STATE_CLAIM_NAME_H

#include "base/str.h"

#define CLAIM_NAME_PREFIX "internal_upstream_claim "

static inline bool is_claim_name(struct str global_parameter)
{
    return str_starts_with(global_parameter, STR(CLAIM_NAME_PREFIX));
}

#endif
