/* SPDX-License-Identifier: Apache-2.0 */
/* A file is written under another name and then renamed, so a crash leaves the old or the new one. */
#include "cluster/util/json_file.h"

#include "base/err.h"
#include "base/file_replace.h"
#include "base/log.h"
#include "storage/format/summed_json.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* A file of a program before 0.12.0, or one that somebody has edited, has no right checksum, and is read as it is. */
int json_file_load(const char *directory, const char *name, json_t **out)
{
    char path[PATH_MAX];
    struct str text;
    int rc;

    *out = NULL;
    if (snprintf(path, sizeof path, "%s/%s", directory, name) >= PATH_MAX)
        return -ENAMETOOLONG;
    rc = file_read(path, &text);
    if (rc != 0)
        return rc == -ENOENT ? 0 : rc;
    if (summed_json_repair((char *)(uintptr_t)text.data, text.len))
        log_warn("a flipped bit in a file of the data directory was corrected. Check the disk",
                 "file='%s'", path);
    *out = json_loadb(text.data, text.len, 0, NULL);
    str_free(text);
    return *out ? 0 : ERR_CORRUPT;
}

/* It has no secrets, and the node must be able to read what root's tools have written. */
static int write_file(const char *path, const json_t *json)
{
    char *text = json_dumps(json, JSON_INDENT(2));
    struct str summed;
    int rc;

    if (!text)
        return -EIO;
    summed = summed_json_write(str_from_c(text));
    rc = file_replace(path, summed, 0644);
    str_free(summed);
    free(text);
    return rc;
}

int json_file_save(const char *directory, const char *name, json_t *json)
{
    char path[PATH_MAX];
    int rc;

    if (snprintf(path, sizeof path, "%s/%s", directory, name) >= PATH_MAX)
        rc = -ENAMETOOLONG;
    else if (json)
        rc = write_file(path, json);
    else
        rc = unlink(path) != 0 && errno != ENOENT ? -errno : file_sync_parent(path);
    json_decref(json);
    return rc;
}
