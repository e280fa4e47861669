/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a backup into a plain directory. README.md says why each is safe. The first two are in snapshot.c.
 *
 *     1. pin      hold the removal of stream files, have a checkpoint written, pin the log
 *     2. plan     replay the pinned state, which says what is needed; let go of the rest
 *     3. copy     what the last backup does not have, file by file; read some of what it has, and copy
 *                 that anew if it is damaged; let go of each
 *     4. commit   write the manifest, then remove the older ones and their files */
#include "backup/take.h"

#include "backup/damage.h"
#include "backup/leaders.h"
#include "backup/lineage.h"
#include "backup/plan.h"
#include "backup/snapshot.h"
#include "backup/view.h"
#include "base/config/node_place.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "storage/log/pin.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

struct taking {
    struct snapshot snapshot;
    struct backup_failure *failure;
    struct backup_directory directory;
    const struct manifest *base; /* the last backup; or NULL */
    bool *is_due;                /* by its pieces: plan_checks */
};

/* After a lost disk or a reset, a backup that runs every night must not replace the last good one by an empty one. */
static int check_same_node(struct taking *taking)
{
    const struct backup_directory *directory = &taking->directory;
    const struct backup_order *order = taking->snapshot.order;

    for (size_t i = 0; i < directory->count; i++) {
        const struct manifest *old = &directory->manifests[i];

        if (strcmp(manifest_text(old, "directory"),
                   manifest_text(&taking->snapshot.manifest, "directory")) != 0)
            return backup_fail(taking->failure, ERR_EXISTS,
                               "'%s' holds a backup of another data directory (of node %s); move "
                               "it away, or name another directory",
                               directory->path, manifest_text(old, "node"));
    }
    return taking->base && !taking->snapshot.node->agreed
               ? lineage_check_writer(order->data_dir, order->node_name, taking->base,
                                      directory->path, taking->failure)
               : 0;
}

/* ---- what is new ---- */

static bool is_same_run(const struct taking *taking)
{
    return strcmp(manifest_text(taking->base, "run"),
                  manifest_text(&taking->snapshot.manifest, "run")) == 0;
}

/* The last backup's piece of the same file, if that may still be right; or NULL. */
static const struct backup_piece *find_held(const struct taking *taking,
                                            const struct backup_piece *piece)
{
    const struct backup_piece *held =
        taking->base ? manifest_find(taking->base, piece->name, piece->is_head) : NULL;
    struct disk_file *file = NULL;
    uint64_t size = 0;

    /* After a restart, what stands behind the needed end may yet be written again, and differently. */
    if (!held || held->version != piece->version ||
        (!is_same_run(taking) && ranges_end(&held->ranges) > ranges_end(&piece->ranges)))
        return NULL;
    if (disk_open(taking->directory.disk, held->file, DISK_PRIVATE, &file) != 0)
        return NULL;
    if (disk_size(file, &size) != 0 || size < ranges_end(&held->ranges))
        held = NULL;
    disk_close(file);
    return held;
}

static uint64_t count_new_bytes(const struct taking *taking)
{
    uint64_t bytes = strlen(taking->snapshot.definitions);

    for (size_t i = 0; i < taking->snapshot.manifest.count; i++) {
        const struct backup_piece *piece = &taking->snapshot.manifest.pieces[i];
        const struct backup_piece *held = find_held(taking, piece);
        struct backup_ranges missing;

        ranges_subtract(&piece->ranges, held ? &held->ranges : &(struct backup_ranges){0},
                        &missing);
        bytes += ranges_bytes(&missing);
        mem_free(missing.all);
    }
    return bytes;
}

/* On the node's own disk it leaves what keeps the disk alarm off. */
static int check_room(const struct taking *taking)
{
    uint64_t needed = count_new_bytes(taking);
    uint64_t reserve = 0;
    uint64_t free_bytes;
    struct statvfs fs;
    struct stat target;
    struct stat data;

    if (fstatvfs(taking->directory.lock_fd, &fs) != 0 || fs.f_blocks == 0)
        return 0; /* the writes will tell */
    free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    if (fstat(taking->directory.lock_fd, &target) == 0 &&
        stat(taking->snapshot.order->data_dir, &data) == 0 && target.st_dev == data.st_dev)
        reserve = node_limits(taking->snapshot.node)->disk_free_bytes;
    if (needed <= free_bytes - MIN(free_bytes, reserve))
        return 0;
    return backup_fail(taking->failure, -ENOSPC,
                       "not enough space in '%s': the backup needs %llu bytes more, and %llu are "
                       "free%s",
                       taking->directory.path, (unsigned long long)needed,
                       (unsigned long long)(free_bytes - MIN(free_bytes, reserve)),
                       reserve > 0 ? " above the node's disk_free_limit" : "");
}

/* ---- copy ---- */

/* The piece gets the ranges of both lists. A new one that continues another becomes part of it. */
static int copy_missing(struct taking *taking, const struct copy_end *from,
                        const struct copy_end *to, const struct backup_ranges *held,
                        const struct backup_ranges *missing, struct backup_ranges *out)
{
    size_t next = 0;
    int rc = 0;

    for (size_t i = 0; i < missing->count && rc == 0; i++) {
        const struct backup_range *range = &missing->all[i];

        while (next < held->count && held->all[next].offset < range->offset)
            ranges_push(out, held->all[next++]);
        if (out->count == 0 || ranges_end(out) != range->offset)
            ranges_push(out, (struct backup_range){.offset = range->offset, .crc = RANGE_CRC_SEED});
        rc = copy_more(&taking->snapshot.copier, from, to, &out->all[out->count - 1], range->bytes,
                       taking->failure);
    }
    while (next < held->count)
        ranges_push(out, held->all[next++]);
    return rc;
}

/* Past the page cache a write costs next to no CPU, and pushes nothing out of that cache. Small steps are better off in it. */
static unsigned flags_for_writing(const struct taking *taking, const struct backup_ranges *ranges)
{
    bool is_direct = taking->snapshot.order->rate == 0;

    for (size_t i = 0; i < ranges->count; i++)
        is_direct &= (ranges->all[i].offset | ranges->all[i].bytes) % DISK_ALIGN == 0;
    return DISK_CREATE | DISK_PRIVATE | (is_direct ? DISK_DIRECT : 0U);
}

static int fill_piece(struct taking *taking, struct backup_piece *piece,
                      const struct copy_end *from, const struct backup_ranges *held)
{
    struct copy_end to = {NULL, taking->directory.path, piece->file};
    struct backup_ranges missing;
    int rc = 0;

    ranges_subtract(&piece->ranges, held, &missing);
    taking->snapshot.copier.progress->done_bytes +=
        ranges_bytes(&piece->ranges) - ranges_bytes(&missing);
    piece->ranges.count = 0;
    if (missing.count > 0)
        rc = copy_open(&to, taking->directory.disk, flags_for_writing(taking, &missing),
                       taking->failure);
    if (rc == 0)
        rc = copy_missing(taking, from, &to, held, &missing, &piece->ranges);
    if (missing.count > 0)
        rc = copy_put_away(&taking->snapshot.copier, &to, rc, taking->failure);
    mem_free(missing.all);
    return rc;
}

/* Between two runs the data directory may have been replaced by an older copy, which then went another way under the same
 * names. So what an earlier run has copied is compared first. */
static int copy_piece(struct taking *taking, struct backup_piece *piece, struct disk *disk)
{
    const struct backup_piece *held = find_held(taking, piece);
    struct copy_end from = {NULL, taking->snapshot.order->data_dir, piece->name};
    int rc = copy_open(&from, disk, DISK_DIRECT, taking->failure);

    if (rc == 0 && held && !is_same_run(taking))
        rc = copy_checked(&taking->snapshot.copier, &from, NULL, &held->ranges, taking->failure);
    if (rc == ERR_CORRUPT) {
        taking->snapshot.has_found_difference = true;
        held = NULL;
        rc = 0;
    }
    piece->checked = held ? held->checked : taking->snapshot.manifest.generation;
    if (held)
        memcpy(piece->file, held->file, sizeof piece->file);
    else
        directory_name_file(piece, taking->snapshot.manifest.generation);
    if (rc == 0)
        rc = fill_piece(taking, piece, &from, held ? &held->ranges : &(struct backup_ranges){0});
    disk_close(from.file);
    return rc;
}

/* After copy_piece: the last backup's piece, if this one has kept its file and it has its turn to be read; or NULL. */
static const struct backup_piece *find_due(const struct taking *taking,
                                           const struct backup_piece *piece)
{
    const struct backup_piece *held =
        taking->base ? manifest_find(taking->base, piece->name, piece->is_head) : NULL;
    bool is_kept = held && strcmp(held->file, piece->file) == 0;

    return is_kept && taking->is_due[held - taking->base->pieces] ? held : NULL;
}

/* The node's file may be damaged, too, so the messages are read before the last backup is given up. */
static int copy_anew(struct taking *taking, struct backup_piece *piece, struct disk *disk)
{
    struct copy_end from = {NULL, taking->snapshot.order->data_dir, piece->name};
    int rc;

    log_warn(
        "a file of the previous backup is damaged, and is copied anew. Check the backup's disk",
        "reason=\"%s\"", taking->failure->text);
    taking->snapshot.has_found_difference = true;
    taking->snapshot.copier.progress->total_bytes += ranges_bytes(&piece->ranges);
    directory_name_file(piece, taking->snapshot.manifest.generation);
    rc = copy_open(&from, disk, DISK_DIRECT, taking->failure);
    if (rc == 0)
        rc = fill_piece(taking, piece, &from, &(struct backup_ranges){0});
    disk_close(from.file);
    return rc;
}

/* Past the page cache, which may still have what the disk has lost. */
static int check_piece(struct taking *taking, struct backup_piece *piece,
                       const struct backup_piece *held, struct disk *disk)
{
    struct copy_end old = {NULL, taking->directory.path, held->file};
    int rc = copy_open(&old, taking->directory.disk, DISK_READ_ONLY | DISK_PRIVATE | DISK_DIRECT,
                       taking->failure);

    if (rc == 0)
        rc = copy_checked(&taking->snapshot.copier, &old, NULL, &held->ranges, taking->failure);
    disk_close(old.file);
    piece->checked = taking->snapshot.manifest.generation;
    return damage_is_error(rc) ? copy_anew(taking, piece, disk) : rc;
}

/* The pieces of streams, or the others. What is new comes first, so that a backup without room fails early. */
static int copy_kind(struct taking *taking, bool of_streams, struct disk *disk)
{
    struct manifest *manifest = &taking->snapshot.manifest;
    int rc = 0;

    for (size_t i = 0; i < manifest->count && rc == 0; i++) {
        if (piece_is_of_stream(&manifest->pieces[i]) != of_streams)
            continue;
        rc = copy_piece(taking, &manifest->pieces[i], disk);
        if (!find_due(taking, &manifest->pieces[i]))
            snapshot_let_go(&taking->snapshot, &manifest->pieces[i]);
    }
    for (size_t i = 0; i < manifest->count && rc == 0; i++) {
        struct backup_piece *piece = &manifest->pieces[i];
        const struct backup_piece *held = find_due(taking, piece);

        if (piece_is_of_stream(piece) != of_streams || !held)
            continue;
        rc = check_piece(taking, piece, held, disk);
        snapshot_let_go(&taking->snapshot, piece);
    }
    return rc;
}

/* Streams come first, because retention waits for all of them. */
static int copy_pieces(struct taking *taking)
{
    struct node *node = taking->snapshot.node;
    int rc;

    taking->snapshot.copier.progress->total_bytes = manifest_bytes(&taking->snapshot.manifest);
    rc = copy_kind(taking, true, archive_disk(node->archive));
    archive_hold_removals(node->archive, false);
    if (rc == 0)
        rc = copy_kind(taking, false, log_disk(node->log));
    return copy_put_away(&taking->snapshot.copier, NULL, rc, taking->failure);
}

static int add_definitions(struct taking *taking)
{
    struct str text = str_from_c(taking->snapshot.definitions);
    struct backup_piece *piece =
        manifest_add(&taking->snapshot.manifest, BACKUP_DEFINITIONS, text.len);
    struct copy_end to = {NULL, taking->directory.path, piece->file};
    int rc;

    directory_name_file(piece, taking->snapshot.manifest.generation);
    ranges_push(&piece->ranges,
                (struct backup_range){.bytes = text.len,
                                      .crc = format_crc(RANGE_CRC_SEED, text.data, text.len)});
    rc = copy_open(&to, taking->directory.disk, DISK_CREATE | DISK_PRIVATE, taking->failure);
    if (rc == 0 && (rc = disk_write(to.file, text.data, text.len, 0)) != 0)
        (void)backup_fail(taking->failure, rc, "cannot write '%s/%s': %s", to.directory, to.name,
                          err_text(rc));
    rc = copy_finish(&to, rc, taking->failure);
    manifest_sort(&taking->snapshot.manifest);
    return rc;
}

/* Reading all messages costs as much as a full copy, so a backup that only adds to the last one does without. */
static bool must_check_messages(const struct taking *taking)
{
    return taking->snapshot.has_found_difference || taking->snapshot.order->verifies ||
           !taking->base || !is_same_run(taking) || snapshot_inherits_damage(taking->base);
}

/* ---- all of it ---- */

static int take_state(struct taking *taking)
{
    int rc = snapshot_take(&taking->snapshot, taking->directory.last_generation + 1);

    if (rc == 0)
        rc = check_same_node(taking);
    if (rc == 0)
        rc = check_room(taking);
    if (rc == 0)
        rc = copy_pieces(taking);
    snapshot_release(&taking->snapshot);
    return rc == 0 ? add_definitions(taking) : rc;
}

/* ---- the directory of a cluster's backup ---- */

struct part_search {
    const struct backup_order *order;
    bool has_member;
    char stranger[NODE_NAME_MAX]; /* the name of another part, or "" */
};

static bool lists_node(const json_t *nodes, const char *name)
{
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (str_equals(str_from_c(json_string_value(json_array_get(nodes, i))), str_from_c(name)))
            return true;
    return false;
}

static void note_part(void *context, const char *name)
{
    struct part_search *search = context;

    if (lists_node(search->order->nodes, name))
        search->has_member = true;
    else if (strchr(name, '@'))
        (void)snprintf(search->stranger, sizeof search->stranger, "%s", name);
}

/* Returns 0 for a part of a release before 0.12.0. */
static uint64_t history_of(const struct manifest *part)
{
    return (uint64_t)json_integer_value(json_object_get(part->about, "history"));
}

/* A cluster may have renamed or replaced all its nodes, or have begun a new history by a forced start, but hardly both. */
static bool is_of_other_cluster(const struct manifest *part, const json_t *own_nodes,
                                uint64_t own_history)
{
    uint64_t history = history_of(part);
    const json_t *nodes = json_object_get(part->about, "nodes");
    bool is_other = history != 0 && history != own_history;

    for (size_t i = 0; i < json_array_size(nodes); i++)
        is_other &= !lists_node(own_nodes, json_string_value(json_array_get(nodes, i)));
    return is_other;
}

/* Readers take the newest set of parts, so a second cluster would hide the backup of the first. */
static int check_same_cluster(const struct node *node, const struct backup_order *order,
                              struct backup_failure *failure)
{
    struct part_search search = {.order = order};
    struct backup_directory part;
    struct backup_failure ignored;
    struct arena arena = {0};
    bool is_foreign = false;

    if (directory_each(order->path, note_part, &search) == 0 && !search.has_member &&
        search.stranger[0] != '\0' &&
        directory_open(arena_print(&arena, "%s/%s", order->path, search.stranger).data, false,
                       &part, &ignored) == 0) {
        is_foreign = part.count > 0 && is_of_other_cluster(&part.manifests[0], order->nodes,
                                                           atomic_load(&node->peers.history));
        directory_close(&part);
    }
    arena_fini(&arena);
    return is_foreign ? backup_fail(failure, ERR_EXISTS,
                                    "'%s' holds a backup of another cluster (with node %s); move "
                                    "it away, or name another directory",
                                    order->path, search.stranger)
                      : 0;
}

static int open_directory(const struct backup_order *order, bool claims,
                          struct backup_directory *out, struct backup_failure *failure)
{
    struct arena arena = {0};
    const char *path =
        order->set ? arena_print(&arena, "%s/%s", order->path, order->node_name).data : order->path;
    int rc = claims && order->set ? directory_claim(order->path, CLUSTER_MARKER, failure) : 0;

    if (rc == 0 && claims)
        rc = directory_claim(path, NODE_MARKER, failure);
    if (rc == 0)
        rc = directory_open(path, true, out, failure);
    arena_fini(&arena);
    return rc;
}

/* A member that has lost its disk must not stop its cluster's backups. But its last part may have the only copy of its
 * unreplicated queues, so that gets another name, under which readers still find it. */
static int keep_part_of_lost_disk(struct taking *taking)
{
    const struct node *node = taking->snapshot.node;
    struct backup_directory *directory = &taking->directory;
    const struct manifest *last = directory_newest(directory);
    struct arena arena = {0};
    const char *kept;
    int rc;

    if (!last || history_of(last) != atomic_load(&node->peers.history) ||
        strtoull(manifest_text(last, "directory"), NULL, 16) == log_directory_id(node->log))
        return 0;
    kept =
        arena_print(
            &arena, "%s.replaced-%llu", directory->path,
            (unsigned long long)json_integer_value(json_object_get(last->about, "time_ms")) / 1000)
            .data;
    if (rename(directory->path, kept) == 0) {
        log_warn(
            "this node has a new data directory, so its part of the previous backup was moved "
            "aside. Restore its unreplicated queues from there with restore --queue, or delete it",
            "path='%s'", kept);
        directory_close(directory);
        rc = open_directory(taking->snapshot.order, true, directory, taking->failure);
    } else {
        rc = -errno;
        (void)backup_fail(taking->failure, rc, "cannot rename '%s' to '%s': %s", directory->path,
                          kept, err_text(rc));
    }
    arena_fini(&arena);
    return rc;
}

static int take_into(struct taking *taking, json_t **claims)
{
    struct backup_directory *directory = &taking->directory;
    uint64_t generation = directory->last_generation + 1;
    int rc;

    if (directory->damage_rc != 0 && !damage_is_error(directory->damage_rc))
        return backup_fail(taking->failure, directory->damage_rc, "%s", directory->damage.text);
    directory_sweep(directory);
    taking->base = directory_newest(directory);
    if (taking->base)
        taking->is_due = plan_checks(taking->base, taking->snapshot.order->verifies);
    rc = take_state(taking);
    if (rc == 0 && must_check_messages(taking))
        rc = snapshot_check_messages(&taking->snapshot, view_new(directory->disk, DISK_READ_ONLY,
                                                                 &taking->snapshot.manifest));
    if (rc == 0)
        lineage_note(taking->snapshot.order->data_dir, &taking->snapshot.manifest);
    if (rc == 0)
        rc = directory_add(directory, &taking->snapshot.manifest, taking->failure);
    if (rc != 0)
        directory_sweep(directory);
    else if (taking->snapshot.order->set)
        *claims = leaders_claims(directory_newest(directory));
    else
        directory_keep_only(directory, generation);
    return rc;
}

int backup_take(struct node *node, const struct backup_order *order,
                struct backup_progress *progress, json_t **claims, struct backup_failure *failure)
{
    struct taking taking = {.failure = failure, .directory.lock_fd = -1};
    int rc = snapshot_init(&taking.snapshot, node, order, progress, failure);

    *claims = NULL;
    if (rc == 0 && order->set)
        rc = check_same_cluster(node, order, failure);
    if (rc == 0)
        rc = open_directory(order, true, &taking.directory, failure);
    if (rc == 0 && order->set)
        rc = keep_part_of_lost_disk(&taking);
    if (rc == 0)
        rc = take_into(&taking, claims);
    directory_close(&taking.directory);
    mem_free(taking.is_due);
    snapshot_fini(&taking.snapshot);
    return rc;
}

int backup_settle(const struct backup_order *order, bool keeps, struct backup_failure *failure)
{
    struct backup_directory directory;
    const struct manifest *manifest;
    int rc = open_directory(order, false, &directory, failure);

    if (rc != 0)
        return rc;
    manifest = directory_find_set(&directory, order->set);
    if (manifest && keeps)
        directory_keep_only(&directory, manifest->generation);
    else if (manifest)
        directory_drop(&directory, manifest->generation);
    directory_close(&directory);
    return 0;
}
