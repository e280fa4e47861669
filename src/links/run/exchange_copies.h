/* SPDX-License-Identifier: Apache-2.0 */
/* A caller may await its reply at an auto-delete exchange, which the server declares just before it publishes. That is
 * too late for a binding, so a forwarding copies such an exchange to the broker that lacks it. */
#ifndef TOKKI_LINKS_RUN_EXCHANGE_COPIES_H
#define TOKKI_LINKS_RUN_EXCHANGE_COPIES_H

#include "links/run/forwarding.h"

/* Returns true if only this broker has the exchange, and the other one should get a copy. */
bool exchange_copies_is_due(const struct forwarding *forwarding, const struct exchange *exchange);
/* Call this before a binding of `exchange` goes to the other broker. It declares the copy if that is due. */
void exchange_copies_make_there(struct forwarding *forwarding, struct str exchange);
/* Declares the source of the other broker's binding here, if that is due. After true, the caller must bind it. */
MUST_CHECK bool exchange_copies_make_here(struct forwarding *forwarding,
                                          const struct topology_binding *binding);
/* Returns true if the broker of `end` has only a copy. A copy goes with its last binding, also when the move ends. */
bool exchange_copies_is_copy(const struct forwarding *forwarding, const struct end *end,
                             const struct exchange *exchange);

#endif
