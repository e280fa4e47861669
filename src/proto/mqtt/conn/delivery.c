/* SPDX-License-Identifier: Apache-2.0 */
/* Applying the options of subscriptions to a message, and writing it. */
#include "proto/mqtt/conn/delivery.h"

#include "base/mem.h"
#include "broker/state/drops.h"
#include "core/table.h"
#include "proto/mqtt/codec/long_topic.h"
#include "proto/mqtt/conn/conn.h"
#include "proto/mqtt/conn/queues.h"

/* Enough for the properties of most messages, which then need no allocation. */
#define STACK_BYTES 4096U
#define NUMBER_PROPERTY_BYTES 5U

/* ---- subscriptions ---- */

struct str mqtt_delivery_key(const struct mqtt_delivery *delivery)
{
    return long_key_whole(message_routing_key(delivery->message), delivery->props.hidden);
}

/* A dead letter is published by the broker, so No Local does not hold it back. */
static bool is_own(const struct mqtt_conn *conn, const struct mqtt_delivery *delivery)
{
    struct table_value deaths;

    return str_equals(delivery->marks.publisher, conn->session_key) &&
           !(table_find(delivery->props.headers, STR("x-death"), &deaths) && deaths.tag == 'A');
}

/* Has this matching subscription brought the message into its queue? */
static bool applies(const struct mqtt_conn *conn, const struct mqtt_filter *filter,
                    const struct mqtt_delivery *delivery)
{
    if (mqtt_queue_of(&filter->options) != mqtt_queue_of(&delivery->source->options))
        return false;
    if (delivery->marks.retained_for.len > 0)
        return str_equals(filter->key, delivery->marks.retained_for);
    return !(filter->options.no_local && is_own(conn, delivery));
}

struct match {
    const struct mqtt_conn *conn;
    const struct mqtt_delivery *delivery;
    struct mqtt_options *options;
    struct writer *ids;
    uint32_t dots; /* mqtt_topic_dots */
    bool takes_dots;
    bool is_found;
};

static void merge_one(void *context, const struct mqtt_filter *filter)
{
    struct match *match = context;

    if (!applies(match->conn, filter, match->delivery))
        return;
    match->is_found = true;
    match->options->qos = (uint8_t)MAX(match->options->qos, filter->options.qos);
    match->options->retain_as_published |= filter->options.retain_as_published;
}

/* Merge all that apply into `options`. False: none does. */
static bool merge_options(const struct mqtt_conn *conn, const struct mqtt_delivery *delivery,
                          struct mqtt_options *options)
{
    struct match match = {.conn = conn, .delivery = delivery, .options = options};

    mqtt_filters_match(&conn->filters, mqtt_delivery_key(delivery), merge_one, &match);
    return match.is_found;
}

/* A message without a matching subscription is delivered, too: it came before UNSUBSCRIBE, or by an operator's binding. */
static void apply_options(const struct mqtt_conn *conn, struct mqtt_delivery *delivery)
{
    const struct mqtt_marks *marks = &delivery->marks;
    struct mqtt_message *message = &delivery->publish.message;
    struct mqtt_options options = delivery->source->options;
    bool is_system = mqtt_is_system(message->topic);
    bool needs_match = is_system || is_own(conn, delivery);
    uint8_t qos = marks->qos2_token != 0 ? 2 : content_is_persistent(&delivery->props);

    delivery->is_wanted = true;
    if (delivery->source->is_shared)
        delivery->is_wanted = !is_system || delivery->source->takes_system;
    else if (UNLIKELY(needs_match || qos == 2 || marks->retain))
        delivery->is_wanted = merge_options(conn, delivery, &options) || !needs_match;
    message->qos = (uint8_t)(delivery->is_wanted ? MIN(qos, options.qos) : 0);
    message->retain = marks->retained_for.len > 0 || (marks->retain && options.retain_as_published);
}

static void compare_dots(void *context, const struct mqtt_filter *filter)
{
    struct match *match = context;

    if (!applies(match->conn, filter, match->delivery))
        return;
    match->is_found = true;
    match->takes_dots |= (filter->slashes & match->dots) == 0;
}

/* Has the message come only because routing takes dots for slashes? A client that dispatches by its filters would drop
 * that topic, so it gets slashes, as from RabbitMQ. */
static bool needs_slashes(const struct mqtt_conn *conn, const struct mqtt_delivery *delivery)
{
    uint32_t dots =
        mqtt_topic_dots(delivery->publish.message.topic, conn->shard->settings->sparkplug);
    struct match match = {.conn = conn, .delivery = delivery, .dots = dots};

    if (delivery->source->is_shared)
        return (delivery->source->slashes & dots) != 0;
    if (dots != 0)
        mqtt_filters_match(&conn->filters, mqtt_delivery_key(delivery), compare_dots, &match);
    return match.is_found && !match.takes_dots;
}

/* ---- reading ---- */

/* Dead-lettering or a shovel may have given the message another key since. */
static bool is_topic_of(struct str topic, struct str key, bool sparkplug)
{
    struct mqtt_name own_key;

    mqtt_topic_to_key(topic, sparkplug, &own_key);
    return mqtt_topic_is_valid(topic) && str_equals(mqtt_name_str(&own_key), key);
}

static struct str topic_of(struct mqtt_delivery *delivery, bool sparkplug)
{
    struct str key = message_routing_key(delivery->message);

    if (UNLIKELY(delivery->marks.topic.len > 0) &&
        is_topic_of(delivery->marks.topic, key, sparkplug))
        return delivery->marks.topic;
    return mqtt_key_to_topic(key, sparkplug, &delivery->topic) ? mqtt_name_str(&delivery->topic)
                                                               : STR("");
}

HOT void mqtt_delivery_read(const struct mqtt_conn *conn, const struct mqtt_source *source,
                            struct message *message, struct mqtt_delivery *out)
{
    int rc = content_props_parse(message_properties(message), &out->props);

    BUG_ON(rc != 0, "a queued message has broken properties");
    out->message = message;
    out->source = source;
    mqtt_marks_read(&out->props, &out->marks);
    out->publish = (struct mqtt_publish){.message.payload.len = message->body_bytes};
    out->publish.message.topic = topic_of(out, conn->shard->settings->sparkplug);
    apply_options(conn, out);
    out->publish.is_duplicate =
        out->publish.message.qos == 1 && (message->flags & MESSAGE_REDELIVERED);
}

/* ---- writing ---- */

static bool write_packet(struct mqtt_conn *conn, const struct mqtt_publish *publish,
                         struct message *message)
{
    size_t size = mqtt_publish_size(conn->version, &publish->message);
    struct writer w;

    if (UNLIKELY(size > conn->packet_max_bytes)) {
        drops_note(conn->client.broker->node, DROP_MQTT_TOO_LARGE, conn->channel.vhost->name,
                   conn->client_id);
        return false;
    }
    w = mqtt_output_begin(conn, size - message->body_bytes);
    mqtt_write_publish(&w, conn->version, publish);
    mqtt_output_end(conn, &w);
    client_write_body(&conn->client, message);
    flow_note_output(&conn->client.flow, &conn->client.stream);
    mqtt_count(conn->counts, MQTT_SENT, 1);
    return true;
}

static void put_subscription_id(void *context, const struct mqtt_filter *filter)
{
    const struct match *match = context;

    if (filter->options.id != 0 && applies(match->conn, filter, match->delivery))
        mqtt_property_put_number(match->ids, MQTT_SUBSCRIPTION_ID, filter->options.id);
}

/* The message may have come by a key in its CC header. Only the first key that gives identifiers counts, so that none is
 * written twice. */
static void put_ids_of_cc_keys(struct match *match)
{
    size_t len = writer_len(match->ids);
    struct table_value value;
    struct table_iter keys;

    if (!table_find(match->delivery->props.headers, STR("CC"), &value) || value.tag != 'A')
        return;
    table_iter_init(&keys, value.bytes);
    while (writer_len(match->ids) == len && array_next(&keys, &value))
        if (value.tag == 'S' && value.bytes.len <= UINT8_MAX)
            mqtt_filters_match(&match->conn->filters, value.bytes, put_subscription_id, match);
}

static void put_subscription_ids(const struct mqtt_conn *conn, const struct mqtt_delivery *delivery,
                                 struct writer *w)
{
    struct match match = {.conn = conn, .delivery = delivery, .ids = w};
    size_t len = writer_len(w);

    if (delivery->source->options.id != 0)
        mqtt_property_put_number(w, MQTT_SUBSCRIPTION_ID, delivery->source->options.id);
    if (delivery->source->is_shared || conn->filters.with_id == 0)
        return;
    mqtt_filters_match(&conn->filters, mqtt_delivery_key(delivery), put_subscription_id, &match);
    if (writer_len(w) == len)
        put_ids_of_cc_keys(&match);
}

static void put_properties(const struct mqtt_conn *conn, const struct mqtt_delivery *delivery,
                           struct writer *w)
{
    uint64_t now_ms = conn->client.broker->shard->now_ms;
    uint64_t expires_ms = delivery->message->expires_ms;

    if ((delivery->props.flags & ~CONTENT_HAS_DELIVERY_MODE) ||
        content_has_private_parts(&delivery->props))
        mqtt_map_from_amqp(&delivery->props, conn->shard->settings->exchange, w);
    if ((delivery->props.flags & CONTENT_HAS_EXPIRATION) && expires_ms != 0)
        mqtt_property_put_number(w, MQTT_MESSAGE_EXPIRY,
                                 (uint32_t)((MAX(expires_ms, now_ms) - now_ms + 999) / 1000));
    put_subscription_ids(conn, delivery, w);
}

/* The first topics get the aliases and keep them. */
static bool write_with_alias(struct mqtt_conn *conn, const struct mqtt_delivery *delivery,
                             struct writer *properties)
{
    struct mqtt_aliases *aliases = &conn->sent_aliases;
    struct mqtt_publish publish = delivery->publish;
    uint16_t known = mqtt_aliases_find(aliases, publish.message.topic);
    uint16_t fresh = known == 0 && publish.message.topic.len > 0 && aliases->count < aliases->max
                         ? (uint16_t)(aliases->count + 1)
                         : 0;

    if (known != 0 || fresh != 0)
        mqtt_property_put_number(properties, MQTT_TOPIC_ALIAS, known != 0 ? known : fresh);
    BUG_ON(properties->failed, "no room for the properties of %zu bytes of headers",
           delivery->props.headers.len);
    publish.message.properties = str_of(properties->start, writer_len(properties));
    if (known != 0)
        publish.message.topic = STR("");
    if (!write_packet(conn, &publish, delivery->message))
        return false;
    if (fresh != 0)
        mqtt_aliases_set(aliases, fresh, publish.message.topic);
    return true;
}

static bool write_with_properties(struct mqtt_conn *conn, const struct mqtt_delivery *delivery)
{
    size_t numbers =
        conn->filters.with_id + 3U; /* expiry, alias, the id of a shared subscription */
    size_t room = mqtt_map_from_amqp_room(&delivery->props) + numbers * NUMBER_PROPERTY_BYTES;
    uint8_t stack[STACK_BYTES];
    struct writer w = writer_of(room <= sizeof stack ? stack : mem_alloc(room), room);
    bool is_sent;

    put_properties(conn, delivery, &w);
    is_sent = write_with_alias(conn, delivery, &w);
    if (room > sizeof stack)
        mem_free(w.start);
    return is_sent;
}

static inline bool write_delivery(struct mqtt_conn *conn, const struct mqtt_delivery *delivery)
{
    if (UNLIKELY(delivery->publish.message.topic.len == 0) &&
        message_routing_key(delivery->message).len > 0) {
        drops_note(conn->client.broker->node, DROP_MQTT_INVALID_TOPIC, conn->channel.vhost->name,
                   conn->client_id);
        return false;
    }
    if (conn->version == MQTT_5)
        return write_with_properties(conn, delivery);
    return write_packet(conn, &delivery->publish, delivery->message);
}

/* Frees `topic`. */
static COLD bool write_with_topic(struct mqtt_conn *conn, const struct mqtt_delivery *delivery,
                                  struct str topic)
{
    struct mqtt_delivery copy = *delivery;
    bool is_sent;

    copy.publish.message.topic = topic.len <= UINT16_MAX && mqtt_is_text(topic) ? topic : STR("");
    is_sent = write_delivery(conn, &copy);
    str_free(topic);
    return is_sent;
}

static COLD bool write_with_slashes(struct mqtt_conn *conn, const struct mqtt_delivery *delivery)
{
    struct str topic = mqtt_new_topic_with_slashes(delivery->publish.message.topic,
                                                   conn->shard->settings->sparkplug);

    if (mqtt_topic_is_valid(topic))
        return write_with_topic(conn, delivery, topic);
    str_free(topic); /* A topic such as "a.+" would get a wildcard, at which clients disconnect. */
    return write_delivery(conn, delivery);
}

HOT bool mqtt_delivery_send(struct mqtt_conn *conn, struct mqtt_delivery *delivery)
{
    if (!delivery->is_wanted)
        return false;
    if (UNLIKELY(delivery->props.hidden.len > 0)) {
        if (delivery->marks.topic.len > 0 && needs_slashes(conn, delivery))
            return write_with_slashes(conn, delivery);
        /* A long key from another protocol comes without a topic, and the delivery has no room for one. */
        if (delivery->marks.topic.len == 0 && delivery->props.hidden.len > UINT8_MAX)
            return write_with_topic(
                conn, delivery,
                mqtt_new_topic(mqtt_delivery_key(delivery), conn->shard->settings->sparkplug));
    }
    return write_delivery(conn, delivery);
}
