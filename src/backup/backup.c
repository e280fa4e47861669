/* SPDX-License-Identifier: Apache-2.0 */
/* A cluster's backup counts when each of its nodes has a manifest of it, and some node has each queue. Until then all
 * nodes keep the manifests of the one before. */
#include "backup/backup.h"

#include "backup/leaders.h"
#include "backup/view.h"
#include "base/err.h"
#include "base/mem.h"
#include "storage/log/pin.h"

#include <stdlib.h>

/* ---- directories ---- */

static int add_directory(struct backup *backup, const char *path, struct backup_failure *failure)
{
    struct backup_directory directory;
    int rc = directory_open(path, false, &directory, failure);

    if (rc != 0)
        return rc;
    backup->directories =
        mem_resize(backup->directories, (backup->directory_count + 1) * sizeof directory);
    backup->directories[backup->directory_count++] = directory;
    return 0;
}

struct listing {
    struct backup *backup;
    const char *path;
    struct backup_failure *failure;
    int rc;
};

static void add_if_of_node(void *context, const char *name)
{
    struct listing *listing = context;
    struct arena arena = {0};
    const char *path = arena_print(&arena, "%s/%s", listing->path, name).data;

    if (listing->rc == 0 && directory_has(path, NODE_MARKER))
        listing->rc = add_directory(listing->backup, path, listing->failure);
    arena_fini(&arena);
}

static int add_directories(struct backup *backup, const char *path, struct backup_failure *failure)
{
    struct listing listing = {backup, path, failure, 0};
    int rc = directory_each(path, add_if_of_node, &listing);

    return rc == 0 ? listing.rc
                   : backup_fail(failure, rc, "cannot open '%s': %s", path, err_text(rc));
}

/* ---- which backup counts ---- */

static void add_part(struct backup *backup, struct backup_part part)
{
    backup->parts = mem_resize(backup->parts, (backup->count + 1) * sizeof part);
    backup->parts[backup->count++] = part;
}

static bool add_part_of(struct backup *backup, const char *set, const char *node)
{
    for (size_t i = 0; i < backup->directory_count; i++) {
        const struct manifest *manifest = directory_find_set(&backup->directories[i], set);

        if (manifest && strcmp(manifest_text(manifest, "node"), node) == 0) {
            add_part(backup, (struct backup_part){&backup->directories[i], manifest});
            return true;
        }
    }
    return false;
}

static int check_all_queues(const struct backup *backup, struct backup_failure *failure)
{
    json_t *claims = json_array();
    const char *missing;

    for (size_t i = 0; i < backup->count; i++)
        json_array_append(claims, backup->parts[i].manifest->about);
    missing = leaders_find_missing(claims);
    json_decref(claims);
    return missing ? backup_fail(failure, ERR_CORRUPT, "no part has %s", missing) : 0;
}

/* Takes the parts that belong together with `one`. */
static int take_set(struct backup *backup, const struct manifest *one,
                    struct backup_failure *failure)
{
    const json_t *nodes = json_object_get(one->about, "nodes");

    backup->count = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const char *node = json_string_value(json_array_get(nodes, i));

        if (!node || !add_part_of(backup, manifest_text(one, "set"), node))
            return backup_fail(
                failure, ERR_CORRUPT,
                "the part of node %s is missing, or is of another time. Each node "
                "writes its part on its own machine: copy them all into this directory, or "
                "restore the others with --recover",
                node ? node : "?");
    }
    if (backup->count == 0)
        return backup_fail(failure, ERR_CORRUPT, "a manifest names no nodes");
    return check_all_queues(backup, failure);
}

static bool is_newer(const struct manifest *one, const struct manifest *other)
{
    return !other || json_integer_value(json_object_get(one->about, "time_ms")) >
                         json_integer_value(json_object_get(other->about, "time_ms"));
}

/* Any directory with a part of the newest complete backup has no later complete one, and one of the backups that are
 * complete was made after all others. If none is complete, it returns the last that was begun, whose lack is the one to
 * report. */
static const struct manifest *find_newest_set(struct backup *backup, struct backup_failure *failure)
{
    const struct manifest *newest = NULL;
    const struct manifest *last = NULL;

    for (size_t i = 0; i < backup->directory_count; i++) {
        const struct backup_directory *directory = &backup->directories[i];
        size_t k = 0;

        while (k < directory->count && take_set(backup, &directory->manifests[k], failure) != 0)
            k++;
        if (k < directory->count && is_newer(&directory->manifests[k], newest))
            newest = &directory->manifests[k];
        if (directory->count > 0 && is_newer(&directory->manifests[0], last))
            last = &directory->manifests[0];
    }
    return newest ? newest : last;
}

static int choose(struct backup *backup, const char *path, struct backup_failure *failure)
{
    const struct manifest *newest;

    /* An older backup is not passed off as the last one. */
    for (size_t i = 0; i < backup->directory_count; i++) {
        const struct backup_directory *directory = &backup->directories[i];

        if (directory->damage_rc != 0 && !directory_newest(directory))
            return backup_fail(failure, directory->damage_rc, "%s", directory->damage.text);
    }
    (void)backup_fail(failure, 0, "it has no manifest, so no backup was finished there");
    newest = backup->is_of_cluster ? find_newest_set(backup, failure)
                                   : directory_newest(&backup->directories[0]);
    if (!newest || (backup->is_of_cluster && take_set(backup, newest, failure) != 0))
        return backup_fail_within(failure, ERR_CORRUPT, "backup '%s' is incomplete", path);
    if (!backup->is_of_cluster)
        add_part(backup, (struct backup_part){&backup->directories[0], newest});
    return 0;
}

/* No set is complete: takes what there is of the last one. False: there is nothing. */
static bool choose_rest(struct backup *backup)
{
    const struct manifest *last = NULL;
    const json_t *nodes;

    for (size_t i = 0; i < backup->directory_count; i++) {
        const struct backup_directory *directory = &backup->directories[i];

        if (directory->count > 0 && is_newer(&directory->manifests[0], last))
            last = &directory->manifests[0];
    }
    nodes = last ? json_object_get(last->about, "nodes") : NULL;
    backup->count = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const char *node = json_string_value(json_array_get(nodes, i));

        if (node)
            (void)add_part_of(backup, manifest_text(last, "set"), node);
    }
    return backup->count > 0;
}

static bool is_held(const struct backup *backup, uint64_t incarnation)
{
    for (size_t i = 0; i < backup->count; i++)
        if (!manifest_of_queue(backup->parts[i].manifest, "left_out", incarnation))
            return true;
    return false;
}

/* The other parts know only the names of these queues. */
void backup_name_lacking_queues(struct backup *backup)
{
    const char *key;
    json_t *title;

    json_object_foreach(json_object_get(backup->parts[0].manifest->about, "left_out"), key, title)
    {
        if (json_is_string(title) && !is_held(backup, strtoull(key, NULL, 10)))
            lines_add(&backup->lacks, "%s: all messages are lost", json_string_value(title));
    }
}

static bool has_part_of_cluster(const struct backup *backup)
{
    for (size_t i = 0; i < backup->directory_count; i++) {
        const struct manifest *newest = directory_newest(&backup->directories[i]);

        if (newest && manifest_text(newest, "set")[0] != '\0')
            return true;
    }
    return false;
}

int backup_open(const char *path, bool takes_rest, struct backup *out,
                struct backup_failure *failure)
{
    int rc = 0;

    /* Parts that were copied together by hand have no marker above them. */
    *out = (struct backup){0};
    if (!directory_has(path, NODE_MARKER))
        rc = add_directories(out, path, failure);
    out->is_of_cluster = directory_has(path, CLUSTER_MARKER) || has_part_of_cluster(out);
    if (!out->is_of_cluster && (rc == 0 || out->directory_count == 0)) {
        backup_close(out);
        rc = add_directory(out, path, failure);
    }
    if (rc == 0)
        rc = choose(out, path, failure);
    if (takes_rest && out->is_of_cluster && damage_is_error(rc) && choose_rest(out)) {
        lines_add(&out->lacks, "%s", failure->text);
        backup_name_lacking_queues(out);
        rc = 0;
    }
    if (rc != 0)
        backup_close(out);
    return rc;
}

void backup_close(struct backup *backup)
{
    for (size_t i = 0; i < backup->directory_count; i++)
        directory_close(&backup->directories[i]);
    mem_free(backup->directories);
    mem_free(backup->parts);
    lines_fini(&backup->lacks);
    *backup = (struct backup){0};
}

/* ---- parts ---- */

/* Below 0: it has left the queue out. 0: it has no epoch for it, or does not know it. */
static json_int_t claim_of(const struct backup_part *part, uint64_t incarnation)
{
    const json_t *epoch = manifest_of_queue(part->manifest, "epochs", incarnation);

    if (manifest_of_queue(part->manifest, "left_out", incarnation))
        return -1;
    return epoch ? (json_int_t)(uint32_t)json_integer_value(epoch) + 1 : 0;
}

/* When the leader changed between two pins, both nodes have the queue. The later one has all that the earlier had. */
bool backup_holds(const struct backup *backup, const struct backup_part *part, uint64_t incarnation)
{
    json_int_t own = claim_of(part, incarnation);

    for (size_t i = 0; i < backup->count; i++)
        if (claim_of(&backup->parts[i], incarnation) > own)
            return false;
    return own >= 0;
}

int backup_contents(const struct backup_part *part, struct contents **out,
                    struct backup_failure *failure)
{
    int rc = contents_open(view_new(part->directory->disk, DISK_READ_ONLY, part->manifest), out,
                           failure);

    if (rc != 0)
        return backup_fail_within(failure, rc, "backup '%s'", part->directory->path);
    (*out)->must_stop = part->directory->is_unreachable;
    return 0;
}

/* ---- damaged parts ---- */

/* To a replay, damage to the last batches looks like the end of the log. */
static bool ends_early(const struct manifest *manifest, const struct log *log)
{
    uint64_t end = 0;

    for (size_t i = 0; i < manifest->count; i++)
        if (str_starts_with(str_from_c(manifest->pieces[i].name), STR("segment-")))
            end = ranges_end(&manifest->pieces[i].ranges);
    return log_end_offset(log) < end;
}

static void compare_lengths(const struct manifest *manifest, struct examined_part *examined)
{
    json_t *left = json_copy(json_object_get(manifest->about, "lengths"));
    char own_key[QUEUE_KEY_MAX];
    const char *key;
    json_t *length;

    for (size_t i = 0; i < examined->contents->count; i++) {
        struct stored_queue *queue = &examined->contents->queues[i];

        length = json_object_get(left, manifest_queue_key(queue->incarnation, own_key));
        queue->backed_up = (uint64_t)json_integer_value(json_array_get(length, 1));
        (void)json_object_del(left, own_key);
    }
    json_object_foreach(left, key, length)
    {
        const char *title = json_string_value(json_array_get(length, 0));

        if (title)
            lines_add(&examined->lost_queues, "%s: all %lld messages are lost", title,
                      (long long)json_integer_value(json_array_get(length, 1)));
    }
    json_decref(left);
}

int backup_examine(const struct backup_part *part, struct examined_part *out,
                   struct backup_failure *failure)
{
    int rc;

    *out = (struct examined_part){0};
    rc = damage_survey(part->directory, part->manifest, &out->damage, failure);
    if (rc != 0 || !damage_is_found(&out->damage))
        return rc == 0 ? backup_contents(part, &out->contents, failure) : rc;
    rc = contents_recover(view_new_of_damaged(part->directory->disk, part->manifest, &out->damage),
                          &out->contents, failure);
    if (rc != 0)
        return backup_fail_within(failure, rc, "backup '%s'", part->directory->path);
    out->contents->must_stop = part->directory->is_unreachable;
    out->contents->lacks_records |= ends_early(part->manifest, out->contents->log);
    if (out->contents->lacks_records)
        compare_lengths(part->manifest, out);
    return 0;
}

void examined_fini(struct examined_part *examined)
{
    contents_free(examined->contents);
    damage_fini(&examined->damage);
    lines_fini(&examined->lost_queues);
    examined->contents = NULL;
}
