/* SPDX-License-Identifier: Apache-2.0 */
/* Events: what happens in the broker, told to clients by the exchange amq.rabbitmq.event, and to administrators. */
#ifndef TOKKI_BROKER_EVENT_H
#define TOKKI_BROKER_EVENT_H

#include "broker/session/access.h"
#include "core/table.h"

/* As RabbitMQ's plugin rabbitmq_event_exchange does: a message without a body, its routing key says what happened, its
 * headers have the details, in the types that RabbitMQ gives them.
 *
 *     event_catalog.c      what the catalog tells its observer: queues, bindings, users, policies ...
 *     event_connection.c   connections, channels, consumers, logins
 *     event_amqp10.c       the other form of the message: event_exchange.protocol = amqp_1_0
 *     event.c              alarms; what all share
 *
 * An event that nobody has bound a queue for costs a look at the exchange; without the plugin not even that. */

#define EVENT_EXCHANGE "amq.rabbitmq.event"
#define EVENT_TIME "timestamp_in_ms" /* the first header */

/* Publish events to the exchange from now on, or stop that (control/own_exchange.h). Any thread. */
void events_enable(struct node *node, bool on);
/* Have events kept for the next seconds (recent_events.h), with or without the plugin. Any thread that is no shard.
 * ERR_STOPPED, -ETIMEDOUT. */
MUST_CHECK int events_keep(struct node *node);
/* The events that were kept. Any thread. */
struct recent_events *events_recent(const struct node *node);

void events_init(struct node *node);
void events_free(struct node *node);

/* ---- what happened ---- */

/* `reason` NULL: `user` has logged in; else the words for the log. */
void event_login(struct broker_shard *here, const struct connection *connection, struct str user,
                 const char *reason);
void event_connection_created(struct broker_shard *here, const struct connection *connection);
/* Its socket is still open, so that it has a name. */
void event_connection_closed(struct broker_shard *here, const struct connection *connection);
void event_channel_created(const struct session *session);
void event_channel_closed(struct session *session);
void event_consumer_created(const struct subscription *subscription, bool exclusive);
void event_consumer_deleted(const struct subscription *subscription);
/* `metadata` is the table that is about to become the vhost's SETTING_VHOST. */
void event_vhost_created(struct broker_shard *here, struct str name, struct str metadata,
                         const struct requester *by);
/* A queue has got `policy`, or has lost one if that is NULL. */
void event_queue_policy(struct broker_shard *here, const struct queue *queue,
                        const struct setting *policy, const struct requester *by);
/* Any thread. */
void event_alarm(struct node *node, enum alarm alarm, bool on);
/* Publishes an event whose headers are the entries of a table, which is copied. `key` is a constant. Any thread. */
void event_post(struct node *node, const char *key, struct str headers);
/* Are events published or kept? Any thread. */
bool events_have_listeners(const struct node *node);

/* ---- for the files that write them ---- */

/* Owner: the caller, on its stack. Freed by: event_end. */
struct event {
    struct broker_shard *here;
    struct vhost *vhost; /* NULL: it is only kept */
    bool is_kept;
    struct writer headers; /* heap */
};

/* False: nobody listens, and there is nothing to end. */
bool event_begin(struct event *event, struct broker_shard *here);
/* Publish it as `key`. */
void event_end(struct event *event, const char *key);
/* For event_end. */
void event_send_amqp10(const struct event *event, struct str key);

/* Texts, numbers and flags are put by table_put_*. What may be long comes last: it is left out when there is no room. */
void event_put_number(struct event *event, const char *name, uint64_t number);
void event_put_text(struct event *event, const char *name, struct str text);
/* The entries of a table as RabbitMQ's plugin shows arguments: an array of texts in Erlang's notation.
 * For AMQP 1.0 they stay a table. */
void event_put_terms(struct event *event, const char *name, struct str table);
/* The same with atoms as names: {client_id,longstr,<<"a">>}. The names must be lowercase words. */
void event_put_atom_terms(struct event *event, const char *name, struct str table);
/* Any value of a table, with the types that the plugin gives to JSON's. */
void event_put_value(struct event *event, struct str name, const struct table_value *value);
/* "user_who_performed_action" */
void event_put_actor(struct event *event, const struct requester *by);

/* catalog_record_fn; `context` is the node. */
void event_on_catalog(void *context, const struct catalog_command *effect);

#endif
