/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a backup. README.md says why each is safe.
 *
 *     1. pin      hold the removal of stream files, have a checkpoint written, pin the log
 *     2. plan     replay the pinned state, which says what is needed; let go of the rest
 *     3. copy     what the last backup does not have, file by file; read some of what it has, and copy
 *                 that anew if it is damaged; let go of each
 *     4. commit   write the manifest, then remove the older ones and their files */
#include "backup/take.h"

#include "backup/damage.h"
#include "backup/leaders.h"
#include "backup/plan.h"
#include "backup/reading.h"
#include "backup/view.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/metadata/agreed.h"
#include "storage/log/pin.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#define PIN_LOOK_MS 200U
#define CHECKPOINT_PATIENCE_MS 60000U

struct taking {
    struct node *node;
    const struct backup_order *order;
    struct backup_failure *failure;
    struct backup_directory directory;
    const struct manifest *base; /* the last backup; or NULL */
    bool *is_due;                /* by its pieces: plan_checks */
    struct manifest manifest; /* the plan, whose pieces get their files and checksums one by one */
    char *definitions;        /* of the pinned state, as JSON; freed by: free */
    struct copier copier;
    bool has_found_difference; /* between the node's files and what the last backup has of them */
};

static json_t *hex_text(uint64_t number)
{
    return json_sprintf("%016llx", (unsigned long long)number);
}

/* ---- pin ---- */

static void note_pinned(void *pinned, const struct log_extent *extent)
{
    struct backup_piece *piece = manifest_add(pinned, extent->name, extent->file_bytes);

    if (extent->bytes > 0)
        ranges_push(&piece->ranges, (struct backup_range){extent->offset, extent->bytes, 0});
}

/* A new checkpoint keeps the replay short, and acknowledged messages out. A node whose disk is too full for one can do
 * with the last, unless it is in a cluster: its log may not know yet what the others changed while it was down. */
static int await_checkpoint(struct taking *taking)
{
    struct log *log = taking->node->log;
    uint64_t until_ms = clock_mono_ms() + CHECKPOINT_PATIENCE_MS;
    uint64_t checkpoint = log_ask_for_checkpoint(log);
    int rc;

    while ((rc = log_await_checkpoint(log, checkpoint, PIN_LOOK_MS)) == ERR_AGAIN) {
        if (taking->copier.progress->must_stop)
            return backup_fail(taking->failure, ERR_STOPPED, "it was interrupted");
        if (clock_mono_ms() < until_ms) {
            (void)log_ask_for_checkpoint(log);
            continue;
        }
        if (checkpoint == 0 || taking->node->agreed)
            return backup_fail(taking->failure, rc,
                               "the node does not finish a checkpoint; check its log and its disk");
        checkpoint = 0;
        until_ms = clock_mono_ms() + CHECKPOINT_PATIENCE_MS;
    }
    return rc;
}

static int pin(struct taking *taking, struct manifest *pinned, uint64_t *end)
{
    const struct backup_meeting *meeting = taking->order->meeting;
    int rc = await_checkpoint(taking);

    if (rc == 0 && meeting)
        rc = meeting->before_pin(meeting->context, taking->failure);
    if (rc != 0)
        return rc;
    rc = log_pin(taking->node->log, meeting ? meeting->pause_ms : 0, note_pinned, pinned, end);
    if (rc != 0)
        return backup_fail(taking->failure, rc, "the message store has failed: %s", err_text(rc));
    return meeting ? meeting->after_pin(meeting->context, taking->failure) : 0;
}

static int measure_whole_files(struct taking *taking, struct manifest *pinned)
{
    int rc = 0;

    for (size_t i = 0; i < pinned->count && rc == 0; i++) {
        struct backup_piece *piece = &pinned->pieces[i];
        struct copy_end end = {NULL, taking->order->data_dir, piece->name};

        if (piece->ranges.count > 0)
            continue;
        rc = copy_open(&end, log_disk(taking->node->log), 0, taking->failure);
        if (rc == 0 && (rc = disk_size(end.file, &piece->size)) != 0)
            (void)backup_fail(taking->failure, rc, "cannot read %s: %s", piece->name, err_text(rc));
        disk_close(end.file);
        ranges_push(&piece->ranges, (struct backup_range){0, piece->size, 0});
    }
    manifest_sort(pinned);
    return rc;
}

/* ---- plan ---- */

/* After a lost disk or a reset, a backup that runs every night must not replace the last good one by an empty one. */
static int check_same_node(struct taking *taking)
{
    const struct backup_directory *directory = &taking->directory;

    for (size_t i = 0; i < directory->count; i++) {
        const struct manifest *old = &directory->manifests[i];

        if (strcmp(manifest_text(old, "directory"),
                   manifest_text(&taking->manifest, "directory")) != 0)
            return backup_fail(taking->failure, ERR_EXISTS,
                               "'%s' holds a backup of another data directory (of node %s); move "
                               "it away, or name another directory",
                               directory->path, manifest_text(old, "node"));
    }
    return 0;
}

/* The node's own catalog may have changed since the pin, in either direction. */
static int export_definitions(struct taking *taking, struct catalog *pinned)
{
    json_t *definitions;

    catalog_commit(pinned);
    definitions = taking->order->describe(taking->node, pinned);
    taking->definitions = json_dumps(definitions, JSON_COMPACT);
    json_decref(definitions);
    return taking->definitions
               ? 0
               : backup_fail(taking->failure, ERR_REFUSED, "the definitions cannot be exported");
}

static int plan_pinned(struct taking *taking, const struct manifest *pinned, uint64_t end,
                       const json_t *before)
{
    json_t *after = before ? leaders_sample(taking->node) : NULL;
    struct contents *contents;
    int rc = contents_open(view_new(log_disk(taking->node->log), DISK_DIRECT, pinned), &contents,
                           taking->failure);

    if (rc == 0 && log_end(contents->log) != end)
        rc = backup_fail(taking->failure, ERR_CORRUPT, "the last batch is damaged");
    if (rc != 0)
        (void)backup_fail_within(taking->failure, rc, "the node's message store cannot be read");
    if (rc == 0) {
        json_object_set_new(taking->manifest.about, "directory",
                            hex_text(log_directory_id(contents->log)));
        rc = check_same_node(taking);
    }
    if (rc == 0)
        rc = export_definitions(taking, contents->recovery.catalog);
    if (rc == 0 && before)
        leaders_choose(before, after, contents, &taking->manifest);
    if (rc == 0)
        plan_make(pinned, contents, &taking->manifest);
    contents_free(contents);
    json_decref(after);
    return rc;
}

static int pin_and_plan(struct taking *taking)
{
    const struct backup_order *order = taking->order;
    json_t *before = order->set ? leaders_sample(taking->node) : NULL;
    struct manifest pinned = {0};
    uint64_t end = 0;
    int rc = pin(taking, &pinned, &end);

    taking->manifest.generation = taking->directory.last_generation + 1;
    taking->manifest.about =
        json_pack("{s:s, s:s, s:o, s:I, s:s*, s:O*}", "node", order->node_name, "program",
                  TOKKIMQ_VERSION, "run", hex_text(taking->node->run), "time_ms",
                  (json_int_t)clock_wall_ms(), "set", order->set, "nodes", order->nodes);
    if (rc == 0)
        rc = measure_whole_files(taking, &pinned);
    if (rc == 0)
        rc = plan_pinned(taking, &pinned, end, before);
    for (size_t i = 0; i < pinned.count && rc == 0; i++)
        if (!manifest_find(&taking->manifest, pinned.pieces[i].name, false))
            log_unpin_file(taking->node->log, pinned.pieces[i].name);
    manifest_fini(&pinned);
    json_decref(before);
    return rc;
}

/* ---- what is new ---- */

static bool is_same_run(const struct taking *taking)
{
    return strcmp(manifest_text(taking->base, "run"), manifest_text(&taking->manifest, "run")) == 0;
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
    uint64_t bytes = strlen(taking->definitions);

    for (size_t i = 0; i < taking->manifest.count; i++) {
        const struct backup_piece *piece = &taking->manifest.pieces[i];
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
        stat(taking->order->data_dir, &data) == 0 && target.st_dev == data.st_dev)
        reserve = node_limits(taking->node)->disk_free_bytes;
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
            ranges_push(out, (struct backup_range){range->offset, 0, RANGE_CRC_SEED});
        rc = copy_more(&taking->copier, from, to, &out->all[out->count - 1], range->bytes,
                       taking->failure);
    }
    while (next < held->count)
        ranges_push(out, held->all[next++]);
    return rc;
}

/* Past the page cache a write costs next to no CPU, and pushes nothing out of that cache. Small steps are better off in it. */
static unsigned flags_for_writing(const struct taking *taking, const struct backup_ranges *ranges)
{
    bool is_direct = taking->order->rate == 0;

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
    taking->copier.progress->done_bytes += ranges_bytes(&piece->ranges) - ranges_bytes(&missing);
    piece->ranges.count = 0;
    if (missing.count > 0)
        rc = copy_open(&to, taking->directory.disk, flags_for_writing(taking, &missing),
                       taking->failure);
    if (rc == 0)
        rc = copy_missing(taking, from, &to, held, &missing, &piece->ranges);
    if (missing.count > 0)
        rc = copy_put_away(&taking->copier, &to, rc, taking->failure);
    mem_free(missing.all);
    return rc;
}

/* Between two runs the data directory may have been replaced by an older copy, which then went another way under the same
 * names. So what an earlier run has copied is compared first. */
static int copy_piece(struct taking *taking, struct backup_piece *piece, struct disk *disk)
{
    const struct backup_piece *held = find_held(taking, piece);
    struct copy_end from = {NULL, taking->order->data_dir, piece->name};
    int rc = copy_open(&from, disk, DISK_DIRECT, taking->failure);

    if (rc == 0 && held && !is_same_run(taking))
        rc = copy_checked(&taking->copier, &from, NULL, &held->ranges, taking->failure);
    if (rc == ERR_CORRUPT) {
        taking->has_found_difference = true;
        held = NULL;
        rc = 0;
    }
    piece->checked = held ? held->checked : taking->manifest.generation;
    if (held)
        memcpy(piece->file, held->file, sizeof piece->file);
    else
        directory_name_file(piece, taking->manifest.generation);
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
    struct copy_end from = {NULL, taking->order->data_dir, piece->name};
    int rc;

    log_warn(
        "a file of the previous backup is damaged, and is copied anew. Check the backup's disk",
        "reason=\"%s\"", taking->failure->text);
    taking->has_found_difference = true;
    taking->copier.progress->total_bytes += ranges_bytes(&piece->ranges);
    directory_name_file(piece, taking->manifest.generation);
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
        rc = copy_checked(&taking->copier, &old, NULL, &held->ranges, taking->failure);
    disk_close(old.file);
    piece->checked = taking->manifest.generation;
    return damage_is_error(rc) ? copy_anew(taking, piece, disk) : rc;
}

static void let_go(struct taking *taking, const struct backup_piece *piece)
{
    if (!piece_is_of_stream(piece))
        log_unpin_file(taking->node->log, piece->name);
}

/* The pieces of streams, or the others. What is new comes first, so that a backup without room fails early. */
static int copy_kind(struct taking *taking, bool of_streams, struct disk *disk)
{
    struct manifest *manifest = &taking->manifest;
    int rc = 0;

    for (size_t i = 0; i < manifest->count && rc == 0; i++) {
        if (piece_is_of_stream(&manifest->pieces[i]) != of_streams)
            continue;
        rc = copy_piece(taking, &manifest->pieces[i], disk);
        if (!find_due(taking, &manifest->pieces[i]))
            let_go(taking, &manifest->pieces[i]);
    }
    for (size_t i = 0; i < manifest->count && rc == 0; i++) {
        struct backup_piece *piece = &manifest->pieces[i];
        const struct backup_piece *held = find_due(taking, piece);

        if (piece_is_of_stream(piece) != of_streams || !held)
            continue;
        rc = check_piece(taking, piece, held, disk);
        let_go(taking, piece);
    }
    return rc;
}

/* Streams come first, because retention waits for all of them. */
static int copy_pieces(struct taking *taking)
{
    struct node *node = taking->node;
    int rc;

    taking->copier.progress->total_bytes = manifest_bytes(&taking->manifest);
    rc = copy_kind(taking, true, archive_disk(node->archive));
    archive_hold_removals(node->archive, false);
    if (rc == 0)
        rc = copy_kind(taking, false, log_disk(node->log));
    return copy_put_away(&taking->copier, NULL, rc, taking->failure);
}

static int add_definitions(struct taking *taking)
{
    struct str text = str_from_c(taking->definitions);
    struct backup_piece *piece = manifest_add(&taking->manifest, BACKUP_DEFINITIONS, text.len);
    struct copy_end to = {NULL, taking->directory.path, piece->file};
    int rc;

    directory_name_file(piece, taking->manifest.generation);
    ranges_push(&piece->ranges, (struct backup_range){
                                    0, text.len, format_crc(RANGE_CRC_SEED, text.data, text.len)});
    rc = copy_open(&to, taking->directory.disk, DISK_CREATE | DISK_PRIVATE, taking->failure);
    if (rc == 0 && (rc = disk_write(to.file, text.data, text.len, 0)) != 0)
        (void)backup_fail(taking->failure, rc, "cannot write '%s/%s': %s", to.directory, to.name,
                          err_text(rc));
    rc = copy_finish(&to, rc, taking->failure);
    manifest_sort(&taking->manifest);
    return rc;
}

/* A difference may also mean that the node's disk has damaged a file. Then the last backup has the only good copy.
 * Without a difference no better copy is given up, and a backup that lacks a message is better than none. */
static int check_queue(struct taking *taking, struct contents *contents,
                       const struct stored_queue *queue)
{
    int rc = read_queue(contents, queue, taking->failure);

    if (rc != ERR_CORRUPT || taking->has_found_difference)
        return rc;
    log_warn("the node's data is damaged, and so is its backup. Check the disk", "reason=\"%s\"",
             taking->failure->text);
    taking->copier.progress->damaged_queues++;
    return 0;
}

/* Reading all messages costs as much as a full copy, so a backup that only adds to the last one does without. */
static bool must_check_messages(const struct taking *taking)
{
    return taking->has_found_difference || taking->order->verifies || !taking->base ||
           !is_same_run(taking);
}

static int check_new_messages(struct taking *taking)
{
    const struct manifest *manifest = &taking->manifest;
    struct contents *contents = NULL;
    struct disk *view = view_new(taking->directory.disk, DISK_READ_ONLY, manifest);
    int rc;

    view_limit_rate(view, &taking->copier);
    rc = contents_open(view, &contents, taking->failure);
    if (rc == 0)
        contents->must_stop = &taking->copier.progress->must_stop;
    for (size_t i = 0; rc == 0 && i < contents->count; i++) {
        if (taking->copier.progress->must_stop)
            rc = backup_fail(taking->failure, ERR_STOPPED, "it was interrupted");
        else if (!manifest_of_queue(manifest, "left_out", contents->queues[i].incarnation))
            rc = check_queue(taking, contents, &contents->queues[i]);
    }
    contents_free(contents);
    if (rc == ERR_CORRUPT)
        return backup_fail_within(taking->failure, rc,
                                  "the node's data is damaged, so the previous backup is kept");
    return rc;
}

/* ---- all of it ---- */

static int take_state(struct taking *taking)
{
    int rc;

    /* Before the pin: a file goes only when the log has durably forgotten it. */
    archive_hold_removals(taking->node->archive, true);
    rc = pin_and_plan(taking);
    if (rc == 0)
        rc = check_room(taking);
    if (rc == 0)
        rc = copy_pieces(taking);
    archive_hold_removals(taking->node->archive, false);
    log_unpin(taking->node->log);
    return rc == 0 ? add_definitions(taking) : rc;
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
        taking->is_due = plan_checks(taking->base, taking->order->verifies);
    rc = take_state(taking);
    if (rc == 0 && must_check_messages(taking))
        rc = check_new_messages(taking);
    if (rc == 0)
        rc = directory_add(directory, &taking->manifest, taking->failure);
    if (rc != 0)
        directory_sweep(directory);
    else if (taking->order->set)
        *claims = leaders_claims(directory_newest(directory));
    else
        directory_keep_only(directory, generation);
    return rc;
}

int backup_take(struct node *node, const struct backup_order *order,
                struct backup_progress *progress, json_t **claims, struct backup_failure *failure)
{
    const uint32_t disk_alarms = ALARMS_OF_DISK;
    struct taking taking = {.node = node, .order = order, .failure = failure};
    int rc;

    *claims = NULL;
    if (order->set && agreed_lacks_majority(node))
        return backup_fail(failure, ERR_REFUSED,
                           "it does not reach a majority of the cluster, so it cannot know which "
                           "queues it leads; --local backs up what one node has");
    rc = open_directory(order, true, &taking.directory, failure);
    if (rc != 0)
        return rc;
    copier_init(&taking.copier, order->rate, progress);
    /* The files that are held for the backup must not stop publishers. If a disk alarm is on already, they are stopped for
     * other causes, and on a full disk the other kinds come and go. */
    taking.copier.alarms = &node->alarms;
    taking.copier.ending_alarms = node_alarms(node) & disk_alarms ? 0 : disk_alarms;
    rc = take_into(&taking, claims);
    free(taking.definitions);
    mem_free(taking.is_due);
    copier_fini(&taking.copier);
    manifest_fini(&taking.manifest);
    directory_close(&taking.directory);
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
