/* SPDX-License-Identifier: Apache-2.0 */
/* A file of the data directory says, for the last runs of the node, where the log ended at their last backup. An older
 * copy of the directory has an older file. The log itself cannot tell, because it frees what a backup has seen.
 * The file also has the node's name at its first backup, by which a copy knows that it may not be the original. */
#include "backup/lineage.h"

#include "backup/directory.h"
#include "backup/local_file.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "storage/format/summed_json.h"
#include "storage/log/pin.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

/* log_directory_erase removes the files with this prefix. */
#define LINEAGE_FILE "newest-backups"
#define NAME_KEY "node"
#define RUNS_MAX 16U
#define TEXT_MAX 4096U

static const char *path_in(const char *data_dir, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" LINEAGE_FILE, data_dir);
    return path;
}

/* Returns the ends by run, the oldest first, and the name. The caller owns them. A missing or damaged file has none. */
static json_t *read_ends(const char *data_dir)
{
    json_t *ends = json_object();
    struct saved_text text;
    char path[PATH_MAX];

    if (local_file_read(path_in(data_dir, path), TEXT_MAX, &text) != 0)
        return ends;
    if (summed_json_is_whole(str_of(text.data, text.len)))
        (void)json_object_update_new(ends, json_loadb(text.data, text.len, 0, NULL));
    (void)json_object_del(ends, "crc");
    saved_text_fini(&text);
    return ends;
}

/* If the file cannot be written, a standby only downloads more after the node's next start. */
void lineage_note(const char *data_dir, const struct manifest *pinned)
{
    json_t *ends = read_ends(data_dir);
    char path[PATH_MAX];
    json_t *name = json_incref(json_object_get(ends, NAME_KEY));
    char *object;

    (void)json_object_del(ends, NAME_KEY);
    json_object_set(ends, manifest_text(pinned, "run"), json_object_get(pinned->about, "end"));
    if (json_object_size(ends) > RUNS_MAX)
        (void)json_object_del(ends, json_object_iter_key(json_object_iter(ends)));
    json_object_set_new(ends, NAME_KEY, name ? name : json_string(manifest_text(pinned, "node")));
    object = json_dumps(ends, JSON_COMPACT);
    if (object) {
        struct str text = summed_json_write(str_from_c(object));

        (void)!file_replace(path_in(data_dir, path), text, 0640);
        str_free(text);
    }
    free(object);
    json_decref(ends);
}

bool lineage_continues(const char *data_dir, const struct manifest *earlier)
{
    json_t *ends = read_ends(data_dir);
    json_int_t reached = json_integer_value(json_object_get(ends, manifest_text(earlier, "run")));
    json_int_t end = json_integer_value(json_object_get(earlier->about, "end"));

    json_decref(ends);
    return end > 0 && reached >= end;
}

bool lineage_is_renamed(const char *data_dir, const char *node_name)
{
    json_t *ends = read_ends(data_dir);
    const char *first = json_string_value(json_object_get(ends, NAME_KEY));
    bool is_renamed = first && strcmp(first, node_name) != 0;

    json_decref(ends);
    return is_renamed;
}

/* A node that was only renamed or moved continues the last backup. A copy does so until the original has made its next one. */
int lineage_check_writer(const char *data_dir, const char *node_name, const struct manifest *newest,
                         const char *place, struct backup_failure *failure)
{
    if (strcmp(manifest_text(newest, "node"), node_name) == 0 ||
        !lineage_is_renamed(data_dir, node_name) || lineage_continues(data_dir, newest))
        return 0;
    return backup_fail(
        failure, ERR_REFUSED,
        "'%s' has a later backup of node %s, and this node runs on a copy of its data. "
        "Name another place. If this node has replaced that one, delete the file " LINEAGE_FILE
        " in its data directory",
        place, manifest_text(newest, "node"));
}

/* A log that has lost records may give their positions to other messages. */
int lineage_check(const char *data_dir, struct log *log)
{
    json_t *ends = read_ends(data_dir);
    bool is_valid = json_object_size(ends) > 0 && !log_recovers(log);
    const char *run;
    json_t *end;
    int rc;

    json_object_foreach(ends, run, end)
    {
        is_valid &= (uint64_t)json_integer_value(end) <= log_end(log);
    }
    json_decref(ends);
    if (is_valid || !directory_has(data_dir, LINEAGE_FILE))
        return 0;
    rc = disk_unlink(log_disk(log), LINEAGE_FILE);
    return rc == 0 ? disk_sync_dir(log_disk(log)) : rc;
}
