/* SPDX-License-Identifier: Apache-2.0 */
/* All shovels and federation links of a node, for the program and for administrators. Not for shards. */
#ifndef TOKKI_LINKS_BRIDGES_H
#define TOKKI_LINKS_BRIDGES_H

#include "broker/state/node.h"
#include "links/client/settings.h"

/* Before node_start. `settings` and `spool_directory` outlive the node. The directory may be NULL. */
void bridges_attach(struct node *node, const struct link_settings *settings,
                    const char *spool_directory);
/* The node serves: from now on bridges follow the catalog. */
void bridges_start(struct node *node);
/* Before node_stop. Waits some seconds at most for outstanding confirms. */
void bridges_stop(struct node *node);
/* After node_stop. A node without bridges_attach is fine, and so is NULL. */
void bridges_detach(struct node *node);

enum bridge_group { BRIDGES_SHOVELS, BRIDGES_FEDERATION };

/* The status: the values of an array, a table for each bridge. `rows->data` is the caller's, also after an error. */
MUST_CHECK int bridges_list(struct node *node, enum bridge_group group, struct str *rows);
/* `id` is that of its row. ERR_NOT_FOUND: this node has no such bridge. */
MUST_CHECK int bridges_restart(struct node *node, uint64_t id);

#endif
