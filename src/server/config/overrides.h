/* SPDX-License-Identifier: Apache-2.0 */
/* Overrides are the settings that an operator changes with application:set_env in "rabbitmqctl eval".
 * They win over all other sources, and last until the configuration is reloaded or the process ends. */
#ifndef TOKKI_SERVER_OVERRIDES_H
#define TOKKI_SERVER_OVERRIDES_H

#include "server/config/configuration.h"

/* Any thread may call these functions. settings_terms.h says what a path is. */

/* Gives a path the value `term`. If it is one of the limits and `limits` is not NULL, it is changed there too.
 * With ERR_USAGE nothing has changed, and `remarks` says why. Otherwise `remarks` has a line unless the value takes effect at once. */
MUST_CHECK int overrides_set(struct configuration *configuration, struct str path, struct str term,
                             struct limits *limits, struct lines *remarks);

/* Returns settings_term for the configuration with its overrides. `limits` are those of the node, or NULL. */
struct str overrides_get(struct configuration *configuration, struct str path,
                         const struct limits *limits, struct arena *arena);

/* Puts `overrides` in the place of the items that they cover. The key of an override is a path, and its value a term. */
void overrides_apply(const struct config_items *overrides, struct config_items *items,
                     struct lines *errors);

#endif
