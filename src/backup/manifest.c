/* SPDX-License-Identifier: Apache-2.0 */
/* A manifest is JSON. Its last member is the checksum of all bytes before, in later formats too. */
#include "backup/manifest.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/err.h"
#include "storage/format/summed_json.h"

#include <stdio.h>
#include <stdlib.h>

/* No file is larger, so that sums of offsets and sizes cannot overflow. */
#define FILE_BYTES_MAX (1LL << 50)

/* ---- in memory ---- */

void ranges_push(struct backup_ranges *ranges, struct backup_range range)
{
    ARRAY_RESERVE(ranges->all, ranges->capacity, ranges->count + 1, 2);
    ranges->all[ranges->count++] = range;
}

uint64_t ranges_bytes(const struct backup_ranges *ranges)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < ranges->count; i++)
        bytes += ranges->all[i].bytes;
    return bytes;
}

struct backup_piece *manifest_add(struct manifest *manifest, const char *name, uint64_t size)
{
    struct backup_piece *piece;

    ARRAY_RESERVE(manifest->pieces, manifest->capacity, manifest->count + 1, 16);
    piece = &manifest->pieces[manifest->count++];
    *piece = (struct backup_piece){.size = size};
    (void)snprintf(piece->name, sizeof piece->name, "%s", name);
    (void)snprintf(piece->file, sizeof piece->file, "%s", name);
    return piece;
}

static int compare_pieces(const void *left, const void *right)
{
    const struct backup_piece *a = left;
    const struct backup_piece *b = right;
    int order = strcmp(a->name, b->name);

    return order != 0 ? order : a->is_head - b->is_head;
}

void manifest_sort(struct manifest *manifest)
{
    if (manifest->count > 0)
        qsort(manifest->pieces, manifest->count, sizeof *manifest->pieces, compare_pieces);
}

struct backup_piece *manifest_find(const struct manifest *manifest, const char *name, bool is_head)
{
    struct backup_piece key = {.is_head = is_head};

    if (manifest->count == 0)
        return NULL;
    (void)snprintf(key.name, sizeof key.name, "%s", name);
    return bsearch(&key, manifest->pieces, manifest->count, sizeof key, compare_pieces);
}

uint64_t manifest_bytes(const struct manifest *manifest)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < manifest->count; i++)
        bytes += ranges_bytes(&manifest->pieces[i].ranges);
    return bytes;
}

void manifest_fini(struct manifest *manifest)
{
    for (size_t i = 0; i < manifest->count; i++)
        mem_free(manifest->pieces[i].ranges.all);
    mem_free(manifest->pieces);
    json_decref(manifest->about);
    *manifest = (struct manifest){0};
}

const char *manifest_text(const struct manifest *manifest, const char *name)
{
    const char *text = json_string_value(json_object_get(manifest->about, name));

    return text ? text : "";
}

const char *manifest_queue_key(uint64_t incarnation, char key[QUEUE_KEY_MAX])
{
    (void)snprintf(key, QUEUE_KEY_MAX, "%llu", (unsigned long long)incarnation);
    return key;
}

const json_t *manifest_of_queue(const struct manifest *manifest, const char *table,
                                uint64_t incarnation)
{
    char key[QUEUE_KEY_MAX];

    return json_object_get(json_object_get(manifest->about, table),
                           manifest_queue_key(incarnation, key));
}

bool piece_is_copy(const struct backup_piece *piece)
{
    return str_starts_with(str_from_c(piece->name), STR(CHECKPOINT_COPY_PREFIX));
}

/* ---- writing ---- */

/* The sizes of objects have a list of their own, because older programs refuse a range with more members. */
static json_t *describe_piece(const struct backup_piece *piece)
{
    json_t *ranges = json_array();
    json_t *stored =
        piece->ranges.count > 0 && piece->ranges.all[0].object.tag != 0 ? json_array() : NULL;

    for (size_t i = 0; i < piece->ranges.count; i++) {
        const struct backup_range *range = &piece->ranges.all[i];
        json_array_append_new(ranges,
                              json_pack(range->object.tag != 0 ? "[I, I, I, I, I]" : "[I, I, I]",
                                        (json_int_t)range->offset, (json_int_t)range->bytes,
                                        (json_int_t)range->crc, (json_int_t)range->object.backup,
                                        (json_int_t)range->object.tag));
        if (stored)
            json_array_append_new(stored, json_integer((json_int_t)range->stored_bytes));
    }
    return json_pack("{s:s, s:s, s:b, s:I, s:I, s:I, s:o, s:o*}", "name", piece->name, "file",
                     piece->file, "head", piece->is_head, "size", (json_int_t)piece->size,
                     "version", (json_int_t)piece->version, "checked", (json_int_t)piece->checked,
                     "ranges", ranges, "stored", stored);
}

/* Copies have a list of their own, because programs before 0.12.0 refuse a piece whose name they do not know. */
struct str manifest_write(const struct manifest *manifest)
{
    json_t *pieces = json_array();
    json_t *copies = json_array();
    json_t *all = json_pack("{s:i, s:O, s:o, s:o}", "format", BACKUP_FORMAT, "about",
                            manifest->about, "pieces", pieces, "copies", copies);
    struct str summed;
    char *text;

    for (size_t i = 0; i < manifest->count; i++)
        json_array_append_new(piece_is_copy(&manifest->pieces[i]) ? copies : pieces,
                              describe_piece(&manifest->pieces[i]));
    text = json_dumps(all, JSON_COMPACT);
    BUG_ON(!text, "a manifest that is no JSON");
    json_decref(all);
    summed = summed_json_write(str_from_c(text));
    free(text);
    return summed;
}

/* ---- reading ---- */

/* It cannot lead out of a directory. */
static bool is_plain_name(const char *name)
{
    size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-.");

    return len > 0 && len < DISK_NAME_MAX && name[len] == '\0' && name[0] != '.';
}

bool manifest_knows_name(const char *name)
{
    static const char *const stems[] = {
        BACKUP_DEFINITIONS, FORMAT_FILE,           "checkpoint-", "segment-", "cold-",
        "stream-",          CHECKPOINT_COPY_PREFIX};

    for (size_t i = 0; i < ARRAY_LEN(stems); i++)
        if (str_starts_with(str_from_c(name), str_from_c(stems[i])))
            return true;
    return false;
}

static bool read_ranges(json_t *ranges, const json_t *stored, struct backup_piece *piece)
{
    for (size_t i = 0; i < json_array_size(ranges); i++) {
        json_t *range = json_array_get(ranges, i);
        json_int_t backup = 0;
        json_int_t tag = 0;
        json_int_t offset;
        json_int_t bytes;
        json_int_t crc;

        if (json_unpack(range, json_array_size(range) > 3 ? "[I, I, I, I, I!]" : "[I, I, I!]",
                        &offset, &bytes, &crc, &backup, &tag) != 0 ||
            offset < (json_int_t)ranges_end(&piece->ranges) || bytes <= 0 ||
            bytes > (json_int_t)piece->size - offset || crc < 0 || crc > UINT32_MAX)
            return false;
        ranges_push(&piece->ranges,
                    (struct backup_range){(uint64_t)offset,
                                          (uint64_t)bytes,
                                          (uint32_t)crc,
                                          {(uint64_t)backup, (uint64_t)tag},
                                          (uint64_t)json_integer_value(json_array_get(stored, i))});
    }
    return piece->ranges.count > 0;
}

static bool read_piece(json_t *json, struct manifest *out)
{
    struct backup_piece *piece;
    const char *name;
    const char *file;
    json_int_t version;
    json_int_t size;
    json_t *ranges;
    int is_head;

    if (json_unpack(json, "{s:s, s:s, s:b, s:I, s:I, s:o}", "name", &name, "file", &file, "head",
                    &is_head, "size", &size, "version", &version, "ranges", &ranges) != 0 ||
        !is_plain_name(name) || !is_plain_name(file) || !manifest_knows_name(name) ||
        !manifest_knows_name(file) || size < 0 || size > FILE_BYTES_MAX)
        return false;
    piece = manifest_add(out, name, (uint64_t)size);
    (void)snprintf(piece->file, sizeof piece->file, "%s", file);
    piece->is_head = is_head != 0;
    piece->version = (uint64_t)version;
    piece->checked = (uint64_t)json_integer_value(json_object_get(json, "checked"));
    return read_ranges(ranges, json_object_get(json, "stored"), piece);
}

static bool read_pieces(const json_t *pieces, struct manifest *out)
{
    for (size_t i = 0; i < json_array_size(pieces); i++)
        if (!read_piece(json_array_get(pieces, i), out))
            return false;
    return true;
}

static bool read_all(const json_t *all, struct manifest *out)
{
    out->about = json_incref(json_object_get(all, "about"));
    if (!read_pieces(json_object_get(all, "pieces"), out) ||
        !read_pieces(json_object_get(all, "copies"), out))
        return false;
    manifest_sort(out);
    for (size_t i = 1; i < out->count; i++)
        if (compare_pieces(&out->pieces[i - 1], &out->pieces[i]) == 0)
            return false;
    return json_is_object(out->about) && manifest_find(out, FORMAT_FILE, false);
}

int manifest_read(struct str text, struct manifest *out, struct backup_failure *failure)
{
    json_t *all = summed_json_is_whole(text) ? json_loadb(text.data, text.len, 0, NULL) : NULL;
    json_int_t format = json_integer_value(json_object_get(all, "format"));
    int rc = 0;

    *out = (struct manifest){0};
    if (!all)
        rc = backup_fail(failure, ERR_CORRUPT, "it is damaged or cut off");
    else if (format > BACKUP_FORMAT)
        rc = backup_fail(failure, ERR_REFUSED,
                         "made by a newer version of TokkiMQ (backup format %lld; this program "
                         "reads formats up to %u)",
                         (long long)format, BACKUP_FORMAT);
    else if (format < 1 || !read_all(all, out))
        rc = backup_fail(failure, ERR_CORRUPT, "it is malformed");
    json_decref(all);
    if (rc != 0)
        manifest_fini(out);
    return rc;
}
