/* SPDX-License-Identifier: Apache-2.0 */
/* SUBSCRIBE and UNSUBSCRIBE: each filter goes through a list of steps, then all are answered together. */
#include "proto/mqtt/conn/conn.h"

#include "base/err.h"
#include "base/mem.h"
#include "broker/state/hidden_headers.h"
#include "proto/mqtt/conn/frozen_bindings.h"
#include "proto/mqtt/conn/queues.h"
#include "proto/mqtt/conn/retained_order.h"
#include "proto/mqtt/conn/shared.h"
#include "proto/mqtt/conn/sys.h"

/* Of a SUBACK without its properties and reason codes. */
#define SUBACK_BYTES 12U

/* The filter in work. */
struct wish {
    struct str filter;
    uint64_t spelling; /* as in struct mqtt_filter */
    struct mqtt_options options;
    struct str key;      /* whole: one of the next two */
    struct str long_key; /* heap; it has no data for a filter of the usual length */
    struct mqtt_name key_text;
    bool is_shared;
    bool is_unsubscribe;
};

typedef int wish_step(struct mqtt_conn *conn, const struct wish *wish);

/* ---- subscriptions of one session ---- */

static int check_filter(struct mqtt_conn *conn, const struct wish *wish)
{
    struct mqtt_request *request = conn->request;

    if (!request->was_subscribed && conn->filters.count >= MQTT_FILTERS_MAX)
        return refuse(&request->refusal, REFUSAL_RESOURCE_ERROR,
                      "a session may have %u subscriptions", MQTT_FILTERS_MAX);
    if (!request->was_subscribed && conn->filters.irregular >= MQTT_IRREGULAR_MAX &&
        mqtt_key_is_irregular(wish->key))
        return refuse(&request->refusal, REFUSAL_RESOURCE_ERROR,
                      "a session may have %u filters with levels behind a '#' or over 256 levels",
                      MQTT_IRREGULAR_MAX);
    if (!request->was_subscribed &&
        mqtt_filters_count_spellings(&conn->filters, wish->key) >= MQTT_SPELLINGS_MAX)
        return refuse(&request->refusal, REFUSAL_RESOURCE_ERROR,
                      "a session may have %u filters with the same routing key",
                      MQTT_SPELLINGS_MAX);
    return mqtt_check_topic(conn, PERMISSION_READ, wish->key, &request->refusal);
}

/* A binding does not show whether its filter had dots, so the session record notes that. It is stored before the
 * binding is made, or a session that resumes after a crash would take the dots for slashes. */
static int record_dots(struct mqtt_conn *conn, const struct wish *wish)
{
    struct mqtt_session *session = conn->session;

    if (session->record.has_only_slashes &&
        mqtt_topic_dots(wish->filter, conn->shard->settings->sparkplug) != 0) {
        session->record.has_only_slashes = false;
        session->is_dirty = true;
        mqtt_session_save(session);
    }
    return 0;
}

static int consume_queue(struct mqtt_conn *conn, const struct wish *wish)
{
    return mqtt_queue_consume(conn, mqtt_queue_of(&wish->options));
}

/* Returns the options that the filter has had until now, or NULL. */
static const struct mqtt_options *former_options(const struct mqtt_conn *conn,
                                                 const struct wish *wish)
{
    return mqtt_filters_get(&conn->filters, wish->key, wish->spelling);
}

/* The choice holds for all later steps, even if the majority returns meanwhile. A subscription never moves to a spare queue,
 * because a message on its way to the former one would be dropped. */
static int choose_queues(struct mqtt_conn *conn, const struct wish *wish)
{
    const struct mqtt_options *former = former_options(conn, wish);
    struct mqtt_request *request = conn->request;

    request->is_frozen = mqtt_frozen_has_key(conn, wish->key);
    request->is_spare = former && former->is_spare;
    if (!request->is_frozen || request->is_spare || wish->is_unsubscribe)
        return 0;
    if (!former)
        request->is_spare = mqtt_frozen_needs_spare(conn, wish->key, &wish->options);
    else if (!mqtt_options_equal(*former, wish->options) ||
             !mqtt_bindings_have(conn, wish->key, former))
        (void)refuse(&request->refusal, REFUSAL_INTERNAL_ERROR,
                     "the options of a subscription cannot change while the cluster has no "
                     "majority; connect again");
    return 0;
}

static int change_bindings(struct mqtt_conn *conn, const struct wish *wish)
{
    const struct mqtt_request *request = conn->request;

    if (request->is_frozen && !request->is_spare)
        return 0;
    return mqtt_bindings_set(conn, wish->key, wish->spelling,
                             wish->is_unsubscribe ? NULL : &wish->options, request->is_spare);
}

static int abandon_binding(struct mqtt_conn *conn, const struct wish *wish)
{
    const struct mqtt_options *former = former_options(conn, wish);

    if (conn->request->is_frozen && former && !former->is_spare)
        mqtt_frozen_abandon(conn, wish->key, mqtt_queue_of(former));
    return 0;
}

static int change_filter(struct mqtt_conn *conn, const struct wish *wish)
{
    mqtt_filters_remove(&conn->filters, wish->key, wish->spelling);
    if (wish->is_unsubscribe)
        return 0;
    mqtt_filters_add(&conn->filters, wish->key, wish->spelling,
                     mqtt_filter_slashes(wish->filter, conn->shard->settings->sparkplug),
                     wish->options);
    if (!conn->request->is_frozen && !conn->request->is_spare)
        mqtt_frozen_note_bound(conn, wish->key, mqtt_queue_of(&wish->options));
    return 0;
}

/* ---- retained messages ---- */

static int check_copies(struct mqtt_conn *conn, const struct wish *wish)
{
    (void)wish;
    return mqtt_copies_check_room(conn, &conn->request->refusal);
}

static bool wants_retained(const struct mqtt_conn *conn, const struct wish *wish)
{
    uint8_t handling = wish->options.retain_handling;

    return handling != MQTT_RETAINED_NEVER &&
           (handling != MQTT_RETAINED_IF_NEW || !conn->request->was_subscribed) &&
           conn->shard->settings->keeps_retained;
}

static int count_backlog(struct mqtt_conn *conn, const struct wish *wish)
{
    return wants_retained(conn, wish)
               ? mqtt_order_count_backlog(conn, mqtt_queue_of(&wish->options))
               : 0;
}

static int ask_for_retained(struct mqtt_conn *conn, const struct wish *wish)
{
    if (!wants_retained(conn, wish))
        return 0;
    mqtt_copies_add(conn, wish->key, wish->spelling, mqtt_queue_of(&wish->options));
    conn->request->wants_copies = true;
    return 0;
}

static int copy_retained(struct mqtt_conn *conn, const struct wish *wish)
{
    (void)wish;
    return mqtt_copies_make(conn);
}

/* ---- shared subscriptions ---- */

/* All permissions are checked first, so that a refusal leaves no half membership. */
static int check_share(struct mqtt_conn *conn, const struct wish *wish)
{
    struct mqtt_name queue;
    int rc = 0;

    if (wish->options.no_local)
        return mqtt_fail(conn, MQTT_PROTOCOL_ERROR, "a shared subscription cannot have No Local");
    mqtt_share_queue_name(wish->filter, &queue);
    for (unsigned what = 0; what < PERMISSIONS && rc == 0; what++)
        rc = mqtt_check_queue(conn, what, mqtt_name_str(&queue));
    return rc;
}

static int record_share(struct mqtt_conn *conn, const struct wish *wish)
{
    const struct session_record *record = &conn->session->record;

    if (record->expiry_s > 0 && !conn->request->was_subscribed &&
        !mqtt_session_has_room(conn, record->will.len + record->will_id.len + record->shares.len +
                                         wish->filter.len))
        return refuse(&conn->request->refusal, REFUSAL_RESOURCE_ERROR, MQTT_SESSIONS_FULL);
    if (!mqtt_shares_set(conn->session, wish->filter, &wish->options))
        return refuse(&conn->request->refusal, REFUSAL_RESOURCE_ERROR,
                      "the session has too many shared subscriptions");
    mqtt_session_save(conn->session);
    return 0;
}

static int join_share(struct mqtt_conn *conn, const struct wish *wish)
{
    return mqtt_share_join(conn, wish->filter, &wish->options);
}

static int cancel_share(struct mqtt_conn *conn, const struct wish *wish)
{
    return mqtt_share_cancel(conn, wish->filter);
}

static int leave_share(struct mqtt_conn *conn, const struct wish *wish)
{
    struct operation operation;

    /* Leaving checks no permission and may delete the queue, so it is for members only. */
    if (!conn->request->was_subscribed)
        return 0;
    operation = mqtt_request_operation(conn);
    mqtt_share_leave(conn->session, wish->filter, &operation);
    return 0;
}

static int forget_share(struct mqtt_conn *conn, const struct wish *wish)
{
    mqtt_shares_set(conn->session, wish->filter, NULL);
    mqtt_session_save(conn->session);
    return 0;
}

/* ---- the packet ---- */

static int read_wish(struct mqtt_conn *conn, struct cursor *in, enum mqtt_type type,
                     struct wish *out)
{
    struct refusal *refusal = &conn->request->refusal;
    struct mqtt_name queue;
    struct str filter;

    out->filter = mqtt_read_filter(in, type, conn->version, &out->options);
    out->spelling = str_hash(out->filter, 0);
    out->options.id = conn->request->packet.subscription_id;
    out->is_unsubscribe = type == MQTT_UNSUBSCRIBE;
    out->is_shared = str_starts_with(out->filter, STR(MQTT_SHARE_PREFIX));
    filter = out->is_shared ? mqtt_shared_filter(out->filter) : out->filter;
    /* What a member has not acknowledged goes to another one, which QoS 2 forbids. */
    if (out->is_shared && out->options.qos == 2)
        out->options.qos = 1;
    if (filter.len == 0)
        return refuse(refusal, REFUSAL_SYNTAX_ERROR, "the topic filter is invalid");
    mqtt_topic_to_key(filter, conn->shard->settings->sparkplug, &out->key_text);
    if (out->is_shared && !mqtt_share_queue_name(out->filter, &queue))
        return refuse(refusal, REFUSAL_SYNTAX_ERROR, "the topic filter is too long");
    out->long_key = mqtt_long_key(filter, mqtt_name_str(&out->key_text));
    if (out->long_key.data && !hidden_headers_allow(conn->client.broker->node))
        return refuse(refusal, REFUSAL_SYNTAX_ERROR, MQTT_LONG_TOPIC_TOO_EARLY);
    out->key = out->long_key.data ? out->long_key : mqtt_name_str(&out->key_text);
    return 0;
}

static wish_step *const *steps_for(enum mqtt_type type, const struct wish *wish)
{
    static wish_step *const subscribe[] = {check_filter,    check_copies,  record_dots,
                                           choose_queues,   consume_queue, count_backlog,
                                           change_bindings, change_filter, ask_for_retained,
                                           copy_retained,   NULL};
    static wish_step *const unsubscribe[] = {choose_queues, change_bindings, abandon_binding,
                                             change_filter, NULL};
    static wish_step *const join[] = {check_filter, check_share, record_share, join_share, NULL};
    static wish_step *const leave[] = {cancel_share, leave_share, forget_share, NULL};

    if (type == MQTT_SUBSCRIBE)
        return wish->is_shared ? join : subscribe;
    return wish->is_shared ? leave : unsubscribe;
}

/* In the first seconds of an outage, a change still goes to etcd and times out. A clean session then tries again without etcd. */
static bool may_retry(const struct mqtt_conn *conn, const struct wish *wish)
{
    const struct mqtt_request *request = conn->request;

    return request->refusal.code == REFUSAL_INTERNAL_ERROR && !wish->is_shared &&
           !request->is_retry && !request->is_frozen && !request->is_spare &&
           mqtt_frozen_is_clean_in_outage(conn);
}

/* A bind that has timed out may still arrive, so its binding is abandoned. */
static int retry(struct mqtt_conn *conn, const struct wish *wish)
{
    struct mqtt_request *request = conn->request;

    request->refusal = (struct refusal){0};
    request->step = 0;
    request->is_retry = true;
    if (!wish->is_unsubscribe && mqtt_has_usual_queue(conn->session))
        mqtt_frozen_abandon(conn, wish->key, mqtt_queue_of(&wish->options));
    return mqtt_yield(conn);
}

/* A step that returns 0 is not repeated, but the next one waits for what it has started. */
static int take_steps(struct mqtt_conn *conn, enum mqtt_type type, struct wish *wish)
{
    wish_step *const *steps = steps_for(type, wish);
    struct mqtt_request *request = conn->request;

    if (request->step == 0)
        request->was_subscribed =
            wish->is_shared ? mqtt_shares_have(&conn->session->record, wish->filter)
                            : mqtt_filters_have(&conn->filters, wish->key, wish->spelling);
    while (request->refusal.code == 0 && steps[request->step]) {
        int rc;

        wish->options.is_spare = request->is_spare;
        rc = steps[request->step](conn, wish);
        if (rc != 0)
            return rc;
        request->step++;
        if (client_is_waiting(&conn->client))
            return ERR_AGAIN;
    }
    if (may_retry(conn, wish))
        return retry(conn, wish);
    if (request->refusal.code != 0 && wish->is_shared && !request->was_subscribed)
        mqtt_shares_set(conn->session, wish->filter, NULL);
    return 0;
}

/* A queue that is down has the same code as a missing exchange, which is no outage. */
static bool is_outage(const struct mqtt_conn *conn, const struct refusal *refusal)
{
    const struct vhost_view *view = broker_view(conn->client.broker, conn->channel.vhost);

    return refusal->code == REFUSAL_INTERNAL_ERROR ||
           (refusal->code == REFUSAL_NOT_FOUND && view_find_exchange(view, conn->shard->exchange));
}

/* The text of the last refusal stays for the answer. */
static void finish_wish(struct mqtt_conn *conn, enum mqtt_type type, const struct wish *wish)
{
    struct mqtt_request *request = conn->request;
    uint8_t reason = wish->options.qos;

    if (request->refusal.code != 0)
        reason = (uint8_t)mqtt_reason_of(&request->refusal);
    else if (type == MQTT_UNSUBSCRIBE && !request->was_subscribed)
        reason = MQTT_NO_SUBSCRIPTION;
    request->reasons[request->answered++] = reason;
    request->has_met_outage |= is_outage(conn, &request->refusal);
    request->refusal.code = REFUSAL_NONE;
    request->is_frozen = request->is_spare = request->is_retry = false;
    request->step = 0;
}

/* The copies of retained messages that are not made yet end with the connection. A persistent session that resumes does
 * not subscribe again, so its SUBACK waits until all are in its queue. Deliveries before a SUBACK are allowed. */
static bool awaits_copies(const struct mqtt_conn *conn)
{
    return conn->copies && conn->request->wants_copies && conn->session->record.expiry_s > 0;
}

static void write_answer(struct mqtt_conn *conn, enum mqtt_type type, bool may_wait)
{
    const struct mqtt_request *request = conn->request;
    struct mqtt_ack ack = {.id = request->packet.id};
    size_t bytes = SUBACK_BYTES + request->answered;
    char room[MQTT_REASON_ROOM];
    bool must_wait = may_wait && awaits_copies(conn);
    struct writer w = must_wait ? writer_of(mem_alloc(bytes + sizeof room), bytes + sizeof room)
                                : mqtt_output_begin(conn, bytes + sizeof room);

    if (conn->wants_reasons)
        ack.properties = mqtt_reason_string(conn, request->refusal.text, bytes, room);
    mqtt_write_suback(&w, conn->version, type, &ack, str_of(request->reasons, request->answered));
    if (must_wait)
        mqtt_copies_hold_answer(conn, str_of(w.start, writer_len(&w)));
    else
        mqtt_output_end(conn, &w);
}

/* Most clients subscribe once for each connection and never read the answer. So an outage ends the connection,
 * as in RabbitMQ, or they would stay without messages when it is over. An UNSUBACK of MQTT 3 cannot report one at all. */
static void answer(struct mqtt_conn *conn, enum mqtt_type type)
{
    const struct mqtt_request *request = conn->request;
    bool has_failed = request->has_met_outage && (type == MQTT_SUBACK || conn->version != MQTT_5);
    bool is_unauthorized = memchr(request->reasons, MQTT_NOT_AUTHORIZED, request->answered) &&
                           conn->shard->settings->disconnects_unauthorized;

    if (type == MQTT_SUBACK || !has_failed)
        write_answer(conn, type, !has_failed && !is_unauthorized);
    if (request->refusal.text[0])
        client_log(&conn->client, LOG_ERROR, "a topic filter is refused: %s",
                   request->refusal.text);
    if (is_unauthorized)
        mqtt_fail(conn, MQTT_NOT_AUTHORIZED, "a topic filter is not authorized");
    else if (has_failed)
        mqtt_fail(conn, MQTT_UNAVAILABLE, "a subscription cannot be changed now");
    mqtt_sys_watch(conn);
    mqtt_request_end(conn);
}

static int begin(struct mqtt_conn *conn, const struct mqtt_packet *packet)
{
    struct mqtt_subscribe subscribe;
    const struct mqtt_fault *fault = mqtt_read_subscribe(packet, conn->version, &subscribe);

    if (fault)
        return mqtt_fail_for(conn, fault);
    if (subscribe.count > MQTT_FILTERS_MAX)
        return mqtt_fail(conn, MQTT_QUOTA_EXCEEDED, "a packet may have %u topic filters",
                         MQTT_FILTERS_MAX);
    mqtt_request_begin(conn, subscribe.count)->packet = subscribe;
    return mqtt_yield(conn); /* this also ends an open transaction of QoS 2 */
}

int mqtt_on_subscribe(struct mqtt_conn *conn, const struct mqtt_packet *packet)
{
    struct cursor in = cursor_of_str(packet->body);
    struct wish wish = {0};
    bool must_wait;

    if (!conn->request)
        return begin(conn, packet);
    cursor_bytes(&in, packet->body.len - conn->request->packet.filters.len);
    must_wait = read_wish(conn, &in, packet->type, &wish) == 0 &&
                take_steps(conn, packet->type, &wish) == ERR_AGAIN;
    str_free(wish.long_key);
    if (must_wait)
        return ERR_AGAIN;
    if (conn->client.state != CLIENT_OPEN)
        return ERR_REFUSED;
    finish_wish(conn, packet->type, &wish);
    conn->request->packet.filters.len = cursor_left(&in);
    if (cursor_left(&in) > 0)
        return mqtt_yield(conn);
    answer(conn, packet->type == MQTT_SUBSCRIBE ? MQTT_SUBACK : MQTT_UNSUBACK);
    return 0;
}
