/* SPDX-License-Identifier: Apache-2.0 */
/* Sessions: begin and end, and the way of a frame to its link. */
#include "proto/amqp10/link.h"

#include "base/mem.h"
#include "broker/limits/entry.h"
#include "broker/session/places.h"

#include <stdio.h>

/* What a new session or link counts towards CONN_WORK_MAX. */
#define ENDPOINT_WORK 256U

/* ---- the end ---- */

enum handled amqp10_session_fail(struct amqp10_session *session, const char *condition,
                                 const char *text)
{
    struct amqp10_conn *conn = session->conn;

    if (session->state != SESSION_BEGUN)
        return DONE;
    client_log(&conn->client, LOG_WARN, "session %u (listed as channel %u) ends with %s: %s",
               session->channel, session->channel + 1U, condition, text);
    session->state = SESSION_ENDING;
    session_set_gate(&session->core, GATE_CLOSING, true);
    engine_end(conn->engine, session->in_engine, &(struct amqp10_error){condition, text});
    conn->has_ending_session = true;
    amqp10_tidy_later(conn);
    return DONE;
}

static void on_ack_timeout(struct session *core, uint64_t timeout_ms)
{
    char text[128];

    snprintf(text, sizeof text, "a delivery was not settled within %llu ms (consumer_timeout)",
             (unsigned long long)timeout_ms);
    amqp10_session_fail(SESSION_OF(core, core), "amqp:precondition-failed", text);
}

/* The end of a session raises the delivery count of its unsettled messages. Those that the client never saw return first,
 * so that their count stays. */
static void give_back_unsent(struct amqp10_session *session)
{
    LIST_FOR_EACH_SAFE (at, &session->holders) {
        struct amqp10_link *link = LINK_OF(at, out.holder);
        outgoing_give_back(link, link->out.sent_bytes > 0);
    }
}

void amqp10_session_release(struct amqp10_session *session)
{
    if (session->state == SESSION_RELEASED)
        return;
    session_set_gate(&session->core, GATE_CLOSING, true);
    give_back_unsent(session);
    session->state = SESSION_RELEASED;
    client_close_session(&session->conn->client, &session->core);
    LIST_FOR_EACH (at, &session->links) {
        struct amqp10_link *link = LINK_OF(at, in_session);
        if (link->is_outgoing)
            link->out.subscription = NULL;
        amqp10_link_delete_queue(link);
    }
}

void amqp10_session_free(struct amqp10_session *session)
{
    LIST_FOR_EACH_SAFE (at, &session->links)
        amqp10_link_free(LINK_OF(at, in_session));
    list_remove(&session->in_conn);
    (void)id_map_remove(&session->conn->by_channel, session->channel);
    catalog_watch_stop(&session->targets);
    unsettled_fini(&session->unsettled);
    mem_free(session->by_handle);
    mem_free(session->unconfirmed.items);
    id_map_free_values(&session->full_queues);
    mem_free(session);
}

static enum handled on_end(struct amqp10_session *session, const struct frame *end)
{
    struct amqp10_conn *conn = session->conn;

    if (session->state != SESSION_RELEASED) {
        amqp10_session_release(session);
        return AGAIN;
    }
    engine_ended(conn->engine, session->in_engine, end);
    amqp10_session_free(session);
    return DONE;
}

/* ---- the beginning ---- */

static const struct session_events events = {
    .deliver = outgoing_deliver,
    .confirm = incoming_on_confirm,
    .overflowed = incoming_on_overflow,
    .cancelled = outgoing_on_cancelled,
    .activity_changed = outgoing_on_activity,
    .timed_out = on_ack_timeout,
    .overdue = outgoing_on_overdue,
    .timed_as = TIMED_AMQP10,
    .describe = amqp10_describe_session,
    .describe_links = amqp10_describe_links,
    .is_channel_less = true,
};

static enum handled on_begin(struct amqp10_conn *conn, const struct frame *begin)
{
    struct amqp10_session *session;

    conn->client.broker->work += ENDPOINT_WORK;
    session = mem_alloc(sizeof *session);
    *session = (struct amqp10_session){
        .conn = conn,
        .channel = begin->channel,
        .next_incoming = frame_number(begin, BEGIN_NEXT_OUTGOING),
        .window = frame_number(begin, BEGIN_INCOMING_WINDOW),
        .remote_outgoing_window = frame_number(begin, BEGIN_OUTGOING_WINDOW),
        .unsettled.counted_bytes = &conn->client.broker->other_bytes,
        .first_unconfirmed = 1,
    };
    session->in_engine = engine_begin(conn->engine, begin, &session->own_channel);
    if (!session->in_engine) {
        mem_free(session);
        return DONE;
    }
    list_init(&session->links);
    list_init(&session->holders);
    list_init(&session->targets.link);
    list_push_back(&conn->sessions, &session->in_conn);
    id_map_add(&conn->by_channel, session->channel, session);
    client_open_session(&conn->client, &session->core, &events);
    places_set_limit(&session->core, 0);
    amqp10_send_begin(session);
    return DONE;
}

/* ---- frames ---- */

static struct amqp10_session *find_session(const struct amqp10_conn *conn, uint16_t channel)
{
    return id_map_find(&conn->by_channel, channel);
}

static struct amqp10_link *find_link(const struct amqp10_session *session, uint32_t handle)
{
    return handle < session->handle_room ? session->by_handle[handle] : NULL;
}

bool amqp10_is_publish(const struct amqp10_conn *conn, const struct frame *frame)
{
    const struct amqp10_session *session = find_session(conn, frame->channel);
    const struct amqp10_link *link;

    if (frame->fields.kind != AMQP10_TRANSFER || !session || session->state != SESSION_BEGUN)
        return false;
    link = find_link(session, frame_number(frame, TRANSFER_HANDLE));
    return link && link->node != NODE_MANAGEMENT;
}

static enum handled fail_handle(struct amqp10_session *session)
{
    return amqp10_session_fail(session, "amqp:session:unattached-handle",
                               "no link has this handle");
}

static enum handled on_attach(struct amqp10_session *session, const struct frame *attach)
{
    struct amqp10_link *link = find_link(session, frame_number(attach, ATTACH_HANDLE));
    struct amqp10_conn *conn = session->conn;

    if (!conn->is_repeated) {
        if (link)
            return amqp10_session_fail(session, "amqp:session:handle-in-use",
                                       "another link has this handle");
        if (frame_number(attach, ATTACH_HANDLE) >= conn->settings->links_max)
            return amqp10_fail(conn, "amqp:connection:framing-error",
                               "a link's handle exceeds handle-max (link_max_per_session)");
        link = amqp10_link_new(session, attach);
        conn->client.broker->work += ENDPOINT_WORK;
    }
    return link && link->state == LINK_ATTACHING ? amqp10_on_attach(link, attach) : DONE;
}

static enum handled on_flow(struct amqp10_session *session, const struct frame *flow)
{
    struct amqp10_link *link = NULL;

    if (frame_has(flow, FLOW_HANDLE) &&
        !(link = find_link(session, frame_number(flow, FLOW_HANDLE))))
        return fail_handle(session);
    session->window =
        allowance_left(frame_number(flow, FLOW_INCOMING_WINDOW),
                       frame_number(flow, FLOW_NEXT_INCOMING), session->next_outgoing);
    session->remote_outgoing_window = frame_number(flow, FLOW_OUTGOING_WINDOW);
    if (link && link->state == LINK_ATTACHED)
        (link->is_outgoing ? outgoing_on_flow : incoming_on_flow)(link, flow);
    else if (frame_number(flow, FLOW_ECHO))
        amqp10_send_state(session, NULL, NULL);
    outgoing_resume(session);
    return DONE;
}

static enum handled on_frame(struct amqp10_session *session, const struct frame *frame)
{
    struct amqp10_link *link;

    switch (frame->fields.kind) {
    case AMQP10_TRANSFER:
        link = find_link(session, frame_number(frame, TRANSFER_HANDLE));
        return link && !link->is_outgoing ? incoming_on_transfer(link, frame)
                                          : fail_handle(session);
    case AMQP10_DETACH:
        link = find_link(session, frame_number(frame, DETACH_HANDLE));
        return link ? amqp10_on_detach(link, frame) : fail_handle(session);
    case AMQP10_DISPOSITION:
        return outgoing_on_disposition(session, frame);
    case AMQP10_FLOW:
        return on_flow(session, frame);
    default:
        return on_attach(session, frame);
    }
}

enum handled amqp10_on_session_frame(struct amqp10_conn *conn, const struct frame *frame)
{
    struct amqp10_session *session = find_session(conn, frame->channel);

    if (frame->fields.kind == AMQP10_BEGIN)
        return session ? amqp10_fail(conn, "amqp:illegal-state", "another session has this channel")
                       : on_begin(conn, frame);
    if (!session)
        return amqp10_fail(conn, "amqp:illegal-state", "no session has this channel");
    if (frame->fields.kind == AMQP10_END)
        return on_end(session, frame);
    return session->state == SESSION_BEGUN ? on_frame(session, frame) : DONE;
}
