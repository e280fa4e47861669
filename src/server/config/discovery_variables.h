/* SPDX-License-Identifier: Apache-2.0 */
/* The environment variables that stand for keys of peer discovery. */
#ifndef TOKKI_SERVER_DISCOVERY_VARIABLES_H
#define TOKKI_SERVER_DISCOVERY_VARIABLES_H

struct config_items;

/* Adds the variables of the backend that `items` chooses. As in RabbitMQ, they override the files. */
void discovery_variables_read(struct config_items *items);

#endif
