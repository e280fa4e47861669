/* SPDX-License-Identifier: Apache-2.0 */
/* The part of the other nodes: they apply a home's changes in its order, a slice in each turn. */
#include "broker/metadata/ephemeral_internal.h"

#include "base/bug.h"
#include "base/clock.h"
#include "base/mem.h"
#include "broker/metadata/agreed_internal.h"
#include "broker/state/peers.h"

#define SLICE_NS 500000U
/* Far longer than a link lives that carries nothing. */
#define REMEMBER_MS 60000U

static struct ephemeral_change decode(struct str bytes, struct catalog_command_scratch *scratch)
{
    struct ephemeral_change change;

    BUG_ON(ephemeral_change_decode(bytes, &change, scratch) != 0, "the link has checked it");
    return change;
}

/* ---- deletions that overtake a declare ---- */

/* A home that stops deletes its queues through etcd alone. A slow node may hear of that before it reads the declare from
 * the link, and no later change would remove the queue. */
void ephemeral_remember_deletion(struct node *node, const struct catalog_queues_delete *deletion)
{
    struct ephemeral *self = ephemeral_of(node);
    uint64_t now_ms = clock_mono_ms();

    if (now_ms >= self->deleted_since_ms + REMEMBER_MS) {
        mem_free(self->deleted[1].slots);
        self->deleted[1] = self->deleted[0];
        self->deleted[0] = (struct id_map){0};
        self->deleted_since_ms = now_ms;
    }
    for (size_t i = 0; i < deletion->count; i++) {
        uint64_t incarnation = deletion->queues[i].incarnation;

        if (incarnation_is_ephemeral(incarnation) && !id_map_find(&self->deleted[0], incarnation))
            id_map_add(&self->deleted[0], incarnation, self);
    }
}

static bool was_deleted(const struct node *node, uint64_t incarnation)
{
    const struct ephemeral *self = ephemeral_of(node);

    return id_map_find(&self->deleted[0], incarnation) ||
           id_map_find(&self->deleted[1], incarnation);
}

/* ---- a set replaces what was known ---- */

struct replacement {
    struct id_map named; /* the queues of the set, by incarnation */
    struct ephemeral_changes changes;
};

static void remove_if_absent(void *context, const struct vhost *vhost,
                             const struct queue_record *queue)
{
    struct replacement *replacement = context;
    const struct catalog_queue_id id = {queue->name, queue->ref.incarnation};

    if (!id_map_find(&replacement->named, id.incarnation))
        ephemeral_changes_add(&replacement->changes,
                              &(struct ephemeral_change){.command = ephemeral_removal(vhost, &id)});
}

/* Turns the set into ordinary changes, by putting the removal of all other queues of its home in front. */
static void expand_set(const struct node *node, struct ephemeral_batch *batch)
{
    struct catalog_command_scratch scratch;
    struct replacement replacement = {0};
    struct cursor in = ephemeral_changes_cursor(&batch->changes);

    while (cursor_left(&in) > 0) {
        struct catalog_command command = decode(cursor_longstr(&in), &scratch).command;

        if (command.kind == CATALOG_QUEUE_DECLARE &&
            !id_map_find(&replacement.named, command.queue_declare.incarnation))
            id_map_add(&replacement.named, command.queue_declare.incarnation, batch);
    }
    ephemeral_visit(node, batch->home, remove_if_absent, &replacement);
    for (in = ephemeral_changes_cursor(&batch->changes); cursor_left(&in) > 0;)
        ephemeral_changes_add_encoded(&replacement.changes, cursor_longstr(&in));
    mem_free(replacement.named.slots);
    mem_free(batch->changes.bytes);
    batch->changes = replacement.changes;
    batch->is_set = false;
}

/* ---- changes ---- */

static void apply(struct broker_shard *here, uint32_t home, struct catalog_command *command)
{
    struct catalog_result result;

    if (command->kind == CATALOG_QUEUE_DECLARE) {
        if (was_deleted(here->node, command->queue_declare.incarnation))
            return;
        command->queue_declare.home = home;
        command->queue_declare.shard = node_link_shard(here->node);
        command->queue_declare.slot = peer_of(here->node, home);
    }
    here->follows_others = true;
    catalog_apply(here->node->catalog, command, &result);
    here->follows_others = false;
    here->catalog_changed = true;
}

/* Returns false if the rest has to wait: for the agreement, or for the next turn. */
static bool apply_batch(struct broker_shard *here, struct ephemeral_batch *batch, uint64_t until_ns)
{
    const struct agreed *agreed = here->node->agreed;
    struct catalog_command_scratch scratch;
    struct cursor in;

    if (batch->is_set)
        expand_set(here->node, batch);
    in = ephemeral_changes_cursor(&batch->changes);
    (void)cursor_bytes(&in, batch->applied_bytes);
    while (cursor_left(&in) > 0) {
        struct ephemeral_change change = decode(cursor_longstr(&in), &scratch);

        if (change.place > (agreed ? agreed->place : 0))
            return false;
        if (change.step != EPHEMERAL_CONTINUATION && clock_mono_ns() >= until_ns) {
            ephemeral_of(here->node)->has_more = true;
            return false;
        }
        if (change.step != EPHEMERAL_SET_END)
            apply(here, batch->home, &change.command);
        batch->number = change.number;
        batch->applied_bytes = batch->changes.len - cursor_left(&in);
    }
    return true;
}

void ephemeral_apply_batches(struct broker_shard *here)
{
    struct ephemeral *self = ephemeral_of(here->node);
    uint64_t until_ns = clock_mono_ns() + SLICE_NS;

    self->has_more = false;
    while (self->batches.count > 0) {
        struct ephemeral_batch *batch = *RING_AT(&self->batches, struct ephemeral_batch *, 0);

        if (here->shard->stopping)
            batch->number = 0;
        else if (!apply_batch(here, batch, until_ns))
            return;
        ring_pop(&self->batches);
        mem_free(batch->changes.bytes);
        batch->changes = (struct ephemeral_changes){0};
        operation_after_commit(&batch->operation, here, operation_return);
    }
}

static void enqueue(struct operation *operation, struct broker_shard *here)
{
    *RING_PUSH(&ephemeral_of(here->node)->batches, struct ephemeral_batch *) =
        ephemeral_batch_of(operation);
}

void ephemeral_learn_start(struct broker_shard *here, const struct ephemeral_batch *request)
{
    struct ephemeral_batch *batch = operation_new(here, request, sizeof *request, 0);

    operation_send(&batch->operation, here, CATALOG_SHARD, enqueue);
}
