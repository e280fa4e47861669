/* SPDX-License-Identifier: Apache-2.0 */
/* Writes settings as the Erlang terms that application:get_env gives in RabbitMQ. */
#ifndef TOKKI_SERVER_SETTINGS_TERMS_H
#define TOKKI_SERVER_SETTINGS_TERMS_H

#include "server/settings/settings.h"

/* A path names an application and one of its settings, as "rabbit.ssl_options" does. */

/* Returns whether the item sets the path or a part of it, in either notation. */
bool settings_path_covers(struct str path, const struct config_item *item);

/* Returns the value of a path, or a text without data if it has none. For the name of an application alone, this returns
 * the list of all its settings. Secrets are hidden. */
struct str settings_term(const struct settings *settings, struct str path, struct arena *arena);

#endif
