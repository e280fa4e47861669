/* SPDX-License-Identifier: Apache-2.0 */
/* A rescue file is written and read in one piece, so a large backlog is split into numbered files. */
#include "backup/given_up.h"

#include "backup/rescue_file.h"
#include "base/array.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "base/log.h"
#include "broker/node/recover_compare.h"
#include "storage/stream/chunk.h"

#include <errno.h>
#include <limits.h>
#include <unistd.h>

#define FILE_PREFIX "given-up-"
/* A file ends with the message that brings it to this size. */
#define FILE_BYTES (32U << 20)

struct saved_file {
    uint32_t checksum;
    uint64_t messages;
    bool is_new; /* An earlier start that has failed later may have written it already. */
};

struct saving {
    const char *data_dir;
    const struct stored_queue *queue;
    struct rescue_writer writer;
    uint64_t messages; /* The writer holds so many. */
    struct saved_file *files;
    size_t count;
    size_t capacity;
    struct backup_failure *failure;
};

/* The checksum in the name keeps a file from replacing another one, and a repeated start finds its own files again. */
static bool name_file(const struct saving *saving, size_t index, char path[PATH_MAX])
{
    return snprintf(path, PATH_MAX, "%s/" FILE_PREFIX "%06zu-%08x", saving->data_dir, index + 1,
                    saving->files[index].checksum) < PATH_MAX;
}

static int write_file(struct saving *saving)
{
    struct str content = rescue_writer_end(&saving->writer);
    struct saved_file *file;
    char path[PATH_MAX];
    int rc = 0;

    ARRAY_RESERVE(saving->files, saving->capacity, saving->count + 1, 8);
    file = &saving->files[saving->count];
    *file = (struct saved_file){rescue_file_checksum(content), saving->messages, false};
    if (!name_file(saving, saving->count, path))
        rc = -ENAMETOOLONG;
    else if ((file->is_new = access(path, F_OK) != 0))
        rc = file_replace(path, content, 0600);
    if (rc != 0)
        return backup_fail(saving->failure, rc, "cannot write '%s': %s", path, err_text(rc));
    saving->count++;
    saving->messages = 0;
    rescue_writer_fini(&saving->writer);
    return 0;
}

static int count_messages(struct saving *saving, uint64_t messages)
{
    saving->messages += messages;
    return saving->writer.len >= FILE_BYTES ? write_file(saving) : 0;
}

static int save_message(void *context, const struct message_copy *message, uint64_t due_ms)
{
    struct saving *saving = context;

    rescue_writer_add_message(&saving->writer, saving->queue, message, due_ms);
    return count_messages(saving, 1);
}

static int save_chunk(void *context, const uint8_t *chunk)
{
    struct chunk_header header = chunk_header_read(chunk);
    struct saving *saving = context;

    if (header.type != CHUNK_ENTRIES)
        return 0;
    rescue_writer_add_chunk(&saving->writer, saving->queue, str_of(chunk, chunk_bytes(&header)));
    return count_messages(saving, header.records);
}

static int save_if_in_danger(struct saving *saving, const struct node *node,
                             struct contents *contents, const struct stored_queue *queue)
{
    const struct catalog_queue_declare declare = {
        .name = queue->name, .arguments = queue->arguments, .incarnation = queue->incarnation};
    uint64_t messages = stored_queue_has_messages(queue) ? contents_messages(contents, queue) : 0;
    const char *danger =
        messages > 0 ? recover_find_danger(node, &contents->recovery, queue->vhost, &declare)
                     : NULL;

    if (!danger)
        return 0;
    log_warn("messages may be dropped after force_boot, so this node saves them in a file",
             "vhost='%.*s' %s='%.*s' messages=%llu reason='%s'", STR_ARG(queue->vhost),
             stored_queue_kind(queue), STR_ARG(stored_queue_name(queue)),
             (unsigned long long)messages, danger);
    saving->queue = queue;
    return queue->tape ? read_chunks(contents, queue, save_chunk, saving, saving->failure)
                       : read_messages(contents, queue, save_message, saving, saving->failure);
}

static int save_queues(struct saving *saving, const struct node *node, struct contents *contents)
{
    int rc = 0;

    contents->skips_damage = true;
    for (size_t i = 0; i < contents->count && rc == 0; i++)
        rc = save_if_in_danger(saving, node, contents, &contents->queues[i]);
    return rc == 0 && saving->writer.len > 0 ? write_file(saving) : rc;
}

static void end_saving(struct saving *saving, bool has_failed)
{
    for (size_t i = 0; i < saving->count; i++) {
        const struct saved_file *file = &saving->files[i];
        char path[PATH_MAX];

        (void)name_file(saving, i, path);
        if (!has_failed)
            log_warn(
                "messages were saved after force_boot. To add those that are missing, run "
                "'rabbitmqctl restore FILE --queue PATTERN' for this node's files, in the order "
                "of their names. Each replica saves its own copy, so restore a queue from one "
                "node only",
                "file='%s' messages=%llu", path, (unsigned long long)file->messages);
        else if (file->is_new)
            (void)unlink(path);
    }
    mem_free(saving->files);
    rescue_writer_fini(&saving->writer);
}

int given_up_save(const struct node *node, struct contents *contents, const char *data_dir,
                  struct backup_failure *failure)
{
    struct saving saving = {.data_dir = data_dir, .failure = failure};
    int rc = save_queues(&saving, node, contents);

    end_saving(&saving, rc != 0);
    return rc;
}
