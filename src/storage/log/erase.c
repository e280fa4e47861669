/* SPDX-License-Identifier: Apache-2.0 */
/* A directory of the log while no log is open: locked, and emptied. */
#include "storage/log/erase.h"

#include "base/err.h"
#include "base/mem.h"
#include "storage/log/log_internal.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct names {
    char (*all)[DISK_NAME_MAX + 1];
    size_t count;
};

static void note_name(void *context, const char *name)
{
    static const char *const ours[] = {"segment-", "cold-",          "spare-",  "checkpoint-",
                                       "damaged-", "recover-report", "stream-", "reserve-"};
    struct names *names = context;

    for (size_t i = 0; i < ARRAY_LEN(ours); i++) {
        if (strncmp(name, ours[i], strlen(ours[i])) != 0)
            continue;
        names->all = mem_resize(names->all, (names->count + 1) * sizeof *names->all);
        snprintf(names->all[names->count++], sizeof *names->all, "%s", name);
    }
}

int log_directory_lock(struct disk *disk)
{
    return disk_lock(disk, LOCK_FILE);
}

/* The format file goes last: alone it is what a new directory begins with. */
int log_directory_erase(struct disk *disk)
{
    struct names names = {0};
    int rc = disk_list(disk, note_name, &names);

    for (size_t i = 0; i < names.count && rc == 0; i++)
        rc = disk_unlink(disk, names.all[i]);
    if (rc == 0)
        rc = disk_sync_dir(disk);
    if (rc == 0)
        rc = disk_unlink(disk, FORMAT_FILE);
    mem_free(names.all);
    return rc == -ENOENT ? 0 : rc;
}
