/* SPDX-License-Identifier: Apache-2.0 */
/* Notes travel between the queues' shards and the link shard in batches, one for each turn and node. */
#include "base/mem.h"
#include "broker/session/far.h"
#include "broker/remote/replicas_internal.h"
#include "broker/session/mail.h"
#include "cluster/replica/cache_hints.h"

/* A round of one message has about so many notes. */
#define NOTES_AHEAD 8U

struct batched_note *note_batch_add(struct note_batch **place)
{
    struct note_batch *batch = *place;

    if (!batch || batch->count == batch->capacity) {
        struct note_batch head = batch ? *batch : (struct note_batch){0};
        head.capacity = MAX(4 * head.capacity, 8U);
        batch = *place = mem_resize(batch, sizeof *batch + head.capacity * sizeof *batch->notes);
        *batch = head;
    }
    return &batch->notes[batch->count++];
}

/* ---- to other nodes ---- */

struct note_outbox *replicas_outbox(struct replicas *replicas, uint32_t node)
{
    for (uint32_t i = 0; i < replicas->outbox_count; i++)
        if (replicas->outboxes[i].node == node)
            return &replicas->outboxes[i];
    replicas->outboxes =
        mem_resize(replicas->outboxes, (replicas->outbox_count + 1) * sizeof *replicas->outboxes);
    replicas->outboxes[replicas->outbox_count] = (struct note_outbox){.node = node};
    return &replicas->outboxes[replicas->outbox_count++];
}

HOT void replicas_send(struct replica_host *host, uint32_t node, const struct replica_note *note,
                       struct message *message)
{
    struct replicas *replicas = replicas_of(host);
    struct broker_shard *here = replicas->here;
    struct batched_note *item;

    if (UNLIKELY(host->is_stopped))
        return;
    item = note_batch_add(&replicas_outbox(replicas, node)->batch);
    item->note = *note;
    replicas->has_notes = true;
    if (!message)
        return;
    item->message = message_reference(here->shard, message);
    message_export(here->shard, &here->queues.descriptors, &item->message);
}

static void send_on_link(struct broker_shard *links, void *batch)
{
    links->far->ops->send_notes(links, batch);
}

void replicas_flush(struct replicas *replicas)
{
    for (uint32_t i = 0; replicas->has_notes && i < replicas->outbox_count; i++) {
        struct note_outbox *outbox = &replicas->outboxes[i];
        if (!outbox->batch)
            continue;
        outbox->batch->node = outbox->node;
        outbox->batch->shard = replicas->here->shard->id;
        outbox->batch->link = outbox->link;
        broker_move(replicas->here, node_link_shard(replicas->here->node), outbox->batch,
                    send_on_link);
        outbox->batch = NULL;
    }
    replicas->has_notes = false;
}

/* ---- from other nodes ---- */

static struct queue *find_queue(struct broker_shard *here, const struct batched_note *item)
{
    return queue_find(&here->queues,
                      (struct queue_ref){.incarnation = item->note.queue, .slot = item->slot});
}

/* `item` must have a note before it. */
static void look_ahead(struct broker_shard *here, const struct batched_note *item)
{
    const struct queue *queue;

    if (item->note.queue == item[-1].note.queue || !note_is_from_leader(&item->note))
        return;
    queue = find_queue(here, item);
    if (queue && replica_of(queue))
        cache_hint_follower(queue);
}

/* A note may come before the catalog shard's word that there is a new copy. */
static struct replica *find_replica(struct broker_shard *here, const struct batched_note *item)
{
    struct queue *queue = find_queue(here, item);

    if (queue && UNLIKELY(item->note.kind == NOTE_HELLO))
        replicas_update(here, queue);
    return queue ? replica_of(queue) : NULL;
}

static HOT void receive_notes(struct broker_shard *here, void *moving)
{
    struct note_batch *batch = moving;

    for (uint32_t i = 0; i < batch->count; i++) {
        struct batched_note *item = &batch->notes[i];
        struct message *message = note_has_message(&item->note) ? &item->message : NULL;
        if (i + NOTES_AHEAD < batch->count)
            look_ahead(here, item + NOTES_AHEAD);
        if (message)
            message_import(&here->queues.descriptors, message);
        replica_host_receive(replicas_host(here), batch->node, find_replica(here, item),
                             &item->note, message);
    }
    mem_free(batch);
}

void replicas_pass_notes(struct broker_shard *links, uint16_t shard, struct note_batch *batch)
{
    broker_move(links, shard, batch, receive_notes);
}

struct reach_news {
    uint32_t node;
    enum peer_reach reach;
    uint64_t link;
};

static void receive_reach(struct broker_shard *here, void *moving)
{
    struct reach_news *news = moving;
    struct note_outbox *outbox = replicas_outbox(replicas_here(here), news->node);

    replicas_flush(replicas_here(here)); /* these notes were meant for the old link */
    outbox->link = news->link;
    if (news->reach == REACH_UNSURE)
        replicas_here(here)->lost_ms = here->shard->now_ms;
    outbox->is_up = news->reach == REACH_UP;
    replica_host_set_reach(replicas_host(here), news->node, news->reach);
    if (news->reach == REACH_UP)
        replicas_walk_again(
            replicas_here(here)); /* it may have been the last node of an older version */
    if (here->shard->id == CATALOG_SHARD)
        replicas_place_queues_of(here, news->node);
    replicas_watch_founders(replicas_here(here));
    mem_free(news);
}

void replicas_pass_reach(struct broker_shard *links, uint32_t node, enum peer_reach reach,
                         uint64_t link)
{
    for (uint16_t shard = 0; shard < links->node->settings.shards; shard++) {
        struct reach_news *news = mem_alloc(sizeof *news);
        *news = (struct reach_news){node, reach, link};
        broker_move(links, shard, news, receive_reach);
    }
}
