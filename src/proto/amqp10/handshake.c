/* SPDX-License-Identifier: Apache-2.0 */
/* Protocol headers, SASL and open. A stranger never reaches the engine: it is made after the login. */
#include "proto/amqp10/conn.h"

#include "base/mem.h"
#include "base/text.h"
#include "broker/exchange/intake.h"
#include "broker/session/far.h"
#include "broker/state/peers.h"
#include "broker/state/product.h"
#include "core/amqp10/fields.h"

#define SASL_FRAME_MAX 128U
#define PROPERTIES_MAX (2048U + SERVER_PROPERTIES_MAX)
#define IDLE_MS_MIN 100U

/* ---- SASL ---- */

/* Unlike 0-9-1 this protocol has ANONYMOUS by default: its clients use that when they have no user. */
static void choose_mechanisms(struct amqp10_conn *conn)
{
    conn->sasl = conn->client.broker->node->settings.sasl;
    conn->client.sasl = &conn->sasl;
    if (conn->sasl.offered == 0)
        conn->sasl.offered = 1U << SASL_PLAIN | 1U << SASL_AMQPLAIN | 1U << SASL_ANONYMOUS;
    if (str_equals(str_from_c(conn->settings->default_user), STR("none")))
        conn->sasl.offered &= ~(1U << SASL_ANONYMOUS);
}

static void send_mechanisms(struct amqp10_conn *conn)
{
    char text[SASL_OFFER_MAX];
    struct str offer = sasl_offer(&conn->sasl, conn->client.base.port->tls != NULL, text);
    uint8_t bytes[SASL_FRAME_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    uint32_t count = 0;
    size_t mark;

    frame_begin(&w, AMQP10_SASL_MECHANISMS, 0);
    mark = amqp10_begin_array(&w, AMQP10_SYMBOL);
    for (; offer.len > 0; count++)
        writer_longstr(&w, text_cut(&offer, ' '));
    amqp10_end(&w, mark, count);
    amqp10_write(conn, frame_end(&w, 1));
}

size_t amqp10_on_header(struct amqp10_conn *conn, struct str input)
{
    struct str header =
        conn->phase == PHASE_SASL_HEADER ? AMQP10_SASL_HEADER : AMQP10_PROTOCOL_HEADER;

    if (input.len < header.len)
        return 0;
    amqp10_write(conn, header);
    if (!str_starts_with(input, header)) {
        client_close_for(&conn->client, LOG_ERROR, "bad protocol header: %s",
                         conn->phase == PHASE_SASL_HEADER
                             ? "the client must log in by SASL; give it a user name"
                             : "AMQP 1.0 must follow the SASL login");
    } else if (conn->phase++ == PHASE_SASL_HEADER) {
        choose_mechanisms(conn);
        send_mechanisms(conn);
    }
    return header.len;
}

void amqp10_challenged(struct client *client, struct str challenge)
{
    struct amqp10_conn *conn = CONN_OF(client, client);
    uint8_t bytes[SASL_FRAME_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);

    frame_begin(&w, AMQP10_SASL_CHALLENGE, 0);
    amqp10_put_binary(&w, challenge);
    amqp10_write(conn, frame_end(&w, 1));
    conn->phase = PHASE_SASL_RESPONSE;
}

static void on_sasl_init(struct amqp10_conn *conn, const struct frame *init)
{
    struct str mechanism = init->fields.at[SASL_INIT_MECHANISM].bytes;

    conn->mechanism = sasl_mechanism_find(mechanism);
    if (frame_has(init, SASL_INIT_RESPONSE) ||
        (conn->mechanism > SASL_AMQPLAIN && conn->mechanism != SASL_CR_DEMO))
        client_authenticate(&conn->client, mechanism, init->fields.at[SASL_INIT_RESPONSE].bytes);
    else
        amqp10_challenged(&conn->client, STR(""));
}

void amqp10_authenticated(struct client *client, enum client_verdict verdict)
{
    struct amqp10_conn *conn = CONN_OF(client, client);
    uint8_t bytes[SASL_FRAME_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);

    if (conn->phase < PHASE_HEADER) {
        frame_begin(&w, AMQP10_SASL_OUTCOME, 0);
        amqp10_put_number(&w, AMQP10_UBYTE, verdict != CLIENT_AUTHENTICATED);
        amqp10_write(conn, frame_end(&w, 1));
        conn->phase = PHASE_HEADER;
    } else if (verdict != CLIENT_AUTHENTICATED) {
        amqp10_fail(conn, "amqp:unauthorized-access", "the new token was refused");
    }
}

/* ---- open ---- */

static struct str server_properties(const struct node *node, struct writer w)
{
    const struct compatibility *level = node_compatibility(node);
    uint8_t bytes[PROPERTIES_MAX];
    struct writer table = writer_of(bytes, sizeof bytes);
    size_t mark = amqp10_begin(&w, AMQP10_MAP);
    struct table_value field;
    struct table_iter iter;
    struct str name;
    uint32_t count = 0;

    table_put_longstr(&table, STR("node"), node->settings.name);
    product_put_properties(node, &table);
    table_iter_init(&iter, writer_text(&table));
    for (; table_next(&iter, &name, &field); count += 2) {
        if (str_equals(name, STR("version")) && field.tag == 'S' &&
            str_equals(field.bytes, str_from_c(level->version)))
            field.bytes = str_from_c(level->amqp10_version);
        amqp10_put_symbol(&w, name);
        amqp10_put_field(&w, &field);
    }
    amqp10_end(&w, mark, count);
    return writer_text(&w);
}

static void start_engine(struct amqp10_conn *conn, const struct frame *open)
{
    const struct node *node = conn->client.broker->node;
    const struct limits *limits = node_limits(node);
    uint8_t bytes[AMQP10_FROM_FIELD_GROWTH * PROPERTIES_MAX];
    struct engine_offer offer = {
        .frame_max = limits->frame_max,
        .channel_max = (uint16_t)(conn->settings->sessions_max - 1),
        .idle_ms = limits->heartbeat_s * 1000,
        .container = node_cluster_name(node),
        .properties = server_properties(node, writer_of(bytes, sizeof bytes)),
    };

    conn->frame_max = limits->frame_max;
    conn->heartbeat_s = limits->heartbeat_s;
    conn->engine = engine_new(open, &offer, amqp10_write, conn);
    conn->phase = PHASE_FRAMES;
}

static void keep_for_listings(struct amqp10_conn *conn, const struct frame *open)
{
    size_t room = AMQP10_TO_FIELD_GROWTH * open->size;
    struct writer w = writer_of(mem_alloc(room), room);

    amqp10_to_table(&w, &open->fields.at[OPEN_PROPERTIES]);
    conn->properties = str_dup(writer_text(&w));
    w.pos = w.start;
    intake_note_client_name(&conn->client.base, open->fields.at[OPEN_CONTAINER].bytes);
    table_put_longstr(&w, STR("container_id"),
                      str_valid_utf8(open->fields.at[OPEN_CONTAINER].bytes));
    conn->details = str_dup(writer_text(&w));
    mem_free(w.start);
}

static struct str vhost_of(const struct amqp10_conn *conn, struct str hostname)
{
    if (text_skip(&hostname, STR("vhost:")))
        return hostname;
    if (conn->settings->default_vhost)
        return str_from_c(conn->settings->default_vhost);
    return conn->client.broker->node->settings.defaults.vhost;
}

static enum handled on_open(struct amqp10_conn *conn, const struct frame *open)
{
    uint32_t frame_max = frame_number_or(open, OPEN_FRAME_MAX, UINT32_MAX);
    uint32_t idle_ms = frame_number(open, OPEN_IDLE_MS);

    start_engine(conn, open);
    if (peers_have_older(conn->client.broker->node, PEER_VERSION_AMQP10))
        return amqp10_fail(conn, "amqp:not-allowed", "upgrade all nodes of the cluster first");
    if (frame_max < FRAME_SIZE_MIN)
        return amqp10_fail(conn, "amqp:frame-size-too-small",
                           "max-frame-size must be at least 512");
    if (idle_ms > 0 && idle_ms < IDLE_MS_MIN)
        return amqp10_fail(conn, "amqp:not-allowed", "idle-time-out must be at least 100 ms");
    /* Each frame uses up the session window, and some clients do not reopen that within a message. */
    conn->piece_max = frame_max - TRANSFER_HEAD_BYTES;
    keep_for_listings(conn, open);
    client_set_heartbeat(&conn->client, conn->heartbeat_s * 1000, idle_ms / 2);
    client_enter(&conn->client, vhost_of(conn, open->fields.at[OPEN_HOSTNAME].bytes));
    return DONE;
}

/* In RabbitMQ's words, which operators search for. */
static void log_container(struct amqp10_conn *conn)
{
    struct str id;

    if (table_find_longstr(conn->details, STR("container_id"), &id))
        client_log(&conn->client, LOG_INFO,
                   "Connection from AMQP 1.0 container '%.*s' using SASL mechanism %s", STR_ARG(id),
                   sasl_mechanism_name(conn->mechanism));
}

/* A client that may not enter gets no frame, as from RabbitMQ: its clients take an `open` for success,
 * and reconnect without end after the `close`. The reason is in the log. */
void amqp10_logged_in(struct client *client, enum client_admission admission, const char *reason)
{
    struct amqp10_conn *conn = CONN_OF(client, client);

    (void)reason;
    if (admission == CLIENT_ADMITTED) {
        log_container(conn);
        engine_open(conn->engine);
    } else {
        engine_free(conn->engine);
        conn->engine = NULL;
    }
}

enum handled amqp10_on_handshake(struct amqp10_conn *conn, const struct frame *frame)
{
    enum composite kind = frame->fields.kind;

    if (conn->phase == PHASE_OPEN && kind == AMQP10_OPEN)
        return on_open(conn, frame);
    if (conn->phase == PHASE_SASL_INIT && kind == AMQP10_SASL_INIT)
        on_sasl_init(conn, frame);
    else if (conn->phase == PHASE_SASL_RESPONSE && kind == AMQP10_SASL_RESPONSE)
        client_authenticate(&conn->client, str_from_c(sasl_mechanism_name(conn->mechanism)),
                            frame->fields.at[0].bytes);
    else
        amqp10_fail(conn, "amqp:illegal-state", "unexpected frame during the handshake");
    return DONE;
}
