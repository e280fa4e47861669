/* SPDX-License-Identifier: Apache-2.0 */
/* Catalog commands on queues: declare, delete. */
#include "core/catalog/catalog_internal.h"

#include "base/bug.h"
#include "base/mem.h"
#include "core/mqtt_names.h"
#include "core/table.h"

/* A classic queue allocates a lane of about this size for each further priority. */
#define PRIORITY_LEVEL_BYTES 1024U

static const struct {
    const char *name;
    const char *module;
} types[QUEUE_TYPES] = {
    [QUEUE_CLASSIC] = {"classic", "rabbit_classic_queue"},
    [QUEUE_QUORUM] = {"quorum", "rabbit_quorum_queue"},
    [QUEUE_STREAM] = {"stream", "rabbit_stream_queue"},
};

uint64_t queue_arguments_bytes(struct str arguments)
{
    int64_t priority;

    if (!table_find_integer(arguments, STR("x-max-priority"), &priority) || priority < 0 ||
        priority > UINT8_MAX)
        return arguments.len;
    return arguments.len + (uint64_t)priority * PRIORITY_LEVEL_BYTES;
}

enum queue_type queue_arguments_type(struct str arguments)
{
    struct str name;

    if (table_find_longstr(arguments, STR("x-queue-type"), &name))
        for (enum queue_type type = QUEUE_CLASSIC; type < QUEUE_TYPES; type++)
            if (str_equals(name, str_from_c(types[type].name)))
                return type;
    return QUEUE_CLASSIC;
}

const char *queue_type_name(enum queue_type type)
{
    return types[type].name;
}

const char *queue_type_module(enum queue_type type)
{
    return types[type].module;
}

uint32_t queue_home(const struct queue_record *queue)
{
    return queue->home;
}

static struct queue_body *body_new(const struct catalog *catalog,
                                   const struct catalog_queue_declare *command)
{
    struct str name = command->name;
    struct str arguments = command->arguments;
    struct queue_body *body =
        mem_alloc(sizeof *body + name.len + arguments.len + command->declarer.len);
    if (name.len)
        memcpy(body->bytes, name.data, name.len);
    if (arguments.len)
        memcpy(body->bytes + name.len, arguments.data, arguments.len);
    if (command->declarer.len)
        memcpy(body->bytes + name.len + arguments.len, command->declarer.data,
               command->declarer.len);
    body->stamp = catalog->edit.stamp;
    return body;
}

static struct queue_record *queue_add(struct catalog *catalog, struct vhost *vhost,
                                      const struct catalog_queue_declare *command,
                                      bool is_ephemeral)
{
    struct vhost_view *view = vhost_own(catalog, vhost);
    struct queue_body *body = body_new(catalog, command);
    struct queue_record *queue = mem_alloc(sizeof *queue);
    *queue = (struct queue_record){
        .name_hash = view_hash(view, command->name),
        .name = str_of(body->bytes, command->name.len),
        .ref = {.incarnation = incarnation_is_ephemeral(command->incarnation)
                                   ? command->incarnation
                                   : incarnation_take(catalog, command->incarnation, 0),
                .slot = command->slot,
                .shard = command->shard,
                .is_durable = command->durable,
                .type = (uint8_t)queue_arguments_type(command->arguments)},
        .arguments = str_of(body->bytes + command->name.len, command->arguments.len),
        .declarer =
            str_of(body->bytes + command->name.len + command->arguments.len, command->declarer.len),
        .stores_declarer = command->stores_declarer,
        .owner = command->owner,
        .durable = command->durable,
        .auto_delete = command->auto_delete,
        .exclusive = command->exclusive,
        .is_hidden = queue_name_is_hidden(command->name),
        .is_ephemeral = is_ephemeral,
        .is_born_short = command->is_born_short,
        .awaits_group = command->awaits_group,
        .level = command->level,
        .alterations = command->alterations,
        .mark = marks_take(vhost->marks),
        .home = command->home,
        .body = body,
        .stamp = catalog->edit.stamp,
    };
    if (command->former_arguments.len > 0)
        queue_set_arguments(catalog, queue, command->arguments, command->former_arguments);
    hamt_put(&view->queues, &catalog->edit, &queue->item);
    view->hidden_queues += queue->is_hidden;
    view->queues_awaiting_group += queue->awaits_group;
    view->has_outbox |= str_equals(queue->name, STR(OUTBOX_QUEUE));
    view->state_queues += mqtt_names_state_queue(queue->name);
    view->definition_bytes += queue_definition_bytes(queue);
    view->mark_limit = vhost->marks->next;
    return queue;
}

static void remove_setting(struct catalog *catalog, struct vhost *vhost, uint64_t incarnation)
{
    uint8_t name[8];
    struct catalog_setting setting = {.kind = SETTING_QUEUE,
                                      .name = queue_setting_name(incarnation, name)};
    struct catalog_result ignored;

    apply_setting_delete(catalog, vhost, &setting, &ignored);
}

static void dispose_record(const struct edit *edit, struct queue_record *queue)
{
    if (queue->altered_body)
        edit_dispose(edit, queue->altered_body, queue->altered_body->stamp);
    edit_dispose(edit, queue->body, queue->body->stamp);
    edit_dispose(edit, queue, queue->stamp);
}

/* Take the queue and the bindings to it out of the working view. */
static void queue_remove(struct catalog *catalog, struct vhost *vhost, struct hamt_item name,
                         struct catalog_result *out)
{
    bindings_remove_to_queue(catalog, vhost, &name, out);
    struct vhost_view *view = vhost_own(catalog, vhost);
    struct queue_record *queue =
        (struct queue_record *)hamt_remove(&view->queues, &catalog->edit, name.hash, name.key);
    BUG_ON(!queue || queue->bindings_to.count, "queue to remove is missing or bound");
    view->hidden_queues -= queue->is_hidden;
    view->queues_awaiting_group -= queue->awaits_group;
    view->has_outbox &= !str_equals(queue->name, STR(OUTBOX_QUEUE));
    view->state_queues -= mqtt_names_state_queue(queue->name);
    view->definition_bytes -= queue_definition_bytes(queue);
    replicated_remove(catalog, view, queue->ref.incarnation);
    if (!queue->is_ephemeral)
        remove_setting(catalog, vhost, queue->ref.incarnation);
    marks_give(vhost->marks, queue->mark);
    dispose_record(&catalog->edit, queue);
}

/* An agreed declare must end alike on nodes that know this ephemeral queue and on those that do not. So it promotes the
 * queue, or takes its name. Returns the queue that has the name then, or NULL. */
static const struct queue_record *meet_ephemeral(struct catalog *catalog, struct vhost *vhost,
                                                 const struct queue_record *queue,
                                                 uint64_t incarnation, struct catalog_result *out)
{
    struct queue_record *promoted;

    if (queue->ref.incarnation != incarnation) {
        queue_remove(catalog, vhost, queue->item, out);
        return NULL;
    }
    promoted = queue_own(catalog, vhost, &queue->item);
    promoted->is_ephemeral = false;
    return promoted;
}

void apply_queue_declare(struct catalog *catalog, struct vhost *vhost,
                         const struct catalog_queue_declare *command, bool is_ephemeral,
                         struct catalog_result *out)
{
    out->queue = view_find_any_queue(vhost->working, command->name);
    if (out->queue && out->queue->is_ephemeral && !is_ephemeral)
        out->queue = meet_ephemeral(catalog, vhost, out->queue, command->incarnation, out);
    if (out->queue) {
        out->status = CATALOG_EXISTED;
        return;
    }
    out->queue = queue_add(catalog, vhost, command, is_ephemeral);
    journal_queue_declare(catalog, vhost, out->queue);
    observe_queue_declare(catalog, vhost, out->queue);
}

void apply_queues_delete(struct catalog *catalog, struct vhost *vhost,
                         const struct catalog_queues_delete *command, bool is_ephemeral,
                         struct catalog_result *out)
{
    if (!is_ephemeral)
        journal_queues_delete(catalog, vhost, command);
    for (size_t i = 0; i < command->count; i++) {
        const struct catalog_queue_id *id = &command->queues[i];
        const struct queue_record *queue = queue_find_id(vhost->working, id);
        if (!queue)
            continue;
        if (is_ephemeral && !queue->is_ephemeral) {
            bindings_remove_ephemeral(catalog, vhost, queue, out);
            continue;
        }
        observe_queue_delete(catalog, vhost, queue);
        queue_remove(catalog, vhost, queue->item, out);
        out->queues_deleted++;
    }
    doomed_delete(catalog, vhost, out);
    if (out->queues_deleted == 0)
        out->status = CATALOG_MISSING;
}

void queue_drop(const struct edit *edit, struct hamt_item *item)
{
    struct queue_record *queue = (struct queue_record *)item;
    struct hamt bindings_to = queue->bindings_to; /* readers may still see the record's */
    hamt_clear(&bindings_to, edit, NULL);         /* their sources own them */
    dispose_record(edit, queue);
}
