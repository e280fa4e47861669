/* SPDX-License-Identifier: Apache-2.0 */
/* The shard's list of connections, and the node's count of them. */
#include "broker/node/connections.h"

#include "base/clock.h"
#include "broker/events/client_audit.h"
#include "broker/events/event.h"
#include "broker/limits/entry.h"
#include "broker/limits/rights_watch.h"
#include "broker/state/port.h"
#include "broker/stats/sampler.h"

void broker_add_connection(struct broker_shard *broker, struct connection *connection)
{
    list_push_back(&broker->connections, &connection->link);
    history_enter(connection->history, &sampler_of(broker)->histories);
    connection_note_traffic(broker, connection);
    if (connection->vhost)
        identity_enter(&connection->identity, &broker->grants, connection->vhost);
    if (connection->vhost)
        rights_watch_start(broker, connection);
    if (connection->id == 0) {
        connection->id = atomic_fetch_add(&broker->node->next_connection, 1) + 1;
        connection->connected_ms = clock_wall_ms();
        atomic_fetch_add(&broker->node->open_connections, 1);
    }
    if (broker->shard->stopping)
        connection->events->stop(connection);
}

int connection_enter(struct broker_shard *broker, struct connection *connection, struct str name,
                     struct refusal *refusal)
{
    int rc = connection_admit(broker, connection, name, refusal);

    if (rc != 0 && refusal->code != REFUSAL_LATER)
        client_audit_write(broker, connection,
                           (struct audit_record){.action = "login",
                                                 .vhost = name,
                                                 .details = {{"cause", str_from_c(refusal->text)}},
                                                 .outcome = AUDIT_REFUSED});
    if (rc != 0)
        return rc;
    sampler_count(broker, COUNTER_CONNECTION_CREATED);
    event_connection_created(broker, connection);
    return 0;
}

static void wake_all(struct node *node)
{
    for (uint16_t i = 0; i < node->shards->count; i++)
        shard_wake(node->shards->shards[i]);
}

void broker_remove_connection(struct broker_shard *broker, struct connection *connection)
{
    sampler_end_connection(broker, connection);
    connection_leave(broker, connection);
    list_remove(&connection->link);
    list_remove(&connection->blocked);
    /* The last one to go lets every shard end. */
    if (atomic_fetch_sub(&broker->node->open_connections, 1) == 1 &&
        atomic_load_explicit(&broker->shard->stop_requested, memory_order_acquire))
        wake_all(broker->node);
}

void broker_lend_connection(struct broker_shard *broker, struct connection *connection)
{
    identity_leave(&connection->identity, &broker->grants);
    rights_watch_stop(broker, connection);
    sampler_lend_connection(broker, connection);
    list_remove(&connection->link);
    list_remove(&connection->blocked);
}

void broker_stop_connections(struct broker_shard *broker)
{
    for (uint32_t i = 0; i < broker->node->port_count; i++)
        listener_stop(broker->node->ports[i].listener, broker->shard);
    LIST_FOR_EACH_SAFE (link, &broker->connections) {
        struct connection *connection = CONTAINER_OF(link, struct connection, link);
        connection->events->stop(connection);
    }
}
