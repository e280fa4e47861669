/* SPDX-License-Identifier: Apache-2.0 */
/* The environment variables that RabbitMQ reads, and what each does here. */
#ifndef TOKKI_MAIN_ENVIRONMENT_H
#define TOKKI_MAIN_ENVIRONMENT_H

#include "base/config/config_items.h"

/* The value of RABBITMQ_`name`; NULL: it is not set. As in RabbitMQ an empty value is none. */
const char *environment_value(const char *name);

/* RabbitMQ's distribution port is so much above the AMQP port, unless it is set. */
#define DISTRIBUTION_PORT_ABOVE_AMQP 20000U

/* Add what variables set, such as RABBITMQ_NODE_PORT. */
void environment_settings(struct config_items *items);
/* Adds the settings of the old Docker image's variables, or an error for each that cannot be followed. `items` has the
 * files' settings already, because they win. */
void environment_follow_image(struct config_items *items, struct lines *errors);
/* Adds a line for each of those variables that lost against another setting. */
void environment_warn(const struct config_items *items, struct lines *warnings);

/* Log the names of variables that are set and change nothing. Never their values: some are
 * secrets. */
void environment_report(void);

#endif
