/* SPDX-License-Identifier: Apache-2.0 */
/* The directory is replayed without the last write, and with all that --recover could take from it. The difference is saved. So
 * transactions, large bodies and queues that the write declares need no rules of their own here. */
#include "backup/rescue.h"

#include "backup/rescue_file.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "base/log.h"
#include "core/recovery/queue_model.h"
#include "storage/log/last_write.h"
#include "storage/log/room.h"

#include <errno.h>
#include <limits.h>

struct rescue {
    struct log *log;
    struct contents *kept;     /* The node starts with this state. */
    struct contents *salvaged; /* This state has the last write, too. */
    const struct stored_queue *queue;
    struct rescue_writer writer;
    uint64_t messages;
    struct backup_failure failure;
};

/* Pages come from the checkpoint, so both states have their messages. */
static void remove_kept_messages(struct recovery *salvaged, const struct recovery *kept)
{
    for (size_t i = 0; i < salvaged->queue_capacity; i++) {
        struct recovered_queue *lane = salvaged->queues[i];
        const struct recovered_queue *known = lane ? recovery_find(kept, lane->incarnation) : NULL;

        for (size_t k = 0; known && k < known->page_count; k++)
            queue_model_take(lane, known->pages[k].first, ENTRIES_PER_CHUNK, NULL, NULL);
        for (size_t k = 0; known && k < known->count; k++)
            if (!known->entries[k].is_gone)
                queue_model_take(lane, known->entries[k].position, 1, NULL, NULL);
    }
}

static int save_message(void *context, const struct message_copy *message, uint64_t due_ms)
{
    struct rescue *rescue = context;

    rescue_writer_add_message(&rescue->writer, rescue->queue, message, due_ms);
    rescue->messages++;
    return 0;
}

static const struct tape *find_tape(const struct contents *contents, uint64_t incarnation)
{
    for (size_t i = 0; i < contents->count; i++)
        if (contents->queues[i].incarnation == incarnation)
            return contents->queues[i].tape;
    return NULL;
}

/* Returns whether a chunk of entries ends at `position`. Positions are asked for in rising order, and `*next` is where the search goes on. */
static bool has_entries_at(const struct tape *tape, uint64_t position, uint32_t *next)
{
    while (*next < tape->fresh.count && tape_fresh(tape, *next)->end.position < position)
        ++*next;
    return *next < tape->fresh.count &&
           chunk_header_read(tape_fresh(tape, *next)->data).type == CHUNK_ENTRIES;
}

/* A chunk reaches the stream's files only after it is durable, so new ones are among the fresh. An undone transaction can leave a gap
 * between chunks that are kept. */
static void save_chunks(struct rescue *rescue)
{
    const struct tape *tape = rescue->queue->tape;
    const struct tape *kept = find_tape(rescue->kept, rescue->queue->incarnation);
    uint32_t next = 0;

    for (uint32_t i = 0; i < tape->fresh.count; i++) {
        const struct fresh_chunk *chunk = tape_fresh(tape, i);
        struct chunk_header header = chunk_header_read(chunk->data);

        if (header.type != CHUNK_ENTRIES ||
            (kept && has_entries_at(kept, chunk->end.position, &next)))
            continue;
        rescue_writer_add_chunk(&rescue->writer, rescue->queue, str_of(chunk->data, chunk->bytes));
        rescue->messages += header.records;
    }
}

static int gather(struct rescue *rescue)
{
    struct contents *salvaged = rescue->salvaged;
    int rc = 0;

    remove_kept_messages(&salvaged->recovery, &rescue->kept->recovery);
    salvaged->skips_damage = true;
    for (size_t i = 0; i < salvaged->count && rc == 0; i++) {
        rescue->queue = &salvaged->queues[i];
        if (rescue->queue->tape)
            save_chunks(rescue);
        else if (stored_queue_has_messages(rescue->queue))
            rc = read_messages(salvaged, rescue->queue, save_message, rescue, &rescue->failure);
    }
    return rc;
}

static int open_states(struct rescue *rescue, const char *data_dir)
{
    struct disk *disk;
    int rc = disk_open_directory(data_dir, &disk);

    if (rc == 0)
        rc = contents_recover(disk, &rescue->kept, &rescue->failure);
    if (rc == 0)
        rc = disk_open_directory(data_dir, &disk);
    return rc == 0 ? contents_salvage_last_write(disk, &rescue->salvaged, &rescue->failure) : rc;
}

/* The checksum in the name keeps the files of different writes apart, and a repeated start writes the same file again. */
static int write_file(struct rescue *rescue, const char *data_dir, char path[PATH_MAX])
{
    struct str content = rescue_writer_end(&rescue->writer);
    int rc;

    if (snprintf(path, PATH_MAX, "%s/" RESCUE_FILE_PREFIX "%08x", data_dir,
                 rescue_file_checksum(content)) >= PATH_MAX)
        return -ENAMETOOLONG;
    do
        rc = file_replace(path, content, 0600);
    while (log_make_room(rescue->log, rc));
    return rc;
}

void rescue_last_write(struct log *log, const char *data_dir)
{
    struct rescue rescue = {.log = log};
    char path[PATH_MAX];
    int rc;

    if (!last_write_is_dropped(log))
        return;
    rc = open_states(&rescue, data_dir);
    if (rc == 0)
        rc = gather(&rescue);
    if (rc == 0 && rescue.messages > 0 && (rc = write_file(&rescue, data_dir, path)) == 0)
        log_warn("the whole messages of the incomplete last write were saved. If confirmed "
                 "messages are missing, add them with 'rabbitmqctl restore FILE --queue .'; "
                 "otherwise delete the file",
                 "file='%s' messages=%llu", path, (unsigned long long)rescue.messages);
    if (rc != 0)
        log_error("cannot save the messages of the incomplete last write. Check the disk",
                  "error='%s'", err_text(rc));
    rescue_writer_fini(&rescue.writer);
    contents_free(rescue.salvaged);
    contents_free(rescue.kept);
}
