/* SPDX-License-Identifier: Apache-2.0 */
/* RabbitMQ takes a host name for the address of a listener in Erlang terms, and in $RABBITMQ_NODE_IP_ADDRESS. */
#ifndef TOKKI_SERVER_HOST_NAMES_H
#define TOKKI_SERVER_HOST_NAMES_H

#include "base/config/config_items.h"

/* Replaces each such name with its address. A name that has none stays, and its listener says so. It may wait for DNS. */
void host_names_resolve(struct config_items *items);

#endif
