/* SPDX-License-Identifier: Apache-2.0 */
/* The format file: what a data directory is, readable by people. */
#include "base/err.h"
#include "base/mem.h"
#include "storage/log/log_internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FORMAT_NEW "tokkimq.format.new"
#define TEXT_MAX 1024U

/* The first program that knows each format: what people are told who have an older one. */
static const char *const first_programs[] = {
    [1] = "TokkiMQ 0.1.0", [2] = "TokkiMQ 0.2.0", [3] = "TokkiMQ 0.3.0",
    [4] = "TokkiMQ 0.4.0", [5] = "TokkiMQ 0.5.0", [6] = "TokkiMQ 0.6.0",
    [7] = "TokkiMQ 0.7.0", [8] = "TokkiMQ 0.8.0", [9] = "TokkiMQ 0.12.0",
};
static_assert(ARRAY_LEN(first_programs) == FORMAT_NEWEST + 1, "each format has its first program");

/* Over all lines before its own. */
static uint32_t text_crc(const char *text, size_t bytes)
{
    return format_crc(UINT32_MAX, text, bytes);
}

/* The lines that FORMAT.md, section 1, explains. */
static size_t put_text(const struct log *log, uint32_t format, char *text)
{
    size_t n;

    n = (size_t)snprintf(text, TEXT_MAX, "TokkiMQ data directory\nformat %u\nid %016llx\n", format,
                         (unsigned long long)log->directory_id);
    if (format <= FORMAT_NEWEST)
        n += (size_t)snprintf(text + n, TEXT_MAX - n, "needs %s\n", first_programs[format]);
    return n + (size_t)snprintf(text + n, TEXT_MAX - n, "crc %08x\n", text_crc(text, n));
}

/* The file may be one of the reserve, so it keeps its block until the text is in it. */
static int write_text(struct log *log, uint32_t format)
{
    uint8_t *block = mem_alloc_aligned(DISK_ALIGN, DISK_ALIGN);
    size_t n = put_text(log, format, (char *)block);
    struct disk_file *file;
    int rc = disk_open(log->disk, FORMAT_NEW, DISK_CREATE, &file);

    if (rc == 0) {
        rc = disk_write(file, block, n, 0);
        if (rc == 0)
            rc = disk_truncate(file, n);
        if (rc == 0)
            rc = disk_sync(file);
        disk_close(file);
    }
    mem_free(block);
    return rc;
}

int format_file_write(struct log *log, uint32_t format)
{
    int rc = write_text(log, format);

    if (is_out_of_room(rc) && reserve_take(&log->reserve, RESERVE_FORMAT, FORMAT_NEW) != 0) {
        rc = write_text(log, format);
        room_note_change(log, false);
    }
    if (rc == 0)
        rc = disk_rename(log->disk, FORMAT_NEW, FORMAT_FILE);
    if (rc == 0)
        rc = disk_sync_dir(log->disk);
    if (rc == 0)
        atomic_store(&log->format, format);
    return rc;
}

/* ---- raising ---- */

void log_need_format(struct log *log, uint32_t format)
{
    uint32_t needed = atomic_load_explicit(&log->needed_format, memory_order_relaxed);

    /* Relaxed is enough: the writer gets the records that need this format by an acquire. */
    while (needed < format &&
           !atomic_compare_exchange_weak_explicit(&log->needed_format, &needed, format,
                                                  memory_order_relaxed, memory_order_relaxed))
        ;
}

int format_raise(struct log *log)
{
    uint32_t needed = atomic_load_explicit(&log->needed_format, memory_order_relaxed);
    int rc = 0;

    if (LIKELY(needed <= atomic_load_explicit(&log->format, memory_order_relaxed)))
        return 0;
    pthread_mutex_lock(&log->format_mutex);
    if (needed > atomic_load(&log->format))
        rc = format_file_write(log, needed);
    pthread_mutex_unlock(&log->format_mutex);
    return rc;
}

/* ---- reading ---- */

int format_is_newer(struct log_error *error, const char *file, uint64_t format, const char *program)
{
    return log_error_set(error, ERR_REFUSED, file, 0,
                         "made by a newer version of TokkiMQ (needs %s%sformat %llu; this program "
                         "reads formats up to %u)",
                         program, program[0] ? " or later: " : "", (unsigned long long)format,
                         FORMAT_NEWEST);
}

/* The text behind `prefix` at `*at`, which moves to the next line; NULL when it is not there. */
static const char *line_value(const char **at, const char *prefix)
{
    size_t n = strlen(prefix);
    const char *end = strchr(*at, '\n');
    const char *value = *at + n;

    if (!end || strncmp(*at, prefix, n) != 0)
        return NULL;
    *at = end + 1;
    return value;
}

/* The last line is the sum, in newer formats too. */
static bool sum_is_right(const char *text)
{
    const char *before = strstr(text, "\ncrc ");
    char line[32];

    if (!before)
        return false;
    snprintf(line, sizeof line, "\ncrc %08x\n", text_crc(text, (size_t)(before + 1 - text)));
    return strcmp(before, line) == 0;
}

static int parse_text(struct log *log, const char *text, bool is_whole, struct log_error *error)
{
    const char *title = line_value(&text, "TokkiMQ data directory");
    const char *format = title ? line_value(&text, "format ") : NULL;
    const char *id = format ? line_value(&text, "id ") : NULL;
    const char *needs = id ? line_value(&text, "needs ") : NULL;
    uint64_t number = format ? strtoull(format, NULL, 10) : 0;
    char program[64] = "";

    if (number > FORMAT_NEWEST) {
        if (needs && is_whole)
            snprintf(program, sizeof program, "%.*s", (int)strcspn(needs, "\n"), needs);
        return format_is_newer(error, FORMAT_FILE, number, program);
    }
    if (!id || !is_whole || number == 0 || strtoull(id, NULL, 16) == 0)
        return log_error_set(
            error, ERR_CORRUPT, FORMAT_FILE, 0,
            "this is not the format file of a TokkiMQ data directory, or it is damaged");
    log->directory_id = strtoull(id, NULL, 16);
    atomic_store(&log->format, (uint32_t)number);
    return 0;
}

int format_file_read(struct log *log, bool *is_whole, struct log_error *error)
{
    char text[TEXT_MAX] = {0};
    struct disk_file *file;
    size_t got = 0;
    int rc = disk_open(log->disk, FORMAT_FILE, 0, &file);

    if (rc == 0) {
        rc = disk_read(file, text, sizeof text - 1, 0, &got);
        disk_close(file);
    }
    if (rc == -ENOENT)
        return ERR_NOT_FOUND;
    if (rc != 0)
        return log_error_set(error, rc, FORMAT_FILE, 0, "cannot be read: %s", err_text(rc));
    *is_whole = sum_is_right(text);
    return parse_text(log, text, *is_whole, error);
}
