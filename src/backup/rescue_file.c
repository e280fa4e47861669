/* SPDX-License-Identifier: Apache-2.0 */
/* A file is written and read in one piece, so its writers must limit its size. */
#include "backup/rescue_file.h"

#include "base/array.h"
#include "base/err.h"
#include "core/table.h"

#include <errno.h>

#define MAGIC "TOKKIRSC"
#define MAGIC_BYTES (sizeof MAGIC - 1)
#define RESCUE_FORMAT 1U
#define CRC_BYTES 4U

/* ---- writing ---- */

static uint8_t *append(struct rescue_writer *writer, size_t bytes)
{
    ARRAY_RESERVE(writer->data, writer->capacity, writer->len + bytes, 4096);
    writer->len += bytes;
    return writer->data + writer->len - bytes;
}

static void add_field(struct rescue_writer *writer, struct str field)
{
    struct writer w = writer_of(append(writer, 4 + field.len), 4 + field.len);

    writer_longstr(&w, field);
}

static void begin_queue(struct rescue_writer *writer, const struct stored_queue *queue)
{
    if (writer->queue) {
        *append(writer, 1) = 0;
    } else {
        memcpy(append(writer, MAGIC_BYTES), MAGIC, MAGIC_BYTES);
        store_u32(append(writer, 4), RESCUE_FORMAT);
    }
    writer->queue = queue;
    add_field(writer, queue->vhost);
    add_field(writer, queue->name);
    add_field(writer, queue->arguments);
    add_field(writer, queue->exchange);
    *append(writer, 1) = queue->auto_delete;
}

static void begin_item(struct rescue_writer *writer, const struct stored_queue *queue)
{
    if (writer->queue != queue)
        begin_queue(writer, queue);
    *append(writer, 1) = 1;
}

void rescue_writer_add_message(struct rescue_writer *writer, const struct stored_queue *queue,
                               const struct message_copy *message, uint64_t due_ms)
{
    begin_item(writer, queue);
    add_field(writer, message->exchange);
    add_field(writer, message->routing_key);
    add_field(writer, message->properties);
    add_field(writer, message->body);
    store_u64(append(writer, 8), due_ms);
}

void rescue_writer_add_chunk(struct rescue_writer *writer, const struct stored_queue *stream,
                             struct str chunk)
{
    begin_item(writer, stream);
    add_field(writer, chunk);
}

struct str rescue_writer_end(struct rescue_writer *writer)
{
    uint32_t crc;

    *append(writer, 1) = 0;
    crc = format_crc(UINT32_MAX, writer->data, writer->len);
    store_u32(append(writer, CRC_BYTES), crc);
    return str_of(writer->data, writer->len);
}

void rescue_writer_fini(struct rescue_writer *writer)
{
    mem_free(writer->data);
    *writer = (struct rescue_writer){0};
}

uint32_t rescue_file_checksum(struct str content)
{
    return load_u32(content.data + content.len - CRC_BYTES);
}

/* ---- reading ---- */

static int read_message(struct cursor *in, reading_message_fn *each, void *context)
{
    struct message_copy message = {0};
    uint64_t due_ms;

    message.exchange = cursor_longstr(in);
    message.routing_key = cursor_longstr(in);
    message.properties = cursor_longstr(in);
    message.body = cursor_longstr(in);
    message.body_bytes = message.body.len;
    due_ms = cursor_u64(in);
    return each ? each(context, &message, due_ms) : 0;
}

static int read_chunk(struct cursor *in, reading_chunk_fn *each, void *context)
{
    struct str chunk = cursor_longstr(in);

    if (chunk.len == 0 || chunk_claimed_bytes(chunk) != chunk.len)
        return ERR_CORRUPT;
    return each ? each(context, (const uint8_t *)chunk.data) : 0;
}

static int read_items(struct cursor *in, enum queue_type type, reading_message_fn *on_message,
                      reading_chunk_fn *on_chunk, void *context)
{
    int rc = 0;

    while (rc == 0 && cursor_u8(in) != 0)
        rc = type == QUEUE_STREAM ? read_chunk(in, on_chunk, context)
                                  : read_message(in, on_message, context);
    return in->failed ? ERR_CORRUPT : rc;
}

int rescued_queue_walk(const struct rescued_queue *queue, reading_message_fn *on_message,
                       reading_chunk_fn *on_chunk, void *context)
{
    struct cursor in = cursor_of_str(queue->items);

    return read_items(&in, queue->stored.type, on_message, on_chunk, context);
}

static int parse_queue(struct cursor *in, struct rescued_queue *out)
{
    struct stored_queue stored = {0};

    stored.vhost = cursor_longstr(in);
    stored.name = cursor_longstr(in);
    stored.arguments = cursor_longstr(in);
    stored.exchange = cursor_longstr(in);
    stored.auto_delete = cursor_u8(in) != 0;
    if (in->failed || (stored.vhost.len | stored.name.len | stored.exchange.len) > UINT8_MAX ||
        table_validate(stored.arguments) != 0)
        return ERR_CORRUPT;
    if (stored.exchange.len == 0)
        stored.exchange.data = NULL;
    stored.type = queue_arguments_type(stored.arguments);
    *out = (struct rescued_queue){stored, str_of(in->pos, cursor_left(in))};
    return read_items(in, stored.type, NULL, NULL, NULL);
}

static int parse(struct rescue_file *file)
{
    size_t covered = file->bytes.len - MIN(file->bytes.len, (size_t)CRC_BYTES);
    struct cursor in = cursor_of(file->bytes.data, covered);
    int rc = 0;

    file->crc = format_crc(UINT32_MAX, file->bytes.data, covered);
    if (!cursor_bytes(&in, MAGIC_BYTES) || file->crc != load_u32(file->bytes.data + covered))
        return ERR_CORRUPT;
    if (cursor_u32(&in) > RESCUE_FORMAT)
        return ERR_REFUSED;
    while (rc == 0 && !cursor_is_done(&in)) {
        ARRAY_RESERVE(file->queues, file->capacity, file->count + 1, 16);
        rc = parse_queue(&in, &file->queues[file->count++]);
    }
    return rc;
}

bool rescue_file_is_at(const char *path)
{
    char magic[MAGIC_BYTES];
    FILE *file = fopen(path, "re");
    bool matches =
        file && fread(magic, sizeof magic, 1, file) == 1 && memcmp(magic, MAGIC, sizeof magic) == 0;

    if (file)
        (void)fclose(file);
    return matches;
}

int rescue_file_open(const char *path, struct rescue_file *out, struct backup_failure *failure)
{
    FILE *file = fopen(path, "re");
    int rc = -errno;

    *out = (struct rescue_file){0};
    if (file) {
        rc = saved_text_read(file, SIZE_MAX / 4, &out->bytes);
        (void)fclose(file);
    }
    if (!file || rc != 0)
        return backup_fail(failure, rc, "cannot read '%s': %s", path, err_text(rc));
    rc = parse(out);
    if (rc != 0)
        return backup_fail(failure, rc, "'%s' %s", path,
                           rc == ERR_REFUSED ? "was made by a newer version of TokkiMQ"
                                             : "is damaged");
    return 0;
}

void rescue_file_close(struct rescue_file *file)
{
    saved_text_fini(&file->bytes);
    mem_free(file->queues);
}
