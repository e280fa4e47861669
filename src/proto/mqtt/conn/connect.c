/* SPDX-License-Identifier: Apache-2.0 */
/* CONNECT: move to the shard of the client id, log in, claim the session, resume it, answer. */
#include "proto/mqtt/conn/conn.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/state/names.h"
#include "core/table.h"
#include "proto/mqtt/conn/mqtt.h"
#include "proto/mqtt/conn/queues.h"
#include "proto/mqtt/conn/shared.h"
#include "proto/mqtt/conn/sys.h"
#include "proto/mqtt/store/message.h"

#define CONNACK_ROOM 128U
/* The name, its length, a tag and the value's length in the table of client properties. */
#define CLIENT_PROPERTIES_ROOM (sizeof "client_id" + 5U)

/* ---- before the login ---- */

static void set_client_id(struct mqtt_conn *conn, struct str client_id)
{
    size_t room = CLIENT_PROPERTIES_ROOM + client_id.len;
    size_t key_room = client_id.len > SESSION_KEY_MAX ? SESSION_KEY_MAX : 0;
    struct writer w = writer_of(mem_alloc(room + key_room), room);

    table_put_longstr(&w, STR("client_id"), client_id);
    conn->client_properties = str_of(w.start, writer_len(&w));
    table_find_longstr(conn->client_properties, STR("client_id"), &conn->client_id);
    conn->session_key = session_key_of(conn->client_id, (char *)w.start + room);
    conn->client.base.identity.client_id = conn->client_id;
}

static void take_wishes(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    const struct mqtt_settings *settings = conn->shard->settings;
    struct str properties = connect->properties;
    uint32_t packet_max = mqtt_property_number(properties, MQTT_PACKET_MAXIMUM, MQTT_VARINT_MAX);
    uint32_t window = mqtt_property_number(properties, MQTT_RECEIVE_MAXIMUM, UINT16_MAX);
    uint32_t aliases = mqtt_property_number(properties, MQTT_ALIAS_MAXIMUM, 0);
    char generated[GENERATED_NAME_MAX];

    set_client_id(conn, connect->client_id.len > 0 ? connect->client_id
                                                   : name_generate(STR(""), generated));
    conn->keepalive_s = connect->keepalive_s;
    conn->clean_start = connect->clean_start;
    conn->wants_reasons = mqtt_property_number(properties, MQTT_REQUEST_PROBLEMS, 1);
    conn->packet_max_bytes = MIN(packet_max, MQTT_VARINT_MAX);
    conn->window = settings->prefetch > 0 ? MIN(window, settings->prefetch) : window;
    conn->sent_aliases.max = (uint16_t)MIN(aliases, settings->aliases_max);
    conn->received_aliases.max = (uint16_t)settings->aliases_max;
}

static const struct mqtt_fault *check_connect(const struct mqtt_connect *connect)
{
    struct mqtt_property method;

    if (connect->client_id.len == 0 && !connect->clean_start && connect->version != MQTT_5)
        return MQTT_FAULT(MQTT_BAD_CLIENT_ID, "a session that is not clean needs a client id");
    if (str_starts_with(connect->client_id, STR(MQTT_SHARE_PREFIX)))
        return MQTT_FAULT(MQTT_BAD_CLIENT_ID, "a client id must not begin with " MQTT_SHARE_PREFIX);
    if (mqtt_property_find(connect->properties, MQTT_AUTH_METHOD, &method))
        return MQTT_FAULT(MQTT_BAD_AUTH_METHOD, "enhanced authentication is not supported");
    return NULL;
}

static int move_or_login(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    const struct mqtt_service *service = conn->shard->service;
    uint16_t shard;

    if (!conn->client_id.data)
        take_wishes(conn, connect);
    shard = mqtt_shard_for(service, conn->session_key);
    conn->shard = service->shards[shard];
    if (conn->shard->broker == conn->client.broker)
        mqtt_login(conn, connect);
    else
        client_move(&conn->client, shard);
    return ERR_AGAIN;
}

/* ---- the steps after the login ---- */

/* An older node would stop at the first session or retained message in the catalog. */
static int check_cluster(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    (void)connect;
    if (!atomic_load(&conn->client.broker->node->peers.has_old_node))
        return 0;
    return mqtt_fail(conn, MQTT_UNAVAILABLE,
                     "a node of the cluster runs a version without MQTT: upgrade all nodes first");
}

/* As in RabbitMQ, a will without permission does not keep the client out. */
static int prepare_will(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    const struct mqtt_fault *fault;
    struct refusal refusal;
    struct mqtt_name key;
    int rc;

    if (!connect->has_will)
        return 0;
    if ((fault = mqtt_check_message(conn, &connect->will, &key)))
        return mqtt_fail_for(conn, fault);
    rc = mqtt_check_publish(conn, connect->will.topic, mqtt_name_str(&key), &refusal);
    if (rc == 0)
        conn->request->will = mqtt_message_pack(&connect->will);
    if (conn->request->will.len + conn->client_id.len > SESSION_WILL_MAX)
        return mqtt_fail(conn, conn->version == MQTT_5 ? MQTT_TOO_LARGE : MQTT_BAD_CLIENT_ID,
                         "the will and the client id together are larger than 100 KiB");
    if (rc != ERR_REFUSED)
        return rc;
    client_log(&conn->client, LOG_ERROR, "the will is ignored: %s", refusal.text);
    return 0;
}

/* A user may only end or take a session whose queues they may delete or read. */
static int check_queues(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    const struct vhost_view *view = broker_view(conn->client.broker, conn->channel.vhost);
    struct session_record record;
    struct mqtt_name text;
    int rc = 0;

    session_record_read(view, conn->session_key, &record);
    for (unsigned kind = MQTT_QUEUE_QOS0; kind <= MQTT_QUEUE_QOS1 && rc == 0; kind++) {
        struct str name =
            mqtt_queue_name(conn->session_key, mqtt_session_variant(conn, &record), kind, &text);
        if (view_find_queue(view, name))
            rc = mqtt_check_queue(
                conn, connect->clean_start ? PERMISSION_CONFIGURE : PERMISSION_READ, name);
    }
    return rc;
}

static bool resumes_other_user(const struct mqtt_conn *conn, const struct session_record *record)
{
    return !conn->clean_start &&
           !str_equals(record->user, identity_name(&conn->client.base.identity));
}

/* Who resumes another user's session gets its messages, and so needs the permission for its topics. */
static int check_bindings(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    const struct vhost_view *view = broker_view(conn->client.broker, conn->channel.vhost);
    struct session_record record;

    (void)connect;
    session_record_read(view, conn->session_key, &record);
    return resumes_other_user(conn, &record) ? mqtt_bindings_check(conn, record.variant) : 0;
}

/* The two checks above for shared subscriptions. Their queue is deleted with its last member's session. */
static int check_shares(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    const struct vhost_view *view = broker_view(conn->client.broker, conn->channel.vhost);
    enum permission what = connect->clean_start ? PERMISSION_CONFIGURE : PERMISSION_READ;
    struct session_record record;
    struct table_iter iter;
    struct table_value options;
    struct mqtt_name name;
    struct str filter;
    int rc = 0;

    session_record_read(view, conn->session_key, &record);
    table_iter_init(&iter, record.shares);
    while (rc == 0 && table_next(&iter, &filter, &options)) {
        mqtt_share_queue_name(filter, &name);
        rc = mqtt_check_queue(conn, what, mqtt_name_str(&name));
        mqtt_topic_to_key(mqtt_shared_filter(filter), conn->shard->settings->sparkplug, &name);
        if (rc == 0 && resumes_other_user(conn, &record))
            rc = mqtt_check_topic(conn, PERMISSION_READ, mqtt_name_str(&name),
                                  &conn->request->refusal);
    }
    return rc;
}

static bool has_room_to_last(const struct mqtt_conn *conn)
{
    struct session_record record = {0};
    size_t will_bytes = conn->request->will.len;

    if (will_bytes > 0 && conn->client_id.len > SESSION_KEY_MAX)
        will_bytes += conn->client_id.len;
    if (!conn->clean_start)
        session_record_read(broker_view(conn->client.broker, conn->channel.vhost),
                            conn->session_key, &record);
    return mqtt_session_has_room(conn, will_bytes + record.shares.len);
}

static int claim_session(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    uint32_t unnamed_s = connect->version == MQTT_5 || connect->clean_start ? 0 : MQTT_NEVER;
    uint32_t wanted_s = mqtt_property_number(connect->properties, MQTT_SESSION_EXPIRY, unnamed_s);

    if (conn->session)
        return 0;
    conn->request->expiry_s = MIN(wanted_s, conn->shard->settings->session_expiry_max_s);
    if (conn->request->expiry_s > 0 && !has_room_to_last(conn))
        return mqtt_fail(conn, conn->version == MQTT_5 ? MQTT_QUOTA_EXCEEDED : MQTT_UNAVAILABLE,
                         MQTT_SESSIONS_FULL);
    mqtt_session_claim(conn);
    return ERR_AGAIN;
}

/* The connection that had the session on another node may have declared its queue while this node took over. */
static int check_queue_names(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    (void)connect;
    if (!mqtt_avoid_foreign_queues(conn->session))
        return 0;
    mqtt_session_save(conn->session);
    return ERR_AGAIN;
}

static int resume_session(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    int rc = mqtt_qos2_load(conn);

    (void)connect;
    if (!conn->counts)
        conn->counts = mqtt_counts_of(conn->shard, conn->channel.vhost);
    for (unsigned kind = MQTT_QUEUE_QOS0; kind <= MQTT_QUEUE_QOS1 && rc == 0; kind++)
        if (mqtt_queue_find(conn->session, kind))
            rc = mqtt_queue_consume(conn, kind);
    return rc != 0 ? rc : mqtt_shares_resume(conn);
}

/* RabbitMQ 4 takes packets of 16 MiB by default, and RabbitMQ 3 larger ones. max_message_size differs in the same way. */
static uint32_t input_max_bytes(const struct mqtt_conn *conn)
{
    uint64_t bytes =
        MAX(node_limits(conn->client.broker->node)->message_max_bytes, UINT64_C(16) << 20);
    uint32_t configured = conn->shard->settings->packet_max_bytes;

    return configured != 0 ? configured : (uint32_t)MIN(bytes, (uint64_t)MQTT_VARINT_MAX);
}

static int send_connack(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    uint8_t bytes[CONNACK_ROOM];
    struct writer list = writer_of(bytes, sizeof bytes);
    struct writer w;

    if (conn->request->has_session && mqtt_has_lost_queue(conn->session))
        return mqtt_fail(conn, MQTT_UNAVAILABLE, "a queue of its session was deleted meanwhile");
    w = mqtt_output_begin(conn, CONNACK_ROOM);
    mqtt_property_put_number(&list, MQTT_SESSION_EXPIRY, conn->request->expiry_s);
    mqtt_property_put_number(&list, MQTT_ALIAS_MAXIMUM, conn->received_aliases.max);
    conn->input_max_bytes = input_max_bytes(conn);
    mqtt_property_put_number(&list, MQTT_PACKET_MAXIMUM, conn->input_max_bytes);
    if (connect->client_id.len == 0)
        mqtt_property_put_bytes(&list, MQTT_ASSIGNED_CLIENT_ID, conn->client_id);
    mqtt_write_connack(&w, conn->version, conn->request->has_session, MQTT_SUCCESS,
                       str_of(bytes, writer_len(&list)));
    mqtt_output_end(conn, &w);
    return 0;
}

static void begin_service(struct mqtt_conn *conn)
{
    conn->is_connected = true;
    mqtt_count(conn->counts, MQTT_CONNECTED, 1);
    client_set_heartbeat(&conn->client, conn->keepalive_s * 1500U, 0);
    mqtt_session_set_queues(conn->session, mqtt_subscription_queues(conn->session));
    mqtt_bindings_load(conn);
    mqtt_outbox_resume(conn);
    mqtt_sys_watch(conn);
    mqtt_request_end(conn);
}

static int take_steps(struct mqtt_conn *conn, const struct mqtt_connect *connect)
{
    static int (*const steps[])(struct mqtt_conn *, const struct mqtt_connect *) = {
        check_cluster, prepare_will,      check_queues,   check_bindings, check_shares,
        claim_session, check_queue_names, resume_session, send_connack};
    struct mqtt_request *request = conn->request ? conn->request : mqtt_request_begin(conn, 0);

    for (; request->step < ARRAY_LEN(steps); request->step++) {
        int rc = request->refusal.code != 0 ? ERR_REFUSED : steps[request->step](conn, connect);
        if (rc == ERR_REFUSED)
            return mqtt_fail(conn, mqtt_reason_of(&request->refusal), "%s", request->refusal.text);
        if (rc != 0)
            return rc;
    }
    begin_service(conn);
    return 0;
}

int mqtt_on_connect(struct mqtt_conn *conn, const struct mqtt_packet *packet)
{
    struct mqtt_connect connect;
    const struct mqtt_fault *fault = mqtt_read_connect(packet, &connect);

    conn->version = connect.version;
    if (fault || (fault = check_connect(&connect)))
        return mqtt_fail_for(conn, fault);
    conn->client.base.label = protocol_label_find(conn->client.broker->node,
                                                  mqtt_module.labels[conn->version - MQTT_3_1]);
    return conn->client.state == CLIENT_STARTING ? move_or_login(conn, &connect)
                                                 : take_steps(conn, &connect);
}
