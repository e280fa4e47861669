/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries become transfers. The engine gets a frame only when it can send it, so it buffers nothing. */
#include "proto/amqp10/link.h"

#include "base/mem.h"
#include "broker/places.h"
#include "core/amqp10/convert.h"

/* Of a connection. The engine needs ENGINE_DELIVERY_BYTES for each; beyond, consumers wait. */
#define UNSETTLED_MAX 32768U
#define REPLIES_HELD_MAX 256U
#define FILTER_NS_PER_TURN 4000000U

/* The broker frees a subscription's context, so that cannot be the link itself. */
static struct amqp10_link *link_of(const struct subscription *subscription)
{
    return *(struct amqp10_link **)subscription->context;
}

void outgoing_subscribe(struct amqp10_link *link, struct subscription *subscription)
{
    subscription->context =
        memcpy(mem_alloc(sizeof(struct amqp10_link *)), &link, sizeof(struct amqp10_link *));
    link->out.subscription = subscription;
}

void outgoing_on_cancelled(struct subscription *subscription)
{
    struct amqp10_link *link = link_of(subscription);

    link->out.subscription = NULL;
    amqp10_link_fail(link, "amqp:resource-deleted", "the queue was deleted, or its node is down");
}

/* ---- held messages ---- */

static struct held *held_at(const struct amqp10_link *link, uint32_t i)
{
    return RING_AT(&link->out.held, struct held, i);
}

static void hold(struct amqp10_link *link, struct str sections, uint64_t tag)
{
    *RING_PUSH(&link->out.held, struct held) = (struct held){str_dup(sections), tag};
    link->conn->client.broker->other_bytes += sections.len;
}

static void free_held(struct amqp10_link *link, const struct held *held)
{
    link->conn->client.broker->other_bytes -= held->sections.len;
    str_free(held->sections);
}

void outgoing_give_back(struct amqp10_link *link, uint32_t kept)
{
    while (link->out.held.count > kept) {
        const struct held *held = held_at(link, --link->out.held.count);
        if (link->session->state != SESSION_RELEASED)
            session_settle_range(&link->session->core, held->tag, 1, QUEUE_SETTLE_RETURN);
        free_held(link, held);
    }
}

/* ---- sending ---- */

static void ack_later(struct amqp10_link *link, uint64_t tag)
{
    *RING_PUSH(&link->out.acks, uint64_t) = tag;
    amqp10_link_add_chore(link);
}

static bool is_engine_full(const struct amqp10_conn *conn)
{
    return engine_unsettled(conn->engine) >= UNSETTLED_MAX;
}

static bool may_send(struct amqp10_link *link)
{
    if (link->session->window == 0 || !amqp10_link_is_up(link) || engine_is_stuck(link->in_engine))
        return false;
    return link->out.sent_bytes > 0 ||
           (link->credit > 0 && (link->mode == SEND_SETTLED || !is_engine_full(link->conn)));
}

/* From `sent_bytes` on. True: all is sent. */
static bool send_frames(struct amqp10_link *link, struct str sections, uint64_t tag)
{
    struct engine_piece piece = {.tag = tag, .is_settled = link->mode == SEND_SETTLED};
    struct amqp10_conn *conn = link->conn;

    while (!piece.is_last && may_send(link)) {
        size_t sent = link->out.sent_bytes;
        piece.bytes =
            str_of(sections.data + sent, MIN(sections.len - sent, (size_t)conn->piece_max));
        piece.is_last = sent + piece.bytes.len == sections.len;
        engine_send(conn->engine, link->in_engine, &piece);
        link->credit -= sent == 0;
        link->delivery_count += sent == 0;
        link->session->window--;
        link->session->next_outgoing++;
        link->out.sent_bytes = piece.is_last ? 0 : sent + piece.bytes.len;
    }
    if (piece.is_last && piece.is_settled && link->out.is_stream)
        ack_later(link, tag);
    if (UNLIKELY(engine_failure(conn->engine) != NULL))
        client_close_for(&conn->client, LOG_ERROR, "%s", engine_failure(conn->engine));
    amqp10_tidy_later(conn);
    flow_note_output(&conn->client.flow, &conn->client.stream);
    return piece.is_last;
}

static void update_gate(struct amqp10_session *session)
{
    bool is_closed = session->window == 0 || is_engine_full(session->conn) ||
                     session->conn->filter_budget.is_spent;

    if (is_closed != ((session->core.gate & GATE_FLOW_STOPPED) != 0))
        session_set_gate(&session->core, GATE_FLOW_STOPPED, is_closed);
}

void outgoing_send(struct amqp10_link *link, struct str sections, uint64_t tag)
{
    if (sections.len > link->message_max)
        amqp10_link_fail(link, "amqp:link:message-size-exceeded",
                         "a message is larger than the link's max-message-size");
    if (link->out.held.count > 0 || !send_frames(link, sections, tag)) {
        hold(link, sections, tag);
        outgoing_pass_credit(link);
    }
    update_gate(link->session);
}

static void send_held(struct amqp10_link *link)
{
    while (link->out.held.count > 0 &&
           send_frames(link, held_at(link, 0)->sections, held_at(link, 0)->tag)) {
        free_held(link, held_at(link, 0));
        ring_pop(&link->out.held);
    }
    outgoing_pass_credit(link);
}

void outgoing_resume(struct amqp10_session *session)
{
    LIST_FOR_EACH (at, &session->links) {
        struct amqp10_link *link = LINK_OF(at, in_session);
        if (link->is_outgoing && link->out.held.count > 0)
            send_held(link);
    }
    update_gate(session);
}

void outgoing_resume_all(struct amqp10_conn *conn)
{
    LIST_FOR_EACH (at, &conn->sessions) {
        struct amqp10_session *session = SESSION_OF(at, in_conn);
        if (session->state == SESSION_BEGUN && session->window > 0 &&
            (session->core.gate & GATE_FLOW_STOPPED))
            outgoing_resume(session);
    }
}

/* ---- from the queue ---- */

void outgoing_on_filter_pause_end(struct timer *timer)
{
    struct amqp10_conn *conn = CONN_OF(timer, filter_budget.pause);

    conn->filter_budget.is_spent = false;
    outgoing_resume_all(conn);
    amqp10_tidy_later(conn);
}

static void charge_filter(struct amqp10_session *session, uint64_t ns)
{
    struct filter_budget *budget = &session->conn->filter_budget;
    struct shard *shard = session->core.broker->shard;

    budget->used_ns = ns + (budget->turn_ms == shard->now_ms ? budget->used_ns : 0);
    budget->turn_ms = shard->now_ms;
    if (budget->used_ns < FILTER_NS_PER_TURN)
        return;
    budget->is_spent = true;
    timer_start(&shard->timers, &budget->pause, shard->now_ms + 1);
    update_gate(session);
}

static bool passes_filter(const struct amqp10_link *link, struct str encoded)
{
    uint64_t start_ns = clock_mono_ns();
    struct amqp10_sections sections;
    bool passes = amqp10_sections_parse(encoded, &sections) == 0 &&
                  filter_matches(&link->out.filter, &sections, clock_wall_ms());

    charge_filter(link->session, clock_mono_ns() - start_ns);
    return passes;
}

/* A direct reply has no queue to wait in. */
static bool drops_reply(const struct amqp10_link *link)
{
    return link->out.held.count >= MIN(link->credit, REPLIES_HELD_MAX) ||
           link->conn->client.stream.out_bytes > CONN_OUTPUT_STOP;
}

void outgoing_deliver(struct subscription *subscription, struct message *message, uint64_t tag)
{
    struct amqp10_link *link = link_of(subscription);
    size_t room = amqp10_sections_max(message);
    uint8_t on_stack[ENGINE_PIECE_MAX];
    struct writer w;

    if (link->node == NODE_REPLIES && drops_reply(link))
        return;
    places_use_credit(subscription);
    w = writer_of(room > sizeof on_stack ? mem_alloc(room) : on_stack, room);
    amqp10_write_sections(&w, message, AMQP10_TO_DELIVER);
    BUG_ON(w.failed, "the sections of a message outgrew %zu bytes", room);
    if (!filter_is_set(&link->out.filter) || passes_filter(link, writer_text(&w)))
        outgoing_send(link, writer_text(&w), tag);
    else
        ack_later(link, tag);
    if (room > sizeof on_stack)
        mem_free(w.start);
}
