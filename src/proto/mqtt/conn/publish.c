/* SPDX-License-Identifier: Apache-2.0 */
/* PUBLISH from a client: check it, retain it, route it, queue its acknowledgement. */
#include "proto/mqtt/conn/conn.h"

#include "base/err.h"
#include "broker/commit/late_publish.h"
#include "broker/state/hidden_headers.h"
#include "proto/mqtt/conn/held.h"
#include "proto/mqtt/conn/resend.h"
#include "proto/mqtt/store/message.h"

/* ---- checks ---- */

static const struct mqtt_fault *resolve_alias(struct mqtt_aliases *aliases,
                                              struct mqtt_message *message)
{
    struct mqtt_property alias;

    if (!mqtt_property_find(message->properties, MQTT_TOPIC_ALIAS, &alias))
        return NULL;
    if (alias.number == 0 || alias.number > aliases->max)
        return MQTT_FAULT(MQTT_BAD_ALIAS, "the topic alias is 0 or above the maximum");
    if (message->topic.len > 0)
        mqtt_aliases_set(aliases, (uint16_t)alias.number, message->topic);
    message->topic = mqtt_aliases_get(aliases, (uint16_t)alias.number);
    return message->topic.len > 0 ? NULL
                                  : MQTT_FAULT(MQTT_PROTOCOL_ERROR, "the topic alias is unknown");
}

const struct mqtt_fault *mqtt_check_message(const struct mqtt_conn *conn,
                                            const struct mqtt_message *message,
                                            struct mqtt_name *key)
{
    if (!mqtt_topic_is_valid(message->topic))
        return MQTT_FAULT(MQTT_BAD_TOPIC, "the topic is empty, has a wildcard or is not UTF-8");
    mqtt_topic_to_key(message->topic, conn->shard->settings->sparkplug, key);
    if (mqtt_key_is_shortened(mqtt_name_str(key)) &&
        !hidden_headers_allow(conn->client.broker->node))
        return MQTT_FAULT(MQTT_BAD_TOPIC, MQTT_LONG_TOPIC_TOO_EARLY);
    if (message->properties.len > MQTT_PROPERTIES_MAX)
        return MQTT_FAULT(MQTT_TOO_LARGE, "the properties are larger than 32 KiB");
    if (message->payload.len > node_limits(conn->client.broker->node)->message_max_bytes)
        return MQTT_FAULT(MQTT_TOO_LARGE, "the payload is larger than max_message_size");
    return NULL;
}

/* ---- retaining ---- */

/* In this time the connection reads the packets that have arrived while it waited. */
#define NEXT_PACKET_MS 50U
/* These limit what mqtt_retain_ahead stores at a time, because mqtt.max_retained_bytes counts it only afterwards. */
#define AHEAD_MESSAGES_MAX 256U
#define AHEAD_BYTES_MAX (64U * 1024U)

static void on_retained(struct operation *operation, struct broker_shard *here)
{
    struct mqtt_conn *conn = mqtt_conn_of(operation->context);

    if (retained_retry_as_pending(here, operation))
        return;
    if (--conn->retains_pending == 0)
        conn->retains_until_ms = here->shard->now_ms + NEXT_PACKET_MS;
    if (operation->refusal.code != 0)
        mqtt_fail(conn, MQTT_UNAVAILABLE, "%s", operation->refusal.text);
    else if (retained_was_overtaken(operation))
        mqtt_fail(conn, MQTT_TAKEN_OVER, "another connection has the same client id");
    conn->has_retained = true;
    client_go_on(&conn->client);
}

/* The connection waits until the catalog has the message. Only the acknowledgement waits for the disk (take). */
static int retain(struct mqtt_conn *conn, const struct mqtt_message *message, struct str key,
                  struct refusal *refusal)
{
    const struct vhost *vhost = conn->channel.vhost;
    struct operation operation;

    if (mqtt_qos2_has_transaction(conn->qos2)) /* the catalog has no part in transactions */
        return ERR_AGAIN;
    if (!retained_has_room(conn->shard, vhost, key, message))
        return refuse(refusal, REFUSAL_RESOURCE_ERROR,
                      "retained messages have reached mqtt.max_retained_bytes");
    conn->retains_until_ms = UINT64_MAX;
    conn->retains_pending++;
    operation = client_operation(&conn->client, on_retained);
    retained_put(conn->client.broker, vhost, key, message, RETAINED_BY_PUBLISH,
                 mqtt_session_stored_key(conn->session), &operation);
    return ERR_AGAIN;
}

/* Returns false if the packet must wait for its turn. That is also where a fault or a refusal is reported. */
static bool look_ahead(struct mqtt_conn *conn, const struct mqtt_packet *packet)
{
    struct mqtt_publish publish;
    struct mqtt_message *message = &publish.message;
    struct mqtt_property alias;
    struct refusal refusal;
    struct mqtt_name key;

    if (packet->type != MQTT_PUBLISH || packet->size > conn->input_max_bytes ||
        mqtt_read_publish(packet, conn->version, &publish) || message->qos > 0)
        return false;
    /* An alias must keep its topic for the packets before this one. */
    if (message->topic.len > 0 && mqtt_property_find(message->properties, MQTT_TOPIC_ALIAS, &alias))
        return false;
    if (resolve_alias(&conn->received_aliases, message) ||
        mqtt_check_message(conn, message, &key) ||
        mqtt_check_publish(conn, message->topic, mqtt_name_str(&key), &refusal) != 0)
        return false;
    if (!message->retain)
        return true;
    if (retain(conn, message, mqtt_name_str(&key), &refusal) == ERR_REFUSED)
        return false;
    conn->retained_ahead++;
    return true;
}

static bool must_hurry(const struct mqtt_conn *conn)
{
    return client_has_respite(&conn->client) ||
           (conn->session && conn->client.broker->shard->now_ms < conn->session->takeover_ms);
}

/* A cluster takes about as long for many retained messages as for one. They are still stored before they are routed, so a
 * new subscriber ends with the newest one. It may get that one before older ones, so this is done only in a hurry. */
COLD void mqtt_retain_ahead(struct mqtt_conn *conn, struct str rest)
{
    struct mqtt_packet packet;

    if (!must_hurry(conn) || flow_may_hold(&conn->client.flow))
        return;
    rest.len = MIN(rest.len, (size_t)AHEAD_BYTES_MAX);
    while (conn->client.state == CLIENT_OPEN && conn->retained_ahead < AHEAD_MESSAGES_MAX &&
           rest.len > 0 && mqtt_read_packet(rest, &packet) == 0 && look_ahead(conn, &packet))
        rest = str_of(rest.data + packet.size, rest.len - packet.size);
}

/* ---- publishing ---- */

/* Routing checks the permission, too, but too late for retaining, and in a transaction it asks no other backend. */
static int prepare(struct mqtt_conn *conn, const struct mqtt_message *message, struct str key,
                   struct refusal *refusal)
{
    int rc = mqtt_check_publish(conn, message->topic, key, refusal);

    if (message->retain && !conn->has_retained && conn->retained_ahead > 0) {
        conn->retained_ahead--;
        conn->has_retained = true;
    }
    /* A refusal of a message without a confirm would fail the whole transaction, so that ends first. */
    if (rc == 0 && message->qos == 0 && mqtt_qos2_has_transaction(conn->qos2))
        return ERR_AGAIN;
    if (rc == 0 && message->retain && !conn->has_retained && conn->shard->settings->keeps_retained)
        rc = retain(conn, message, key, refusal);
    return rc;
}

/* Returns the number of queues, ERR_AGAIN or ERR_REFUSED. */
static int route_message(struct mqtt_conn *conn, const struct mqtt_publish *publish, struct str key,
                         struct refusal *refusal)
{
    const struct mqtt_message *message = &publish->message;
    struct mqtt_marks marks = {0};
    struct message image;
    int rc;

    if (UNLIKELY(message->retain || message->qos == 2 || mqtt_qos2_has_transaction(conn->qos2)) &&
        (rc = prepare(conn, message, key, refusal)) != 0)
        return rc;
    if (UNLIKELY(message->qos == 2) &&
        mqtt_qos2_begin_publish(conn, publish, &marks.qos2_token) != 0)
        return ERR_AGAIN;
    if (conn->filters.with_no_local > 0)
        marks.publisher = conn->session_key;
    if (UNLIKELY(conn->shard->settings->annotates_client_id))
        marks.client_id = conn->client_id;
    image = mqtt_message_image(conn->shard, message, key, &marks);
    conn->channel.is_confirming = message->qos > 0;
    conn->channel.needs_disk = message->qos == 2;
    return client_publish(&conn->client, &conn->channel, &image, false, refusal);
}

static int acknowledge(struct mqtt_conn *conn, const struct mqtt_publish *publish,
                       enum mqtt_reason reason)
{
    if (publish->message.qos > 0)
        mqtt_acks_add(conn, publish->message.qos == 1 ? MQTT_PUBACK : MQTT_PUBREC, publish->id,
                      reason);
    return 0;
}

/* An acknowledgement of MQTT 3 cannot say no, so there the connection ends, unless the operator wants otherwise. */
static COLD int reject(struct mqtt_conn *conn, const struct mqtt_publish *publish,
                       const struct refusal *refusal)
{
    enum mqtt_reason reason = mqtt_reason_of(refusal);
    bool has_reason_code = conn->version == MQTT_5 && publish->message.qos > 0;

    if (reason == MQTT_NOT_AUTHORIZED ? conn->shard->settings->disconnects_unauthorized
                                      : !has_reason_code)
        return mqtt_fail(conn, reason, "%s", refusal->text);
    log_warn_rarely("an MQTT message is refused; check the user's permissions and what the client "
                    "publishes",
                    "client_id='%.*s' reason=\"%s\"", STR_ARG(conn->client_id), refusal->text);
    return acknowledge(conn, publish, reason);
}

static int take(struct mqtt_conn *conn, const struct mqtt_publish *publish, struct str key)
{
    struct refusal refusal;
    int queues = route_message(conn, publish, key, &refusal);

    if (queues == ERR_AGAIN)
        return ERR_AGAIN;
    if (conn->has_retained && publish->message.qos > 0)
        late_publish_confirm(conn->client.broker, conn->channel.ref,
                             confirms_add(&conn->channel.confirms, 1), 1);
    conn->has_retained = false;
    if (queues < 0)
        return reject(conn, publish, &refusal);
    if (UNLIKELY(conn->is_in_transit) && queues > 1)
        mqtt_count_passed(conn, publish->message.payload.len + key.len, (uint32_t)queues);
    if (publish->message.qos == 2)
        mqtt_qos2_note_published(conn, publish);
    mqtt_count(conn->counts, MQTT_RECEIVED, 1);
    return acknowledge(conn, publish, queues > 0 ? MQTT_SUCCESS : MQTT_NO_SUBSCRIBERS);
}

bool mqtt_deletes_retained(const struct mqtt_conn *conn, const struct mqtt_packet *packet)
{
    struct mqtt_publish publish;
    struct mqtt_name key;

    if (packet->type != MQTT_PUBLISH || mqtt_read_publish(packet, conn->version, &publish) ||
        !publish.message.retain || publish.message.payload.len > 0 ||
        mqtt_check_message(conn, &publish.message, &key))
        return false;
    return conn->has_retained ||
           retained_size(conn->client.broker, conn->channel.vhost, mqtt_name_str(&key)) > 0;
}

HOT int mqtt_on_publish(struct mqtt_conn *conn, const struct mqtt_packet *packet)
{
    struct mqtt_publish publish;
    const struct mqtt_fault *fault = mqtt_read_publish(packet, conn->version, &publish);
    struct mqtt_name key;

    if (fault || (fault = resolve_alias(&conn->received_aliases, &publish.message)) ||
        (fault = mqtt_check_message(conn, &publish.message, &key)))
        return mqtt_fail_for(conn, fault);
    if (UNLIKELY(conn->resend != NULL) && publish.message.qos > 0 && mqtt_resend_check(conn) != 0)
        return ERR_REFUSED;
    if (publish.message.qos == 2 && mqtt_qos2_is_resend(conn, &publish)) {
        mqtt_acks_add_duplicate(conn, publish.id);
        return 0;
    }
    return take(conn, &publish, mqtt_name_str(&key));
}
