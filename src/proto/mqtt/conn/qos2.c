/* SPDX-License-Identifier: Apache-2.0 */
/* Writing, trimming and reading the stored state of QoS 2. */
#include "proto/mqtt/conn/qos2.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "broker/state/peers.h"
#include "broker/ops/operation_consume.h"
#include "broker/ops/transaction.h"
#include "proto/mqtt/conn/conn.h"
#include "core/image.h"
#include "core/table.h"
#include "proto/mqtt/conn/queues.h"

/* The body of a state: this version u8 | last token by order u64 | repeats | received ids (id_set.h) | flights.
 * Version 1 has no token and no repeats. The generation of tokens by id is a header, so older programs can still read the
 * state. They find no last token in it, and go on as a new publisher. */
#define GENERATION_HEADER STR("x-generation")
/* The flags, the lengths and tag around that header, and the delivery mode take at most so many bytes. */
#define PROPERTIES_OVERHEAD 16U
#define STATE_VERSION 2
#define STATE_MAX (128U * 1024U)

/* A stored state is loaded before CONNACK, so one that is made later has nothing to load. */
struct mqtt_qos2 *mqtt_qos2_open(struct mqtt_conn *conn)
{
    if (!conn->qos2) {
        conn->qos2 = mem_alloc_zero(sizeof *conn->qos2);
        conn->qos2->conn = conn;
        conn->qos2->is_loaded = conn->is_connected;
    }
    return conn->qos2;
}

void mqtt_qos2_free(struct mqtt_qos2 *qos2)
{
    if (!qos2)
        return;
    id_set_fini(&qos2->received);
    id_set_fini(&qos2->refused);
    mem_free(qos2->repeats.all);
    tokens_fini(&qos2->tokens);
    mem_free(qos2);
}

static bool is_lasting(const struct mqtt_conn *conn)
{
    return conn->session && conn->session->record.expiry_s > 0;
}

static struct str queue_name(const struct mqtt_conn *conn, struct mqtt_name *out)
{
    return mqtt_own_queue_name(conn->session, MQTT_QUEUE_QOS2, out);
}

/* The queue is the broker's own matter: a user who may only publish needs no permission for it. */
static struct operation begin_request(struct mqtt_conn *conn, operation_step done)
{
    client_wait(&conn->client);
    conn->qos2->is_busy = true;
    return (struct operation){.done = done, .context = conn};
}

/* False: it has failed. Then `is_busy` stays, so nothing more is stored. */
static bool end_request(const struct operation *operation)
{
    struct mqtt_conn *conn = operation->context;

    client_go_on(&conn->client);
    if (operation->refusal.code != 0) {
        mqtt_fail(conn, MQTT_UNAVAILABLE, "a queue for QoS 2 is not available: %s",
                  operation->refusal.text);
        return false;
    }
    conn->qos2->is_busy = false;
    mqtt_schedule(conn);
    return true;
}

/* ---- reading and trimming ---- */

/* Returns false if the header is damaged. */
static bool read_generation(struct tokens *tokens, const struct message *state)
{
    struct content_props props;
    struct str header;
    struct cursor in;

    if (content_props_parse(message_properties(state), &props) != 0)
        return false;
    if (!table_find_longstr(props.headers, GENERATION_HEADER, &header))
        return true;
    in = cursor_of_str(header);
    tokens_read_generation(tokens, &in);
    return cursor_is_done(&in);
}

static void read_state(struct mqtt_conn *conn, struct message *message)
{
    size_t size = MIN(message->body_bytes, STATE_MAX);
    struct writer w = writer_of(mem_alloc(size + 1), size);
    struct body_reader reader = {.message = message};
    struct cursor in;
    struct str part;
    uint8_t version;

    while (body_next(&reader, &part))
        writer_str(&w, part);
    in = cursor_of(w.start, writer_len(&w));
    version = cursor_u8(&in);
    in.failed |= version == 0 || version > STATE_VERSION;
    if (version > 1) {
        conn->qos2->tokens.last_by_order = cursor_u64(&in);
        repeats_read(&conn->qos2->repeats, &in);
    }
    id_set_read(&conn->qos2->received, &in);
    flights_read(&mqtt_outbox_open(conn)->flights, &in);
    if (!cursor_is_done(&in) || !read_generation(&conn->qos2->tokens, message))
        mqtt_fail(conn, MQTT_UNAVAILABLE,
                  "the state of QoS 2 is unreadable; start a clean session");
    mem_free(w.start);
}

/* Returns whether the queue needs another look. */
static bool take_state(struct mqtt_conn *conn, struct get *get, struct broker_shard *here)
{
    const struct ledger_run run = {.position = get->position, .queue = get->queue, .count = 1};
    bool is_newest = get->message_count == 0;

    if (is_newest && !conn->qos2->is_loaded)
        read_state(conn, &get->message);
    message_unref(here->shard, &here->queues.descriptors, &get->message);
    session_settle_run(&conn->channel, &run, is_newest ? QUEUE_SETTLE_RETURN : QUEUE_SETTLE_ACK);
    return !is_newest;
}

static void on_loaded(struct operation *operation, struct broker_shard *here)
{
    struct get *get = CONTAINER_OF(operation, struct get, operation);
    struct mqtt_conn *conn = operation->context;

    if (end_request(operation))
        conn->qos2->is_loaded = !get->found || !take_state(conn, get, here);
}

/* A refusal may have changed the ids meanwhile. That must be stored also when the connection ends. */
static void on_trimmed(struct operation *operation, struct broker_shard *here)
{
    struct get *get = CONTAINER_OF(operation, struct get, operation);

    if (end_request(operation) && get->found)
        take_state(operation->context, get, here);
    mqtt_qos2_commit(operation->context);
}

static void get_oldest(struct mqtt_conn *conn, operation_step done)
{
    struct mqtt_name name;
    const struct get request = {.operation = begin_request(conn, done),
                                .vhost = conn->channel.vhost,
                                .queue_name = queue_name(conn, &name)};

    get_start(conn->client.broker, &request);
}

int mqtt_qos2_load(struct mqtt_conn *conn)
{
    if (!conn->qos2 && !mqtt_queue_find(conn->session, MQTT_QUEUE_QOS2))
        return 0;
    if (mqtt_qos2_open(conn)->is_loaded)
        return 0;
    get_oldest(conn, on_loaded);
    return ERR_AGAIN;
}

/* ---- writing ---- */

static bool can_declare(const struct mqtt_conn *conn)
{
    const struct agreed *agreed = conn->client.broker->node->agreed;

    return !agreed || !agreed_is_alone(agreed);
}

/* If the declaration has timed out, the connection goes on without the queue. */
static void on_declared(struct operation *operation, struct broker_shard *here)
{
    (void)here;
    if (!can_declare(operation->context))
        operation->refusal.code = REFUSAL_NONE;
    end_request(operation);
}

static int declare_queue(struct mqtt_conn *conn)
{
    struct operation operation;
    struct mqtt_name name;
    bool has_queue;

    if (!is_lasting(conn) || conn->qos2->has_transaction)
        return 0;
    has_queue = mqtt_queue_find(conn->session, MQTT_QUEUE_QOS2) != NULL;
    conn->qos2->lacks_queue = !has_queue && !can_declare(conn);
    if (has_queue || conn->qos2->lacks_queue)
        return 0;
    operation = begin_request(conn, on_declared);
    mqtt_queue_declare_durable(conn, queue_name(conn, &name), &operation);
    return ERR_AGAIN;
}

void mqtt_qos2_note_change(struct mqtt_conn *conn)
{
    mqtt_qos2_open(conn)->is_changed |= is_lasting(conn);
}

void mqtt_qos2_begin(struct mqtt_conn *conn)
{
    mqtt_qos2_note_change(conn);
    if (!conn->qos2->is_changed || conn->qos2->has_transaction)
        return;
    conn->qos2->has_transaction = true;
    transaction_begin(&conn->channel);
}

static void renew_tokens(struct mqtt_conn *conn)
{
    tokens_renew(&conn->qos2->tokens,
                 !peers_have_older(conn->client.broker->node, PEER_VERSION_0_12));
}

/* ERR_AGAIN without a request ends the parse, and its commit follows. */
int mqtt_qos2_begin_publish(struct mqtt_conn *conn, const struct mqtt_publish *publish,
                            uint64_t *token)
{
    struct mqtt_qos2 *qos2 = mqtt_qos2_open(conn);

    if (declare_queue(conn) != 0 || qos2->is_batch_closed || qos2->batch == REPEATS_BATCH_MAX)
        return ERR_AGAIN;
    mqtt_qos2_begin(conn);
    if (!tokens_are_started(&qos2->tokens) && is_lasting(conn) && mqtt_is_in_cluster(conn->shard)) {
        renew_tokens(conn);
        return ERR_AGAIN;
    }
    if (!tokens_are_started(&qos2->tokens) || !qos2->has_transaction)
        return 0;
    *token = tokens_next(&qos2->tokens, publish->id, publish->is_duplicate, qos2->batch == 0);
    qos2->renews_tokens |= *token == 0;
    return *token == 0 ? ERR_AGAIN : 0;
}

bool mqtt_qos2_is_resend(struct mqtt_conn *conn, const struct mqtt_publish *publish)
{
    return id_set_has(&mqtt_qos2_open(conn)->received, publish->id) ||
           (conn->session && unreleased_recognise(&conn->session->unreleased, publish));
}

/* A single node declares the queue in the delivery's own commit, because that cannot time out. */
bool mqtt_qos2_prepare_delivery(struct mqtt_conn *conn, uint8_t *qos)
{
    if (!is_lasting(conn) || !mqtt_is_in_cluster(conn->shard) ||
        mqtt_queue_find(conn->session, MQTT_QUEUE_QOS2))
        return true;
    if (can_declare(conn)) {
        mqtt_qos2_note_change(conn);
        return false;
    }
    *qos = 1;
    return true;
}

void mqtt_qos2_note_published(struct mqtt_conn *conn, const struct mqtt_publish *publish)
{
    struct mqtt_qos2 *qos2 = mqtt_qos2_open(conn);
    uint16_t id = publish->id;

    if (UNLIKELY(qos2->lacks_queue) && conn->session)
        unreleased_add(&conn->session->unreleased, publish);
    if (!id_set_has(&qos2->received, qos2->first_id)) /* A refused message gets no PUBREL. */
        qos2->first_id = id;
    id_set_add(&qos2->received, id);
    qos2->has_messages = qos2->has_transaction;
    if (!tokens_are_started(&qos2->tokens) || !qos2->has_transaction)
        return;
    tokens_note_use(&qos2->tokens, id);
    qos2->batch++;
}

/* Copy the deliveries in flight now, though the state may be published later. A later delivery must not be in the state:
 * our commit does not wait for the transaction that published its message (see end_transaction). */
static void capture_flights(struct mqtt_conn *conn)
{
    const struct flights *flights = &mqtt_outbox_open(conn)->flights;
    size_t room = FLIGHT_BYTES * flights->ring.count;
    struct writer w = writer_of(mem_alloc(room + 1), room);

    flights_write(flights, &w);
    conn->qos2->flights = writer_text(&w);
}

static void put_generation(struct writer *w, const struct tokens *tokens)
{
    size_t size = tokens_generation_size(tokens);
    struct writer value = writer_of(mem_alloc(size), size);
    size_t headers = table_begin(w);

    tokens_write_generation(tokens, &value);
    table_put_longstr(w, GENERATION_HEADER, writer_text(&value));
    table_end(w, headers);
    mem_free(value.start);
}

/* Returns the flags and values of a state's properties, on the heap. */
static struct str state_properties(const struct tokens *tokens)
{
    bool has_generation = tokens->current.base != 0;
    size_t room = PROPERTIES_OVERHEAD + GENERATION_HEADER.len + tokens_generation_size(tokens);
    struct writer w = writer_of(mem_alloc(room), room);

    writer_u16(&w, CONTENT_HAS_DELIVERY_MODE | (has_generation ? CONTENT_HAS_HEADERS : 0));
    if (has_generation)
        put_generation(&w, tokens);
    writer_u8(&w, CONTENT_PERSISTENT);
    return writer_text(&w);
}

static void publish_state(struct mqtt_conn *conn, const struct queue_record *queue)
{
    struct message_draft draft = {.routing_key = queue->name,
                                  .properties = state_properties(&conn->qos2->tokens)};
    struct broker_shard *here = conn->client.broker;
    size_t room = 9 + repeats_size(&conn->qos2->repeats) + id_set_size(&conn->qos2->received) +
                  conn->qos2->flights.len;
    struct writer w = writer_of(mem_alloc(room), room);
    struct message image;

    writer_u8(&w, STATE_VERSION);
    writer_u64(&w, conn->qos2->tokens.last_by_order);
    repeats_write(&conn->qos2->repeats, &w);
    id_set_write(&conn->qos2->received, &w);
    writer_str(&w, conn->qos2->flights);
    draft.body = str_of(w.start, writer_len(&w));
    image = image_new(here->shard, &here->queues.descriptors, &draft);
    image.flags |= MESSAGE_PERSISTENT;
    conn->channel.is_confirming = false;
    session_publish_to(&conn->channel, &queue->ref, 1, &image);
    str_free(draft.properties);
    mem_free(w.start);
}

static void store_state(struct mqtt_conn *conn)
{
    const struct queue_record *queue = mqtt_queue_find(conn->session, MQTT_QUEUE_QOS2);

    unreleased_confirm(&conn->session->unreleased, &conn->qos2->received);
    if (queue) /* Unless lacks_queue is set, a missing queue was just deleted, and trimming closes the connection. */
        publish_state(conn, queue);
    str_free(conn->qos2->flights);
    conn->qos2->flights = (struct str){0};
}

static void store_state_last(struct barrier *barrier)
{
    mqtt_acks_find_refused(barrier->operation.context);
    store_state(barrier->operation.context);
}

static void on_committed(struct operation *operation, struct broker_shard *here)
{
    struct mqtt_conn *conn = operation->context;

    (void)here;
    if (!end_request(operation))
        return;
    conn->qos2->committed = conn->qos2->written;
    if (conn->qos2->lacks_queue)
        mqtt_qos2_commit(conn);
    else
        get_oldest(conn, on_trimmed);
}

static bool is_all_confirmed(const struct mqtt_conn *conn)
{
    return conn->channel.confirms.low == conn->channel.confirms.next;
}

/* A barrier passes a node that has just died. Only the confirms say that all queues have the messages. */
static void on_batch_passed(struct operation *operation, struct broker_shard *here)
{
    struct mqtt_conn *conn = operation->context;

    (void)here;
    if (!end_request(operation) || conn->qos2->has_failed)
        return;
    if (is_all_confirmed(conn)) {
        mqtt_qos2_commit(conn);
        return;
    }
    client_wait(&conn->client);
    conn->qos2->awaits_confirms = true;
}

/* Stores the packet ids of a confirmed batch, even if the connection is closing. Without them a resend is published again,
 * and only subscribers of QoS 2 recognise it. */
static void on_batch_confirmed(struct deferred *work, struct shard *shard)
{
    struct mqtt_conn *conn = CONTAINER_OF(work, struct mqtt_qos2, confirmed)->conn;

    (void)shard;
    client_go_on(&conn->client);
    mqtt_schedule(conn);
    mqtt_qos2_commit(conn);
}

/* Other queues may have a refused message. Without a new state its retry gets the same token. When no confirm is pending,
 * all refusals come here before the connection goes on. */
void mqtt_qos2_on_confirm(struct mqtt_conn *conn, bool needs_retry)
{
    struct mqtt_qos2 *qos2 = conn->qos2;

    if (!qos2)
        return;
    if (needs_retry && qos2->batch > 0 && !qos2->has_failed) {
        qos2->has_failed = true;
        mqtt_fail(conn, MQTT_QUOTA_EXCEEDED, "a queue is full or its node is down");
    }
    if (!qos2->awaits_confirms || (!qos2->has_failed && conn->channel.confirms.pending > 0))
        return;
    qos2->awaits_confirms = false;
    shard_defer(conn->client.broker->shard, &qos2->confirmed, on_batch_confirmed);
}

/* Queues deliver a message before its publisher's transaction is committed. If a crash undid that transaction after we
 * sent the message, the publisher would repeat it. So our commit is ordered behind all that began earlier. */
static void end_transaction(struct mqtt_conn *conn, void (*last_step)(struct barrier *),
                            operation_step done)
{
    struct barrier barrier = {.operation = begin_request(conn, done),
                              .session = &conn->channel,
                              .is_ordered = conn->outbox && conn->outbox->admitted > 0,
                              .last_step = last_step};

    conn->qos2->has_transaction = conn->qos2->has_messages = false;
    transaction_end(&conn->channel, &barrier);
    barrier_start(conn->client.broker, &barrier);
}

void mqtt_qos2_commit(struct mqtt_conn *conn)
{
    struct mqtt_qos2 *qos2 = conn->qos2;

    if (LIKELY(!qos2 || !qos2->is_changed) || qos2->is_busy || declare_queue(conn) != 0)
        return;
    if (qos2->batch > 0 && !qos2->is_batch_closed) {
        qos2->is_batch_closed = true;
        end_transaction(conn, NULL, on_batch_passed);
        return;
    }
    if (qos2->awaits_confirms || qos2->has_failed)
        return;
    mqtt_qos2_begin(conn);
    capture_flights(conn);
    if (qos2->renews_tokens && tokens_are_started(&qos2->tokens))
        renew_tokens(conn);
    if (!qos2->has_messages)
        store_state(conn);
    qos2->written++;
    qos2->is_changed = qos2->is_batch_closed = false;
    qos2->batch = 0;
    end_transaction(conn, qos2->has_messages ? store_state_last : NULL, on_committed);
}

void mqtt_qos2_on_release(struct mqtt_conn *conn, uint16_t id)
{
    bool is_known = id_set_has(&mqtt_qos2_open(conn)->received, id);

    if (is_known)
        mqtt_qos2_note_change(conn);
    is_known |= unreleased_remove(&conn->session->unreleased, id);
    /* A client resends when it reads CONNACK, so before it answers a PUBREC of this connection. */
    conn->qos2->renews_tokens |= is_known && id == conn->qos2->first_id;
    id_set_remove(&conn->qos2->received, id);
    mqtt_acks_add(conn, MQTT_PUBCOMP, id, is_known ? MQTT_SUCCESS : MQTT_ID_NOT_FOUND);
}
