/* SPDX-License-Identifier: Apache-2.0 */
/* Checkpoints: gathered by the shards, written as one file by the helper,
 * then segments are let go. */
#include "base/bug.h"
#include "base/clock.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "storage/log/checkpoint_copy.h"
#include "storage/log/newest.h"
#include "storage/log/room.h"

#include "base/cursor.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define PLACE_BYTES 24U
/* Payload of one frame. */
#define FRAME_BYTES LOG_PART_BYTES

void checkpoint_name(uint64_t number, char name[DISK_NAME_MAX])
{
    snprintf(name, DISK_NAME_MAX, "checkpoint-%016llx", (unsigned long long)number);
}

/* ---- gathering ---- */

uint8_t *log_gather_record(struct log_gather *gather, uint8_t kind, uint8_t version, uint32_t bytes)
{
    uint32_t whole = format_round_up(RECORD_HEADER_BYTES + bytes, RECORD_ALIGN);
    struct record_header header = {.bytes = bytes, .kind = kind, .version = version};
    struct log_part *part = gather->last;
    uint8_t *at;

    BUG_ON(whole > FRAME_BYTES, "record of %u bytes", bytes);
    gather->format = MAX(gather->format, (uint32_t)version);
    if (!part || part->used + whole > FRAME_BYTES || part->is_vital != gather->is_vital) {
        part = part_new(FRAME_BYTES);
        part->is_vital = gather->is_vital;
        if (gather->last)
            gather->last->next = part;
        else
            gather->first = part;
        gather->last = part;
    }
    at = part->data + part->used;
    record_header_write(&header, at);
    memset(at + RECORD_HEADER_BYTES, 0, whole - RECORD_HEADER_BYTES);
    part->used += whole;
    return at + RECORD_HEADER_BYTES;
}

void log_gather_free(struct log_gather *gather)
{
    while (gather->first) {
        struct log_part *part = gather->first;
        gather->first = part->next;
        mem_free(part);
    }
    mem_free(gather->live.all);
    mem_free(gather->read.all);
    *gather = (struct log_gather){0};
}

/* ---- life of one ---- */

/* The next checkpoint frees segments whose messages were taken, or that the cleaner has emptied. */
void log_ask_for_room(struct log *log)
{
    bool is_due;

    pthread_mutex_lock(&log->mutex);
    is_due = !log->is_checkpoint_due && !log->is_checkpointing && !log->is_ending;
    log->is_checkpoint_due |= is_due;
    pthread_mutex_unlock(&log->mutex);
    if (is_due && log->settings.events.checkpoint_due)
        log->settings.events.checkpoint_due(log->settings.events.context);
}

void log_note_vital(struct log *log)
{
    pthread_mutex_lock(&log->mutex);
    if (log->vital_segment == 0)
        log->vital_segment = MAX(log->position.segment, (uint64_t)1);
    pthread_mutex_unlock(&log->mutex);
}

bool log_checkpoint_must_wait(struct log *log)
{
    bool must_wait;

    pthread_mutex_lock(&log->mutex);
    must_wait = log->does_checkpoint_wait = log->is_checkpointing;
    pthread_mutex_unlock(&log->mutex);
    return must_wait;
}

struct log_checkpoint *log_checkpoint_begin(struct log *log)
{
    struct log_checkpoint *checkpoint = mem_alloc_zero(sizeof *checkpoint);

    checkpoint->log = log;
    pthread_mutex_lock(&log->mutex);
    BUG_ON(log->is_checkpointing, "a second checkpoint at a time");
    log->is_checkpointing = true;
    log->is_checkpoint_due = false;
    log->hooks->checkpoint_begins(log);
    log->since_checkpoint = 0;
    log->vital_segment = 0;
    checkpoint->replay = log->position;
    pthread_mutex_unlock(&log->mutex);
    return checkpoint;
}

void log_checkpoint_add(struct log_checkpoint *checkpoint, struct log_gather *gather,
                        uint16_t stream, lsn_t upto)
{
    struct log_gather *all = &checkpoint->all;

    if (gather->first) {
        if (all->last)
            all->last->next = gather->first;
        else
            all->first = gather->first;
        all->last = gather->last;
        gather->first = NULL;
    }
    log_need_format(checkpoint->log, gather->format);
    live_parts_add(all, gather);
    log_gather_weight(all, gather->messages, gather->live_bytes);
    log_gather_free(gather);
    checkpoint->marks =
        mem_resize(checkpoint->marks, (checkpoint->mark_count + 1) * sizeof *checkpoint->marks);
    checkpoint->marks[checkpoint->mark_count++] = (struct stream_mark){stream, upto};
}

void checkpoint_free(struct log_checkpoint *checkpoint)
{
    log_gather_free(&checkpoint->all);
    mem_free(checkpoint->marks);
    mem_free(checkpoint);
}

bool checkpoint_is_durable(const struct log_checkpoint *checkpoint)
{
    for (size_t i = 0; i < checkpoint->mark_count; i++) {
        const struct stream_mark *mark = &checkpoint->marks[i];
        if (log_durable(&checkpoint->log->streams[mark->stream]) < mark->upto)
            return false;
    }
    return true;
}

void log_checkpoint_cancel(struct log_checkpoint *checkpoint)
{
    struct log *log = checkpoint->log;

    checkpoint_free(checkpoint);
    pthread_mutex_lock(&log->mutex);
    log->is_checkpointing = false;
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
}

void log_checkpoint_finish(struct log_checkpoint *checkpoint, bool is_clean)
{
    struct log *log = checkpoint->log;

    checkpoint->is_clean = is_clean;
    pthread_mutex_lock(&log->mutex);
    log->pending = checkpoint;
    pthread_cond_broadcast(&log->changed);
    pthread_mutex_unlock(&log->mutex);
}

/* ---- writing ---- */

struct frame_writer {
    struct disk_file *file;
    uint8_t *buffer; /* aligned: header, payload, padding */
    uint64_t at;
    uint64_t checkpoint;
    uint32_t index;
    uint32_t copy_of; /* of the next frame, when copies are written; else 0 */
    struct parity {
        uint8_t *sum; /* heap; as long as the longest frame in it */
        uint32_t bytes;
    } parities[PARITY_FRAMES];
};

static uint8_t *frame_payload(struct frame_writer *to)
{
    return to->buffer + FRAME_HEADER_BYTES;
}

static void add_to_parity(struct parity *parity, const uint8_t *frame, uint32_t bytes)
{
    if (bytes > parity->bytes) {
        parity->sum = mem_resize(parity->sum, bytes);
        memset(parity->sum + parity->bytes, 0, bytes - parity->bytes);
        parity->bytes = bytes;
    }
    frame_add_to_parity(parity->sum, frame, bytes);
}

static int frame_put(struct frame_writer *to, enum frame_kind kind, uint32_t bytes)
{
    uint32_t whole = format_round_up(FRAME_HEADER_BYTES + bytes, FORMAT_BLOCK);
    struct frame_header header = {to->checkpoint, to->index++, bytes, kind, to->copy_of};
    int rc;

    to->copy_of += to->copy_of != 0;

    memset(frame_payload(to) + bytes, 0, whole - FRAME_HEADER_BYTES - bytes);
    frame_header_write(&header, to->buffer);
    if (kind != FRAME_PARITY)
        add_to_parity(&to->parities[header.index % PARITY_FRAMES], to->buffer,
                      FRAME_HEADER_BYTES + bytes);
    rc = disk_write(to->file, to->buffer, whole, to->at);
    to->at += whole;
    return rc;
}

static int put_head(struct frame_writer *to, const struct log_checkpoint *checkpoint)
{
    const struct log *log = checkpoint->log;
    struct writer w = writer_of(frame_payload(to), FRAME_BYTES);

    writer_u32(&w, LAYOUT_VERSION);
    writer_u32(&w, checkpoint->is_clean);
    writer_u64(&w, log->directory_id);
    writer_u64(&w, checkpoint->replay.segment);
    writer_u64(&w, checkpoint->replay.offset);
    writer_u64(&w, checkpoint->replay.sequence);
    writer_u64(&w, atomic_load(&log->next_part));
    writer_u64(&w, clock_read_ns(CLOCK_REALTIME) / 1000000U);
    return frame_put(to, FRAME_HEAD, (uint32_t)writer_len(&w));
}

static int put_places(struct frame_writer *to, const struct live_places *places)
{
    size_t at = 0;
    int rc = 0;

    while (at < places->count && rc == 0) {
        size_t end = MIN(places->count, at + FRAME_BYTES / PLACE_BYTES);
        struct writer w = writer_of(frame_payload(to), FRAME_BYTES);
        for (; at < end; at++) {
            const struct live_place *place = &places->all[at];
            writer_u64(&w, place->number);
            writer_u64(&w, place->segment);
            writer_u32(&w, place->offset);
            writer_u32(&w, place->bytes | (place->is_packed ? PLACE_PACKED : 0));
        }
        rc = frame_put(to, FRAME_PARTS, (uint32_t)writer_len(&w));
    }
    return rc;
}

static int put_records(struct frame_writer *to, const struct log_checkpoint *checkpoint,
                       bool is_vital)
{
    int rc = 0;

    for (const struct log_part *part = checkpoint->all.first; part && rc == 0; part = part->next) {
        if (part->is_vital != is_vital)
            continue;
        memcpy(frame_payload(to), part->data, part->used);
        rc = frame_put(to, FRAME_RECORDS, part->used);
    }
    return rc;
}

static int put_parities(struct frame_writer *to)
{
    int rc = 0;

    for (uint32_t i = 0; i < PARITY_FRAMES && rc == 0; i++) {
        const struct parity *parity = &to->parities[to->index % PARITY_FRAMES];

        memcpy(frame_payload(to), parity->sum, parity->bytes);
        rc = frame_put(to, FRAME_PARITY, parity->bytes);
    }
    return rc;
}

/* What is written twice. */
static int put_vital(struct frame_writer *to, const struct log_checkpoint *checkpoint,
                     const struct live_places *places)
{
    int rc = put_head(to, checkpoint);

    if (rc == 0)
        rc = put_places(to, places);
    return rc == 0 ? put_records(to, checkpoint, true) : rc;
}

/* Without the head, the places or the catalog the rest is worth nothing. So these are written again
 * at the end, far from the originals. */
static int put_all(struct frame_writer *to, const struct log_checkpoint *checkpoint)
{
    struct live_places places = live_places_collect(checkpoint);
    int rc = put_vital(to, checkpoint, &places);

    if (rc == 0)
        rc = put_records(to, checkpoint, false);
    to->copy_of = 1;
    if (rc == 0)
        rc = put_vital(to, checkpoint, &places);
    to->copy_of = 0;
    if (rc == 0)
        rc = frame_put(to, FRAME_END, 0);
    if (rc == 0)
        rc = put_parities(to);
    for (uint32_t i = 0; i < PARITY_FRAMES; i++)
        mem_free(to->parities[i].sum);
    mem_free(places.all);
    return rc;
}

/* A file that is used again on a full disk keeps its length, and so its blocks: nobody reads behind the END frame. */
static int write_file(const struct log_checkpoint *checkpoint, uint64_t number, const char *name,
                      bool keeps_blocks)
{
    struct log *log = checkpoint->log;
    struct frame_writer to = {.checkpoint = number};
    int rc = disk_open(log->disk, name, DISK_CREATE | DISK_DIRECT, &to.file);

    if (rc != 0)
        return rc;
    to.buffer = mem_alloc_aligned(DISK_ALIGN, FRAME_BYTES + FORMAT_BLOCK);
    rc = keeps_blocks ? 0 : disk_truncate(to.file, 0);
    if (rc == 0)
        rc = put_all(&to, checkpoint);
    if (rc == 0)
        rc = disk_sync(to.file);
    if (rc == 0)
        reserve_note_checkpoint(&log->reserve, to.at);
    mem_free(to.buffer);
    disk_close(to.file);
    return rc;
}

/* The error does not tell a lack of inodes from a lack of blocks, but the first leaves no file behind. */
static bool lacks_inode(struct log *log)
{
    struct disk_file *file = NULL;
    int rc = disk_open(log->disk, CHECKPOINT_NEW, 0, &file);

    disk_close(file);
    return rc == -ENOENT;
}

/* A checkpoint that has outgrown its reserve file gets the blocks of reserved segments, but the writer keeps one. */
static int write_somewhere(const struct log_checkpoint *checkpoint, uint64_t number)
{
    struct log *log = checkpoint->log;
    int rc = write_file(checkpoint, number, CHECKPOINT_NEW, false);
    bool is_of_reserve =
        is_out_of_room(rc) && reserve_take(&log->reserve, RESERVE_CHECKPOINT, CHECKPOINT_NEW) != 0;

    if (is_of_reserve || (is_out_of_room(rc) && checkpoint_copy_lend_file(log, CHECKPOINT_NEW)))
        rc = write_file(checkpoint, number, CHECKPOINT_NEW, true);
    else if (is_out_of_room(rc) && lacks_inode(log) &&
             (newest_lend_file(log, CHECKPOINT_NEW) ||
              reserve_lend_file(&log->reserve, CHECKPOINT_NEW)))
        rc = write_file(checkpoint, number, CHECKPOINT_NEW, false);
    while (log_make_room(log, rc))
        rc = write_file(checkpoint, number, CHECKPOINT_NEW, is_of_reserve);
    /* The file may be what fills the disk. */
    if (rc != 0 && !(is_of_reserve && reserve_offer_checkpoint(&log->reserve, CHECKPOINT_NEW)))
        segment_drop_file(log, CHECKPOINT_NEW);
    return rc;
}

/* On a full disk the copy takes the blocks of the previous one. Returns whether there is a copy. */
static bool write_copy(const struct log_checkpoint *checkpoint, uint64_t number)
{
    struct log *log = checkpoint->log;
    int rc = write_file(checkpoint, number, CHECKPOINT_COPY_NEW, false);
    char name[DISK_NAME_MAX];

    if (is_out_of_room(rc) && checkpoint_copy_lend_file(log, CHECKPOINT_COPY_NEW))
        rc = write_file(checkpoint, number, CHECKPOINT_COPY_NEW, true);
    checkpoint_copy_name(log, number, name);
    if (rc == 0)
        rc = disk_rename(log->disk, CHECKPOINT_COPY_NEW, name);
    if (rc == 0)
        rc = disk_sync_dir(log->disk);
    if (rc == 0)
        return true;
    log_warn_rarely("cannot write the second copy of a checkpoint; the next checkpoint tries "
                    "again. Check the disk",
                    "error='%s'", err_text(rc));
    segment_drop_file(log, CHECKPOINT_COPY_NEW);
    segment_drop_file(log, name); /* an earlier try at this number may have left one */
    return false;
}

void checkpoint_remove(struct log *log, uint64_t number)
{
    char name[DISK_NAME_MAX];

    checkpoint_copy_name(log, number, name);
    segment_drop_file(log, name);
    checkpoint_name(number, name);
    if (!reserve_offer_checkpoint(&log->reserve, name) && disk_unlink(log->disk, name) != 0)
        log_warn("cannot remove the previous checkpoint; the next start tries again", "file=%s",
                 name);
}

/* With its name the new checkpoint counts. Then the old one, and the segments that
 * only that needed, can go. */
static int name_file(struct log *log, uint64_t number, bool has_copy)
{
    char name[DISK_NAME_MAX];
    uint64_t old;
    int rc;

    checkpoint_name(number, name);
    rc = disk_rename(log->disk, CHECKPOINT_NEW, name);
    if (rc == 0)
        rc = disk_sync_dir(log->disk);
    if (rc != 0)
        return rc;
    newest_note_checkpoint(log, number);
    pthread_mutex_lock(&log->mutex);
    old = log->checkpoint == log->pinned_checkpoint ? 0 : log->checkpoint;
    log->checkpoint = number;
    log->copied_checkpoint = has_copy ? number : 0;
    pthread_mutex_unlock(&log->mutex);
    if (old != 0)
        checkpoint_remove(log, old);
    return 0;
}

int checkpoint_write(struct log_checkpoint *checkpoint)
{
    struct log *log = checkpoint->log;
    uint64_t number = log->checkpoint + 1;
    int rc = atomic_load(&log->failure);

    if (rc != 0)
        return rc;
    live_parts_sort(&checkpoint->all);
    if (log->room.is_transient)
        return 0;
    rc = format_raise(log);
    if (rc == 0)
        rc = write_somewhere(checkpoint, number);
    if (rc == 0)
        rc = name_file(log, number, write_copy(checkpoint, number));
    if (rc != 0)
        return rc;
    log_debug("checkpoint written", "number=%llu segment=%llu offset=%llu live_ranges=%zu",
              (unsigned long long)number, (unsigned long long)checkpoint->replay.segment,
              (unsigned long long)checkpoint->replay.offset, checkpoint->all.live.count);
    return 0;
}

void checkpoint_recycle(const struct log_checkpoint *checkpoint,
                        const struct log_checkpoint *marked)
{
    segments_recycle(checkpoint->log, checkpoint->replay.segment, &checkpoint->all.live,
                     marked ? &marked->all.read : NULL);
}
