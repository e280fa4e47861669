/* SPDX-License-Identifier: Apache-2.0 */
/* Which ports of HTTP are open: the enabled plugins say it. */
#ifndef TOKKI_MAIN_HTTP_PORTS_H
#define TOKKI_MAIN_HTTP_PORTS_H

#include "admin/server/server.h"
#include "server/settings/settings.h"
#include "base/config/plugins.h"
#include "server/node/listener_check.h"

/* Opens the ports of the `enabled` plugins, and closes the others. `errors` explains a failure. */
MUST_CHECK int http_ports_follow(struct admin_server *server, const struct settings *settings,
                                 plugin_set enabled, struct lines *errors);
/* Close them all; waits for requests that are being served there. */
void http_ports_close(struct admin_server *server);
/* That of `role`; NULL: not configurable. */
const struct http_setting *http_setting_of(const struct settings *settings, enum http_role role);
/* Adds the listeners that a start would open. */
void http_ports_check(const struct settings *settings, plugin_set enabled,
                      struct listener_check *check);

#endif
