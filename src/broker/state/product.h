/* SPDX-License-Identifier: Apache-2.0 */
/* What clients of every protocol are told about the server. */
#ifndef TOKKI_BROKER_PRODUCT_H
#define TOKKI_BROKER_PRODUCT_H

#include "base/str.h"

struct node;
struct writer;

/* Write the server's properties as entries of a table: less than 1500 bytes, and those of the configuration
 * (SERVER_PROPERTIES_MAX). Thread: a shard's. */
void product_put_properties(const struct node *node, struct writer *w);

/* These are what the API and the metrics show. `node` may be NULL. Thread: any. */
struct str product_name(const struct node *node);
struct str product_version(const struct node *node);

#endif
