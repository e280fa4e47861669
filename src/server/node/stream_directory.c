/* SPDX-License-Identifier: Apache-2.0 */
/* A start deletes the files that belong to no stream of its node, and takes missing ones for damage. So the two
 * directories must be known to belong together: each has a file with the same random number, and either may be moved. */
#include "server/node/stream_directory.h"

#include "backup/directory.h"
#include "base/err.h"
#include "base/file_replace.h"
#include "base/shortage.h"
#include "storage/log/erase.h"
#include "storage/log/log.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>

/* A reset erases this file with the files of streams, because its name begins like theirs. */
#define PAIR_FILE "stream-directory"
#define NUMBER_MAX 32U

static const char *pair_file(const char *directory, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" PAIR_FILE, directory);
    return path;
}

/* The number is empty if the file cannot be read. Returns an error only for a shortage, since then it may well be there. */
static int read_number(const char *directory, char number[NUMBER_MAX])
{
    char path[PATH_MAX];
    FILE *file = fopen(pair_file(directory, path), "re");
    int rc = file ? 0 : -errno;

    if (!file || !fgets(number, NUMBER_MAX, file))
        number[0] = '\0';
    if (file)
        (void)fclose(file);
    return err_is_shortage(rc) ? rc : 0;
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

/* The data directory gets its number last: only from then on does the node put streams elsewhere. */
static int pair(const struct settings *settings)
{
    char number[NUMBER_MAX];
    char path[PATH_MAX];
    uint64_t random;
    int rc;

    if (getrandom(&random, sizeof random, 0) != (ssize_t)sizeof random)
        return -errno;
    (void)snprintf(number, sizeof number, "%016llx\n", (unsigned long long)random);
    rc = file_replace(pair_file(settings->stream_dir, path), str_from_c(number), 0640);
    if (rc != 0)
        return rc;
    return file_replace(pair_file(settings->data_dir, path), str_from_c(number), 0640);
}

/* Returns why the node must not use the configured place, or NULL. */
static const char *find_mismatch(const struct settings *settings, const char *own_number)
{
    char number[NUMBER_MAX] = "";
    int rc = is_separate(settings) ? read_number(settings->stream_dir, number) : 0;

    if (rc != 0)
        return err_text(rc);
    if (own_number[0] != '\0')
        return strcmp(number, own_number) == 0
                   ? NULL
                   : "this node has its streams in another directory: mount that one and name it "
                     "in "
                     "stream.data_dir, or move its files stream-* to the data directory and delete "
                     "the file " PAIR_FILE " there";
    if (!is_separate(settings))
        return NULL;
    if (has_streams(settings->data_dir))
        return "this node has streams in its data directory: move the files stream-* from there to "
               "stream.data_dir, or remove that key";
    if (has_files(settings->stream_dir, "segment-*"))
        return "it is a data directory, with the streams of another node: give each node a "
               "stream.data_dir of its own";
    if (number[0] == '\0' || !has_streams(settings->stream_dir))
        return NULL;
    /* The streams may well be this node's, so neither advice may be to delete them. */
    if (!directory_has(settings->data_dir, FORMAT_FILE))
        return "it holds streams, but the data directory is empty. Check that the data directory "
               "is mounted. If these are the streams of another node, give each node a "
               "stream.data_dir of its own";
    return "it holds streams, but belongs to another data directory. If you have restored or moved "
           "this node's files stream-* there, delete the file " PAIR_FILE " beside them. If they "
           "are the streams of another node, give each node a stream.data_dir of its own";
}

int stream_directory_check(const struct settings *settings, struct lines *errors)
{
    char number[NUMBER_MAX];
    int rc = read_number(settings->data_dir, number);
    const char *mismatch = rc == 0 ? find_mismatch(settings, number) : err_text(rc);

    if (mismatch)
        lines_add(errors, "cannot keep streams in '%s': %s",
                  settings->stream_dir ? settings->stream_dir : settings->data_dir, mismatch);
    return mismatch ? ERR_REFUSED : 0;
}

int stream_directory_open(const struct settings *settings, struct disk **out, struct lines *errors)
{
    const char *directory = settings->stream_dir;
    char number[NUMBER_MAX];
    int rc = stream_directory_check(settings, errors);

    *out = NULL;
    if (rc != 0 || !is_separate(settings))
        return rc;
    rc = read_number(settings->data_dir, number);
    if (rc == 0 && mkdir(directory, 0750) == 0)
        rc = file_sync_parent(directory);
    else if (rc == 0 && errno != EEXIST)
        rc = -errno;
    if (rc == 0)
        rc = lock_directory(directory, out);
    if (rc == 0 && number[0] == '\0')
        rc = pair(settings);
    if (rc == 0)
        return 0;
    lines_add(errors, "cannot use stream.data_dir '%s': %s", directory, err_text(rc));
    disk_free(*out);
    *out = NULL;
    return rc;
}

int stream_directory_erase(const struct settings *settings)
{
    char number[NUMBER_MAX];
    struct disk *disk = NULL;
    int rc;

    read_number(settings->data_dir, number);
    if (number[0] == '\0' || find_mismatch(settings, number))
        return 0;
    rc = lock_directory(settings->stream_dir, &disk);
    if (rc == 0)
        rc = log_directory_erase(disk);
    disk_free(disk);
    return rc;
}
