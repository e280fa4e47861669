/* SPDX-License-Identifier: Apache-2.0 */
/* Deliveries become transfers. A link holds those for which it has no credit or window. */
#include "proto/amqp10/link.h"

#include "base/mem.h"
#include "broker/exchange/interceptors.h"
#include "broker/session/places.h"
#include "broker/state/drops.h"
#include "core/amqp10/convert.h"
#include "core/amqp10/data_sections.h"

#define REPLIES_HELD_MAX 256U
#define ON_STACK_BYTES 16384U
/* A body from this size on is sent from where it lies. Shorter runs of it are copied: one send takes only 64 runs. */
#define BY_REFERENCE_FROM (16U * 1024U)
#define COPY_BELOW 2048U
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

void outgoing_on_activity(struct subscription *subscription)
{
    outgoing_tell_activity(link_of(subscription));
}

void outgoing_on_cancelled(struct subscription *subscription)
{
    struct amqp10_link *link = link_of(subscription);

    link->out.subscription = NULL;
    amqp10_link_fail(link, "amqp:resource-deleted", "the queue was deleted, or its node is down");
}

/* As in RabbitMQ, the client is told `released`, and has to settle the delivery. One that is not sent whole by now is
 * stuck behind the session's window, so the session ends. */
enum late_answer outgoing_on_overdue(struct session *core, struct subscription *subscription,
                                     const struct ledger_run *delivery)
{
    struct amqp10_link *link = subscription && subscription->context ? link_of(subscription) : NULL;
    struct disposition released = {.count = 1, .outcome = OUTCOME_RELEASED, .is_unsettled = true};
    struct amqp10_session *session = SESSION_OF(core, core);

    if (!link || !amqp10_link_is_up(link))
        return LATE_RETURN;
    if (!unsettled_find(&session->unsettled, delivery->tag, &released.first) ||
        (link->out.sent_bytes > 0 && link->out.id == released.first))
        return LATE_CLOSE;
    *RING_PUSH(&link->out.overdue, uint64_t) = delivery->tag;
    session->has_overdue = true;
    outgoing_pass_credit(link);
    amqp10_send_disposition(session, &released);
    return LATE_RETURN;
}

/* ---- held messages ---- */

static struct held *held_at(const struct amqp10_link *link, uint32_t i)
{
    return RING_AT(&link->out.held, struct held, i);
}

/* A message that is half sent goes on first: few clients expect the frames of two links mixed. */
static void join_holders(struct amqp10_link *link)
{
    if (link->out.sent_bytes > 0)
        list_push_front(&link->session->holders, &link->out.holder);
    else
        list_push_back(&link->session->holders, &link->out.holder);
}

static void hold(struct amqp10_link *link, struct str sections, uint64_t tag)
{
    if (link->out.held.count == 0)
        join_holders(link);
    *RING_PUSH(&link->out.held, struct held) = (struct held){str_dup(sections), tag};
    link->conn->client.broker->other_bytes += sections.len;
    link->out.progress_ms = link->conn->client.broker->shard->now_ms;
    link->conn->client.flow.held_output_bytes += sections.len;
    flow_count_output(&link->conn->client.flow);
}

static void free_held(struct amqp10_link *link, const struct held *held)
{
    link->conn->client.broker->other_bytes -= held->sections.len;
    link->conn->client.flow.held_output_bytes -= held->sections.len;
    flow_count_output(&link->conn->client.flow);
    str_free(held->sections);
}

uint64_t outgoing_stalled_bytes(struct client *client, uint64_t for_ms)
{
    uint64_t bytes = 0;

    LIST_FOR_EACH (session, &CONN_OF(client, client)->sessions) {
        LIST_FOR_EACH (at, &SESSION_OF(session, in_conn)->holders) {
            const struct amqp10_link *link = LINK_OF(at, out.holder);

            if (client->broker->shard->now_ms < link->out.progress_ms + for_ms)
                continue;
            for (uint32_t i = 0; i < link->out.held.count; i++)
                bytes += held_at(link, i)->sections.len;
        }
    }
    return bytes;
}

void outgoing_give_back(struct amqp10_link *link, uint32_t kept)
{
    for (uint32_t i = kept; i < link->out.held.count; i++) {
        const struct held *held = held_at(link, i);
        if (link->session->state != SESSION_RELEASED)
            session_settle_range(&link->session->core, held->tag, 1, QUEUE_SETTLE_RETURN);
        free_held(link, held);
    }
    link->out.held.count = MIN(link->out.held.count, kept);
    if (link->out.held.count == 0)
        list_remove(&link->out.holder);
}

/* ---- sending ---- */

static void ack_later(struct amqp10_link *link, uint64_t tag)
{
    *RING_PUSH(&link->out.acks, uint64_t) = tag;
    amqp10_link_add_chore(link);
}

static enum amqp10_purpose purpose_of(const struct amqp10_link *link)
{
    if (!link->converts_like_plugin)
        return AMQP10_TO_DELIVER;
    if (!link->address.is_v1)
        return AMQP10_TO_DELIVER_LIKE_PLUGIN;
    return link->out.is_stream ? AMQP10_TO_DELIVER_V1_ENTRY : AMQP10_TO_DELIVER_V1;
}

static bool may_send(const struct amqp10_link *link)
{
    return link->session->window > 0 &&
           (link->credit > 0 || link->out.sent_bytes > 0 || outgoing_has_last_copy(link)) &&
           amqp10_link_is_up(link);
}

static void begin_delivery(struct amqp10_link *link, uint64_t tag)
{
    struct unsettled *unsettled = &link->session->unsettled;

    link->credit -= link->credit > 0;
    link->delivery_count++;
    link->out.id = link->mode == SEND_SETTLED ? unsettled_skip(unsettled)
                                              : unsettled_add(unsettled, link->handle, tag);
}

static void end_delivery(struct amqp10_link *link, uint64_t tag)
{
    if (link->mode == SEND_SETTLED && link->out.is_stream)
        ack_later(link, tag);
}

/* From `sent_bytes` on. True: all is sent. */
static bool send_frames(struct amqp10_link *link, struct str sections, uint64_t tag)
{
    bool has_more = true;

    while (has_more && may_send(link)) {
        size_t sent = link->out.sent_bytes;
        size_t len = MIN(sections.len - sent, (size_t)link->conn->piece_max);
        if (sent == 0)
            begin_delivery(link, tag);
        has_more = sent + len < sections.len;
        amqp10_send_transfer(link, str_of(sections.data + sent, len), has_more);
        link->out.sent_bytes = has_more ? sent + len : 0;
    }
    if (!has_more)
        end_delivery(link, tag);
    return !has_more;
}

static void update_gate(struct amqp10_session *session)
{
    bool is_closed = session->window == 0 || session->conn->filter_budget.is_spent;

    if (is_closed != ((session->core.gate & GATE_FLOW_STOPPED) != 0))
        session_set_gate(&session->core, GATE_FLOW_STOPPED, is_closed);
}

static void follow_window(struct amqp10_link *link)
{
    if (link->session->window == 0 && link->out.subscription)
        places_go_last(link->out.subscription);
    update_gate(link->session);
}

void outgoing_send(struct amqp10_link *link, struct str sections, uint64_t tag)
{
    if (sections.len > link->message_max)
        amqp10_link_fail(link, "amqp:link:message-size-exceeded",
                         "a message is larger than the link's max-message-size");
    if (link->out.held.count > 0 || !send_frames(link, sections, tag)) {
        hold(link, sections, tag);
        outgoing_pass_credit(link);
        amqp10_tidy_later(link->conn);
    }
    follow_window(link);
}

static void send_held(struct amqp10_link *link)
{
    uint32_t window = link->session->window;

    while (link->out.held.count > 0 &&
           send_frames(link, held_at(link, 0)->sections, held_at(link, 0)->tag)) {
        free_held(link, held_at(link, 0));
        ring_pop(&link->out.held);
    }
    if (link->session->window != window)
        link->out.progress_ms = link->conn->client.broker->shard->now_ms;
    if (link->out.held.count > 0)
        join_holders(link);
    outgoing_pass_credit(link);
}

void outgoing_resume(struct amqp10_session *session)
{
    struct list holders;
    struct list *at;

    list_take_all(&holders, &session->holders);
    while ((at = list_pop_front(&holders)))
        send_held(LINK_OF(at, out.holder));
    update_gate(session);
}

/* ---- large bodies ---- */

/* Cuts runs of bytes into the transfers of one message. */
struct cutter {
    struct amqp10_link *link;
    size_t left;     /* of the message */
    size_t in_frame; /* of these, the open transfer takes so many */
};

static void cut(struct cutter *cutter, struct str bytes, bool may_borrow)
{
    struct stream *socket = &cutter->link->conn->client.stream;

    while (bytes.len > 0) {
        size_t n;
        if (cutter->in_frame == 0) {
            cutter->in_frame = MIN(cutter->left, (size_t)cutter->link->conn->piece_max);
            (void)amqp10_begin_transfer(cutter->link, cutter->in_frame,
                                        cutter->in_frame < cutter->left);
        }
        n = MIN(bytes.len, cutter->in_frame);
        if (may_borrow && n >= COPY_BELOW)
            stream_write_borrowed(socket, bytes.data, n);
        else
            stream_write(socket, bytes.data, n);
        bytes = str_of(bytes.data + n, bytes.len - n);
        cutter->in_frame -= n;
        cutter->left -= n;
    }
}

static void cut_body(struct cutter *cutter, struct message *message)
{
    struct client *client = &cutter->link->conn->client;
    struct body_reader reader = {.message = message};
    struct block *block;
    struct str part;

    if (message->flags & MESSAGE_CHAINED) {
        for (uint32_t i = 0; i < message->shared->chunk_count; i++) {
            block = message_hold_chunk(client->broker->shard, message, i);
            cut(cutter, str_of(block->data, message->shared->chunks[i].length), true);
            stream_unref_when_sent(&client->stream, block);
        }
        return;
    }
    block = message_hold(client->broker->shard, message);
    while (body_next(&reader, &part))
        cut(cutter, part, true);
    stream_unref_when_sent(&client->stream, block);
}

/* False: nothing was sent, since not all of it can go now. */
static bool send_by_reference(struct amqp10_link *link, struct message *message, uint64_t tag)
{
    struct client *client = &link->conn->client;
    uint8_t head[ON_STACK_BYTES];
    struct writer w = writer_of(head, sizeof head);
    struct amqp10_outgoing outgoing;
    struct cutter cutter = {.link = link};
    struct str footer;

    if (link->out.held.count > 0 || !may_send(link) || client->stream.fd == -1 ||
        amqp10_sections_max(message) - message->body_bytes > sizeof head ||
        amqp10_layout_of(message_properties(message)).len > 0)
        return false;
    outgoing = amqp10_outgoing_of(message, purpose_of(link));
    footer = amqp10_write_head(&w, &outgoing);
    cutter.left = writer_len(&w) + message->body_bytes + footer.len;
    if (cutter.left > link->message_max ||
        cutter.left > (uint64_t)link->session->window * link->conn->piece_max)
        return false;
    begin_delivery(link, tag);
    cut(&cutter, writer_text(&w), false);
    cut_body(&cutter, message);
    cut(&cutter, footer, false);
    flow_note_output(&client->flow, &client->stream);
    end_delivery(link, tag);
    follow_window(link);
    return true;
}

/* ---- from the queue ---- */

void outgoing_on_filter_pause_end(struct timer *timer)
{
    struct amqp10_conn *conn = CONN_OF(timer, filter_budget.pause);

    conn->filter_budget.is_spent = false;
    LIST_FOR_EACH (at, &conn->sessions)
        if (SESSION_OF(at, in_conn)->state == SESSION_BEGUN)
            update_gate(SESSION_OF(at, in_conn));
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
           !flow_make_room_for_output(&link->conn->client.flow);
}

static void send_delivery(struct subscription *subscription, struct message *message, uint64_t tag)
{
    struct amqp10_link *link = link_of(subscription);
    size_t room = amqp10_sections_max(message);
    uint8_t on_stack[ON_STACK_BYTES];
    struct writer w;

    if (link->node == NODE_REPLIES && drops_reply(link)) {
        drops_note(link->conn->client.broker->node, DROP_DIRECT_REPLY,
                   subscription->session->vhost->name,
                   STR("the requester has no credit, or does not read"));
        return;
    }
    places_use_credit(subscription);
    if (UNLIKELY(message->body_bytes >= BY_REFERENCE_FROM) && !filter_is_set(&link->out.filter) &&
        send_by_reference(link, message, tag))
        return;
    w = writer_of(room > sizeof on_stack ? mem_alloc(room) : on_stack, room);
    amqp10_write_sections(&w, message, purpose_of(link));
    BUG_ON(w.failed, "the sections of a message outgrew %zu bytes", room);
    if (!filter_is_set(&link->out.filter) || passes_filter(link, writer_text(&w)))
        outgoing_send(link, writer_text(&w), tag);
    else
        ack_later(link, tag);
    if (room > sizeof on_stack)
        mem_free(w.start);
}

void outgoing_deliver(struct subscription *subscription, struct message *message, uint64_t tag)
{
    if (interceptors_stamp_deliveries(subscription->session->broker))
        interceptors_deliver(subscription, message, tag, send_delivery);
    else
        send_delivery(subscription, message, tag);
}
