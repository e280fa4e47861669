/* SPDX-License-Identifier: Apache-2.0 */
/* The replay of the pinned state says what is needed, so a backup holds what a start reads, and little else. */
#include "backup/plan.h"

#include "backup/reading.h"
#include "base/bug.h"
#include "base/mem.h"
#include "storage/log/pin.h"

#include <stdlib.h>

/* Ranges with less between them become one. That bounds their number, and so the size of a manifest. */
#define GAP_BYTES (32U * 1024U)
/* Each backup reads again this part of the last one, so that each file has its turn within so many, and at least so much. */
#define CHECKED_PART 8U
#define CHECKED_BYTES_MIN (256U * 1024U * 1024U)

/* ---- ranges ---- */

static int compare_ranges(const void *left, const void *right)
{
    const struct backup_range *a = left;
    const struct backup_range *b = right;

    return (a->offset > b->offset) - (a->offset < b->offset);
}

static void join_ranges(struct backup_ranges *ranges)
{
    size_t kept = 1;

    if (ranges->count == 0)
        return;
    qsort(ranges->all, ranges->count, sizeof *ranges->all, compare_ranges);
    for (size_t i = 1; i < ranges->count; i++) {
        struct backup_range *last = &ranges->all[kept - 1];

        if (ranges->all[i].offset <= range_end(last) + GAP_BYTES)
            last->bytes = MAX(range_end(last), range_end(&ranges->all[i])) - last->offset;
        else
            ranges->all[kept++] = ranges->all[i];
    }
    ranges->count = kept;
}

void ranges_subtract(const struct backup_ranges *wanted, const struct backup_ranges *held,
                     struct backup_ranges *out)
{
    size_t next = 0;

    *out = (struct backup_ranges){0};
    for (size_t i = 0; i < wanted->count; i++) {
        uint64_t from = wanted->all[i].offset;
        uint64_t end = range_end(&wanted->all[i]);

        while (from < end) {
            uint64_t to;

            while (next < held->count && range_end(&held->all[next]) <= from)
                next++;
            to = next < held->count ? MIN(end, held->all[next].offset) : end;
            if (from < to)
                ranges_push(out, (struct backup_range){
                                     .offset = from, .bytes = to - from, .crc = RANGE_CRC_SEED});
            from = to < end ? range_end(&held->all[next]) : end;
        }
    }
}

/* ---- the log ---- */

static int note_entry(void *parts, uint64_t position, const struct record_page_entry *entry)
{
    (void)position;
    log_gather_live(parts, record_first_part(entry->body, entry->span),
                    record_id_part(entry->body));
    return 0;
}

static void note_lane(struct contents *contents, const struct recovered_queue *lane,
                      struct log_gather *parts)
{
    struct backup_failure failure;
    bool is_known = read_entries(contents, lane, note_entry, parts, &failure) == 0;

    for (size_t i = 0; i < lane->page_count; i++) {
        const struct entry_page *page = &lane->pages[i].page;

        log_gather_live(parts, record_id_part(page->id), record_id_part(page->id));
        if (!is_known)
            log_gather_live(parts, page->kept_in.first, page->kept_in.last);
    }
    /* A damaged page has ended the walk. The backup holds the damage as the node does, and all around it. */
    for (size_t i = 0; i < lane->count && !is_known; i++)
        log_gather_live(parts, record_first_part(lane->entries[i].body, lane->entries[i].span),
                        record_id_part(lane->entries[i].body));
}

/* NULL: all parts are needed. */
static struct log_gather *find_parts(struct contents *contents, const struct manifest *plan)
{
    const struct recovery *recovery = &contents->recovery;

    if (json_object_size(json_object_get(plan->about, "left_out")) == 0)
        return NULL;
    for (size_t i = 0; i < recovery->queue_capacity; i++) {
        const struct recovered_queue *lane = recovery->queues[i];

        if (lane && !manifest_of_queue(plan, "left_out", lane->incarnation & LANE_REST))
            note_lane(contents, lane, &contents->stream_parts);
    }
    return &contents->stream_parts;
}

/* Ranges of the log are whole blocks, as its batches are. */
static void note_extent(void *context, const struct log_extent *extent)
{
    struct backup_piece *piece = manifest_find(context, extent->name, false);
    uint64_t from = extent->offset / FORMAT_BLOCK * FORMAT_BLOCK;
    uint64_t to = (extent->offset + extent->bytes + FORMAT_BLOCK - 1) / FORMAT_BLOCK * FORMAT_BLOCK;

    BUG_ON(!piece, "%s was replayed and is not pinned", extent->name);
    ranges_push(&piece->ranges,
                (struct backup_range){.offset = from,
                                      .bytes = (extent->bytes > 0 ? to : piece->size) - from});
}

static void plan_log(const struct manifest *pinned, struct contents *contents,
                     struct manifest *plan)
{
    size_t kept = 0;

    for (size_t i = 0; i < pinned->count; i++)
        (void)manifest_add(plan, pinned->pieces[i].name, pinned->pieces[i].size);
    log_each_extent(contents->log, find_parts(contents, plan), note_extent, plan);
    for (size_t i = 0; i < plan->count; i++) {
        join_ranges(&plan->pieces[i].ranges);
        if (plan->pieces[i].ranges.count > 0)
            plan->pieces[kept++] = plan->pieces[i];
    }
    plan->count = kept;
    manifest_find(plan, FORMAT_FILE, false)->version = plan->generation; /* it may be replaced */
}

/* ---- streams ---- */

bool piece_is_of_stream(const struct backup_piece *piece)
{
    return str_starts_with(str_from_c(piece->name), STR("stream-"));
}

/* Chunks are only appended. The index in the head grows with them, so the head has a file of its own. */
static void plan_stream_file(const struct archive_file *file, struct manifest *plan)
{
    uint64_t size = archive_file_offset(file, file->end);
    char name[DISK_NAME_MAX];
    struct backup_piece *piece;

    archive_file_name(file, name);
    piece = manifest_add(plan, name, size);
    ranges_push(&piece->ranges, (struct backup_range){.offset = file->head_bytes,
                                                      .bytes = size - file->head_bytes});
    piece = manifest_add(plan, name, size);
    piece->is_head = true;
    piece->version = size;
    ranges_push(&piece->ranges, (struct backup_range){.bytes = file->head_bytes});
}

static void plan_stream(const struct tape *tape, struct manifest *plan)
{
    for (uint32_t i = 0; i < tape->segments.count; i++) {
        struct archive_file file = tape_file(tape, tape_segment(tape, i));

        plan_stream_file(&file, plan);
    }
}

/* If the checkpoint is lost, only the manifest can say what that has cost. */
static void note_length(json_t *lengths, const struct contents *contents,
                        const struct stored_queue *queue)
{
    uint64_t messages = contents_messages(contents, queue);
    char key[QUEUE_KEY_MAX];

    if (messages > 0)
        json_object_set_new(lengths, manifest_queue_key(queue->incarnation, key),
                            json_pack("[o, I]", stored_queue_title(queue), (json_int_t)messages));
}

void plan_make(const struct manifest *pinned, struct contents *contents, struct manifest *plan)
{
    json_t *lengths = json_object();

    plan_log(pinned, contents, plan);
    for (size_t i = 0; i < contents->count; i++) {
        const struct stored_queue *queue = &contents->queues[i];

        if (manifest_of_queue(plan, "left_out", queue->incarnation))
            continue;
        if (queue->tape)
            plan_stream(queue->tape, plan);
        note_length(lengths, contents, queue);
    }
    json_object_set_new(plan->about, "lengths", lengths);
    manifest_sort(plan);
}

/* ---- older files ---- */

struct turn {
    uint64_t checked;
    size_t piece;
};

static int compare_turns(const void *left, const void *right)
{
    const struct turn *a = left;
    const struct turn *b = right;

    return (a->checked > b->checked) - (a->checked < b->checked);
}

bool *plan_checks(const struct manifest *last, bool takes_all)
{
    uint64_t left = MAX(manifest_bytes(last) / CHECKED_PART, (uint64_t)CHECKED_BYTES_MIN);
    struct turn *turns = mem_alloc(last->count * sizeof *turns);
    bool *is_due = mem_alloc_zero(last->count * sizeof *is_due);

    for (size_t i = 0; i < last->count; i++)
        turns[i] = (struct turn){last->pieces[i].checked, i};
    qsort(turns, last->count, sizeof *turns, compare_turns);
    for (size_t i = 0; i < last->count && (takes_all || left > 0); i++) {
        is_due[turns[i].piece] = true;
        left -= MIN(left, ranges_bytes(&last->pieces[turns[i].piece].ranges));
    }
    mem_free(turns);
    return is_due;
}
