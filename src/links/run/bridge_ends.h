/* SPDX-License-Identifier: Apache-2.0 */
/* These functions connect a shovel or federation link to its source or destination. */
#ifndef TOKKI_LINKS_RUN_BRIDGE_ENDS_H
#define TOKKI_LINKS_RUN_BRIDGE_ENDS_H

#include "links/run/bridge.h"

/* Returns the name of the bridge in the log, which is also that of its connections. */
struct str bridge_title(const struct bridge *bridge, char text[BRIDGE_TITLE_MAX]);
/* Returns the URI whose turn it is. */
struct str bridge_uri(const struct bridge *bridge, bool is_source);
/* Reads one of the plan's URIs for an AMQP 0-9-1 end that needs no bridge. Returns false if it is malformed. */
MUST_CHECK bool plan_address(const struct bridge_host *host, const struct bridge_plan *plan,
                             struct str uri, struct address *out);
/* The bridge is the context of the events. */
struct end_owner bridge_end_owner(struct bridge *bridge, const struct end_events *events);
/* Opens an end at a broker. If it returns NULL, `why` says what is wrong. */
MUST_CHECK struct end *bridge_open_address(const struct bridge *bridge,
                                           const struct end_owner *owner, struct address *address,
                                           bool is_source, char why[END_ERROR_MAX]);
/* The same, but it speaks AMQP 1.0 at a remote address that was written for AMQP 0-9-1. */
MUST_CHECK struct end *bridge_open_as_amqp10(const struct end_owner *owner, struct address *address,
                                             struct str title, struct str definition,
                                             char why[END_ERROR_MAX]);
/* Opens a further end at an address that was written for AMQP 1.0. It speaks AMQP 0-9-1 if `definition` is empty. */
MUST_CHECK struct end *bridge_open_beside_amqp10(const struct end_owner *owner,
                                                 struct address *address, struct str title,
                                                 struct str definition, char why[END_ERROR_MAX]);

#endif
