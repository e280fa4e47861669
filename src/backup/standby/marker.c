/* SPDX-License-Identifier: Apache-2.0 */
/* The file is JSON with a checksum, since a misread stage could have a broker's data erased. */
#include "backup/standby/marker.h"

#include "backup/local_file.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "storage/format/summed_json.h"

#include <jansson.h>
#include <limits.h>

#define TEXT_MAX 512U

static const char *const stage_names[STANDBY_STAGES] = {"following", "drill", "promoted"};

static const char *path_in(const char *data_dir, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" STANDBY_FILE, data_dir);
    return path;
}

bool standby_marker_parse(struct str text, struct standby_marker *out)
{
    json_t *all = json_loadb(text.data, text.len, 0, NULL);
    json_int_t owner = 0;
    json_int_t repository = 0;
    json_int_t number = 0;
    json_int_t time_ms = 0;
    const char *stage = "";
    bool is_good =
        json_unpack(all, "{s:s, s:I, s:I, s:I, s:I}", "stage", &stage, "owner", &owner,
                    "repository", &repository, "backup", &number, "time_ms", &time_ms) == 0;

    *out = (struct standby_marker){STANDBY_FOLLOWS, (uint64_t)owner, (uint64_t)repository,
                                   (uint64_t)number, (uint64_t)time_ms};
    while (out->stage < STANDBY_STAGES && strcmp(stage, stage_names[out->stage]) != 0)
        out->stage++;
    json_decref(all);
    return is_good && out->stage < STANDBY_STAGES;
}

int standby_marker_read(const char *data_dir, struct standby_marker *out,
                        struct backup_failure *failure)
{
    struct saved_text text;
    char path[PATH_MAX];
    int rc = local_file_read(path_in(data_dir, path), TEXT_MAX, &text);

    if (rc != 0)
        return backup_fail(failure, rc, "cannot read '%s': %s", path, err_text(rc));
    (void)summed_json_repair(text.data, text.len);
    if (!summed_json_is_whole(str_of(text.data, text.len)) ||
        !standby_marker_parse(str_of(text.data, text.len), out))
        rc = backup_fail(failure, ERR_CORRUPT,
                         "'%s' is damaged. If this node was promoted, delete that file and start "
                         "without --standby; otherwise empty the directory",
                         path);
    saved_text_fini(&text);
    return rc;
}

int standby_marker_write(const char *data_dir, const struct standby_marker *marker,
                         struct backup_failure *failure)
{
    char object[TEXT_MAX];
    char path[PATH_MAX];
    struct str text;
    int rc;

    (void)snprintf(
        object, sizeof object,
        "{\"stage\":\"%s\",\"owner\":%llu,\"repository\":%llu,\"backup\":%llu,\"time_ms\":%llu}",
        stage_names[marker->stage], (unsigned long long)marker->owner,
        (unsigned long long)marker->repository, (unsigned long long)marker->number,
        (unsigned long long)marker->time_ms);
    text = summed_json_write(str_from_c(object));
    rc = file_replace(path_in(data_dir, path), text, 0640);
    str_free(text);
    return rc == 0 ? 0 : backup_fail(failure, rc, "cannot write '%s': %s", path, err_text(rc));
}
