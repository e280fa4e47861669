/* SPDX-License-Identifier: Apache-2.0 */
/* The command that sets a queue's group is a compare-and-swap. It is never in the log: the cluster keeps it. */
#include "core/catalog/replicated.h"

#include "base/mem.h"
#include "core/catalog/catalog_internal.h"

static struct hamt_item key_of(const struct vhost_view *view, const uint64_t *incarnation)
{
    struct str key = str_of(incarnation, sizeof *incarnation);
    return (struct hamt_item){view_hash(view, key), key};
}

const struct replicated_queue *view_find_replicated(const struct vhost_view *view,
                                                    uint64_t incarnation)
{
    struct hamt_item key;

    if (view->replicated.count == 0)
        return NULL;
    key = key_of(view, &incarnation);
    return (const struct replicated_queue *)hamt_find(&view->replicated, key.hash, key.key);
}

void replicated_drop(const struct edit *edit, struct hamt_item *item)
{
    if (item)
        edit_dispose(edit, item, ((struct replicated_queue *)item)->stamp);
}

static void put(struct catalog *catalog, struct vhost *vhost, const struct replicated_queue *value)
{
    struct vhost_view *view = vhost_own(catalog, vhost);
    struct replicated_queue *queue = mem_alloc(sizeof *queue);

    *queue = *value;
    queue->item = key_of(view, &queue->incarnation);
    queue->stamp = catalog->edit.stamp;
    replicated_drop(&catalog->edit, hamt_put(&view->replicated, &catalog->edit, &queue->item));
}

void replicated_remove(struct catalog *catalog, struct vhost_view *view, uint64_t incarnation)
{
    struct hamt_item key = key_of(view, &incarnation);

    replicated_drop(&catalog->edit,
                    hamt_remove(&view->replicated, &catalog->edit, key.hash, key.key));
}

void replicated_end_wait(struct catalog *catalog, struct vhost *vhost, struct queue_record *queue)
{
    vhost_own(catalog, vhost)->queues_awaiting_group -= queue->awaits_group;
    queue->awaits_group = false;
}

void apply_queue_group(struct catalog *catalog, struct vhost *vhost,
                       const struct catalog_queue_group *command, struct catalog_result *out)
{
    const struct queue_record *found = queue_find_id(vhost->working, &command->queue);
    const struct replicated_queue *old =
        view_find_replicated(vhost->working, command->queue.incarnation);
    struct replicated_queue next = {.incarnation = command->queue.incarnation,
                                    .group = *command->group};
    struct queue_record *record;

    if (!found || found->exclusive) {
        out->status = CATALOG_MISSING;
        return;
    }
    /* Rule 1 of cluster/replica/README.md. */
    if (!catalog->replaying && next.group.revision != (old ? old->group.revision : 0) + 1) {
        out->status = CATALOG_REFUSED;
        return;
    }
    record = queue_own(catalog, vhost, &found->item);
    record->home = next.group.leader;
    replicated_end_wait(catalog, vhost, record);
    next.name = record->name;
    next.placement = old ? old->placement : (struct replica_placement){.leader = record->ref};
    if (old && next.group.epoch > old->group.epoch &&
        group_copy_of(&old->group, next.group.leader) == 0)
        next.placement.unsynced_epoch = next.group.epoch;
    put(catalog, vhost, &next);
    out->queue = record;
}

void catalog_place_replicated(struct catalog *catalog, struct vhost *vhost, uint64_t incarnation,
                              const struct replica_placement *placement)
{
    struct replicated_queue next = *view_find_replicated(vhost->working, incarnation);
    struct hamt_item name = {view_hash(vhost->working, next.name), next.name};
    struct queue_record *record = queue_own(catalog, vhost, &name);

    next.placement = *placement;
    put(catalog, vhost, &next);
    if (queue_ref_equals(record->ref, placement->leader))
        return;
    record->ref = placement->leader;
    bindings_follow_queue(catalog, vhost, record);
}

void replicated_convert(struct catalog *catalog, struct vhost *vhost, struct queue_ref queue)
{
    const struct replicated_queue *old = view_find_replicated(vhost->working, queue.incarnation);
    struct replicated_queue next;

    if (!old)
        return;
    next = *old;
    next.placement.copy.type = queue.type;
    next.placement.leader.type = queue.type;
    group_convert(&next.group, queue.type == QUEUE_QUORUM);
    put(catalog, vhost, &next);
}
