/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of a node's part:
 *
 *     1. read the node's manifest of the newest backup, before anything is pinned
 *     2. take a snapshot, and choose the objects of that manifest which still fit
 *     3. send the rest, a range in each object
 *     4. write the manifest
 *     5. check that the shared objects are still there */
#include "backup/repository/upload.h"

#include "backup/leaders.h"
#include "backup/owner.h"
#include "backup/plan.h"
#include "backup/repository/index.h"
#include "backup/lineage.h"
#include "backup/repository/sender.h"
#include "backup/snapshot.h"
#include "backup/view.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

#include <errno.h>
#include <stdio.h>

#define RANGE_BYTES_MAX (4U << 20)
#define SMALL_RANGE_BYTES (128U << 10)
#define DISK_MARGIN_MAX (1ULL << 30)

struct upload {
    struct snapshot snapshot;
    struct backup_failure *failure;
    struct repository repository;
    struct object_sender sender;
    struct manifest base; /* It has the usable ranges of the last backup, and may be empty. */
    struct backup_ranges *shared; /* Each piece of the snapshot takes these ranges from the base. */
    bool is_same_run;
    uint64_t least_free_bytes;
    _Atomic bool lacks_room;
    uint8_t *buffer;
};

/* ---- giving up ---- */

/* The files that are pinned for a slow store are released before they cause a disk alarm, which would block publishers. */
static uint64_t find_least_free(const struct node *node)
{
    uint64_t limit = node_limits(node)->disk_free_bytes;
    uint64_t now = atomic_load(&node->disk_free_bytes);

    return now > limit ? limit + MIN((now - limit) / 2, DISK_MARGIN_MAX) : 0;
}

static bool goes_on(void *context)
{
    struct upload *upload = context;
    const struct snapshot *snapshot = &upload->snapshot;

    if (atomic_load(&snapshot->node->disk_free_bytes) < upload->least_free_bytes ||
        (node_alarms(snapshot->node) & snapshot->copier.ending_alarms))
        upload->lacks_room = true;
    return !upload->lacks_room && !snapshot->copier.progress->must_stop;
}

/* ---- the last backup ---- */

/* No object is empty, so that much is known even if the manifest has no sizes. A store that encrypts may list larger ones. */
static int check_listing(const struct inventory *inventory, const struct backup_range *range,
                         struct backup_failure *failure)
{
    const struct listed_object *object = inventory_find(inventory, range->object);
    char name[OBJECT_NAME_MAX];

    (void)object_name(OBJECT_DATA, range->object, name);
    if (!object)
        return backup_fail(failure, -ENOENT, "%s is missing", name);
    if (object->facts.is_archived)
        return backup_fail(failure, -ENOMEDIUM, "%s is archived, and cannot be read at once", name);
    if (object->facts.bytes < MAX(range->stored_bytes, (uint64_t)1))
        return backup_fail(failure, ERR_CORRUPT, "%s is truncated to %llu bytes", name,
                           (unsigned long long)object->facts.bytes);
    return 0;
}

static int check_object(struct upload *upload, const struct inventory *inventory,
                        const struct backup_range *range)
{
    struct str bytes;
    int rc = check_listing(inventory, range, upload->failure);

    if (rc != 0 || !upload->snapshot.order->verifies)
        return rc;
    if (!copier_wait_for_turn(&upload->snapshot.copier, (size_t)range->bytes))
        return ERR_STOPPED;
    rc = repository_get_range(&upload->repository, range, &bytes, upload->failure);
    str_free(bytes);
    return rc;
}

/* Damage of the last backup is no error: what it has lost is sent again. */
static int excuse_damage(const struct upload *upload, int rc)
{
    if (!object_is_unusable(rc))
        return rc;
    log_warn_rarely(
        "the previous backup is damaged or archived, so its data is sent again. Check the store "
        "and its lifecycle rules",
        "path='%s' reason=\"%s\"", upload->repository.place, upload->failure->text);
    return 0;
}

static int drop_lost_ranges(struct upload *upload)
{
    struct inventory inventory;
    int rc = repository_list(&upload->repository, &inventory, upload->failure);

    for (size_t i = 0; i < upload->base.count && rc == 0; i++) {
        struct backup_ranges *ranges = &upload->base.pieces[i].ranges;
        size_t kept = 0;

        for (size_t k = 0; k < ranges->count && rc == 0; k++) {
            rc = check_object(upload, &inventory, &ranges->all[k]);
            if (rc == 0)
                ranges->all[kept++] = ranges->all[k];
            rc = excuse_damage(upload, rc);
        }
        ranges->count = kept;
    }
    mem_free(inventory.all);
    return rc;
}

static int read_base(struct upload *upload)
{
    const struct backup_order *order = upload->snapshot.order;
    struct backup_index index = {0};
    int rc = index_read(&upload->repository, &index, upload->failure);
    const struct kept_backup *newest = index_newest(&index);
    const json_t *tag = newest ? json_object_get(newest->parts, order->node_name) : NULL;

    if (rc == -ENOENT || (rc == 0 && index.number != order->number))
        rc = backup_fail(
            upload->failure, ERR_IN_USE,
            "another backup to '%s' has begun meanwhile, or the nodes do not share that place",
            order->path);
    if (rc == 0 && tag)
        rc = excuse_damage(upload,
                           repository_get_manifest(&upload->repository, kept_manifest(newest, tag),
                                                   &upload->base, upload->failure));
    index_fini(&index);
    return rc;
}

/* ---- what is shared ---- */

static bool is_definitions(const struct backup_piece *piece)
{
    return strcmp(piece->name, BACKUP_DEFINITIONS) == 0;
}

static bool has_stem(const struct backup_piece *piece, const char *stem)
{
    return strncmp(piece->name, stem, strlen(stem)) == 0;
}

/* Reads a range of the node's file into the buffer, and sets its checksum. */
static int read_range(struct upload *upload, const struct backup_piece *piece,
                      struct backup_range *range)
{
    struct snapshot *snapshot = &upload->snapshot;
    struct copy_end from = {NULL, snapshot->order->data_dir, piece->name};
    int rc;

    if (!goes_on(upload))
        return ERR_STOPPED;
    if (is_definitions(piece)) {
        memcpy(upload->buffer, snapshot->definitions + range->offset, (size_t)range->bytes);
        range->crc = format_crc(RANGE_CRC_SEED, upload->buffer, (size_t)range->bytes);
        return 0;
    }
    rc = copy_open(&from,
                   piece_is_of_stream(piece) ? archive_disk(snapshot->node->archive)
                                             : log_disk(snapshot->node->log),
                   DISK_DIRECT, upload->failure);
    if (rc == 0)
        rc = copy_to_memory(&snapshot->copier, &from, range, upload->buffer, upload->failure);
    disk_close(from.file);
    return rc;
}

/* After a restart the data directory may be an older copy that has gone another way under the same names (../README.md,
 * invariant 6). ERR_NOT_FOUND: the node does not have these bytes. */
static int compare_range(struct upload *upload, const struct backup_piece *piece,
                         const struct backup_range *old)
{
    struct backup_range found = *old;
    int rc;

    if (old->bytes > RANGE_BYTES_MAX || range_end(old) > piece->size)
        return ERR_NOT_FOUND;
    rc = read_range(upload, piece, &found);
    if (rc != ERR_CORRUPT && (rc != 0 || found.crc == old->crc))
        return rc;
    upload->snapshot.has_found_difference = true;
    return ERR_NOT_FOUND;
}

/* A file that grows slowly would get a tiny object from each backup. So small objects at its end are sent again with the new
 * bytes, unless they are more than twice as large. That keeps both their number and the repeated bytes logarithmic. */
static void drop_small_tail(const struct backup_ranges *wanted, struct backup_ranges *shared)
{
    while (shared->count > 0 && ranges_end(shared) < ranges_end(wanted)) {
        const struct backup_range *last = &shared->all[shared->count - 1];

        if (last->bytes >= SMALL_RANGE_BYTES || last->offset == 0 ||
            last->bytes > 2 * (ranges_end(wanted) - range_end(last)))
            return;
        shared->count--;
    }
}

/* Only the last segment of the log is ever written. The pieces are sorted by name. */
static bool is_closed_segment(const struct manifest *manifest, const struct backup_piece *piece)
{
    return has_stem(piece, "segment-") && piece + 1 < manifest->pieces + manifest->count &&
           has_stem(piece + 1, "segment-");
}

static int share_piece(struct upload *upload, const struct backup_piece *piece,
                       struct backup_ranges *shared)
{
    const struct backup_piece *old = manifest_find(&upload->base, piece->name, piece->is_head);
    const struct backup_ranges *wanted = &piece->ranges;
    bool may_grow = !is_closed_segment(&upload->snapshot.manifest, piece);
    size_t next = 0;

    for (size_t i = 0; old && old->version == piece->version && i < old->ranges.count; i++) {
        const struct backup_range *range = &old->ranges.all[i];
        int rc = 0;

        while (next < wanted->count && range_end(&wanted->all[next]) <= range->offset)
            next++;
        if (next == wanted->count || wanted->all[next].offset >= range_end(range))
            continue;
        /* After a restart, what stands behind the needed end may yet be written again. */
        if (!upload->is_same_run)
            rc = may_grow && range_end(range) > ranges_end(wanted)
                     ? ERR_NOT_FOUND
                     : compare_range(upload, piece, range);
        if (rc == 0)
            ranges_push(shared, *range);
        else if (rc != ERR_NOT_FOUND)
            return rc;
    }
    drop_small_tail(wanted, shared);
    return 0;
}

static bool agrees_with_base(const struct upload *upload, const char *name)
{
    return strcmp(manifest_text(&upload->base, name),
                  manifest_text(&upload->snapshot.manifest, name)) == 0;
}

static int share(struct upload *upload)
{
    struct snapshot *snapshot = &upload->snapshot;
    struct manifest *manifest = &snapshot->manifest;
    bool continues;
    int rc = 0;

    if (!agrees_with_base(upload, "directory"))
        manifest_fini(&upload->base);
    upload->is_same_run = agrees_with_base(upload, "run");
    upload->shared = mem_alloc_zero(manifest->count * sizeof *upload->shared);
    for (size_t i = 0; i < manifest->count && rc == 0; i++)
        rc = share_piece(upload, &manifest->pieces[i], &upload->shared[i]);
    if (rc != 0)
        return rc;
    continues =
        upload->is_same_run || (!snapshot->has_found_difference &&
                                lineage_continues(snapshot->order->data_dir, &upload->base));
    lineage_note(snapshot->order->data_dir, manifest);
    json_object_set_new(manifest->about, "lineage",
                        json_string(continues ? manifest_text(&upload->base, "lineage")
                                              : manifest_text(manifest, "run")));
    return 0;
}

/* ---- sending ---- */

/* The header of a segment is an object of its own, because every reader needs all headers and few of the other bytes. */
static int send_range(struct upload *upload, struct backup_piece *piece,
                      const struct backup_range *missing)
{
    bool has_header = has_stem(piece, "segment-") || has_stem(piece, "cold-");
    int rc = 0;

    for (uint64_t at = missing->offset; at < range_end(missing) && rc == 0;
         at = ranges_end(&piece->ranges)) {
        uint64_t most = at == 0 && has_header ? SEGMENT_HEADER_BYTES : RANGE_BYTES_MAX;
        struct backup_range range = {.offset = at, .bytes = MIN(range_end(missing) - at, most)};

        rc = read_range(upload, piece, &range);
        if (rc == 0)
            rc = sender_add(&upload->sender, str_of(upload->buffer, (size_t)range.bytes), &range,
                            upload->failure);
        ranges_push(&piece->ranges, range);
        upload->sender.progress->done_bytes += range.bytes;
    }
    return rc;
}

static int send_piece(struct upload *upload, struct backup_piece *piece,
                      const struct backup_ranges *shared)
{
    struct backup_ranges missing;
    size_t next = 0;
    int rc = 0;

    ranges_subtract(&piece->ranges, shared, &missing);
    upload->sender.progress->done_bytes += ranges_bytes(&piece->ranges) - ranges_bytes(&missing);
    piece->ranges.count = 0;
    for (size_t i = 0; i <= missing.count && rc == 0; i++) {
        while (next < shared->count &&
               (i == missing.count || shared->all[next].offset < missing.all[i].offset))
            ranges_push(&piece->ranges, shared->all[next++]);
        if (i < missing.count)
            rc = send_range(upload, piece, &missing.all[i]);
    }
    mem_free(missing.all);
    snapshot_let_go(&upload->snapshot, piece);
    return rc;
}

static int send_kind(struct upload *upload, bool of_streams)
{
    struct manifest *manifest = &upload->snapshot.manifest;
    int rc = 0;

    for (size_t i = 0; i < manifest->count && rc == 0; i++) {
        struct backup_piece *piece = &manifest->pieces[i];

        if (piece_is_of_stream(piece) == of_streams)
            rc = send_piece(upload, piece, &upload->shared[i]);
    }
    return rc;
}

/* The checkpoint is new in every backup, so its second file is left out. The older backups are its redundancy. */
static void complete_plan(struct snapshot *snapshot)
{
    struct manifest *manifest = &snapshot->manifest;
    struct str definitions = str_from_c(snapshot->definitions);
    struct backup_piece *piece = manifest_add(manifest, BACKUP_DEFINITIONS, definitions.len);
    size_t kept = 0;

    piece->version = str_hash(definitions, 0) >> 1;
    ranges_push(&piece->ranges, (struct backup_range){.bytes = definitions.len});
    for (size_t i = 0; i < manifest->count; i++)
        if (piece_is_copy(&manifest->pieces[i]))
            mem_free(manifest->pieces[i].ranges.all);
        else
            manifest->pieces[kept++] = manifest->pieces[i];
    manifest->count = kept;
    manifest_sort(manifest);
    snapshot->copier.progress->total_bytes = manifest_bytes(manifest);
}

/* The messages are read from the node's own files, because reading them back from a store would cost money. */
static int check_messages(struct snapshot *snapshot)
{
    struct disk *view =
        view_new(log_disk(snapshot->node->log), DISK_READ_ONLY, &snapshot->manifest);

    view_set_stream_disk(view, archive_disk(snapshot->node->archive));
    return snapshot_check_messages(snapshot, view);
}

/* Streams come first, because retention waits for all of them. */
static int send_snapshot(struct upload *upload)
{
    struct snapshot *snapshot = &upload->snapshot;
    int rc = snapshot_take(snapshot, snapshot->order->number);

    if (rc == 0) {
        complete_plan(snapshot);
        rc = share(upload);
    }
    if (rc == 0 && (!upload->is_same_run || snapshot->order->verifies ||
                    snapshot_inherits_damage(&upload->base)))
        rc = check_messages(snapshot);
    if (rc == 0)
        rc = send_kind(upload, true);
    archive_hold_removals(snapshot->node->archive, false);
    if (rc == 0)
        rc = send_kind(upload, false);
    snapshot_release(snapshot);
    return sender_finish(&upload->sender, rc, upload->failure);
}

/* The name is random, so an object that has it already is from our own first try. */
static int send_manifest(struct upload *upload, struct object_id *out)
{
    const struct manifest *manifest = &upload->snapshot.manifest;
    const struct object_id id = {manifest->generation, backup_random_id()};
    struct str text = manifest_write(manifest);
    char name[OBJECT_NAME_MAX];
    int rc = repository_put(&upload->repository, object_name(OBJECT_MANIFEST, id, name), text,
                            &(struct object_version){""}, upload->failure);

    str_free(text);
    *out = id;
    return rc == ERR_EXISTS ? 0 : rc;
}

static json_t *describe_part(const struct upload *upload, struct object_id id)
{
    const struct manifest *manifest = &upload->snapshot.manifest;
    json_t *claims = leaders_claims(manifest);

    json_object_update_new(claims,
                           json_pack("{s:s, s:I, s:I}", "node", manifest_text(manifest, "node"),
                                     "manifest", (json_int_t)id.tag, "bytes",
                                     (json_int_t)upload->sender.progress->total_bytes));
    return claims;
}

/* A lifecycle rule may take an old object while the backup runs. The node's files are released by now, so only the next backup
 * can send that object again. New objects are not looked for, because some stores list them late. */
static int check_shared(struct upload *upload)
{
    struct inventory inventory;
    int rc = repository_list(&upload->repository, &inventory, upload->failure);

    for (size_t i = 0; i < upload->snapshot.manifest.count && rc == 0; i++) {
        for (size_t k = 0; k < upload->shared[i].count && rc == 0; k++)
            rc = check_listing(&inventory, &upload->shared[i].all[k], upload->failure);
        if (rc != 0)
            (void)backup_fail_within(upload->failure, rc,
                                     "'%s' has lost an object during the backup; check its "
                                     "lifecycle rules, and back up again",
                                     upload->repository.place);
    }
    mem_free(inventory.all);
    return rc;
}

static int send_part(struct upload *upload, json_t **claims)
{
    struct object_id id = {0};
    int rc = repository_open(&upload->repository, upload->failure);

    if (rc == 0)
        rc = read_base(upload);
    if (rc == 0 && upload->base.count > 0)
        rc = drop_lost_ranges(upload);
    if (rc == 0)
        rc = send_snapshot(upload);
    if (rc == 0)
        rc = send_manifest(upload, &id);
    if (rc == 0 && upload->base.count > 0)
        rc = check_shared(upload);
    if (rc == 0)
        *claims = describe_part(upload, id);
    if (rc == ERR_STOPPED && upload->lacks_room)
        return backup_fail(upload->failure, -ENOSPC,
                           "the node's disk is nearly full, so the backup has released its files; "
                           "make room, or check the speed of the store");
    return rc == ERR_STOPPED ? backup_fail(upload->failure, rc, "it was interrupted") : rc;
}

int backup_upload(struct node *node, const struct backup_order *order,
                  struct backup_progress *progress, json_t **claims, struct backup_failure *failure)
{
    struct upload upload = {
        .failure = failure,
        .repository = {.place = order->path,
                       .settings = order->settings,
                       .patience = {goes_on, &upload},
                       .reserve_bytes =
                           node_limits(node)->disk_free_bytes + SENDER_SLOTS * RANGE_BYTES_MAX},
        .sender = {.repository = &upload.repository, .progress = progress, .number = order->number},
        .least_free_bytes = find_least_free(node),
        .buffer = mem_alloc(RANGE_BYTES_MAX),
    };
    int rc = snapshot_init(&upload.snapshot, node, order, progress, failure);

    *claims = NULL;
    if (rc == 0)
        rc = send_part(&upload, claims);
    for (size_t i = 0; upload.shared && i < upload.snapshot.manifest.count; i++)
        mem_free(upload.shared[i].all);
    mem_free(upload.shared);
    mem_free(upload.buffer);
    manifest_fini(&upload.base);
    repository_close(&upload.repository);
    snapshot_fini(&upload.snapshot);
    return rc;
}
