/* SPDX-License-Identifier: Apache-2.0 */
/* The link shard sorts notes by shard, and lets one beat serve all shards of a node.
 *
 * A message that was published to several queues travels once: the receiver keeps it on a *shelf*, and later notes name its place
 * there. Both ends clear the shelf with each beat. */
#include "proto/peer/replication.h"

#include "base/err.h"
#include "base/mem.h"
#include "proto/peer/client.h"
#include "proto/peer/server.h"

/* Each shard sends beats. One in so much time is enough. */
#define BEAT_GAP_MS 100U
#define SHELF_PLACES 4096U

/* ---- to followers ---- */

static void write_note(struct peer_link *link, const struct replica_note *note,
                       const struct peer_shelving *shelving, struct message *message)
{
    uint8_t frame[PEER_FRAME_HEADER + PEER_REPLICA_BYTES];
    struct writer w = writer_of(frame, sizeof frame);

    peer_replica_write(&w, note, shelving);
    if (message)
        link_send_message(link, PEER_REPLICA, str_of(frame + PEER_FRAME_HEADER, PEER_REPLICA_BYTES),
                          message, 0);
    else
        stream_write(&link->stream, frame, sizeof frame);
}

/* A message for several durable queues has one body in the log, whose id names it on all shards. */
static struct peer_shelving shelve(struct peer_client *client, const struct message *message)
{
    uint64_t body = message->flags & MESSAGE_SHARED ? message->shared->body_id : 0;
    uint16_t place = (uint16_t)((body * 0x9E3779B97F4A7C15ULL >> 32) % SHELF_PLACES);
    bool is_there;

    if (LIKELY(body == 0))
        return (struct peer_shelving){SHELF_UNUSED, 0};
    if (!client->shelf)
        client->shelf = mem_alloc_zero(SHELF_PLACES * sizeof *client->shelf);
    is_there = client->shelf[place] == body;
    client->shelf[place] = body;
    return (struct peer_shelving){is_there ? SHELF_TAKE : SHELF_PUT, place};
}

static void forget_shelf(struct peer_client *client)
{
    mem_free(client->shelf);
    client->shelf = NULL;
}

/* What differs from queue to queue goes in the note. */
static void send_message(struct peer_client *client, struct batched_note *item)
{
    struct peer_shelving shelving = shelve(client, &item->message);

    item->note.flags = item->message.flags & PEER_REPLICA_FLAGS;
    item->note.end = peer_time_left(&item->message, client->links->here->shard->now_ms);
    write_note(&client->wire, &item->note, &shelving,
               shelving.how == SHELF_TAKE ? NULL : &item->message);
}

static void send_order(struct peer_client *client, struct batched_note *item)
{
    if (item->note.kind == NOTE_ANNOTATE && client->wire.version < PEER_VERSION_OUTCOMES)
        return; /* it gets them when it comes back from its upgrade */
    if (item->note.kind > NOTE_ANNOTATE && client->wire.version < PEER_VERSION_0_8)
        return; /* no receipts and no history are kept while such a node is in the cluster */
    if (item->note.kind == NOTE_ASK_CLAIMS && client->wire.version < PEER_VERSION_0_12)
        return; /* such a node has joined just now */
    if (note_has_message(&item->note)) {
        send_message(client, item);
        return;
    }
    if ((item->note.kind == NOTE_KEY || item->note.kind == NOTE_PASS_ID) &&
        client->wire.version < PEER_VERSION_0_12)
        return; /* Such a node ignores the arguments that ask for keys. */
    if (item->note.kind == NOTE_HELLO)
        client_tell_place(client);
    if (item->note.kind == NOTE_BEAT) {
        if (item->note.value < client->beat_ms + BEAT_GAP_MS)
            return;
        client->beat_ms = item->note.value;
        forget_shelf(client);
    }
    write_note(&client->wire, &item->note, &(struct peer_shelving){0}, NULL);
}

/* ---- to leaders ---- */

static struct peer_server *find_server(struct peer_links *links, uint32_t node)
{
    LIST_FOR_EACH (link, &links->servers) {
        struct peer_server *server = CONTAINER_OF(link, struct peer_server, link);
        if (server->home == node && server->wire.is_greeted && link_is_open(&server->wire))
            return server;
    }
    return NULL;
}

/* The newest beat that all shards have answered. */
static uint64_t echoed_by_all(const struct peer_server *server)
{
    uint64_t beat = UINT64_MAX;

    for (uint16_t i = 0; i < server->node->settings.shards; i++)
        beat = MIN(beat, server->echoes[i]);
    return beat;
}

static void send_answer(struct peer_server *server, uint16_t shard, struct replica_note *note)
{
    if (note->kind == NOTE_ECHO) {
        uint64_t before = echoed_by_all(server);
        server->echoes[shard] = note->value;
        note->value = echoed_by_all(server);
        if (note->value == before)
            return;
    }
    write_note(&server->wire, note, &(struct peer_shelving){0}, NULL);
}

/* Rule 5 of cluster/replica: what a leader has meant for an older link is dropped, since it would leave a gap. */
HOT void replication_send(struct broker_shard *here, struct note_batch *batch)
{
    struct peer_client *client = client_by_home(links_of(here), batch->node);
    struct peer_server *server = find_server(links_of(here), batch->node);
    bool is_same_link = client && client->reach == REACH_UP && client->link_number == batch->link;

    for (uint32_t i = 0; i < batch->count; i++) {
        struct batched_note *item = &batch->notes[i];
        if (note_has_message(&item->note))
            message_import(&here->queues.descriptors, &item->message);
        if (note_is_from_leader(&item->note) && is_same_link)
            send_order(client, item);
        else if (!note_is_from_leader(&item->note) && server)
            send_answer(server, batch->shard, &item->note);
        if (note_has_message(&item->note))
            message_unref(here->shard, &here->queues.descriptors, &item->message);
    }
    mem_free(batch);
}

/* ---- to this node's shards ---- */

static void flush_shard(struct peer_links *links, uint16_t shard)
{
    if (links->notes[shard])
        replicas_pass_notes(links->here, shard, links->notes[shard]);
    links->notes[shard] = NULL;
}

void replication_flush(struct peer_links *links)
{
    for (uint16_t i = 0; i < links->node->settings.shards; i++)
        flush_shard(links, i);
}

static struct batched_note *pass_on(struct peer_links *links, uint32_t node,
                                    const struct queue_ref *to, const struct replica_note *note)
{
    struct batched_note *item;

    if (links->notes[to->shard] && links->notes[to->shard]->node != node)
        flush_shard(links, to->shard);
    item = note_batch_add(&links->notes[to->shard]);
    links->notes[to->shard]->node = node;
    item->note = *note;
    item->slot = to->slot;
    return item;
}

static void pass_note(struct peer_links *links, uint32_t node, const struct queue_ref *queue,
                      const struct replica_note *note)
{
    bool is_for_all = note->kind == NOTE_BEAT || note->kind == NOTE_ECHO;

    for (uint16_t i = 0; is_for_all && i < links->node->settings.shards; i++)
        (void)pass_on(links, node, &(struct queue_ref){.shard = i}, note);
    if (!is_for_all && queue)
        (void)pass_on(links, node, queue, note);
}

void replication_clear_shelf(struct peer_server *server)
{
    struct broker_shard *here = server->links->here;

    for (uint32_t i = 0; server->shelf && i < SHELF_PLACES; i++)
        if (server->shelf[i].block)
            message_unref(here->shard, &here->queues.descriptors, &server->shelf[i]);
    mem_free(server->shelf);
    server->shelf = NULL;
}

static int read_message(struct peer_server *server, struct cursor *in,
                        const struct peer_shelving *shelving, struct message *out)
{
    struct broker_shard *here = server->links->here;
    struct peer_message read;
    struct message *place;

    if (shelving->how != SHELF_TAKE &&
        (peer_message_read(in, &read) != 0 || link_take_message(&server->wire, &read, out) != 0))
        return ERR_CORRUPT;
    if (LIKELY(shelving->how == SHELF_UNUSED))
        return 0;
    if (!server->shelf)
        server->shelf = mem_alloc_zero(SHELF_PLACES * sizeof *server->shelf);
    place = &server->shelf[shelving->place % SHELF_PLACES];
    if (shelving->how == SHELF_PUT && place->block)
        message_unref(here->shard, &here->queues.descriptors, place);
    if (shelving->how == SHELF_PUT)
        *place = *out;
    if (!place->block)
        return ERR_CORRUPT;
    *out = message_reference(here->shard, place);
    return 0;
}

static void pass_message(struct peer_server *server, const struct queue_ref *queue,
                         const struct replica_note *note, struct message *message)
{
    struct broker_shard *here = server->links->here;

    if (UNLIKELY(!queue)) {
        message_unref(here->shard, &here->queues.descriptors, message);
        return;
    }
    message->flags &= (uint8_t) ~(PEER_REPLICA_FLAGS | MESSAGE_DELAYED);
    message->flags |= note->flags & PEER_REPLICA_FLAGS;
    message->expires_ms = note->end ? here->shard->now_ms + note->end : 0;
    message_export(here->shard, &here->queues.descriptors, message);
    pass_on(server->links, server->home, queue, note)->message = *message;
}

HOT enum link_progress replication_on_order(struct peer_server *server, struct cursor *in)
{
    struct peer_shelving shelving;
    const struct queue_ref *queue;
    struct replica_note note;
    struct message message;

    if (peer_replica_read(in, &note, &shelving) != 0 || !note_is_from_leader(&note))
        return LINK_BROKEN;
    queue = homes_find(&server->links->homes, note.queue);
    if (note_has_message(&note)) {
        if (read_message(server, in, &shelving, &message) != 0)
            return LINK_BROKEN;
        pass_message(server, queue, &note, &message);
        return LINK_TAKEN;
    }
    if (note.kind == NOTE_HELLO && !queue && !links_know(server->links, server->place))
        return LINK_WAITS;
    if (note.kind == NOTE_BEAT)
        replication_clear_shelf(server);
    pass_note(server->links, server->home, queue, &note);
    return LINK_TAKEN;
}

enum link_progress replication_on_answer(struct peer_client *client, struct cursor *in)
{
    struct peer_links *links = client->links;
    struct peer_shelving shelving;
    struct replica_note note;

    if (peer_replica_read(in, &note, &shelving) != 0 || note_is_from_leader(&note))
        return LINK_BROKEN;
    if (!links->is_stopping)
        pass_note(links, client->home, homes_find(&links->homes, note.queue), &note);
    return LINK_TAKEN;
}

/* ---- links come and go ---- */

void replication_set_reach(struct peer_client *client, enum peer_reach reach)
{
    struct peer_links *links = client->links;

    if (reach == REACH_UP && client->wire.version < REPLICATION_VERSION)
        reach = REACH_DOWN;
    if (reach == client->reach)
        return;
    client->reach = reach;
    client->link_number++;
    client->beat_ms = 0;
    forget_shelf(client);
    if (links->is_stopping)
        return;
    replication_flush(links);
    replicas_pass_reach(links->here, client->home, reach, client->link_number);
}
