/* SPDX-License-Identifier: Apache-2.0 */
/* The listeners for clients: those of AMQP, and those of the protocols that plugins turn on. */
#ifndef TOKKI_MAIN_CLIENT_PORTS_H
#define TOKKI_MAIN_CLIENT_PORTS_H

#include "broker/state/node.h"
#include "server/settings/settings.h"
#include "base/config/plugins.h"
#include "server/node/listener_check.h"

/* Take the ports of all enabled protocols; the node does not run yet. `settings` and `store` outlive it. -errno or ERR_USAGE:
 * `errors` says what is wrong. */
MUST_CHECK int client_ports_open(struct node *node, const struct settings *settings,
                                 const struct trust_store *store, const char *plugins_file,
                                 struct lines *errors);
/* The file has changed while the node runs: open listeners, and close others with their connections. Errors as above.
 * Thread: one administrator's at a time. */
MUST_CHECK int client_ports_follow(struct node *node, const struct settings *settings,
                                   const struct trust_store *store, const char *plugins_file,
                                   struct lines *errors);
/* Load certificates again that have changed on the disk. */
void client_ports_refresh(struct node *node);
/* In a cluster: tell the other nodes where stream clients find this one, unless they know. */
void client_ports_advertise(struct node *node);
/* Adds the listeners that a start would open. */
void client_ports_check(const struct settings *settings, plugin_set enabled,
                        struct listener_check *check);

#endif
