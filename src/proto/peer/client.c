/* SPDX-License-Identifier: Apache-2.0 */
/* How a node gets and loses its links to others, and what becomes of all that was on them. */
#include "proto/peer/client.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/limits/alarm.h"
#include "broker/remote/holdings.h"
#include "broker/session/mail.h"
#include "broker/session/overflow.h"
#include "broker/state/peer_versions.h"
#include "broker/state/usage.h"
#include "core/stream/requests.h"
#include "io/tls.h"
#include "io/dial.h"
#include "proto/peer/transactions.h"

#include <errno.h>

#define CONNECT_MS 2000U

/* After a failure it is tried again so soon, and each time later. */
#define PAUSE_MS_MIN 100U
#define PAUSE_MS_FIRST 4U /* after a link that was up: a failover waits for the answer */
#define PAUSE_MS_MAX 2000U

/* Links are looked at each second. After a gap this long, the other node may be about to close them. */
#define STALL_MS 3000U
/* This covers the wait for etcd (broker/metadata/agreed_catch_up.c), after which sessions learn of a lost link. */
#define AWAITED_MS 15000U

/* ---- consumers ---- */

struct far_consumer *far_consumer_find(const struct peer_links *links, struct consumer_ref ref)
{
    struct far_consumer *consumer = slot_table_get(&links->consumers, ref.slot);
    return consumer && consumer->generation == ref.generation ? consumer : NULL;
}

void far_consumer_free(struct peer_links *links, uint32_t number)
{
    mem_free(slot_table_get(&links->consumers, number));
    slot_table_remove(&links->consumers, number);
}

static void cancel_consumers(struct peer_client *client)
{
    struct peer_links *links = client->links;

    for (uint32_t i = 0; i < links->consumers.capacity; i++) {
        struct far_consumer *consumer = slot_table_get(&links->consumers, i);
        if (!consumer || consumer->client != client)
            continue;
        mail_cancelled(links->here, &consumer->owner, STREAM_NONE);
        far_consumer_free(links, i);
    }
}

/* ---- what it says ---- */

static void tell_publisher(void *context, const struct outstanding_publish *publish,
                           bool is_refused)
{
    struct peer_client *client = context;

    if (publish->seq != 0)
        mail_confirm_later(client->links->here, publish->session, publish->seq, is_refused);
    if (UNLIKELY(publish->transaction != NULL))
        far_transaction_answer(client->links, publish->transaction,
                               is_refused && publish->seq == 0);
}

static void tell_of_lost_link(void *client, const struct outstanding_publish *publish,
                              bool is_refused)
{
    tell_publisher(client, publish, is_refused && !skipped_queues_has(client, publish->queue));
}

static enum link_progress on_confirm(struct peer_client *client, const struct peer_note *note)
{
    if (!outstanding_answer(&client->outstanding, note->number, note->how, tell_publisher, client))
        return LINK_BROKEN;
    return LINK_TAKEN;
}

static enum link_progress on_overflow(struct peer_client *client, struct cursor *in)
{
    const struct outstanding_publish *publish =
        outstanding_find(&client->outstanding, cursor_u64(in));
    struct str queue = cursor_shortstr(in);

    if (!publish || !cursor_is_done(in))
        return LINK_BROKEN;
    overflow_tell(client->links->here, publish->session, publish->seq, queue);
    return LINK_TAKEN;
}

/* For a consumer that is gone it returns to its old place. */
static void return_delivery(struct peer_client *client, uint64_t tag)
{
    link_send_note(&client->wire, PEER_SETTLE,
                   &(struct peer_note){.how = QUEUE_SETTLE_RETURN, .count = 1, .number = tag});
}

static HOT enum link_progress on_deliver(struct peer_client *client, struct cursor *in,
                                         bool is_named)
{
    struct peer_links *links = client->links;
    struct broker_shard *here = links->here;
    struct far_consumer *consumer = slot_table_get(&links->consumers, cursor_u32(in));
    uint64_t tag = cursor_u64(in);
    const struct message_name name = is_named ? peer_name_read(in) : (struct message_name){0};
    struct peer_message read;
    struct message message;

    if (peer_message_read(in, &read) != 0 || link_take_message(&client->wire, &read, &message) != 0)
        return LINK_BROKEN;
    client->last = client->base + (tag & LANE_REST);
    if (LIKELY(consumer && consumer->client == client))
        mail_deliver(here, &consumer->owner, &message, client->base + tag, name);
    else
        return_delivery(client, tag & LANE_REST);
    message_unref(here->shard, &here->queues.descriptors, &message);
    return LINK_TAKEN;
}

static enum link_progress on_names(struct peer_client *client, struct cursor *in)
{
    struct ring names = {0};
    struct peer_named_delivery entry = {0};
    bool is_valid;

    do {
        is_valid = peer_named_delivery_read(in, &entry) == 0 && entry.tag <= LANE_REST;
        *RING_PUSH(&names, struct delivery_name) =
            (struct delivery_name){client->base + entry.tag, entry.sequence};
    } while (is_valid && !cursor_is_done(in));
    if (is_valid)
        holdings_take_names(client->links->here, client->home, names.items, names.count);
    mem_free(names.items);
    return is_valid ? LINK_TAKEN : LINK_BROKEN;
}

static void on_state(struct peer_client *client, uint32_t state, uint32_t room)
{
    uint32_t changed = client->state ^ state;

    client->state = state;
    client->room = room;
    client->absence.has_stopped |= (state & PEER_STOPS) != 0;
    peer_set_disk_alarm(client->links->node, client->home, state & PEER_LOW_DISK);
    if (changed & PEER_LOW_MEMORY)
        alarm_log(client->name, ALARM_FAR_MEMORY, state & PEER_LOW_MEMORY);
    if (changed & PEER_LOW_DISK)
        alarm_log(client->name, ALARM_FAR_DISK, state & PEER_LOW_DISK);
    links_look_at_output(client->links);
}

static enum link_progress on_note(struct peer_client *client, enum peer_frame type,
                                  struct cursor *in)
{
    struct peer_links *links = client->links;
    struct far_consumer *consumer;
    struct peer_note note;

    if (peer_note_read(in, &note) != 0)
        return LINK_BROKEN;
    if (type == PEER_CONFIRM)
        return on_confirm(client, &note);
    if (type == PEER_STATE) {
        on_state(client, note.how, note.count);
        return LINK_TAKEN;
    }
    if (type == PEER_KEEP || type == PEER_REPEAT)
        return repeat_receiver_take(&client->repeats, &client->wire, type, note.count);
    if (type == PEER_EPHEMERAL_COPY)
        return ephemeral_copies_take_note(client, &note);
    consumer = slot_table_get(&links->consumers, note.consumer);
    if (!consumer || consumer->client != client)
        return LINK_TAKEN; /* it was cancelled at the same time */
    if (type == PEER_ASK) {
        mail_ask(links->here, &consumer->owner, note.count != 0);
    } else if (type == PEER_RETURN) {
        mail_return(links->here, &consumer->owner, note.count);
    } else if (type == PEER_PING) {
        mail_ping(links->here, &consumer->owner, (struct byte_ping){.steps = note.count});
    } else if (type == PEER_ACTIVITY) {
        mail_activity(links->here, &consumer->owner, note.count != 0);
    } else if (type == PEER_CANCELLED) {
        mail_cancelled(links->here, &consumer->owner, STREAM_NONE);
        far_consumer_free(links, note.consumer);
    } else {
        return LINK_BROKEN;
    }
    return LINK_TAKEN;
}

static HOT enum link_progress on_frame(struct peer_link *link, enum peer_frame type,
                                       struct cursor *in)
{
    struct peer_client *client = CONTAINER_OF(link, struct peer_client, wire);

    if (LIKELY(type == PEER_DELIVER || type == PEER_DELIVER_NAMED))
        return on_deliver(client, in, type == PEER_DELIVER_NAMED);
    if (type == PEER_REPLICA)
        return replication_on_answer(client, in);
    if (type == PEER_ANSWER)
        return question_on_answer(client, in);
    if (type == PEER_OVERFLOW)
        return on_overflow(client, in);
    if (type == PEER_NAMES)
        return on_names(client, in);
    if (type == PEER_EPHEMERAL)
        return ephemeral_links_receive(client, in);
    return on_note(client, type, in);
}

/* ---- up and down ---- */

static void set_up(struct peer_client *client, bool is_up)
{
    client->is_up = is_up;
    peer_set_up(client->links->node, client->home, is_up);
    if (client->links->is_stopping)
        return;
    log_info(is_up ? "remote node is linked: its queues are available here"
                   : "link to a node is down: its queues are unavailable here",
             "node='%.*s'", STR_ARG(client->name));
}

static_assert(PEER_VERSION_OWN == PEER_VERSION_HIGHEST, "a node states the version that it speaks");

static uint32_t version_heard(void *links, uint32_t home)
{
    const struct peer_client *client = client_by_home(links, home);

    return client ? client->version : 0;
}

void clients_note_versions(struct peer_links *links)
{
    peer_versions_update(links->node, version_heard, links);
    peer_versions_update_level(links->node);
}

static enum link_progress on_greeted(struct peer_link *link, const struct peer_hello *hello)
{
    struct peer_client *client = CONTAINER_OF(link, struct peer_client, wire);

    if (hello->home != client->home) {
        log_warn(
            "a different node answers at the address of a cluster node; check host names and ports",
            "expected='%.*s' found='%.*s'", STR_ARG(client->name), STR_ARG(hello->name));
        return LINK_BROKEN;
    }
    mem_free((void *)(uintptr_t)client->name.data);
    client->name = str_dup(hello->name); /* it may have been renamed */
    client->pause_ms = PAUSE_MS_MIN;
    client->place = 0;
    client->seen = 0;
    client->base = client->last;
    client->version = link->version;
    clients_note_versions(client->links);
    client->is_cut_off = false;
    client->absence.has_stopped = client->absence.is_dead = false;
    client->absence.next_early_ms = 0;
    skipped_queues_clear(&client->skipped_queues);
    set_up(client, true);
    replication_set_reach(client, REACH_UP);
    usage_report_all(client->links->node->usage, client->links->here->shard);
    return LINK_TAKEN;
}

static void try_again(struct peer_client *client)
{
    struct timer *timer = &client->links->timer;

    client->dial_ms = client->links->here->shard->now_ms + client->pause_ms;
    client->pause_ms = MIN(2 * client->pause_ms, PAUSE_MS_MAX);
    if (!client->links->is_stopping &&
        (!timer_is_running(timer) || timer->due_ms > client->dial_ms))
        timer_start(&client->links->here->shard->timers, timer, client->dial_ms);
}

/* Detects that this node was frozen. The event loop's cached time may be from before the freeze, so this reads the clock. */
static void notice_stall(struct peer_client *client)
{
    uint64_t now_ms = clock_mono_ms();
    bool has_stalled = client->is_up && now_ms > client->looked_ms + STALL_MS;

    if (has_stalled)
        peer_set_awaited(client->links->node, client->home, now_ms + AWAITED_MS);
    else /* After a stall the end of the link may be unread, so only the next look trusts the link again. */
        peer_set_steady(client->links->node, client->home, now_ms + STALL_MS);
    client->looked_ms = now_ms;
}

/* A node that refuses connections has stopped or crashed, so nobody waits for it. */
static void note_failure(struct peer_client *client, bool is_refusal)
{
    if (is_refusal)
        peer_set_awaited(client->links->node, client->home, 0);
    absence_on_failure(client, is_refusal);
}

static void on_lost(struct peer_link *link)
{
    struct peer_client *client = CONTAINER_OF(link, struct peer_client, wire);

    peer_set_lost_position(client->links->node, client->home, client->last);
    notice_stall(client);
    /* The host of a node that stops or crashes closes the connection. Only silence may be a partition. */
    client->is_cut_off = (client->is_up || client->is_cut_off) && link_is_silent(link);
    replication_set_reach(client, client->is_up ? REACH_UNSURE : REACH_DOWN);
    ephemeral_links_reset(client);
    repeat_receiver_clear(&client->repeats, client->links->here->shard);
    if (client->is_up && client->is_cut_off)
        ephemeral_copies_ask_about(client);
    if (client->is_up) {
        client->pause_ms = PAUSE_MS_FIRST;
        set_up(client, false);
        outstanding_refuse(&client->outstanding, tell_of_lost_link, client);
        questions_refuse(client);
        cancel_consumers(client);
        on_state(client, 0, 0);
    }
    note_failure(client, link->was_turned_away);
    try_again(client);
}

static const struct link_end client_end = {
    .greeted = on_greeted,
    .frame = on_frame,
    .lost = on_lost,
};

/* ---- dialling ---- */

static void on_dialled(void *context, int fd)
{
    struct peer_client *client = context;
    struct transport *transport = NULL;

    client->dial = NULL;
    if (fd == -ECONNREFUSED)
        client->is_cut_off = false;
    if (fd < 0) {
        note_failure(client, fd == -ECONNREFUSED);
        replication_set_reach(client, fd == -ECONNREFUSED ? REACH_GONE : REACH_DOWN);
    }
    if (fd >= 0)
        transport = tls_transport_to_peer(client->links->tls, true);
    if (fd < 0 || !transport ||
        link_open(&client->wire, client->links, fd, transport, &client_end) != 0)
        try_again(client);
}

static void dial(struct peer_client *client, const struct peer_facts *facts)
{
    struct shard *here = client->links->here->shard;

    if (link_is_open(&client->wire) || client->dial || client->links->is_stopping ||
        here->now_ms < client->dial_ms)
        return;
    client->dial =
        dial_start(here, facts->host, facts->port, CONNECT_MS, DESCRIPTOR_OWN, on_dialled, client);
    if (!client->dial)
        try_again(client);
}

/* ---- which nodes there are ---- */

struct peer_client *client_by_home(struct peer_links *links, uint32_t home)
{
    LIST_FOR_EACH (link, &links->clients) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);
        if (client->home == home)
            return client;
    }
    return NULL;
}

struct peer_client *client_by_number(struct peer_links *links, uint32_t number)
{
    struct peer_client **client;

    if (UNLIKELY(number == LEADERLESS_SLOT))
        return NULL;
    client = &links->by_number[number];
    if (LIKELY(*client != NULL))
        return *client;
    *client = client_by_home(links, peer_home(links->node, number));
    if (!*client) { /* it has come just now */
        clients_look(links);
        *client = client_by_home(links, peer_home(links->node, number));
    }
    return *client;
}

static struct peer_client *client_new(struct peer_links *links, const struct peer_facts *facts)
{
    struct peer_client *client = mem_alloc_zero(sizeof *client);

    client->links = links;
    client->name = str_dup(facts->name);
    client->home = facts->home;
    client->pause_ms = PAUSE_MS_MIN;
    client->looked_ms = clock_mono_ms();
    list_push_back(&links->clients, &client->link);
    return client;
}

static uint64_t nodes_generation(const struct peer_links *links)
{
    return settings_generation(catalog_settings(links->node->catalog), SETTING_CLUSTER_NODE);
}

bool clients_are_current(const struct peer_links *links)
{
    return links->nodes_generation == nodes_generation(links);
}

void clients_look(struct peer_links *links)
{
    uint32_t own = links->node->home;
    struct peer_facts facts;
    struct hamt_iter iter;

    links->nodes_generation = nodes_generation(links);
    peers_iter_init(&iter, links->node);
    while (peer_next(&iter, &facts)) {
        struct peer_client *client = client_by_home(links, facts.home);
        if (facts.home == own)
            continue;
        dial(client ? client : client_new(links, &facts), &facts);
    }
    LIST_FOR_EACH (link, &links->clients) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);
        peer_set_up(links->node, client->home,
                    client->is_up); /* it may have had no number before */
        peer_set_disk_alarm(links->node, client->home, client->state & PEER_LOW_DISK);
        notice_stall(client);
        link_look(&client->wire);
        client->has_left = !peer_find(links->node, client->home, &facts);
        if (client->has_left) {
            link_close(&client->wire, "it has left the cluster");
            ephemeral_links_forget(client);
        }
    }
    clients_note_versions(links);
}

void clients_tell_seen(struct peer_links *links)
{
    uint64_t seen = atomic_load(&links->node->catalog_seen);

    LIST_FOR_EACH (link, &links->clients) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);
        if (!client->is_up || client->seen == seen)
            continue;
        client->seen = seen;
        link_send_note(&client->wire, PEER_SEEN, &(struct peer_note){.number = seen});
    }
}

void client_hurry(struct peer_links *links, uint32_t home)
{
    struct peer_client *client = client_by_home(links, home);

    if (!client || client->is_up)
        return;
    client->dial_ms = 0;
    client->pause_ms = PAUSE_MS_MIN;
    clients_look(links);
}

void clients_free(struct peer_links *links)
{
    struct list *link;

    while ((link = list_pop_front(&links->clients))) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);
        if (client->dial)
            dial_give_up(client->dial);
        link_close(&client->wire, NULL);
        skipped_queues_clear(&client->skipped_queues);
        absence_fini(&client->absence);
        outstanding_fini(&client->outstanding);
        mem_free((void *)(uintptr_t)client->name.data);
        mem_free(client);
        /* The close of the next link looks at the clients by number. */
        memset(links->by_number, 0, sizeof links->by_number);
    }
}
