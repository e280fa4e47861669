/* SPDX-License-Identifier: Apache-2.0 */
/* Settings of the cluster that are made of several lines. */
#ifndef TOKKI_MAIN_CLUSTER_SETTINGS_H
#define TOKKI_MAIN_CLUSTER_SETTINGS_H

#include "server/settings/settings.h"

/* Of node_tags.* or cluster_tags.*, as a table. */
#define TAGS_BYTES_MAX 4096U

extern const struct discovery_settings formation_defaults;

/* ERR_USAGE: `errors` has got a line for each mistake. */
MUST_CHECK int cluster_settings_take(struct settings *settings, struct lines *errors);

#endif
