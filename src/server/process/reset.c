/* SPDX-License-Identifier: Apache-2.0 */
/* Each step may be repeated, and does nothing if its files are gone. */
#include "server/process/reset.h"

#include "backup/directory.h"
#include "base/err.h"
#include "base/log.h"
#include "cluster/metadata/metadata_journal.h"
#include "server/cluster/cluster_stamp.h"
#include "server/node/cluster_state.h"
#include "server/node/reset_guard.h"
#include "server/node/store.h"
#include "server/node/stream_directory.h"
#include "storage/log/erase.h"

#include <errno.h>

#define RESETTING_FILE "tokkimq.resetting"

/* The format file is missing if this continues a reset, or if the store is damaged. */
static int mark_begin(struct disk *held)
{
    int rc = disk_rename(held, FORMAT_FILE, RESETTING_FILE);

    return rc == 0 || rc == -ENOENT ? disk_sync_dir(held) : rc;
}

static int mark_end(struct disk *held)
{
    int rc = disk_unlink(held, RESETTING_FILE);

    return rc == 0 || rc == -ENOENT ? disk_sync_dir(held) : rc;
}

static int erase_cluster(const char *directory)
{
    int rc;

    cluster_state_forget(directory);
    rc = cluster_stamp_forget(directory);
    if (rc == 0)
        rc = metadata_journal_erase(directory);
    if (rc == 0)
        rc = cluster_life_forget_stop(directory);
    if (rc == 0)
        rc = member_erase_all(directory);
    return rc == 0 ? roll_save(directory, &(struct roll){0}) : rc;
}

/* A reset is a way out of a full disk, so it goes on if even the rename finds no room. */
int reset_erase(const struct settings *settings, struct disk *held)
{
    int rc = reset_guard_disarm(settings);

    if (rc == 0)
        rc = mark_begin(held);
    if (rc == 0 || rc == -ENOSPC || rc == -EDQUOT)
        rc = stream_directory_erase(settings);
    if (rc == 0)
        rc = log_directory_erase(held);
    if (rc == 0)
        rc = erase_cluster(settings->data_dir);
    return rc == 0 ? mark_end(held) : rc;
}

bool reset_is_unfinished(const struct settings *settings)
{
    return directory_has(settings->data_dir, RESETTING_FILE);
}

/* A format file beside the renamed one means that the operator has copied data into the directory since.
 * Another process may have ended the reset before this one got the lock. */
static int finish_in(const struct settings *settings, struct disk *held)
{
    if (!reset_is_unfinished(settings) || directory_has(settings->data_dir, FORMAT_FILE))
        return mark_end(held);
    log_warn("a reset of this node was interrupted, so the rest of its data is deleted now",
             "path='%s'", settings->data_dir);
    return reset_erase(settings, held);
}

int reset_finish(const struct settings *settings, struct lines *errors)
{
    struct disk *held;
    int rc;

    if (!reset_is_unfinished(settings))
        return 0;
    rc = store_hold(settings, &held);
    if (rc == 0)
        rc = finish_in(settings, held);
    disk_free(held);
    if (rc != 0)
        lines_add(errors, "cannot finish the interrupted reset of the data directory '%s': %s",
                  settings->data_dir, err_text(rc));
    return rc;
}
