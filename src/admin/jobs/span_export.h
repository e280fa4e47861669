/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the events of biographies to an OpenTelemetry collector, as spans in OTLP/HTTP with JSON. */
#ifndef TOKKI_ADMIN_SPAN_EXPORT_H
#define TOKKI_ADMIN_SPAN_EXPORT_H

#include "broker/state/node.h"
#include "io/tls_client.h"

/* Has a thread. Owner: who started it. Freed by: span_export_stop. */
struct span_export;

/* NULL: `url` is NULL, or the log says why there is no export. The texts of `tls` outlive it. */
struct span_export *span_export_start(struct node *node, const char *url,
                                      const struct tls_client_options *tls);
/* NULL is fine. */
void span_export_stop(struct span_export *self);

#endif
