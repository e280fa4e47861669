/* SPDX-License-Identifier: Apache-2.0 */
/* The logs of several nodes cannot be joined as files, because their records have the same ids. So each part is replayed, and its
 * new messages are copied. One node's backup takes the same way. */
#include "backup/standby/merge.h"

#include "backup/cluster_name.h"
#include "backup/letters.h"
#include "backup/owner.h"
#include "backup/standby/lanes.h"
#include "backup/standby/streams.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "broker/state/claim_name.h"
#include "core/recovery/state.h"
#include "storage/stream/sweep.h"

struct queue_copy {
    uint64_t round; /* It was last added to the state in this round. */
    struct copied_lane lane;
    struct copied_stream stream;
};

/* The merging of one backup. */
struct merge_round {
    struct merge *merge;
    const struct download *download;
    struct contents **contents; /* of each part */
    struct copier copier;
    struct backup_failure *failure;
};

/* ---- what the target has ---- */

static struct queue_copy *copy_of(struct merge *merge, uint64_t incarnation)
{
    struct queue_copy *copy = id_map_find(&merge->copies, incarnation);

    if (!copy) {
        copy = mem_alloc_zero(sizeof *copy);
        id_map_add(&merge->copies, incarnation, copy);
    }
    return copy;
}

static bool is_in_round(const struct merge *merge, uint64_t incarnation)
{
    const struct queue_copy *copy = id_map_find(&merge->copies, incarnation);

    return copy && copy->round == merge->round;
}

static struct queue_copy *add_to_round(struct merge *merge, uint64_t incarnation)
{
    struct queue_copy *copy = copy_of(merge, incarnation);

    copy->round = merge->round;
    return copy;
}

static bool keeps_if_in_round(void *context, struct id_slot slot)
{
    const struct merge *merge = context;
    struct queue_copy *copy = slot.value;

    if (copy->round == merge->round)
        return true;
    copied_lane_fini(&copy->lane);
    mem_free(copy->stream.segments.items);
    mem_free(copy);
    return false;
}

/* Takes the pages and the lists of files out of the target's own contents. */
static void adopt(struct merge *merge, struct contents *own)
{
    for (size_t i = 0; i < own->recovery.queue_capacity; i++) {
        struct recovered_queue *lane = own->recovery.queues[i];

        if (!lane)
            continue;
        copy_of(merge, lane->incarnation)->lane =
            (struct copied_lane){lane->sequence, lane->pages, lane->page_count, {0}};
        lane->pages = NULL;
        lane->page_count = 0;
    }
    for (size_t i = 0; i < own->count; i++) {
        struct tape *tape = own->queues[i].tape;

        if (!tape)
            continue;
        copy_of(merge, tape->incarnation)->stream =
            (struct copied_stream){tape->sequence, tape->first_number, tape->segments, 0};
        tape->segments = (struct ring){0};
    }
}

int merge_open(struct merge *merge, struct backup_failure *failure)
{
    const char *path = merge->target.settings.data_dir;
    struct contents *own = NULL;
    struct disk *disk = NULL;
    int rc = disk_open_directory(path, &disk);

    if (rc != 0)
        return backup_fail(failure, rc, "cannot open '%s': %s", path, err_text(rc));
    rc = contents_open(disk, &own, failure);
    if (rc == 0)
        rc = target_open(&merge->target, failure);
    if (rc == 0)
        adopt(merge, own);
    contents_free(own);
    return rc == 0 ? 0 : backup_fail_within(failure, rc, "data directory '%s'", path);
}

void merge_close(struct merge *merge)
{
    target_close(&merge->target);
    merge->round++;
    id_map_filter(&merge->copies, keeps_if_in_round, merge);
    id_map_free_values(&merge->copies);
}

/* ---- the catalog ---- */

/* The parts are of one moment, but a node may not have applied the last changes of the cluster's metadata yet. */
static const struct contents *find_newest_catalog(const struct merge_round *round)
{
    const struct contents *newest = round->contents[0];

    for (size_t i = 1; i < round->download->backup.count; i++)
        if (round->contents[i]->recovery.applied.place > newest->recovery.applied.place)
            newest = round->contents[i];
    return newest;
}

/* Quorum queues and streams have one replica here, and are to get the others when nodes join. */
static void apply_growing(void *catalog, const struct catalog_command *command)
{
    struct catalog_command copy = *command;
    struct catalog_result result;

    if (command->kind == CATALOG_QUEUE_DECLARE &&
        queue_arguments_type(command->queue_declare.arguments) != QUEUE_CLASSIC)
        copy.queue_declare.is_born_short = true;
    catalog_apply(catalog, &copy, &result);
}

struct late_deletions {
    const struct backup *backup;
    const struct backup_part *part;
    struct catalog *catalog;
    struct arena *texts;
};

/* A queue that was deleted after its leader's pin stays, because no part need have its last dead letters. */
static void declare_if_held(void *context, const struct catalog_command *command)
{
    const struct catalog_queue_declare *declare = &command->queue_declare;
    const struct late_deletions *late = context;
    struct catalog_command kept = *command;
    const struct queue_record *namesake;
    const struct vhost *vhost;

    if (command->kind != CATALOG_QUEUE_DECLARE || queue_name_is_hidden(declare->name))
        return;
    vhost = catalog_find_working_vhost(late->catalog, command->vhost);
    if (!vhost || vhost->incarnation >= declare->incarnation)
        return;
    namesake = view_find_queue(catalog_working_view(vhost), declare->name);
    if ((namesake && namesake->ref.incarnation == declare->incarnation) ||
        !backup_holds(late->backup, late->part, declare->incarnation))
        return;
    if (namesake)
        kept.queue_declare.name =
            letters_queue_name(late->texts, declare->incarnation, declare->name);
    if (!view_find_queue(catalog_working_view(vhost), kept.queue_declare.name))
        apply_growing(late->catalog, &kept);
}

/* The original may still run after a promotion, so its upstream queues are not the standby's to take over or delete. */
static void apply_unless_claim(void *catalog, const struct catalog_command *command)
{
    if (command->kind != CATALOG_SETTING_PUT || command->setting.kind != SETTING_GLOBAL_PARAMETER ||
        !is_claim_name(command->setting.name))
        apply_growing(catalog, command);
}

static void write_catalog(struct merge_round *round)
{
    struct log_gather *state = &round->merge->target.state;
    struct kept_cluster_name name;
    struct recovery scratch;

    recovery_init(&scratch);
    catalog_emit(find_newest_catalog(round)->recovery.catalog, apply_unless_claim, scratch.catalog);
    owner_set(scratch.catalog, round->merge->owner);
    if (cluster_name_must_be_kept(scratch.catalog, round->download->backup.parts[0].manifest,
                                  &name))
        apply_growing(scratch.catalog, &name.put);
    for (size_t i = 0; i < round->download->backup.count; i++) {
        const struct recovery *part = &round->contents[i]->recovery;
        const struct backup *backup = &round->download->backup;

        catalog_emit(part->catalog, declare_if_held,
                     &(struct late_deletions){backup, &backup->parts[i], scratch.catalog,
                                              &round->contents[i]->texts});
        catalog_reserve_incarnations(
            scratch.catalog, MAX(part->last_incarnation, catalog_last_incarnation(part->catalog)));
    }
    state->is_vital = true;
    state_write_catalog(state, scratch.catalog, 0, 0);
    state->is_vital = false;
    recovery_free(&scratch);
}

/* ---- queues ---- */

static struct origin origin_of(const struct manifest *manifest, uint64_t incarnation,
                               uint64_t copy_id)
{
    return (struct origin){target_origin(manifest_text(manifest, "lineage"), copy_id),
                           manifest_of_queue(manifest, "epochs", incarnation) != NULL};
}

static int take_lanes(struct merge *merge, struct lane_copier *copier,
                      const struct recovery *recovery, const struct manifest *manifest,
                      uint64_t incarnation)
{
    const struct recovered_queue *first = recovery_find(recovery, incarnation);
    int rc = 0;

    for (uint64_t i = 0; first && i <= first->last_lane && rc == 0; i++) {
        const struct recovered_queue *lane = recovery_find(recovery, incarnation | i << LANE_SHIFT);

        if (lane)
            rc = lane_copy(copier, lane, origin_of(manifest, incarnation, lane->copy_id),
                           &add_to_round(merge, lane->incarnation)->lane);
    }
    return rc;
}

static int take_stream(struct merge_round *round, const struct contents *contents,
                       struct tape *tape, struct origin origin)
{
    const struct stream_copier copier = {&round->merge->target, log_disk(contents->log),
                                         &round->copier, round->failure};

    return stream_copy(&copier, tape, origin,
                       &add_to_round(round->merge, tape->incarnation)->stream);
}

/* Two things have a model and no queue: a deleted queue that can still be brought back, and the keys of a deduplication exchange. */
static bool stands_alone(const struct recovered_queue *model)
{
    return model->incarnation <= LANE_REST && model->headless == 0 &&
           (model->deleted_s != 0 || (model->keys && model->tail == 0));
}

static uint64_t rank_letters(const struct merge_round *round, size_t index, uint64_t incarnation)
{
    const struct backup *backup = &round->download->backup;
    const struct contents *contents = round->contents[index];
    struct stored_queue queue;

    if (!backup_holds(backup, &backup->parts[index], incarnation) ||
        letters_unsent(backup->parts[index].manifest, contents,
                       recovery_find(&contents->recovery, incarnation), &queue) == 0)
        return 0;
    return letters_rank(contents, &queue);
}

/* Several parts may have a deleted queue, and not all of them its unsent dead letters. */
static bool is_best_copy(const struct merge_round *round, size_t index,
                         const struct recovered_queue *model)
{
    const struct backup *backup = &round->download->backup;
    uint64_t own = rank_letters(round, index, model->incarnation);

    for (size_t i = 0; i < backup->count; i++)
        if (i != index && rank_letters(round, i, model->incarnation) > own)
            return false;
    return backup_holds(backup, &backup->parts[index], model->incarnation) &&
           !letters_are_settled(backup->parts[index].manifest, model);
}

static int take_part(struct merge_round *round, size_t index)
{
    const struct backup *backup = &round->download->backup;
    const struct backup_part *part = &backup->parts[index];
    const struct contents *contents = round->contents[index];
    struct merge *merge = round->merge;
    struct lane_copier copier = {.target = &merge->target,
                                 .source = contents->log,
                                 .download = round->download,
                                 .failure = round->failure};
    int rc = 0;

    for (size_t i = 0; i < contents->count && rc == 0; i++) {
        const struct stored_queue *queue = &contents->queues[i];

        if (!backup_holds(backup, part, queue->incarnation) ||
            is_in_round(merge, queue->incarnation))
            continue;
        rc = queue->tape
                 ? take_stream(round, contents, queue->tape,
                               origin_of(part->manifest, queue->incarnation, queue->copy_id))
                 : take_lanes(merge, &copier, &contents->recovery, part->manifest,
                              queue->incarnation);
    }
    for (size_t i = 0; i < contents->recovery.queue_capacity && rc == 0; i++) {
        const struct recovered_queue *model = contents->recovery.queues[i];

        if (model && stands_alone(model) && !is_in_round(merge, model->incarnation) &&
            is_best_copy(round, index, model))
            rc =
                take_lanes(merge, &copier, &contents->recovery, part->manifest, model->incarnation);
    }
    if (copier.damaged > 0)
        log_warn_rarely("the standby lacks messages that were damaged before their backup. Check "
                        "that node's disk",
                        "node=%s messages=%llu", manifest_text(part->manifest, "node"),
                        (unsigned long long)copier.damaged);
    lane_copier_fini(&copier);
    return rc;
}

/* A stream whose leader had not heard of it yet is in no part. It needs a state all the same, or a replay would apply the records
 * of a later round that was not committed. */
static int take_new_streams(struct merge_round *round)
{
    const struct contents *contents = find_newest_catalog(round);
    int rc = 0;

    for (size_t i = 0; i < contents->count && rc == 0; i++) {
        struct tape *tape = contents->queues[i].tape;

        if (!tape || is_in_round(round->merge, tape->incarnation))
            continue;
        tape_reset(tape, 0, 0);
        rc = take_stream(round, contents, tape, (struct origin){.id = target_origin("", 0)});
    }
    return rc;
}

/* Removes the files that no stream has any more. */
static void sweep_files(const struct merge *merge)
{
    struct ring kept = {0};

    for (uint32_t i = 0; i < merge->copies.capacity; i++) {
        const struct id_slot *slot = &merge->copies.slots[i];
        const struct queue_copy *copy = slot->value;

        if (copy && copy->stream.segments.count > 0)
            *RING_PUSH(&kept, struct archive_range) =
                (struct archive_range){slot->id, copy->stream.first_number,
                                       copy->stream.first_number + copy->stream.segments.count};
    }
    archive_sweep_disk(target_stream_disk(&merge->target), kept.items, kept.count, false);
    mem_free(kept.items);
}

/* ---- a round ---- */

static int gather_state(struct merge_round *round)
{
    const struct download *download = round->download;
    int rc = 0;

    for (size_t i = 0; i < download->backup.count && rc == 0; i++)
        rc = backup_contents(&download->backup.parts[i], &round->contents[i], round->failure);
    if (rc == 0)
        write_catalog(round);
    for (size_t i = 0; i < download->backup.count && rc == 0; i++)
        rc = take_part(round, i);
    if (rc == 0)
        rc = take_new_streams(round);
    /* A replay may have taken a failed read for the end of the log. */
    return download->rc == 0
               ? rc
               : backup_fail(round->failure, download->rc, "%s", download->failure.text);
}

static int run_round(struct merge *merge, const struct download *download,
                     struct backup_failure *failure)
{
    struct merge_round round = {.merge = merge, .download = download, .failure = failure};
    struct backup_progress progress = {0};
    int rc;

    merge->round++;
    round.contents = mem_alloc_zero(download->backup.count * sizeof(struct contents *));
    copier_init(&round.copier, 0, &progress);
    rc = gather_state(&round);
    copier_fini(&round.copier);
    for (size_t i = 0; i < download->backup.count; i++)
        contents_free(round.contents[i]);
    mem_free(round.contents);
    return rc == 0 ? target_commit(&merge->target, failure) : rc;
}

int merge_backup(struct merge *merge, const struct download *download,
                 struct backup_failure *failure)
{
    int rc = 0;

    if (!merge->target.log || log_failure(merge->target.log) != 0) {
        merge_close(merge);
        rc = merge_open(merge, failure);
    }
    if (rc != 0)
        return rc;
    rc = run_round(merge, download, failure);
    if (rc != 0) {
        target_abandon(&merge->target);
        return rc;
    }
    id_map_filter(&merge->copies, keeps_if_in_round, merge);
    sweep_files(merge);
    return 0;
}
