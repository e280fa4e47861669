/* SPDX-License-Identifier: Apache-2.0 */
/* A data directory may have the node's name. Then a new host name gives an empty broker, as in RabbitMQ. */
#ifndef TOKKI_SERVER_RENAMED_HOST_H
#define TOKKI_SERVER_RENAMED_HOST_H

/* Logs a warning if the data of this node under another host name lies beside `data_dir`. */
void renamed_host_report(const char *node_name, const char *data_dir);

#endif
