/* SPDX-License-Identifier: Apache-2.0 */
/* A snapshot holds the removal of stream files, has a checkpoint written, and pins the log. Then it replays the pinned state,
 * which says what is needed, and lets go of the rest. */
#include "backup/snapshot.h"

#include "backup/cluster_name.h"
#include "backup/leaders.h"
#include "backup/letters.h"
#include "backup/plan.h"
#include "backup/reading.h"
#include "backup/view.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "broker/metadata/agreed.h"
#include "storage/log/pin.h"

#include <stdlib.h>

#define PIN_LOOK_MS 200U
#define CHECKPOINT_PATIENCE_MS 60000U

static json_t *hex_text(uint64_t number)
{
    return json_sprintf("%016llx", (unsigned long long)number);
}

/* ---- pin ---- */

static void note_pinned(void *pinned, const struct log_extent *extent)
{
    struct backup_piece *piece = manifest_add(pinned, extent->name, extent->file_bytes);

    if (extent->bytes > 0)
        ranges_push(&piece->ranges,
                    (struct backup_range){.offset = extent->offset, .bytes = extent->bytes});
}

/* A new checkpoint keeps the replay short, and acknowledged messages out. A node whose disk is too full for one can do
 * with the last, unless it is in a cluster: its log may not know yet what the others changed while it was down. */
static int await_checkpoint(struct snapshot *snapshot)
{
    struct log *log = snapshot->node->log;
    uint64_t until_ms = clock_mono_ms() + CHECKPOINT_PATIENCE_MS;
    uint64_t checkpoint = log_ask_for_checkpoint(log);
    int rc;

    while ((rc = log_await_checkpoint(log, checkpoint, PIN_LOOK_MS)) == ERR_AGAIN) {
        if (snapshot->copier.progress->must_stop)
            return backup_fail(snapshot->failure, ERR_STOPPED, "it was interrupted");
        if (clock_mono_ms() < until_ms) {
            (void)log_ask_for_checkpoint(log);
            continue;
        }
        if (checkpoint == 0 || snapshot->node->agreed)
            return backup_fail(snapshot->failure, rc,
                               "the node does not finish a checkpoint; check its log and its disk");
        checkpoint = 0;
        until_ms = clock_mono_ms() + CHECKPOINT_PATIENCE_MS;
    }
    return rc;
}

static int pin(struct snapshot *snapshot, struct manifest *pinned, uint64_t *end)
{
    const struct backup_meeting *meeting = snapshot->order->meeting;
    int rc = await_checkpoint(snapshot);

    if (rc == 0 && meeting)
        rc = meeting->before_pin(meeting->context, snapshot->failure);
    if (rc != 0)
        return rc;
    rc = log_pin(snapshot->node->log, meeting ? meeting->pause_ms : 0, note_pinned, pinned, end);
    if (rc != 0)
        return backup_fail(snapshot->failure, rc, "the message store has failed: %s", err_text(rc));
    return meeting ? meeting->after_pin(meeting->context, snapshot->failure) : 0;
}

static int measure_whole_files(struct snapshot *snapshot, struct manifest *pinned)
{
    int rc = 0;

    for (size_t i = 0; i < pinned->count && rc == 0; i++) {
        struct backup_piece *piece = &pinned->pieces[i];
        struct copy_end end = {NULL, snapshot->order->data_dir, piece->name};

        if (piece->ranges.count > 0)
            continue;
        rc = copy_open(&end, log_disk(snapshot->node->log), 0, snapshot->failure);
        if (rc == 0 && (rc = disk_size(end.file, &piece->size)) != 0)
            (void)backup_fail(snapshot->failure, rc, "cannot read %s: %s", piece->name,
                              err_text(rc));
        disk_close(end.file);
        ranges_push(&piece->ranges, (struct backup_range){.bytes = piece->size});
    }
    manifest_sort(pinned);
    return rc;
}

/* ---- plan ---- */

/* The node's own catalog may have changed since the pin, in either direction. */
static int export_definitions(struct snapshot *snapshot, struct catalog *pinned)
{
    json_t *definitions;

    catalog_commit(pinned);
    definitions = snapshot->order->describe(snapshot->node, pinned);
    snapshot->definitions = json_dumps(definitions, JSON_COMPACT);
    json_decref(definitions);
    return snapshot->definitions
               ? 0
               : backup_fail(snapshot->failure, ERR_REFUSED, "the definitions cannot be exported");
}

static int plan_pinned(struct snapshot *snapshot, const struct manifest *pinned, uint64_t end,
                       const json_t *before)
{
    json_t *after = before ? leaders_sample(snapshot->node) : NULL;
    struct contents *contents;
    int rc = contents_open(view_new(log_disk(snapshot->node->log), DISK_DIRECT, pinned), &contents,
                           snapshot->failure);

    if (rc == 0 && log_end(contents->log) != end)
        rc = backup_fail(snapshot->failure, ERR_CORRUPT, "the last batch is damaged");
    if (rc != 0)
        (void)backup_fail_within(snapshot->failure, rc, "the node's message store cannot be read");
    if (rc == 0) {
        json_object_set_new(snapshot->manifest.about, "directory",
                            hex_text(log_directory_id(contents->log)));
        rc = export_definitions(snapshot, contents->recovery.catalog);
    }
    if (rc == 0 && before)
        leaders_choose(before, after, contents, &snapshot->manifest);
    if (rc == 0)
        plan_make(pinned, contents, &snapshot->manifest);
    contents_free(contents);
    json_decref(after);
    return rc;
}

/* A duty may begin or end while the state is pinned, so those from before and after count. `duties` may be NULL. */
static int note_duties(struct snapshot *snapshot, json_t *duties)
{
    return duties ? letters_note_duties(snapshot->node, snapshot->order->nodes, duties,
                                        snapshot->failure)
                  : 0;
}

int snapshot_take(struct snapshot *snapshot, uint64_t generation)
{
    const struct backup_order *order = snapshot->order;
    json_t *before = order->set ? leaders_sample(snapshot->node) : NULL;
    json_t *duties = order->set ? json_object() : NULL;
    struct manifest pinned = {0};
    uint64_t end = 0;
    int rc = note_duties(snapshot, duties);

    /* Before the pin: a file goes only when the log has durably forgotten it. */
    archive_hold_removals(snapshot->node->archive, true);
    if (rc == 0)
        rc = pin(snapshot, &pinned, &end);
    if (rc == 0)
        rc = note_duties(snapshot, duties);
    snapshot->manifest.generation = generation;
    snapshot->manifest.about = json_pack(
        "{s:s, s:s, s:o, s:I, s:I, s:s*, s:O*, s:o*, s:o*}", "node", order->node_name, "program",
        TOKKIMQ_VERSION, "run", hex_text(snapshot->node->run), "time_ms",
        (json_int_t)clock_wall_ms(), "end", (json_int_t)end, "set", order->set, "nodes",
        order->nodes, "duties", duties, "cluster_name", cluster_name_describe(snapshot->node));
    if (order->set)
        json_object_set_new(snapshot->manifest.about, "history",
                            json_integer((json_int_t)atomic_load(&snapshot->node->peers.history)));
    if (rc == 0)
        rc = measure_whole_files(snapshot, &pinned);
    if (rc == 0)
        rc = plan_pinned(snapshot, &pinned, end, before);
    for (size_t i = 0; i < pinned.count && rc == 0; i++)
        if (!manifest_find(&snapshot->manifest, pinned.pieces[i].name, false))
            log_unpin_file(snapshot->node->log, pinned.pieces[i].name);
    manifest_fini(&pinned);
    json_decref(before);
    return rc;
}

void snapshot_let_go(struct snapshot *snapshot, const struct backup_piece *piece)
{
    if (!piece_is_of_stream(piece))
        log_unpin_file(snapshot->node->log, piece->name);
}

void snapshot_release(struct snapshot *snapshot)
{
    archive_hold_removals(snapshot->node->archive, false);
    log_unpin(snapshot->node->log);
}

/* ---- messages ---- */

/* A difference may also mean that the node's disk has damaged a file. Then the last backup has the only good copy.
 * Without a difference no better copy is given up, and a backup that lacks a message is better than none. */
static int check_queue(struct snapshot *snapshot, struct contents *contents,
                       const struct stored_queue *queue)
{
    int rc = read_queue(contents, queue, snapshot->failure);

    if (rc != ERR_CORRUPT || snapshot->has_found_difference)
        return rc;
    log_warn("the node's data is damaged, and so is its backup. Check the disk", "reason=\"%s\"",
             snapshot->failure->text);
    snapshot->copier.progress->damaged_queues++;
    json_object_set_new(snapshot->manifest.about, "has_damage", json_true());
    return 0;
}

bool snapshot_inherits_damage(const struct manifest *base)
{
    return json_is_true(json_object_get(base->about, "has_damage"));
}

int snapshot_check_messages(struct snapshot *snapshot, struct disk *view)
{
    const struct manifest *manifest = &snapshot->manifest;
    struct contents *contents = NULL;
    int rc;

    view_limit_rate(view, &snapshot->copier);
    rc = contents_open(view, &contents, snapshot->failure);
    if (rc == 0)
        contents->must_stop = &snapshot->copier.progress->must_stop;
    for (size_t i = 0; rc == 0 && i < contents->count; i++) {
        if (snapshot->copier.progress->must_stop)
            rc = backup_fail(snapshot->failure, ERR_STOPPED, "it was interrupted");
        else if (!manifest_of_queue(manifest, "left_out", contents->queues[i].incarnation))
            rc = check_queue(snapshot, contents, &contents->queues[i]);
    }
    contents_free(contents);
    if (rc == ERR_CORRUPT)
        return backup_fail_within(snapshot->failure, rc,
                                  "the node's data is damaged, so the previous backup is kept");
    return rc;
}

/* ---- life ---- */

int snapshot_init(struct snapshot *snapshot, struct node *node, const struct backup_order *order,
                  struct backup_progress *progress, struct backup_failure *failure)
{
    const uint32_t disk_alarms = ALARMS_OF_DISK;

    *snapshot = (struct snapshot){.node = node, .order = order, .failure = failure};
    copier_init(&snapshot->copier, order->rate, progress);
    /* The files that are held for the backup must not stop publishers. If a disk alarm is on already, they are stopped for
     * other causes, and on a full disk the other kinds come and go. */
    snapshot->copier.alarms = &node->alarms;
    snapshot->copier.ending_alarms = node_alarms(node) & disk_alarms ? 0 : disk_alarms;
    if (order->set && agreed_lacks_majority(node))
        return backup_fail(failure, ERR_REFUSED,
                           "it does not reach a majority of the cluster, so it cannot know which "
                           "queues it leads; --local backs up what one node has");
    return 0;
}

void snapshot_fini(struct snapshot *snapshot)
{
    free(snapshot->definitions);
    copier_fini(&snapshot->copier);
    manifest_fini(&snapshot->manifest);
}
