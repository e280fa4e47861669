/* SPDX-License-Identifier: Apache-2.0 */
/* PeerProperties, SASL, Tune and Open, in this order; command versions and Close. */
#include "proto/module.h"
#include "proto/stream/conn.h"

#include "base/text.h"
#include "broker/state/peers.h"
#include "broker/state/product.h"
#include "core/table.h"

#include <stdio.h>

#define HEARTBEAT_MAX_S 86400U
/* RabbitMQ closes after two to three intervals of silence. */
#define MISSED_HEARTBEATS 3U

/* The protocol has only strings, so other entries are left out. */
static void put_table(struct writer *w, struct str table)
{
    uint8_t *count_at = writer_reserve(w, 4);
    uint32_t count = 0;
    struct table_iter iter;
    struct table_value value;
    struct str name;

    table_iter_init(&iter, table);
    while (table_next(&iter, &name, &value))
        if (value.tag == 'S') {
            rsp_put_string(w, name);
            rsp_put_string(w, value.bytes);
            count++;
        }
    if (count_at)
        store_u32(count_at, count);
}

void rsp_on_peer_properties(struct rsp_conn *conn, const struct rsp_request *request)
{
    uint8_t room[2048 + SERVER_PROPERTIES_MAX];
    struct writer table = writer_of(room, sizeof room);
    struct rsp_frame frame;

    conn->properties = rsp_properties_table(request->properties);
    conn->phase = PHASE_LOGIN;
    product_put_properties(conn->client.broker->node, &table);
    put_table(rsp_begin_answer(conn, &frame, RSP_OK, sizeof room), writer_text(&table));
    rsp_send(conn, &frame);
}

/* ---- login ---- */

void rsp_on_sasl_handshake(struct rsp_conn *conn, const struct rsp_request *request)
{
    char text[SASL_OFFER_MAX];
    struct str offer = sasl_offer(&conn->client.broker->node->settings.sasl,
                                  conn->client.base.port->tls != NULL, text);
    struct rsp_frame frame;
    struct writer *w = rsp_begin_answer(conn, &frame, RSP_OK, 2 * SASL_OFFER_MAX);
    uint32_t count = 0;

    (void)request;
    for (struct str rest = offer; rest.len > 0; count++)
        (void)text_cut(&rest, ' ');
    writer_u32(w, count);
    while (offer.len > 0)
        rsp_put_string(w, text_cut(&offer, ' '));
    rsp_send(conn, &frame);
}

void rsp_on_sasl_authenticate(struct rsp_conn *conn, const struct rsp_request *request)
{
    conn->client.base.label = protocol_label_find(conn->client.broker->node, rsp_module.labels[0]);
    client_authenticate(&conn->client, request->name, request->secret);
}

void rsp_challenged(struct client *client, struct str challenge)
{
    struct rsp_conn *conn = RSP_OF(client, client);
    struct rsp_frame frame;

    rsp_put_string(rsp_begin_answer(conn, &frame, RSP_SASL_CHALLENGE, 2 + challenge.len),
                   challenge);
    rsp_send(conn, &frame);
}

static void send_tune(struct rsp_conn *conn)
{
    struct rsp_frame frame;
    struct writer *w = rsp_begin(&frame, RSP_TUNE, 8);

    writer_u32(w, conn->settings->frame_max);
    writer_u32(w, conn->settings->heartbeat_s);
    rsp_send(conn, &frame);
    conn->phase = PHASE_TUNING;
}

void rsp_authenticated(struct client *client, enum client_verdict verdict)
{
    static const enum rsp_code codes[] = {
        [CLIENT_AUTHENTICATED] = RSP_OK,
        [CLIENT_UNKNOWN_MECHANISM] = RSP_UNKNOWN_MECHANISM,
        [CLIENT_MALFORMED_RESPONSE] = RSP_SASL_ERROR,
        [CLIENT_WRONG_CREDENTIALS] = RSP_LOGIN_REFUSED,
        [CLIENT_ONLY_LOCAL] = RSP_ONLY_LOOPBACK,
        [CLIENT_OTHER_MECHANISM] = RSP_OTHER_MECHANISM,
        [CLIENT_OTHER_USER] = RSP_OTHER_USER,
    };
    struct rsp_conn *conn = RSP_OF(client, client);

    rsp_answer(conn, codes[verdict]);
    if (verdict != CLIENT_AUTHENTICATED)
        return;
    if (conn->phase == PHASE_LOGIN) {
        send_tune(conn);
    } else {
        conn->has_new_secret = true;
        rsp_review_permissions(client);
    }
}

/* ---- tune, open ---- */

void rsp_on_tune(struct rsp_conn *conn, const struct rsp_request *request)
{
    conn->frame_max = request->frame_max;
    conn->heartbeat_s = MIN(request->heartbeat_s, HEARTBEAT_MAX_S);
    conn->phase = PHASE_OPENING;
    client_set_heartbeat(&conn->client, conn->heartbeat_s * 1000 * MISSED_HEARTBEATS,
                         conn->heartbeat_s * 500);
}

void rsp_on_open(struct rsp_conn *conn, const struct rsp_request *request)
{
    client_enter(&conn->client, request->name);
}

/* Clients behind a load balancer connect again and again, until these two name the node that they want. */
static void send_opened(struct rsp_conn *conn)
{
    struct stream_endpoints all;
    const struct endpoint *own = conn->client.base.port->tls ? &all.tls : &all.plain;
    struct rsp_frame frame;
    struct writer *w;
    char port[8];

    rsp_endpoints(conn->client.broker->node, &all);
    snprintf(port, sizeof port, "%u", own->port);
    w = rsp_begin_answer(conn, &frame, RSP_OK, 64 + own->host.len);
    writer_u32(w, 2);
    rsp_put_string(w, STR("advertised_host"));
    rsp_put_string(w, own->host);
    rsp_put_string(w, STR("advertised_port"));
    rsp_put_string(w, str_from_c(port));
    rsp_send(conn, &frame);
}

void rsp_logged_in(struct client *client, enum client_admission admission, const char *reason)
{
    struct rsp_conn *conn = RSP_OF(client, client);

    (void)reason; /* it is in the log */
    if (admission != CLIENT_ADMITTED) {
        rsp_answer(conn, RSP_VHOST_REFUSED);
        return;
    }
    conn->phase = PHASE_OPEN;
    rsp_open_session(conn);
    send_opened(conn);
}

/* ---- later ---- */

static void send_versions(struct rsp_conn *conn)
{
    struct rsp_frame frame;
    struct writer *w = rsp_begin_answer(conn, &frame, RSP_OK, 4 + 6 * RSP_KEYS);
    uint32_t count = 0;

    for (enum rsp_key key = 0; key < RSP_KEYS; key++)
        count += rsp_version_max(key) > 0;
    writer_u32(w, count);
    for (enum rsp_key key = 0; key < RSP_KEYS; key++)
        if (rsp_version_max(key) > 0) {
            writer_u16(w, (uint16_t)key);
            writer_u16(w, 1);
            writer_u16(w, rsp_version_max(key));
        }
    rsp_send(conn, &frame);
}

void rsp_on_command_versions(struct rsp_conn *conn, const struct rsp_request *request)
{
    struct cursor in = cursor_of_str(request->versions.bytes);

    while (cursor_left(&in) > 0) {
        uint16_t key = cursor_u16(&in);
        (void)cursor_u16(&in);
        if (cursor_u16(&in) >= 2 && key == RSP_DELIVER)
            conn->consuming.deliver_version = 2;
    }
    send_versions(conn);
}

void rsp_on_close(struct rsp_conn *conn, const struct rsp_request *request)
{
    (void)request;
    rsp_answer(conn, RSP_OK);
    client_close(&conn->client);
}
