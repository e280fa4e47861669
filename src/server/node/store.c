/* SPDX-License-Identifier: Apache-2.0 */
/* From the option --data-dir to an open log. */
#include "server/node/store.h"

#include "backup/directory.h"
#include "backup/restore.h"
#include "base/bug.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "base/log.h"
#include "base/mem.h"
#include "core/recovery/marks.h"
#include "server/node/stream_directory.h"
#include "storage/disk/disk_unsynced.h"
#include "storage/log/erase.h"
#include "storage/log/room.h"
#include "storage/sim/disk_faulty.h"
#include "storage/sim/disk_lossy.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* Log written between checkpoints: a start replays at most about twice as much. */
#define CHECKPOINT_BYTES (128ULL * 1024 * 1024)
/* Segments that may hold nothing live before the cleaner begins: storage/FORMAT.md, section 7. */
#define SLACK_SEGMENTS 2U
/* Of all memory, what a backlog may take of the page cache. The system takes it
 * back when others need it. */
#define CACHED_PART 4U

/* Of what need not survive: removed at each start. */
#define SPILL_DIRECTORY "transient"

/* Files that the node has soon after its start: the log and what transient messages spill each have
 * one that is written to, and the next. */
#define FILES_AT_FIRST 4U

/* The size of the data directory's file system; 0 if that does not tell. */
static uint64_t volume_bytes(const struct settings *settings)
{
    struct statvfs fs;

    return statvfs(settings->data_dir, &fs) == 0 ? (uint64_t)fs.f_blocks * fs.f_frsize : 0;
}

static uint64_t segment_bytes(const struct settings *settings)
{
    return settings->segment_bytes != 0 ? settings->segment_bytes
                                        : log_segment_bytes_for(volume_bytes(settings));
}

/* How much is missing, and the option that makes do with less. */
static void complain_of_room(const struct settings *settings, struct lines *errors)
{
    uint64_t needed = FILES_AT_FIRST * segment_bytes(settings);
    uint64_t fitting = 1U << 20; /* the smallest that the option takes */
    struct statvfs fs;
    uint64_t free_bytes;

    if (statvfs(settings->data_dir, &fs) != 0)
        return;
    free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    if (free_bytes >= needed) /* something else was full, such as the table of files */
        return;
    lines_add(errors, "the message store needs %llu MiB (%u files of %llu MiB), %llu MiB are free",
              (unsigned long long)(needed >> 20), FILES_AT_FIRST,
              (unsigned long long)(segment_bytes(settings) >> 20),
              (unsigned long long)(free_bytes >> 20));
    /* Half of the room is left for messages. */
    while (4 * FILES_AT_FIRST * fitting <= free_bytes)
        fitting *= 2;
    if (fitting < segment_bytes(settings) && FILES_AT_FIRST * fitting < free_bytes)
        lines_add(errors,
                  "free some disk space, or choose smaller files: --log-segment-size %lluMiB",
                  (unsigned long long)(fitting >> 20));
    if (free_bytes < settings->limits.disk_free_bytes)
        lines_add(errors,
                  "publishers are blocked while less than %llu MB are free; --disk-free-limit "
                  "changes that",
                  (unsigned long long)(settings->limits.disk_free_bytes / 1000000));
}

struct link_search {
    const char *data_dir;
    struct lines *errors;
    bool has_found;
};

static void complain_of_link(void *context, const char *name)
{
    struct link_search *search = context;
    struct str text = str_from_c(name);
    char path[PATH_MAX];
    struct stat file;

    if (!(str_starts_with(text, STR("segment-")) || str_starts_with(text, STR("cold-")) ||
          str_starts_with(text, STR("checkpoint-")) || str_equals(text, STR(FORMAT_FILE))) ||
        snprintf(path, sizeof path, "%s/%s", search->data_dir, name) >= PATH_MAX ||
        lstat(path, &file) != 0 || !S_ISLNK(file.st_mode) || stat(path, &file) != 0)
        return;
    search->has_found = true;
    lines_add(search->errors, "data directory '%s': the file %s is a symbolic link",
              search->data_dir, name);
}

/* The store reuses its files, so it would write new messages to wherever a link leads. It therefore ignores links, and
 * --recover would drop the messages behind them. Returns whether there is a link that leads to a file. */
static bool complain_of_links(const struct settings *settings, struct lines *errors)
{
    struct link_search search = {settings->data_dir, errors, false};

    (void)!directory_each(settings->data_dir, complain_of_link, &search);
    if (search.has_found)
        lines_add(errors, "nothing was changed. Replace each link with the file itself; to use "
                          "another disk, move the whole data directory");
    return search.has_found;
}

void store_complain(const struct settings *settings, const struct log_error *error, int code,
                    struct lines *errors)
{
    char offset[40] = "";

    if (code == ERR_CORRUPT && complain_of_links(settings, errors))
        return;
    if (error->offset > 0)
        snprintf(offset, sizeof offset, ", offset %llu", (unsigned long long)error->offset);
    lines_add(errors, "data directory '%s'%s%s%s: %s", settings->data_dir,
              error->file[0] ? ", file " : "", error->file, offset,
              error->reason[0] ? error->reason : err_text(code));
    if (code == ERR_CORRUPT)
        lines_add(errors, "nothing was changed. Put a missing file back if you have it, restore a "
                          "backup, or start with --recover to keep everything readable; "
                          "what is dropped is written to a report there. If records are lost, "
                          "--recover may undo changes to users, permissions and other "
                          "definitions: the report says since when, so check them");
    if (code == -ENOSPC)
        complain_of_room(settings, errors);
}

/* Without the sync, a power cut could remove the new directory with all that is in it. */
static int make_directory(const char *path)
{
    if (mkdir(path, 0750) == 0)
        return file_sync_parent(path);
    return errno == EEXIST ? 0 : -errno;
}

/* With the one above: that of all nodes, $RABBITMQ_MNESIA_BASE, need not be there. */
static int make_data_directory(const char *path)
{
    int rc = make_directory(path);
    char *copy;

    if (rc != -ENOENT)
        return rc;
    copy = strdup(path);
    rc = copy ? make_directory(dirname(copy)) : -ENOMEM;
    free(copy);
    return rc == 0 ? make_directory(path) : rc;
}

#ifdef TOKKI_FAULTS
/* TOKKI_LOSSY_DISK=SEED[:N] keeps what is not synced in memory, and ends the process in the middle
 * of the N-th call that changes something, with any part of it on the disk. */
static int add_losses(const char *text, struct disk **disk)
{
    char *end = NULL;
    uint64_t seed = strtoull(text, &end, 10);
    int rc;

    rc = disk_lossy_new(*disk, seed, disk);
    if (rc == 0 && *end == ':')
        disk_lossy_cut_after(*disk, strtoull(end + 1, NULL, 10));
    return rc;
}

/* Test builds look at two variables; the other is TOKKI_FAULTY_DISK=RULES (disk_faulty.h). */
static int add_faults(struct disk **disk)
{
    const char *losses = getenv("TOKKI_LOSSY_DISK");
    const char *faults = getenv("TOKKI_FAULTY_DISK");
    int rc = losses ? add_losses(losses, disk) : 0;

    if (rc == 0 && faults)
        rc = disk_faulty_new(*disk, faults, losses ? disk_lossy_forget : NULL, disk);
    return rc;
}
#else
static int add_faults(struct disk **disk)
{
    (void)disk;
    return 0;
}
#endif

static int open_disk(const struct settings *settings, struct disk **disk, struct lines *errors)
{
    int rc = make_data_directory(settings->data_dir);

    if (rc == 0)
        rc = disk_open_directory(settings->data_dir, disk);
    if (rc == 0)
        rc = add_faults(disk);
    if (rc != 0)
        lines_add(errors, "cannot open the data directory '%s': %s", settings->data_dir,
                  err_text(rc));
    return rc;
}

static struct log_settings log_settings_of(const struct settings *settings, uint16_t streams)
{
    uint64_t each = segment_bytes(settings);
    struct log_settings out = {
        .segment_bytes = each,
        .checkpoint_bytes = MIN(CHECKPOINT_BYTES, 4 * each),
        .streams = streams,
        .is_threaded = true,
        .recovers = settings->recovers,
        .slack_bytes = SLACK_SEGMENTS * each,
        .cached_bytes = settings->limits.memory_total_bytes / CACHED_PART,
    };

    BUG_ON(getrandom(&out.seed, sizeof out.seed, 0) != sizeof out.seed, "getrandom");
    return out;
}

static int spill_disk(const struct settings *settings, struct disk **disk)
{
    char path[PATH_MAX];
    int rc = 0;

    if (snprintf(path, sizeof path, "%s/%s", settings->data_dir, SPILL_DIRECTORY) >=
        (int)sizeof path)
        return -ENAMETOOLONG;
    rc = make_directory(path);
    if (rc == 0)
        rc = disk_open_scratch_directory(path, disk);
    return rc == 0 ? disk_unsynced_new(*disk, disk) : rc;
}

/* What an earlier process has left in the spill is dropped. No other process uses it: we have the
 * lock of the data directory. */
static int open_spill(const struct settings *settings, uint16_t streams, struct log **out,
                      struct lines *errors)
{
    struct log_settings log_settings = log_settings_of(settings, streams);
    struct log_error error = {0};
    struct disk *disk = NULL;
    int rc = spill_disk(settings, &disk);

    log_settings.mark = marks_of_spill;
    if (rc == 0)
        rc = log_open(disk, &log_settings, out, &error);
    if (rc == 0)
        rc = log_replay(*out, NULL, NULL, &error);
    if (rc != 0) {
        lines_add(errors, "cannot set up '%s/%s': %s", settings->data_dir, SPILL_DIRECTORY,
                  error.reason[0] ? error.reason : err_text(rc));
        return rc;
    }
    log_keep_reserve(*out, volume_bytes(settings), true);
    /* Nobody reads this file. After an upgrade on a volume without inodes, checkpoints need its inode to take turns. */
    (void)!disk_unlink(log_disk(*out), FORMAT_FILE);
    return 0;
}

/* A backup has no file that a log knows, so it would pass for a new directory. One that has a log, too, is that log's. */
static int check_is_no_backup(const struct settings *settings, struct lines *errors)
{
    const char *path = settings->data_dir;

    if (!directory_has_backup(path))
        return 0;
    if (directory_has(path, FORMAT_FILE)) {
        log_warn("the data directory also holds the files of a backup, which the node does not "
                 "read; 'tokkictl restore' makes a data directory of a backup",
                 "path='%s'", path);
        return 0;
    }
    lines_add(errors, "'%s' holds a backup, and is no data directory; nothing was changed", path);
    lines_add(errors,
              "make a data directory of it with 'tokkictl restore %s --data-dir NEW', and "
              "start the broker there",
              path);
    return ERR_REFUSED;
}

/* To the log, an unfinished restore looks like damage, and --recover would start without the files that are still missing. */
static int check_directory(const struct settings *settings, struct lines *errors)
{
    if (!backup_restore_is_unfinished(settings->data_dir))
        return check_is_no_backup(settings, errors);
    lines_add(errors,
              "a restore into the data directory '%s' has not finished; nothing was changed",
              settings->data_dir);
    lines_add(errors, "wait for 'tokkictl restore' to end. If it was interrupted, empty the "
                      "directory and run it again");
    return ERR_REFUSED;
}

int store_open(const struct settings *settings, uint16_t streams, struct log **out,
               struct log **spill, struct lines *errors)
{
    struct log_settings log_settings;
    struct log_error error = {0};
    struct disk *disk = NULL;
    int rc = check_directory(settings, errors);

    /* This check comes before the first write, so that the mount point of an unmounted data directory stays empty. */
    if (rc == 0)
        rc = stream_directory_check(settings, errors);
    if (rc == 0 && settings->recovers && complain_of_links(settings, errors))
        rc = ERR_REFUSED;
    if (rc == 0)
        rc = open_disk(settings, &disk, errors);
    if (rc != 0)
        return rc;
    log_settings = log_settings_of(settings, streams); /* the directory exists now */
    log_settings.mark = marks_of_record;
    rc = log_open(disk, &log_settings, out, &error);
    if (rc != 0) {
        store_complain(settings, &error, rc, errors);
        return rc;
    }
    log_keep_reserve(*out, volume_bytes(settings), false);
    rc = open_spill(settings, streams, spill, errors);
    if (rc != 0)
        log_free(*out);
    return rc;
}

int store_prepare(const struct settings *settings, uint64_t *segment_size, struct lines *errors)
{
    struct disk *disk = NULL;
    int rc = check_directory(settings, errors);

    if (rc == 0)
        rc = open_disk(settings, &disk, errors);
    if (rc == 0)
        disk_free(disk);
    *segment_size = segment_bytes(settings);
    return rc;
}

int store_hold(const struct settings *settings, struct disk **out)
{
    int rc = disk_open_directory(settings->data_dir, out);

    if (rc == 0)
        rc = log_directory_lock(*out);
    if (rc != 0) {
        disk_free(*out);
        *out = NULL;
    }
    return rc;
}
