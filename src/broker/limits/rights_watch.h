/* SPDX-License-Identifier: Apache-2.0 */
/* Watches a connection whose user another backend knows: kept answers get old, and credentials expire. */
#ifndef TOKKI_BROKER_RIGHTS_WATCH_H
#define TOKKI_BROKER_RIGHTS_WATCH_H

#include "broker/state/connection.h"
#include "broker/state/node.h"

/* Sessions keep their last route with its permission, so that most publishes ask nothing. Every few seconds they forget that; the
 * next publish asks again. Nothing is done for users of the catalog. Thread: the connection's shard. */
void rights_watch_start(struct broker_shard *broker, struct connection *connection);
void rights_watch_stop(struct broker_shard *broker, struct connection *connection);
/* The user has logged in again, with a new token. Takes the rights out of `renewed`. */
void rights_watch_renew(struct broker_shard *broker, struct connection *connection,
                        struct identity *renewed);

#endif
