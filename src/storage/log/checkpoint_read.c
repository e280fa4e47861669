/* SPDX-License-Identifier: Apache-2.0 */
/* Reading the newest checkpoint: where replay begins, where live parts are, and
 * the records of the state. */
#include "base/bug.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/mem.h"
#include "storage/format/one_bit.h"
#include "storage/log/checkpoint_copy.h"

#include <errno.h>

/* A frame with its padding. */
#define FRAME_WHOLE_MAX (LOG_PART_BYTES + FORMAT_BLOCK)

/* Indexes [first, end) were not found whole. */
struct lost_frames {
    uint32_t first;
    uint32_t end;
};

struct frame_reader {
    struct log *log;
    char name[DISK_NAME_MAX];
    struct disk_file *file;
    uint64_t size;
    uint8_t *buffer;
    uint64_t at;
    uint32_t index; /* of the next frame */
    bool is_clean;
    bool is_damaged;
    bool is_truncated;
    bool only_looks;          /* it takes nothing and reports nothing */
    uint64_t missing;         /* the segment that was last reported as such */
    struct lost_frames *lost; /* by index */
    size_t lost_count;
    uint32_t first_copy; /* its index; UINT32_MAX: none was seen */
    uint32_t replaced;   /* frames that were lost and taken from their copies */
    log_replay_fn fn;
    void *context;
    struct log_error *error;
};

static int frame_error(struct frame_reader *from, const char *reason)
{
    return log_error_set(from->error, ERR_CORRUPT, from->name, from->at, "%s", reason);
}

/* With --recover damage is reported, and reading goes on. */
static int pass_damage(struct frame_reader *from, int rc)
{
    if ((rc != ERR_CORRUPT && rc != -EIO) || !from->log->settings.recovers)
        return rc;
    if (!from->only_looks)
        log_report(from->log, from->error);
    from->is_damaged = true;
    return 0;
}

/* ---- frames ---- */

static bool is_next(const struct frame_reader *from, const struct frame_header *frame)
{
    return frame->checkpoint == from->log->checkpoint && frame->index == from->index;
}

/* Does a whole frame of this checkpoint begin at `at`? It is in the buffer then. Most blocks show at their first bytes that
 * none does. */
static bool is_frame_at(struct frame_reader *from, uint64_t at, struct frame_header *frame)
{
    size_t got = 0;
    int rc;

    if (disk_read(from->file, from->buffer, FORMAT_BLOCK, at, &got) != 0 || got < FORMAT_BLOCK ||
        !frame_may_begin(from->buffer))
        return false;
    /* What cannot be read may lie behind the frame. */
    rc = log_read_around(from->log, from->file, from->buffer, FRAME_WHOLE_MAX, at, &got);
    if (rc != 0 && rc != ERR_CORRUPT)
        return false;
    return frame_header_read(from->buffer, got, frame) == 0 &&
           frame->checkpoint == from->log->checkpoint;
}

/* The next frame is the XOR of its parity frame and the others in that, if none of these is lost, too. */
static bool rebuild_frame(struct frame_reader *from, struct frame_header *frame)
{
    uint8_t *sum = mem_alloc_zero(FRAME_WHOLE_MAX);
    uint32_t covered = 0; /* by the parity frame */
    uint32_t found = 0;

    for (uint64_t at = 0; at < from->size; at += FORMAT_BLOCK) {
        if (!is_frame_at(from, at, frame))
            continue;
        at += (FRAME_HEADER_BYTES + frame->bytes - 1) / FORMAT_BLOCK * FORMAT_BLOCK;
        if (frame->index % PARITY_FRAMES != from->index % PARITY_FRAMES)
            continue;
        if (frame->kind == FRAME_PARITY) {
            frame_add_to_parity(sum, from->buffer + FRAME_HEADER_BYTES, frame->bytes);
            covered = frame->index / PARITY_FRAMES;
        } else {
            frame_add_to_parity(sum, from->buffer, FRAME_HEADER_BYTES + frame->bytes);
            found++;
        }
    }
    memcpy(from->buffer, sum, FRAME_WHOLE_MAX);
    mem_free(sum);
    return found + 1 == covered && frame_header_read(from->buffer, FRAME_WHOLE_MAX, frame) == 0 &&
           is_next(from, frame);
}

/* Parity comes first, because it cannot err. Checkpoints of programs before 0.12.0 have none. */
static bool restore_frame(struct frame_reader *from, struct frame_header *frame)
{
    size_t got = 0;
    int rc;

    if (rebuild_frame(from, frame))
        return true;
    rc = log_read_around(from->log, from->file, from->buffer, FRAME_WHOLE_MAX, from->at, &got);
    return rc == 0 && frame_repair(from->buffer, got) != NO_BIT &&
           frame_header_read(from->buffer, got, frame) == 0 && is_next(from, frame);
}

/* The next frame; its payload is behind the header in the buffer. */
static int read_frame(struct frame_reader *from, struct frame_header *frame)
{
    size_t got = 0;
    int rc = log_read_around(from->log, from->file, from->buffer, FRAME_WHOLE_MAX, from->at, &got);

    if (rc != 0 && rc != ERR_CORRUPT)
        return log_error_set(from->error, rc, from->name, from->at, "cannot be read: %s",
                             err_text(rc));
    rc = frame_header_read(from->buffer, got, frame);
    if (rc == 0 && is_next(from, frame))
        return 0;
    if (from->log->settings.recovers && restore_frame(from, frame)) {
        (void)frame_error(from, "a damaged frame of the checkpoint was repaired");
        if (!from->only_looks)
            log_report_repair(from->log, from->error);
        return 0;
    }
    if (got < FORMAT_BLOCK)
        return frame_error(from, "the checkpoint is truncated");
    return frame_error(from, rc != 0 ? "a frame of the checkpoint is damaged"
                                     : "a frame of the checkpoint is out of place");
}

static bool is_later_frame(struct frame_reader *from, struct frame_header *frame)
{
    return is_frame_at(from, from->at, frame) && frame->index >= from->index &&
           frame->kind != FRAME_PARITY;
}

static void note_lost(struct frame_reader *from, uint32_t end)
{
    if (end == from->index)
        return;
    from->lost = mem_resize(from->lost, (from->lost_count + 1) * sizeof *from->lost);
    from->lost[from->lost_count++] = (struct lost_frames){from->index, end};
}

/* Go on behind damage. */
static int find_frame(struct frame_reader *from, struct frame_header *frame)
{
    do
        from->at += FORMAT_BLOCK;
    while (from->at < from->size && !is_later_frame(from, frame));
    if (from->at >= from->size) {
        *frame = (struct frame_header){.index = from->index, .kind = FRAME_END};
        from->is_truncated = true;
        return pass_damage(from, frame_error(from, "the checkpoint is truncated"));
    }
    note_lost(from, frame->index);
    return 0;
}

static int next_frame(struct frame_reader *from, struct frame_header *frame)
{
    int rc = read_frame(from, frame);

    if (rc != 0) {
        rc = pass_damage(from, rc);
        if (rc == 0)
            rc = find_frame(from, frame);
    }
    from->index = frame->index + 1;
    return rc;
}

static bool is_lost(const struct frame_reader *from, uint32_t index)
{
    for (size_t i = 0; i < from->lost_count; i++)
        if (index >= from->lost[i].first && index < from->lost[i].end)
            return true;
    return false;
}

/* ---- what is in them ---- */

static int take_head(struct frame_reader *from, const struct frame_header *frame)
{
    struct log *log = from->log;
    struct cursor in = cursor_of(from->buffer + FRAME_HEADER_BYTES, frame->bytes);
    uint32_t version = cursor_u32(&in);
    struct log_position replay;
    uint64_t directory;
    uint64_t next_part;
    uint64_t written_ms;

    from->is_clean = cursor_u32(&in) != 0;
    directory = cursor_u64(&in);
    replay.segment = cursor_u64(&in);
    replay.offset = cursor_u64(&in);
    replay.sequence = cursor_u64(&in);
    next_part = cursor_u64(&in);
    written_ms = cursor_u64(&in);
    if (version > LAYOUT_VERSION)
        return format_is_newer(from->error, from->name, version, "");
    if (!cursor_is_done(&in) || replay.offset % FORMAT_BLOCK != 0)
        return frame_error(from, "the head of the checkpoint is malformed");
    if (directory != log->directory_id)
        return frame_error(from, "the checkpoint belongs to another data directory");
    log->replay = replay;
    log->whole_until_ms = written_ms;
    atomic_store(&log->next_part, MAX(next_part, atomic_load(&log->next_part)));
    return 0;
}

/* A segment's parts stand together in the list, so --recover reports it once. */
static int segment_is_missing(struct frame_reader *from, uint64_t number)
{
    char name[DISK_NAME_MAX];

    if (number == from->missing)
        return 0;
    from->missing = number;
    segment_name(number, name);
    return pass_damage(from, log_error_set(from->error, ERR_CORRUPT, from->name, from->at,
                                           "%s, which the checkpoint needs, is missing", name));
}

static int take_places(struct frame_reader *from, const struct frame_header *frame)
{
    struct log *log = from->log;
    struct cursor in = cursor_of(from->buffer + FRAME_HEADER_BYTES, frame->bytes);
    struct segment *segment = NULL;

    while (!in.failed && cursor_left(&in) > 0) {
        struct part_header part = {.number = cursor_u64(&in)};
        uint64_t number = cursor_u64(&in);
        uint32_t offset = cursor_u32(&in);
        uint32_t bytes = cursor_u32(&in);
        part.bytes = bytes & ~PLACE_PACKED;
        part.flags = bytes & PLACE_PACKED ? PART_MOVED | PART_PACKED : 0;
        if (in.failed || !part_places_fits(part.number, offset, part.bytes))
            return frame_error(from, "a list of parts is malformed");
        /* The head says it, too, when it is whole. */
        atomic_store(&log->next_part, MAX(part.number + 1, atomic_load(&log->next_part)));
        if (!segment || segment->header.number != number)
            segment = segment_find(log, number);
        if (segment)
            segment_add_part(log, segment, &part, offset);
        else if (segment_is_missing(from, number) != 0)
            return ERR_CORRUPT;
    }
    return 0;
}

static int take_record(void *context, uint64_t id, const struct record_header *header,
                       const uint8_t *payload)
{
    struct frame_reader *from = context;
    int rc = from->fn(from->context, id, header, payload);

    if (rc == ERR_CORRUPT)
        rc = pass_damage(from, frame_error(from, "a record of the checkpoint is malformed"));
    return rc;
}

static int take_records(struct frame_reader *from, const struct frame_header *frame)
{
    int rc = part_walk(0, from->buffer + FRAME_HEADER_BYTES, frame->bytes, take_record, from);
    return rc == ERR_CORRUPT ? frame_error(from, "a record of the checkpoint is malformed") : rc;
}

/* Copies count when the original is lost. */
static bool is_wanted(struct frame_reader *from, const struct frame_header *frame)
{
    if (frame->copy_of == 0)
        return true;
    from->first_copy = MIN(from->first_copy, frame->index - (frame->copy_of - 1));
    if (!is_lost(from, frame->copy_of - 1))
        return false;
    from->replaced++;
    return true;
}

static int take_frame(struct frame_reader *from, const struct frame_header *frame)
{
    uint32_t place = frame->copy_of != 0 ? frame->copy_of - 1 : frame->index;

    if (!is_wanted(from, frame) || from->only_looks)
        return 0;
    if ((place == 0) != (frame->kind == FRAME_HEAD) && frame->kind != FRAME_END)
        return frame_error(from, "the checkpoint does not begin with its head");
    switch ((enum frame_kind)frame->kind) {
    case FRAME_HEAD:
        return take_head(from, frame);
    case FRAME_PARTS:
        return pass_damage(from, take_places(from, frame));
    case FRAME_RECORDS:
        return pass_damage(from, take_records(from, frame));
    case FRAME_END:
    case FRAME_PARITY:
        return 0;
    }
    return frame_error(from, "a frame of the checkpoint is of an unknown kind");
}

static int read_frames(struct frame_reader *from)
{
    struct frame_header frame = {0};
    int rc = 0;

    while (rc == 0 && frame.kind != FRAME_END) {
        rc = next_frame(from, &frame);
        if (rc == 0)
            rc = take_frame(from, &frame);
        from->at += format_round_up(FRAME_HEADER_BYTES + frame.bytes, FORMAT_BLOCK);
    }
    return rc;
}

/* Originals that neither a copy nor a repair has given back. */
static uint32_t count_lost(const struct frame_reader *from)
{
    uint32_t lost = 0;

    for (size_t i = 0; i < from->lost_count; i++)
        if (from->lost[i].first < from->first_copy)
            lost += MIN(from->lost[i].end, from->first_copy) - from->lost[i].first;
    return lost - MIN(lost, from->replaced);
}

static bool has_lost(const struct frame_reader *from)
{
    return count_lost(from) > 0 || (from->is_truncated && from->first_copy == UINT32_MAX);
}

/* The report already says where the damage is; this adds what it has cost. */
static void report_lost(struct frame_reader *from)
{
    if (from->replaced > 0) {
        (void)log_error_set(from->error, 0, from->name, 0,
                            "%u damaged frames were restored from their copies", from->replaced);
        log_report_repair(from->log, from->error);
    }
    if (has_lost(from)) {
        from->log->has_gap = true;
        from->log->whole_until_ms = 0;
        (void)log_error_set(from->error, 0, from->name, 0,
                            "the lists of some queues are lost, and with them their messages");
        log_report(from->log, from->error);
    }
}

/* The caller frees from->lost. */
static int read_file(struct frame_reader *from, bool is_copy)
{
    int rc;

    from->first_copy = UINT32_MAX;
    if (is_copy)
        checkpoint_copy_name(from->log, from->log->checkpoint, from->name);
    else
        checkpoint_name(from->log->checkpoint, from->name);
    rc = disk_open(from->log->disk, from->name, DISK_DIRECT, &from->file);
    if (rc == 0)
        rc = disk_size(from->file, &from->size);
    if (rc != 0) {
        disk_close(from->file);
        return log_error_set(from->error, rc, from->name, 0, "cannot be opened: %s", err_text(rc));
    }
    from->buffer = mem_alloc_aligned(DISK_ALIGN, FRAME_WHOLE_MAX);
    rc = read_frames(from);
    mem_free(from->buffer);
    disk_close(from->file);
    return rc;
}

/* The file is damaged, but only in frames that it has twice. */
#define LOSS_HARMLESS 1U

/* 0: the file is whole. More is worse. A file that is cut has lost an unknown number, but the more the earlier it ends. */
static uint32_t measure_loss(struct log *log, bool is_copy)
{
    struct log_error error;
    struct frame_reader from = {.log = log, .only_looks = true, .error = &error};
    uint32_t loss = UINT32_MAX;

    if (read_file(&from, is_copy) == 0)
        loss = from.is_truncated && from.first_copy == UINT32_MAX
                   ? UINT32_MAX - from.index
                   : 2 * count_lost(&from) + from.is_damaged;
    mem_free(from.lost);
    return loss;
}

bool checkpoint_choose_file(struct log *log)
{
    uint32_t loss = measure_loss(log, log->copies.is_read);
    uint32_t loss_of_copy =
        loss > 0 && log->copied_checkpoint != 0 ? measure_loss(log, true) : loss;
    char name[DISK_NAME_MAX];
    struct log_error note;

    if (loss_of_copy >= loss)
        return loss > LOSS_HARMLESS;
    checkpoint_name(log->checkpoint, name);
    (void)log_error_set(&note, 0, name, 0, "the checkpoint is damaged, so its copy was used");
    log_report_repair(log, &note);
    checkpoint_copy_use(log);
    return loss_of_copy > LOSS_HARMLESS;
}

int checkpoint_read(struct log *log, log_replay_fn fn, void *context, struct log_error *error)
{
    struct frame_reader from = {.log = log, .fn = fn, .context = context, .error = error};
    int rc = read_file(&from, log->copies.is_read);

    if (rc == 0)
        report_lost(&from);
    mem_free(from.lost);
    log->was_clean = rc == 0 && from.is_clean && !from.is_damaged;
    return rc;
}
