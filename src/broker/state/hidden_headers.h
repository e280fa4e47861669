/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a message may get hidden headers (core/content.h), which programs before 0.12.0 would misread. */
#ifndef TOKKI_BROKER_HIDDEN_HEADERS_H
#define TOKKI_BROKER_HIDDEN_HEADERS_H

#include "broker/state/peers.h"
#include "core/content.h"
#include "storage/log/log.h"

/* Returns false while the cluster has an older node. Otherwise it raises the format of the data directory. Thread: any. */
static inline bool hidden_headers_allow(const struct node *node)
{
    if (peers_have_older(node, PEER_VERSION_0_12))
        return false;
    if (node->log)
        log_need_format(node->log, CONTENT_HIDDEN_FORMAT);
    return true;
}

#endif
