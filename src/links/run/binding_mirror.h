/* SPDX-License-Identifier: Apache-2.0 */
/* Binding mirror: repeats the bindings of a federated exchange at its upstream. */
#ifndef TOKKI_LINKS_BINDING_MIRROR_H
#define TOKKI_LINKS_BINDING_MIRROR_H

#include "base/arena.h"
#include "links/run/federation.h"

/* What was asked of the upstream on this connection. {0}: nothing. Owner: a link. Freed by: binding_mirror_clear. */
struct binding_mirror {
    struct arena arena;
    struct mirrored_binding *all; /* sorted, each once */
    size_t count;
    uint64_t generation; /* of the exchange that they were made of */
    size_t renewed;      /* counts the bindings that were made again, and so says which is next */
};

/* Bind and unbind `collector`, an exchange at the upstream, until it gets what the bindings of `exchange` want. */
void binding_mirror_update(struct binding_mirror *mirror, struct federation_link *link,
                           const struct exchange *exchange, struct str collector);
/* Bind the next few once more. An upstream that has lost them, because its exchange was deleted and declared again, does not
 * say so. */
void binding_mirror_renew(struct binding_mirror *mirror, struct federation_link *link,
                          struct str collector);
void binding_mirror_clear(struct binding_mirror *mirror);

#endif
