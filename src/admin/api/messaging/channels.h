/* SPDX-License-Identifier: Apache-2.0 */
/* Channels, for the answers of other routes. */
#ifndef TOKKI_ADMIN_CHANNELS_H
#define TOKKI_ADMIN_CHANNELS_H

#include "admin/request/request.h"

/* Completes the "local_channel" of each federation link of this node. Returns false if the request is refused. */
MUST_CHECK bool channels_complete_links(struct request *request, json_t *links);

#endif
