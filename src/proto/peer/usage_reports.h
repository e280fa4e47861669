/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes tell each other how many connections and channels each user and vhost has (broker/state/usage.h). */
#ifndef TOKKI_PROTO_PEER_USAGE_REPORTS_H
#define TOKKI_PROTO_PEER_USAGE_REPORTS_H

#include "proto/peer/links_internal.h"

/* Once a turn, and once a second by the timer: what has changed goes to all linked nodes. */
void usage_reports_send(struct peer_links *links, bool is_timer);
/* A PEER_USAGE frame. It counts until usage_forget is called with `link`. */
enum link_progress usage_report_take(struct peer_link *link, struct cursor *in);

#endif
