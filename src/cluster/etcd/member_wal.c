/* SPDX-License-Identifier: Apache-2.0 */
/* The format is the same in all versions of etcd 3. A file is a row of frames, and zeros follow the last one:
 *
 *     frame   length:56 padding:8 (little-endian), a record, and the padding to a multiple of 8 bytes
 *     record  1: type   2: CRC32C of the data of all records so far   3: data     (protocol buffers, as are the next two)
 *     entry   1: type   2: term   3: index   4: data
 *     state   1: term   2: vote   3: the last committed index */
#include "cluster/etcd/member_wal.h"

#include "base/bug.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/mem.h"
#include "storage/format/format.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define FRAME_ALIGN 8U
#define PADDING_SHIFT 56U
#define HAS_PADDING 0x80U
/* etcd accepts no request above 1.5 MiB. */
#define RECORD_BYTES_MAX (16U * 1024U * 1024U)
/* Three fields with the longest varints fit, and so does their frame. */
#define STATE_BYTES_MAX 40U
#define STATE_FRAME_BYTES_MAX 72U
#define ENTRY_NORMAL 0U

enum wal_record_type { WAL_ENTRY = 2, WAL_STATE = 3, WAL_FIRST_CRC = 4 };
enum wire_type { WIRE_VARINT = 0, WIRE_BYTES = 2 };

/* ---- protocol buffers ---- */

/* The three kinds of message have numbers only in their first three fields, and at most one field of bytes. */
struct wal_fields {
    uint64_t numbers[3];
    struct str bytes;
};

static uint64_t read_varint(struct cursor *in)
{
    uint64_t value = 0;

    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte = cursor_u8(in);

        value |= (uint64_t)(byte & 0x7F) << shift;
        if (!(byte & 0x80))
            return value;
    }
    in->failed = true;
    return 0;
}

static bool read_fields(struct str message, struct wal_fields *out)
{
    struct cursor in = cursor_of_str(message);

    *out = (struct wal_fields){0};
    while (!in.failed && cursor_left(&in) > 0) {
        uint64_t key = read_varint(&in);
        uint64_t value = read_varint(&in);
        uint64_t at = (key >> 3) - 1;

        if ((key & 7) == WIRE_BYTES)
            out->bytes = cursor_str(&in, value);
        else if ((key & 7) == WIRE_VARINT && at < ARRAY_LEN(out->numbers))
            out->numbers[at] = value;
        else
            return false;
    }
    return !in.failed;
}

static void write_field(struct writer *w, unsigned field, enum wire_type type, uint64_t value)
{
    writer_u8(w, (uint8_t)(field << 3 | type));
    for (; value >= 0x80; value >>= 7)
        writer_u8(w, (uint8_t)(value | 0x80));
    writer_u8(w, (uint8_t)value);
}

/* ---- frames ---- */

static uint32_t extend_crc(uint32_t crc, struct str data)
{
    return ~format_crc(~crc, data.data, data.len);
}

/* `crc` is that of the record before. */
static void write_frame(struct writer *w, unsigned type, uint32_t crc, struct str data)
{
    uint8_t *header = writer_reserve(w, sizeof(uint64_t));
    size_t begin = writer_len(w);
    uint64_t length;
    uint64_t padding;

    write_field(w, 1, WIRE_VARINT, type);
    write_field(w, 2, WIRE_VARINT, extend_crc(crc, data));
    write_field(w, 3, WIRE_BYTES, data.len);
    writer_str(w, data);
    length = writer_len(w) - begin;
    padding = -length % FRAME_ALIGN;
    for (uint64_t i = 0; i < padding; i++)
        writer_u8(w, 0);
    BUG_ON(w->failed, "a frame of %zu bytes does not fit", data.len);
    length = htole64(padding > 0 ? length | (HAS_PADDING | padding) << PADDING_SHIFT : length);
    memcpy(header, &length, sizeof length);
}

/* What a walk through one file has found. */
struct wal_walk {
    uint64_t term;
    uint64_t vote;
    uint64_t commit;
    uint64_t end; /* the offset behind the last frame */
    uint32_t crc;
    /* The second walk knows the final state, and finds the highest index that can be committed. */
    const struct wal_walk *first;
    uint64_t reach;
};

/* An entry replaces all that had its index or a higher one. A change of the members might remove this one. */
static void take_entry(struct wal_walk *walk, const struct wal_fields *entry)
{
    bool is_safe = entry->numbers[0] == ENTRY_NORMAL && entry->numbers[1] <= walk->first->term;
    uint64_t index = entry->numbers[2];

    if (index <= walk->first->commit)
        walk->reach = walk->first->commit;
    else if (index - 1 <= walk->reach)
        walk->reach = is_safe ? index : index - 1;
}

static bool take_record(struct wal_walk *walk, struct str bytes)
{
    struct wal_fields record;
    struct wal_fields data;
    uint64_t type;

    if (!read_fields(bytes, &record))
        return false;
    type = record.numbers[0];
    if (type == WAL_FIRST_CRC && walk->end == 0)
        walk->crc = (uint32_t)record.numbers[1];
    walk->crc = extend_crc(walk->crc, record.bytes);
    if (walk->crc != record.numbers[1])
        return false;
    if (type != WAL_ENTRY && type != WAL_STATE)
        return true;
    if (!read_fields(record.bytes, &data))
        return false;
    if (type == WAL_STATE) {
        walk->term = data.numbers[0];
        walk->vote = data.numbers[1];
        walk->commit = data.numbers[2];
    } else if (walk->first) {
        take_entry(walk, &data);
    }
    return true;
}

/* ERR_NOT_FOUND: there is no further frame. */
static int take_frame(struct wal_walk *walk, FILE *file)
{
    uint64_t header = 0;
    size_t got = fread(&header, 1, sizeof header, file);
    uint64_t length = le64toh(header) & ((1ULL << PADDING_SHIFT) - 1);
    uint64_t padding = le64toh(header) >> PADDING_SHIFT & (FRAME_ALIGN - 1);
    bool is_whole;
    char *bytes;

    if (header == 0)
        return ferror(file) ? -EIO : ERR_NOT_FOUND;
    if (got < sizeof header || length > RECORD_BYTES_MAX)
        return ERR_CORRUPT;
    bytes = mem_alloc(length + padding + 1);
    is_whole = fread(bytes, 1, length + padding, file) == length + padding &&
               take_record(walk, str_of(bytes, length));
    mem_free(bytes);
    walk->end += sizeof header + length + padding;
    if (is_whole)
        return 0;
    return ferror(file) ? -EIO : ERR_CORRUPT;
}

static int walk_file(struct wal_walk *walk, FILE *file)
{
    int rc = fseeko(file, 0, SEEK_SET) == 0 ? 0 : -errno;

    while (rc == 0)
        rc = take_frame(walk, file);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

/* ---- the file ---- */

/* A torn write can leave bytes behind the log's end. etcd would read them as a record if our frame filled the gap before them. */
static bool ends_in_zeros(FILE *file, uint64_t offset)
{
    int byte = fseeko(file, (off_t)offset, SEEK_SET) == 0 ? 0 : 1;

    for (unsigned i = 0; byte == 0 && i < STATE_FRAME_BYTES_MAX + FRAME_ALIGN; i++)
        byte = fgetc(file);
    return byte == 0 || (byte == EOF && !ferror(file));
}

static int commit_in(FILE *file)
{
    struct wal_walk first = {0};
    struct wal_walk second = {.first = &first};
    uint8_t state_bytes[STATE_BYTES_MAX];
    uint8_t frame_bytes[STATE_FRAME_BYTES_MAX];
    struct writer state = writer_of(state_bytes, sizeof state_bytes);
    struct writer frame = writer_of(frame_bytes, sizeof frame_bytes);
    int rc = walk_file(&first, file);

    second.reach = first.commit;
    if (rc == 0)
        rc = walk_file(&second, file);
    if (rc != 0 || second.reach == first.commit)
        return rc;
    if (!ends_in_zeros(file, first.end))
        return ERR_CORRUPT;
    write_field(&state, 1, WIRE_VARINT, first.term);
    write_field(&state, 2, WIRE_VARINT, first.vote);
    write_field(&state, 3, WIRE_VARINT, second.reach);
    write_frame(&frame, WAL_STATE, first.crc, writer_text(&state));
    if (fseeko(file, (off_t)first.end, SEEK_SET) != 0 ||
        fwrite(frame_bytes, writer_len(&frame), 1, file) != 1 || fflush(file) != 0)
        return -errno;
    return 0;
}

/* The names begin with a sequence number of fixed width. */
static int find_last_file(const char *directory, char path[PATH_MAX])
{
    DIR *files = opendir(directory);
    const struct dirent *entry;
    char last[NAME_MAX + 1] = "";

    if (!files)
        return -errno;
    while ((entry = readdir(files)))
        if (fnmatch("*.wal", entry->d_name, 0) == 0 && strcmp(entry->d_name, last) > 0)
            (void)snprintf(last, sizeof last, "%s", entry->d_name);
    closedir(files);
    if (last[0] == '\0')
        return -ENOENT;
    return snprintf(path, PATH_MAX, "%s/%s", directory, last) < PATH_MAX ? 0 : -ENAMETOOLONG;
}

int member_wal_commit_all(const char *directory)
{
    char path[PATH_MAX];
    FILE *file;
    int rc = find_last_file(directory, path);

    if (rc != 0)
        return rc;
    file = fopen(path, "r+e");
    if (!file)
        return -errno;
    rc = commit_in(file);
    if (rc == 0 && fdatasync(fileno(file)) != 0)
        rc = -errno;
    if (fclose(file) != 0 && rc == 0)
        rc = -errno;
    return rc;
}
