/* SPDX-License-Identifier: Apache-2.0 */
/* A file is synced before the log names it, and is removed after the log has durably forgotten it. So no crash leaves a
 * stream without one. */
#include "core/stream/files.h"

#include "base/err.h"
#include "core/stream/host.h"
#include "storage/stream/mend.h"

#include <errno.h>
#include <stdio.h>

static void describe(const struct stream_queue *stream, const struct archive_file *file,
                     uint64_t offset, const char *what, struct log_error *error)
{
    archive_file_name(file, error->file);
    error->offset = offset;
    (void)snprintf(error->reason, sizeof error->reason, "stream '%.*s' in vhost '%.*s': %s",
                   STR_ARG(stream->queue.name), STR_ARG(stream->queue.vhost), what);
}

/* Another error may pass, and stops only the consumers who meet it. */
static int check(const struct stream_queue *stream, struct disk *disk,
                 const struct tape_segment *segment, struct log_error *error)
{
    struct archive_file file = tape_file(&stream->tape, segment);
    int rc = archive_check_file(disk, &file);
    char what[100];

    if (archive_is_foreign(disk, &file, segment->end.offset, segment->end.time_ms)) {
        describe(stream, &file, 0, "this file belongs to another stream", error);
        return ERR_CORRUPT;
    }
    if (rc != -ENOENT && rc != ERR_CORRUPT)
        return 0;
    (void)snprintf(what, sizeof what, "this file with %llu messages is %s",
                   (unsigned long long)(segment->end.offset - segment->first_offset),
                   rc == -ENOENT ? "missing" : "truncated");
    describe(stream, &file, 0, what, error);
    return ERR_CORRUPT;
}

static int mend(struct stream_queue *stream, struct disk *disk, const struct tape_segment *segment,
                struct log *log, struct log_error *error)
{
    struct archive_mending mending = {.first_offset = segment->first_offset,
                                      .end_offset = segment->end.offset};
    struct archive_file file = tape_file(&stream->tape, segment);
    char what[200];
    int rc = 0;

    if (archive_is_foreign(disk, &file, segment->end.offset, segment->end.time_ms))
        rc = archive_put_foreign_aside(disk, &file);
    if (rc == 0)
        rc = archive_mend_file(disk, &file, &mending);
    stream->recovered_messages += mending.kept_messages;
    if (rc != 0) {
        (void)snprintf(what, sizeof what, "the file cannot be repaired: %s", err_text(rc));
        describe(stream, &file, 0, what, error);
    } else if (mending.has_lost) {
        (void)snprintf(what, sizeof what, "%llu messages are lost",
                       (unsigned long long)mending.lost_messages);
        describe(stream, &file, mending.first_damage, what, error);
        log_report(log, error);
    } else if (mending.repaired > 0) {
        describe(stream, &file, mending.first_damage, "a flipped bit was repaired", error);
        log_report_repair(log, error);
    }
    return rc;
}

int stream_check_files(struct stream_queue *stream, struct log *log, struct log_error *error)
{
    int rc = 0;

    for (uint32_t i = 0; i < stream->tape.fresh.count; i++)
        stream->recovered_messages += chunk_header_read(tape_fresh(&stream->tape, i)->data).records;
    for (uint32_t i = 0; i < stream->tape.segments.count && rc == 0; i++) {
        const struct tape_segment *segment = tape_segment(&stream->tape, i);
        struct disk *disk = archive_disk(stream_host_of(stream)->archive);

        rc = log_recovers(log) ? mend(stream, disk, segment, log, error)
                               : check(stream, disk, segment, error);
    }
    return rc;
}

void stream_cut_last_file(const struct stream_queue *stream)
{
    const struct tape *tape = &stream->tape;
    struct archive_file file;

    if (tape->segments.count == 0)
        return;
    file = tape_file(tape, tape_segment(tape, tape->segments.count - 1));
    file.end = tape->end.position;
    archive_cut_file(stream_host_of(stream)->archive, &file);
}
