/* SPDX-License-Identifier: Apache-2.0 */
/* The index is JSON in an envelope, whose format number also stands for the layout of the repository. */
#include "backup/repository/index.h"

#include "base/bug.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

#include <errno.h>
#include <stdio.h>

#define UPDATE_TRIES 10U

const struct kept_backup *index_find(const struct backup_index *index, uint64_t number)
{
    for (size_t i = 0; i < index->count; i++)
        if (index->kept[i].number == number)
            return &index->kept[i];
    return NULL;
}

void index_add(struct backup_index *index, const struct kept_backup *backup)
{
    index->kept = mem_resize(index->kept, (index->count + 1) * sizeof *backup);
    index->kept[index->count++] = *backup;
    json_incref(backup->parts);
}

void index_drop(struct backup_index *index, size_t at)
{
    json_decref(index->kept[at].parts);
    memmove(index->kept + at, index->kept + at + 1, (--index->count - at) * sizeof *index->kept);
}

void index_fini(struct backup_index *index)
{
    for (size_t i = 0; i < index->count; i++)
        json_decref(index->kept[i].parts);
    mem_free(index->kept);
    *index = (struct backup_index){0};
}

/* ---- the text ---- */

struct str index_format(const struct backup_index *index)
{
    struct str node = str_valid_utf8(str_from_c(index->owner_node));
    json_t *backups = json_array();
    json_t *all = json_pack("{s:I, s:I, s:s%, s:I, s:I, s:o}", "id", (json_int_t)index->id, "owner",
                            (json_int_t)index->owner, "owner_node", node.data, node.len, "number",
                            (json_int_t)index->number, "promoted_number",
                            (json_int_t)index->promoted_number, "backups", backups);
    char *text;

    for (size_t i = 0; i < index->count; i++) {
        const struct kept_backup *kept = &index->kept[i];

        json_array_append_new(backups,
                              json_pack("{s:I, s:I, s:I, s:O}", "number", (json_int_t)kept->number,
                                        "time_ms", (json_int_t)kept->time_ms, "bytes",
                                        (json_int_t)kept->bytes, "parts", kept->parts));
        if (kept->spared_until_ms != 0)
            json_object_set_new(json_array_get(backups, i), "spared_until_ms",
                                json_integer((json_int_t)kept->spared_until_ms));
    }
    text = json_dumps(all, JSON_COMPACT);
    BUG_ON(!text, "an index that is no JSON");
    json_decref(all);
    return str_from_c(text);
}

static bool read_number(const json_t *object, const char *name, uint64_t *out)
{
    const json_t *number = json_object_get(object, name);

    *out = (uint64_t)json_integer_value(number);
    return json_is_integer(number) && *out <= INT64_MAX;
}

static bool read_backup(const json_t *json, struct backup_index *out)
{
    const struct kept_backup *previous = index_newest(out);
    struct kept_backup backup = {.parts = json_object_get(json, "parts")};

    if (!read_number(json, "number", &backup.number) ||
        !read_number(json, "time_ms", &backup.time_ms) ||
        !read_number(json, "bytes", &backup.bytes) || json_object_size(backup.parts) == 0 ||
        backup.number <= (previous ? previous->number : 0) || backup.number > out->number)
        return false;
    if (!read_number(json, "spared_until_ms", &backup.spared_until_ms))
        backup.spared_until_ms = 0;
    index_add(out, &backup);
    return true;
}

bool index_parse(struct str text, struct backup_index *out)
{
    json_t *all = json_loadb(text.data, text.len, 0, NULL);
    const json_t *backups = json_object_get(all, "backups");
    const char *node = json_string_value(json_object_get(all, "owner_node"));
    bool is_good = node && json_is_array(backups) && read_number(all, "id", &out->id) &&
                   out->id != 0 && read_number(all, "owner", &out->owner) &&
                   read_number(all, "number", &out->number) &&
                   read_number(all, "promoted_number", &out->promoted_number);

    if (is_good)
        (void)snprintf(out->owner_node, sizeof out->owner_node, "%s", node);
    for (size_t i = 0; is_good && i < json_array_size(backups); i++)
        is_good = read_backup(json_array_get(backups, i), out);
    json_decref(all);
    return is_good;
}

/* ---- the object ---- */

static int read_object(const struct repository *repository, const char *name,
                       struct backup_index *index, struct backup_failure *failure)
{
    struct str text;
    int rc;

    index_fini(index);
    rc = repository_get(repository, name, &text, &index->version, failure);
    if (rc == -ENOENT)
        (void)backup_fail(failure, rc, "'%s' has no %s of backups", repository->place, name);
    if (rc == 0 && !index_parse(text, index))
        rc = backup_fail(failure, ERR_CORRUPT, "'%s/%s' is malformed", repository->place, name);
    str_free(text);
    return rc;
}

int index_read(const struct repository *repository, struct backup_index *index,
               struct backup_failure *failure)
{
    return read_object(repository, INDEX_OBJECT, index, failure);
}

int index_read_copy(const struct repository *repository, struct backup_index *index,
                    struct backup_failure *failure)
{
    return read_object(repository, INDEX_COPY_OBJECT, index, failure);
}

void index_write_copy(const struct repository *repository, const struct backup_index *index)
{
    struct str text = index_format(index);
    struct backup_failure failure;
    int rc;

    /* This write has no condition, so a late retry could replace the copy of a site that was promoted meanwhile. */
    repository->store->has_progress = false;
    rc = repository_put(repository, INDEX_COPY_OBJECT, text, NULL, &failure);
    if (rc != 0 && rc != ERR_STOPPED)
        log_warn(
            "cannot write the second copy of the index of backups; the next backup tries again",
            "reason=\"%s\"", failure.text);
    str_free(text);
}

int index_update(const struct repository *repository, index_change_fn *change, void *context,
                 struct backup_index *index, struct backup_failure *failure)
{
    for (uint32_t i = 0; i < UPDATE_TRIES; i++) {
        struct str text;
        int rc = index_read(repository, index, failure);

        if (rc == 0 || rc == -ENOENT)
            rc = change(context, index, failure);
        if (rc != 0)
            return rc;
        text = index_format(index);
        rc = repository_put(repository, INDEX_OBJECT, text, &index->version, failure);
        str_free(text);
        if (rc != ERR_EXISTS)
            return rc;
    }
    return backup_fail_within(failure, ERR_IN_USE, "the index keeps changing");
}
