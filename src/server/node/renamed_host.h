/* SPDX-License-Identifier: Apache-2.0 */
/* A data directory may have the node's name. Then a new host name gives an empty broker, as in RabbitMQ. */
#ifndef TOKKI_SERVER_RENAMED_HOST_H
#define TOKKI_SERVER_RENAMED_HOST_H

struct settings;

/* Looks for this node's data under another host name beside its data directory, before that is opened.
 * A container that replaces another one takes the data over. In all other cases this logs a warning. */
void renamed_host_follow(const char *node_name, const struct settings *settings);

#endif
