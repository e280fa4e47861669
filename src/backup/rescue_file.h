/* SPDX-License-Identifier: Apache-2.0 */
/* A rescue file holds messages that a start leaves out (rescue.h, given_up.h), by queue. `restore --queue` reads it.
 *
 *     file      "TOKKIRSC" format:32 queue ... crc:32
 *     queue     vhost name arguments exchange auto-delete:8 (1:8 item) ... 0:8
 *     item      of a stream: chunk
 *               else: exchange key properties body due:64
 *
 * A field without a size is a length:32 and that many bytes. The exchange of a queue is empty unless the queue holds the messages of
 * that delayed exchange. */
#ifndef TOKKI_BACKUP_RESCUE_FILE_H
#define TOKKI_BACKUP_RESCUE_FILE_H

#include "backup/reading.h"
#include "base/saved_text.h"

/* A zeroed struct is an empty file. Freed by: rescue_writer_fini. */
struct rescue_writer {
    uint8_t *data;
    size_t len;
    size_t capacity;
    const struct stored_queue *queue; /* The last item belongs to this queue. */
};

/* All items of one queue must be added in a row. */
void rescue_writer_add_message(struct rescue_writer *writer, const struct stored_queue *queue,
                               const struct message_copy *message, uint64_t due_ms);
void rescue_writer_add_chunk(struct rescue_writer *writer, const struct stored_queue *stream,
                             struct str chunk);
/* Ends the file, which has at least one item. The result borrows from the writer. */
struct str rescue_writer_end(struct rescue_writer *writer);
void rescue_writer_fini(struct rescue_writer *writer);
/* Returns the checksum that a whole file ends with. */
uint32_t rescue_file_checksum(struct str content);

struct rescued_queue {
    struct stored_queue stored; /* It has no incarnation and no tape. */
    struct str items;
};

/* Freed by: rescue_file_close, also after an error. */
struct rescue_file {
    struct saved_text bytes;
    uint32_t crc;
    struct rescued_queue *queues;
    size_t count;
    size_t capacity;
};

/* Returns whether `path` is a file that begins like a rescue file. */
bool rescue_file_is_at(const char *path);
/* Reads and checks the whole file. */
MUST_CHECK int rescue_file_open(const char *path, struct rescue_file *out,
                                struct backup_failure *failure);
void rescue_file_close(struct rescue_file *file);

/* Passes each item to the function that fits the queue's type. A result other than 0 ends the walk. */
MUST_CHECK int rescued_queue_walk(const struct rescued_queue *queue, reading_message_fn *on_message,
                                  reading_chunk_fn *on_chunk, void *context);

#endif
