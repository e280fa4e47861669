/* SPDX-License-Identifier: Apache-2.0 */
/* The part of a connection that all protocols share. */
#include "broker/state/connection.h"

void connection_init(struct connection *connection)
{
    list_init(&connection->link);
    list_init(&connection->blocked);
    list_init(&connection->exclusive_queues);
    list_init(&connection->sessions);
    list_init(&connection->active_sessions);
    list_init(&connection->safety.sessions);
    list_init(&connection->changed);
}
