/* SPDX-License-Identifier: Apache-2.0 */
/* The file of enabled plugins, for a node that starts. */
#ifndef TOKKI_MAIN_ENABLED_PLUGINS_H
#define TOKKI_MAIN_ENABLED_PLUGINS_H

#include "base/arena.h"
#include "base/config/plugins.h"
#include "server/settings/settings.h"

/* Its whole path, as the tools run elsewhere. */
struct str enabled_plugins_find(struct arena *arena, const struct settings *settings);
/* As in RabbitMQ, $RABBITMQ_ENABLED_PLUGINS replaces what the file says: "a,b", "ALL", or "" for none. */
void enabled_plugins_take_variable(const char *path);
/* Log those that do nothing yet: whoever enables a plugin expects something. */
void enabled_plugins_report(const char *path);
/* Adds the name of each plugin that a start would find enabled, and that this version lacks. */
void enabled_plugins_name_lacking(const struct settings *settings, struct lines *names);
/* Fill `out` with the enabled plugins and all that they need. -errno or ERR_USAGE: `errors` says why. */
MUST_CHECK int enabled_plugins_read(const char *path, plugin_set *out, struct lines *errors);
/* The same for the plugins that a start would find enabled. No file is written. */
MUST_CHECK int enabled_plugins_foresee(struct arena *arena, const struct settings *settings,
                                       plugin_set *out, struct lines *errors);

#endif
