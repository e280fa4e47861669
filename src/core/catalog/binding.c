/* SPDX-License-Identifier: Apache-2.0 */
/* Catalog commands on bindings: bind, unbind, and their removal with either end. */
#include "core/catalog/binding.h"

#include "core/catalog/catalog_internal.h"
#include "core/table.h"

#include "base/bug.h"
#include "base/mem.h"

#include <stdlib.h>

/* Identity of a binding: u32 mark of the source, u32 mark of the destination, u32 length of the
 * routing key, the key, the arguments. Marks stand for (kind, name): they are unique in a view, and
 * none is given again while a binding has it. Both indexes of a binding use this key. */
#define IDENTITY_HEADER_BYTES 12

/* The two ends of a binding command, as the working view has them. */
struct ends {
    const struct exchange *source;
    const struct exchange *to_exchange; /* kind exchange */
    const struct queue_record *to_queue;
    enum destination_kind kind;
};

static bool ends_find(const struct vhost_view *view, const struct catalog_binding *command,
                      struct ends *ends)
{
    *ends = (struct ends){.kind = command->kind};
    ends->source = view_find_exchange(view, command->source);
    if (command->kind == DESTINATION_QUEUE)
        ends->to_queue = view_find_queue(view, command->destination);
    else
        ends->to_exchange = view_find_exchange(view, command->destination);
    return ends->source && (ends->to_queue || ends->to_exchange);
}

static uint32_t ends_destination_mark(const struct ends *ends)
{
    return ends->to_queue ? ends->to_queue->mark : ends->to_exchange->mark;
}

static bool ends_include_default(const struct catalog_binding *command)
{
    return command->source.len == 0 ||
           (command->kind == DESTINATION_EXCHANGE && command->destination.len == 0);
}

struct table_entry {
    struct str name;
    struct str bytes; /* the whole entry */
};

static int compare_entries(const void *left, const void *right)
{
    const struct table_entry *a = left;
    const struct table_entry *b = right;
    int order = str_compare(a->name, b->name);
    if (order != 0)
        return order;
    /* Keep the order of repeated names; both point into one table. */
    return (a->bytes.data > b->bytes.data) - (a->bytes.data < b->bytes.data);
}

/* The arguments sorted by name and in canonical types, as RabbitMQ compares them; in scratch memory
 * that the next command reuses. */
static struct str arguments_sorted(struct catalog *catalog, struct str arguments)
{
    size_t count = table_count(arguments);
    if (count == 0)
        return str_of(NULL, 0);
    size_t entries_bytes = count * sizeof(struct table_entry);
    uint8_t *memory = scratch_bytes_reserve(&catalog->sorted, entries_bytes + 2 * arguments.len);
    struct table_entry *entries = (struct table_entry *)(void *)memory;
    struct table_iter iter;
    struct table_value value;
    table_iter_init(&iter, arguments);
    for (size_t i = 0; i < count; i++) {
        const uint8_t *start = iter.in.pos;
        bool ok = table_next(&iter, &entries[i].name, &value);
        BUG_ON(!ok, "binding arguments are no valid table");
        entries[i].bytes = str_of(start, (size_t)(iter.in.pos - start));
    }
    qsort(entries, count, sizeof *entries, compare_entries);
    struct writer sorted = writer_of(memory + entries_bytes, arguments.len);
    for (size_t i = 0; i < count; i++)
        writer_str(&sorted, entries[i].bytes);
    struct writer canonical = writer_of(sorted.pos, arguments.len);
    table_write_canonical(&canonical, str_of(sorted.start, arguments.len));
    BUG_ON(canonical.failed || writer_len(&canonical) != arguments.len,
           "canonical arguments have another length");
    return str_of(canonical.start, arguments.len);
}

/* `w` has room for the header, the key and the arguments. */
static struct hamt_item identity_write(struct writer w, const struct ends *ends,
                                       struct str routing_key, struct str arguments)
{
    writer_u32(&w, ends->source->mark);
    writer_u32(&w, ends_destination_mark(ends));
    writer_u32(&w, (uint32_t)routing_key.len);
    writer_str(&w, routing_key);
    writer_str(&w, arguments);
    struct str key = writer_text(&w);
    return (struct hamt_item){str_hash(key, ends->source->hash_seed), key};
}

/* The identity in scratch memory that the next command reuses. */
static struct hamt_item identity_of(struct catalog *catalog, const struct catalog_binding *command,
                                    const struct ends *ends)
{
    struct str arguments = arguments_sorted(catalog, command->arguments);
    size_t size = IDENTITY_HEADER_BYTES + command->routing_key.len + arguments.len;
    uint8_t *bytes = scratch_bytes_reserve(&catalog->identity, size);
    return identity_write(writer_of(bytes, size), ends, command->routing_key, arguments);
}

const struct binding *binding_find(const struct exchange *source, const struct queue_record *queue,
                                   struct str routing_key, struct str arguments)
{
    const struct ends ends = {.source = source, .to_queue = queue, .kind = DESTINATION_QUEUE};
    size_t size = IDENTITY_HEADER_BYTES + routing_key.len + arguments.len;
    uint8_t *bytes = mem_alloc(size);
    struct hamt_item identity =
        identity_write(writer_of(bytes, size), &ends, routing_key, arguments);
    const struct binding *binding =
        (const struct binding *)hamt_find(&source->bindings_from, identity.hash, identity.key);
    mem_free(bytes);
    return binding;
}

static struct destination target_of(const struct ends *ends)
{
    if (ends->to_queue)
        return (struct destination){.queue = ends->to_queue->ref, .mark = ends->to_queue->mark};
    return (struct destination){.exchange = &ends->to_exchange->body->item,
                                .mark = ends->to_exchange->mark,
                                .is_exchange = 1};
}

static struct binding *binding_new(const struct catalog *catalog, const struct ends *ends,
                                   struct hamt_item identity, size_t key_len)
{
    struct binding *binding = mem_alloc(sizeof *binding + identity.key.len);
    char *bytes = (char *)(binding + 1);
    char *key = bytes + IDENTITY_HEADER_BYTES;
    memcpy(bytes, identity.key.data, identity.key.len);
    bool durable = ends->to_queue ? ends->to_queue->durable : ends->to_exchange->is_stored;
    *binding = (struct binding){
        .item = {identity.hash, str_of(bytes, identity.key.len)},
        .source = ends->source->name,
        .destination = ends->to_queue ? ends->to_queue->name : ends->to_exchange->name,
        .routing_key = str_of(key, key_len),
        .arguments = str_of(key + key_len, identity.key.len - IDENTITY_HEADER_BYTES - key_len),
        .target = target_of(ends),
        .source_mark = ends->source->mark,
        .kind = ends->kind,
        .durable = durable && ends->source->is_stored,
        .stamp = catalog->edit.stamp,
    };
    return binding;
}

static struct hamt *bindings_to_own(struct catalog *catalog, struct vhost *vhost,
                                    const struct binding *binding)
{
    if (binding->kind == DESTINATION_EXCHANGE)
        return &exchange_own(catalog, vhost, binding->target.exchange)->bindings_to;
    struct hamt_item name = {view_hash(vhost->working, binding->destination), binding->destination};
    return &queue_own(catalog, vhost, &name)->bindings_to;
}

static struct exchange *source_own(struct catalog *catalog, struct vhost *vhost,
                                   const struct binding *binding)
{
    struct hamt_item name = {view_hash(vhost->working, binding->source), binding->source};
    return exchange_own(catalog, vhost, &name);
}

/* After the source's bindings changed by one to `binding`'s kind of destination. */
static void source_changed(struct catalog *catalog, struct exchange *source,
                           const struct binding *binding, bool added)
{
    if (binding->kind == DESTINATION_EXCHANGE)
        source->exchange_destination_count += added ? 1U : -1U;
    if (binding->is_ephemeral)
        source->ephemeral_binding_count += added ? 1U : -1U;
    source->has_exchange_destinations = source->exchange_destination_count > 0;
    source->generation = ++catalog->last_generation;
    source->bound_place = catalog->place;
}

const struct binding *catalog_find_binding(struct catalog *catalog, const struct vhost *vhost,
                                           const struct catalog_binding *command)
{
    struct ends ends;
    if (ends_include_default(command) || !ends_find(catalog_working_view(vhost), command, &ends))
        return NULL;
    struct hamt_item identity = identity_of(catalog, command, &ends);
    return (const struct binding *)hamt_find(&ends.source->bindings_from, identity.hash,
                                             identity.key);
}

static void binding_link(struct catalog *catalog, struct vhost *vhost, struct binding *binding)
{
    hamt_put(bindings_to_own(catalog, vhost, binding), &catalog->edit, &binding->item);
    vhost_own(catalog, vhost)->definition_bytes += DEFINITION_BYTES + binding->item.key.len;
    struct exchange *source = source_own(catalog, vhost, binding);
    hamt_put(&source->bindings_from, &catalog->edit, &binding->item);
    source->ops->bind(source, &catalog->edit, binding);
    source_changed(catalog, source, binding, true);
}

static void leave_destination(struct catalog *catalog, struct vhost *vhost,
                              const struct binding *binding)
{
    struct hamt *to = bindings_to_own(catalog, vhost, binding);
    hamt_remove(to, &catalog->edit, binding->item.hash, binding->item.key);
    vhost_own(catalog, vhost)->definition_bytes -= DEFINITION_BYTES + binding->item.key.len;
}

static void leave_source(const struct edit *edit, struct exchange *source,
                         const struct binding *binding)
{
    hamt_remove(&source->bindings_from, edit, binding->item.hash, binding->item.key);
    source->ops->unbind(source, edit, binding);
}

/* Returns its source. */
static struct exchange *binding_unlink(struct catalog *catalog, struct vhost *vhost,
                                       const struct binding *binding)
{
    leave_destination(catalog, vhost, binding);
    struct exchange *source = source_own(catalog, vhost, binding);
    leave_source(&catalog->edit, source, binding);
    source_changed(catalog, source, binding, false);
    return source;
}

void binding_sweep(struct catalog *catalog, struct vhost *vhost, struct exchange *source,
                   const struct binding *binding)
{
    if (!vhost->working->deleted)
        leave_destination(catalog, vhost, binding);
    leave_source(&catalog->edit, source, binding);
    edit_dispose(&catalog->edit, (void *)binding, binding->stamp);
}

/* A destination that goes or moves does not wait for the sweep. Returns false for a binding that counts. */
static bool sweep_if_stale(struct catalog *catalog, struct vhost *vhost,
                           const struct binding *binding)
{
    if (!view_binding_is_stale(vhost->working, binding))
        return false;
    binding_sweep(catalog, vhost, sweep_find_source(catalog, vhost, binding), binding);
    return true;
}

/* Forgets the ends that this kind of bind cannot have, and returns whether both are left. An agreed bind does not see an
 * ephemeral queue. An ephemeral one never holds an auto-delete exchange, whose end all nodes must decide alike. */
static bool ends_fit(struct ends *ends, const struct catalog_binding *command, bool is_ephemeral)
{
    const struct queue_record *queue = ends->to_queue;

    if (!is_ephemeral)
        return !queue || !queue->is_ephemeral;
    if (ends->source->incarnation != command->source_incarnation || ends->source->auto_delete)
        ends->source = NULL;
    return ends->source && queue && incarnation_is_ephemeral(queue->ref.incarnation);
}

void apply_bind(struct catalog *catalog, struct vhost *vhost, const struct catalog_binding *command,
                bool is_ephemeral, struct catalog_result *out)
{
    struct ends ends;
    if (ends_include_default(command)) {
        out->status = CATALOG_REFUSED;
        return;
    }
    if (!ends_find(vhost->working, command, &ends) || !ends_fit(&ends, command, is_ephemeral)) {
        out->status = ends.source ? CATALOG_DESTINATION_NOT_FOUND : CATALOG_SOURCE_NOT_FOUND;
        return;
    }
    struct hamt_item identity = identity_of(catalog, command, &ends);
    const struct binding *old =
        (const struct binding *)hamt_find(&ends.source->bindings_from, identity.hash, identity.key);
    if (old)
        out->status = CATALOG_EXISTED;
    if (old && (is_ephemeral || !old->is_ephemeral))
        return;
    struct binding *binding = binding_new(catalog, &ends, identity, command->routing_key.len);
    binding->is_ephemeral = is_ephemeral;
    if (old) { /* the agreed one takes its place, which clients do not notice */
        (void)binding_unlink(catalog, vhost, old);
        edit_dispose(&catalog->edit, (void *)old, old->stamp);
    }
    binding_link(catalog, vhost, binding);
    if (out->status == CATALOG_EXISTED)
        return;
    journal_bind(catalog, vhost, binding);
    observe_binding(catalog, vhost, CATALOG_BIND, binding);
}

void binding_remove(struct catalog *catalog, struct vhost *vhost, const struct binding *binding,
                    struct catalog_result *out)
{
    const struct edit *edit = &catalog->edit;
    if (sweep_if_stale(catalog, vhost, binding))
        return;
    observe_binding(catalog, vhost, CATALOG_UNBIND, binding);
    struct exchange *source = binding_unlink(catalog, vhost, binding);
    out->bindings_deleted++;
    if (source->auto_delete && source->bindings_from.count == 0 && !catalog->replaying)
        doomed_push(catalog, source->body);
    edit_dispose(edit, (void *)binding, binding->stamp);
}

void apply_unbind(struct catalog *catalog, struct vhost *vhost,
                  const struct catalog_binding *command, bool is_ephemeral,
                  struct catalog_result *out)
{
    const struct binding *binding = catalog_find_binding(catalog, vhost, command);
    if (ends_include_default(command)) {
        out->status = CATALOG_REFUSED;
        return;
    }
    if (!binding || (is_ephemeral && !binding->is_ephemeral)) {
        out->status = CATALOG_MISSING;
        return;
    }
    journal_unbind(catalog, vhost, binding);
    binding_remove(catalog, vhost, binding, out);
    doomed_delete(catalog, vhost, out);
}

static const struct binding *first_binding(const struct hamt *bindings)
{
    return (const struct binding *)hamt_first(bindings);
}

void bindings_remove_to_queue(struct catalog *catalog, struct vhost *vhost,
                              const struct hamt_item *name, struct catalog_result *out)
{
    const struct binding *binding;
    while ((binding = first_binding(&queue_own(catalog, vhost, name)->bindings_to)))
        binding_remove(catalog, vhost, binding, out);
}

void bindings_remove_ephemeral(struct catalog *catalog, struct vhost *vhost,
                               const struct queue_record *queue, struct catalog_result *out)
{
    const struct binding **found =
        mem_alloc((queue->bindings_to.count + 1) * sizeof(struct binding *));
    const struct binding *binding;
    struct hamt_iter iter;
    size_t count = 0;

    hamt_iter_init(&iter, &queue->bindings_to);
    while ((binding = view_next_binding(&iter)))
        if (binding->is_ephemeral)
            found[count++] = binding;
    for (size_t i = 0; i < count; i++)
        binding_remove(catalog, vhost, found[i], out);
    mem_free(found);
}

/* All go before the first comes back: an exchange keeps one destination for several bindings. */
void bindings_follow_queue(struct catalog *catalog, struct vhost *vhost, struct queue_record *queue)
{
    struct binding **bindings =
        mem_alloc((queue->bindings_to.count + 1) * sizeof(struct binding *));
    const struct binding *old;
    size_t count = 0;
    struct ends ends = {.to_queue = queue, .kind = DESTINATION_QUEUE};

    while ((old = first_binding(&queue->bindings_to))) {
        if (sweep_if_stale(catalog, vhost, old))
            continue;
        ends.source = binding_unlink(catalog, vhost, old);
        bindings[count++] = binding_new(catalog, &ends, old->item, old->routing_key.len);
        edit_dispose(&catalog->edit, (void *)old, old->stamp);
    }
    for (size_t i = 0; i < count; i++)
        binding_link(catalog, vhost, bindings[i]);
    mem_free(bindings);
}

void bindings_remove_of_exchange(struct catalog *catalog, struct vhost *vhost,
                                 const struct hamt_item *name, struct catalog_result *out)
{
    const struct exchange *exchange = exchange_own(catalog, vhost, name);
    const struct binding *binding;
    struct hamt_iter iter;

    if (exchange->bindings_from.count <= SWEEP_STEPS)
        while ((binding = first_binding(&exchange->bindings_from)))
            binding_remove(catalog, vhost, binding, out);
    while ((binding = first_binding(&exchange->bindings_to)))
        binding_remove(catalog, vhost, binding, out);
    out->bindings_deleted += exchange->bindings_from.count;
    hamt_iter_init(&iter, &exchange->bindings_from);
    while (catalog->observer && (binding = view_next_binding(&iter)))
        observe_binding(catalog, vhost, CATALOG_UNBIND, binding);
}
