/* SPDX-License-Identifier: Apache-2.0 */
/* A backup takes objects only from the backup before it. So an object is needed only if the first kept backup since its creation
 * needs it, and usually only the oldest backup's manifests are read, however many are kept. */
#include "backup/repository/prune.h"

#include "base/clock.h"
#include "base/mem.h"

#include <stdio.h>

/* Without its manifest nobody knows what a backup needs, so all older objects stay. */
static int mark_manifest(const struct repository *repository, struct object_id id,
                         struct inventory *inventory, struct backup_failure *failure)
{
    struct manifest manifest;
    int rc = repository_get_manifest(repository, id, &manifest, failure);

    for (size_t i = 0; i < manifest.count; i++) {
        const struct backup_ranges *ranges = &manifest.pieces[i].ranges;

        for (size_t k = 0; k < ranges->count; k++) {
            struct listed_object *object = inventory_find(inventory, ranges->all[k].object);

            if (object)
                object->is_needed = true;
        }
    }
    manifest_fini(&manifest);
    if (!object_is_unusable(rc))
        return rc;
    for (size_t i = 0; i < inventory->count && inventory->all[i].id.backup <= id.backup; i++)
        inventory->all[i].is_needed = true;
    return 0;
}

static int mark_kept(const struct repository *repository, const struct backup_index *index,
                     struct inventory *inventory, struct backup_failure *failure)
{
    size_t next = 0;
    int rc = 0;

    for (size_t i = 0; i < index->count && rc == 0; i++) {
        const struct kept_backup *kept = &index->kept[i];
        bool has_older = next < inventory->count && inventory->all[next].id.backup < kept->number;
        const char *node;
        json_t *tag;

        for (; next < inventory->count && inventory->all[next].id.backup <= kept->number; next++)
            inventory->all[next].is_needed |= inventory->all[next].id.backup == kept->number;
        json_object_foreach(kept->parts, node, tag)
        {
            if (rc == 0 && has_older)
                rc = mark_manifest(repository, kept_manifest(kept, tag), inventory, failure);
        }
    }
    return rc;
}

static int mark_held(const struct repository *repository, uint64_t number,
                     struct inventory *inventory, struct backup_failure *failure)
{
    int rc = 0;

    for (size_t i = 0; i < inventory->count && rc == 0; i++) {
        struct listed_object *object = &inventory->all[i];

        if (object->id.backup != number || object->kind == OBJECT_DATA)
            continue;
        object->is_needed = true;
        if (object->kind == OBJECT_MANIFEST && !object->is_unfinished)
            rc = mark_manifest(repository, object->id, inventory, failure);
    }
    return rc;
}

/* Both times are by the store's clock, so the clocks of the sites do not matter. */
static bool is_live_hold(const struct inventory *inventory, const struct listed_object *object)
{
    return object->kind == OBJECT_HOLD &&
           object->facts.modified_s + HOLD_LIFE_S > inventory->index_s;
}

static int remove_object(const struct repository *repository, const struct listed_object *object,
                         struct backup_failure *failure)
{
    char stem[OBJECT_NAME_MAX];
    char name[OBJECT_NAME_MAX + sizeof UNFINISHED_SUFFIX];

    (void)snprintf(name, sizeof name, "%s%s", object_name(object->kind, object->id, stem),
                   object->is_unfinished ? UNFINISHED_SUFFIX : "");
    return repository->store->remove(repository->store, name, failure);
}

int repository_prune(const struct repository *repository, const struct backup_index *index,
                     uint64_t budget_ms, struct backup_failure *failure)
{
    struct inventory inventory;
    uint64_t until_ms;
    int rc = repository_list(repository, &inventory, failure);

    if (rc == 0)
        rc = mark_kept(repository, index, &inventory, failure);
    for (size_t i = 0; i < inventory.count && rc == 0; i++)
        if (is_live_hold(&inventory, &inventory.all[i]) &&
            !index_find(index, inventory.all[i].id.backup))
            rc = mark_held(repository, inventory.all[i].id.backup, &inventory, failure);
    until_ms = clock_mono_ms() + budget_ms;
    /* The backup that has the index's number may yet be committed, and so may later ones. */
    for (size_t i = 0; i < inventory.count && rc == 0 && clock_mono_ms() < until_ms &&
                       patience_lasts(&repository->patience);
         i++)
        if (!inventory.all[i].is_needed && inventory.all[i].id.backup < index->number)
            rc = remove_object(repository, &inventory.all[i], failure);
    mem_free(inventory.all);
    return rc;
}
