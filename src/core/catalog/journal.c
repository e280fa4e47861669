/* SPDX-License-Identifier: Apache-2.0 */
/* Records of the durable content: of each change as it is made, and of everything at once. */
#include "core/catalog/catalog_internal.h"

#include "core/catalog/command_codec.h"

#include "base/bug.h"
#include "core/catalog/replicated.h"

/* --- Records of single things; their strings are the catalog's --- */

static struct catalog_command record_of(const struct vhost *vhost, enum catalog_command_kind kind)
{
    return (struct catalog_command){
        .version = CATALOG_COMMAND_VERSION, .kind = (uint8_t)kind, .vhost = vhost->name};
}

static struct catalog_command record_of_vhost(const struct vhost *vhost)
{
    struct catalog_command record = record_of(vhost, CATALOG_VHOST_ADD);
    record.vhost_add.incarnation = vhost->incarnation;
    return record;
}

static struct catalog_command record_of_exchange(const struct vhost *vhost,
                                                 const struct exchange *exchange)
{
    struct catalog_command record = record_of(vhost, CATALOG_EXCHANGE_DECLARE);
    record.exchange_declare = (struct catalog_exchange_declare){
        .name = exchange->name,
        .incarnation = exchange->incarnation,
        .type = exchange->type,
        .durable = exchange->durable,
        .auto_delete = exchange->auto_delete,
        .internal = exchange->internal,
        .arguments = exchange->arguments,
    };
    return record;
}

static struct catalog_command record_of_queue(const struct vhost *vhost,
                                              const struct queue_record *queue)
{
    /* Its owner is a connection, which no restart survives. */
    BUG_ON(queue->exclusive && queue->durable, "exclusive queue '%.*s' is durable",
           STR_ARG(queue->name));
    struct catalog_command record = record_of(vhost, CATALOG_QUEUE_DECLARE);
    record.queue_declare = (struct catalog_queue_declare){
        .name = queue->name,
        .incarnation = queue->ref.incarnation,
        .durable = queue->durable,
        .auto_delete = queue->auto_delete,
        .exclusive = queue->exclusive,
        .is_born_short = queue->is_born_short,
        .awaits_group = queue->awaits_group,
        .level = queue->level,
        .owner = queue->owner,
        .home = queue_home(queue),
        .arguments = queue->arguments,
        .declarer = queue->declarer,
        .stores_declarer = queue->stores_declarer,
        .shard = queue->ref.shard,
        .slot = queue->ref.slot,
        .alterations = queue->alterations,
        .former_arguments = queue->former_arguments,
    };
    return record;
}

static struct catalog_command record_of_binding(const struct vhost *vhost,
                                                enum catalog_command_kind kind,
                                                const struct binding *binding)
{
    struct catalog_command record = record_of(vhost, kind);
    record.binding = (struct catalog_binding){
        .source = binding->source,
        .kind = binding->kind,
        .destination = binding->destination,
        .routing_key = binding->routing_key,
        .arguments = binding->arguments,
    };
    return record;
}

/* Of the node when `vhost` is NULL. */
static struct catalog_command record_of_setting(const struct vhost *vhost,
                                                enum catalog_command_kind kind,
                                                enum setting_kind what,
                                                const struct setting *setting)
{
    struct catalog_command record = {.version = CATALOG_COMMAND_VERSION, .kind = (uint8_t)kind};
    if (vhost)
        record.vhost = vhost->name;
    record.setting =
        (struct catalog_setting){.kind = what, .name = setting->name, .second = setting->second};
    if (kind == CATALOG_SETTING_PUT)
        record.setting.value = setting->value;
    return record;
}

/* --- The journal --- */

void catalog_set_journal(struct catalog *catalog, catalog_record_fn *journal, void *context)
{
    catalog->journal = journal;
    catalog->journal_context = context;
}

void catalog_store_all_exchanges(struct catalog *catalog, bool on)
{
    catalog->stores_all_exchanges = on;
}

void catalog_set_replaying(struct catalog *catalog, bool on)
{
    catalog->replaying = on;
}

static bool journal_is_on(const struct catalog *catalog)
{
    return catalog->journal && !catalog->replaying;
}

static void journal_put(const struct catalog *catalog, struct catalog_command record)
{
    catalog->journal(catalog->journal_context, &record);
}

void journal_vhost_add(const struct catalog *catalog, const struct vhost *vhost)
{
    if (journal_is_on(catalog))
        journal_put(catalog, record_of_vhost(vhost));
}

void journal_vhost_delete(const struct catalog *catalog, const struct vhost *vhost)
{
    if (journal_is_on(catalog))
        journal_put(catalog, record_of(vhost, CATALOG_VHOST_DELETE));
}

void journal_exchange_declare(const struct catalog *catalog, const struct vhost *vhost,
                              const struct exchange *exchange)
{
    if (journal_is_on(catalog) && exchange->is_stored)
        journal_put(catalog, record_of_exchange(vhost, exchange));
}

void journal_exchange_delete(const struct catalog *catalog, const struct vhost *vhost,
                             const struct exchange *exchange)
{
    if (!journal_is_on(catalog) || !exchange->is_stored)
        return;
    struct catalog_command record = record_of(vhost, CATALOG_EXCHANGE_DELETE);
    record.exchange_delete.name = exchange->name;
    journal_put(catalog, record);
}

void journal_queue_declare(const struct catalog *catalog, const struct vhost *vhost,
                           const struct queue_record *queue)
{
    if (journal_is_on(catalog) && queue->durable)
        journal_put(catalog, record_of_queue(vhost, queue));
}

void journal_queue_alter(const struct catalog *catalog, const struct vhost *vhost,
                         const struct queue_record *queue,
                         const struct catalog_queue_alter *command)
{
    struct catalog_command record = record_of(vhost, CATALOG_QUEUE_ALTER);

    record.queue_alter = *command;
    if (journal_is_on(catalog) && queue->durable)
        journal_put(catalog, record);
}

/* One record per CATALOG_RECORD_QUEUES_MAX durable queues: so it has a bounded size, and needs no
 * memory but the stack. */
void journal_queues_delete(const struct catalog *catalog, const struct vhost *vhost,
                           const struct catalog_queues_delete *command)
{
    struct catalog_queue_id durable[CATALOG_RECORD_QUEUES_MAX];
    struct catalog_command record = record_of(vhost, CATALOG_QUEUES_DELETE);
    size_t count = 0;

    if (!journal_is_on(catalog))
        return;
    for (size_t i = 0; i < command->count; i++) {
        const struct queue_record *queue = queue_find_id(vhost->working, &command->queues[i]);
        if (queue && queue->durable)
            durable[count++] = command->queues[i];
        if (count == ARRAY_LEN(durable) || (count > 0 && i + 1 == command->count)) {
            record.queues_delete = (struct catalog_queues_delete){durable, count};
            journal_put(catalog, record);
            count = 0;
        }
    }
}

void journal_bind(const struct catalog *catalog, const struct vhost *vhost,
                  const struct binding *binding)
{
    if (journal_is_on(catalog) && binding->durable)
        journal_put(catalog, record_of_binding(vhost, CATALOG_BIND, binding));
}

void journal_unbind(const struct catalog *catalog, const struct vhost *vhost,
                    const struct binding *binding)
{
    if (journal_is_on(catalog) && binding->durable)
        journal_put(catalog, record_of_binding(vhost, CATALOG_UNBIND, binding));
}

/* A node's log is of what it has by itself. Which other nodes there are, the cluster's agreement tells at each start. */
static bool is_logged(enum setting_kind kind)
{
    return kind != SETTING_CLUSTER_NODE && kind != SETTING_LAST_LETTERS;
}

void journal_setting_put(const struct catalog *catalog, const struct vhost *vhost,
                         enum setting_kind kind, const struct setting *setting)
{
    if (journal_is_on(catalog) && is_logged(kind))
        journal_put(catalog, record_of_setting(vhost, CATALOG_SETTING_PUT, kind, setting));
}

void journal_setting_delete(const struct catalog *catalog, const struct vhost *vhost,
                            enum setting_kind kind, const struct setting *setting)
{
    if (journal_is_on(catalog) && is_logged(kind))
        journal_put(catalog, record_of_setting(vhost, CATALOG_SETTING_DELETE, kind, setting));
}

/* --- The observer --- */

void catalog_set_observer(struct catalog *catalog, catalog_record_fn *observer, void *context)
{
    catalog->observer = observer;
    catalog->observer_context = context;
}

static bool is_observed(const struct catalog *catalog)
{
    return UNLIKELY(catalog->observer != NULL) && !catalog->replaying;
}

static void show(const struct catalog *catalog, struct catalog_command effect)
{
    catalog->observer(catalog->observer_context, &effect);
}

void observe_vhost_add(const struct catalog *catalog, const struct vhost *vhost)
{
    if (is_observed(catalog))
        show(catalog, record_of_vhost(vhost));
}

void observe_exchange_declare(const struct catalog *catalog, const struct vhost *vhost,
                              const struct exchange *exchange)
{
    if (is_observed(catalog))
        show(catalog, record_of_exchange(vhost, exchange));
}

void observe_exchange_delete(const struct catalog *catalog, const struct vhost *vhost,
                             const struct exchange *exchange)
{
    struct catalog_command effect;

    if (!is_observed(catalog))
        return;
    effect = record_of(vhost, CATALOG_EXCHANGE_DELETE);
    effect.exchange_delete.name = exchange->name;
    show(catalog, effect);
}

void observe_queue_declare(const struct catalog *catalog, const struct vhost *vhost,
                           const struct queue_record *queue)
{
    if (is_observed(catalog))
        show(catalog, record_of_queue(vhost, queue));
}

void observe_queue_delete(const struct catalog *catalog, const struct vhost *vhost,
                          const struct queue_record *queue)
{
    struct catalog_queue_id id;
    struct catalog_command effect;

    if (!is_observed(catalog))
        return;
    id = (struct catalog_queue_id){queue->name, queue->ref.incarnation};
    effect = record_of(vhost, CATALOG_QUEUES_DELETE);
    effect.queues_delete = (struct catalog_queues_delete){&id, 1};
    show(catalog, effect);
}

void observe_binding(const struct catalog *catalog, const struct vhost *vhost,
                     enum catalog_command_kind kind, const struct binding *binding)
{
    if (is_observed(catalog))
        show(catalog, record_of_binding(vhost, kind, binding));
}

void observe_setting(const struct catalog *catalog, const struct vhost *vhost,
                     enum catalog_command_kind kind, const struct catalog_setting *setting)
{
    struct catalog_command effect = {
        .version = CATALOG_COMMAND_VERSION, .kind = (uint8_t)kind, .setting = *setting};

    if (!is_observed(catalog))
        return;
    if (vhost)
        effect.vhost = vhost->name;
    show(catalog, effect);
}

void observe_vhost_delete(const struct catalog *catalog, const struct vhost *vhost)
{
    struct hamt_iter iter;
    const struct exchange *exchange;
    const struct queue_record *queue;

    if (!is_observed(catalog))
        return;
    hamt_iter_init(&iter, &vhost->working->queues);
    while ((queue = view_next_queue(&iter)))
        observe_queue_delete(catalog, vhost, queue);
    hamt_iter_init(&iter, &vhost->working->exchanges);
    while ((exchange = view_next_exchange(&iter)))
        observe_exchange_delete(catalog, vhost, exchange);
    show(catalog, record_of(vhost, CATALOG_VHOST_DELETE));
}

/* --- Everything at once --- */

/* Where records go. */
struct sink {
    catalog_record_fn *emit;
    void *context;
    bool takes_all; /* else what is durable */
};

static void emit_one(const struct sink *sink, struct catalog_command record)
{
    sink->emit(sink->context, &record);
}

static void emit_exchanges(const struct vhost *vhost, const struct sink *sink)
{
    struct hamt_iter iter;
    const struct exchange *exchange;
    hamt_iter_init(&iter, &vhost->working->exchanges);
    while ((exchange = view_next_exchange(&iter)))
        if ((exchange->is_stored || sink->takes_all) && !exchange->predeclared)
            emit_one(sink, record_of_exchange(vhost, exchange));
}

static void emit_queues(const struct vhost *vhost, const struct sink *sink)
{
    struct hamt_iter iter;
    const struct queue_record *queue;
    hamt_iter_init(&iter, &vhost->working->queues);
    while ((queue = (const struct queue_record *)hamt_iter_next(&iter))) /* hidden ones, too */
        if (queue->durable || (sink->takes_all && !queue->is_ephemeral))
            emit_one(sink, record_of_queue(vhost, queue));
}

static void emit_groups(const struct vhost *vhost, const struct sink *sink)
{
    struct catalog_command record = record_of(vhost, CATALOG_QUEUE_GROUP);
    struct hamt_iter iter;
    const struct replicated_queue *queue;
    hamt_iter_init(&iter, &vhost->working->replicated);
    while (sink->takes_all && (queue = view_next_replicated(&iter))) {
        record.queue_group =
            (struct catalog_queue_group){{queue->name, queue->incarnation}, &queue->group};
        emit_one(sink, record);
    }
}

static void emit_bindings_from(const struct vhost *vhost, const struct exchange *source,
                               const struct sink *sink)
{
    struct hamt_iter iter;
    const struct binding *binding;
    hamt_iter_init(&iter, &source->bindings_from);
    while ((binding = view_next_binding(&iter)))
        if (binding->durable || (sink->takes_all && !binding->is_ephemeral))
            emit_one(sink, record_of_binding(vhost, CATALOG_BIND, binding));
}

static void emit_bindings(const struct vhost *vhost, const struct sink *sink)
{
    struct hamt_iter iter;
    const struct exchange *source;
    hamt_iter_init(&iter, &vhost->working->exchanges);
    while ((source = view_next_exchange(&iter)))
        emit_bindings_from(vhost, source, sink);
}

/* Kind by kind: a user comes before what belongs to him. */
static void emit_settings(const struct vhost *vhost, const struct setting_set *settings,
                          const struct sink *sink)
{
    struct hamt_iter iter;
    const struct setting *setting;
    for (unsigned kind = 0; kind < SETTING_KINDS; kind++) {
        if (sink->takes_all ? setting_kind_is_local(kind) : !is_logged(kind))
            continue;
        settings_iter_init(&iter, settings, kind);
        while ((setting = setting_next(&iter)))
            emit_one(sink, record_of_setting(vhost, CATALOG_SETTING_PUT, kind, setting));
    }
}

static void emit_content(const struct catalog *catalog, const struct sink *sink)
{
    struct hamt_iter iter;
    const struct vhost *vhost;
    emit_settings(NULL, catalog->working_table->settings, sink);
    hamt_iter_init(&iter, &catalog->working_table->vhosts);
    while ((vhost = catalog_next_vhost(&iter))) {
        emit_one(sink, record_of_vhost(vhost));
        emit_settings(vhost, vhost->working->settings, sink);
        emit_exchanges(vhost, sink);
        emit_queues(vhost, sink);
        emit_groups(vhost, sink);
        emit_bindings(vhost, sink); /* after both kinds of ends */
    }
}

void catalog_emit(const struct catalog *catalog, catalog_record_fn *emit, void *context)
{
    emit_content(catalog, &(struct sink){emit, context, false});
}

void catalog_emit_all(const struct catalog *catalog, catalog_record_fn *emit, void *context)
{
    emit_content(catalog, &(struct sink){emit, context, true});
}
