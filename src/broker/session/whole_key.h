/* SPDX-License-Identifier: Apache-2.0 */
/* Lets STOMP and AMQP 1.0 publish and subscribe with a long key (core/long_key.h). */
#ifndef TOKKI_BROKER_WHOLE_KEY_H
#define TOKKI_BROKER_WHOLE_KEY_H

#include "broker/session/publication.h"

/* Returns ERR_REFUSED if this long key is above the limits, or if the cluster has a node that would misread it. */
MUST_CHECK int whole_key_check(const struct broker_shard *here, struct str key,
                               struct refusal *refusal);
/* Returns a table with the checked key, on the heap. For a key of the usual length it has no data. */
MUST_CHECK struct str whole_key_table(struct str key);
/* Adds the checked key to a new message that has its short form and no hidden headers. Thread: that of `here`. */
void whole_key_attach(struct broker_shard *here, struct str key, struct message *message);

#endif
