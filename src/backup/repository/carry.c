/* SPDX-License-Identifier: Apache-2.0 */
/* A carried part is a new manifest with the objects of an old one. So pruning, holds and the node's next backup treat
 * it like any other part. */
#include "backup/repository/carry.h"

#include "backup/backup.h"
#include "backup/leaders.h"
#include "backup/owner.h"
#include "base/mem.h"

#include <stdlib.h>

struct carrying {
    const struct repository *repository;
    json_t *missing; /* leaders_list_missing */
    struct kept_backup *backup;
    struct backup last; /* Its parts have only their manifests. */
    bool has_new_part;  /* The last backup had written a part that is carried now. */
    struct backup_failure *failure;
};

/* An election takes seconds, so the first backup that meets one fails, and is soon repeated. */
static int check_leaders(const struct backup_index *index, const json_t *parts, json_t *missing,
                         struct backup_failure *failure)
{
    const struct kept_backup *last = index_newest(index);
    bool has_waited = index->number > (last ? last->number : 0) + 1 || (last && last->partial);
    const char *key;
    json_t *title;

    json_object_foreach(missing, key, title)
    {
        enum leader_lack lack = leaders_explain(parts, key);

        if (lack == LEADER_WAS_REPLACED || (lack == LEADER_MAY_BE_ELECTED && !has_waited))
            return leaders_refuse(json_is_string(title) ? json_string_value(title) : key, failure);
    }
    return 0;
}

/* Every part passes for the holder of a queue that was declared later. */
static bool knows_queue(const struct backup *backup, uint64_t incarnation)
{
    for (size_t i = 0; i < backup->count; i++)
        if (manifest_of_queue(backup->parts[i].manifest, "left_out", incarnation))
            return true;
    return backup->count == 1;
}

/* Returns the missing queues that `part` has, which the caller owns. */
static json_t *find_held(const struct carrying *self, const struct backup_part *part)
{
    json_t *held = json_object();
    const char *key;
    json_t *title;

    json_object_foreach(self->missing, key, title)
    {
        uint64_t incarnation = strtoull(key, NULL, 10);

        if (backup_holds(&self->last, part, incarnation) &&
            (knows_queue(&self->last, incarnation) ||
             manifest_of_queue(part->manifest, "lengths", incarnation)))
            json_object_set(held, key, title);
    }
    return held;
}

/* The part keeps the name of its node, whose next backup shares its objects, unless that node has a new part, too. */
static int add_part(struct carrying *self, const struct manifest *old, json_t *held)
{
    const struct object_id id = {self->backup->number, backup_random_id()};
    const char *name = manifest_text(old, "node");
    char other_name[OBJECT_NAME_MAX];
    struct manifest manifest = *old;
    int rc;

    manifest.about = json_copy(old->about);
    json_object_set(manifest.about, "carried", held);
    rc = repository_put_manifest(self->repository, id, &manifest, self->failure);
    json_decref(manifest.about);
    if (json_object_get(self->backup->parts, name))
        name = object_name(OBJECT_MANIFEST, id, other_name);
    json_object_set_new(self->backup->parts, name, json_integer((json_int_t)id.tag));
    self->backup->bytes += manifest_bytes(old);
    self->has_new_part |= !manifest_is_carried(old);
    return rc;
}

/* A damaged manifest fails the backup, because a standby would give up the only good copy of its queues. */
static int add_parts(struct carrying *self, const struct kept_backup *last)
{
    size_t count = json_object_size(last->parts);
    struct manifest *manifests = mem_alloc_zero(count * sizeof *manifests);
    const char *node;
    json_t *tag;
    int rc = 0;

    self->last.parts = mem_alloc_zero(count * sizeof *self->last.parts);
    json_object_foreach(last->parts, node, tag)
    {
        struct manifest *manifest = &manifests[self->last.count];

        self->last.parts[self->last.count++].manifest = manifest;
        if (rc == 0)
            rc = repository_get_manifest(self->repository, kept_manifest(last, tag), manifest,
                                         self->failure);
    }
    for (size_t i = 0; i < self->last.count && rc == 0; i++) {
        json_t *held = find_held(self, &self->last.parts[i]);

        if (json_object_size(held) > 0)
            rc = add_part(self, &manifests[i], held);
        json_decref(held);
    }
    for (size_t i = 0; i < count; i++)
        manifest_fini(&manifests[i]);
    mem_free(manifests);
    backup_close(&self->last);
    return rc;
}

/* A message that has moved into a missing queue since the last backup is only in that backup, so that is spared. */
static json_t *describe(const struct carrying *self, const struct kept_backup *last,
                        const char *title)
{
    json_t *spares = json_array();

    if (last)
        (void)json_array_extend(spares, json_object_get(last->partial, "spares"));
    if (last && (!last->partial || self->has_new_part))
        json_array_append_new(spares, json_integer((json_int_t)last->number));
    return json_pack(
        "{s:o, s:I, s:o}", "warning",
        json_sprintf("the backup is partial: %zu queue(s) had no leader, such as %s. They "
                     "have the messages of their last backup, if there was one",
                     json_object_size(self->missing), title),
        "whole_ms", (json_int_t)(last ? kept_whole_ms(last) : 0), "spares", spares);
}

int carry_missing_queues(const struct claim *claim, const json_t *parts, struct kept_backup *backup,
                         struct backup_failure *failure)
{
    struct carrying self = {.repository = claim->repository, .backup = backup, .failure = failure};
    const struct kept_backup *last = index_newest(&claim->index);
    const char *title = leaders_find_missing(parts);
    int rc;

    if (!title)
        return 0;
    self.missing = leaders_list_missing(parts);
    rc = check_leaders(&claim->index, parts, self.missing, failure);
    if (rc == 0 && last)
        rc = add_parts(&self, last);
    if (rc == 0)
        backup->partial = describe(&self, last, title);
    json_decref(self.missing);
    return rc;
}
