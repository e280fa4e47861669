/* SPDX-License-Identifier: Apache-2.0 */
/* A directory of the log while no log is open: locked, and emptied. */
#include "storage/log/erase.h"

#include "base/err.h"
#include "base/mem.h"
#include "storage/log/last_write.h"
#include "storage/log/newest.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct names {
    const char *const *prefixes; /* up to a NULL */
    const char *kept;
    char (*all)[DISK_NAME_MAX + 1];
    size_t count;
};

static void note_name(void *context, const char *name)
{
    struct names *names = context;

    for (const char *const *prefix = names->prefixes; *prefix; prefix++) {
        if (strncmp(name, *prefix, strlen(*prefix)) != 0 || strcmp(name, names->kept) == 0)
            continue;
        names->all = mem_resize(names->all, (names->count + 1) * sizeof *names->all);
        snprintf(names->all[names->count++], sizeof *names->all, "%s", name);
    }
}

int log_directory_remove(struct disk *disk, const char *const *prefixes, const char *kept)
{
    struct names names = {.prefixes = prefixes, .kept = kept};
    int rc = disk_list(disk, note_name, &names);

    for (size_t i = 0; i < names.count && rc == 0; i++)
        rc = disk_unlink(disk, names.all[i]);
    mem_free(names.all);
    return rc == 0 ? disk_sync_dir(disk) : rc;
}

int log_directory_lock(struct disk *disk)
{
    return disk_lock(disk, LOCK_FILE);
}

/* The files that vouch for others go first. The format file goes last: alone it is what a new directory begins with. */
int log_directory_erase(struct disk *disk)
{
    static const char *const first[] = {NEWEST_PREFIX, CHECKPOINT_COPY_PREFIX,
                                        RESTORED_DEFINITIONS_FILE, NULL};
    static const char *const ours[] = {"segment-",         "cold-",    "spare-",
                                       "checkpoint-",      "damaged-", "recover-report",
                                       "stream-",          "reserve-", DROPPED_WRITE_FILE,
                                       RESCUE_FILE_PREFIX, NULL};
    int rc = log_directory_remove(disk, first, "");

    if (rc == 0)
        rc = log_directory_remove(disk, ours, "");
    if (rc == 0)
        rc = disk_unlink(disk, FORMAT_FILE);
    return rc == -ENOENT ? 0 : rc;
}
