/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of catalog/ share: the writer's state and copy-on-write of its objects. */
#ifndef TOKKI_CORE_CATALOG_CATALOG_INTERNAL_H
#define TOKKI_CORE_CATALOG_CATALOG_INTERNAL_H

#include "core/catalog/catalog.h"

/* Name and arguments of one exchange, at one address for as long as the incarnation lives: bindings
 * and destinations point here while struct exchange itself is replaced with each bind. */
struct exchange_body {
    struct hamt_item item; /* key: the name */
    uint64_t stamp;
    char bytes[];
};

/* The same for a queue. */
struct queue_body {
    uint64_t stamp;
    char bytes[];
};

/* Which marks (struct destination) of a vhost are free. The newest free one is taken first. */
struct vhost_marks {
    uint32_t *free;
    uint32_t free_count;
    uint32_t free_capacity;
    uint32_t next; /* never given out yet */
};

struct vhost_table {
    struct hamt vhosts;           /* struct vhost by name */
    struct setting_set *settings; /* the node's */
    uint64_t stamp;
};

/* Growable bytes, reused from command to command. */
struct scratch_bytes {
    uint8_t *data;
    size_t capacity;
};

/* Owner: the node. Thread: the writer, except `table`. Freed by: catalog_free(). */
struct catalog {
    _Atomic(const struct vhost_table *) table; /* published */
    struct vhost_table *working_table;
    struct edit edit;
    uint64_t hash_seed;
    uint64_t last_incarnation;
    uint64_t last_generation;
    uint64_t place;       /* catalog_set_place */
    struct vhost *vhosts; /* all handles ever made */
    struct vhost *dirty;  /* those with staged changes */

    /* A new vhost shows this until its first commit, because code on the writer's thread has its handle before that. */
    struct vhost_view blank_view;
    struct setting_set blank_settings;

    /* Auto-delete exchanges whose last binding this command took away. */
    const struct exchange_body **doomed;
    size_t doomed_count;
    size_t doomed_capacity;

    struct unswept_exchange *unswept_exchanges; /* sweep.c */
    struct unswept_vhost *unswept_vhosts;

    struct scratch_bytes identity; /* of the binding at work */
    struct scratch_bytes sorted;   /* its arguments */

    catalog_record_fn *journal; /* NULL: nobody listens */
    void *journal_context;
    catalog_record_fn *observer; /* likewise */
    void *observer_context;
    bool replaying;
    bool stores_all_exchanges;
};

/* The number of something new: `wanted`, or the next when that is 0. `following` more numbers right
 * behind it are taken as well. */
uint64_t incarnation_take(struct catalog *catalog, uint64_t wanted, uint64_t following);

/* At least `size` bytes. */
uint8_t *scratch_bytes_reserve(struct scratch_bytes *scratch, size_t size);

/* The vhost's working view, made the edit's own and due for publication; and the table of vhosts. */
struct vhost_view *vhost_own(struct catalog *catalog, struct vhost *vhost);
struct vhost_table *table_own(struct catalog *catalog);

/* The object of the working view as the edit's own, ready to be changed. It must exist. */
struct exchange *exchange_own(struct catalog *catalog, struct vhost *vhost,
                              const struct hamt_item *name);
struct queue_record *queue_own(struct catalog *catalog, struct vhost *vhost,
                               const struct hamt_item *name);

uint32_t marks_take(struct vhost_marks *marks);
void marks_give(struct vhost_marks *marks, uint32_t mark);

/* journal.c: records of what was done to durable things, if anybody listens. Those of deletions come
 * just before the deed, while the names are there. */
void journal_vhost_add(const struct catalog *catalog, const struct vhost *vhost);
void journal_vhost_delete(const struct catalog *catalog, const struct vhost *vhost);
void journal_exchange_declare(const struct catalog *catalog, const struct vhost *vhost,
                              const struct exchange *exchange);
void journal_exchange_delete(const struct catalog *catalog, const struct vhost *vhost,
                             const struct exchange *exchange);
void journal_queue_declare(const struct catalog *catalog, const struct vhost *vhost,
                           const struct queue_record *queue);
void journal_queues_delete(const struct catalog *catalog, const struct vhost *vhost,
                           const struct catalog_queues_delete *command);
void journal_bind(const struct catalog *catalog, const struct vhost *vhost,
                  const struct binding *binding);
void journal_unbind(const struct catalog *catalog, const struct vhost *vhost,
                    const struct binding *binding);
/* `vhost` NULL: of the node. */
void journal_setting_put(const struct catalog *catalog, const struct vhost *vhost,
                         enum setting_kind kind, const struct setting *setting);
void journal_setting_delete(const struct catalog *catalog, const struct vhost *vhost,
                            enum setting_kind kind, const struct setting *setting);

/* journal.c, too: the same for the observer, who hears of everything. Of deletions and settings just before the deed. */
void observe_vhost_add(const struct catalog *catalog, const struct vhost *vhost);
void observe_vhost_delete(const struct catalog *catalog, const struct vhost *vhost);
void observe_exchange_declare(const struct catalog *catalog, const struct vhost *vhost,
                              const struct exchange *exchange);
void observe_exchange_delete(const struct catalog *catalog, const struct vhost *vhost,
                             const struct exchange *exchange);
void observe_queue_declare(const struct catalog *catalog, const struct vhost *vhost,
                           const struct queue_record *queue);
void observe_queue_delete(const struct catalog *catalog, const struct vhost *vhost,
                          const struct queue_record *queue);
void observe_binding(const struct catalog *catalog, const struct vhost *vhost,
                     enum catalog_command_kind kind, const struct binding *binding);
/* `vhost` NULL: of the node. */
void observe_setting(const struct catalog *catalog, const struct vhost *vhost,
                     enum catalog_command_kind kind, const struct catalog_setting *setting);

/* exchange.c: the commands on exchanges, and their deletion by other causes. */
void apply_exchange_declare(struct catalog *catalog, struct vhost *vhost,
                            const struct catalog_exchange_declare *command,
                            struct catalog_result *out);
void apply_exchange_delete(struct catalog *catalog, struct vhost *vhost,
                           const struct catalog_exchange_delete *command,
                           struct catalog_result *out);
/* They have the incarnations behind the vhost's. */
#define PREDECLARED_EXCHANGES 7
void exchanges_add_predeclared(struct catalog *catalog, struct vhost *vhost);
void doomed_push(struct catalog *catalog, const struct exchange_body *body);
/* Delete the doomed exchanges, and those that this dooms in turn. */
void doomed_delete(struct catalog *catalog, struct vhost *vhost, struct catalog_result *out);

/* queue.c */
void apply_queue_declare(struct catalog *catalog, struct vhost *vhost,
                         const struct catalog_queue_declare *command, bool is_ephemeral,
                         struct catalog_result *out);
void apply_queues_delete(struct catalog *catalog, struct vhost *vhost,
                         const struct catalog_queues_delete *command, bool is_ephemeral,
                         struct catalog_result *out);
void queue_drop(const struct edit *edit, struct hamt_item *item);

/* The queue of this name and incarnation, or NULL. */
static inline const struct queue_record *queue_find_id(const struct vhost_view *view,
                                                       const struct catalog_queue_id *id)
{
    const struct queue_record *queue = view_find_any_queue(view, id->name);
    return queue && queue->ref.incarnation == id->incarnation ? queue : NULL;
}

/* binding.c */
void apply_bind(struct catalog *catalog, struct vhost *vhost, const struct catalog_binding *command,
                bool is_ephemeral, struct catalog_result *out);
void apply_unbind(struct catalog *catalog, struct vhost *vhost,
                  const struct catalog_binding *command, bool is_ephemeral,
                  struct catalog_result *out);
/* Take the binding out of the working view and dispose of it. */
void binding_remove(struct catalog *catalog, struct vhost *vhost, const struct binding *binding,
                    struct catalog_result *out);
/* Take out every binding of the map, which belongs to the working view's object called `name`; that
 * object stays. */
void bindings_remove_to_queue(struct catalog *catalog, struct vhost *vhost,
                              const struct hamt_item *name, struct catalog_result *out);
/* The same, but only the ephemeral ones. */
void bindings_remove_ephemeral(struct catalog *catalog, struct vhost *vhost,
                               const struct queue_record *queue, struct catalog_result *out);
/* The same for an exchange that is deleted. If it is the source of more than SWEEP_STEPS, these are only counted and shown
 * to the observer. */
void bindings_remove_of_exchange(struct catalog *catalog, struct vhost *vhost,
                                 const struct hamt_item *name, struct catalog_result *out);
/* Take a binding of a deleted exchange out of both its maps, and dispose of it. */
void binding_sweep(struct catalog *catalog, struct vhost *vhost, struct exchange *source,
                   const struct binding *binding);

/* sweep.c. One sweep removes so many objects, which takes less than a millisecond. */
#define SWEEP_STEPS 256U
/* Takes an exchange that has left the working view. If it has bindings, it is kept until they are swept. */
void sweep_take_exchange(struct catalog *catalog, struct vhost *vhost, struct exchange *exchange);
/* Takes all that is in the working view, which the edit owns, and leaves it empty, deleted and without settings. */
void sweep_take_vhost(struct catalog *catalog, struct vhost *vhost);
/* A command has made an object. It sweeps two, so that no client can make and delete them faster than they are swept. */
void sweep_keep_pace(struct catalog *catalog);
/* Returns the deleted exchange that a stale binding belongs to. */
struct exchange *sweep_find_source(const struct catalog *catalog, const struct vhost *vhost,
                                   const struct binding *binding);

/* settings.c; `vhost` NULL: of the node. */
struct setting_set *settings_new(const struct catalog *catalog);
void setting_drop(const struct edit *edit, struct hamt_item *item);
void settings_drop(const struct edit *edit, struct setting_set *settings);
void apply_setting_put(struct catalog *catalog, struct vhost *vhost,
                       const struct catalog_setting *command, struct catalog_result *out);
void apply_setting_delete(struct catalog *catalog, struct vhost *vhost,
                          const struct catalog_setting *command, struct catalog_result *out);

/* --- Replicated queues --- */

void apply_queue_group(struct catalog *catalog, struct vhost *vhost,
                       const struct catalog_queue_group *command, struct catalog_result *out);
/* A queue is deleted. The edit owns `view`. */
void replicated_remove(struct catalog *catalog, struct vhost_view *view, uint64_t incarnation);
/* Dispose of a struct replicated_queue. NULL is fine. */
void replicated_drop(const struct edit *edit, struct hamt_item *item);
/* `queue`, which the edit owns, has another ref: make its bindings lead there. */
void bindings_follow_queue(struct catalog *catalog, struct vhost *vhost,
                           struct queue_record *queue);

/* --- Alterations of queues --- */

void apply_queue_alter(struct catalog *catalog, struct vhost *vhost,
                       const struct catalog_queue_alter *command, struct catalog_result *out);
/* Copies both strings into the queue's `altered_body`. */
void queue_set_arguments(struct catalog *catalog, struct queue_record *queue, struct str arguments,
                         struct str former_arguments);
/* The queue awaits no first group any more. `queue` must be the working view's own record. */
void replicated_end_wait(struct catalog *catalog, struct vhost *vhost, struct queue_record *queue);
/* If the queue is replicated, its group and placement follow the new type in `queue`. */
void replicated_convert(struct catalog *catalog, struct vhost *vhost, struct queue_ref queue);
void journal_queue_alter(const struct catalog *catalog, const struct vhost *vhost,
                         const struct queue_record *queue,
                         const struct catalog_queue_alter *command);

static inline uint64_t queue_definition_bytes(const struct queue_record *queue)
{
    return DEFINITION_BYTES + queue->name.len + queue_arguments_bytes(queue->arguments) +
           queue->former_arguments.len;
}

#endif
