/* SPDX-License-Identifier: Apache-2.0 */
/* Which queues belong into a node's part of a cluster's backup: those that it leads while its state is pinned. */
#ifndef TOKKI_BACKUP_LEADERS_H
#define TOKKI_BACKUP_LEADERS_H

#include "backup/contents.h"
#include "backup/manifest.h"
#include "broker/state/node.h"

/* Who leads each durable queue now, as this node sees it. The caller's. Thread: any that is no shard. */
json_t *leaders_sample(const struct node *node);
/* Has a queue of this sample got another leader since it was taken? Thread: as above. */
bool leaders_have_changed(const struct node *node, json_t *sample);

/* Adds `left_out`, `epochs` and `known_epochs` to what the manifest is about. The samples are from before and after the pin. */
void leaders_choose(const json_t *before, const json_t *after, const struct contents *contents,
                    struct manifest *manifest);

/* These three members as an object; the caller's. */
json_t *leaders_claims(const struct manifest *manifest);

/* `claims` is an array with such an object for each part. Returns what people call a queue that all have left out, or that
 * only a replaced leader has; NULL: there is none. A queue that a part does not know was declared or deleted while the
 * backup ran. */
const char *leaders_find_missing(const json_t *claims);

#endif
