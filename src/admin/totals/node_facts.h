/* SPDX-License-Identifier: Apache-2.0 */
/* What /api/overview and /api/nodes both say of the program, in RabbitMQ's words. */
#ifndef TOKKI_ADMIN_NODE_FACTS_H
#define TOKKI_ADMIN_NODE_FACTS_H

#include "admin/request/request.h"

/* All of these are arrays, the caller's. */

/* Each with name, description and enabled. */
json_t *fact_exchange_types(void);
json_t *fact_auth_mechanisms(const struct request *request);
/* What is served over HTTP: each with description, path, ip and port (a string). `has_node`: its name, too. */
json_t *fact_contexts(const struct request *request, bool has_node);

const char *fact_rates_mode(const struct request *request);

/* In place of Erlang's version. A client that prints it needs a string. */
#define NO_ERLANG "none"

#endif
