/* SPDX-License-Identifier: Apache-2.0 */
/* Confirms become outcomes; a sender gets credit as its queues keep up, and none during an alarm. */
#include "proto/amqp10/link.h"

#include "base/mem.h"
#include "broker/limits/in_transit.h"

/* RabbitMQ gives 170, with which a sender of durable messages waits for the disk most of the time. */
#define CREDIT 1024U
#define MANAGEMENT_CREDIT 8U
/* We stop reading a connection that has this many unconfirmed messages on all its links together. */
#define UNCONFIRMED_MAX 262144U
#define BLOCKADE_POLL_MS 100U
/* Larger messages pass no alarm, because a few unfinished ones would use up the allowance of all connections. */
#define IN_TRANSIT_MESSAGE_MAX (2U << 20)
/* A queue keeps about so much for a message, besides its sections and its address. */
#define MESSAGE_OVERHEAD_BYTES 128U
/* During an alarm we read so far behind an unsettled message. It waits while it holds up nothing but other messages. */
#define READ_AHEAD_BYTES (32U * 1024U)
/* Other frames wait only as long as paging needs to end an alarm. */
#define WAIT_SHORT_MS 1000U
/* A connection without receivers is blocked this long if more than READ_AHEAD_BYTES of its messages wait for an alarm.
 * They are then rejected, because an attach or a close may be unread behind them. */
#define WAIT_LONG_MS 30000U

struct unconfirmed {
    struct amqp10_link *link; /* NULL: nobody waits any more */
    uint32_t id;
};

/* ---- credit ---- */

static void grant(struct amqp10_link *link, uint32_t credit)
{
    if (credit == link->credit)
        return;
    link->credit = credit;
    if (credit > 0 && link->node != NODE_MANAGEMENT) {
        link->in.credit_end = link->delivery_count + credit;
        link->in.has_credit_end = true;
        in_transit_renew(link->conn->client.broker->node);
        alarm_watch(link->conn->client.broker, &link->conn->blockade.watcher);
    }
    amqp10_send_state(link->session, link, NULL);
}

static void for_each_publisher(struct amqp10_conn *conn, void (*visit)(struct amqp10_link *))
{
    LIST_FOR_EACH (in_conn, &conn->sessions) {
        LIST_FOR_EACH (at, &SESSION_OF(in_conn, in_conn)->links) {
            struct amqp10_link *link = LINK_OF(at, in_session);
            if (!link->is_outgoing && link->node != NODE_MANAGEMENT && amqp10_link_is_up(link))
                visit(link);
        }
    }
}

static void take_credit_back(struct amqp10_link *link)
{
    grant(link, 0);
}

static void poll_blockade(struct amqp10_conn *conn)
{
    struct shard *shard = conn->client.broker->shard;

    timer_start(&shard->timers, &conn->blockade.timer, shard->now_ms + BLOCKADE_POLL_MS);
}

/* Begins the blockade if there is an alarm. */
static bool is_blocked(struct amqp10_conn *conn)
{
    if (conn->blockade.since_ms == 0 && flow_alarms(&conn->client.flow) != 0) {
        conn->blockade.since_ms = clock_wall_ms();
        for_each_publisher(conn, take_credit_back);
        poll_blockade(conn);
    }
    return conn->blockade.since_ms != 0;
}

void incoming_top_up(struct amqp10_link *link)
{
    uint32_t full = link->node == NODE_MANAGEMENT ? MANAGEMENT_CREDIT : CREDIT;

    if (link->credit <= full / 2 && link->in.unconfirmed < full && amqp10_link_is_up(link) &&
        (link->node == NODE_MANAGEMENT || !is_blocked(link->conn)))
        grant(link, full);
}

void incoming_on_flow(struct amqp10_link *link, const struct frame *flow)
{
    uint32_t count = frame_number_or(flow, FLOW_DELIVERY_COUNT, link->delivery_count);

    link->credit = allowance_left(link->credit, link->delivery_count, count);
    link->delivery_count = count;
    incoming_top_up(link);
    if (frame_number(flow, FLOW_ECHO))
        amqp10_send_state(link->session, link, NULL);
}

/* The credit goes back at once. A client that sends no more is still read, so that its consumers can settle. */
void incoming_on_alarm(struct alarm_watcher *watcher)
{
    struct amqp10_conn *conn = CONN_OF(watcher, blockade.watcher);

    if (conn->client.state == CLIENT_OPEN && !is_blocked(conn))
        alarm_watch(conn->client.broker, watcher);
}

/* ---- messages that meet an alarm ---- */

static bool was_sent_with_credit(const struct amqp10_link *link)
{
    return link->in.has_credit_end && link->in.credit_end - link->delivery_count <= CREDIT;
}

bool incoming_passes_alarm(struct amqp10_link *link, size_t bytes)
{
    struct amqp10_conn *conn = link->conn;
    size_t total = MAX(bytes + link->address_text.len + MESSAGE_OVERHEAD_BYTES,
                       (size_t)link->in.admitted_bytes);

    if (!was_sent_with_credit(link) || bytes > IN_TRANSIT_MESSAGE_MAX ||
        (conn->client.flow.stops & STOP_ALARM) ||
        !in_transit_admit(conn->client.broker->node, link->session->core.vhost,
                          &conn->blockade.admitted_bytes, total - link->in.admitted_bytes))
        return false;
    link->in.admitted_bytes = (uint32_t)total;
    return true;
}

void incoming_count_copies(struct amqp10_link *link, uint32_t queues)
{
    in_transit_count(link->conn->client.broker->node, link->session->core.vhost,
                     &link->conn->blockade.admitted_bytes,
                     (uint64_t)link->in.admitted_bytes * (queues - 1));
}

static bool has_receivers(const struct amqp10_conn *conn)
{
    LIST_FOR_EACH (in_conn, &conn->sessions) {
        LIST_FOR_EACH (at, &SESSION_OF(in_conn, in_conn)->links) {
            const struct amqp10_link *link = LINK_OF(at, in_session);
            if (link->is_outgoing && link->node != NODE_MANAGEMENT && link->node != NODE_REPLIES)
                return true;
        }
    }
    return false;
}

/* A client that has left learns no outcome, and its settled messages must not stay behind this one. */
bool incoming_hold(struct amqp10_conn *conn)
{
    if (!is_blocked(conn)) /* The alarm has just ended, so no timer repeats the frame. */
        client_schedule(&conn->client);
    conn->blockade.holds_frame = !conn->blockade.has_waited && !conn->client.has_input_end;
    return conn->blockade.holds_frame;
}

/* Empty frames are heartbeats, and can wait too. */
static bool has_only_publishes(const struct amqp10_conn *conn, struct str input)
{
    enum frame_status status;
    struct frame frame;

    while ((status = frame_read(input, conn->frame_max, &frame)) == FRAME_COMPLETE) {
        if (frame.fields.kind != UNKNOWN_COMPOSITE && !amqp10_is_publish(conn, &frame))
            return false;
        input = str_of(input.data + frame.size, input.len - frame.size);
    }
    return status == FRAME_INCOMPLETE;
}

static void limit_wait(struct amqp10_conn *conn, uint64_t wait_ms)
{
    if (conn->blockade.waits_until_ms == 0 && conn->blockade.since_ms != 0)
        conn->blockade.waits_until_ms = conn->client.broker->shard->now_ms + wait_ms;
}

void incoming_review_wait(struct amqp10_conn *conn, struct str input)
{
    struct client *client = &conn->client;

    conn->blockade.holds_frame = false;
    if (!has_only_publishes(conn, input))
        limit_wait(conn, WAIT_SHORT_MS);
    if (input.len + conn->partial_bytes > READ_AHEAD_BYTES) {
        limit_wait(conn, has_receivers(conn) ? WAIT_SHORT_MS : WAIT_LONG_MS);
        (void)flow_holds_publish(&client->flow);
    }
}

static void end_wait_if_due(struct amqp10_conn *conn)
{
    struct blockade *blockade = &conn->blockade;

    if (blockade->has_waited || blockade->waits_until_ms == 0 ||
        blockade->waits_until_ms > conn->client.broker->shard->now_ms)
        return;
    blockade->has_waited = true;
    flow_go_on(&conn->client.flow, STOP_ALARM);
    client_schedule(&conn->client);
}

void incoming_on_blockade_timer(struct timer *timer)
{
    struct amqp10_conn *conn = CONN_OF(timer, blockade.timer);

    if (flow_alarms(&conn->client.flow) != 0) {
        end_wait_if_due(conn);
        poll_blockade(conn);
        return;
    }
    conn->blockade.since_ms = 0;
    conn->blockade.admitted_bytes = 0;
    conn->blockade.waits_until_ms = 0;
    conn->blockade.has_waited = false;
    client_schedule(&conn->client);
    for_each_publisher(conn, incoming_top_up);
}

/* ---- confirms ---- */

static struct unconfirmed *entry_at(const struct amqp10_session *session, uint64_t i)
{
    return RING_AT(&session->unconfirmed, struct unconfirmed, i);
}

static void forget(struct unconfirmed *entry)
{
    entry->link->in.unconfirmed--;
    entry->link->conn->unconfirmed--;
    entry->link = NULL;
}

void incoming_await_confirm(struct amqp10_link *link, bool is_routed)
{
    *RING_PUSH(&link->session->unconfirmed, struct unconfirmed) =
        (struct unconfirmed){is_routed ? link : NULL, link->in.id};
    if (!is_routed)
        return;
    if (++link->in.unconfirmed > 3 * CREDIT)
        amqp10_link_fail(link, "amqp:link:transfer-limit-exceeded",
                         "messages were sent without credit");
    link->conn->unconfirmed++;
}

bool incoming_is_congested(const struct client *client)
{
    return CONTAINER_OF(client, const struct amqp10_conn, client)->unconfirmed >= UNCONFIRMED_MAX;
}

void incoming_forget_confirms(struct amqp10_link *link)
{
    for (uint32_t i = 0; link->in.unconfirmed > 0; i++)
        if (entry_at(link->session, i)->link == link)
            forget(entry_at(link->session, i));
}

/* Neighbouring delivery-ids share a disposition. */
static void tell(struct unconfirmed *entry, struct disposition *run)
{
    struct amqp10_link *link = entry->link;

    if (!link)
        return;
    if (entry->id != run->first + run->count) {
        amqp10_send_disposition(link->session, run);
        run->first = entry->id;
        run->count = 0;
    }
    run->count++;
    forget(entry);
    incoming_top_up(link);
}

void incoming_on_overflow(struct session *core, uint64_t number, struct str queue)
{
    struct id_map *full_queues = &SESSION_OF(core, core)->full_queues;

    if (!id_map_find(full_queues, number))
        id_map_add(full_queues, number,
                   memcpy(mem_alloc_zero(queue.len + 1), queue.data, queue.len));
}

/* Nobody tells which queue is unavailable, so only the link's address can name it. */
static COLD void tell_rejected(struct amqp10_session *session, uint64_t number)
{
    static const struct amqp10_error full = {"amqp:resource-limit-exceeded",
                                             "a queue exceeded its maximum length"};
    static const struct amqp10_error unavailable = {"amqp:precondition-failed",
                                                    "a queue is unavailable"};
    char *full_queue = id_map_remove(&session->full_queues, number);
    struct disposition run = {.is_receiver = true,
                              .outcome = OUTCOME_REJECTED,
                              .error = full_queue ? &full : &unavailable,
                              .reason = full_queue ? "maxlen" : "unavailable"};

    if (number >= session->first_unconfirmed) {
        struct unconfirmed *entry = entry_at(session, number - session->first_unconfirmed);
        if (full_queue)
            run.queue = str_from_c(full_queue);
        else if (entry->link && entry->link->address.is_queue)
            run.queue = entry->link->address.key;
        tell(entry, &run);
        amqp10_send_disposition(session, &run);
    }
    mem_free(full_queue);
}

static void tell_accepted(struct amqp10_session *session, uint64_t from, uint64_t last)
{
    struct disposition run = {.is_receiver = true, .outcome = OUTCOME_ACCEPTED};
    uint64_t first = session->first_unconfirmed;

    for (uint64_t at = MAX(first, from); at <= last; at++)
        tell(entry_at(session, at - first), &run);
    amqp10_send_disposition(session, &run);
}

void incoming_on_confirm(struct session *core, uint64_t number, enum confirm_answer answer)
{
    struct amqp10_session *session = SESSION_OF(core, core);

    if (answer == CONFIRM_REFUSED)
        tell_rejected(session, number);
    else
        tell_accepted(session, answer == CONFIRM_ALL_UP_TO ? 0 : number, number);
    while (session->unconfirmed.count > 0 && !entry_at(session, 0)->link) {
        ring_pop(&session->unconfirmed);
        session->first_unconfirmed++;
    }
}
