/* SPDX-License-Identifier: Apache-2.0 */
/* A start deletes the files that belong to no stream of its node, and takes missing ones for damage. So the two
 * directories must be known to belong together: each has a file with the same random number, and either may be moved.
 * The start also cuts streams back to what the data directory knows, so that must not be an older copy. Each start and stop therefore
 * puts a random mark before the earlier ones, from the file's second line on, and the data directory must know the newest
 * mark of the streams. Releases before 0.12.0 have and read only the first line. */
#include "server/node/stream_directory.h"

#include "backup/directory.h"
#include "backup/owner.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "base/shortage.h"
#include "storage/log/erase.h"
#include "storage/log/log.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>

/* A reset erases this file with the files of streams, because its name begins like theirs. */
#define PAIR_FILE "stream-directory"
#define NUMBER_MAX 32U
#define MARKS_MAX 64U

static const char *pair_file(const char *directory, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" PAIR_FILE, directory);
    return path;
}

struct pairing {
    char number[NUMBER_MAX]; /* with its line's end; empty if the file cannot be read */
    uint64_t marks[MARKS_MAX];
    uint32_t mark_count;
};

/* Returns an error only for a shortage, since then the file may well be there. */
static int read_pairing(const char *directory, struct pairing *out)
{
    char path[PATH_MAX];
    char line[NUMBER_MAX];
    FILE *file = fopen(pair_file(directory, path), "re");
    int rc = file ? 0 : -errno;

    *out = (struct pairing){0};
    if (!file)
        return err_is_shortage(rc) ? rc : 0;
    if (fgets(out->number, NUMBER_MAX, file)) {
        while (out->mark_count < MARKS_MAX && fgets(line, sizeof line, file))
            out->marks[out->mark_count++] = strtoull(line, NULL, 16);
    } else {
        out->number[0] = '\0';
    }
    (void)fclose(file);
    return 0;
}

static int write_pairing(const char *directory, const struct pairing *pairing)
{
    char text[(1 + MARKS_MAX) * NUMBER_MAX];
    char path[PATH_MAX];
    size_t len = (size_t)snprintf(text, NUMBER_MAX, "%s", pairing->number);

    for (uint32_t i = 0; i < pairing->mark_count; i++)
        len += (size_t)snprintf(text + len, NUMBER_MAX, "%016llx\n",
                                (unsigned long long)pairing->marks[i]);
    return file_replace(pair_file(directory, path), str_from_c(text), 0640);
}

static bool has_files(const char *directory, const char *pattern)
{
    struct arena arena = {0};
    struct str literal = config_glob_literal(&arena, str_from_c(directory));
    glob_t found = {0};
    bool has_any =
        glob(arena_print(&arena, "%.*s/%s", STR_ARG(literal), pattern).data, 0, NULL, &found) == 0;

    globfree(&found);
    arena_fini(&arena);
    return has_any;
}

static bool has_streams(const char *directory)
{
    return has_files(directory, "stream-*-*");
}

static bool is_separate(const struct settings *settings)
{
    struct stat streams;
    struct stat data;

    return settings->stream_dir &&
           (stat(settings->stream_dir, &streams) != 0 || stat(settings->data_dir, &data) != 0 ||
            streams.st_dev != data.st_dev || streams.st_ino != data.st_ino);
}

static int lock_directory(const char *directory, struct disk **out)
{
    int rc = disk_open_directory(directory, out);

    if (rc != 0)
        return rc;
    rc = log_directory_lock(*out);
    if (rc != 0) {
        disk_free(*out);
        *out = NULL;
    }
    return rc;
}

/* The data directory gets its number last: only from then on does the node put streams elsewhere. A number that is there
 * already stays, because this may be an empty mount point in place of the data directory that has it. */
static int pair(const struct settings *settings)
{
    struct pairing pairing;
    uint64_t random;
    int rc = read_pairing(settings->stream_dir, &pairing);

    if (rc == 0 && !strchr(pairing.number, '\n')) {
        if (getrandom(&random, sizeof random, 0) != (ssize_t)sizeof random)
            return -errno;
        (void)snprintf(pairing.number, NUMBER_MAX, "%016llx\n", (unsigned long long)random);
        rc = write_pairing(settings->stream_dir, &pairing);
    }
    return rc == 0 ? write_pairing(settings->data_dir, &pairing) : rc;
}

static bool knows_mark(const struct pairing *own, const struct pairing *streams)
{
    for (uint32_t i = 0; i < own->mark_count; i++)
        if (own->marks[i] == streams->marks[0])
            return true;
    return streams->mark_count == 0;
}

/* The data directory gets the mark first, and keeps the streams' present one. So neither a crash nor a failed write in
 * between makes it look older, and a full disk need not prevent the start or stop. */
void stream_directory_mark(const struct settings *settings)
{
    struct pairing streams;
    struct pairing own;

    if (!is_separate(settings) || read_pairing(settings->data_dir, &own) != 0 ||
        read_pairing(settings->stream_dir, &streams) != 0 || !strchr(own.number, '\n') ||
        strcmp(own.number, streams.number) != 0)
        return;
    own.mark_count = MIN(own.mark_count + 1, MARKS_MAX);
    memmove(own.marks + 1, own.marks, (own.mark_count - 1) * sizeof *own.marks);
    own.marks[0] = backup_random_id();
    if (own.mark_count == MARKS_MAX && !knows_mark(&own, &streams))
        own.marks[MARKS_MAX - 1] = streams.marks[0];
    if (write_pairing(settings->data_dir, &own) == 0)
        (void)!write_pairing(settings->stream_dir, &own);
}

static const char *compare_pairings(const struct settings *settings, const struct pairing *own,
                                    const struct pairing *streams)
{
    if (strcmp(streams->number, own->number) != 0)
        return "this node has its streams in another directory: mount that one and name it in "
               "stream.data_dir, or move its files stream-* to the data directory and delete "
               "the file " PAIR_FILE " there";
    if (!knows_mark(own, streams) && has_streams(settings->stream_dir))
        return "it was used with another copy of the data directory, or by another node, so this "
               "start could delete messages. Check that the right data directory is mounted. To "
               "go on with this one, and lose what the streams have got since, delete the "
               "file " PAIR_FILE " in both directories";
    return NULL;
}

/* Returns why the node must not use the configured place, or NULL. */
static const char *find_mismatch(const struct settings *settings, const struct pairing *own)
{
    struct pairing streams = {0};
    int rc = is_separate(settings) ? read_pairing(settings->stream_dir, &streams) : 0;

    if (rc != 0)
        return err_text(rc);
    if (own->number[0] != '\0')
        return compare_pairings(settings, own, &streams);
    if (!is_separate(settings))
        return NULL;
    if (has_streams(settings->data_dir))
        return "this node has streams in its data directory: move the files stream-* from there to "
               "stream.data_dir, or remove that key";
    if (has_files(settings->stream_dir, "segment-*"))
        return "it is a data directory, with the streams of another node: give each node a "
               "stream.data_dir of its own";
    if (streams.number[0] == '\0' || !has_streams(settings->stream_dir))
        return NULL;
    /* The streams may well be this node's, so neither advice may be to delete them. */
    if (!directory_has(settings->data_dir, FORMAT_FILE))
        return "it holds streams, but the data directory is empty. Check that the data directory "
               "is mounted. If that is lost, move the files stream-* aside. If these are the "
               "streams of another node, give each node a "
               "stream.data_dir of its own";
    return "it holds streams, but belongs to another data directory. If you have restored or moved "
           "this node's files stream-* there, delete the file " PAIR_FILE " beside them. If they "
           "are the streams of another node, give each node a stream.data_dir of its own";
}

int stream_directory_check(const struct settings *settings, struct lines *errors)
{
    struct pairing own;
    int rc = read_pairing(settings->data_dir, &own);
    const char *mismatch = rc == 0 ? find_mismatch(settings, &own) : err_text(rc);

    if (mismatch)
        lines_add(errors, "cannot keep streams in '%s': %s",
                  settings->stream_dir ? settings->stream_dir : settings->data_dir, mismatch);
    return mismatch ? ERR_REFUSED : 0;
}

int stream_directory_open(const struct settings *settings, struct disk **out, struct lines *errors)
{
    const char *directory = settings->stream_dir;
    struct pairing own;
    int rc = stream_directory_check(settings, errors);

    *out = NULL;
    if (rc != 0 || !is_separate(settings))
        return rc;
    rc = read_pairing(settings->data_dir, &own);
    if (rc == 0 && mkdir(directory, 0750) == 0)
        rc = file_sync_parent(directory);
    else if (rc == 0 && errno != EEXIST)
        rc = -errno;
    if (rc == 0)
        rc = lock_directory(directory, out);
    if (rc == 0 && own.number[0] == '\0')
        rc = pair(settings);
    if (rc == 0) {
        stream_directory_mark(settings);
        return 0;
    }
    lines_add(errors, "cannot use stream.data_dir '%s': %s", directory, err_text(rc));
    disk_free(*out);
    *out = NULL;
    return rc;
}

int stream_directory_erase(const struct settings *settings)
{
    struct pairing own;
    struct disk *disk = NULL;
    int rc;

    read_pairing(settings->data_dir, &own);
    if (own.number[0] == '\0' || find_mismatch(settings, &own))
        return 0;
    rc = lock_directory(settings->stream_dir, &disk);
    if (rc == 0)
        rc = log_directory_erase(disk);
    disk_free(disk);
    return rc;
}
