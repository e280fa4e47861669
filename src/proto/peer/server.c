/* SPDX-License-Identifier: Apache-2.0 */
/* Messages, settles and places of another node's sessions, handed on to the queues of this one. */
#include "proto/peer/server.h"

#include "base/log.h"
#include "base/mem.h"
#include "broker/limits/disk_budget.h"
#include "broker/limits/link_memory.h"
#include "broker/ops/transaction.h"
#include "broker/exchange/dead_letter.h"
#include "broker/exchange/exchange_memory.h"
#include "broker/ops/session_close.h"
#include "broker/session/deliver.h"
#include "broker/session/mail.h"
#include "broker/session/places.h"
#include "broker/state/drops.h"
#include "broker/state/usage.h"
#include "io/tls.h"
#include "proto/peer/client.h"
#include "proto/peer/full_shares.h"
#include "proto/peer/usage_reports.h"
#include "broker/session/byte_window.h"
#include "broker/state/memory_use.h"
#include "broker/limits/unread_output.h"

#include <unistd.h>

static struct peer_server *server_of(struct session *session)
{
    return CONTAINER_OF(session, struct peer_server, session);
}

static uint32_t number_of(const struct subscription *subscription)
{
    return *(const uint32_t *)subscription->context;
}

uint32_t server_origin(const struct subscription *subscription, uint32_t *number)
{
    *number = number_of(subscription);
    return server_of(subscription->session)->home;
}

/* ---- what the broker calls for its session ---- */

/* Returns the lane of a delivery in the top byte. The consumer's node orders the dead letters of one nack by it. */
static uint64_t lane_bits(const struct subscription *subscription, const struct message *message,
                          uint64_t tag)
{
    struct ledger_run delivery;

    if (LIKELY(!(load_u16(message_properties(message).data) & CONTENT_HAS_PRIORITY)) ||
        subscription->queue.type != QUEUE_CLASSIC ||
        server_of(subscription->session)->wire.version < PEER_VERSION_0_12 ||
        !ledger_find(&subscription->session->ledger, tag, &delivery))
        return 0;
    return delivery.position & ~LANE_REST;
}

static HOT void on_deliver(struct subscription *subscription, struct message *message, uint64_t tag)
{
    struct peer_link *wire = &server_of(subscription->session)->wire;
    bool is_named = subscription->delivered.epoch != 0 && wire->version >= PEER_VERSION_0_12;
    enum peer_frame type = is_named ? PEER_DELIVER_NAMED : PEER_DELIVER;
    /* MQTT tells a subscriber how much time the message has left. */
    uint64_t left_ms = peer_time_left(message, wire->stream.shard->now_ms);
    uint8_t head[12 + PEER_NAME_BYTES];
    struct writer name = writer_of(head + 12, PEER_NAME_BYTES);

    store_u32(head, number_of(subscription));
    store_u64(head + 4, tag | lane_bits(subscription, message, tag));
    if (is_named)
        peer_name_write(&name, subscription->delivered);
    if (UNLIKELY(link_message_is_large(message)))
        repeat_sender_send(&server_of(subscription->session)->repeats, type,
                           str_of(head, 12 + writer_len(&name)), message, left_ms);
    else
        link_send_message(wire, type, str_of(head, 12 + writer_len(&name)), message, left_ms);
}

static void on_confirm(struct session *session, uint64_t tag, enum confirm_answer answer)
{
    link_send_note(&server_of(session)->wire, PEER_CONFIRM,
                   &(struct peer_note){.how = (uint8_t)answer, .number = tag});
}

static void on_overflowed(struct session *session, uint64_t tag, struct str queue)
{
    struct peer_link *link = &server_of(session)->wire;
    uint8_t frame[PEER_FRAME_HEADER + sizeof tag + 1 + UINT8_MAX];
    struct writer w = writer_of(frame, sizeof frame);

    peer_frame_begin(&w, PEER_OVERFLOW, sizeof tag + 1 + queue.len);
    writer_u64(&w, tag);
    writer_shortstr(&w, queue);
    if (!w.failed && link_is_open(link) && link->version >= PEER_VERSION_OUTCOMES)
        stream_write(&link->stream, frame, writer_len(&w));
}

static void on_relay_names(struct session *session, const struct delivery_name *names,
                           uint32_t count)
{
    struct peer_link *link = &server_of(session)->wire;

    while (count > 0 && link_is_open(link) && link->version >= PEER_VERSION_0_12) {
        uint32_t in_frame = MIN(count, PEER_PIECE_MAX / PEER_NAMES_ENTRY_BYTES);
        size_t bytes = (size_t)in_frame * PEER_NAMES_ENTRY_BYTES;
        uint8_t *frame = mem_alloc(PEER_FRAME_HEADER + bytes);
        struct writer w = writer_of(frame, PEER_FRAME_HEADER + bytes);

        peer_frame_begin(&w, PEER_NAMES, bytes);
        for (count -= in_frame; in_frame > 0; in_frame--, names++)
            peer_named_delivery_write(&w, (struct peer_named_delivery){names->id, names->sequence});
        stream_write(&link->stream, frame, writer_len(&w));
        mem_free(frame);
    }
}

static void tell(struct subscription *subscription, enum peer_frame type, uint32_t count)
{
    link_send_note(&server_of(subscription->session)->wire, type,
                   &(struct peer_note){.consumer = number_of(subscription), .count = count});
}

static void on_cancelled(struct subscription *subscription)
{
    server_of(subscription->session)->consumers[number_of(subscription)] = NULL;
    tell(subscription, PEER_CANCELLED, 0);
}

static void on_asked(struct subscription *subscription)
{
    if (list_is_linked(&subscription->awaited) &&
        server_of(subscription->session)->wire.version < PEER_VERSION_0_12)
        places_decline(subscription);
    tell(subscription, PEER_ASK, list_is_linked(&subscription->awaited));
}

static void on_returned(struct subscription *subscription, uint32_t places)
{
    tell(subscription, PEER_RETURN, places);
}

/* An older node cannot answer, so only places limit what it gets. */
static void on_pinged(struct subscription *subscription, struct byte_ping ping)
{
    struct peer_server *server = server_of(subscription->session);

    transit_add(&server->transit, &server->wire, ping);
    if (ping.steps == 0)
        return;
    if (server->wire.version >= PEER_VERSION_0_12)
        tell(subscription, PEER_PING, ping.steps);
    else
        byte_window_answer(subscription, ping.steps);
}

void server_tell_activity(struct subscription *subscription)
{
    uint32_t since =
        subscription->queue.type == QUEUE_QUORUM ? PEER_VERSION_OUTCOMES : PEER_VERSION_0_12;

    if (subscription->activity != ACTIVITY_UNKNOWN &&
        server_of(subscription->session)->wire.version >= since)
        tell(subscription, PEER_ACTIVITY, subscription->activity == ACTIVITY_ACTIVE);
}

static const struct session_events session_events = {
    .deliver = on_deliver,
    .confirm = on_confirm,
    .overflowed = on_overflowed,
    .cancelled = on_cancelled,
    .activity_changed = server_tell_activity,
    .asked = on_asked,
    .returned = on_returned,
    .pinged = on_pinged,
    .relay_names = on_relay_names,
};

/* ---- frames ---- */

static enum link_progress on_settle(struct peer_server *server, const struct peer_note *note)
{
    if (note->how >= QUEUE_SETTLE_UNREACHABLE || note->how == QUEUE_SETTLE_OVERTAKEN ||
        note->how == QUEUE_SETTLE_DEAD || note->number == 0 ||
        note->number > server->session.next_tag ||
        note->count > server->session.next_tag - note->number + 1)
        return LINK_BROKEN;
    session_settle_range(&server->session, note->number, note->count,
                         (enum queue_settle_how)note->how);
    return LINK_TAKEN;
}

static void on_settled_safely(struct operation *operation, struct broker_shard *here)
{
    struct session *session = CONTAINER_OF(operation, struct barrier, operation)->session;
    uint64_t *seq = operation->context;

    (void)here;
    session_answered(session, *seq, 1, operation->refusal.code != REFUSAL_NONE);
    mem_free(seq);
    server_question_done(server_of(session));
}

/* Of a client's transaction. It becomes a transaction here, which ends when the log and all copies have it. */
static enum link_progress on_settle_safely(struct peer_server *server, const struct peer_note *note)
{
    struct session *session = &server->session;
    uint64_t *seq = mem_alloc(sizeof *seq);
    struct barrier barrier = {.operation = {.done = on_settled_safely, .context = seq},
                              .session = session};
    enum link_progress progress;

    *seq = confirms_add(&session->confirms, 1);
    server->questions++;
    transaction_begin(session);
    progress = on_settle(server, note);
    transaction_end(session, &barrier);
    barrier_start(session->broker, &barrier);
    return progress;
}

static enum link_progress on_reply(struct peer_server *server, struct cursor *in, bool names_vhost)
{
    struct broker_shard *here = server->links->here;
    struct reply_address to = {.home = server->node->home};
    struct peer_message read;
    struct message message;

    if (names_vhost)
        to.sender_vhost = cursor_u32(in);
    to.session.shard = cursor_u16(in);
    to.session.slot = cursor_u32(in);
    to.session.generation = cursor_u32(in);
    to.token = cursor_u64(in);
    if (peer_message_read(in, &read) != 0 || link_take_message(&server->wire, &read, &message) != 0)
        return LINK_BROKEN;
    /* A client has written the address, so a wrong one is no fault of the other node. */
    if (to.session.shard < server->node->settings.shards) {
        mail_reply(here, to.session.shard, &to, &message);
    } else {
        drops_note(server->node, DROP_DIRECT_REPLY, STR(""), STR("the requester has gone"));
        message_unref(here->shard, &here->queues.descriptors, &message);
    }
    return LINK_TAKEN;
}

static enum link_progress on_note(struct peer_server *server, enum peer_frame type,
                                  struct cursor *in)
{
    struct subscription *consumer = NULL;
    struct peer_note note;

    if (peer_note_read(in, &note) != 0)
        return LINK_BROKEN;
    if (type == PEER_SETTLE)
        return on_settle(server, &note);
    if (type == PEER_TARGET)
        return server_on_target(server, note.number);
    if (type == PEER_SETTLE_SAFELY)
        return on_settle_safely(server, &note);
    if (type == PEER_PLACE)
        server->place = note.number;
    if (type == PEER_SEEN)
        peer_has_seen(server->node, server->home, note.number);
    if (type == PEER_EPHEMERAL_SEEN) {
        ephemeral_links_take_note(server, &note);
        return LINK_TAKEN;
    }
    if (type == PEER_ABSENT) {
        absence_take_report(server->links, server->home, note.consumer, note.how != 0);
        return LINK_TAKEN;
    }
    if (type == PEER_EPHEMERAL_COPY) {
        ephemeral_copies_answer(server, note.consumer);
        return LINK_TAKEN;
    }
    if (note.consumer < server->consumer_capacity)
        consumer = server->consumers[note.consumer];
    if (type == PEER_LEND && consumer)
        places_relay(consumer, note.count, note.how != 0);
    if (type == PEER_RECALL && consumer)
        places_relay_recall(consumer);
    if (type == PEER_DECLINE && consumer)
        places_decline(consumer);
    if (type == PEER_PING && consumer)
        byte_window_answer(consumer, note.count);
    return type == PEER_PLACE || type == PEER_SEEN || type == PEER_LEND || type == PEER_RECALL ||
                   type == PEER_DECLINE || type == PEER_PING
               ? LINK_TAKEN
               : LINK_BROKEN;
}

static HOT enum link_progress on_frame(struct peer_link *link, enum peer_frame type,
                                       struct cursor *in)
{
    struct peer_server *server = CONTAINER_OF(link, struct peer_server, wire);

    if (type == PEER_PUBLISH || type == PEER_PUBLISH_SAFELY || type == PEER_PUBLISH_NUMBERED)
        return server_on_publish(server, in, type);
    if (type == PEER_REPLICA)
        return replication_on_order(server, in);
    if (type == PEER_QUESTION)
        return server_on_question(server, in);
    if (type == PEER_REPLY || type == PEER_REPLY_FROM)
        return on_reply(server, in, type == PEER_REPLY_FROM);
    if (type == PEER_USAGE)
        return usage_report_take(link, in);
    if (type == PEER_FULL_SHARE)
        return full_shares_take(server, in);
    return on_note(server, type, in);
}

/* Adds the link's unsent bytes to the node's total of unread output, so that a slow node pauses deliveries as a slow
 * client does (broker/limits/unread_output.h). */
static void count_output(struct peer_server *server, uint64_t bytes)
{
    uint64_t excess_bytes = bytes - MIN(bytes, (uint64_t)BYTE_WINDOW_STEP);

    if (excess_bytes != server->excess_output_bytes)
        memory_use_recount_output(server->node, server->excess_output_bytes, excess_bytes);
    server->excess_output_bytes = excess_bytes;
}

/* ---- the end ---- */

static void end_call(struct deferred *work, struct shard *shard)
{
    (void)shard;
    call_end(&CONTAINER_OF(work, struct peer_server, deferred)->call, 0);
}

/* Events of this turn may still name the socket's handler. */
static void on_closed(struct broker_shard *here, void *context)
{
    struct peer_server *server = context;

    list_remove(&server->link);
    shard_defer(here->shard, &server->deferred, end_call);
}

static void end_when_answered(struct peer_server *server)
{
    if (server->is_ending && server->questions == 0 && !server->session.is_closing)
        session_close(&server->session, on_closed, server);
}

void server_question_done(struct peer_server *server)
{
    server->questions--;
    end_when_answered(server);
}

static void on_lost(struct peer_link *link)
{
    struct peer_server *server = CONTAINER_OF(link, struct peer_server, wire);

    server->is_ending = true;
    count_output(server, 0);
    transit_clear(&server->transit);
    repeat_sender_clear(&server->repeats);
    replication_clear_shelf(server);
    usage_forget(server->node->usage, link);
    full_shares_forget(server);
    handshake_end(&server->handshake);
    if (link->is_greeted) /* a stranger must not pass for the node with home 0 */
        peer_has_seen(server->node, server->home, UINT64_MAX);
    end_when_answered(server);
}

void server_ended(struct call *call)
{
    struct peer_server *server = CONTAINER_OF(call, struct peer_server, call);

    if (server->fd >= 0)
        close(server->fd);
    mem_free(server->consumers);
    mem_free(server->targets.items);
    mem_free(server);
}

/* ---- the beginning ---- */

/* A node that opens a new link has given up its older ones, though they may still look open here. */
static void close_older_links(struct peer_server *server)
{
    LIST_FOR_EACH_SAFE (link, &server->links->servers) {
        struct peer_server *other = CONTAINER_OF(link, struct peer_server, link);
        if (other != server && other->wire.is_greeted && other->home == server->home)
            link_close(&other->wire, "the remote node has opened a new connection");
    }
}

static enum link_progress on_greeted(struct peer_link *link, const struct peer_hello *hello)
{
    struct peer_server *server = CONTAINER_OF(link, struct peer_server, wire);

    log_info("accepted a connection from a remote node", "node='%.*s'", STR_ARG(hello->name));
    handshake_end(&server->handshake);
    server->home = hello->home;
    close_older_links(server);
    client_hurry(server->links, hello->home);
    ephemeral_links_send_set(server);
    return LINK_TAKEN;
}

static const struct link_end server_end = {
    .greeted = on_greeted,
    .frame = on_frame,
    .lost = on_lost,
};

void server_begin(struct call *call, struct shard *shard)
{
    struct peer_server *server = CONTAINER_OF(call, struct peer_server, call);
    struct broker_shard *here = broker_of(shard);
    struct transport *transport;
    int fd = server->fd;

    server->links = links_of(here);
    transport = shard->stopping ? NULL : tls_transport_to_peer(server->links->tls, false);
    if (!transport) {
        call_end(call, 0);
        return;
    }
    server->fd = -1;
    repeat_sender_init(&server->repeats, &server->wire);
    session_open(&server->session, here, NULL, NULL, NULL, &session_events);
    places_set_limit(&server->session, 0);
    server->session.gate = GATE_RELAYING;
    list_push_back(&server->links->servers, &server->link);
    handshake_begin(&server->handshake, &server->links->handshakes, &server->wire, fd);
    if (link_open(&server->wire, server->links, fd, transport, &server_end) != 0)
        on_lost(&server->wire);
}

/* ---- each turn ---- */

/* Full mailboxes are another matter: they are empty again in a turn or two, and until then nothing more is read. */
static uint32_t state_of(const struct peer_server *server)
{
    uint32_t alarms = node_alarms(server->node);
    bool is_behind = dead_letters_are_behind(&server->session) ||
                     memories_are_behind(&server->session) || disk_budget_is_outrun(server->node);
    bool has_excess = server->wire.version >= PEER_VERSION_0_12 &&
                      unread_output_own_pause(server->node) != PAUSE_NONE;
    bool exempts_links = (alarms & ALARM_MEMORY) && server->wire.version >= PEER_VERSION_0_12 &&
                         link_memory_alarms(server->node, ALARM_MEMORY) == 0;
    bool is_tight =
        server->wire.version >= PEER_VERSION_0_12 && disk_budget_reports_tight(server->node);

    return (alarms & ALARM_MEMORY ? PEER_LOW_MEMORY : 0U) |
           (alarms & ALARMS_OF_DISK ? PEER_LOW_DISK : 0U) | (is_behind ? PEER_IS_BEHIND : 0U) |
           (has_excess ? PEER_EXCESS_OUTPUT : 0U) | (exempts_links ? PEER_EXEMPTS_LINKS : 0U) |
           (is_tight ? PEER_TIGHT_DISK : 0U);
}

static void look_at(struct peer_server *server)
{
    struct peer_link *wire = &server->wire;
    uint32_t room = disk_budget_report(server->node);
    uint32_t state;

    if (!link_is_open(wire) || !wire->is_greeted)
        return;
    count_output(server, wire->stream.out_bytes);
    transit_review(&server->transit, &wire->stream);
    repeat_sender_expire(&server->repeats);
    state = state_of(server);
    if (state != server->state || room != server->room)
        link_send_note(wire, PEER_STATE, &(struct peer_note){.how = (uint8_t)state, .count = room});
    server->state = state;
    server->room = room;
    if (session_fills_rings(&server->session)) {
        stream_pause(&wire->stream);
        shard_poke(wire->stream.shard); /* nobody tells when there is room again */
    } else if (wire->stream.is_paused) {
        link_go_on(wire);
    }
}

void servers_look(struct peer_links *links)
{
    LIST_FOR_EACH_SAFE (link, &links->servers)
        look_at(CONTAINER_OF(link, struct peer_server, link));
}

/* If the announcement is lost, the other node treats the stop as a crash (absence.h). */
static void stop(struct peer_server *server)
{
    struct peer_link *wire = &server->wire;

    if (link_is_open(wire) && wire->is_greeted && wire->version >= PEER_VERSION_0_12) {
        link_send_note(wire, PEER_STATE, &(struct peer_note){.how = PEER_STOPS});
        stream_send(&wire->stream);
    }
    link_close(wire, NULL);
}

void servers_stop(struct peer_links *links)
{
    LIST_FOR_EACH_SAFE (link, &links->servers)
        stop(CONTAINER_OF(link, struct peer_server, link));
}
