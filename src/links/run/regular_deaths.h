/* SPDX-License-Identifier: Apache-2.0 */
/* Gives a hand-made x-death header the only form that RabbitMQ 4 can convert from AMQP 1.0. */
#ifndef TOKKI_LINKS_RUN_REGULAR_DEATHS_H
#define TOKKI_LINKS_RUN_REGULAR_DEATHS_H

#include "links/endpoint/rewrite.h"

/* Returns false if the properties need no change. Otherwise it replaces them by a copy that belongs to `rewrite`. */
bool regular_deaths_apply(struct rewrite *rewrite, struct str *properties);

#endif
