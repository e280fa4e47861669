/* SPDX-License-Identifier: Apache-2.0 */
/* disk_free_limit holds for each directory with messages or metadata. The volume of the log files does not count, because
 * lines that cannot be written are no reason to block publishers. */
#include "broker/node/volumes.h"

#include "storage/stream/archive.h"

#include <errno.h>
#include <stdio.h>
#include <sys/statvfs.h>

static int measure(const char *what, const char *directory, const char *below, uint64_t limit_bytes,
                   struct volume_state *out)
{
    struct statvfs fs;

    *out = (struct volume_state){.what = what};
    (void)snprintf(out->path, sizeof out->path, "%s%s", directory, below);
    if (statvfs(out->path, &fs) != 0)
        return -errno;
    /* A file system that does not count, as ramfs, also says that nothing is free. */
    out->is_counted = fs.f_blocks > 0;
    out->free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    /* One that makes inodes as it needs them, as btrfs, counts none. */
    out->free_inodes = fs.f_files > 0 ? fs.f_favail : UINT64_MAX;
    if (out->is_counted && out->free_inodes < VOLUME_INODES_MIN)
        out->lack = VOLUME_LACKS_INODES;
    else if (out->is_counted && out->free_bytes < limit_bytes)
        out->lack = VOLUME_LACKS_BYTES;
    return 0;
}

/* Any of these directories may be a mount point or a link, or may not exist. */
static bool find_short_directory(const struct node *node, const struct volume_paths *paths,
                                 struct volume_state *out)
{
    const struct {
        const char *what;
        const char *directory;
        const char *below;
    } places[] = {
        {"stream.data_dir", paths->streams, ""},
        {"the transient store", paths->data, "/transient"},
        {"etcd's files", paths->data, "/etcd"},
        {"etcd's files", paths->data, "/etcd/data"},
    };

    for (size_t i = 0; i < ARRAY_LEN(places); i++)
        if (places[i].directory &&
            measure(places[i].what, places[i].directory, places[i].below,
                    node_limits(node)->disk_free_bytes, out) == 0 &&
            out->lack != VOLUME_LACKS_NOTHING)
            return true;
    return false;
}

static bool find_refusal_of_streams(const struct node *node, const struct volume_paths *paths,
                                    struct volume_state *out)
{
    if (!node->archive || !archive_lacks_room(node->archive))
        return false;
    (void)measure("streams", paths->streams ? paths->streams : paths->data, "", 0, out);
    out->lack = VOLUME_REFUSES_WRITES;
    return true;
}

int volumes_look(const struct node *node, const struct volume_paths *paths,
                 struct volume_state *out)
{
    int rc =
        measure("the data directory", paths->data, "", node_limits(node)->disk_free_bytes, out);
    struct volume_state other;

    if (rc == 0 && out->lack == VOLUME_LACKS_NOTHING &&
        (find_short_directory(node, paths, &other) || find_refusal_of_streams(node, paths, &other)))
        *out = other;
    return rc;
}
