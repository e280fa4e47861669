/* SPDX-License-Identifier: Apache-2.0 */
/* A consumer of AMQP 0-9-1 or STOMP attaches headers to a delivery, before it rejects or requeues it. */
#ifndef TOKKI_BROKER_OPS_DELIVERY_HEADERS_H
#define TOKKI_BROKER_OPS_DELIVERY_HEADERS_H

#include "broker/session/session.h"

/* The queue keeps such headers as annotations (core/queue/classic/annotations.h), and adds them to redeliveries and to the
 * dead letter. Thread: the session's shard. */

#define DELIVERY_HEADER_PREFIX "amq.header."

/* `headers` is a valid table. Returns ERR_REFUSED if the tag is not open, or a header is too large or not allowed. */
MUST_CHECK int delivery_attach_headers(struct session *session, uint64_t tag, struct str headers,
                                       struct refusal *refusal);
/* The same for a passive declaration of DELIVERY_HEADER_PREFIX "TAG" with the headers as its arguments. Some libraries cannot
 * pass arguments there, so one header may follow in the name: "TAG.NAME=TEXT". */
MUST_CHECK int delivery_attach_by_name(struct session *session, struct str name,
                                       struct str arguments, struct refusal *refusal);

#endif
