/* SPDX-License-Identifier: Apache-2.0 */
/* Each question gets one note as its answer. If the note says so, the changes of a set follow it without a gap. */
#include "proto/peer/ephemeral_copies.h"

#include "base/mem.h"
#include "broker/metadata/ephemeral.h"
#include "broker/state/peers.h"
#include "proto/peer/client.h"
#include "proto/peer/server.h"

/* ---- the node that asks ---- */

/* The home's own set is newer than any copy. */
static bool is_wanted(const struct peer_client *home)
{
    return !home->ephemeral.has_received_set && !home->has_left;
}

static void ask_about(struct peer_client *client, const struct peer_client *home)
{
    if (client->version < PEER_VERSION_COPIES || home == client || !is_wanted(home))
        return;
    client->ephemeral.copies.unanswered++;
    link_send_note(&client->wire, PEER_EPHEMERAL_COPY, &(struct peer_note){.consumer = home->home});
}

static void ask(struct peer_client *client, bool only_for_unknown)
{
    LIST_FOR_EACH (link, &client->links->clients) {
        const struct peer_client *home = CONTAINER_OF(link, struct peer_client, link);

        if (!only_for_unknown || !home->ephemeral.knows_queues)
            ask_about(client, home);
    }
}

void ephemeral_copies_ask(struct peer_client *client)
{
    ask(client, false);
}

void ephemeral_copies_ask_about(const struct peer_client *home)
{
    LIST_FOR_EACH (link, &home->links->clients) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);

        if (client->ephemeral.has_applied_set)
            ask_about(client, home);
    }
}

void ephemeral_copies_ask_again(struct peer_links *links)
{
    LIST_FOR_EACH (link, &links->clients) {
        struct peer_client *client = CONTAINER_OF(link, struct peer_client, link);

        if (client->ephemeral.has_applied_set && client->ephemeral.copies.unanswered == 0)
            ask(client, true);
    }
}

enum link_progress ephemeral_copies_take_note(struct peer_client *client,
                                              const struct peer_note *note)
{
    struct ephemeral_copies *copies = &client->ephemeral.copies;

    if (copies->unanswered == 0 || copies->is_receiving)
        return LINK_BROKEN;
    copies->home = note->consumer;
    copies->is_receiving = note->how != 0;
    if (!copies->is_receiving)
        copies->unanswered--;
    return LINK_TAKEN;
}

static void on_learned(struct operation *operation, struct broker_shard *here)
{
    const struct ephemeral_batch *batch = ephemeral_batch_of(operation);
    struct peer_client *client = operation->context;

    if (batch->number != 0)
        client_by_home(links_of(here), batch->home)->ephemeral.has_applied_any = true;
    if (batch->link == client->ephemeral.link)
        client->ephemeral.copies.unanswered--;
}

void ephemeral_copies_receive(struct peer_client *client, struct str change, bool is_last)
{
    struct ephemeral_copies *copies = &client->ephemeral.copies;
    struct peer_client *home;

    ephemeral_changes_add_encoded(&copies->received, change);
    if (!is_last)
        return;
    home = client_by_home(client->links, copies->home);
    if (home && is_wanted(home)) {
        home->ephemeral.knows_queues = true;
        ephemeral_learn_start(
            client->links->here,
            &(struct ephemeral_batch){.operation = {.done = on_learned, .context = client},
                                      .changes = copies->received,
                                      .home = copies->home,
                                      .link = client->ephemeral.link});
    } else {
        mem_free(copies->received.bytes);
        copies->unanswered--;
    }
    copies->received = (struct ephemeral_changes){0};
    copies->is_receiving = false;
}

/* ---- the node that is asked ---- */

static void on_written(struct operation *operation, struct broker_shard *here)
{
    const struct ephemeral_batch *batch = ephemeral_batch_of(operation);
    struct peer_server *server = operation->context;

    (void)here;
    link_send_note(&server->wire, PEER_EPHEMERAL_COPY,
                   &(struct peer_note){.how = 1, .consumer = batch->home});
    ephemeral_links_write(server, &batch->changes);
    mem_free(batch->changes.bytes);
    server_question_done(server);
}

void ephemeral_copies_answer(struct peer_server *server, uint32_t home)
{
    const struct peer_client *client = client_by_home(server->links, home);

    if (!client || !client->ephemeral.has_applied_any) {
        link_send_note(&server->wire, PEER_EPHEMERAL_COPY, &(struct peer_note){.consumer = home});
        return;
    }
    server->questions++;
    ephemeral_set_start(server->links->here,
                        &(struct ephemeral_batch){
                            .operation = {.done = on_written, .context = server}, .home = home});
}
