/* SPDX-License-Identifier: Apache-2.0 */
/* A name stays as long as its queue, so sessions need not tell when their last delivery is settled. */
#include "broker/limits/far_names.h"

#include "base/mem.h"

#define SWEEP_MIN 64U

/* Both strings point into `bytes`. */
struct far_name {
    struct str vhost;
    struct str queue;
    char bytes[];
};

static const struct queue_record *find_record(const struct far_name *name,
                                              const struct vhost_view *view, uint64_t incarnation)
{
    const struct queue_record *record = view_find_queue(view, name->queue);

    return record && record->ref.incarnation == incarnation ? record : NULL;
}

static bool keep_if_declared(void *catalog, struct id_slot slot)
{
    struct far_name *name = slot.value;
    const struct vhost *vhost = catalog_find_vhost(catalog, name->vhost);

    if (vhost && find_record(name, catalog_view(vhost), slot.id))
        return true;
    mem_free(name);
    return false;
}

void far_names_note(struct far_names *names, struct catalog *catalog, struct str vhost,
                    struct str queue, uint64_t incarnation)
{
    struct far_name *name;

    if (id_map_find(&names->by_incarnation, incarnation))
        return;
    if (names->by_incarnation.count >= MAX(names->sweep_at, SWEEP_MIN)) {
        id_map_filter(&names->by_incarnation, keep_if_declared, catalog);
        names->sweep_at = 2 * names->by_incarnation.count;
    }
    name = mem_alloc(sizeof *name + vhost.len + queue.len);
    name->vhost = str_of(memcpy(name->bytes, vhost.data, vhost.len), vhost.len);
    name->queue = str_of(memcpy(name->bytes + vhost.len, queue.data, queue.len), queue.len);
    id_map_add(&names->by_incarnation, incarnation, name);
}

const struct queue_record *far_names_find(const struct far_names *names,
                                          const struct vhost_view *view, uint64_t incarnation)
{
    const struct far_name *name = id_map_find(&names->by_incarnation, incarnation);

    return name ? find_record(name, view, incarnation) : NULL;
}

void far_names_fini(struct far_names *names)
{
    id_map_free_values(&names->by_incarnation);
}
