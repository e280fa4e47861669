/* SPDX-License-Identifier: Apache-2.0 */
/* The webhook gets findings as JSON, with a "text" that Slack and Mattermost show. */
#ifndef TOKKI_ADMIN_WEBHOOK_H
#define TOKKI_ADMIN_WEBHOOK_H

#include "broker/state/node.h"
#include "io/tls_client.h"

#include <jansson.h>

struct webhook;

/* Returns NULL after it has logged why there can be no webhook. */
struct webhook *webhook_new(const char *url, const struct tls_client_options *tls,
                            const _Atomic bool *stops);
/* NULL is fine. */
void webhook_free(struct webhook *webhook);

/* Appends the message for an entry (finding_rows.h) to the array `outbox`. A full outbox loses its oldest message. */
void webhook_add(json_t *outbox, const struct node *node, json_t *entry, bool has_begun);
/* Sends messages in their order for a few seconds at most, and removes those that need no retry. */
void webhook_send(struct webhook *webhook, json_t *outbox);

#endif
