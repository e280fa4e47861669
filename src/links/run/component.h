/* SPDX-License-Identifier: Apache-2.0 */
/* Components: the runtime parameters that define shovels and federation, and what they may say. */
#ifndef TOKKI_LINKS_COMPONENT_H
#define TOKKI_LINKS_COMPONENT_H

#include "links/endpoint/definition.h"

#define COMPONENT_SHOVEL "shovel"
#define COMPONENT_SHOVEL_OFFSET "shovel-offset" /* stream_offset.h */
/* The offset has this key if its shovel has recognised the stream by itself. */
#define SHOVEL_OFFSET_DETECTED "detected"
/* The offset has this key from an import of definitions until its shovel has checked it against the stream. */
#define SHOVEL_OFFSET_IMPORTED "imported"
#define COMPONENT_UPSTREAM "federation-upstream"
#define COMPONENT_UPSTREAM_SET "federation-upstream-set"

/* A queue with a lower delivery limit cannot afford the deliveries that a change of protocol costs. */
#define MIGRATION_SWITCH_DELIVERY_LIMIT 10U

/* The author of a link is the user who wrote its parameter, unless that was an administrator. A link belongs to its vhost and
 * outlives its author, except where the author's permissions are its only credentials (bridge_ends.c, plans.c).
 *
 * These entries stand beside "value" in the table of the parameter. Releases before 0.12.0 neither write nor read them, so
 * the links that they stored have no author. */
#define COMPONENT_AUTHOR "declared_by"
/* A number that tells the author from a later user of the same name. It is not exported. */
#define COMPONENT_AUTHOR_MARK "declared_by_mark"

struct component {
    const char *name;
    char tag; /* of the value: 'F', or 'A' for a list of tables */
    void (*check)(struct str definition, struct mistakes *mistakes);
};

/* NULL: there is none with this name. */
const struct component *component_find(struct str name);

/* May a parameter of this name have the value? The value stands in a table, as its entry "value", as in the catalog
 * (SETTING_PARAMETER). ERR_REFUSED: `refusal` says why not. */
MUST_CHECK int component_check(const struct component *component, struct str name,
                               struct str setting, struct refusal *refusal);

/* Does `allows` say yes to every URI in a checked setting? "" stands for any URI. */
typedef bool uri_judge(void *context, struct str uri);
bool component_uris_pass(struct str setting, uri_judge *allows, void *context);

/* Returns true for the names that import-from and export-to give to the shovels of queues. */
bool shovel_is_of_move(struct str name);
bool shovel_is_forwarding(struct str definition);
/* Returns the version of the cluster protocol that a node needs to accept the shovel's definition, or 0 for any. */
uint32_t shovel_needed_version(struct str definition);
/* Returns true for the parts of a migration that could lose or hide messages while any node is older than 0.12.0:
 *   - a forwarding, because such a node does not forward what its clients publish;
 *   - an export, because such a leader counts an interruption against the queue's delivery limit;
 *   - the copy of a stream, because such a leader stores it so that no filter matches. */
bool shovel_needs_upgraded_cluster(struct str definition);
void shovel_check(struct str definition, struct mistakes *mistakes);
void upstream_check(struct str definition, struct mistakes *mistakes);

#endif
