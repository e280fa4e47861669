/* SPDX-License-Identifier: Apache-2.0 */
/* The queues of a session and their bindings, named as in RabbitMQ. */
#ifndef TOKKI_MQTT_QUEUES_H
#define TOKKI_MQTT_QUEUES_H

#include "proto/mqtt/codec/topic.h"
#include "proto/mqtt/conn/session.h"

/* Each is made when it is first needed: exclusive for a session that ends with its connection, else durable. */
enum mqtt_queue {
    MQTT_QUEUE_QOS0, /* messages for subscriptions with QoS 0 */
    MQTT_QUEUE_QOS1, /* messages for subscriptions with QoS 1 or 2 */
    MQTT_QUEUE_QOS2, /* one message: the state of QoS 2 (qos2.h) */
    /* A clean session can have these beside the first two (frozen_bindings.h). */
    MQTT_QUEUE_SPARE_QOS0,
    MQTT_QUEUE_SPARE_QOS1,
};
#define MQTT_QUEUE_KINDS 5U

static inline enum mqtt_queue mqtt_queue_of(const struct mqtt_options *options)
{
    if (options->is_spare)
        return options->qos > 0 ? MQTT_QUEUE_SPARE_QOS1 : MQTT_QUEUE_SPARE_QOS0;
    return options->qos > 0 ? MQTT_QUEUE_QOS1 : MQTT_QUEUE_QOS0;
}

/* "mqtt-subscription-IDqos1", in `out`. A variant above 0 is appended, and a random one follows the ID. */
struct str mqtt_queue_name(struct str session_key, uint32_t variant, enum mqtt_queue kind,
                           struct mqtt_name *out);
/* Returns the name that the session's queue of this kind has, or would get. */
struct str mqtt_own_queue_name(const struct mqtt_session *session, enum mqtt_queue kind,
                               struct mqtt_name *out);
/* For a new session: avoid the names of exclusive queues that a node which is down still has. */
void mqtt_choose_queue_names(struct mqtt_session *session);
/* Before CONNACK, an exclusive queue with one of the session's names belongs to another connection. A session without
 * queues then chooses other names. Returns true if it has, and the record must be saved. */
bool mqtt_avoid_foreign_queues(struct mqtt_session *session);
/* These return NULL when there is none. */
const struct queue_record *mqtt_queue_find(const struct mqtt_session *session,
                                           enum mqtt_queue kind);
const struct queue_record *mqtt_any_durable_queue(const struct mqtt_session *session);
/* Does the session have a queue of subscriptions whose name is not random? */
bool mqtt_has_usual_queue(const struct mqtt_session *session);
/* Returns a bit (1 << kind) for each durable queue of subscriptions that exists. */
uint32_t mqtt_subscription_queues(const struct mqtt_session *session);
/* Was a queue deleted, or has it expired, since the client subscribed? Its subscriptions have gone with it. */
bool mqtt_has_lost_queue(const struct mqtt_session *session);
/* Is one of its unreplicated queues on a node without a link? A CONNECT that must fail for that may not cancel a delayed will. */
bool mqtt_has_unreachable_queue(const struct mqtt_session *session);
/* Returns true in that case, and if mqtt.exchange has changed since the client subscribed. */
bool mqtt_has_lost_subscriptions(const struct mqtt_session *session);

/* Declare a durable queue of mqtt.durable_queue_type. */
void mqtt_queue_declare_durable(struct mqtt_conn *conn, struct str name,
                                const struct operation *operation);

/* Asks for the length of a queue, and the connection waits. `done` gets a struct queue_declare whose context is the connection,
 * and must let it go on. */
void mqtt_queue_count(struct mqtt_conn *conn, enum mqtt_queue kind, operation_step done);

/* ---- steps (conn.h) ---- */

/* Declare and consume the queue, as far as that is not done. */
MUST_CHECK int mqtt_queue_consume(struct mqtt_conn *conn, enum mqtt_queue kind);
/* Consume this queue. The tag is its name. `prefetch` 0: without acknowledgements. `done` calls mqtt_request_done. */
MUST_CHECK int mqtt_consume(struct mqtt_conn *conn, struct str name, uint32_t prefetch,
                            operation_step done);
/* Let the session have one binding with `key` and these options; NULL: none. Those of other spellings stay.
 * `is_spare` chooses the spare queues or the other two, and equals that of the options. */
MUST_CHECK int mqtt_bindings_set(struct mqtt_conn *conn, struct str key, uint64_t spelling,
                                 const struct mqtt_options *options, bool is_spare);
/* Does the session have a binding with `key` and these options? */
bool mqtt_bindings_have(const struct mqtt_conn *conn, struct str key,
                        const struct mqtt_options *options);
/* Returns a binding with `key` that none of the connection's filters needs, or NULL. The spare queues are left out. */
const struct binding *mqtt_bindings_find_unused(const struct mqtt_conn *conn, struct str key);

/* May the user read the topics of the durable queues of this client id? For use before the session is claimed. */
MUST_CHECK int mqtt_bindings_check(struct mqtt_conn *conn, uint32_t variant);
/* Fill conn->filters from the bindings. */
void mqtt_bindings_load(struct mqtt_conn *conn);

#endif
