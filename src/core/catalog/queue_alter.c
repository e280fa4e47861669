/* SPDX-License-Identifier: Apache-2.0 */
/* The catalog command that gives a queue other arguments, and perhaps another type. The queue keeps its incarnation. */
#include "base/mem.h"
#include "core/catalog/catalog_internal.h"

void queue_set_arguments(struct catalog *catalog, struct queue_record *queue, struct str arguments,
                         struct str former_arguments)
{
    struct queue_body *body = mem_alloc(sizeof *body + arguments.len + former_arguments.len);
    char *at = body->bytes;

    body->stamp = catalog->edit.stamp;
    queue->arguments = str_place(arguments, &at);
    queue->former_arguments = str_place(former_arguments, &at);
    if (queue->altered_body)
        edit_dispose(&catalog->edit, queue->altered_body, queue->altered_body->stamp);
    queue->altered_body = body;
}

static bool can_become(const struct queue_record *queue, enum queue_type type)
{
    if (type == queue->ref.type)
        return true;
    return type != QUEUE_STREAM && queue->ref.type != QUEUE_STREAM && queue->durable &&
           !queue->auto_delete;
}

/* A new quorum queue has only the members that the classic queue had, so it must grow. */
static void convert(struct catalog *catalog, struct vhost *vhost, struct queue_record *queue,
                    enum queue_type type)
{
    queue->ref.type = (uint8_t)type;
    queue->is_born_short = type == QUEUE_QUORUM;
    replicated_end_wait(catalog, vhost, queue);
    replicated_convert(catalog, vhost, queue->ref);
    bindings_follow_queue(catalog, vhost, queue);
}

void apply_queue_alter(struct catalog *catalog, struct vhost *vhost,
                       const struct catalog_queue_alter *command, struct catalog_result *out)
{
    const struct queue_record *found = queue_find_id(vhost->working, &command->queue);
    enum queue_type type = queue_arguments_type(command->arguments);
    struct queue_record *queue;

    if (!found || found->exclusive) {
        out->status = CATALOG_MISSING;
        return;
    }
    /* The message store of a cluster's node lacks the changes that were made while the node was down. */
    if ((!catalog->replaying && command->alterations.count != found->alterations.count + 1) ||
        !can_become(found, type)) {
        out->status = CATALOG_REFUSED;
        return;
    }
    journal_queue_alter(catalog, vhost, found, command);
    queue = queue_own(catalog, vhost, &found->item);
    vhost->working->definition_bytes -= queue_definition_bytes(queue);
    queue_set_arguments(catalog, queue, command->arguments, command->former_arguments);
    vhost->working->definition_bytes += queue_definition_bytes(queue);
    queue->alterations = command->alterations;
    queue->level = command->level;
    if (type != queue->ref.type)
        convert(catalog, vhost, queue, type);
    out->queue = queue;
}
