/* SPDX-License-Identifier: Apache-2.0 */
/* A link carries the home's set first, then its changes, one in each frame. Acknowledgements go the other way. */
#include "proto/peer/ephemeral_links.h"

#include "base/mem.h"
#include "broker/metadata/ephemeral.h"
#include "proto/peer/client.h"
#include "proto/peer/server.h"

/* ---- the home ---- */

void ephemeral_links_write(struct peer_server *server, const struct ephemeral_changes *changes)
{
    struct cursor in = ephemeral_changes_cursor(changes);

    while (link_is_open(&server->wire) && cursor_left(&in) > 0) {
        struct str change = cursor_longstr(&in);
        uint8_t header[PEER_FRAME_HEADER];
        struct writer w = writer_of(header, sizeof header);

        peer_frame_begin(&w, PEER_EPHEMERAL, change.len);
        stream_write(&server->wire.stream, header, sizeof header);
        stream_write(&server->wire.stream, change.data, change.len);
    }
}

static void on_set_written(struct operation *operation, struct broker_shard *here)
{
    struct peer_server *server = operation->context;
    const struct ephemeral_changes *set = &ephemeral_batch_of(operation)->changes;

    (void)here;
    ephemeral_links_write(server, set);
    mem_free(set->bytes);
    server->ephemeral.has_sent_set = true;
    server_question_done(server);
}

void ephemeral_links_send_set(struct peer_server *server)
{
    if (server->wire.version < PEER_VERSION_EPHEMERAL)
        return;
    server->questions++;
    ephemeral_set_start(
        server->links->here,
        &(struct ephemeral_batch){.operation = {.done = on_set_written, .context = server},
                                  .home = server->node->home});
}

void ephemeral_links_send(struct broker_shard *here, const struct ephemeral_changes *changes)
{
    LIST_FOR_EACH (link, &links_of(here)->servers) {
        struct peer_server *server = CONTAINER_OF(link, struct peer_server, link);

        if (server->ephemeral.has_sent_set)
            ephemeral_links_write(server, changes);
    }
}

void ephemeral_links_take_note(struct peer_server *server, const struct peer_note *note)
{
    server->ephemeral.acknowledged = MAX(server->ephemeral.acknowledged, note->number);
    server->ephemeral.neighbours = note->consumer;
}

static bool is_linked(const struct peer_server *server)
{
    return link_is_open(&server->wire) && server->wire.is_greeted;
}

static bool has_link_from(struct peer_links *links, uint32_t home)
{
    LIST_FOR_EACH (link, &links->servers) {
        const struct peer_server *server = CONTAINER_OF(link, struct peer_server, link);

        if (server->home == home && is_linked(server))
            return true;
    }
    return false;
}

/* Equal on nodes that are linked with the same ones. Homes are random, and the 1 lets home 0 count. */
static uint32_t neighbours_of(struct peer_links *links)
{
    uint32_t sum = links->node->home + 1;

    LIST_FOR_EACH (link, &links->servers) {
        const struct peer_server *server = CONTAINER_OF(link, struct peer_server, link);

        if (is_linked(server))
            sum += server->home + 1;
    }
    return sum;
}

/* A node whose port refuses connections does not run, and will get the set when it starts. A firewall can refuse
 * connections, too. So that counts only while most nodes are linked, and none of them hears another one. */
static uint64_t acknowledged_by_all(struct peer_links *links, uint32_t neighbours)
{
    uint64_t lowest = UINT64_MAX;
    bool hear_the_same = true;
    uint32_t linked = 1;
    uint32_t stopped = 0;

    LIST_FOR_EACH (link, &links->servers) {
        const struct peer_server *server = CONTAINER_OF(link, struct peer_server, link);

        if (!is_linked(server))
            continue;
        lowest = MIN(lowest, server->ephemeral.acknowledged);
        hear_the_same &= server->ephemeral.neighbours == neighbours;
    }
    LIST_FOR_EACH (link, &links->clients) {
        const struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);

        if (client->has_left)
            continue;
        if (has_link_from(links, client->home))
            linked++;
        else if (client->reach == REACH_GONE)
            stopped++;
        else
            return 0;
    }
    return clients_are_current(links) && (stopped == 0 || (linked > stopped && hear_the_same))
               ? lowest
               : 0;
}

/* ---- the other node ---- */

static void acknowledge(struct peer_client *client, uint64_t number, uint32_t neighbours)
{
    client->ephemeral.told_neighbours = neighbours;
    link_send_note(&client->wire, PEER_EPHEMERAL_SEEN,
                   &(struct peer_note){.consumer = neighbours, .number = number});
}

/* The home may have started again since an earlier link, and then counts anew. */
static void on_learned(struct operation *operation, struct broker_shard *here)
{
    const struct ephemeral_batch *batch = ephemeral_batch_of(operation);
    struct peer_client *client = operation->context;

    client->ephemeral.has_applied_any |= batch->number != 0;
    if (batch->link != client->ephemeral.link || batch->number == 0)
        return;
    if (!client->ephemeral.has_applied_set)
        ephemeral_copies_ask(client);
    client->ephemeral.has_applied_set = true;
    acknowledge(client, batch->number, neighbours_of(links_of(here)));
}

static void hand_over(struct peer_client *client, bool is_set)
{
    struct ephemeral_receiver *receiver = &client->ephemeral;
    const struct ephemeral_batch batch = {.operation = {.done = on_learned, .context = client},
                                          .changes = receiver->received,
                                          .home = client->home,
                                          .link = receiver->link,
                                          .is_set = is_set};

    receiver->received = (struct ephemeral_changes){0};
    ephemeral_learn_start(client->links->here, &batch);
}

enum link_progress ephemeral_links_receive(struct peer_client *client, struct cursor *in)
{
    struct ephemeral_receiver *receiver = &client->ephemeral;
    struct str bytes = cursor_str(in, cursor_left(in));
    struct catalog_command_scratch scratch;
    struct ephemeral_change change;

    if (ephemeral_change_decode(bytes, &change, &scratch) != 0)
        return LINK_BROKEN;
    if (receiver->copies.is_receiving) {
        ephemeral_copies_receive(client, bytes, change.step == EPHEMERAL_SET_END);
        return LINK_TAKEN;
    }
    if (change.step == EPHEMERAL_SET_END && receiver->has_received_set)
        return LINK_BROKEN;
    ephemeral_changes_add_encoded(&receiver->received, bytes);
    if (change.step == EPHEMERAL_SET_END) {
        receiver->has_received_set = true;
        receiver->knows_queues = true;
        hand_over(client, true);
    }
    return LINK_TAKEN;
}

void ephemeral_links_reset(struct peer_client *client)
{
    struct ephemeral_receiver *receiver = &client->ephemeral;

    mem_free(receiver->received.bytes);
    mem_free(receiver->copies.received.bytes);
    *receiver = (struct ephemeral_receiver){.knows_queues = receiver->knows_queues,
                                            .has_applied_any = receiver->has_applied_any,
                                            .link = receiver->link + 1};
}

/* An empty set replaces them. */
void ephemeral_links_forget(struct peer_client *client)
{
    if (!client->ephemeral.knows_queues)
        return;
    client->ephemeral.knows_queues = false;
    ephemeral_changes_add(&client->ephemeral.received,
                          &(struct ephemeral_change){.step = EPHEMERAL_SET_END});
    hand_over(client, true);
}

bool ephemeral_links_are_known(const struct peer_client *client)
{
    return client->version < PEER_VERSION_EPHEMERAL ||
           (client->ephemeral.has_applied_set && client->ephemeral.copies.unanswered == 0);
}

/* This runs before the turn's mail leaves. So the catalog shard knows that a new link has acknowledged nothing, by the time
 * it writes the set for that link. */
void ephemeral_links_turn(struct peer_links *links)
{
    uint32_t neighbours = neighbours_of(links);

    LIST_FOR_EACH (link, &links->clients) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);

        if (client->ephemeral.has_received_set && client->ephemeral.received.len > 0)
            hand_over(client, false);
        if (client->ephemeral.has_applied_set && client->ephemeral.told_neighbours != neighbours)
            acknowledge(client, 0, neighbours);
    }
    ephemeral_set_acknowledged(links->node, acknowledged_by_all(links, neighbours));
}
